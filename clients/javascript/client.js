import { createWriteStream } from "node:fs";
import { mkdir, open, readFile, rename, rm, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as pause } from "node:timers/promises";
import { checkComposed, recall, status } from "./envelope.js";
import { AxisError, Http } from "./http.js";
import { absent, Memory, sha256, sha256File } from "./memory.js";

const PIECE_BYTES = 4 * 1024 * 1024;
/** A transfer is given up after so many interruptions in a row without one more byte. */
const MOST_INTERRUPTIONS = 5;
/** If the files are larger than this together, they are uploaded as detached attachments. */
const MAX_INLINE_BYTES = 5 * 1024 * 1024;
const AGAIN_MS = 2000;
const TUS = { "tus-resumable": "1.0.0" };

/** One eOffice system at the axis; every call may be repeated. */
export class AxisClient {
  #http;
  #memory;
  #cursor = "";
  /** Whether a delivery could not be fetched, confirmed or refused since the cursor began. */
  #failed = false;

  constructor(url, token, memory, { lang = "en", patience = 60, proxy } = {}) {
    this.#http = new Http(url, token, { lang, patience, proxy });
    this.#memory = new Memory(memory);
  }

  // --- sending ---

  async compose(form, files, signer) {
    const digests = [];
    let size = 0;
    for (const file of files) {
      digests.push((await sha256File(file)).toString("hex"));
      size += (await stat(file)).size;
    }
    const isDetached = size > MAX_INLINE_BYTES;
    const attachments = [];
    for (const [at, file] of files.entries())
      attachments.push({ name: basename(file), ...(isDetached ? { sha256: digests[at] } : { content: await readFile(file, "base64") }) });
    const request = { headers: { "content-type": "application/json" }, body: JSON.stringify({ form, attachments }) };
    const { body } = await this.#http.send("POST", "/v1/compose", request);
    const ids = checkComposed(body, form, digests, isDetached);
    if (!isDetached) return signer.sign(body);
    for (const file of files) await this.upload(file);
    return signer.sign(body, Object.fromEntries(ids.map((id, at) => [id, files[at]])));
  }

  async submit(signed) {
    const name = `${sha256(signed).toString("hex")}.edxml`;
    await this.#memory.keep(name, signed); // after a crash from here on, resume() sends the same bytes
    try {
      return await this.#postPackage(signed);
    } catch (error) {
      if (error.isRefusal) await this.#memory.forget(name);
      throw error;
    }
  }

  async repair(signed) {
    // It is not kept, because resume() would send it as a plain submission. Release 1.1.0 reads only the second header.
    return this.#postPackage(signed, { "axis-repair": "true", "axis-routed-at": "1970-01-01T00:00:00Z" });
  }

  async #postPackage(signed, extraHeaders = {}) {
    const headers = {
      "content-type": "application/vnd.edxml+xml",
      "content-digest": `sha-256=:${sha256(signed).toString("base64")}:`,
      ...extraHeaders,
    };
    const answer = await this.#http.send("POST", "/v1/packages", { headers, body: signed });
    return this.#judged(named(JSON.parse(answer.body)));
  }

  async verdict(sent) {
    if (typeof sent === "string") return this.#judged(await this.#get(`/v1/packages/${encodeURIComponent(sent)}`));
    const end = Date.now() + this.#http.patienceMs;
    let found;
    do {
      found = await this.#judged(await this.#get(`/v1/packages/${sent.packageId}?wait=20&sha256=${sent.sha256}`));
    } while (found.state === "waiting" && Date.now() < end);
    return found;
  }

  async resume() {
    const found = [];
    for (const name of await this.#memory.packages()) {
      try {
        found.push(await this.verdict(await this.submit(await this.#memory.read(name))));
      } catch (error) {
        if (!error.isRefusal) throw error;
        found.push({ state: "refused", sha256: name.replace(".edxml", ""), recipients: [], refusal: error });
      }
    }
    return found;
  }

  async recall(sent, reason, signer) {
    return this.submit(await this.composeRecall(sent, reason, signer));
  }

  async composeRecall(sent, reason, signer) {
    const { body } = await this.#http.send("GET", `/v1/packages/${sent.packageId}/body`);
    return signer.sign(recall(body, reason));
  }

  async upload(file) {
    const digest = (await sha256File(file)).toString("hex");
    const known = await this.#http.send("HEAD", `/v1/parts/${digest}`, { expect: [404] });
    if (known.status !== 404) return;
    const { size } = await stat(file);
    let path = (await this.#memory.read(`${digest}.upload`))?.toString();
    let at = path ? await this.#offset(path) : -1;
    if (at < 0) {
      path = await this.#begin(digest, size);
      at = 0;
    }
    const content = await open(file);
    try {
      for (let interruptions = 0; at < size; ) {
        const piece = Buffer.alloc(Math.min(PIECE_BYTES, size - at));
        await content.read(piece, 0, piece.length, at);
        const moved = await this.#append(path, at, piece);
        interruptions = moved > at ? 0 : interruptions + 1;
        if (interruptions === MOST_INTERRUPTIONS) throw this.#http.unreachable(new Error(`no progress at byte ${at}`));
        at = moved;
      }
    } finally {
      await content.close();
    }
    await this.#http.send("POST", `${path}/complete`, { headers: TUS });
    await this.#memory.forget(`${digest}.upload`);
  }

  // --- receiving ---

  async mailbox(waitSeconds = 20) {
    if (this.#failed) {
      const since = await this.#list(0); // what fails for long must not hide what comes after it
      if (since.length) return since;
      await pause(AGAIN_MS);
      this.#cursor = "";
      this.#failed = false;
    }
    return this.#list(waitSeconds);
  }

  async fetch(delivery, folder) {
    return this.#step(this.#bring(delivery, folder));
  }

  async read(about, folder) {
    return this.#step(this.#read(about, folder));
  }

  async confirm(delivery) {
    await this.#step(this.#http.send("POST", `/v1/deliveries/${delivery.deliveryId}/confirm`));
  }

  async refuse(delivery, why) {
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ why });
    await this.#step(this.#http.send("POST", `/v1/deliveries/${delivery.deliveryId}/refuse`, { headers, body }));
  }

  async report(about, code, description, signer) {
    return this.submit(await this.composeReport(about, code, description, signer));
  }

  async composeReport(about, code, description, signer) {
    return signer.sign(status(about, code, description));
  }

  // --- proofs and the directory ---

  async receipts(about) {
    const { deliveryId, packageId } = about;
    const path = deliveryId ? `/v1/deliveries/${deliveryId}` : `/v1/packages/${packageId}`;
    for (const end = Date.now() + this.#http.patienceMs; ; await pause(300)) {
      const found = [];
      let page;
      do {
        page = await this.#get(`${path}/receipts?limit=500&skip=${found.length}`);
        found.push(...page.items);
      } while (page.items.length === 500);
      if (found.every(({ receipt }) => receipt))
        return found.map(({ event, time, deliveryId, receipt }) => ({ event, time, deliveryId, proof: receipt }));
      if (Date.now() > end)
        throw new AxisError({
          code: "client.receipt-pending",
          text: "the newest steps are not signed for yet",
          hint: "ask again in a moment; the notary signs within a second",
        });
    }
  }

  async search(words) {
    return (await this.#get(`/v1/offices/search?q=${encodeURIComponent(words)}`)).items;
  }

  async offices(since = 0) {
    const items = [];
    for (let after = ""; ; ) {
      const page = await this.#get(`/v1/offices?limit=10000&since=${since}${after}`);
      items.push(...page.items);
      if (!page.next) return { items, version: page.version };
      after = `&after=${encodeURIComponent(page.next)}`;
    }
  }

  // --- after a restore of the axis ---

  async recovery(proof) {
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ checkpoint: proof?.slice(proof.indexOf("\n\n") + 2) });
    const answer = await (proof
      ? this.#http.send("POST", "/v1/recovery/checkpoint", { headers, body, expect: [404] })
      : this.#http.send("GET", "/v1/recovery", { expect: [404] }));
    return answer.status === 404 ? { isStopped: false, gaps: [], missing: [] } : named(JSON.parse(answer.body));
  }

  async reportRepair(log, lost = []) {
    const headers = { "content-type": "application/json" };
    await this.#http.send("POST", "/v1/recovery/repaired", { headers, body: JSON.stringify({ log, lost }) });
  }

  // --- internal ---

  async #list(waitSeconds) {
    const page = await this.#get(`/v1/mailbox?wait=${waitSeconds}${this.#cursor}`);
    this.#cursor = `&cursor=${encodeURIComponent(page.cursor)}`;
    return page.items;
  }

  /** Waits for a step with a delivery; where that fails, the mailbox offers the delivery again. */
  async #step(taken) {
    try {
      return await taken;
    } catch (error) {
      this.#failed = true;
      throw error;
    }
  }

  async #bring(delivery, folder) {
    await mkdir(folder, { recursive: true });
    const path = `/v1/deliveries/${delivery.deliveryId}`;
    const file = join(folder, `${delivery.deliveryId}.edxml`);
    await this.#download(`${path}/body`, file, delivery);
    const parts = {};
    for (const part of (await this.#get(`${path}/parts`)).items) {
      parts[part.contentId] = join(folder, part.sha256);
      await this.#download(`${path}/parts/${encodeURIComponent(part.contentId)}`, parts[part.contentId], part);
    }
    return { delivery, file, parts };
  }

  async #read({ deliveryId, packageId }, folder) {
    const path = deliveryId ? `/v1/deliveries/${deliveryId}` : `/v1/packages/${packageId}`;
    const header = await this.#http.json(`${path}/header?wait=20`);
    const document = { ...named(header), about: header.about };
    const own = join(folder, deliveryId ?? packageId);
    for (const [at, attachment] of document.attachments.entries()) {
      await mkdir(own, { recursive: true });
      attachment.file = join(own, basename(attachment.fileName));
      attachment.signatures = attachment.report?.signatures ?? [];
      await this.#download(`${path}/files/${at + 1}`, attachment.file, attachment);
    }
    return document;
  }

  async #get(path) {
    return named(await this.#http.json(path));
  }

  /** Forgets a package that has its verdict, and throws where that is a refusal. */
  async #judged(found) {
    if (found.state !== "waiting") {
      await this.#memory.forget(`${found.sha256}.edxml`);
      if (found.refusal) throw new AxisError(found.refusal, 422);
    }
    return { recipients: [], ...found };
  }

  async #begin(digest, size) {
    const metadata = `sha256 ${Buffer.from(digest).toString("base64")}`;
    const headers = { ...TUS, "upload-length": String(size), "upload-metadata": metadata };
    const begun = await this.#http.send("POST", "/v1/uploads", { headers });
    // The axis may know itself by another address than the one we call, so only the upload's id is used.
    const path = `/v1/uploads/${begun.headers.get("location").split("/").at(-1)}`;
    await this.#memory.keep(`${digest}.upload`, path);
    return path;
  }

  /** Returns how many bytes of an upload the axis has, or -1 where it has forgotten the upload. */
  async #offset(path) {
    const answer = await this.#http.send("HEAD", path, { headers: TUS, expect: [403, 404, 410] });
    return answer.status < 300 ? Number(answer.headers.get("upload-offset")) : -1;
  }

  /** Adds a piece, and returns how far the upload is. */
  async #append(path, at, body) {
    const type = "application/offset+octet-stream";
    const headers = { ...TUS, "content-type": type, "upload-offset": String(at) };
    const answer = await this.#http.send("PATCH", path, { headers, body, expect: [409] });
    // 409: a piece arrived before the connection broke, and only its answer was lost.
    const moved = answer.status === 409 ? await this.#offset(path) : Number(answer.headers.get("upload-offset"));
    return Math.max(moved, 0);
  }

  /** Downloads a file whole and verified, or not at all; after an interruption it goes on where it was. */
  async #download(path, target, { sha256: expected, sizeBytes }) {
    const digestOf = async (file) => (await sha256File(file).catch(absent(Buffer.alloc(0)))).toString("hex");
    if ((await digestOf(target)) === expected) return;
    const part = `${target}.part`;
    await (await open(part, "a")).close();
    let { size: at } = await stat(part);
    for (let interruptions = 0; at < sizeBytes; ) {
      const headers = at ? { range: `bytes=${at}-` } : {};
      const { body } = await this.#http.send("GET", path, { headers, streamed: true });
      try {
        await pipeline(Readable.fromWeb(body), createWriteStream(part, { flags: "a" }));
      } catch (error) {
        if (error.syscall === "write") throw error; // the disk, not the line
      }
      const { size } = await stat(part);
      interruptions = size > at ? 0 : interruptions + 1;
      if (interruptions === MOST_INTERRUPTIONS) throw this.#http.unreachable(new Error(`no progress at byte ${at}`));
      at = size;
    }
    const got = await digestOf(part);
    if (got !== expected) {
      await rm(part);
      throw new AxisError({
        code: "client.digest-mismatch",
        text: `what came has the SHA-256 ${got}; ${expected} was announced`,
        hint: "do not use it; fetch it again, and tell the axis operator if it stays so",
      });
    }
    await rename(part, target);
  }
}

/** Returns JSON of the axis with names as JavaScript writes them: `delivery_id` becomes `deliveryId`. */
function named(value) {
  if (Array.isArray(value)) return value.map(named);
  if (value === null || typeof value !== "object") return value;
  const camel = (name) => name.replace(/_([a-z])/g, (_, letter) => letter.toUpperCase());
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [camel(name), named(inner)]));
}
