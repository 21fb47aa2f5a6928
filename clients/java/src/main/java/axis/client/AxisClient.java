package axis.client;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * One eOffice system at the axis; use it from one thread.
 *
 * <p>Every call may be repeated: the same bytes are the same package, and confirming twice is
 * confirming once. Calls are repeated where the connection breaks or the axis says "later". What
 * fails in the end throws an {@link AxisException}.
 */
public final class AxisClient {
    private static final String EDXML = "application/vnd.edxml+xml";
    private static final String BYTES = "application/octet-stream";
    private static final int PIECE_BYTES = 4 * 1024 * 1024;
    /** A transfer is given up after so many interruptions in a row without one more byte. */
    private static final int MOST_INTERRUPTIONS = 5;
    /** If the files are larger than this together, they are uploaded as detached attachments. */
    private static final int MAX_INLINE_BYTES = 5 * 1024 * 1024;
    private static final long AGAIN_MS = 2000;

    private final Http http;
    private final Memory memory;
    private String cursor = "";
    /** Whether a delivery could not be fetched, confirmed or refused since the cursor began. */
    private boolean failed;

    /**
     * Sets up; nothing is sent yet.
     *
     * @param url such as {@code https://truc.example.vn}
     * @param token from {@code axis system token new}
     * @param memory a folder that outlives this process, for {@link #resume}
     */
    public AxisClient(String url, String token, Path memory) throws IOException {
        this(url, token, memory, "");
    }

    /**
     * Sets up a client with its own proxy setting; nothing is sent yet.
     *
     * @param proxy the URL of an outgoing proxy, or {@code none}; empty: as in the JVM's properties or HTTPS_PROXY
     */
    public AxisClient(String url, String token, Path memory, String proxy) throws IOException {
        this.http = new Http(url, token, proxy == null ? "" : proxy);
        this.memory = new Memory(memory);
    }

    /** Chooses the language of the axis's messages: {@code vi} or {@code en}. */
    public AxisClient language(String lang) {
        http.lang = lang;
        return this;
    }

    /** Bounds how long a call is repeated before it fails, and how long a result is waited for. */
    public AxisClient patience(Duration most) {
        http.patienceMs = most.toMillis();
        return this;
    }

    // --- sending ---

    /** Returns the signed package for a form, if the axis wrote what was asked for. Large files are uploaded as well. */
    public byte[] compose(Form form, Signer signer, Path... files) throws IOException {
        long size = 0;
        for (Path file : files) {
            size += Files.size(file);
        }
        boolean isDetached = size > MAX_INLINE_BYTES;
        List<String> digests = new ArrayList<>();
        List<Map<String, String>> attachments = new ArrayList<>();
        for (Path file : files) {
            String sha256 = Memory.hex(Memory.sha256(file));
            Map<String, String> attachment = new LinkedHashMap<>();
            attachment.put("name", file.getFileName().toString());
            attachment.put(isDetached ? "sha256" : "content",
                isDetached ? sha256 : Base64.getEncoder().encodeToString(Files.readAllBytes(file)));
            attachments.add(attachment);
            digests.add(sha256);
        }
        String json = "{\"form\":" + Json.write(form.fields) + ",\"attachments\":" + Json.write(attachments) + "}";
        byte[] unsigned = http.send(new Http.Request("POST", "/v1/compose")
            .body("application/json", json.getBytes(StandardCharsets.UTF_8))).body;
        List<String> ids = Envelope.checkComposed(unsigned, form.fields, digests, isDetached);
        Map<String, Path> detached = new LinkedHashMap<>();
        for (int at = 0; isDetached && at < files.length; at++) {
            upload(files[at]);
            detached.put(ids.get(at), files[at]);
        }
        return signer.sign(unsigned, detached);
    }

    /** Sends a signed package. The result may still be {@code waiting}: see {@link #verdict}. */
    public Submission submit(byte[] signed) throws IOException {
        String sha256 = Memory.hex(Memory.sha256(signed));
        memory.keep(sha256, signed);  // after a crash from here on, resume() sends the same bytes
        try {
            return judged(new Submission(http.send(buildPackageRequest(signed)).json()));
        } catch (AxisException refusal) {
            if (refusal.isRefusal()) {
                memory.forget(sha256);
            }
            throw refusal;
        }
    }

    /** Submits a package again after a restore of the axis, without reopening any delivery. */
    public Submission repair(byte[] signed) throws IOException {
        // It is not kept, because resume() would send it as a plain submission. Release 1.1.0 reads only the second header.
        return judged(new Submission(http.send(buildPackageRequest(signed)
            .header("Axis-Repair", "true").header("Axis-Routed-At", "1970-01-01T00:00:00Z")).json()));
    }

    private static Http.Request buildPackageRequest(byte[] signed) {
        String field = "sha-256=:" + Base64.getEncoder().encodeToString(Memory.sha256(signed)) + ":";
        return new Http.Request("POST", "/v1/packages").body(EDXML, signed).header("Content-Digest", field);
    }

    /** Returns the state of a package by its saved id. A lost package is {@code package.unknown}. */
    public Submission verdict(String packageId) throws IOException {
        return judged(new Submission(get("/v1/packages/" + encode(packageId))));
    }

    /** Waits for the axis's verdict, and returns how far the package is at each recipient. */
    public Submission verdict(Submission sent) throws IOException {
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(http.patienceMs);
        String path = "/v1/packages/" + sent.packageId + "?wait=20&sha256=" + sent.sha256;
        Submission found;
        do {
            found = judged(new Submission(get(path)));
        } while (found.state.equals("waiting") && System.nanoTime() < end);
        return found;
    }

    /** Sends again what had no verdict when the process ended; refusals are in the result. */
    public List<Submission> resume() throws IOException {
        List<Submission> found = new ArrayList<>();
        for (Path file : memory.kept()) {
            byte[] signed = Files.readAllBytes(file);
            try {
                found.add(verdict(submit(signed)));
            } catch (AxisException refusal) {
                if (!refusal.isRefusal()) {
                    throw refusal;
                }
                found.add(new Submission(Memory.hex(Memory.sha256(signed)), refusal));
            }
        }
        return found;
    }

    /** Recalls a document: it is not delivered any more, and who has it answers 15 or 16. */
    public Submission recall(Submission sent, String reason, Signer signer) throws IOException {
        return submit(composeRecall(sent, reason, signer));
    }

    /** Returns the signed package of {@link #recall}, to be kept and submitted. */
    public byte[] composeRecall(Submission sent, String reason, Signer signer) throws IOException {
        byte[] body = http.send(new Http.Request("GET", "/v1/packages/" + sent.packageId + "/body")).body;
        return signer.sign(Envelope.recall(body, reason));
    }

    /**
     * Uploads an attachment that travels apart, before the package that names it. After an interruption it
     * goes on where it was, and after a crash, too: call it again with the same file.
     */
    public void upload(Path file) throws IOException {
        String sha256 = Memory.hex(Memory.sha256(file));
        Http.Request known = new Http.Request("HEAD", "/v1/parts/" + sha256).expect(404);
        if (http.send(known).status != 404) {
            return;
        }
        String path = memory.upload(sha256);
        long at = path == null ? -1 : offset(path);
        long size = Files.size(file);
        if (at < 0) {
            path = begin(sha256, size);
            at = 0;
        }
        try (RandomAccessFile content = new RandomAccessFile(file.toFile(), "r")) {
            for (int interruptions = 0; at < size;) {
                byte[] piece = new byte[(int) Math.min(PIECE_BYTES, size - at)];
                content.seek(at);
                content.readFully(piece);
                long moved = append(path, at, piece);
                interruptions = moved > at ? 0 : interruptions + 1;
                if (interruptions == MOST_INTERRUPTIONS) {
                    throw http.unreachable(new IOException("no progress at byte " + at));
                }
                at = moved;
            }
        }
        http.send(tus("POST", path + "/complete").body(BYTES, new byte[0]));
        memory.keepUpload(sha256, null);
    }

    // --- receiving ---

    /**
     * Waits up to so many seconds for deliveries, and returns those that came since the last call.
     * What could not be fetched or confirmed is offered again soon, what was not confirmed after some
     * minutes, and all of it to a new client at once.
     */
    public List<Delivery> mailbox(int waitSeconds) throws IOException {
        if (failed) {
            List<Delivery> since = list(0);  // what fails for long must not hide what comes after it
            if (!since.isEmpty()) {
                return since;
            }
            Http.sleep(AGAIN_MS);
            cursor = "";
            failed = false;
        }
        return list(waitSeconds);
    }

    /** Fetches a package and its attachments into a folder, and compares them with their digests. */
    public Received fetch(Delivery delivery, Path folder) throws IOException {
        boolean before = failed;
        failed = true;  // until all is here
        Files.createDirectories(folder);
        String path = "/v1/deliveries/" + delivery.deliveryId;
        Path file = folder.resolve(delivery.deliveryId + ".edxml");
        download(path + "/body", file, delivery.sha256, delivery.sizeBytes);
        Map<String, Path> parts = new LinkedHashMap<>();
        for (Map<String, Object> part : Json.objects(get(path + "/parts").get("items"))) {
            String id = Json.string(part.get("content_id"));
            String sha256 = Json.string(part.get("sha256"));
            Path target = folder.resolve(sha256);
            download(path + "/parts/" + encode(id), target, sha256, Json.number(part.get("size_bytes")));
            parts.put(id, target);
        }
        failed = before;
        return new Received(delivery, file, parts);
    }

    /** Returns the fields of a delivery, and saves its attachments in a subfolder. This counts as a fetch. */
    public Document read(Delivery delivery, Path folder) throws IOException {
        boolean before = failed;
        failed = true;  // until all is here
        Document document = read("/v1/deliveries/" + delivery.deliveryId, folder.resolve(delivery.deliveryId));
        failed = before;
        return document;
    }

    /** Returns the fields of a package that we sent, and saves its attachments in a subfolder. */
    public Document read(Submission sent, Path folder) throws IOException {
        return read("/v1/packages/" + sent.packageId, folder.resolve(sent.packageId));
    }

    /** Confirms that our system has stored the package. From then on the axis does not offer it again. */
    public void confirm(Delivery delivery) throws IOException {
        end(delivery, "/confirm", "{}");
    }

    /** Refuses a package that our system cannot store; the sender is told why. */
    public void refuse(Delivery delivery, String why) throws IOException {
        end(delivery, "/refuse", "{\"why\": " + Json.quote(why) + "}");
    }

    /** Reports a status to the sender: 01 arrived, 02 refused, 03 taken in … 06 done, 13, 15, 16. */
    public Submission report(Delivery about, String code, String description, Signer signer)
            throws IOException {
        return submit(composeReport(about, code, description, signer));
    }

    /** Returns the signed package of {@link #report}, to be kept and submitted. */
    public byte[] composeReport(Delivery about, String code, String description, Signer signer)
            throws IOException {
        return signer.sign(Envelope.status(about, code, description));
    }

    // --- proofs and the directory ---

    /** Returns the signed proof of every step of a package that we sent. */
    public List<Receipt> receipts(Submission sent) throws IOException {
        return receipts("/v1/packages/" + sent.packageId);
    }

    /** Returns the signed proof of every step of a delivery to us. */
    public List<Receipt> receipts(Delivery delivery) throws IOException {
        return receipts("/v1/deliveries/" + delivery.deliveryId);
    }

    /** Finds offices by words of their names, with or without diacritics, or by any code. */
    public List<Office> search(String words) throws IOException {
        return offices(get("/v1/offices/search?q=" + encode(words)));
    }

    /** Returns all offices ({@code since} 0), or those that changed after a version. */
    public OfficeList offices(long since) throws IOException {
        List<Office> found = new ArrayList<>();
        String after = "";
        while (true) {
            Map<String, Object> page = get("/v1/offices?limit=10000&since=" + since + after);
            found.addAll(offices(page));
            if (page.get("next") == null) {
                return new OfficeList(found, Json.number(page.get("version")));
            }
            after = "&after=" + encode(Json.string(page.get("next")));
        }
    }

    // --- after a restore of the axis ---

    /** Returns what the axis has lost in restores. The proof of our newest receipt lets it detect one; it may be null. */
    public Recovery recovery(String proof) throws IOException {
        Http.Answer answer = http.send((proof == null
            ? new Http.Request("GET", "/v1/recovery")
            : post("/v1/recovery/checkpoint", "{\"checkpoint\": " + Json.quote(proof.substring(proof.indexOf("\n\n") + 2)) + "}"))
            .expect(404));
        return new Recovery(answer.status == 404 ? Collections.emptyMap() : answer.json());
    }

    /** Reports that we have resubmitted a gap's packages, except the lost documents. */
    public void reportRepair(long log, List<String> lost) throws IOException {
        http.send(post("/v1/recovery/repaired", "{\"log\": " + log + ", \"lost\": " + Json.write(lost) + "}"));
    }

    // --- internal ---

    private static Http.Request post(String path, String json) {
        return new Http.Request("POST", path).body("application/json", json.getBytes(StandardCharsets.UTF_8));
    }

    private Map<String, Object> get(String path) throws IOException {
        return http.send(new Http.Request("GET", path)).json();
    }

    private Document read(String path, Path folder) throws IOException {
        Document document = new Document(get(path + "/header?wait=20"), folder);
        int number = 0;
        for (Document.Attachment attachment : document.attachments) {
            Files.createDirectories(folder);
            download(path + "/files/" + ++number, attachment.file, attachment.sha256, attachment.sizeBytes);
        }
        return document;
    }

    /** Forgets a package that has its verdict, and throws where that is a refusal. */
    private Submission judged(Submission found) throws IOException {
        if (!found.state.equals("waiting")) {
            memory.forget(found.sha256);
            if (found.refusal != null) {
                throw found.refusal;
            }
        }
        return found;
    }

    private List<Delivery> list(int waitSeconds) throws IOException {
        Map<String, Object> page = get("/v1/mailbox?wait=" + waitSeconds + cursor);
        cursor = "&cursor=" + encode(Json.string(page.get("cursor")));
        List<Delivery> found = new ArrayList<>();
        for (Map<String, Object> item : Json.objects(page.get("items"))) {
            found.add(new Delivery(item));
        }
        return found;
    }

    private void end(Delivery delivery, String how, String json) throws IOException {
        boolean before = failed;
        failed = true;  // until the axis knows it
        http.send(post("/v1/deliveries/" + delivery.deliveryId + how, json));
        failed = before;
    }

    private static Http.Request tus(String method, String path) {
        return new Http.Request(method, path).header("Tus-Resumable", "1.0.0");
    }

    private String begin(String sha256, long size) throws IOException {
        String digest = Base64.getEncoder().encodeToString(sha256.getBytes(StandardCharsets.US_ASCII));
        Http.Answer begun = http.send(tus("POST", "/v1/uploads").body(BYTES, new byte[0])
            .header("Upload-Length", Long.toString(size))
            .header("Upload-Metadata", "sha256 " + digest));
        // The axis may know itself by another address than the one we call, so only the upload's id is used.
        String path = "/v1/uploads/" + begun.header("Location").replaceFirst(".*/", "");
        memory.keepUpload(sha256, path);
        return path;
    }

    /** Returns how many bytes of an upload the axis has, or -1 where it has forgotten the upload. */
    private long offset(String path) throws IOException {
        Http.Answer answer = http.send(tus("HEAD", path).expect(403, 404, 410));
        return answer.status / 100 == 2 ? Long.parseLong(answer.header("Upload-Offset")) : -1;
    }

    /** Adds a piece, and returns how far the upload is. */
    private long append(String path, long at, byte[] piece) throws IOException {
        Http.Answer answer = http.send(tus("PATCH", path).expect(409)
            .body("application/offset+octet-stream", piece)
            .header("Upload-Offset", Long.toString(at)));
        // 409: a piece arrived before the connection broke, and only its answer was lost.
        long moved = answer.status == 409 ? offset(path) : Long.parseLong(answer.header("Upload-Offset"));
        return Math.max(moved, 0);
    }

    /** Downloads a file whole and verified, or not at all; after an interruption it goes on where it was. */
    private void download(String path, Path target, String sha256, long size) throws IOException {
        if (Files.exists(target) && Memory.hex(Memory.sha256(target)).equals(sha256)) {
            return;
        }
        Path part = target.resolveSibling(target.getFileName() + ".part");
        try (OutputStream out = Files.newOutputStream(
                part, StandardOpenOption.CREATE, StandardOpenOption.APPEND)) {
            int interruptions = 0;
            for (long at = Files.size(part); at < size;) {
                Http.Request request = new Http.Request("GET", path).streamed();
                long got = copy(http.send(at == 0 ? request : request.header("Range", "bytes=" + at + "-")), out);
                interruptions = got > 0 ? 0 : interruptions + 1;
                if (interruptions == MOST_INTERRUPTIONS) {
                    throw http.unreachable(new IOException("no progress at byte " + at));
                }
                at += got;
            }
        }
        String got = Memory.hex(Memory.sha256(part));
        if (!got.equals(sha256)) {
            Files.delete(part);
            throw new AxisException("client.digest-mismatch",
                "what came has the SHA-256 " + got + "; " + sha256 + " was announced",
                "do not use it; fetch it again, and tell the axis operator if it stays so");
        }
        Files.move(part, target, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
    }

    /** Copies a body up to its end or an interruption, and returns how much that was. */
    private static long copy(Http.Answer answer, OutputStream out) throws IOException {
        byte[] buffer = new byte[65_536];
        long copied = 0;
        try (InputStream in = answer.stream) {
            while (true) {
                int count;
                try {
                    count = in.read(buffer);
                } catch (IOException cut) {
                    return copied;
                }
                if (count < 0) {
                    return copied;
                }
                out.write(buffer, 0, count);
                copied += count;
            }
        }
    }

    private List<Receipt> receipts(String path) throws IOException {
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(http.patienceMs);
        while (true) {
            List<Receipt> found = new ArrayList<>();
            boolean signed = true;
            List<Map<String, Object>> steps;
            do {
                steps = Json.objects(
                    get(path + "/receipts?limit=500&skip=" + found.size()).get("items"));
                for (Map<String, Object> step : steps) {
                    found.add(new Receipt(step));
                    signed &= step.get("receipt") != null;
                }
            } while (steps.size() == 500);
            if (signed) {
                return Collections.unmodifiableList(found);
            }
            if (System.nanoTime() > end) {
                throw new AxisException("client.receipt-pending", "the newest steps are not signed for yet",
                    "ask again in a moment; the notary signs within a second");
            }
            Http.sleep(300);
        }
    }

    private static List<Office> offices(Map<String, Object> page) {
        List<Office> found = new ArrayList<>();
        for (Map<String, Object> item : Json.objects(page.get("items"))) {
            found.add(new Office(item));
        }
        return found;
    }

    private static String encode(String text) throws IOException {
        return URLEncoder.encode(text, "UTF-8").replace("+", "%20");
    }
}
