/** Why something did not work: a stable code, a sentence, and what to do next. */
export class AxisError extends Error {
  /** The axis's code, such as `recipient.unknown`; those of this library begin with `client.`. */
  readonly code: string;
  /** What is wrong, in the language of the client. */
  readonly text: string;
  /** The next step. */
  readonly hint: string;
  /** Where in the package the error is. */
  readonly place?: { xpath?: string; line?: number; column?: number };
  /** HTTP status, or 0 where the axis did not answer. */
  readonly status: number;
  /** All errors of a refused package, so that they can be corrected at once. */
  readonly errors: AxisError[];
  /** Whether the axis refused the package, by its verdict or its size; anything else may be sent again. */
  readonly isRefusal: boolean;
}

/** Files by the ContentId that the package's manifest has for them. */
export type Files = Record<string, string>;

/** An office's certificate and key, which sign packages as the axis asks for. */
export class Signer {
  /** Takes the certificate and its RSA or ECDSA key in PEM. */
  constructor(certificate: string | Uint8Array, key: string | Buffer);
  static load(certificateFile: string, keyFile: string): Promise<Signer>;
  /**
   * Returns the signed package. Keep these bytes and send them as they are: signing again makes others.
   * @param apart attachments of any size that travel apart; send them with `upload` before the package
   */
  sign(unsigned: Buffer | string, apart?: Files): Promise<Buffer>;
}

/** One office to which a package goes, and how far it got. */
export interface Recipient {
  deliveryId: string;
  /** The office's code as the sender wrote it. */
  address: string;
  /** `routed`, `fetched`, `confirmed`, `recalled` … */
  state: string;
  /** What the office last reported: 01 … 16. */
  statusCode: string | null;
}

/** A package that was sent, and the axis's verdict on it. */
export interface Submission {
  packageId: string;
  state: "waiting" | "accepted";
  /** SHA-256 of the bytes that were sent, in hex. */
  sha256: string;
  /** Number and notation of the document, such as `7816/VPCP-TTĐT`. */
  sign?: string;
  documentId?: string;
  /** Whom it goes to. With more than 100 recipients only `verdict` lists them. */
  recipients: Recipient[];
}

/** A package that was refused when it was sent again. */
export interface Refused {
  state: "refused";
  sha256: string;
  recipients: [];
  refusal: AxisError;
}

/** A package that waits for one of our offices. Recognise it by its id: it may be offered again. */
export interface Delivery {
  deliveryId: string;
  packageId: string;
  /** Our office, by the code that the sender wrote. */
  address: string;
  /** The code that our office has now: another one where the office of the address has ended. */
  office: string;
  /** The sender's code. */
  from: string;
  /** `document`, `status` or another type. */
  kind: string;
  /** What a document does; null for another kind. */
  businessType: "new" | "recall" | "update" | "replace" | null;
  /** The weakness of the package's signature, such as `legacy-unsigned`; else null. Show it beside the sender. */
  weak?: string | null;
  sign: string | null;
  subject: string | null;
  documentId: string | null;
  /** What a status package says: 01 … 16. */
  statusCode: string | null;
  sha256: string;
  sizeBytes: number;
}

/** A fetched package: the bytes that the axis holds, compared with their digests. */
export interface Received {
  delivery: Delivery;
  /** The package, exactly as its sender signed it. */
  file: string;
  /** Attachments that came apart from the package. */
  parts: Files;
}

/** The keys of `axis envelope new --form`. */
export interface Form {
  sender: string;
  recipients?: string[];
  /** Such as `7816/VPCP-TTĐT`. */
  number?: string;
  subject?: string;
  signer?: string;
  [key: string]: unknown;
}

/** An attachment that was saved as a plain file. */
export interface Attachment {
  /** As the sender wrote it. */
  name: string | null;
  /** Where it was saved. */
  file: string;
  sha256: string;
  sizeBytes: number;
  /** `status` is `valid`, `invalid`, `unsigned`, `indeterminate` or `pending`; null if the file is not a PDF. */
  report: { status: string | null; reason: string | null; finding: string | null } | null;
  signatures: { status: string; signer: string | null; organization: string | null; time: string | null }[];
}

/** The fields of a package. Those that its kind does not have are null or empty. Dates are yyyy-mm-dd. */
export interface Document {
  kind: string;
  businessType: "new" | "recall" | "update" | "replace" | null;
  /** The weakness of the package's signature, such as `legacy-unsigned`; else null. Show it beside the sender. */
  weak?: string | null;
  sender: { code: string; name: string | null };
  recipients: { code: string; name: string | null }[];
  documentId: string | null;
  /** Number and notation. */
  sign: string | null;
  issuedOn: string | null;
  typeName: string | null;
  subject: string | null;
  content: string | null;
  signer: string | null;
  position: string | null;
  /** From 0 (normal) to 4 (most urgent). */
  priority: number;
  dueOn: string | null;
  /** The earlier documents that it answers, changes or reports on, as in a form. */
  about: { organ_id: string | null; code: string | null; document_id: string | null }[];
  /** The offices that an update adds or removes. */
  added: string[];
  removed: string[];
  reason: string | null;
  statusCode: string | null;
  attachments: Attachment[];
}

/** What the axis has lost in restores from a backup. */
export interface Recovery {
  /** Whether the axis refuses packages until its operators resume it. */
  isStopped: boolean;
  /** The periods whose packages may be lost, oldest first. */
  gaps: { log: number; since: string; until: string; receipt: string; isRepaired: boolean }[];
  /** Our packages whose content is lost. Submit their bytes again. */
  missing: { packageId: string; sha256: string }[];
}

/** The axis's signed proof of one step. Keep `proof`: `axis receipt verify` reads it. */
export interface Receipt {
  event: string;
  time: string;
  deliveryId: string | null;
  proof: string;
}

/** An office of the directory. */
export interface Office {
  /** Never changes, whatever happens to the code. */
  officeId: string;
  code: string;
  name: string;
  level?: string;
  /** Code of the office above it. */
  parent?: string;
  /** `withdrawn`: forget the office. */
  state: string;
}

/**
 * One eOffice system at the axis. Every call may be repeated; the client does so where the connection breaks
 * or the axis says "later". What fails in the end throws an `AxisError`.
 */
export class AxisClient {
  /**
   * @param token from `axis system token new`
   * @param memory a folder that outlives this process, for `resume`
   * @param options language of messages, for how many seconds a call is repeated (60), and the URL of an
   *   outgoing proxy or "none" (by default as in HTTPS_PROXY)
   */
  constructor(url: string, token: string, memory: string, options?: { lang?: "en" | "vi"; patience?: number; proxy?: string });

  /** Returns the signed package for a form, if the axis wrote what was asked for. Large files are uploaded as well. */
  compose(form: Form, files: string[], signer: Signer): Promise<Buffer>;
  /** Sends a signed package. The result may still be `waiting`: see `verdict`. */
  submit(signed: Buffer): Promise<Submission>;
  /** Submits a package again after a restore of the axis, without reopening any delivery. */
  repair(signed: Buffer): Promise<Submission>;
  /** Waits for the axis's verdict, and returns how far the package is at each recipient. */
  verdict(sent: Submission): Promise<Submission>;
  /** Returns the state of a package by its saved id. A lost package is `package.unknown`. */
  verdict(packageId: string): Promise<Submission>;
  /** Sends again what had no verdict when the process ended. */
  resume(): Promise<(Submission | Refused)[]>;
  /** Recalls a document: it is not delivered any more, and who has it answers 15 or 16. */
  recall(sent: Submission, reason: string, signer: Signer): Promise<Submission>;
  /** Returns the signed package of `recall`, to be kept and submitted. */
  composeRecall(sent: Submission, reason: string, signer: Signer): Promise<Buffer>;
  /** Uploads an attachment that travels apart; after an interruption or a crash it goes on where it was. */
  upload(file: string): Promise<void>;

  /**
   * Waits up to so many seconds (20) for deliveries, and returns those that came since the last call. What could not be
   * fetched or confirmed is offered again soon, what was not confirmed after some minutes, and all to a new client at once.
   */
  mailbox(waitSeconds?: number): Promise<Delivery[]>;
  /** Fetches a package and its attachments into a folder, and compares them with their digests. */
  fetch(delivery: Delivery, folder: string): Promise<Received>;
  /** Returns the fields of a package, and saves its attachments in a subfolder of `folder`. This counts as a fetch. */
  read(about: Delivery | Submission, folder: string): Promise<Document>;
  /** Confirms that our system has stored the package. From then on the axis does not offer it again. */
  confirm(delivery: Delivery): Promise<void>;
  /** Refuses a package that our system cannot store; the sender is told why. */
  refuse(delivery: Delivery, why: string): Promise<void>;
  /** Reports a status to the sender: 01 arrived, 02 refused, 03 taken in … 06 done, 13, 15, 16. */
  report(about: Delivery, code: string, description: string, signer: Signer): Promise<Submission>;
  /** Returns the signed package of `report`, to be kept and submitted. */
  composeReport(about: Delivery, code: string, description: string, signer: Signer): Promise<Buffer>;

  /** Returns the signed proof of every step of a package that we sent, or of a delivery to us. */
  receipts(about: Submission | Delivery): Promise<Receipt[]>;
  /** Finds offices by words of their names, with or without diacritics, or by any code. */
  search(words: string): Promise<Office[]>;
  /** Returns all offices (`since` 0), or those that changed after a version. */
  offices(since?: number): Promise<{ items: Office[]; version: number }>;

  /** Returns what the axis has lost in restores. The proof of our newest receipt lets it detect one. */
  recovery(proof?: string): Promise<Recovery>;
  /** Reports that we have resubmitted a gap's packages, except the lost documents. */
  reportRepair(log: number, lost?: string[]): Promise<void>;
}
