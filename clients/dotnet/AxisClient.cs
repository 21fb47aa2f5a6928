using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.Serialization;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Axis.Client
{
    /// <summary>One eOffice system at the axis; make one call at a time.</summary>
    /// <remarks>
    /// Every call may be repeated: the same bytes are the same package, and confirming twice is confirming once.
    /// Calls are repeated where the connection breaks or the axis says "later". What fails in the end throws an
    /// <see cref="AxisException"/>.
    /// </remarks>
    public sealed class AxisClient : IDisposable
    {
        /// <summary>If the files are larger than this together, they are uploaded as detached attachments.</summary>
        private const int MaxInlineBytes = 5 * 1024 * 1024;

        private static readonly TimeSpan Again = TimeSpan.FromSeconds(2);

        private readonly Http http;
        private readonly Memory memory;
        private readonly Transfers transfers;
        private string cursor = "";

        /// <summary>Whether a delivery could not be fetched, confirmed or refused since the cursor began.</summary>
        private bool failed;

        /// <summary>Sets up; nothing is sent yet.</summary>
        /// <param name="url">Such as <c>https://truc.example.vn</c>.</param>
        /// <param name="token">From <c>axis system token new</c>.</param>
        /// <param name="memory">A folder that outlives this process, for <see cref="ResumeAsync"/>.</param>
        public AxisClient(string url, string token, string memory)
            : this(url, token, memory, null)
        {
        }

        /// <summary>Sets up a client with its own proxy setting; nothing is sent yet.</summary>
        /// <param name="url">Such as <c>https://truc.example.vn</c>.</param>
        /// <param name="token">From <c>axis system token new</c>.</param>
        /// <param name="memory">A folder that outlives this process, for <see cref="ResumeAsync"/>.</param>
        /// <param name="proxy">The URL of an outgoing proxy, or <c>none</c>. Null selects the platform's proxy.</param>
        public AxisClient(string url, string token, string memory, string proxy)
        {
            http = new Http(url, token, proxy?.Trim() ?? "");
            this.memory = new Memory(memory);
            transfers = new Transfers(http, this.memory);
        }

        /// <summary>The language of the axis's messages: <c>vi</c> or <c>en</c>.</summary>
        public string Language
        {
            get => http.Language;
            set => http.Language = value;
        }

        /// <summary>How long a call is repeated before it fails, and how long a result is waited for.</summary>
        public TimeSpan Patience
        {
            get => http.Patience;
            set => http.Patience = value;
        }

        /// <summary>Closes the connections.</summary>
        public void Dispose() => http.Dispose();

        // --- sending ---

        /// <summary>Returns the signed package for a form, if the axis wrote what was asked for. Large files are uploaded as well.</summary>
        public async Task<byte[]> ComposeAsync(
            Form form, IReadOnlyList<string> files, Signer signer, CancellationToken cancellationToken = default)
        {
            var digests = await Task.Run(() => files.Select(file => Memory.Hex(Memory.Sha256(file))).ToList(), cancellationToken)
                .ConfigureAwait(false);
            var isDetached = files.Sum(file => new FileInfo(file).Length) > MaxInlineBytes;
            var attachments = files.Select((file, at) => new Dictionary<string, string>
            {
                ["name"] = Path.GetFileName(file),
                [isDetached ? "sha256" : "content"] = isDetached ? digests[at] : Convert.ToBase64String(File.ReadAllBytes(file)),
            });
            var json = Json.Format(new Dictionary<string, object> { ["form"] = form, ["attachments"] = attachments });
            var headers = new Dictionary<string, string> { ["Content-Type"] = "application/json" };
            var answer = await http.SendAsync("POST", "/v1/compose", cancellationToken, headers, Encoding.UTF8.GetBytes(json))
                .ConfigureAwait(false);
            var ids = Envelope.CheckComposed(answer.Body, form, digests, isDetached);
            var detached = new Dictionary<string, string>();
            for (var at = 0; isDetached && at < files.Count; at++)
            {
                await UploadAsync(files[at], cancellationToken).ConfigureAwait(false);
                detached[ids[at]] = files[at];
            }
            return signer.Sign(answer.Body, detached);
        }

        /// <summary>Sends a signed package. Its state may still be <c>waiting</c>: see <see cref="VerdictAsync(Submission, CancellationToken)"/>.</summary>
        public async Task<Submission> SubmitAsync(byte[] signed, CancellationToken cancellationToken = default)
        {
            var name = Memory.Hex(Memory.Sha256(signed)) + ".edxml";
            // After a crash from here on, ResumeAsync sends the same bytes.
            await memory.KeepAsync(name, signed, cancellationToken).ConfigureAwait(false);
            try
            {
                return await PostPackageAsync(signed, new Dictionary<string, string>(), cancellationToken).ConfigureAwait(false);
            }
            catch (AxisException refusal) when (refusal.IsRefusal)
            {
                memory.Forget(name);
                throw;
            }
        }

        /// <summary>Submits a package again after a restore of the axis, without reopening any delivery.</summary>
        public Task<Submission> RepairAsync(byte[] signed, CancellationToken cancellationToken = default)
        {
            // It is not kept, because ResumeAsync would send it as a plain submission. Release 1.1.0 reads only the second header.
            var headers = new Dictionary<string, string> { ["Axis-Repair"] = "true", ["Axis-Routed-At"] = "1970-01-01T00:00:00Z" };
            return PostPackageAsync(signed, headers, cancellationToken);
        }

        private async Task<Submission> PostPackageAsync(
            byte[] signed, Dictionary<string, string> headers, CancellationToken cancellationToken)
        {
            headers["Content-Type"] = "application/vnd.edxml+xml";
            headers["Content-Digest"] = $"sha-256=:{Convert.ToBase64String(Memory.Sha256(signed))}:";
            var answer = await http.SendAsync("POST", "/v1/packages", cancellationToken, headers, signed).ConfigureAwait(false);
            return Judged(answer.Json<Submission>());
        }

        /// <summary>Returns the state of a package by its saved id. A lost package is <c>package.unknown</c>.</summary>
        public async Task<Submission> VerdictAsync(string packageId, CancellationToken cancellationToken = default)
        {
            var path = "/v1/packages/" + Uri.EscapeDataString(packageId);
            return Judged(await http.GetAsync<Submission>(path, cancellationToken).ConfigureAwait(false));
        }

        /// <summary>Waits for the axis's verdict, and returns how far the package is at each recipient.</summary>
        public async Task<Submission> VerdictAsync(Submission sent, CancellationToken cancellationToken = default)
        {
            var end = DateTime.UtcNow + Patience;
            var path = $"/v1/packages/{sent.PackageId}?wait=20&sha256={sent.Sha256}";
            Submission found;
            do
            {
                found = Judged(await http.GetAsync<Submission>(path, cancellationToken).ConfigureAwait(false));
            }
            while (found.State == "waiting" && DateTime.UtcNow < end);
            return found;
        }

        /// <summary>Sends again what had no verdict when the process ended; refusals are in the result.</summary>
        public async Task<IReadOnlyList<Submission>> ResumeAsync(CancellationToken cancellationToken = default)
        {
            var found = new List<Submission>();
            foreach (var name in memory.Packages())
            {
                try
                {
                    var sent = await SubmitAsync(memory.Read(name), cancellationToken).ConfigureAwait(false);
                    found.Add(await VerdictAsync(sent, cancellationToken).ConfigureAwait(false));
                }
                catch (AxisException refusal) when (refusal.IsRefusal)
                {
                    found.Add(new Submission(Path.GetFileNameWithoutExtension(name), refusal));
                }
            }
            return found;
        }

        /// <summary>Recalls a document: it is not delivered any more, and who has it answers 15 or 16.</summary>
        public async Task<Submission> RecallAsync(
            Submission sent, string reason, Signer signer, CancellationToken cancellationToken = default)
        {
            var signed = await ComposeRecallAsync(sent, reason, signer, cancellationToken).ConfigureAwait(false);
            return await SubmitAsync(signed, cancellationToken).ConfigureAwait(false);
        }

        /// <summary>Returns the signed package of <see cref="RecallAsync"/>, to be kept and submitted.</summary>
        public async Task<byte[]> ComposeRecallAsync(
            Submission sent, string reason, Signer signer, CancellationToken cancellationToken = default)
        {
            var answer = await http.SendAsync("GET", $"/v1/packages/{sent.PackageId}/body", cancellationToken)
                .ConfigureAwait(false);
            return signer.Sign(Envelope.Recall(answer.Body, reason));
        }

        /// <summary>Uploads an attachment that travels apart, before the package that names it.</summary>
        /// <remarks>After an interruption it goes on where it was; after a crash, call it again with the same file.</remarks>
        public Task UploadAsync(string file, CancellationToken cancellationToken = default) =>
            transfers.UploadAsync(file, cancellationToken);

        // --- receiving ---

        /// <summary>Waits up to so many seconds for deliveries, and returns those that came since the last call.</summary>
        /// <remarks>
        /// What could not be fetched or confirmed is offered again soon, what was not confirmed after some minutes,
        /// and all of it to a new client at once.
        /// </remarks>
        public async Task<IReadOnlyList<Delivery>> MailboxAsync(
            int waitSeconds = 20, CancellationToken cancellationToken = default)
        {
            if (failed)
            {
                // What fails for long must not hide what comes after it.
                var since = await ListAsync(0, cancellationToken).ConfigureAwait(false);
                if (since.Count > 0)
                {
                    return since;
                }
                await Task.Delay(Again, cancellationToken).ConfigureAwait(false);
                cursor = "";
                failed = false;
            }
            return await ListAsync(waitSeconds, cancellationToken).ConfigureAwait(false);
        }

        /// <summary>Fetches a package and its attachments into a folder, and compares them with their digests.</summary>
        public async Task<Received> FetchAsync(
            Delivery delivery, string folder, CancellationToken cancellationToken = default)
        {
            var before = failed;
            failed = true; // until all is here
            Directory.CreateDirectory(folder);
            var path = "/v1/deliveries/" + delivery.DeliveryId;
            var file = Path.Combine(folder, delivery.DeliveryId + ".edxml");
            await transfers.DownloadAsync(path + "/body", file, delivery.Sha256, delivery.SizeBytes, cancellationToken)
                .ConfigureAwait(false);
            var parts = new Dictionary<string, string>();
            var apart = await http.GetAsync<Page<Part>>(path + "/parts", cancellationToken).ConfigureAwait(false);
            foreach (var part in apart.Items)
            {
                var from = $"{path}/parts/{Uri.EscapeDataString(part.ContentId)}";
                parts[part.ContentId] = Path.Combine(folder, part.Sha256);
                await transfers.DownloadAsync(from, parts[part.ContentId], part.Sha256, part.SizeBytes, cancellationToken)
                    .ConfigureAwait(false);
            }
            failed = before;
            return new Received(delivery, file, parts);
        }

        /// <summary>Returns the fields of a delivery, and saves its attachments in a subfolder. This counts as a fetch.</summary>
        public async Task<Document> ReadAsync(Delivery delivery, string folder, CancellationToken cancellationToken = default)
        {
            var before = failed;
            failed = true; // until all is here
            var document = await ReadAsync("deliveries", delivery.DeliveryId, folder, cancellationToken).ConfigureAwait(false);
            failed = before;
            return document;
        }

        /// <summary>Returns the fields of a package that we sent, and saves its attachments in a subfolder.</summary>
        public Task<Document> ReadAsync(Submission sent, string folder, CancellationToken cancellationToken = default) =>
            ReadAsync("packages", sent.PackageId, folder, cancellationToken);

        /// <summary>Confirms that our system has stored the package. From then on the axis does not offer it again.</summary>
        public Task ConfirmAsync(Delivery delivery, CancellationToken cancellationToken = default) =>
            EndAsync(delivery, "confirm", null, cancellationToken);

        /// <summary>Refuses a package that our system cannot store; the sender is told why.</summary>
        public Task RefuseAsync(Delivery delivery, string why, CancellationToken cancellationToken = default) =>
            EndAsync(delivery, "refuse", Json.Write(new Refusal { Why = why }), cancellationToken);

        /// <summary>Reports a status to the sender: 01 arrived, 02 refused, 03 taken in … 06 done, 13, 15, 16.</summary>
        public Task<Submission> ReportAsync(
            Delivery about, string code, string description, Signer signer, CancellationToken cancellationToken = default) =>
            SubmitAsync(ComposeReport(about, code, description, signer), cancellationToken);

        /// <summary>Returns the signed package of <see cref="ReportAsync"/>, to be kept and submitted.</summary>
        public byte[] ComposeReport(Delivery about, string code, string description, Signer signer) =>
            signer.Sign(Envelope.Status(about, code, description));

        // --- proofs and the directory ---

        /// <summary>Returns the signed proof of every step of a package that we sent.</summary>
        public Task<IReadOnlyList<Receipt>> ReceiptsAsync(
            Submission sent, CancellationToken cancellationToken = default) =>
            ReceiptsAsync("/v1/packages/" + sent.PackageId, cancellationToken);

        /// <summary>Returns the signed proof of every step of a delivery to us.</summary>
        public Task<IReadOnlyList<Receipt>> ReceiptsAsync(
            Delivery delivery, CancellationToken cancellationToken = default) =>
            ReceiptsAsync("/v1/deliveries/" + delivery.DeliveryId, cancellationToken);

        /// <summary>Finds offices by words of their names, with or without diacritics, or by any code.</summary>
        public async Task<IReadOnlyList<Office>> SearchAsync(string words, CancellationToken cancellationToken = default)
        {
            var path = "/v1/offices/search?q=" + Uri.EscapeDataString(words);
            return (await http.GetAsync<Page<Office>>(path, cancellationToken).ConfigureAwait(false)).Items;
        }

        /// <summary>Returns all offices, or those that changed after a version.</summary>
        public async Task<OfficeList> OfficesAsync(long since = 0, CancellationToken cancellationToken = default)
        {
            var found = new List<Office>();
            for (var after = "";;)
            {
                var path = $"/v1/offices?limit=10000&since={since}{after}";
                var page = await http.GetAsync<Page<Office>>(path, cancellationToken).ConfigureAwait(false);
                found.AddRange(page.Items);
                if (page.Next == null)
                {
                    return new OfficeList(found, page.Version);
                }
                after = "&after=" + Uri.EscapeDataString(page.Next);
            }
        }

        // --- after a restore of the axis ---

        /// <summary>Returns what the axis has lost in restores. The proof of our newest receipt lets it detect one.</summary>
        public async Task<Recovery> RecoveryAsync(string proof = null, CancellationToken cancellationToken = default)
        {
            var checkpoint = proof?.Substring(proof.IndexOf("\n\n", StringComparison.Ordinal) + 2);
            try
            {
                return await (proof == null
                    ? http.GetAsync<Recovery>("/v1/recovery", cancellationToken)
                    : PostRecoveryAsync("checkpoint", new Dictionary<string, object> { ["checkpoint"] = checkpoint }, cancellationToken))
                    .ConfigureAwait(false);
            }
            catch (AxisException older) when (older.Status == 404)
            {
                return new Recovery();
            }
        }

        /// <summary>Reports that we have resubmitted a gap's packages, except the lost documents.</summary>
        public Task ReportRepairAsync(long log, IEnumerable<string> lost, CancellationToken cancellationToken = default) =>
            PostRecoveryAsync("repaired", new Dictionary<string, object> { ["log"] = log, ["lost"] = lost }, cancellationToken);

        // --- internal ---

        private async Task<Recovery> PostRecoveryAsync(string name, object value, CancellationToken cancellationToken)
        {
            var headers = new Dictionary<string, string> { ["Content-Type"] = "application/json" };
            var json = System.Text.Encoding.UTF8.GetBytes(Json.Format(value));
            var answer = await http.SendAsync("POST", "/v1/recovery/" + name, cancellationToken, headers, json).ConfigureAwait(false);
            return answer.Json<Recovery>();
        }

        private async Task<Document> ReadAsync(string kind, string id, string folder, CancellationToken cancellationToken)
        {
            var document = await http.GetAsync<Document>($"/v1/{kind}/{id}/header?wait=20", cancellationToken).ConfigureAwait(false);
            var number = 0;
            foreach (var each in document.Attachments)
            {
                Directory.CreateDirectory(Path.Combine(folder, id));
                each.File = Path.Combine(folder, id, Path.GetFileName(each.FileName));
                await transfers.DownloadAsync($"/v1/{kind}/{id}/files/{++number}", each.File, each.Sha256, each.SizeBytes, cancellationToken)
                    .ConfigureAwait(false);
            }
            return document;
        }

        /// <summary>Forgets a package that has its verdict, and throws where that is a refusal.</summary>
        private Submission Judged(Submission found)
        {
            if (found.State != "waiting")
            {
                memory.Forget(found.Sha256 + ".edxml");
                if (found.Refusal != null)
                {
                    throw found.Refusal;
                }
            }
            return found;
        }

        private async Task<IReadOnlyList<Delivery>> ListAsync(int waitSeconds, CancellationToken cancellationToken)
        {
            var path = $"/v1/mailbox?wait={waitSeconds}{cursor}";
            var page = await http.GetAsync<Page<Delivery>>(path, cancellationToken).ConfigureAwait(false);
            cursor = "&cursor=" + Uri.EscapeDataString(page.Cursor);
            return page.Items;
        }

        private async Task EndAsync(Delivery delivery, string how, byte[] json, CancellationToken cancellationToken)
        {
            var before = failed;
            failed = true; // until the axis knows it
            var headers = json == null ? null : new Dictionary<string, string> { ["Content-Type"] = "application/json" };
            await http.SendAsync("POST", $"/v1/deliveries/{delivery.DeliveryId}/{how}", cancellationToken, headers, json)
                .ConfigureAwait(false);
            failed = before;
        }

        private async Task<IReadOnlyList<Receipt>> ReceiptsAsync(string path, CancellationToken cancellationToken)
        {
            for (var end = DateTime.UtcNow + Patience;; await Task.Delay(300, cancellationToken).ConfigureAwait(false))
            {
                var found = new List<Receipt>();
                Page<Receipt> page;
                do
                {
                    var next = $"{path}/receipts?limit=500&skip={found.Count}";
                    page = await http.GetAsync<Page<Receipt>>(next, cancellationToken).ConfigureAwait(false);
                    found.AddRange(page.Items);
                }
                while (page.Items.Length == 500);
                if (found.All(receipt => receipt.Proof != null))
                {
                    return found;
                }
                if (DateTime.UtcNow > end)
                {
                    throw new AxisException(
                        "client.receipt-pending",
                        "the newest steps are not signed for yet",
                        "ask again in a moment; the notary signs within a second");
                }
            }
        }

        [DataContract]
        private sealed class Refusal
        {
            [DataMember(Name = "why")] internal string Why;
        }
    }
}
