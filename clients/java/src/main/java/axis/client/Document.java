package axis.client;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;

/** The fields of a package. Those that its kind does not have are null or empty. Dates are yyyy-mm-dd. */
public final class Document {
    public final NamedOffice sender;
    public final List<NamedOffice> recipients = new ArrayList<>();
    public final String kind;
    public final String businessType;
    /** The weakness of the package's signature, such as {@code legacy-unsigned}; else null. Show it beside the sender. */
    public final String weak;
    public final String documentId;
    public final String sign;
    public final String issuedOn;
    public final String typeName;
    public final String subject;
    public final String content;
    public final String signer;
    public final String position;
    public final String dueOn;
    public final String reason;
    public final String statusCode;
    /** From 0 (normal) to 4 (most urgent). */
    public final int priority;
    /** The earlier documents that it answers, changes or reports on, as in a form. */
    public final List<Map<String, Object>> about;
    /** The offices that an update adds or removes. */
    public final List<String> added = new ArrayList<>();
    public final List<String> removed = new ArrayList<>();
    public final List<Attachment> attachments = new ArrayList<>();

    Document(Map<String, Object> json, Path folder) {
        sender = new NamedOffice(Json.object(json.get("sender")));
        Json.objects(json.get("recipients")).forEach(office -> recipients.add(new NamedOffice(office)));
        kind = Json.string(json.get("kind"));
        businessType = Json.string(json.get("business_type"));
        weak = Json.string(json.get("weak"));
        documentId = Json.string(json.get("document_id"));
        sign = Json.string(json.get("sign"));
        issuedOn = Json.string(json.get("issued_on"));
        typeName = Json.string(json.get("type_name"));
        subject = Json.string(json.get("subject"));
        content = Json.string(json.get("content"));
        signer = Json.string(json.get("signer"));
        position = Json.string(json.get("position"));
        dueOn = Json.string(json.get("due_on"));
        reason = Json.string(json.get("reason"));
        statusCode = Json.string(json.get("status_code"));
        priority = (int) Json.number(json.get("priority"));
        about = Json.objects(json.get("about"));
        ((List<?>) json.get("added")).forEach(code -> added.add(code.toString()));
        ((List<?>) json.get("removed")).forEach(code -> removed.add(code.toString()));
        for (Map<String, Object> file : Json.objects(json.get("attachments"))) {
            attachments.add(new Attachment(file, folder, attachments.size() + 1));
        }
    }

    /** An office or address group in a package. */
    public static final class NamedOffice {
        public final String code;
        public final String name;

        NamedOffice(Map<String, Object> json) {
            code = Json.string(json.get("code"));
            name = Json.string(json.get("name"));
        }
    }

    /** An attachment that was saved as a plain file. */
    public static final class Attachment {
        /** As the sender wrote it. */
        public final String name;
        public final Path file;
        public final String sha256;
        public final long sizeBytes;
        /** valid, invalid, unsigned, indeterminate or pending; null if the file is not a PDF. */
        public final String status;
        /** The names in the PDF file's signatures. Rely on them only if the status is valid. */
        public final List<String> signers = new ArrayList<>();

        Attachment(Map<String, Object> json, Path folder, int number) {
            name = Json.string(json.get("name"));
            file = resolve(folder, Json.string(json.get("file_name")).replaceAll("[/\\\\:]", "_"), number);
            sha256 = Json.string(json.get("sha256"));
            sizeBytes = Json.number(json.get("size_bytes"));
            Map<String, Object> report = json.get("report") == null ? Collections.emptyMap() : Json.object(json.get("report"));
            status = Json.string(report.get("status"));
            Json.objects(report.get("signatures")).forEach(each -> signers.add(Json.string(each.get("signer"))));
        }

        private static Path resolve(Path folder, String name, int number) {
            try {
                return folder.resolve(name);
            } catch (InvalidPathException error) {  // the locale of this process has no Vietnamese letters
                return folder.resolve(number + "~" + name.replaceAll("[^ -~]", "_"));
            }
        }
    }
}
