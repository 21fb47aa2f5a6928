using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Xml;

namespace Axis.Client
{
    /// <summary>An office's certificate and key, which sign packages as the axis asks for.</summary>
    public sealed class Signer : IDisposable
    {
        private const string Ds = "http://www.w3.org/2000/09/xmldsig#";
        private const string Exclusive = "http://www.w3.org/2001/10/xml-exc-c14n#";
        private const string Transforms = "<ds:Transforms><ds:Transform Algorithm=\"" + Ds + "enveloped-signature\"/>"
            + "<ds:Transform Algorithm=\"" + Exclusive + "\"/></ds:Transforms>";

        private readonly X509Certificate2 certificate;
        private readonly AsymmetricAlgorithm key;

        /// <summary>Takes a key from anywhere, such as <c>certificate.GetRSAPrivateKey()</c> of one on a USB token.</summary>
        /// <param name="certificate">The office's certificate.</param>
        /// <param name="key">Its <see cref="RSA"/> or <see cref="ECDsa"/> key.</param>
        public Signer(X509Certificate2 certificate, AsymmetricAlgorithm key)
        {
            this.certificate = certificate;
            this.key = key;
        }

        /// <summary>Reads both from PEM files; the key is PKCS #8 without a password, RSA or ECDSA.</summary>
        public static Signer Load(string certificateFile, string keyFile)
        {
            var certificatePem = File.ReadAllText(certificateFile);
            var keyPem = File.ReadAllText(keyFile);
            try
            {
                var certificate = new X509Certificate2(KeyFile.Block(certificatePem, "CERTIFICATE"));
                return new Signer(certificate, KeyFile.Key(KeyFile.Block(keyPem, "PRIVATE KEY"), certificate));
            }
            catch (Exception error) // whatever the files have in them
            {
                throw new AxisException(
                    "key.unreadable",
                    $"{keyFile} or {certificateFile} cannot be read: {error.Message}",
                    "give the certificate and its own key in PEM; `openssl pkcs8 -topk8 -nodes -in OLD -out NEW` converts a key",
                    error);
            }
        }

        /// <summary>Returns the signed package. Keep these bytes and send them as they are: signing again makes others.</summary>
        /// <param name="unsigned">The package.</param>
        /// <param name="apart">
        /// Files of attachments that travel apart, of any size, by the ContentId that the manifest has for them;
        /// send them with <see cref="AxisClient.UploadAsync"/> before the package.
        /// </param>
        public byte[] Sign(byte[] unsigned, IReadOnlyDictionary<string, string> apart = null)
        {
            var document = Envelope.Parse(unsigned);
            var header = Envelope.Only(document, "edXMLHeader");
            header.ChildNodes.OfType<XmlElement>()
                .Where(child => child.LocalName == "Signature" || child.LocalName == "DigitalSignature")
                .ToList().ForEach(Envelope.Remove); // a placeholder, or an earlier signature
            var references = apart == null || apart.Count == 0
                ? Reference("", Memory.Sha256(Envelope.Write(document)), Transforms)
                : Manifest(document, apart);
            var kind = key is RSA ? "rsa" : "ecdsa";
            var info = $"<ds:SignedInfo xmlns:ds=\"{Ds}\"><ds:CanonicalizationMethod Algorithm=\"{Exclusive}\"/>"
                + $"<ds:SignatureMethod Algorithm=\"http://www.w3.org/2001/04/xmldsig-more#{kind}-sha256\"/>"
                + $"{references}</ds:SignedInfo>";
            var value = SignData(Envelope.Write(Envelope.Parse(Encoding.UTF8.GetBytes(info))));
            var signature = document.CreateDocumentFragment();
            signature.InnerXml = $"<ds:Signature xmlns:ds=\"{Ds}\">{info}"
                + $"<ds:SignatureValue>{Convert.ToBase64String(value)}</ds:SignatureValue><ds:KeyInfo><ds:X509Data>"
                + $"<ds:X509Certificate>{Convert.ToBase64String(certificate.RawData)}</ds:X509Certificate>"
                + "</ds:X509Data></ds:KeyInfo></ds:Signature>";
            header.AppendChild(signature);
            return Envelope.Write(document);
        }

        /// <summary>Ends the use of the certificate and its key.</summary>
        public void Dispose()
        {
            key.Dispose();
            certificate.Dispose();
        }

        private byte[] SignData(byte[] data) => key is RSA rsa
            ? rsa.SignData(data, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            : ((ECDsa)key).SignData(data, HashAlgorithmName.SHA256);

        /// <summary>Signs the envelope and, one by one, the attachments that its manifest lists.</summary>
        private static string Manifest(XmlDocument document, IReadOnlyDictionary<string, string> apart)
        {
            var digests = apart.ToDictionary(file => file.Key, file => Memory.Sha256(file.Value));
            foreach (var attachment in Envelope.All(document, "Attachment"))
            {
                if (apart.ContainsKey(ContentId(attachment)))
                {
                    Envelope.Remove(attachment);
                }
                else
                {
                    digests[ContentId(attachment)] = Memory.Sha256(Content(attachment));
                }
            }
            if (digests.Count == apart.Count)
            {
                Envelope.All(document, "AttachmentEncoded").ForEach(Envelope.Remove);
            }
            var envelope = Envelope.Only(document, "edXMLEnvelope");
            envelope.SetAttribute("Id", "envelope"); // the only id in the whole package
            var references = new StringBuilder(Reference("#envelope", Memory.Sha256(Canonical.Write(envelope)), Transforms));
            foreach (var id in Envelope.All(document, "Reference").Select(ContentId))
            {
                references.Append(digests.TryGetValue(id, out var digest)
                    ? Reference("cid:" + id, digest)
                    : throw Envelope.Unsignable($"attachment {id} has no content"));
                digests.Remove(id);
            }
            return digests.Count == 0
                ? references.ToString()
                : throw Envelope.Unsignable("its manifest does not list " + string.Join(", ", digests.Keys));
        }

        private static string Reference(string uri, byte[] digest, string transforms = "") =>
            $"<ds:Reference URI=\"{SecurityElement.Escape(uri)}\">{transforms}"
            + "<ds:DigestMethod Algorithm=\"http://www.w3.org/2001/04/xmlenc#sha256\"/>"
            + $"<ds:DigestValue>{Convert.ToBase64String(digest)}</ds:DigestValue></ds:Reference>";

        private static byte[] Content(XmlElement attachment)
        {
            try
            {
                return Convert.FromBase64String(Envelope.Child(attachment, "ContentTransferEncoded"));
            }
            catch (FormatException)
            {
                throw Envelope.Unsignable($"attachment {ContentId(attachment)} is not in Base64");
            }
        }

        private static string ContentId(XmlElement element)
        {
            var id = Envelope.Child(element, "ContentId");
            return id.StartsWith("cid:", StringComparison.Ordinal) ? id.Substring(4) : id;
        }
    }
}
