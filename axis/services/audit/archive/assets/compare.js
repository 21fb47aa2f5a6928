// Compares a verified audit file with what the auditor got elsewhere, as verdict.py and answers.py do.
// A sentence is a key of TEXTS with its values.

/** About two million entries. */
const MAX_COPY_BYTES = 2 * 1024 ** 3;
const ANSWERS = ["no", "not-checked", "yes"]; // the most serious one first
const isBounded = (manifest) => manifest.until < "9998"; // otherwise the period ends at the export
const EMPTY_LOG = { size: 0, root: new MerkleFrontier().root, rows: 0 };

/** Returns the checkpoints in a checkpoint, a receipt, a ledger copy, an export or its manifest. */
async function loadReferences(file) {
  const source = file.name;
  try {
    const files = await FileSet.open([file]), names = [...files.files.keys()];
    const folders = names.filter((name) => /(^|\/)checkpoint$/.test(name)).map((name) => name.slice(0, -"checkpoint".length));
    const readText = async (path) => restoreSavedText(await files.read(path));
    if (files.reader && folders.length) { // a ledger copy, with a log in each of these folders
      check(files.size <= MAX_COPY_BYTES, "needsCommand", { path: source });
      const logs = [];
      for (const folder of folders.sort().reverse()) logs.push({ ...parseCheckpoint(await readText(`${folder}checkpoint`)), source, copy: files, folder });
      return logs;
    }
    const text = await readText(files.reader ? "manifest.json" : source);
    if (!text.startsWith("{")) return [{ ...parseCheckpoint(text.replace(/^c2sp\.org\/tlog-proof@v1\n[^]*?\n\n/, "")), source }];
    const manifest = JSON.parse(text), { origin, size, root, logs } = manifest;
    if (manifest.kind !== ARCHIVE_KIND) return [{ origin, log: Number(origin.slice(-4)), size, root, source }];
    return logs.map((log) => ({ ...parseCheckpoint(log.note), source, manifest: log === logs.at(-1) && manifest }));
  } catch (error) {
    throw error.message === "needsCommand" ? error : new AuditError("audit.not-a-reference", { source });
  }
}

/** Returns a copy's root at a size, and what it has outside the file's entries. */
async function scanCopy(archive, { copy, folder, log, size, root, source }, marked, pace) {
  const { manifest } = archive, { head } = getSeriesPosition(manifest), tree = new MerkleFrontier();
  const found = { root: tree.root, log, missing: null, late: 0, later: 0, seals: [], purgedBefore: "" };
  const end = isBounded(manifest) ? manifest.until : manifest.created_at;
  for (let number = 0; tree.size < size; number++) {
    const digits = String(number).padStart(Math.ceil(String(number).length / 3) * 3, "0");
    const path = `${folder}tile/entries/${digits.replace(/(...)(?=.)/g, "x$1/")}`, stop = Math.min(size, tree.size + 256);
    const partial = `${path}.p/${stop - tree.size}`;
    const bytes = await copy.read(copy.files.has(partial) ? partial : path).catch(() => check(false, "audit.not-a-reference", { source }));
    for (let at = 0; tree.size < stop; ) {
      const entry = bytes.subarray(at + 2, (at += 2 + bytes[at] * 256 + bytes[at + 1])), position = [log, tree.size];
      tree.add(sha256([0], entry));
      if (tree.size === marked) found.root = tree.root;
      if (isFiltered(manifest)) continue;
      const text = toText(entry), isShown = compare(archive.first ?? head, position) <= 0 && compare(position, archive.last) <= 0;
      if (isShown && !text.includes(":Readings")) continue; // the file need not cite a seal or a purge that it shows
      const { time, event, facts } = JSON.parse(text);
      check(typeof time === "string", "audit.not-a-reference", { source });
      if (event.endsWith(":ReadingsRecorded")) found.seals.push(facts);
      if (event.endsWith(":ReadingsPurge") && compare(position, head) < 0 && facts.before > found.purgedBefore) found.purgedBefore = facts.before;
      if (isShown) continue;
      if (compare(position, head) >= 0 && time >= end) found.hasEnd = true;
      if (event.endsWith(":LedgerExport") && facts?.sha256 === archive.digest) found.hasRecord = true;
      else if (!selects(manifest, position, time)) continue;
      else if (compare(position, head) >= 0 && time >= manifest.created_at) found.later++;
      else [found.missing, found.late] = [found.missing ?? position, found.late + 1];
    }
    await pace(tree.size / size);
  }
  check(tree.root === root, "audit.not-a-reference", { source });
  return found;
}

/** Checks that a file of a series continues the latest earlier one. */
function checkSeries(manifest, references, verdict) {
  const { after } = manifest;
  const order = (a, b) => compare([a.log, a.size], [b.log, b.size]) || (a.manifest.created_at < b.manifest.created_at ? -1 : 1);
  const earlier = references.filter((each) => each.manifest && compare([each.log, each.size], getSeriesPosition(manifest).head) <= 0);
  if (!earlier.length) return verdict.add("complete", "not-checked", ["unchained"]);
  const { source, manifest: previous } = earlier.sort(order).at(-1);
  const end = getSeriesPosition(previous), isSamePeriod = after.since === end.since && after.until === end.until;
  const skipsNothing = compare(after.head, end.start) <= 0 || (compare(after.head, end.head) <= 0 && isSamePeriod);
  const isAsWide = isFiltered(manifest) || !isFiltered(previous);
  const isSameCutoff = after.cutoff === getEnd(previous);
  check(compare(after.start, end.start) <= 0 && skipsNothing && isAsWide && isSameCutoff, "audit.series-broken", { source });
}

/** What an audit file proves, given that no check has failed. */
class Verdict {
  state = "unconfirmed";
  findings = { unchanged: [], complete: [], independent: [] };
  limits = [];
  hasDoubts = false;

  constructor({ manifest, key, rows }) {
    Object.assign(this, { manifest, key, view: new RowsView(rows) });
  }

  add(question, answer, reason, isDoubt = false) {
    this.findings[question].push([answer, reason]);
    this.findings[question].sort(([a], [b]) => ANSWERS.indexOf(a) - ANSWERS.indexOf(b));
    this.hasDoubts ||= isDoubt;
  }

  get answers() {
    return Object.entries(this.findings).map(([question, [first]]) => [question, ...first]);
  }

  get headline() {
    const [unchanged, complete, independent] = this.answers.map(([, answer]) => answer);
    if (complete === "no") return "incomplete";
    if (this.hasDoubts || unchanged !== "yes") return "doubtful";
    return complete === "yes" && independent === "yes" ? "passedWithoutWorkbook" : "passed-in-part";
  }

  listLimits() {
    const others = Object.values(this.findings).flatMap((each) => each.slice(1));
    return [...others.filter(([answer]) => answer !== "yes").map(([, reason]) => reason), ...this.limits];
  }
}

/** Verifies an audit file, compares it with the references, and returns what it proves. */
async function judgeArchive(files, references, pace) {
  const archive = await verifyArchive(files, references, pace), { manifest, checkpoints, marks, rows } = archive;
  const verdict = new Verdict(archive), confirmed = new Map(), sources = new Set(), copies = [];
  const confirm = (log, mark) => mark.size > (confirmed.get(log)?.size ?? 0) && confirmed.set(log, mark);
  const getSegment = (log) => Math.floor(log / 100);
  if (manifest.after) checkSeries(manifest, references, verdict);
  for (const reference of references) {
    const { source, log, size, copy, manifest: other } = reference;
    check(getLedgerName(reference.origin) === getLedgerName(archive.name), "audit.other-ledger", { source });
    check(JSON.stringify(other) !== JSON.stringify(manifest), "audit.not-a-reference", { source });
    const mark = marks.get(`${log}/${size}`) ?? EMPTY_LOG, signed = checkpoints.get(log)?.size ?? 0;
    const mayBeLost = listGaps(manifest).some(({ log: next, facts }) =>
      !facts.dismissed && getSegment(log) < getSegment(next) && compare([log, size], [facts.common_log, facts.common_size]) > 0);
    const found = copy ? await scanCopy(archive, reference, mark.size, pace) : { root: mark.size === size && reference.root };
    const { root, missing } = found;
    const isOver = (other && other.created_at < manifest.created_at) || log < Math.max(...checkpoints.keys());
    const differs = (root && root !== mark.root) || (size > signed && isOver);
    check(!differs || mayBeLost, "audit.history-differs", { source, log });
    if (differs || !root) {
      verdict.add("independent", differs ? "no" : "not-checked", [differs ? "lost" : "unlinked", { source, log, size }], true);
      continue;
    }
    check(!missing || compare(missing, getSeriesPosition(manifest).head) >= 0, "audit.rows-missing", { entry: missing?.join("/") });
    confirm(log, mark);
    if (mark.size) sources.add(source);
    if (copy) copies.push({ ...found, isWhole: size >= signed });
  }
  for (const log of [...manifest.logs].reverse()) { // a confirmed first entry confirms the log before it
    const link = readLink(log);
    if (link && confirmed.has(parseCheckpoint(log.note).log)) confirm(link.log, marks.get(`${link.log}/${link.size}`));
  }
  for (const { purgedBefore } of copies) rows.addPurge(purgedBefore);
  for (const seal of copies.flatMap(({ seals }) => seals)) rows.checkSeal(seal);
  answerCompleteness(verdict, archive, copies);
  answerIndependence(verdict, archive, confirmed, [...sources].join(", "));
  addOwnFindings(verdict, archive);
  if (verdict.hasDoubts) verdict.state = "doubtful";
  return verdict;
}

function answerCompleteness(verdict, { manifest, checkpoints, first, endTime }, copies) {
  const byLog = new Map(copies.sort((a, b) => a.late + a.later - b.late - b.later).map((each) => [each.log, each]));
  const [late, later] = ["late", "later"].map((name) => [...byLog.values()].reduce((sum, each) => sum + each[name], 0));
  // An entry can be committed after an export, with an earlier time. The record of the export
  // tells that from a file which was cut short and signed again.
  const [missing] = copies.map((each) => each.missing).filter(Boolean).sort(compare), time = toLocalTime(getEnd(manifest));
  check(!missing || copies.some((each) => each.hasRecord), "audit.rows-missing", { entry: missing?.join("/") });
  if (manifest.unsigned) verdict.add("complete", "no", ["unsigned", { count: manifest.unsigned }], true);
  else if (late) verdict.add("complete", "no", ["late", { count: late }], true);
  if (later && isBounded(manifest)) verdict.add("complete", "no", ["cut-short", { count: later, time }]);
  else if (later) verdict.limits.push(["later", { count: later, time }]);
  const start = (manifest.after?.start ?? first ?? [0])[0];
  const unscanned = [...checkpoints.keys()].filter((log) => !copies.some((each) => each.log === log && each.isWhole)
    && (log >= start || (!manifest.after && getLogYear(log) >= Number(manifest.since.slice(0, 4)))));
  if (isFiltered(manifest)) verdict.add("complete", "not-checked", ["filtered"]);
  else if (unscanned.length) verdict.add("complete", "not-checked", ["unscanned", { logs: unscanned.join(", ") }]);
  else if (endTime && !copies.some((each) => each.hasEnd)) verdict.add("complete", "not-checked", ["open-end", { time: toLocalTime(endTime) }]);
  verdict.add("complete", "yes", ["scanned", { time }]);
}

function answerIndependence(verdict, { rows, supports }, confirmed, sources) {
  const steps = rows.totals.get("steps") ?? 0, uncovered = [...confirmed.values()].reduce((rest, mark) => rest - mark.rows, steps);
  const newer = supports.filter(([log, index]) => index >= (confirmed.get(log)?.size ?? 0)).length;
  if (!confirmed.size) {
    if (!verdict.findings.independent.length) verdict.add("independent", "not-checked", ["no-reference"]);
  } else if (uncovered || newer) {
    if (uncovered < steps) verdict.state = "partly-confirmed";
    verdict.add("independent", "not-checked", [uncovered ? "uncovered" : "newer-proofs", { sources, count: uncovered || newer, steps }]);
  } else {
    verdict.state = "confirmed";
    verdict.add("independent", "yes", ["agrees", { sources }]);
  }
}

/** Returns a sentence for each restore, or for each dismissal, that touches the period. */
function describeGaps(manifest, isDismissal) {
  const start = manifest.after?.cutoff ?? manifest.since;
  return listGaps(manifest)
    .filter(({ time, facts }) => Boolean(facts.dismissed) === isDismissal && Date.parse(facts.since) < Date.parse(manifest.until) && time >= start)
    .map(({ time, facts }) => [isDismissal ? "dismissal" : "gap", { known: facts.known, since: toLocalTime(facts.since), until: toLocalTime(time) }]);
}

/** Adds what follows from the rows and the manifest, after the references were compared. */
function addOwnFindings(verdict, { manifest, rows }) {
  verdict.add("unchanged", "yes", ["rowsWithoutWorkbook"]);
  if (rows.unprovenChanges) verdict.add("unchanged", "not-checked", ["unproven-changes", { count: rows.unprovenChanges }], true);
  if (rows.otherWording.size) verdict.add("unchanged", "not-checked", ["other-wording", { columns: [...rows.otherWording].sort().join(", ") }]);
  const toDay = (ms) => toLocalTime(new Date(ms).toISOString()).slice(0, 10), days = [];
  const began = Date.parse(JSON.parse(manifest.logs[0].entry).time), last = toDay(Date.parse(getEnd(manifest)) - 1);
  for (let at = Math.max(getAccessStart(manifest), began); toDay(at) <= last; at += DAY_MS) days.push(toDay(at));
  if (days[0] < rows.purgedBefore) verdict.add("complete", "no", ["purged", { day: rows.purgedBefore }]);
  for (const gap of describeGaps(manifest, false)) verdict.add("complete", "not-checked", gap);
  const unsealed = [...new Set([...(isFiltered(manifest) ? [] : days), ...rows.days.keys()])]
    .filter((day) => !rows.sealedDays.has(day) && day >= rows.purgedBefore).sort();
  const open = [...rows.claims.values()].filter((claim) => claim !== true).length;
  verdict.limits.push(...[
    ...describeGaps(manifest, true),
    ...(manifest.omitted_sheets ?? []).map((table) => ["no-sheet", { table }]),
    ...Object.entries(rows.underived).sort().map(([name, count]) => [`underived:${name}`, { count }]),
    open && ["open-deliveries", { count: open }],
    unsealed.length === 1 && ["unsealed-day", { day: unsealed[0] }],
    unsealed.length > 1 && ["unsealed", { count: unsealed.length, first: unsealed[0], last: unsealed.at(-1) }],
    rows.totals.get("statuses") && ["statuses", { count: rows.totals.get("statuses") }],
    rows.totals.size && ["statement"],
  ].filter(Boolean));
}
