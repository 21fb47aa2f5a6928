using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Security;
using System.Text;
using System.Xml;

namespace Axis.Client
{
    /// <summary>Reads and writes edXML packages, and makes those that report a status or recall a document.</summary>
    internal static class Envelope
    {
        private const string Qcvn = "http://www.mic.gov.vn/TBT/QCVN_102_2016";

        /// <summary>Returns a package without what the axis refuses: comments and processing instructions.</summary>
        internal static XmlDocument Parse(byte[] xml)
        {
            var settings = new XmlReaderSettings
            {
                DtdProcessing = DtdProcessing.Prohibit,
                IgnoreComments = true,
                IgnoreProcessingInstructions = true,
                XmlResolver = null,
            };
            var document = New();
            try
            {
                using (var reader = XmlReader.Create(new MemoryStream(xml), settings))
                {
                    document.Load(reader);
                }
            }
            catch (XmlException error)
            {
                throw Unsignable(error.Message);
            }
            return document;
        }

        /// <summary>Returns a document in exclusive C14N.</summary>
        internal static byte[] Write(XmlDocument document) => Canonical.Write(document.DocumentElement);

        internal static AxisException Unsignable(string reason) => new AxisException(
            "signature.not-signable",
            "the package cannot be signed: " + reason,
            "correct what the message names; `axis envelope lint` shows all that is wrong");

        /// <summary>Returns a status package; existing receivers require its OrganName and StaffInfo.</summary>
        internal static byte[] Status(Delivery about, string code, string description)
        {
            var time = DateTimeOffset.UtcNow.ToOffset(TimeSpan.FromHours(7)) // the time of Vietnam
                .ToString("yyyy/MM/dd HH:mm:ss", CultureInfo.InvariantCulture);
            var office = about.Office ?? about.Address;
            return Encoding.UTF8.GetBytes(
                $"<edXML xmlns=\"{Qcvn}\"><edXMLEnvelope><edXMLHeader><MessageHeader>"
                + $"<From>{Leaf("OrganId", office)}{Leaf("OrganName", office)}</From>"
                + $"<ResponseFor>{Leaf("OrganId", about.From)}{Leaf("Code", about.Sign)}"
                + $"{Leaf("DocumentId", about.DocumentId)}</ResponseFor><StaffInfo/>"
                + Leaf("StatusCode", code) + Leaf("Description", description) + Leaf("Timestamp", time)
                + "</MessageHeader></edXMLHeader></edXMLEnvelope></edXML>");
        }

        /// <summary>Returns the package that recalls one: its header, and why, without the attachments.</summary>
        internal static byte[] Recall(byte[] sent, string reason)
        {
            var document = Parse(sent);
            var documentId = Child(Only(document, "MessageHeader"), "DocumentId");
            foreach (var name in new[] { "TraceHeaderList", "edXMLBody", "AttachmentEncoded" })
            {
                All(document, name).ForEach(Remove);
            }
            var business = Add(Add(Only(document, "edXMLHeader"), "TraceHeaderList"), "Bussiness");
            Add(business, "BussinessDocType", "1");
            Add(business, "BussinessDocReason", reason);
            Add(business, "DocumentId", documentId);
            return Write(document);
        }

        /// <summary>Throws unless a composed package has the offices, number and files (by SHA-256) that were asked for.</summary>
        /// <returns>The ContentIds of the files.</returns>
        internal static List<string> CheckComposed(byte[] unsigned, Form form, IList<string> digests, bool isDetached)
        {
            var document = Parse(unsigned);
            var json = Plain(Json.Format(form));
            form.TryGetValue("recipients", out var recipients);
            var asked = (recipients as IEnumerable<object> ?? new object[0])
                .Select(office => Plain(office is System.Collections.IDictionary map ? map["organ_id"] : office));
            Require("recipients", new HashSet<string>(asked).SetEquals(All(document, "To").Select(to => Plain(Child(to, "OrganId"))))
                && All(document, "OrganId").All(code => json.Contains("\"" + Plain(code.InnerText) + "\"")));
            var number = new[] { "number", "notation" }.Where(form.ContainsKey).Select(key => Plain(form[key])).Where(text => text != "");
            Require("number", string.Join("/", number) == Plain(string.Concat(All(document, "CodeNumber")
                .Select(found => found.InnerText + "/" + Child((XmlElement)found.ParentNode, "CodeNotation")))));
            var ids = digests.Select((digest, at) => $"{at + 1:000}-{digest.Substring(0, 24)}").ToList();
            var inline = All(document, "Attachment").Select(file => Child(file, "ContentId")
                + Memory.Hex(Memory.Sha256(Convert.FromBase64String(Child(file, "ContentTransferEncoded")))));
            Require("attachments", All(document, "Reference").Select(file => Child(file, "ContentId")).SequenceEqual(ids.Select(id => "cid:" + id))
                && (isDetached ? !inline.Any() : inline.SequenceEqual(ids.Zip(digests, (id, digest) => "cid:" + id + digest))));
            return ids;
        }

        private static void Require(string key, bool isSame)
        {
            if (!isSame)
            {
                throw new AxisException(
                    "client.compose-mismatch",
                    "the composed package was not signed, because it differs from the request in: " + key,
                    "write each office code and the number exactly, without other text; if they are exact, notify the axis operator");
            }
        }

        private static string Plain(object value) =>
            string.Concat($"{value}".Normalize().ToUpperInvariant().Where(letter => !char.IsWhiteSpace(letter)));

        internal static List<XmlElement> All(XmlDocument document, string name) =>
            document.GetElementsByTagName(name, Qcvn).Cast<XmlElement>().ToList();

        internal static XmlElement Only(XmlDocument document, string name)
        {
            var found = All(document, name);
            return found.Count == 1 ? found[0] : throw Unsignable($"it has {found.Count} elements {name}");
        }

        /// <summary>Returns the text of a child, or an empty one where there is none.</summary>
        internal static string Child(XmlElement parent, string name) =>
            parent.ChildNodes.OfType<XmlElement>().FirstOrDefault(child => child.LocalName == name)?.InnerText.Trim() ?? "";

        internal static void Remove(XmlNode node) => node.ParentNode.RemoveChild(node);

        private static XmlDocument New() => new XmlDocument { PreserveWhitespace = true, XmlResolver = null };

        private static XmlElement Add(XmlElement parent, string name, string text = "")
        {
            var child = parent.OwnerDocument.CreateElement(parent.Prefix, name, Qcvn);
            child.InnerText = text;
            return (XmlElement)parent.AppendChild(child);
        }

        private static string Leaf(string name, string text) =>
            text == null ? "" : $"<{name}>{SecurityElement.Escape(text)}</{name}>";
    }
}
