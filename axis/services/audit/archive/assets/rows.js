// Compares the CSV rows with entries that are proven. row_check.py makes the same checks.

const ROUTING_EVENTS = ["ContentConsignment", "ConsignmentHeld", "ConsignmentReleased"];
const DAY_MS = 24 * 3600 * 1000;
const toLocalTime = (iso) => new Date(Date.parse(iso.replace(/(\.\d{3})\d+/, "$1")) + 7 * 3600 * 1000).toISOString().slice(0, 19).replace("T", " ");
const fromLocalTime = (text) => Date.parse(`${text.replace(" ", "T")}+07:00`);
const getEventName = (leaf) => leaf.event.split(/[/:]/).pop();

/** Returns `sign` and `office_code` unless they equal what the entry has. */
function listUnderivedColumns(step) {
  const shorten = (code) => code.toUpperCase().replace(/^000\.00\.00\./, "");
  const office = (step.event !== "ConsignmentRedirected" && step.served) || step.recipient || (step.delivery_id && step.sender);
  const hasNumber = `,${step.document_id}`.endsWith(`,${step.sign}`);
  return [shorten(office) !== shorten(step.office_code) && "office_code", !hasNumber && "sign"].filter(Boolean);
}

/** Returns the time at which the rows end, and the first moment of the access records. */
const getEnd = ({ until, created_at: createdAt }) => (until < createdAt ? until : createdAt);
const getAccessStart = ({ after, since }) => (after ? fromLocalTime(`${toLocalTime(after.cutoff).slice(0, 10)} 00:00:00`) : Date.parse(since));

/** Reads the parts of a table, one row ahead. */
class TableReader {
  constructor(files, table, totals) {
    Object.assign(this, { table, totals, paths: [], kept: [], size: 0, columns: SETTINGS.tables[table] });
    this.rows = (async function* (reader) {
      let path, number;
      for (let part = 0; ; part++) {
        const name = `${table}-${String(part).padStart(5, "0")}.csv`;
        if (part && !files.files.has(name)) break;
        reader.paths.push((path = name));
        number = 1;
        for await (const row of files.rows(path, reader.columns)) yield [{ path, row: ++number }, row];
      }
      yield [{ path, row: number + 1 }, null];
    })(this);
  }

  async advance() {
    [this.nextPlace, this.next] = (await this.rows.next()).value;
  }

  require(isRight, column) {
    if (!isRight) check(false, "audit.row-mismatch", { ...this.place, column });
  }

  /** Returns the next row, which must have the expected cells, and counts it. */
  async take(expected = {}) {
    const row = this.next, count = (name) => this.totals.set(name, (this.totals.get(name) ?? 0) + 1);
    this.place = this.nextPlace;
    this.require(row, this.columns[0]);
    for (const column in expected) this.require(row[column] === expected[column], column);
    count(row.is_status ? "statuses" : this.table);
    if (this.table === "steps") {
      count(`event:${row.event}`);
      if (row.event === "SubmissionAcceptance") count("accepted");
      if (row.late) count("late");
    } else if (this.table === "documents" && row.counted) {
      count(row.delivery_id ? "incoming" : "refused");
      if (row.state === "confirmed" && row.received_at) count("received");
    }
    await this.advance();
    return row;
  }

  /** Keeps a row that has passed its checks, for the reader. */
  keep(row) {
    if (++this.size <= MAX_KEPT_ROWS) this.kept.push(packRow(this.table, row));
  }
}

/** Takes entries in the order of the proofs. */
class RowChecker {
  constructor(files, manifest) {
    Object.assign(this, { files, manifest, totals: new Map(), unprovenChanges: 0, sealedDays: new Set(), days: new Map() });
    Object.assign(this, { acceptances: new Map(), older: new Map(), seals: [], otherWording: new Set(), underived: {} });
    this.isOwnEdition = manifest.edition === SETTINGS.edition;
    this.claims = new Map(); // the time of receipt that each row states, then the cited entry that proves it, or true for a step
    this.purgedBefore = "";
    this.tables = Object.fromEntries(Object.keys(SETTINGS.tables).map((name) => [name, new TableReader(files, name, this.totals)]));
  }

  async start() {
    for (const table of Object.values(this.tables)) await table.advance();
  }

  requireFormat(isRight) {
    check(isRight, "audit.file-malformed", { path: this.files.name });
  }

  /** Takes what an entry proves about other rows. */
  addSupport(position, leaf, values, isStep = false) {
    const event = getEventName(leaf), { delivery } = values;
    if (event === "SubmissionAcceptance") {
      if (this.acceptances.size === SETTINGS.remembered) [this.older, this.acceptances] = [this.acceptances, new Map()];
      this.requireFormat(["package", "doc", "from"].every((name) => name in values || !(name in leaf)));
      this.acceptances.set(values.package, { position, doc: values.doc ?? "", from: values.from ?? "" });
    } else if (event === "ContentHandover" && this.claims.has(delivery) && this.claims.get(delivery) !== true) {
      const claimed = this.claims.get(delivery), time = toLocalTime(leaf.time);
      check(Array.isArray(claimed) ? compare(position, claimed) >= 0 : time === claimed, "audit.receipt-mismatch", { delivery }); // the first handover counts
      if (time === claimed) this.claims.set(delivery, isStep || position);
    } else if (event === "ReadingsRecorded") {
      this.seals.push(leaf.facts);
    } else if (event === "ReadingsPurge") {
      this.addPurge(leaf.facts.before);
    }
  }

  /** Takes a purge of the access log, which must have left no record of its days. */
  addPurge(before) {
    if (before > this.purgedBefore) this.purgedBefore = before;
    for (const day of this.days.keys()) check(day >= before, "audit.access-mismatch", { day });
  }

  /** Compares the next step with its entry, and the rows of other tables that belong to it. */
  async addStep({ log, index }, leaf, values) {
    this.addSupport([log, index], leaf, values, true);
    const acceptance = this.acceptances.get(values.package) ?? this.older.get(values.package);
    check(!acceptance || compare(acceptance.position, [log, index]) <= 0, "audit.proof-invalid", { log }); // not made up later
    this.requireFormat(!("delivery" in leaf) || acceptance || ("doc" in values && "from" in values));
    const { time, id, status = "", reason = "", weak = "" } = leaf, { after } = this.manifest;
    const cells = { proof: `${log}/${index}`, time, local_time: toLocalTime(time), event: getEventName(leaf),
      status, reason, weak, late: after && time < after.cutoff ? "yes" : "", entry_id: id };
    for (const [column, name] of Object.entries(SETTINGS.opened)) {
      this.requireFormat(name in values || !(name in leaf));
      cells[column] = values[name] ?? acceptance?.[name] ?? "";
    }
    const step = await this.tables.steps.take(cells);
    for (const name of ["event", "status", "reason"]) this.requireWording("steps", `${name}_label`, isLabelOf(step[`${name}_label`], name, step[name]));
    this.tables.steps.keep(step);
    for (const name of listUnderivedColumns(step)) this.underived[name] = (this.underived[name] ?? 0) + 1;
    if (step.event === "AdministrativeAct") await this.checkChange(step, leaf.facts ?? {});
    else if (step.event === "SubmissionRejection") await this.takeDocument(step, "refusal", { received_at: "", delay_s: "" });
    else if (ROUTING_EVENTS.includes(step.event) && "delivery" in leaf && !this.claims.has(step.delivery_id)) await this.checkDelivery(step);
  }

  takeRow(table, step, cells) {
    return this.tables[table].take({ ...Object.fromEntries(SETTINGS.shared[table].split(" ").map((name) => [name, step[name]])), ...cells });
  }

  /** Refuses a difference, unless another edition may have written the cell differently. */
  requireWording(table, column, isRight) {
    if (isRight) return;
    this.tables[table].require(!this.isOwnEdition, column);
    this.otherWording.add(column);
  }

  async takeDocument(step, labels, cells) {
    const row = await this.takeRow("documents", step, { ...Object.fromEntries(SETTINGS.repeated.map((name) => [name, step[name]])), ...cells });
    this.requireWording("documents", "state", row.state !== "confirmed" || row.received_at);
    this.requireWording("documents", "state_label", isLabelOf(row.state_label, labels, row.state));
    this.tables.documents.keep({ ...row, reason: step.reason });
    return row;
  }

  async checkDelivery(step) {
    const table = this.tables.documents, row = await this.takeDocument(step, "state");
    this.claims.set(step.delivery_id, row.received_at);
    const delay = row.received_at && String((fromLocalTime(row.received_at) - fromLocalTime(row.local_time)) / 1000);
    table.require(row.delay_s === delay, "delay_s");
  }

  async checkChange(step, { role = "", command = "" }) {
    const row = await this.takeRow("changes", step, { role, command });
    if (row.proven === "yes") this.checkDetails(step, row);
    else this.unprovenChanges++;
    this.tables.changes.keep(row);
  }

  checkDetails(step, row) {
    const quote = (...names) => names.map((name) => JSON.stringify(row[name])).join();
    const record = `[${quote("package_id", "time", "who", "role", "command")},${row.arguments},${quote("why", "approved_by")}]`;
    this.tables.changes.require(step.body === `sha256:${hashToHex(utf8(record))}`, "arguments");
    this.requireWording("changes", "description", hasTrueDescription(row, this.isOwnEdition ? SETTINGS.quotedName : SETTINGS.earlierName));
  }

  /** Checks that no row is left without a proof, and compares the access log and the totals. */
  async finish() {
    await this.checkAccess();
    const tables = Object.values(this.tables), read = tables.flatMap((table) => table.paths);
    for (const table of tables) {
      table.place = table.nextPlace;
      table.require(!table.next, table.columns[0]);
    }
    const isOtherFile = (path) => new RegExp(`^(${SETTINGS.otherFiles})$`).test(path);
    for (const path of this.files.files.keys()) check(isOtherFile(path) || read.includes(path), "audit.file-unlisted", { path });
    for (const [delivery, receivedAt] of this.claims) check(!receivedAt || typeof receivedAt !== "string", "audit.receipt-mismatch", { delivery });
    for (const name of [...this.totals.keys(), ...Object.keys(this.manifest.totals)]) {
      check((this.totals.get(name) ?? 0) === (this.manifest.totals[name] ?? 0), "audit.total-mismatch", { name });
    }
    const large = Object.keys(this.tables).filter((name) => this.totals.get(name) > SETTINGS.maxSheetRows);
    this.requireFormat(JSON.stringify(large) === JSON.stringify(this.manifest.omitted_sheets ?? []));
  }

  async checkAccess() {
    const table = this.tables.access, { days } = this;
    for (let last; table.next; ) {
      const row = await table.take(), day = row.local_time.slice(0, 10);
      table.require(row.local_time === toLocalTime(row.time) && (day === last || !days.has(day)), "local_time");
      if (day !== last) days.set((last = day), { count: 0, hash: new Sha256() });
      days.get(day).hash.update(utf8(`${JSON.stringify(table.columns.slice(0, 8).map((name) => row[name]))}\n`));
      days.get(day).count++;
      table.keep(row);
    }
    for (const found of days.values()) found.sha256 = toHex(found.hash.digest());
    this.addPurge(this.purgedBefore);
    for (const seal of this.seals) this.checkSeal(seal);
  }

  /** Compares a day's access records with the facts of its seal, if the file has that day. */
  checkSeal({ day, count, sha256: digest }) {
    const start = fromLocalTime(`${day} 00:00:00`);
    const isWhole = start >= getAccessStart(this.manifest) && start + DAY_MS <= Date.parse(getEnd(this.manifest));
    if (!isWhole || day < this.purgedBefore || isFiltered(this.manifest)) return;
    const found = this.days.get(day) ?? { count: 0, sha256: hashToHex() };
    check(found.count === count && found.sha256 === digest, "audit.access-mismatch", { day });
    this.sealedDays.add(day);
  }
}
