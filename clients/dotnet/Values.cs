using System.Collections.Generic;
using System.Runtime.Serialization;

namespace Axis.Client
{
    /// <summary>A package that was sent, and the axis's verdict on it.</summary>
    [DataContract]
    public sealed class Submission
    {
        [DataMember(Name = "recipients")] private Recipient[] recipients;
        [DataMember(Name = "refusal")] private Problem problem;
        private AxisException refusal;

        /// <summary>A package that was refused when it was sent again.</summary>
        internal Submission(string sha256, AxisException refusal)
        {
            State = "refused";
            Sha256 = sha256;
            this.refusal = refusal;
        }

        [DataMember(Name = "package_id")] public string PackageId { get; private set; }

        /// <summary><c>waiting</c>, <c>accepted</c> or <c>refused</c>.</summary>
        [DataMember(Name = "state")] public string State { get; private set; }

        /// <summary>SHA-256 of the bytes that were sent, in hex.</summary>
        [DataMember(Name = "sha256")] public string Sha256 { get; private set; }

        /// <summary>Number and notation of the document, such as <c>7816/VPCP-TTĐT</c>.</summary>
        [DataMember(Name = "sign")] public string Sign { get; private set; }

        [DataMember(Name = "document_id")] public string DocumentId { get; private set; }

        /// <summary>Whom it goes to. With more than 100 recipients only <see cref="AxisClient.VerdictAsync(Submission, System.Threading.CancellationToken)"/> lists them.</summary>
        public IReadOnlyList<Recipient> Recipients => recipients ?? new Recipient[0];

        /// <summary>Why it was refused, or null.</summary>
        public AxisException Refusal =>
            refusal ?? (refusal = problem == null ? null : new AxisException(problem, 422));

        public override string ToString() => $"{Sign} {State} [{string.Join(", ", Recipients)}]";
    }

    /// <summary>One office to which a package goes, and how far it got.</summary>
    [DataContract]
    public sealed class Recipient
    {
        /// <summary>The office's code as the sender wrote it.</summary>
        [DataMember(Name = "address")] public string Address { get; private set; }

        /// <summary><c>routed</c>, <c>fetched</c>, <c>confirmed</c>, <c>recalled</c> …</summary>
        [DataMember(Name = "state")] public string State { get; private set; }

        /// <summary>What the office last reported: 01 … 16, or null.</summary>
        [DataMember(Name = "status_code")] public string StatusCode { get; private set; }

        public override string ToString() => $"{Address} {State} {StatusCode}".TrimEnd();
    }

    /// <summary>A package that waits for one of our offices. Recognise it by its id: it may be offered again.</summary>
    [DataContract]
    public sealed class Delivery
    {
        [DataMember(Name = "delivery_id")] public string DeliveryId { get; private set; }
        [DataMember(Name = "package_id")] public string PackageId { get; private set; }

        /// <summary>Our office, by the code that the sender wrote.</summary>
        [DataMember(Name = "address")] public string Address { get; private set; }

        /// <summary>The code that our office has now: another one where the office of the address has ended.</summary>
        [DataMember(Name = "office")] public string Office { get; private set; }

        /// <summary>The sender's code.</summary>
        [DataMember(Name = "from")] public string From { get; private set; }

        /// <summary><c>document</c>, <c>status</c> or another type.</summary>
        [DataMember(Name = "kind")] public string Kind { get; private set; }

        /// <summary>What a document does: <c>new</c>, <c>recall</c>, <c>update</c> or <c>replace</c>; else null.</summary>
        [DataMember(Name = "business_type")] public string BusinessType { get; private set; }

        /// <summary>The weakness of the package's signature, such as <c>legacy-unsigned</c>; else null. Show it beside the sender.</summary>
        [DataMember(Name = "weak")] public string Weak { get; private set; }

        /// <summary>Number and notation of the document.</summary>
        [DataMember(Name = "sign")] public string Sign { get; private set; }

        [DataMember(Name = "subject")] public string Subject { get; private set; }
        [DataMember(Name = "document_id")] public string DocumentId { get; private set; }

        /// <summary>What a status package says: 01 … 16, or null.</summary>
        [DataMember(Name = "status_code")] public string StatusCode { get; private set; }

        [DataMember(Name = "sha256")] public string Sha256 { get; private set; }
        [DataMember(Name = "size_bytes")] public long SizeBytes { get; private set; }

        public override string ToString() => $"{Kind} {Sign} {(StatusCode == null ? "" : StatusCode + " ")}from {From}";
    }

    /// <summary>A fetched package: the bytes that the axis holds, compared with their digests.</summary>
    public sealed class Received
    {
        internal Received(Delivery delivery, string file, IReadOnlyDictionary<string, string> parts)
        {
            Delivery = delivery;
            File = file;
            Parts = parts;
        }

        public Delivery Delivery { get; }

        /// <summary>The package, exactly as its sender signed it.</summary>
        public string File { get; }

        /// <summary>Attachments that came apart from the package: their files by ContentId.</summary>
        public IReadOnlyDictionary<string, string> Parts { get; }
    }

    /// <summary>The axis's signed proof of one step. Keep <see cref="Proof"/>: <c>axis receipt verify</c> reads it.</summary>
    [DataContract]
    public sealed class Receipt
    {
        /// <summary>What happened: a URI of ETSI EN 319 522, such as <c>…/Event/SubmissionAcceptance</c>.</summary>
        [DataMember(Name = "event")] public string Event { get; private set; }

        [DataMember(Name = "time")] public string Time { get; private set; }

        /// <summary>Which delivery it is about, or null: the package itself.</summary>
        [DataMember(Name = "delivery_id")] public string DeliveryId { get; private set; }

        /// <summary>The text of the proof file (C2SP tlog-proof).</summary>
        [DataMember(Name = "receipt")] public string Proof { get; private set; }
    }

    /// <summary>What the axis has lost in restores from a backup.</summary>
    [DataContract]
    public sealed class Recovery
    {
        /// <summary>Whether the axis refuses packages until its operators resume it.</summary>
        [DataMember(Name = "is_stopped")] public bool IsStopped { get; private set; }

        /// <summary>The periods whose packages may be lost, oldest first.</summary>
        [DataMember(Name = "gaps")] public Gap[] Gaps { get; private set; } = new Gap[0];

        /// <summary>Our packages whose content is lost, with only their IDs and digests. Submit their bytes again.</summary>
        [DataMember(Name = "missing")] public Submission[] Missing { get; private set; } = new Submission[0];
    }

    /// <summary>A period whose packages the axis may have lost.</summary>
    [DataContract]
    public sealed class Gap
    {
        [DataMember(Name = "log")] public long Log { get; private set; }
        [DataMember(Name = "since")] public string Since { get; private set; }
        [DataMember(Name = "until")] public string Until { get; private set; }

        /// <summary>Whether this system has reported its repair.</summary>
        [DataMember(Name = "is_repaired")] public bool IsRepaired { get; private set; }
    }

    /// <summary>An office of the directory.</summary>
    [DataContract]
    public sealed class Office
    {
        /// <summary>Never changes, whatever happens to the code.</summary>
        [DataMember(Name = "office_id")] public string OfficeId { get; private set; }

        [DataMember(Name = "code")] public string Code { get; private set; }
        [DataMember(Name = "name")] public string Name { get; private set; }

        /// <summary><c>central</c>, <c>provincial</c> or <c>commune</c>.</summary>
        [DataMember(Name = "level")] public string Level { get; private set; }

        /// <summary>Code of the office above it, or null.</summary>
        [DataMember(Name = "parent")] public string Parent { get; private set; }

        /// <summary><c>withdrawn</c>: forget the office.</summary>
        [DataMember(Name = "state")] public string State { get; private set; }

        public override string ToString() => $"{Code} {Name}";
    }

    /// <summary>All offices, or those that changed. Keep <see cref="Version"/> and ask with it next time.</summary>
    public sealed class OfficeList
    {
        internal OfficeList(IReadOnlyList<Office> items, long version)
        {
            Items = items;
            Version = version;
        }

        public IReadOnlyList<Office> Items { get; }
        public long Version { get; }
    }

    /// <summary>A page of a list as the axis answers it.</summary>
    [DataContract]
    internal sealed class Page<T>
    {
        [DataMember(Name = "items")] internal T[] Items;
        [DataMember(Name = "cursor")] internal string Cursor;
        [DataMember(Name = "next")] internal string Next;
        [DataMember(Name = "version")] internal long Version;
    }

    /// <summary>An attachment that travels apart.</summary>
    [DataContract]
    internal sealed class Part
    {
        [DataMember(Name = "content_id")] internal string ContentId;
        [DataMember(Name = "sha256")] internal string Sha256;
        [DataMember(Name = "size_bytes")] internal long SizeBytes;
    }
}
