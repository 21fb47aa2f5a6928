// SHA-256 (FIPS 180-4). WebCrypto cannot hash a stream, which large files need, and its
// asynchronous calls are too slow for the many short hashes in the receipts of a circular.

const PRIMES = [];
for (let n = 2; PRIMES.length < 64; n++) if (PRIMES.every((prime) => n % prime)) PRIMES.push(n);
const fractionBits = (x) => ((x % 1) * 2 ** 32) | 0;
const INITIAL_STATE = Int32Array.from(PRIMES.slice(0, 8), (prime) => fractionBits(Math.sqrt(prime)));
const ROUND_CONSTANTS = Int32Array.from(PRIMES, (prime) => fractionBits(Math.cbrt(prime)));
const SCHEDULE = new Int32Array(64);
const rotate = (x, bits) => (x >>> bits) | (x << (32 - bits));

function compressBlock(state, bytes, offset) {
  const w = SCHEDULE;
  for (let i = 0, at = offset; i < 16; i++, at += 4) {
    w[i] = (bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3];
  }
  for (let i = 16; i < 64; i++) {
    const x = w[i - 15], y = w[i - 2];
    const s0 = rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3);
    const s1 = rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10);
    w[i] = w[i - 16] + s0 + w[i - 7] + s1;
  }
  let a = state[0], b = state[1], c = state[2], d = state[3];
  let e = state[4], f = state[5], g = state[6], h = state[7];
  for (let i = 0; i < 64; i++) {
    const s1 = rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25);
    const t1 = (h + s1 + ((e & f) ^ (~e & g)) + ROUND_CONSTANTS[i] + w[i]) | 0;
    const s0 = rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22);
    const t2 = (s0 + ((a & b) ^ (a & c) ^ (b & c))) | 0;
    h = g; g = f; f = e; e = (d + t1) | 0;
    d = c; c = b; b = a; a = (t1 + t2) | 0;
  }
  state[0] += a; state[1] += b; state[2] += c; state[3] += d;
  state[4] += e; state[5] += f; state[6] += g; state[7] += h;
}

class Sha256 {
  constructor() {
    this.state = INITIAL_STATE.slice();
    this.block = new Uint8Array(64);
    this.length = 0;
  }

  update(bytes) {
    let filled = this.length % 64;
    this.length += bytes.length;
    for (let at = 0; at < bytes.length; ) {
      if (filled === 0 && bytes.length - at >= 64) {
        compressBlock(this.state, bytes, at);
        at += 64;
      } else {
        this.block[filled++] = bytes[at++];
        if (filled === 64) compressBlock(this.state, this.block, (filled = 0));
      }
    }
    return this;
  }

  digest() {
    const bits = this.length * 8;
    const padding = new Array(((119 - (this.length % 64)) % 64) + 9).fill(0);
    padding[0] = 0x80;
    for (let i = 0; i < 7; i++) padding[padding.length - 1 - i] = Math.floor(bits / 256 ** i) % 256;
    this.update(padding);
    const digest = new Uint8Array(32);
    for (let i = 0; i < 32; i++) digest[i] = this.state[i >> 2] >>> (24 - 8 * (i % 4));
    return digest;
  }
}

const sha256 = (...parts) => parts.reduce((hash, part) => hash.update(part), new Sha256()).digest();
