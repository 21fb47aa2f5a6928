// Prints the verdict of the EU's validator DSS: Validate RECORD DATA ROOT-CERTIFICATE
import eu.europa.esig.dss.model.FileDocument;
import eu.europa.esig.dss.spi.DSSUtils;
import eu.europa.esig.dss.spi.validation.CommonCertificateVerifier;
import eu.europa.esig.dss.spi.x509.CommonTrustedCertificateSource;
import eu.europa.esig.dss.evidencerecord.asn1.validation.ASN1EvidenceRecordValidator;
import java.io.File;
import java.util.List;

public class Validate {
  public static void main(String[] files) {
    var trusted = new CommonTrustedCertificateSource();
    trusted.addCertificate(DSSUtils.loadCertificate(new File(files[2])));
    var verifier = new CommonCertificateVerifier(true); // downloads nothing
    verifier.setTrustedCertSources(trusted);
    var validator = new ASN1EvidenceRecordValidator(new FileDocument(files[0]));
    validator.setCertificateVerifier(verifier);
    validator.setDetachedContents(List.of(new FileDocument(files[1])));
    var report = validator.validateDocument().getSimpleReport();
    System.out.println(report.getIndication(report.getFirstEvidenceRecordId()));
  }
}
