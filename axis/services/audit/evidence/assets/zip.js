// Reads ZIP files and hashes streams, without holding them in memory.

const MAX_BUFFERED_BYTES = 1024 * 1024;

const readBytes = async (blob) => new Uint8Array(await blob.arrayBuffer());
const viewOf = (bytes) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

async function hashStream(stream, onChunk) {
  const hash = new Sha256();
  const reader = stream.getReader();
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    await onChunk(hash.update(next.value).length);
  }
  return toHex(hash.digest());
}

/** Returns the entries in the central directory of a ZIP file without a comment (APPNOTE §4.3). */
async function listZipEntries(file) {
  const tail = viewOf(await readBytes(file.slice(-98)));
  ensure(tail.getUint32(76, true) === 0x06054b50, "badContainer", file.name);
  const isZip64 = tail.getUint32(0, true) === 0x06064b50;
  const size = isZip64 ? Number(tail.getBigUint64(40, true)) : tail.getUint32(88, true);
  const start = isZip64 ? Number(tail.getBigUint64(48, true)) : tail.getUint32(92, true);
  ensure(start + size === file.size - (isZip64 ? 98 : 22), "badContainer", file.name);
  const directory = await readBytes(file.slice(start, start + size));
  const view = viewOf(directory);
  const entries = [];
  for (let at = 0; at < size; ) {
    ensure(view.getUint32(at, true) === 0x02014b50, "badContainer", file.name);
    const extra = at + 46 + view.getUint16(at + 28, true);
    let wide = extra;
    const extraEnd = extra + view.getUint16(at + 30, true);
    while (wide + 4 <= extraEnd && view.getUint16(wide, true) !== 1) wide += 4 + view.getUint16(wide + 2, true);
    wide += 4 - 8; // values that exceed 32 bits are in the ZIP64 field, in this order
    const [length, stored, offset] = [24, 20, 42]
      .map((field) => view.getUint32(at + field, true))
      .map((value) => (value === 0xffffffff ? Number(view.getBigUint64((wide += 8), true)) : value));
    const name = toText(directory.subarray(at + 46, extra));
    entries.push({ name, method: view.getUint16(at + 10, true), length, stored, offset });
    at = extraEnd + view.getUint16(at + 32, true);
  }
  return entries;
}

/** Reads the entries of a ZIP file through a buffer, because each read from a file is slow. */
class ZipReader {
  constructor(file) {
    this.file = file;
    this.start = 0;
    this.buffer = new Uint8Array();
  }

  async read(start, length) {
    if (start < this.start || start + length > this.start + this.buffer.length) {
      this.start = start;
      this.buffer = await readBytes(this.file.slice(start, start + MAX_BUFFERED_BYTES));
    }
    return this.buffer.subarray(start - this.start, start - this.start + length);
  }

  /** Returns a stream of an entry's content. */
  async open({ name, method, stored, offset }) {
    const header = viewOf(await this.read(offset, 30));
    const nameLength = header.getUint16(26, true);
    const isSame = toText(await this.read(offset + 30, nameLength)) === name;
    ensure(isSame && header.getUint16(8, true) === method && [0, 8].includes(method), "badFile", name);
    const start = offset + 30 + nameLength + header.getUint16(28, true);
    const stream = stored > MAX_BUFFERED_BYTES
      ? this.file.slice(start, start + stored).stream()
      : new ReadableStream({
        start: async (controller) => {
          controller.enqueue(await this.read(start, stored));
          controller.close();
        },
      });
    return method === 8 ? stream.pipeThrough(new DecompressionStream("deflate-raw")) : stream;
  }
}
