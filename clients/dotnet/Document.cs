using System.Collections.Generic;
using System.Linq;
using System.Runtime.Serialization;

namespace Axis.Client
{
    /// <summary>The fields of a new package, with the keys of <c>axis envelope new --form</c>.</summary>
    public sealed class Form : Dictionary<string, object>
    {
        public Form(string sender, params string[] recipients)
        {
            this["sender"] = sender;
            this["recipients"] = recipients;
        }
    }

    /// <summary>The fields of a package. Those that its kind does not have are null or empty. Dates are yyyy-mm-dd.</summary>
    [DataContract]
    public sealed class Document
    {
        [DataMember(Name = "sender")] public NamedOffice Sender { get; private set; }
        [DataMember(Name = "recipients")] public NamedOffice[] Recipients { get; private set; }
        [DataMember(Name = "kind")] public string Kind { get; private set; }
        [DataMember(Name = "business_type")] public string BusinessType { get; private set; }
        /// <summary>The weakness of the package's signature, such as <c>legacy-unsigned</c>; else null. Show it beside the sender.</summary>
        [DataMember(Name = "weak")] public string Weak { get; private set; }
        [DataMember(Name = "document_id")] public string DocumentId { get; private set; }
        [DataMember(Name = "sign")] public string Sign { get; private set; }
        [DataMember(Name = "issued_on")] public string IssuedOn { get; private set; }
        [DataMember(Name = "type_name")] public string TypeName { get; private set; }
        [DataMember(Name = "subject")] public string Subject { get; private set; }
        [DataMember(Name = "content")] public string Content { get; private set; }
        [DataMember(Name = "signer")] public string Signer { get; private set; }
        [DataMember(Name = "position")] public string Position { get; private set; }
        [DataMember(Name = "due_on")] public string DueOn { get; private set; }
        [DataMember(Name = "reason")] public string Reason { get; private set; }
        [DataMember(Name = "status_code")] public string StatusCode { get; private set; }
        [DataMember(Name = "attachments")] public Attachment[] Attachments { get; private set; }

        /// <summary>From 0 (normal) to 4 (most urgent).</summary>
        [DataMember(Name = "priority")] public int Priority { get; private set; }

        /// <summary>The earlier documents that it answers, changes or reports on.</summary>
        [DataMember(Name = "about")] public DocumentReference[] About { get; private set; }

        /// <summary>The offices that an update adds.</summary>
        [DataMember(Name = "added")] public string[] Added { get; private set; }

        [DataMember(Name = "removed")] public string[] Removed { get; private set; }
    }

    /// <summary>An office or address group in a package.</summary>
    [DataContract]
    public sealed class NamedOffice
    {
        [DataMember(Name = "code")] public string Code { get; private set; }
        [DataMember(Name = "name")] public string Name { get; private set; }
    }

    /// <summary>An earlier document.</summary>
    [DataContract]
    public sealed class DocumentReference
    {
        [DataMember(Name = "organ_id")] public string OrganId { get; private set; }
        [DataMember(Name = "code")] public string Code { get; private set; }
        [DataMember(Name = "document_id")] public string DocumentId { get; private set; }
    }

    /// <summary>An attachment that was saved as a plain file.</summary>
    [DataContract]
    public sealed class Attachment
    {
        [DataMember(Name = "file_name")] internal string FileName { get; private set; }
        [DataMember(Name = "report")] private Check Report { get; set; }

        /// <summary>As the sender wrote it.</summary>
        [DataMember(Name = "name")] public string Name { get; private set; }

        [DataMember(Name = "sha256")] public string Sha256 { get; private set; }
        [DataMember(Name = "size_bytes")] public long SizeBytes { get; private set; }

        /// <summary>Where it was saved.</summary>
        public string File { get; internal set; }

        /// <summary>valid, invalid, unsigned, indeterminate or pending; null if the file is not a PDF.</summary>
        public string Status => Report?.Status;

        /// <summary>The names in the PDF file's signatures. Rely on them only if the status is valid.</summary>
        public IReadOnlyList<string> Signers => (Report?.Signatures ?? new Check[0]).Select(each => each.Signer).ToList();

        [DataContract]
        private sealed class Check
        {
            [DataMember(Name = "status")] internal string Status { get; set; }
            [DataMember(Name = "signer")] internal string Signer { get; set; }
            [DataMember(Name = "signatures")] internal Check[] Signatures { get; set; }
        }
    }
}
