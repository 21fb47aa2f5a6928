// Reads a receipt of the axis with the code that npm verifies provenance with, and nothing of ours:
//
//   node read.js RECEIPT.tlog-proof VERIFIER-KEY
//
// The key is given as its line or as a file, of which the first line counts. Files may be saved as
// Windows saves them.
//
// Its parts for transparency logs are internal, hence the paths.
const fs = require('fs');
const path = require('path');
const crypto = require('crypto');

const sigstore = path.join(__dirname, 'node_modules', '@sigstore', 'verify', 'dist', 'tlog');
const { verifyCheckpoint } = require(path.join(sigstore, 'checkpoint.js'));
const { verifyMerkleInclusion } = require(path.join(sigstore, 'merkle.js'));

// Returns the text of a file as it was before an editor or PowerShell saved it.
function readText(name) {
  const content = fs.readFileSync(name);
  let encoding = 'utf-8';
  if (content[0] === 0xff || content[1] === 0) encoding = 'utf-16le';
  if (content[0] === 0xfe || content[0] === 0) encoding = 'utf-16be';
  if (encoding === 'utf-8' && content.includes('\n\x97 ', 0, 'latin1')) encoding = 'latin1';
  // TextDecoder removes a byte order mark. PowerShell garbles the em dash of signature lines.
  const text = new TextDecoder(encoding).decode(content);
  return `${text}\n`
    .replace(/\r+\n/g, '\n')
    .replace(/\n+$/, '\n')
    .replace(/\n(ΓÇö|ÔÇö|â€”|\x97) /g, '\n— ');
}

const [file, given] = process.argv.slice(2);
const vkey = (fs.existsSync(given) ? readText(given) : given).trim().split('\n')[0].trim();
const [, name, id, key] = vkey.match(/^([^+]+)\+([0-9a-f]{8})\+(.+)$/); // base64 has "+", too
const spki = Buffer.concat([
  Buffer.from('302a300506032b6570032100', 'hex'), // RFC 8410: what stands before an Ed25519 key
  Buffer.from(key, 'base64').subarray(1),
]);
const log = {
  logID: Buffer.from(id, 'hex'),
  baseURL: name,
  publicKey: crypto.createPublicKey({ key: spki, format: 'der', type: 'spki' }),
};

const text = readText(file);
const gap = text.indexOf('\n\n');
const [, extra, index, ...hashes] = text.slice(0, gap).split('\n');
const receipt = JSON.parse(Buffer.from(extra.replace('extra ', ''), 'base64').toString('utf-8'));
const entry = {
  canonicalizedBody: Buffer.from(receipt.entry, 'utf-8'),
  inclusionProof: {
    logIndex: index.replace('index ', ''),
    hashes: hashes.map((hash) => Buffer.from(hash, 'base64')),
    checkpoint: { envelope: text.slice(gap + 2) },
  },
};
const checkpoint = verifyCheckpoint(entry, [log]);
verifyMerkleInclusion(entry, checkpoint);
console.log(checkpoint.origin, String(checkpoint.logSize), entry.inclusionProof.logIndex);
