package axis.client;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URL;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLHandshakeException;

/** Sends requests to the axis; repeats them where the connection breaks or the axis says "later". */
final class Http {
    private static final int CONNECT_MS = 10_000;
    private static final int SILENT_MS = 90_000;
    private static final long LONGEST_PAUSE_MS = 15_000;
    /** Answers that ask for the same request again: nothing was taken. */
    private static final List<Integer> BUSY = Arrays.asList(429, 502, 503, 504);

    private final String url;
    private final String token;
    private final OutgoingProxy proxy;
    String lang = "en";
    long patienceMs = 60_000;

    Http(String url, String token, String proxy) throws AxisException {
        URI address = URI.create(url);
        String host = String.valueOf(address.getHost());
        boolean here = host.matches(OutgoingProxy.LOOPBACK);
        if (!"https".equals(address.getScheme()) && !here) {
            throw new AxisException("client.plain-http",
                url + " is not https; the token would be seen on the way",
                "use an https address; http is taken for this very machine only");
        }
        this.url = url.replaceFirst("/+$", "");
        this.token = token.trim();
        this.proxy = new OutgoingProxy(OutgoingProxy.choose(address, proxy, System.getenv()));
    }

    /** A request; its methods return the request itself. */
    static final class Request {
        private final String method;
        private final String path;
        private final Map<String, String> headers = new LinkedHashMap<>();
        private byte[] body;
        private List<Integer> expected = Arrays.asList();
        private boolean streamed;

        Request(String method, String path) {
            this.method = method;
            this.path = path;
        }

        Request header(String name, String value) {
            headers.put(name, value);
            return this;
        }

        Request body(String type, byte[] bytes) {
            body = bytes;
            return header("Content-Type", type);
        }

        /** Statuses beside 2xx that are answers and no errors. */
        Request expect(Integer... statuses) {
            expected = Arrays.asList(statuses);
            return this;
        }

        /** Leaves the body of the answer to be read by the caller, who closes it. */
        Request streamed() {
            streamed = true;
            return this;
        }
    }

    /** An answer with its body, or with the stream of it. */
    static final class Answer {
        final int status;
        final byte[] body;
        final InputStream stream;
        private final HttpURLConnection connection;

        private Answer(int status, byte[] body, InputStream stream, HttpURLConnection connection) {
            this.status = status;
            this.body = body;
            this.stream = stream;
            this.connection = connection;
        }

        String header(String name) {
            return connection.getHeaderField(name);
        }

        Map<String, Object> json() throws AxisException {
            try {
                return Json.object(Json.parse(body));
            } catch (IllegalArgumentException page) {
                throw AxisException.of(status, new byte[0]);
            }
        }
    }

    /** Returns the answer to a request that may be repeated, as all requests to the axis may. */
    Answer send(Request request) throws IOException {
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(patienceMs);
        for (long pause = 200;; pause = Math.min(2 * pause, LONGEST_PAUSE_MS)) {
            long wait = pause + ThreadLocalRandom.current().nextLong(pause);
            AxisException trouble;
            try {
                Answer answer = attempt(request);
                if (answer.status / 100 == 2 || request.expected.contains(answer.status)) {
                    return answer;
                }
                trouble = AxisException.of(answer.status, answer.body);
                if (!BUSY.contains(answer.status)) {
                    throw trouble;
                }
                wait = Math.max(wait, (long) (retryAfterMs(answer) * (1 + Math.random() / 2)));
            } catch (AxisException refusal) {
                throw refusal;
            } catch (SSLHandshakeException untrusted) {
                throw unreachable(untrusted);
            } catch (IOException cut) {
                trouble = unreachable(cut);
                if (String.valueOf(cut.getMessage()).matches(".*Proxy returns \"HTTP/[0-9.]+ 40[37].*")) {
                    throw trouble;  // repeating a wrong password can lock the account
                }
            }
            if (System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(wait) > end) {
                throw trouble;
            }
            sleep(wait);
        }
    }

    static void sleep(long ms) throws InterruptedIOException {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException stop) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while the axis was to be asked again");
        }
    }

    AxisException unreachable(IOException reason) {
        AxisException error = new AxisException("client.unreachable",
            "the axis at " + url + " does not answer" + (proxy.name.isEmpty() ? "" : " through the proxy " + proxy.name)
                + ": " + reason,
            "check the network, the address, and any proxy with its user name and password; everything may be sent again");
        error.initCause(reason);
        return error;
    }

    private Answer attempt(Request request) throws IOException {
        HttpURLConnection connection = proxy.open(new URL(url + request.path));
        connection.setConnectTimeout(CONNECT_MS);
        connection.setReadTimeout(SILENT_MS);
        connection.setInstanceFollowRedirects(false);
        connection.setUseCaches(false);
        connection.setRequestProperty("Authorization", "Bearer " + token);
        connection.setRequestProperty("Accept", "*/*");
        connection.setRequestProperty("Accept-Language", lang);
        connection.setRequestProperty("User-Agent", "axis-client-java/1.3.0");
        for (Map.Entry<String, String> header : request.headers.entrySet()) {
            connection.setRequestProperty(header.getKey(), header.getValue());
        }
        if (request.method.equals("PATCH")) {  // the JDK cannot send it; tus has this header for that
            connection.setRequestMethod("POST");
            connection.setRequestProperty("X-HTTP-Method-Override", "PATCH");
        } else {
            connection.setRequestMethod(request.method);
        }
        if (request.body != null) {
            connection.setDoOutput(true);
            try (OutputStream out = connection.getOutputStream()) {
                out.write(request.body);
            }
        }
        int status = connection.getResponseCode();
        if (status < 0) {
            throw new IOException("no HTTP came back");
        }
        if (status == HttpURLConnection.HTTP_PROXY_AUTH) {
            throw unreachable(new IOException("the proxy answered HTTP 407"));
        }
        InputStream stream = status < 400 ? connection.getInputStream() : connection.getErrorStream();
        if (request.streamed && status / 100 == 2) {
            return new Answer(status, null, stream, connection);
        }
        boolean empty = stream == null || request.method.equals("HEAD");
        return new Answer(status, empty ? new byte[0] : read(stream, connection), null, connection);
    }

    private static byte[] read(InputStream stream, HttpURLConnection connection) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        byte[] buffer = new byte[65_536];
        try (InputStream closing = stream) {
            for (int count; (count = closing.read(buffer)) >= 0;) {
                bytes.write(buffer, 0, count);
            }
        }
        if (bytes.size() < connection.getContentLengthLong()) {  // the JDK takes a broken connection for the end
            throw new EOFException("the connection broke");
        }
        return bytes.toByteArray();
    }

    private static long retryAfterMs(Answer answer) {
        String text = answer.header("Retry-After");
        if (text != null && text.trim().matches("[0-9]{1,9}")) {
            return 1000 * Long.parseLong(text.trim());
        }
        long date = answer.connection.getHeaderFieldDate("Retry-After", 0);
        return date == 0 ? 0 : date - System.currentTimeMillis();
    }
}
