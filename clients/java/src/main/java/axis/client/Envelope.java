package axis.client;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.text.Normalizer;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import javax.xml.parsers.DocumentBuilder;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.parsers.ParserConfigurationException;
import javax.xml.transform.OutputKeys;
import javax.xml.transform.Transformer;
import javax.xml.transform.TransformerException;
import javax.xml.transform.TransformerFactory;
import javax.xml.transform.dom.DOMSource;
import javax.xml.transform.stream.StreamResult;
import org.w3c.dom.Document;
import org.w3c.dom.Element;
import org.w3c.dom.Node;
import org.w3c.dom.NodeList;
import org.xml.sax.SAXException;
import org.xml.sax.helpers.DefaultHandler;

/** Reads and writes edXML packages, and makes those that report a status or recall a document. */
final class Envelope {
    private static final String QCVN = "http://www.mic.gov.vn/TBT/QCVN_102_2016";

    private Envelope() {
    }

    /** Returns a package without what the axis refuses: comments and processing instructions. */
    static Document parse(byte[] xml) throws AxisException {
        try {
            DocumentBuilderFactory parsers = DocumentBuilderFactory.newInstance();
            parsers.setNamespaceAware(true);
            parsers.setIgnoringComments(true);
            parsers.setCoalescing(true);
            parsers.setFeature("http://apache.org/xml/features/disallow-doctype-decl", true);
            DocumentBuilder parser = parsers.newDocumentBuilder();
            parser.setErrorHandler(new DefaultHandler());  // else it prints
            Document document = parser.parse(new ByteArrayInputStream(xml));
            removeInstructions(document);
            return document;
        } catch (SAXException | ParserConfigurationException | IOException error) {
            throw unsignable(error.getMessage());
        }
    }

    static byte[] write(Document document) throws AxisException {
        try {
            Transformer writer = TransformerFactory.newInstance().newTransformer();
            writer.setOutputProperty(OutputKeys.OMIT_XML_DECLARATION, "yes");
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            writer.transform(new DOMSource(document), new StreamResult(bytes));
            return bytes.toByteArray();
        } catch (TransformerException error) {
            throw unsignable(error.getMessage());
        }
    }

    static AxisException unsignable(String reason) {
        return new AxisException("signature.not-signable", "the package cannot be signed: " + reason,
            "correct what the message names; `axis envelope lint` shows all that is wrong");
    }

    /** Returns a status package; existing receivers require its OrganName and StaffInfo. */
    static byte[] status(Delivery about, String code, String description) {
        String time = ZonedDateTime.now(ZoneId.of("Asia/Ho_Chi_Minh"))
            .format(DateTimeFormatter.ofPattern("yyyy/MM/dd HH:mm:ss"));
        String xml = "<edXML xmlns=\"" + QCVN + "\"><edXMLEnvelope><edXMLHeader><MessageHeader>"
            + "<From>" + leaf("OrganId", about.office) + leaf("OrganName", about.office) + "</From>"
            + "<ResponseFor>" + leaf("OrganId", about.from) + leaf("Code", about.sign)
            + leaf("DocumentId", about.documentId) + "</ResponseFor><StaffInfo/>"
            + leaf("StatusCode", code) + leaf("Description", description) + leaf("Timestamp", time)
            + "</MessageHeader></edXMLHeader></edXMLEnvelope></edXML>";
        return xml.getBytes(StandardCharsets.UTF_8);
    }

    /** Returns the package that recalls one: its header, and why, without the attachments. */
    static byte[] recall(byte[] sent, String reason) throws AxisException {
        Document document = parse(sent);
        Element header = only(document, "edXMLHeader");
        String documentId = child(only(document, "MessageHeader"), "DocumentId");
        for (String name : Arrays.asList("TraceHeaderList", "edXMLBody", "AttachmentEncoded")) {
            for (Element old : all(document, name)) {
                old.getParentNode().removeChild(old);
            }
        }
        Element trace = add(header, "TraceHeaderList", null);
        Element business = add(trace, "Bussiness", null);
        add(business, "BussinessDocType", "1");
        add(business, "BussinessDocReason", reason);
        add(business, "DocumentId", documentId);
        return write(document);
    }

    /** Throws unless a composed package has the offices, number and files (by SHA-256) that were asked for. Returns their ContentIds. */
    static List<String> checkComposed(byte[] unsigned, Map<String, Object> form, List<String> digests, boolean isDetached)
            throws AxisException {
        Document document = parse(unsigned);
        Set<String> asked = new HashSet<>();
        for (Object office : form.get("recipients") instanceof Collection ? (Collection<?>) form.get("recipients") : asked) {
            asked.add(plain(office instanceof Map ? ((Map<?, ?>) office).get("organ_id") : office));
        }
        String json = plain(Json.write(form));
        require("recipients", asked.equals(new HashSet<>(each(document, "To", to -> plain(child(to, "OrganId")))))
            && all(document, "OrganId").stream().allMatch(code -> json.contains('"' + plain(code.getTextContent()) + '"')));
        String number = plain(form.get("number")) + (plain(form.get("notation")).isEmpty() ? "" : "/" + plain(form.get("notation")));
        require("number", number.equals(plain(String.join("", each(document, "CodeNumber",
            found -> found.getTextContent() + "/" + child((Element) found.getParentNode(), "CodeNotation"))))));
        List<String> ids = new ArrayList<>();
        List<String> inline = new ArrayList<>();
        for (String digest : digests) {
            ids.add(String.format(Locale.ROOT, "%03d-%.24s", ids.size() + 1, digest));
            inline.add("cid:" + ids.get(ids.size() - 1) + digest);
        }
        require("attachments", ids.equals(each(document, "Reference", file -> child(file, "ContentId").replaceFirst("^cid:", "")))
            && (isDetached ? Arrays.asList() : inline).equals(each(document, "Attachment", file -> child(file, "ContentId")
                + Memory.hex(Memory.sha256(Base64.getMimeDecoder().decode(child(file, "ContentTransferEncoded")))))));
        return ids;
    }

    private static void require(String key, boolean isSame) throws AxisException {
        if (!isSame) {
            throw new AxisException("client.compose-mismatch",
                "the composed package was not signed, because it differs from the request in: " + key,
                "write each office code and the number exactly, without other text; if they are exact, notify the axis operator");
        }
    }

    private static String plain(Object value) {
        return Normalizer.normalize(Objects.toString(value, ""), Normalizer.Form.NFC).toUpperCase(Locale.ROOT).replaceAll("\\s", "");
    }

    private static List<String> each(Document document, String name, Function<Element, String> read) {
        return all(document, name).stream().map(read).collect(Collectors.toList());
    }

    static List<Element> all(Document document, String name) {
        List<Element> found = new ArrayList<>();
        NodeList elements = document.getElementsByTagNameNS(QCVN, name);
        for (int i = 0; i < elements.getLength(); i++) {
            found.add((Element) elements.item(i));
        }
        return found;
    }

    static Element only(Document document, String name) throws AxisException {
        List<Element> found = all(document, name);
        if (found.size() != 1) {
            throw unsignable("it has " + found.size() + " elements " + name);
        }
        return found.get(0);
    }

    /** Returns the text of a child, or an empty one where there is none. */
    static String child(Element parent, String name) {
        for (Node child = parent.getFirstChild(); child != null; child = child.getNextSibling()) {
            if (name.equals(child.getLocalName())) {
                return child.getTextContent().trim();
            }
        }
        return "";
    }

    private static Element add(Element parent, String name, String text) {
        String prefix = parent.getPrefix() == null ? "" : parent.getPrefix() + ":";
        Element child = parent.getOwnerDocument().createElementNS(QCVN, prefix + name);
        if (text != null) {
            child.setTextContent(text);
        }
        parent.appendChild(child);
        return child;
    }

    private static String leaf(String name, String text) {
        if (text == null) {
            return "";
        }
        String escaped = text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;");
        return "<" + name + ">" + escaped + "</" + name + ">";
    }

    private static void removeInstructions(Node parent) {
        for (Node child = parent.getFirstChild(), next; child != null; child = next) {
            next = child.getNextSibling();
            if (child.getNodeType() == Node.PROCESSING_INSTRUCTION_NODE) {
                parent.removeChild(child);
            } else {
                removeInstructions(child);
            }
        }
    }
}
