// Compares a verified audit file with what the auditor got elsewhere, as verdict.py does.
// A sentence is a key of TEXTS with its values.

/** About two million entries. */
const MAX_COPY_BYTES = 2 * 1024 ** 3;
const EMPTY_LOG = { size: 0, root: new MerkleFrontier().root, rows: 0 };

/** Returns the checkpoints in a checkpoint, a receipt, a ledger copy, an export or its manifest. */
async function loadReferences(file) {
  const source = file.name;
  try {
    let files = await FileSet.open([file], "manifest.json").catch(() => null);
    if (!files?.files.has("manifest.json")) files = await FileSet.open([file], "checkpoint");
    const path = ["manifest.json", "checkpoint", source].find((name) => files.files.has(name));
    const text = restoreSavedText(await files.read(path));
    if (!text.startsWith("{")) {
      const copy = [...files.files.keys()].some((name) => name.startsWith("tile/")) && files;
      check(!copy || files.size <= MAX_COPY_BYTES, "needsCommand", { path: source });
      return [{ ...parseCheckpoint(text.replace(/^c2sp\.org\/tlog-proof@v1\n[^]*?\n\n/, "")), source, copy }];
    }
    const manifest = JSON.parse(text), { origin, size, root, logs } = manifest;
    if (manifest.kind !== ARCHIVE_KIND) return [{ origin, log: Number(origin.slice(-4)), size, root, source }];
    return logs.map((log) => ({ ...parseCheckpoint(log.note), source, manifest: log === logs.at(-1) && manifest }));
  } catch (error) {
    throw error.message === "needsCommand" ? error : new AuditError("audit.not-a-reference", { source });
  }
}

/** Returns a copy's root at a size, an entry that the file lacks, and the count of later ones. */
async function scanCopy(archive, { copy, log, size, root, source }, marked, pace) {
  const { manifest } = archive, { head } = getSeriesPosition(manifest), tree = new MerkleFrontier();
  const found = { root: tree.root, missing: null, later: 0, seals: [] };
  for (let number = 0; tree.size < size; number++) {
    const digits = String(number).padStart(Math.ceil(String(number).length / 3) * 3, "0");
    const path = `tile/entries/${digits.replace(/(...)(?=.)/g, "x$1/")}`, stop = Math.min(size, tree.size + 256);
    const partial = `${path}.p/${stop - tree.size}`;
    const bytes = await copy.read(copy.files.has(partial) ? partial : path).catch(() => check(false, "audit.not-a-reference", { source }));
    for (let at = 0; tree.size < stop; ) {
      const entry = bytes.subarray(at + 2, (at += 2 + bytes[at] * 256 + bytes[at + 1])), position = [log, tree.size];
      tree.add(sha256([0], entry));
      if (tree.size === marked) found.root = tree.root;
      if (isFiltered(manifest) || (compare(archive.first ?? head, position) <= 0 && compare(position, archive.last) <= 0)) continue;
      const { time, event, facts } = JSON.parse(toText(entry));
      check(typeof time === "string", "audit.not-a-reference", { source });
      if (event.endsWith(":ReadingsRecorded")) found.seals.push(facts);
      if (compare(position, head) >= 0 && (time >= manifest.until || time >= manifest.created_at)) archive.endTime = false;
      if (!selects(manifest, position, time)) continue;
      if (compare(position, head) >= 0 && time >= manifest.created_at) found.later++;
      else found.missing ??= position;
    }
    await pace(tree.size / size);
  }
  check(tree.root === root, "audit.not-a-reference", { source });
  return found;
}

/** Checks that a file of a series continues the latest earlier one, and returns whether there is one. */
function checkSeries(manifest, references, verdict) {
  const { after } = manifest;
  const order = (a, b) => compare([a.log, a.size], [b.log, b.size]) || (a.manifest.created_at < b.manifest.created_at ? -1 : 1);
  const earlier = references.filter((each) => each.manifest && compare([each.log, each.size], getSeriesPosition(manifest).head) <= 0);
  if (!earlier.length) return void verdict.unproven.push(["unchained"]);
  const { source, manifest: previous } = earlier.sort(order).at(-1);
  const end = getSeriesPosition(previous), isSamePeriod = after.since === end.since && after.until === end.until;
  const skipsNothing = compare(after.head, end.start) <= 0 || (compare(after.head, end.head) <= 0 && isSamePeriod);
  const isAsWide = isFiltered(manifest) || !isFiltered(previous);
  const isSameCutoff = after.cutoff === [previous.until, previous.created_at].sort()[0];
  check(compare(after.start, end.start) <= 0 && skipsNothing && isAsWide && isSameCutoff, "audit.series-broken", { source });
  if (!isFiltered(manifest)) verdict.proven.push(["continues", { source }]);
  return true;
}

/** Verifies an audit file, compares it with the references, and returns what it proves. */
async function judgeArchive(files, references, pace) {
  const archive = await verifyArchive(files, references, pace), { manifest, checkpoints, marks, rows } = archive;
  const verdict = { manifest, key: archive.key, proven: [], unproven: [], doubts: [] };
  const confirmed = new Map(), scanned = new Set(), hasFilter = isFiltered(manifest);
  const confirm = (log, mark) => mark.size > (confirmed.get(log)?.size ?? 0) && confirmed.set(log, mark);
  const getSegment = (log) => Math.floor(log / 100);
  const hasStart = !manifest.after || checkSeries(manifest, references, verdict);
  for (const reference of references) {
    const { source, log, size, copy, manifest: other } = reference;
    check(getLedgerName(reference.origin) === getLedgerName(archive.name), "audit.other-ledger", { source });
    check(JSON.stringify(other) !== JSON.stringify(manifest), "audit.not-a-reference", { source });
    const mark = marks.get(`${log}/${size}`) ?? EMPTY_LOG, signed = checkpoints.get(log)?.size ?? 0;
    const mayBeLost = listGaps(manifest).some(({ log: next, facts }) =>
      !facts.dismissed && getSegment(log) < getSegment(next) && compare([log, size], [facts.common_log, facts.common_size]) > 0);
    const { root, missing, later, seals = [] } = copy ? await scanCopy(archive, reference, mark.size, pace) : { root: mark.size === size && reference.root };
    const isOver = (other && other.created_at < manifest.created_at) || log < Math.max(...checkpoints.keys());
    const differs = (root && root !== mark.root) || (size > signed && isOver);
    check(!differs || mayBeLost, "audit.history-differs", { source, log });
    if (differs || !root) {
      verdict.doubts.push([differs ? "lost" : "unlinked", { source, log, size }]);
      continue;
    }
    check(!missing, "audit.rows-missing", { entry: missing?.join("/") });
    for (const seal of seals) rows.checkSeal(seal);
    confirm(log, mark);
    if (mark.size) verdict.proven.push(["agrees", { source, size: mark.size, log }]);
    if (copy && hasStart && !hasFilter) {
      if (size >= signed) scanned.add(log);
      verdict.proven.push(["scanned", { source }]);
      if (later) verdict.unproven.push(["later", { source, count: later }]);
    }
  }
  for (const log of [...manifest.logs].reverse()) { // a confirmed first entry confirms the log before it
    const link = readLink(log);
    if (link && confirmed.has(parseCheckpoint(log.note).log)) confirm(link.log, marks.get(`${link.log}/${link.size}`));
  }
  const steps = rows.totals.get("steps") ?? 0, days = [...rows.sealedDays.keys()].sort();
  const unsealed = [...rows.sealedDays.values()].reduce((rest, count) => rest - count, rows.totals.get("access") ?? 0);
  const uncovered = [...confirmed.values()].reduce((rest, mark) => rest - mark.rows, steps);
  const unscanned = [...checkpoints.keys()].filter((log) => !scanned.has(log)
    && (log >= (archive.first?.[0] ?? 0) || getLogYear(log) >= Number(manifest.since.slice(0, 4))));
  verdict.proven.unshift(["rows", { count: steps }], !hasFilter && ["unbroken"], days.length && ["sealed", { first: days[0], last: days.at(-1) }]);
  const newer = confirmed.size && archive.supports.filter(([log, index]) => index >= (confirmed.get(log)?.size ?? 0)).length;
  verdict.unproven.unshift(!confirmed.size ? ["no-reference"] : uncovered && ["uncovered", { count: uncovered }], newer && ["newer-proofs", { count: newer }]);
  verdict.unproven.push(hasFilter ? ["filtered"] : !manifest.after && unscanned.length && ["unscanned", { logs: unscanned.join(", ") }],
    archive.endTime && !hasFilter && ["open-end", { time: toLocalTime(archive.endTime) }],
    (unsealed || !hasFilter) && ["unsealed", { count: unsealed }], rows.purgedBefore && ["purged", { day: rows.purgedBefore }], ["statement"]);
  if (rows.unprovenChanges) verdict.doubts.push(["unproven-changes", { count: rows.unprovenChanges }]);
  if (manifest.unsigned) verdict.doubts.push(["unsigned", { count: manifest.unsigned }]);
  verdict.state = verdict.doubts.length ? "doubtful" : confirmed.size && !uncovered && !newer ? "confirmed"
    : uncovered < steps ? "partly-confirmed" : "unconfirmed";
  return verdict;
}
