// Reads the selected files: a ZIP file or its extracted files, as lines and as CSV rows.

const MAX_LINE_LENGTH = 8 * 1024 * 1024, MAX_SMALL_BYTES = 16 * 1024 * 1024, MAX_EXPANSION = 100;
/** About 700,000 steps, which take a few minutes. */
const MAX_UNPACKED_BYTES = 1024 ** 3;
const LITTER = /\/$|(^|\/)(\.DS_Store|\._[^/]*|Thumbs\.db|desktop\.ini|~\$[^/]*|\.~lock\.[^/]*#)$/;
let SETTINGS; // the tables and texts that this page shares with the command

/** A failed check. `code` is an error code or a key of TEXTS. */
class AuditError extends Error {
  constructor(code, facts) {
    super(code);
    this.facts = facts;
  }
}

function check(condition, code, facts = {}) {
  if (!condition) throw new AuditError(code, facts);
}

const isZip = async (file) => toHex(await readBytes(file.slice(0, 2))) === "504b";

/** The files in a ZIP file, also below one folder, or several selected files. */
class FileSet {
  static async open(selected) {
    selected = selected.length > 1 ? selected.filter(({ name }) => !LITTER.test(name)) : selected;
    const [file] = selected, set = new FileSet();
    Object.assign(set, { name: file.name, files: new Map() });
    if (selected.length > 1 || !(await isZip(file))) {
      for (const each of selected) set.files.set(each.name, { length: each.size, open: () => each.stream() });
      return set;
    }
    const listed = await listZipEntries(file).catch(() => check(false, "audit.not-an-export", { path: file.name }));
    const entries = listed.filter(({ name }) => !LITTER.test(name));
    const top = entries.find(({ name }) => name === "manifest.json") ?? entries.find(({ name }) => name.endsWith("/manifest.json"));
    const prefix = top?.name.slice(0, -"manifest.json".length) ?? "";
    for (const entry of entries) {
      const path = entry.name.slice(prefix.length);
      check(entry.name.startsWith(prefix) && !set.files.has(path), "audit.file-unlisted", { path: entry.name });
      set.files.set(path, { length: entry.length, open: (reader) => (reader ?? new ZipReader(file)).open(entry) });
    }
    check(set.size <= MAX_EXPANSION * file.size + MAX_SMALL_BYTES, "audit.file-too-large", { path: file.name });
    set.reader = new ZipReader(file);
    return set;
  }

  get size() {
    return [...this.files.values()].reduce((sum, file) => sum + file.length, 0);
  }

  /** Yields the content of a file, and never more than its stated size. */
  async *chunks(path, sharedReader) {
    const file = this.files.get(path), ensureIntact = (is) => check(is, "audit.export-damaged", { path });
    ensureIntact(file);
    let length = 0;
    try {
      const reader = (await file.open(sharedReader)).getReader();
      for (let next = await reader.read(); !next.done; next = await reader.read()) {
        ensureIntact((length += next.value.length) <= file.length);
        yield next.value;
      }
    } catch {
      ensureIntact(false);
    }
  }

  async read(path) {
    const length = this.files.get(path)?.length ?? 0;
    check(length <= MAX_SMALL_BYTES, "audit.file-too-large", { path });
    const bytes = new Uint8Array(length);
    let at = 0;
    for await (const chunk of this.chunks(path, this.reader)) bytes.set(chunk, (at += chunk.length) - chunk.length);
    return bytes;
  }

  /** Yields the lines of a file, each with its line end. */
  async *lines(path, onBytes = () => {}) {
    const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
    let rest = "";
    for await (const chunk of this.chunks(path)) {
      const text = rest + decoder.decode(chunk, { stream: true });
      let start = 0;
      for (let end; (end = text.indexOf("\n", start) + 1); start = end) yield text.slice(start, end);
      rest = text.slice(start);
      check(rest.length <= MAX_LINE_LENGTH, "audit.file-malformed", { path });
      await onBytes(chunk.length);
    }
    if (rest) yield rest;
  }

  /** Yields the rows of a CSV part, without the apostrophes that keep text from being a formula. */
  async *rows(path, columns) {
    const pattern = new RegExp(`^${columns.map(() => '("[^"]*(?:""[^"]*)*"|[^",\\r\\n]*)').join()}\r\n$`);
    const unescape = (cell) => cell.replace(/([;\r\n])'(?=['"]*[=+\-@\t＝＋－＠])/g, "$1")
      .replace(/^'(?='*[=+\-@\t\r\n＝＋－＠])/, "");
    let record = "", quotes = 0, hasHeadings = false;
    for await (const line of this.lines(path)) {
      record += line;
      for (let at = 0; (at = line.indexOf('"', at) + 1); ) quotes++;
      check(record.length <= MAX_LINE_LENGTH, "audit.file-malformed", { path });
      if (quotes % 2) continue;
      const cells = hasHeadings ? record.match(pattern) : record === `\ufeff${columns.join()}\r\n`;
      check(cells, "audit.file-malformed", { path });
      const row = {};
      for (let i = 0; hasHeadings && i < columns.length; i++) {
        const cell = cells[i + 1][0] === '"' ? cells[i + 1].slice(1, -1).replaceAll('""', '"') : cells[i + 1];
        row[columns[i]] = cell.includes("'") ? unescape(cell) : cell;
      }
      if (hasHeadings) yield row;
      [record, hasHeadings] = ["", true];
    }
    check(hasHeadings && !record, "audit.file-malformed", { path });
  }
}

/** Returns the text of a small file, also if Windows has saved it in UTF-16, with a BOM or with CRLF. */
function restoreSavedText(bytes) {
  const isBig = bytes[0] === 0xfe || bytes[0] === 0, isLittle = bytes[0] === 0xff || bytes[1] === 0;
  const text = new TextDecoder(isBig ? "utf-16be" : isLittle ? "utf-16le" : "utf-8").decode(bytes);
  return text.replace(/\r+\n/g, "\n");
}
