// Reads and writes edXML packages, and makes those that report a status or recall a document.
import { DOMParser } from "@xmldom/xmldom";
import { ExclusiveCanonicalization } from "xml-crypto";
import { AxisError } from "./http.js";
import { sha256 } from "./memory.js";

const QCVN = "http://www.mic.gov.vn/TBT/QCVN_102_2016";

export const unsignable = (reason) =>
  new AxisError({
    code: "signature.not-signable",
    text: `the package cannot be signed: ${reason}`,
    hint: "correct what the message names; `axis envelope lint` shows all that is wrong",
  });

/** Returns a package without what the axis refuses: comments and processing instructions. */
export function parse(xml) {
  const wrong = [];
  const parser = new DOMParser({
    errorHandler: (_level, message) => wrong.push(message),
    normalizeLineEndings: (source) => source.replace(/\r\n?/g, "\n"), // as XML 1.0 does, not 1.1
  });
  let document;
  try {
    document = parser.parseFromString(xml.toString("utf8").replace(/^\uFEFF/, ""), "text/xml");
  } catch (error) {
    wrong.push(error.message);
  }
  if (wrong.length) throw unsignable(wrong[0].replace(/^\[xmldom \w+\]\s*|\s*@#.*/gs, ""));
  const { DOCUMENT_TYPE_NODE } = document;
  if (Array.from(document.childNodes).some(({ nodeType }) => nodeType === DOCUMENT_TYPE_NODE))
    throw unsignable("it has a document type");
  clean(document);
  return document;
}

function clean(parent) {
  for (const child of Array.from(parent.childNodes)) {
    const { nodeType, COMMENT_NODE, PROCESSING_INSTRUCTION_NODE, ELEMENT_NODE } = child;
    const refused = nodeType === COMMENT_NODE || nodeType === PROCESSING_INSTRUCTION_NODE;
    if (refused || (nodeType !== ELEMENT_NODE && !child.data)) parent.removeChild(child);
    else if (nodeType === ELEMENT_NODE) clean(child);
  }
}

/** Returns the canonical form, which is what is signed and what is sent. */
export const canonical = (element) => Buffer.from(new ExclusiveCanonicalization().process(element, {}), "utf8");

export const all = (document, name) => Array.from(document.getElementsByTagNameNS(QCVN, name));

export function only(document, name) {
  const found = all(document, name);
  if (found.length !== 1) throw unsignable(`it has ${found.length} elements ${name}`);
  return found[0];
}

/** Returns the text of a child, or an empty one where there is none. */
export function text(parent, name) {
  const found = Array.from(parent.childNodes).find((child) => child.localName === name);
  return found ? found.textContent.trim() : "";
}

export const remove = (element) => element.parentNode.removeChild(element);

export const escape = (value) =>
  value.replace(/[&<>"]/g, (letter) => ({ "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;" })[letter]);

const leaf = (name, value) => (value == null ? "" : `<${name}>${escape(value)}</${name}>`);

/** Returns a status package; existing receivers require its OrganName and StaffInfo. */
export function status(about, code, description) {
  const local = new Date(Date.now() + 7 * 3_600_000).toISOString(); // Vietnamese time, UTC+7
  const time = local.slice(0, 19).replaceAll("-", "/").replace("T", " ");
  const office = about.office ?? about.address;
  return Buffer.from(
    `<edXML xmlns="${QCVN}"><edXMLEnvelope><edXMLHeader><MessageHeader>` +
      `<From>${leaf("OrganId", office)}${leaf("OrganName", office)}</From>` +
      `<ResponseFor>${leaf("OrganId", about.from)}${leaf("Code", about.sign)}` +
      `${leaf("DocumentId", about.documentId)}</ResponseFor><StaffInfo/>` +
      `${leaf("StatusCode", code)}${leaf("Description", description)}${leaf("Timestamp", time)}` +
      "</MessageHeader></edXMLHeader></edXMLEnvelope></edXML>",
  );
}

/** Throws unless a composed package has the offices, number and files (by SHA-256) that were asked for. Returns their ContentIds. */
export function checkComposed(unsigned, form, digests, isDetached) {
  const document = parse(unsigned);
  const plain = (value) => String(value).normalize("NFC").toUpperCase().replace(/\s/g, "");
  const set = (values) => [...new Set(values.map(plain))].sort().join();
  const each = (name, read) => all(document, name).map(read);
  const ids = digests.map((digest, at) => `${String(at + 1).padStart(3, "0")}-${digest.slice(0, 24)}`);
  const content = (file) => sha256(Buffer.from(text(file, "ContentTransferEncoded"), "base64")).toString("hex");
  const asked = plain(JSON.stringify(form));
  const checks = {
    recipients:
      set(each("To", (to) => text(to, "OrganId"))) === set([form.recipients ?? []].flat().map((to) => to.organ_id ?? to)) &&
      all(document, "OrganId").every((code) => asked.includes(`"${plain(code.textContent)}"`)),
    number:
      plain(each("CodeNumber", (number) => `${number.textContent}/${text(number.parentNode, "CodeNotation")}`)) ===
      plain([form.number, form.notation].filter(Boolean).join("/")),
    attachments:
      `${each("Reference", (file) => text(file, "ContentId"))}` === `${ids.map((id) => `cid:${id}`)}` &&
      `${each("Attachment", (file) => text(file, "ContentId") + content(file))}` ===
        `${isDetached ? [] : ids.map((id, at) => `cid:${id}${digests[at]}`)}`,
  };
  const key = Object.keys(checks).find((name) => !checks[name]);
  if (!key) return ids;
  throw new AxisError({
    code: "client.compose-mismatch",
    text: `the composed package was not signed, because it differs from the request in: ${key}`,
    hint: "write each office code and the number exactly, without other text; if they are exact, notify the axis operator",
  });
}

/** Returns the package that recalls one: its header, and why, without the attachments. */
export function recall(sent, reason) {
  const document = parse(sent);
  const id = text(only(document, "MessageHeader"), "DocumentId");
  for (const name of ["TraceHeaderList", "edXMLBody", "AttachmentEncoded"]) all(document, name).forEach(remove);
  const trace = parse(
    `<TraceHeaderList xmlns="${QCVN}"><Bussiness><BussinessDocType>1</BussinessDocType>` +
      `${leaf("BussinessDocReason", reason)}${leaf("DocumentId", id)}</Bussiness></TraceHeaderList>`,
  );
  only(document, "edXMLHeader").appendChild(document.importNode(trace.documentElement, true));
  return canonical(document.documentElement);
}
