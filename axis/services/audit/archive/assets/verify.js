// Verifies an audit file: its signature, its proofs and its rows. verify.py makes the same checks.

const ARCHIVE_KIND = "axis-audit/v1";
const RECEIPT_FILE = "manifest.tlog-proof";
/** Compares two positions, each a log and an index. */
const compare = (a, b) => a[0] - b[0] || a[1] - b[1];
const getLedgerName = (origin) => origin.replace(/\/\d{4}$/, "");
const getLogYear = (log) => 2000 + (log % 100);
const isFiltered = (manifest) => Object.keys(manifest.filters).length > 0;

/** Returns the checkpoint in a signed note, which is not verified. */
function parseCheckpoint(note) {
  const [, origin, log, size, root] = note.match(/^(\S+\/(\d{4}))\n(\d+)\n(\S{44})\n/);
  return { origin, log: Number(log), size: Number(size), root: toHex(fromBase64(root)) };
}

/** Returns the end of the previous log that a log's first entry names, if it names one. */
function readLink({ entry }) {
  const { event, facts } = JSON.parse(entry);
  if (event.endsWith(":LedgerContinuation")) return { ...facts, log: Number(facts.origin.slice(-4)) };
  if (!event.endsWith(":LedgerGap") || !facts.kept) return null;
  const [log, size, root] = facts.kept.split(" ");
  return { log: Number(log), size: Number(size), root };
}

function listGaps({ logs }) {
  const firsts = logs.map(({ note, entry }) => ({ log: parseCheckpoint(note).log, ...JSON.parse(entry) }));
  return firsts.filter(({ event }) => event.endsWith(":LedgerGap"));
}

/** Returns where the file after this one begins. */
function getSeriesPosition({ logs, next_start: start, since, until }) {
  const { log, size } = parseCheckpoint(logs.at(-1).note);
  return { start, head: [log, size], since, until };
}

/** Returns whether an entry is in the period of a file. */
function selects(manifest, position, time) {
  const { after } = manifest, isWithin = ({ since, until }) => since <= time && time < until;
  if (!after) return isWithin(manifest);
  return compare(position, after.start) >= 0 && !(compare(position, after.head) < 0 && isWithin(after));
}

/** Computes the roots of a growing tree from its leaves, or from nodes that stand for them. */
class MerkleFrontier {
  size = 0;
  hashes = [];

  add(hash, width = 1) {
    if (hash.length !== 32 || !Number.isSafeInteger(width) || this.size % width) throw new RangeError();
    for (let carry = this.size / width; carry % 2; carry = (carry - 1) / 2) hash = sha256([1], this.hashes.pop(), hash);
    this.hashes.push(hash);
    this.size += width;
  }

  get root() {
    return toHex(this.size ? this.hashes.reduceRight((right, left) => sha256([1], left, right)) : sha256());
  }
}

/** Verifies an audit file, and returns its facts with the roots at some sizes of its logs. */
async function verifyArchive(files, wanted, pace) {
  const path = files.name;
  check(files.files.has("manifest.json"), "audit.not-an-export", { path });
  const bytes = await files.read("manifest.json"), manifest = JSON.parse(toText(bytes));
  check(manifest.kind === ARCHIVE_KIND && files.size <= MAX_UNPACKED_BYTES, "needsCommand", { path });
  // Times are compared as texts, so another spelling could select other rows than it seems to.
  const { since, until, created_at: createdAt, after } = manifest;
  for (const time of [since, until, createdAt, ...(after ? [after.since, after.until, after.cutoff] : [])]) {
    check(time.length === 24 && new Date(time).toISOString() === time, "audit.export-damaged", { path: "manifest.json" });
  }
  // 1. The ledger key has signed each log, and each log's first entry is in that log.
  const key = new LedgerKey(manifest.key.split("\n").slice(0, 1), true), [name] = key.ids.keys();
  const checkpoints = new Map();
  for (const { note } of manifest.logs) {
    const checkpoint = parseCheckpoint(note), { origin, log } = checkpoint;
    if (getLedgerName(origin) === getLedgerName(name) && [...checkpoints.keys()].every((each) => each < log)) key.ids.set(origin, "");
    else key.ids.delete(origin);
    await key.openCheckpoint(note).catch(() => check(false, "audit.proof-invalid", { log }));
    checkpoints.set(log, checkpoint);
  }
  const archive = { manifest, digest: hashToHex(bytes), key, name, checkpoints, marks: new Map(), rows: new RowChecker(files, manifest), first: null, last: [0, 0], supports: [] };
  for (const { note, entry, path } of manifest.logs) requireInclusion(archive, { log: parseCheckpoint(note).log, index: 0, entry, path });
  // 2. It vouches for the manifest, and the manifest for all other files.
  check(await isVouchedFor(files, archive).catch(() => false), "audit.export-damaged", { path: "manifest.json" });
  let done = 0;
  const total = files.size + (files.files.get("proofs.jsonl")?.length ?? 0) * 4;
  for (const [path, digest] of Object.entries(manifest.files)) {
    const hash = new Sha256();
    for await (const chunk of files.chunks(path)) await pace((done += chunk.length) / total, hash.update(chunk));
    check(toHex(hash.digest()) === digest, "audit.export-damaged", { path });
  }
  for (const path of files.files.keys()) {
    check(Object.hasOwn(manifest.files, path) || ["manifest.json", "manifest.note", RECEIPT_FILE].includes(path), "audit.file-unlisted", { path });
  }
  // 3. The entries and nodes give the signed roots, and the rows agree with the entries.
  const links = manifest.logs.map(readLink).filter(Boolean);
  const lines = files.lines("proofs.jsonl", (length) => pace((done += length * 4) / total));
  await archive.rows.start();
  await checkLines(archive, walkLogs(archive, lines, [...wanted, ...links]));
  await archive.rows.finish();
  // 4. Each log continues the one before it, so none was left out or cut short.
  for (const { log, size, root } of links) {
    const mark = archive.marks.get(`${log}/${size}`);
    check(mark?.size === size && mark.root === root, "audit.proof-invalid", { log });
  }
  return archive;
}

async function isVouchedFor(files, { key, name, digest }) {
  if (files.files.has(RECEIPT_FILE)) {
    const bytes = await files.read(RECEIPT_FILE), { origin } = parseCheckpoint(toText(bytes).split("\n\n").slice(1).join("\n\n"));
    if (getLedgerName(origin) === getLedgerName(name)) key.ids.set(origin, ""); // it may be of the next year
    const { kind, facts } = await verifyReceipt(RECEIPT_FILE, bytes, key);
    return kind === "LedgerExport" && facts.sha256 === digest;
  }
  const text = `${ARCHIVE_KIND}\n${digest}\n`, start = `${text}\n— ${name}/export `, note = toText(await files.read("manifest.note"));
  return note.startsWith(start) && key.hasSigned(text, fromBase64(note.slice(start.length).split("\n")[0]).subarray(4));
}

function requireInclusion({ checkpoints }, { log, index, entry, path }) {
  const { size, root } = checkpoints.get(log);
  check(index >= 0 && computeRoot(sha256([0], utf8(entry)), index, size, path.map(fromBase64)) === root, "audit.proof-invalid", { log });
}

/** Yields all lines. They are proven only once this has ended without an error. */
async function* walkLogs(archive, lines, wanted) {
  for (const { log, size, root } of archive.checkpoints.values()) {
    const tree = new MerkleFrontier(), sizes = wanted.filter((each) => each.log === log).map((each) => each.size).sort((a, b) => b - a);
    let rows = 0;
    const markBelow = (limit) => {
      while (sizes.at(-1) < limit) archive.marks.set(`${log}/${sizes.pop()}`, { size: tree.size, root: tree.root, rows });
    };
    while (tree.size < size) {
      const line = JSON.parse((await lines.next()).value ?? "{}");
      if (line.path) {
        requireInclusion(archive, line);
      } else {
        check(line.log === log && line.index === tree.size, "audit.proof-invalid", { log });
        line.width = line.entry ? 1 : 2 ** (line.level ?? 0);
        markBelow(tree.size + line.width);
        tree.add(line.entry ? sha256([0], utf8(line.entry)) : fromBase64(line.hash), line.width);
        if (line.entry && line.open) rows++;
      }
      yield line;
    }
    check(tree.size === size && tree.root === root, "audit.proof-invalid", { log });
    markBelow(Infinity);
  }
  for await (const text of lines) {
    const line = JSON.parse(text);
    requireInclusion(archive, line);
    yield line;
  }
}

/** Checks the rows and, without a filter, that they are all entries of an unbroken range. */
async function checkLines(archive, lines) {
  const { manifest, rows } = archive, { after } = manifest, hasFilter = isFiltered(manifest);
  const reportMissing = (position) => check(hasFilter, "audit.rows-missing", { entry: position.join("/") });
  let hidden = null, lastTime = "", nextStart = null;
  for await (const line of lines) {
    const position = [line.log, line.index];
    if (!line.entry) {
      hidden ??= position;
      if (after && compare([line.log, line.index + line.width], after.start) > 0) reportMissing(position);
      continue;
    }
    const leaf = JSON.parse(line.entry), values = Object.create(null);
    for (const [name, [salt, value]] of Object.entries(line.open ?? {})) {
      check(leaf[name] === `sha256:${hashToHex(utf8(JSON.stringify([salt, name, value])))}`, "audit.proof-invalid", line);
      values[name] = value;
    }
    if (line.path) {
      archive.supports.push(position);
      rows.addSupport(position, leaf, values);
      continue;
    }
    const isSelected = selects(manifest, position, (lastTime = leaf.time));
    // A hidden entry can only precede an entry from before the period, or follow one from after it.
    if (hidden && !after) {
      const isEarly = line.log === Math.min(...archive.checkpoints.keys()) || String(getLogYear(line.log)) < manifest.since;
      if (archive.first || lastTime >= manifest.since || !isEarly) reportMissing(hidden);
      if (!archive.first && !hasFilter) archive.supports.push(position); // it is cited for where the period begins
    }
    if (line.open) {
      rows.requireFormat(isSelected);
      await rows.addStep(line, leaf, values);
    } else if (isSelected) {
      reportMissing(position);
    }
    if (lastTime >= manifest.until) nextStart ??= position;
    archive.first ??= position;
    [archive.last, hidden] = [position, null];
  }
  if (hidden && !after && lastTime < manifest.until) reportMissing(hidden);
  archive.endTime = lastTime < manifest.until && (lastTime || manifest.created_at);
  rows.requireFormat(hasFilter || compare(manifest.next_start, nextStart ?? getSeriesPosition(manifest).head) === 0);
}
