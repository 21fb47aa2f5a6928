import java.io.FileInputStream;
import java.nio.file.Path;
import java.security.cert.CertificateFactory;
import java.util.Base64;
import javax.xml.crypto.OctetStreamData;
import javax.xml.crypto.dsig.XMLSignature;
import javax.xml.crypto.dsig.XMLSignatureFactory;
import javax.xml.crypto.dsig.dom.DOMValidateContext;
import javax.xml.parsers.DocumentBuilderFactory;
import org.w3c.dom.Element;

/** Prints whether the JDK accepts each package. Attachments are files in the working directory. */
public class VerifySignatures {
    public static void main(String[] files) throws Exception {
        var parsers = DocumentBuilderFactory.newDefaultNSInstance();
        var factory = XMLSignatureFactory.getInstance("DOM");
        for (String file : files) {
            var document = parsers.newDocumentBuilder().parse(Path.of(file).toFile());
            var text = document.getElementsByTagNameNS(XMLSignature.XMLNS, "X509Certificate").item(0);
            var der = new java.io.ByteArrayInputStream(Base64.getMimeDecoder().decode(text.getTextContent()));
            var context = new DOMValidateContext(
                CertificateFactory.getInstance("X.509").generateCertificate(der).getPublicKey(),
                document.getElementsByTagNameNS(XMLSignature.XMLNS, "Signature").item(0));
            var envelope = (Element) document.getElementsByTagNameNS("*", "edXMLEnvelope").item(0);
            if (envelope.hasAttribute("Id")) {
                context.setIdAttributeNS(envelope, null, "Id");
            }
            context.setURIDereferencer((reference, within) -> {
                if (!reference.getURI().startsWith("cid:")) {
                    return factory.getURIDereferencer().dereference(reference, within);
                }
                try {
                    return new OctetStreamData(new FileInputStream(reference.getURI().substring(4)));
                } catch (java.io.IOException error) {
                    throw new javax.xml.crypto.URIReferenceException(error);
                }
            });
            System.out.println(factory.unmarshalXMLSignature(context).validate(context));
        }
    }
}
