// Verifies the page and the files that it holds, and derives the facts from the receipts.

const PAGE_PATH = "index.html";
const SEAL_PATH = "META-INF/signatures0.xml";
const VERDICT_KINDS = ["SubmissionAcceptance", "SubmissionRejection"];

/** Returns the document as it was loaded. Call this before anything is displayed. */
function capturePage() {
  const serialize = (node) => node.outerHTML ?? new XMLSerializer().serializeToString(node);
  return {
    bytes: utf8(Array.from(document.childNodes, serialize).join("")),
    statement: document.getElementById("statement")?.textContent,
    files: document.getElementById("files")?.textContent,
  };
}

async function unpackFiles(base64) {
  const stream = new Blob([fromBase64(base64)]).stream();
  const unpacked = new Response(stream.pipeThrough(new DecompressionStream("gzip")));
  const bytes = new Uint8Array(await unpacked.arrayBuffer());
  const files = new Map();
  for (let at = 0; at < bytes.length; ) {
    const start = bytes.indexOf(10, bytes.indexOf(10, at) + 1) + 1;
    const [name, size] = toText(bytes.subarray(at, start)).split("\n");
    ensure(start > at && Number(size) >= 0, "badPage");
    at = start + Number(size);
    files.set(name, bytes.subarray(start, at));
  }
  return files;
}

/** Verifies everything in the page and returns the facts. Any error means that it is invalid. */
async function verifyPage(page, canVerify, pace) {
  // 1. The ledger key signed the whole page, which includes the names and the other texts.
  const statement = JSON.parse(page.statement);
  const key = new LedgerKey(statement.keys, canVerify);
  ensure(await key.hasSignedFile(PAGE_PATH, page.bytes), "badPage");
  // 2. Each receipt is in the ledger.
  const files = await unpackFiles(page.files);
  const receipts = [];
  for (const [name, bytes] of files) {
    if (name.endsWith(".tlog-proof")) receipts.push(await verifyReceipt(name, bytes, key));
    await pace(receipts.length / files.size);
  }
  receipts.sort((a, b) => (a.origin === b.origin ? a.index - b.index : a.origin < b.origin ? -1 : 1));
  // 3. The packages, attachments and signature reports have the digests that the receipts state.
  const digests = new Map(Object.entries(JSON.parse(toText(files.get("digests")))));
  digests.set(PAGE_PATH, hashToHex(page.bytes));
  const own = groupReceipts(receipts, statement);
  const packages = statement.packages.map((described) =>
    derivePackage(described, own.get(described.id), files, digests, statement.labels.outcomes));
  ensure(packages.length > 0, "badPage");
  return { statement, key, digests, packages, receiptCount: receipts.length };
}

/** Returns the receipts by package. An answer belongs to the recall or update that it answers. */
function groupReceipts(receipts, { packages, placements }) {
  const groups = new Map(packages.map(({ id }) => [id, []]));
  for (const receipt of receipts) {
    const place = receipt.status && placements[receipt.id];
    if (place && groups.has(place[0])) [receipt.values.package, receipt.values.delivery] = place;
    groups.get(receipt.values.package)?.push(receipt);
  }
  return groups;
}

function derivePackage(described, receipts, files, digests, outcomes) {
  const path = `packages/${described.id}.edxml`;
  const verdict = receipts.findLast((receipt) => VERDICT_KINDS.includes(receipt.kind));
  ensure(verdict, "badPackage", path);
  const sha256 = verdict.values.body.replace("sha256:", "");
  ensure(!files.has(path) || hashToHex(files.get(path)) === sha256, "badPackage", path);
  ensure(!digests.has(path) || digests.get(path) === sha256, "badPackage", path);
  const parts = (verdict.values.parts ?? "").split(",");
  const attachments = described.attachments
    .filter((attachment) => parts.includes(`sha256:${attachment.sha256}`))
    .map((attachment) => ({
      ...attachment,
      report: findReport(attachment, receipts, files),
      copy: findCopy(attachment, files, digests),
    }));
  return {
    ...described, path, sha256, verdict, receipts, attachments,
    isAccepted: verdict.kind === "SubmissionAcceptance",
    sender: verdict.values.from ?? described.sender,
    isEmbedded: files.has(path),
    isIncluded: digests.has(path),
    recipients: deriveRecipients(receipts, verdict, outcomes),
  };
}

/** Returns the page's copy of an attachment, if it has one, after checking its digest. */
function findCopy({ file, file_sha256: sha256 }, files, digests) {
  if (!file) return null;
  ensure(file.startsWith("attachments/") && digests.get(file) === sha256, "badFile", file);
  ensure(!files.has(file) || hashToHex(files.get(file)) === sha256, "badFile", file);
  return files.get(file);
}

/** Returns the latest signature report of an attachment, after checking it against its receipt. */
function findReport(attachment, receipts, files) {
  const check = receipts.findLast(
    ({ kind, values }) => kind === "AttachmentCheck" && values.parts === `sha256:${attachment.sha256}`,
  );
  if (!check) return null;
  const path = `signatures/${check.facts.report}.json`;
  ensure(files.has(path) && hashToHex(files.get(path)) === check.facts.report, "badReport", path);
  const report = JSON.parse(toText(files.get(path)));
  ensure(report.sha256 === attachment.sha256, "badReport", path);
  return report;
}

/** Returns each delivery with its office, its last change of state and its statuses. */
function deriveRecipients(receipts, verdict, outcomes) {
  const recipients = new Map();
  for (const receipt of receipts) {
    const { delivery, to, served } = receipt.values;
    if (receipt.event in outcomes || receipt.reason in outcomes) {
      if (!recipients.has(delivery)) {
        // A delivery that a redirection has added does not follow from the acceptance.
        const isAddressed = receipt.prev === verdict.id;
        recipients.set(delivery, { delivery, address: to, office: to, isAddressed });
      }
      const recipient = recipients.get(delivery);
      recipient.outcome = receipt;
      // In a redirection, "served" is the office of the new delivery.
      if (served && receipt.kind !== "ConsignmentRedirected") recipient.office = served;
      if (!recipient.statuses || receipt.kind === "ContentConsignment") recipient.statuses = [];
    } else if (receipt.status) {
      recipients.get(delivery)?.statuses.push(receipt);
    }
  }
  return [...recipients.values()];
}
