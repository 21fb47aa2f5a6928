package axis.client;

import java.util.Map;

/** A package that waits for one of our offices. Recognise it by its id: it may be offered again. */
public final class Delivery {
    public final String deliveryId;
    public final String packageId;
    /** Our office, by the code that the sender wrote. */
    public final String address;
    /** The code that our office has now: another one where the office of the address has ended. */
    public final String office;
    /** The sender's code. */
    public final String from;
    /** {@code document}, {@code status} or another type. */
    public final String kind;
    /** What a document does: {@code new}, {@code recall}, {@code update} or {@code replace}; else null. */
    public final String businessType;
    /** The weakness of the package's signature, such as {@code legacy-unsigned}; else null. Show it beside the sender. */
    public final String weak;
    /** Number and notation of the document. */
    public final String sign;
    public final String subject;
    public final String documentId;
    /** What a status package says: 01 … 16, or null. */
    public final String statusCode;
    public final String sha256;
    public final long sizeBytes;

    Delivery(Map<String, Object> json) {
        deliveryId = Json.string(json.get("delivery_id"));
        packageId = Json.string(json.get("package_id"));
        address = Json.string(json.get("address"));
        office = json.get("office") == null ? address : Json.string(json.get("office"));
        from = Json.string(json.get("from"));
        kind = Json.string(json.get("kind"));
        businessType = Json.string(json.get("business_type"));
        weak = Json.string(json.get("weak"));
        sign = Json.string(json.get("sign"));
        subject = Json.string(json.get("subject"));
        documentId = Json.string(json.get("document_id"));
        statusCode = Json.string(json.get("status_code"));
        sha256 = Json.string(json.get("sha256"));
        sizeBytes = Json.number(json.get("size_bytes"));
    }

    @Override
    public String toString() {
        return kind + " " + sign + (statusCode == null ? "" : " " + statusCode) + " from " + from;
    }
}
