// Presents the facts. All text becomes text nodes, so no text of a user is parsed as markup.

const MAX_ROWS = 100; // recipients that are listed until the reader asks for all
const MAX_HISTORIES = 40; // recipients whose events are listed together
const MAX_NAMED = 3; // recipients that are named in the first sentence
const EXTRA_COPY_REASONS = ["possible-duplicate", "possible-copy"];

const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const formatDay = (iso) => pick([iso, iso.split("-").reverse().join("/")]);
const fold = (text) => text.toLowerCase().normalize("NFD").replace(/\p{M}/gu, "").replace(/đ/g, "d");

function formatTime(iso) {
  const local = new Date(Date.parse(iso) + 7 * 3600 * 1000).toISOString();
  const day = formatDay(local.slice(0, 10)), clock = local.slice(11, 19);
  return element("time", { datetime: iso }, pick([`${day} ${clock}`, `${clock} ngày ${day}`]));
}

function renderTable(headings, rows) {
  const labels = headings.map((name) => pick(TEXTS[name]));
  const renderCell = (cell, i) => element("td", { "data-label": labels[i] }, cell);
  return element("table", { class: headings[0] },
    element("thead", {}, element("tr", {}, labels.map((text) => element("th", { scope: "col" }, text)))),
    element("tbody", {}, rows.map((cells) => element("tr", {}, cells.map(renderCell)))));
}

/** Returns the links that open an attachment, or the reason why it is not in the container. */
function renderFileLinks(attachment, selected) {
  const { file, file_sha256: sha256, copy, omission } = attachment;
  if (!file) return note(say(`omitted:${omission}`));
  const name = file.split("/").pop(), isPdf = name.toLowerCase().endsWith(".pdf");
  // The type is never taken from the content, so a browser cannot run the file as a page.
  const type = isPdf ? "application/pdf" : "application/octet-stream";
  if (copy) attachment.url ??= URL.createObjectURL(new Blob([copy], { type }));
  const opening = { target: "_blank", rel: "noopener" };
  const href = file.split("/").map(encodeURIComponent).join("/");
  return [
    copy && [" ", element("a", { class: "copy screen-only", href: attachment.url, ...(isPdf ? opening : { download: name }) },
      say(isPdf ? "openCopy" : "saveCopy"))],
    note(element("a", { class: "file", href, ...opening }, isolate(file)), " · ",
      say(selected.has(sha256) ? "selectedMatch" : "fileUnchecked")),
  ];
}

/** The section about one package. It keeps the reader's search while the page is redrawn. */
class PackageView {
  constructor(item, statement) {
    this.item = item;
    this.statement = statement;
    this.words = "";
    this.showsAll = false;
  }

  describeOutcome({ reason, event }) {
    return this.label("outcomes", this.statement.labels.outcomes[reason] ? reason : event);
  }

  label(kind, code) {
    const labels = this.statement.labels[kind];
    return Object.hasOwn(labels, code) ? pick(labels[code]) : code;
  }

  name(code) {
    return Object.hasOwn(this.statement.offices, code) ? this.statement.offices[code] : code;
  }

  office(code) {
    return [isolate(this.name(code)), this.name(code) !== code && note(isolate(code))];
  }

  /** `selected` has the digests of the files that the reader has had checked. */
  render(selected) {
    const { item } = this;
    return element("section", { class: "package" },
      element("h2", {}, isolate(capitalize(pick(item.title))), " ", item.number && isolate(item.number)),
      item.subject && element("p", { class: "subject" }, isolate(item.subject)),
      element("p", { class: "lead" }, this.renderSentence()),
      this.renderWarnings(),
      item.reason && element("p", {}, say("reason", { reason: isolate(item.reason) })),
      this.renderFields(selected),
      item.attachments.length > 0 && element("h3", {}, say("attachments")),
      item.attachments.map((attachment) => this.renderAttachment(attachment, selected)),
      item.recipients.length > 0 && this.renderRecipientsHead(),
      (this.lists = element("div", {}, this.renderLists(false))));
  }

  renderSentence() {
    const { verdict, recipients, sender, isAccepted } = this.item;
    const time = formatTime(verdict.time);
    if (!isAccepted) return say("refused", { time, why: this.label("reasons", verdict.reason) });
    const strong = (code) => element("strong", {}, isolate(this.name(code)));
    const codes = [...new Set(recipients.filter((r) => r.isAddressed).map((r) => r.address))];
    const named = codes.length > MAX_NAMED
      ? element("strong", {}, say("manyRecipients", { count: formatNumber(codes.length) }))
      : joinNodes(codes.map(strong), ", ");
    const wording = verdict.reason === "national-sender" ? "reported" : codes.length ? "sent" : "accepted";
    return say(wording, { sender: [strong(sender), this.mark(verdict)], recipients: named, time });
  }

  /** Returns the weakness of the signature that a receipt states, to put beside its sender. */
  mark({ weak }) {
    return weak && ` [${this.label("weaknesses", weak)}]`;
  }

  /** Says what the package does not prove, and which recipients may have an extra copy. */
  renderWarnings() {
    const { verdict, receipts } = this.item;
    const unproven = this.statement.labels.unproven[verdict.weak];
    const copies = receipts.filter(({ reason }) => EXTRA_COPY_REASONS.includes(reason));
    return [
      unproven && element("p", { class: "warning" }, pick(unproven)),
      copies.length > 0 && element("div", { class: "warning" },
        copies.map((receipt) => element("p", {}, this.renderEvent(receipt)))),
    ];
  }

  renderFields(selected) {
    const { item } = this;
    const check = selected.has(item.sha256) ? "selectedMatch"
      : item.isEmbedded ? "embeddedMatch" : item.isIncluded ? "notEmbedded" : "notIncluded";
    const fields = {
      [item.isAccepted ? "sender" : "claimedSender"]: item.sender && this.office(item.sender),
      documentType: item.document_type && isolate(item.document_type),
      issuedOn: item.issued_on && formatDay(item.issued_on),
      documentId: item.verdict.values.doc && isolate(item.verdict.values.doc),
      signer: item.signer && isolate(item.signer),
      weak: item.verdict.weak && this.label("weaknesses", item.verdict.weak),
      digest: [element("code", {}, item.sha256), note(say(check))],
    };
    return element("dl", {}, Object.entries(fields).map(([name, value]) =>
      value && element("div", {}, element("dt", {}, say(name)), element("dd", {}, value))));
  }

  renderAttachment(attachment, selected) {
    const { name, sha256, file_sha256: unpacked, size_bytes: size, is_pdf: isPdf, report } = attachment;
    const word = (code) => this.label("signatures", code);
    const isUnchecked = report?.signatures.length > 0 && !report.revocation_checked;
    const renderSignature = (signature) => [
      [
        element("strong", {}, isolate(signature.signer ?? word("unknown"))),
        signature.office_seal && note(word("seal"), signature.office && [": ", isolate(this.name(signature.office))]),
        signature.organization && signature.organization !== signature.signer && note(isolate(signature.organization)),
        signature.issuer && note(say("issuer", { issuer: isolate(signature.issuer) })),
      ],
      signature.time ? [formatTime(signature.time), note(word(signature.time_source ?? "signer"))] : "–",
      [element("strong", {}, word(signature.status)), signature.weak && note(word("weak"))],
    ];
    return element("div", { class: "attachment" },
      element("p", {}, element("strong", {}, isolate(name)),
        size !== null && [" · ", say("bytes", { count: formatNumber(size) })],
        renderFileLinks(attachment, selected),
        note("SHA-256 ", element("code", {}, sha256)),
        unpacked && unpacked !== sha256 && note(say("unwrapped", { sha256: element("code", {}, unpacked) })),
        unpacked !== sha256 && selected.has(sha256) && note(say("selectedMatch"))),
      report && element("p", {}, say("report", {
        status: element("strong", {}, word(report.status)),
        why: [this.label("reasons", report.reason), isUnchecked && `; ${word("unchecked")}`],
        time: formatTime(report.checked_at),
      })),
      isPdf && !report && element("p", {}, say("noReport")),
      report?.signatures.length > 0
        && renderTable(["signedBy", "signedAt", "result"], report.signatures.map(renderSignature)));
  }

  renderRecipientsHead() {
    const counts = new Map();
    for (const { outcome } of this.item.recipients) {
      const text = this.describeOutcome(outcome);
      counts.set(text, (counts.get(text) ?? 0) + 1);
    }
    const oninput = (event) => {
      this.words = event.target.value.trim();
      this.redrawLists(false);
    };
    return [
      element("h3", {}, say("recipients")),
      element("ul", { class: "counts" }, [...counts].sort((a, b) => b[1] - a[1]).map(([text, count]) =>
        element("li", {}, `${capitalize(text)}: `, element("strong", {}, formatNumber(count))))),
      this.item.recipients.length > 10 && element("label", { class: "screen-only" },
        say("filter"), element("input", { type: "search", value: this.words, oninput })),
    ];
  }

  redrawLists(isPrinting) {
    this.lists.replaceChildren(element("div", {}, this.renderLists(isPrinting)));
  }

  renderLists(isPrinting) {
    const all = this.item.recipients;
    const words = fold(this.words);
    const matching = !words ? all : all.filter(({ office, address, outcome }) => fold(
      [office, address, this.name(office), this.name(address), this.describeOutcome(outcome)].join("\n"),
    ).includes(words));
    const shown = this.showsAll || isPrinting ? matching : matching.slice(0, MAX_ROWS);
    const traced = new Set(matching.length <= MAX_HISTORIES ? matching.map((r) => r.delivery) : []);
    const events = this.item.receipts.filter(({ values }) => !values.delivery || traced.has(values.delivery));
    const count = formatNumber(matching.length);
    const onclick = () => {
      this.showsAll = true;
      this.redrawLists(false);
    };
    return [
      words && element("p", { role: "status" },
        say("matching", { words: isolate(this.words), count, total: formatNumber(all.length) })),
      shown.length > 0 && renderTable(["recipient", "outcome", "statuses"], shown.map((r) => this.renderRecipient(r))),
      shown.length < matching.length && element("button", { type: "button", onclick }, say("showAll", { count })),
      element("h3", {}, say("history")),
      renderTable(["time", "event", "entry"], events.map((receipt) => [
        formatTime(receipt.time), this.renderEvent(receipt), `${receipt.origin.split("/").pop()}/${receipt.index}`,
      ])),
      traced.size < matching.length && element("p", { class: "screen-only" }, say("narrow")),
    ];
  }

  renderRecipient({ office, address, outcome, statuses }) {
    const renderStatus = (receipt) => element("div", {}, this.label("statuses", receipt.status), this.mark(receipt),
      note(formatTime(receipt.time)), this.statusNote(receipt) && note(this.statusNote(receipt)));
    return [
      [this.office(office), office !== address && note(say("insteadOf", { office: isolate(this.name(address)) }))],
      [
        element("strong", {}, this.describeOutcome(outcome)),
        note(formatTime(outcome.time)),
        outcome.kind === "ConsignmentRedirected" && outcome.values.served
          ? note(say("redirectedTo", { office: isolate(this.name(outcome.values.served)) }))
          : outcome.reason && !this.statement.labels.outcomes[outcome.reason] && note(this.label("reasons", outcome.reason)),
      ],
      statuses.length > 0 ? statuses.map(renderStatus) : say("noStatus"),
    ];
  }

  statusNote({ status, values }) {
    const text = status && this.statement.status_notes[values.body];
    return text && ["“", isolate(text), "”"];
  }

  renderEvent(receipt) {
    const { events, events_by_reason: byReason } = this.statement.labels;
    const { from, to, served, system, who, why } = receipt.values;
    const name = (code) => isolate(code ? this.name(code) : "–");
    const template = pick(byReason[receipt.reason] ?? events[receipt.event] ?? [receipt.kind, receipt.kind]);
    return [
      fillTemplate(capitalize(template), {
        by: from ? [name(from), this.mark(receipt)] : isolate(system ?? "–"),
        to: name(to),
        served: name(served),
        status: this.label("statuses", receipt.status),
        kind: this.label("requests", receipt.facts?.kind),
        why: [this.label("reasons", receipt.reason), why && [" (", isolate(who ?? system ?? "–"), ": ", isolate(why), ")"]],
      }),
      this.statusNote(receipt) && note(this.statusNote(receipt)),
    ];
  }
}
