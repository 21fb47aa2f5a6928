// Verifies receipts: c2sp.org/tlog-proof, c2sp.org/tlog-checkpoint, c2sp.org/signed-note, RFC 6962.

const ED25519 = { name: "Ed25519" };
const SPKI_PREFIX = "302a300506032b6570032100"; // RFC 8410
const RFC_8032_KEY = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

const utf8 = (text) => ENCODER.encode(text);
const toText = (bytes) => DECODER.decode(bytes);
const toHex = (bytes) => bytes.reduce((text, byte) => text + HEX[byte], "");
const fromHex = (text) => Uint8Array.from(text.match(/../g), (pair) => parseInt(pair, 16));
const hashToHex = (...parts) => toHex(sha256(...parts));

function fromBase64(text) {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

/** A failed check. `problem` is a key of TEXTS, and `file` is the file that failed. */
class EvidenceError extends Error {
  constructor(problem, file) {
    super(problem);
    this.file = file;
  }
}

function ensure(condition, problem, file) {
  if (!condition) throw new EvidenceError(problem, file);
}

/** Returns the key in TEXTS that says why this browser cannot verify, or null if it can. */
async function findBrowserProblem() {
  if (!isSecureContext) return "insecureOrigin";
  try {
    new DecompressionStream("deflate-raw");
    await crypto.subtle.importKey("raw", fromHex(RFC_8032_KEY), ED25519, false, ["verify"]);
    return null;
  } catch {
    return "oldBrowser";
  }
}

const toFingerprint = (key) => hashToHex(fromHex(SPKI_PREFIX), key).toUpperCase();

/**
 * Returns the fingerprint of a verifier key in a text, or else the readings of its one fingerprint.
 * A number beside the fingerprint can pass for a group of it, so there may be several readings.
 */
function readFingerprints(text) {
  const key = text.match(/\+[0-9a-f]{8}\+([A-Za-z0-9+/]{44})/);
  if (key) return [toFingerprint(fromBase64(key[1]).subarray(1))];
  const words = ` ${text.replace(/\p{Cf}/gu, "").normalize("NFKC")} `.replace(/[^\p{L}\p{N}]+/gu, " ").toUpperCase();
  const digits = "((?:[0-9A-F] ?){63}[0-9A-F])(?= )";
  const find = (pattern) => [...words.matchAll(new RegExp(pattern, "g"))].map((match) => match[1].replaceAll(" ", ""));
  return new Set(find(` ${digits}`)).size === 1 ? find(` (?=${digits})`) : [];
}

/** The ledger's key. The logs of all years have the same key under different names. */
class LedgerKey {
  /** Without `canVerify`, every signature passes, and the caller must not report success. */
  constructor(verifierKeys, canVerify) {
    const parsed = verifierKeys.map((line) => line.match(/^([^+]+)\+([0-9a-f]{8})\+(.+)$/));
    const typed = fromBase64(parsed[0][3]);
    ensure(typed[0] === 1 && parsed.every((key) => key[3] === parsed[0][3]), "badPage");
    this.ids = new Map(parsed.map((key) => [key[1], key[2]]));
    this.publicKey = typed.subarray(1);
    this.fingerprint = toFingerprint(this.publicKey);
    this.trusted = new Set([this.fingerprint]); // also the keys that have handed over to this one
    this.canVerify = canVerify;
    this.checkpoints = new Map();
  }

  /** Returns the key in TEXTS for what a reader has entered: nothing, or which fingerprint. */
  compare(entered) {
    const found = readFingerprints(entered);
    if (!found.length) return entered.trim() ? "noFingerprint" : "noKey";
    return found.some((each) => this.trusted.has(each)) ? "sameKey" : "otherKey";
  }

  async hasSigned(text, signature, publicKey = this.publicKey) {
    if (!this.canVerify) return true;
    const key = await crypto.subtle.importKey("raw", publicKey, ED25519, false, ["verify"]);
    return crypto.subtle.verify(ED25519, key, signature, utf8(text));
  }

  /** Returns whether the comment at the end of an HTML or XML file signs the bytes before it. */
  async hasSignedFile(name, bytes) {
    const end = bytes.length - "ledger-signature:".length - 128 - 7; // 7 for the comment's marks
    const comment = String.fromCharCode(...bytes.subarray(end));
    const match = comment.match(/^<[!]--ledger-signature:([0-9a-f]{128})-->$/);
    const text = `axis-evidence/v1\n${name} ${hashToHex(bytes.subarray(0, end))}\n`;
    return match !== null && this.hasSigned(text, fromHex(match[1]));
  }

  /** Returns this key, and the keys before it that had not been retired at a size of a log. */
  async listKeys(handovers, log, size) {
    const keys = [this.publicKey];
    let key = this.publicKey, isPlanned = true, isEarlier = true;
    for (const blob of handovers.reverse()) {
      const text = `axis-handover/v1\n${toHex(blob.subarray(0, 114))}\n`;
      if (toHex(blob.subarray(32, 64)) !== toHex(key)) continue;
      if (!(await this.hasSigned(text, blob.subarray(114, 178), key))) continue;
      key = blob.subarray(0, 32);
      const view = new DataView(blob.buffer);
      isEarlier &&= log < view.getUint16(64) || (log === view.getUint16(64) && size <= view.getBigUint64(66));
      isPlanned &&= blob.length > 178 && (await this.hasSigned(text, blob.subarray(178), key));
      if (isEarlier) keys.push(key);
      if (isPlanned) this.trusted.add(toFingerprint(key));
    }
    return keys;
  }

  /** Verifies the log's signature on a checkpoint, and returns its origin, size and root. */
  async openCheckpoint(note, file) {
    if (this.checkpoints.has(note)) return this.checkpoints.get(note);
    const gap = note.lastIndexOf("\n\n");
    const text = note.slice(0, gap + 1);
    const [origin, size, root] = text.split("\n");
    const listBlobs = (name) => note.slice(gap + 2).split("\n")
      .filter((line) => line.startsWith(`— ${name} `))
      .map((line) => fromBase64(line.slice(name.length + 3)));
    const keys = await this.listKeys(listBlobs("axis-handover"), Number(origin.split("/").pop()), Number(size));
    let isSigned = false;
    for (const key of this.ids.has(origin) ? keys : []) {
      const id = hashToHex(utf8(`${origin}\n`), [1], key).slice(0, 8);
      const blob = listBlobs(origin).find((each) => toHex(each.subarray(0, 4)) === id);
      isSigned ||= blob !== undefined && (await this.hasSigned(text, blob.subarray(4), key));
    }
    ensure(isSigned, "badCheckpoint", file);
    this.checkpoints.set(note, { origin, size: Number(size), root: toHex(fromBase64(root)) });
    return this.checkpoints.get(note);
  }
}

/** Returns the root to which an inclusion proof leads, or null (RFC 9162 §2.1.3.2). */
function computeRoot(leafHash, index, size, path) {
  if (!(Number.isSafeInteger(size) && index < size)) return null;
  let node = index, last = size - 1, hash = leafHash;
  const climb = () => {
    node = Math.floor(node / 2);
    last = Math.floor(last / 2);
  };
  for (const sibling of path) {
    if (last === 0 || sibling.length !== 32) return null;
    if (node % 2 === 1 || node === last) {
      hash = sha256([1], sibling, hash);
      while (node % 2 === 0 && node !== 0) climb();
    } else {
      hash = sha256([1], hash, sibling);
    }
    climb();
  }
  return last === 0 ? toHex(hash) : null;
}

/** Verifies a receipt, and returns its entry with the opened values of the commitments. */
async function verifyReceipt(file, bytes, key) {
  // 1. Parse. Nothing is verified yet.
  const format = /^c2sp\.org\/tlog-proof@v1\nextra (.+)\nindex (\d+)\n((?:.+\n)*)\n([^]+)$/;
  const match = toText(bytes).match(format);
  ensure(match, "badProof", file);
  const extra = JSON.parse(toText(fromBase64(match[1])));
  const index = Number(match[2]);
  const path = match[3].split("\n").slice(0, -1).map(fromBase64);
  // 2. The ledger key signed the checkpoint, and the entry is in its tree.
  const { origin, size, root } = await key.openCheckpoint(match[4], file);
  ensure(computeRoot(sha256([0], utf8(extra.entry)), index, size, path) === root, "badProof", file);
  // 3. The values match the entry's commitments.
  const leaf = JSON.parse(extra.entry);
  const values = {};
  for (const [name, [salt, value]] of Object.entries(extra.open)) {
    const commitment = `sha256:${hashToHex(utf8(JSON.stringify([salt, name, value])))}`;
    ensure(leaf[name] === commitment, "badOpening", file);
    values[name] = value;
  }
  const { id, prev, event, time, reason, status, weak, facts } = leaf;
  const kind = event.split(/[/:]/).pop();
  return { origin, index, id, prev, event, kind, time, reason, status, weak, facts, values };
}
