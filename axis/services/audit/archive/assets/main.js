// Runs the verification and shows its verdict. Only `getBanner` can report success.

const TEXTS = {
  title: ["Audit file", "Tệp kiểm toán"],
  otherLanguage: ["Tiếng Việt", "English"],
  print: ["Print", "In"],
  waiting: ["NOT VERIFIED YET: select the audit file", "CHƯA KIỂM CHỨNG: hãy chọn tệp kiểm toán"],
  waitingDetail: [
    "A browser can read only the files that you select. The page then checks every row against the signed ledger. The check proves times, events, DocumentIds, office codes and digests. Names, subjects and present states remain the operator's statement.",
    "Trình duyệt chỉ đọc được tệp do người dùng chọn. Sau đó trang sẽ đối chiếu từng dòng với sổ cái đã ký để chứng minh thời điểm, sự kiện, mã văn bản, mã cơ quan và mã băm. Tên, trích yếu và trạng thái hiện tại chỉ là xác nhận của đơn vị vận hành."],
  checking: ["Verifying…", "Đang kiểm chứng…"],
  invalid: ["The audit file is NOT valid", "Tệp kiểm toán KHÔNG hợp lệ"],
  unverified: ["NOT VERIFIED", "CHƯA KIỂM CHỨNG"],
  unsupported: ["This browser cannot verify signatures or unpack files. Use a current one, or run “axis audit verify”.",
    "Trình duyệt này không kiểm chứng được chữ ký hoặc không giải nén được. Hãy dùng trình duyệt mới hơn hoặc chạy lệnh “axis audit verify”."],
  needsCommand: ["{path} is too large for a browser, or has another format. Run “axis audit verify FILE --key axis.vkey”, and name what you compare with --with.",
    "{path} quá lớn đối với trình duyệt hoặc có định dạng khác. Hãy chạy lệnh “axis audit verify FILE --key axis.vkey” và nêu tài liệu đối chiếu bằng --with."],
  oneFile: ["Select one audit file at a time. Select the file before it in the series under 3.",
    "Mỗi lần chỉ chọn một tệp kiểm toán. Hãy chọn tệp liền trước trong chuỗi ở mục 3."],
  noKey: ["NOT CONFIRMED: enter the published fingerprint", "CHƯA XÁC NHẬN: hãy nhập mã vân tay đã công bố"],
  noKeyDetail: ["The file agrees with its own key, but anyone can make a key. Enter the fingerprint that the operator of the axis has published.",
    "Tệp khớp với khóa đi kèm, nhưng ai cũng có thể tự tạo khóa. Hãy nhập mã vân tay do đơn vị vận hành Trục công bố."],
  selectFile: ["1. The audit file (ZIP), or all files that were extracted from it", "1. Tệp kiểm toán (ZIP) hoặc toàn bộ các tệp đã giải nén"],
  enterFingerprint: ["2. The published fingerprint (64 characters) or ledger key", "2. Mã vân tay (64 ký tự) hoặc khóa sổ cái đã công bố"],
  selectReferences: ["3. What you got elsewhere: checkpoints, receipts, the earlier audit file or ledger copies (ZIP)",
    "3. Tài liệu đối chiếu lấy từ nguồn khác: điểm kiểm tra, biên nhận, tệp kiểm toán trước hoặc bản sao sổ cái (ZIP)"],
  staysLocal: ["Files are checked on this computer and are not sent anywhere.", "Tệp được kiểm tra ngay trên máy tính này, không gửi đi nơi khác."],
  proven: ["Proven", "Đã chứng minh"],
  unproven: ["Not proven", "Chưa chứng minh"],
  totals: ["Totals", "Số liệu tổng hợp"],
  stated: ["Totals, as the operator states them", "Số liệu tổng hợp do đơn vị vận hành cung cấp"],
  limitCode: [
    "A page cannot vouch for its own program. In a dispute, use the verifier page from the manual or “axis audit verify”, from a source that you trust. Only the command verifies cosignatures and timestamps.",
    "Trang không thể tự bảo đảm cho chương trình của chính nó. Khi có tranh chấp, hãy dùng trang kiểm chứng kèm tài liệu hướng dẫn hoặc lệnh “axis audit verify”, lấy từ nguồn tin cậy. Chỉ lệnh này mới kiểm chứng chữ ký chứng kiến và dấu thời gian."],
};
/** These errors leave open whether the audit file is valid. */
const UNDECIDED = ["unsupported", "oneFile", "needsCommand", "audit.not-a-reference", "audit.other-ledger", "audit.not-an-export"];

function tell([name, values = {}]) {
  const show = (key, value) => (typeof value === "number" && key !== "log" ? formatNumber(value)
    : typeof value === "string" ? value.replace(/^(\d{4})-(\d\d)-(\d\d)( [\d:]{8})?$/, pick(["$&", "$3/$2/$1$4"])) : value);
  return say(name, Object.fromEntries(Object.entries(values).map(([key, value]) => [key, isolate(show(key, value))])));
}

function describeSelection(manifest) {
  const { since, until, after, filters, who, why } = manifest;
  const describeBound = (at, days) => (toLocalTime(at).endsWith("00:00:00")
    ? toLocalTime(new Date(Date.parse(at) - days * DAY_MS).toISOString()).slice(0, 10) : toLocalTime(at));
  const period = { since: since > "1970" ? describeBound(since, 0) : say("start"), until: until < "9998" ? describeBound(until, 1) : say("end") };
  const parts = Object.entries(filters).map(([key, value]) => `${pick(TEXTS[`filter:${key}`] ?? [key, key])}: ${value}`);
  const stated = after ? ["after", { time: toLocalTime(after.cutoff) }] : ["period", period];
  return [
    manifest.created_at < until ? ["cut", { period: tell(stated), time: toLocalTime(manifest.created_at) }] : stated,
    parts.length ? ["filters", { filters: parts.join("; ") }] : ["unfiltered"],
    ["created", { time: toLocalTime(manifest.created_at), who, why }],
  ];
}

const listOmissions = (manifest) => [
  ...listGaps(manifest).map(({ time, facts }) => [facts.dismissed ? "dismissal" : "gap",
    { known: facts.known, since: toLocalTime(facts.since), until: toLocalTime(time) }]),
  manifest.unsigned && ["unsigned", { count: manifest.unsigned }],
  isFiltered(manifest) && ["no-records"],
  ...manifest.omitted_sheets.map((table) => ["no-sheet", { table }]),
];

class AuditPage {
  constructor() {
    this.verdict = this.error = null;
    this.isBusy = false;
    this.progress = element("progress", { "aria-labelledby": "verdict-title" });
    const onchange = () => this.verify();
    this.inputs = {
      selectFile: element("input", { id: "archive", type: "file", multiple: "", onchange }),
      enterFingerprint: element("input", { id: "published", spellcheck: "false", autocomplete: "off", oninput: () => this.drawBanner() }),
      selectReferences: element("input", { id: "references", type: "file", multiple: "", onchange }),
    };
    this.banner = element("div", { id: "verdict", role: "status" });
  }

  async verify() {
    const selected = [...this.inputs.selectFile.files], pace = createPacer((fraction) => (this.progress.value = fraction));
    this.verdict = this.error = null;
    this.isBusy = selected.length > 0;
    this.draw();
    if (!this.isBusy) return;
    try {
      check(typeof DecompressionStream === "function" && (await supportsEd25519()), "unsupported");
      check(selected.length === 1 || !selected.every(({ name }) => /\.zip$/i.test(name)), "oneFile");
      const references = await Promise.all([...this.inputs.selectReferences.files].map(loadReferences));
      const verdict = await judgeArchive(await FileSet.open(selected, "manifest.json"), references.flat(), pace);
      [describeSelection, listOmissions].forEach((describe) => describe(verdict.manifest)); // they must not fail later
      this.verdict = verdict;
    } catch (error) {
      this.error = error instanceof AuditError ? error : new AuditError("audit.file-malformed", { path: selected[0].name });
    }
    this.isBusy = false;
    this.draw();
  }

  /** Returns the state, the title and the sentences of the banner. */
  getBanner() {
    const explain = (code, facts) => [code, `hint:${code}`].filter((name) => name in TEXTS).map((name) => {
      const [first, ...rest] = tell([name, facts]);
      return [first.charAt(0).toUpperCase() + first.slice(1), rest, name.includes(".") && "."];
    });
    const { verdict, error } = this, entered = readFingerprint(this.inputs.enterFingerprint.value);
    if (this.isBusy) return ["checking", "checking", this.progress];
    if (error) return [...Array(2).fill(UNDECIDED.includes(error.message) ? "unverified" : "invalid"), ...explain(error.message, error.facts)];
    if (!verdict) return ["unverified", "waiting", say("waitingDetail")];
    const fingerprint = verdict.key.fingerprint.match(/..../g).join(" ");
    if (entered.length < 64) return ["unverified", "noKey", say("noKeyDetail")];
    if (!verdict.key.trusted.has(entered)) return ["unverified", "unverified", ...explain("audit.other-key", { fingerprint })];
    return [verdict.doubts.length ? "unverified" : "valid", verdict.state, ...[...verdict.doubts, ["key", { key: fingerprint }]].map(tell)];
  }

  drawBanner() {
    const [state, title, ...sentences] = this.getBanner();
    Object.assign(this.banner.dataset, { state, title, code: this.error?.message ?? "" });
    this.banner.replaceChildren(element("h2", { id: "verdict-title" }, say(title)), ...sentences.map((each) => element("p", {}, each)));
    if (this.findings) this.findings.hidden = title !== this.verdict.state;
  }

  draw() {
    const { verdict } = this, manifest = verdict?.manifest ?? (this.inputs.selectFile.files.length ? null : SETTINGS.manifest);
    const list = (title) => [element("h3", {}, say(title)), element("ul", { id: title }, verdict[title].filter(Boolean).map((each) => element("li", {}, tell(each))))];
    const totals = Object.keys(TEXTS).filter((name) => name.startsWith("total:"));
    const switchLanguage = () => {
      language = language === "vi" ? "en" : "vi";
      this.draw();
      document.getElementById("language").focus();
    };
    document.documentElement.lang = language;
    this.findings = verdict && element("section", {}, list("proven"), list("unproven"));
    this.inputs.selectFile.disabled = this.inputs.selectReferences.disabled = this.isBusy;
    this.drawBanner();
    document.body.replaceChildren(
      element("header", {},
        element("div", {}, element("p", { class: "issuer" }, isolate(manifest?.operator)), element("h1", {}, say("title"))),
        element("div", { class: "actions screen-only" },
          element("button", { type: "button", id: "language", onclick: switchLanguage }, say("otherLanguage")),
          element("button", { type: "button", onclick: () => window.print() }, say("print")))),
      element("main", {},
        manifest && element("div", { id: "selection" }, describeSelection(manifest).map((line) => element("p", {}, tell(line)))),
        this.banner,
        manifest && listOmissions(manifest).filter(Boolean).map((line) => element("p", { class: "warning" }, tell(line))),
        element("div", { class: "screen-only" },
          Object.entries(this.inputs).map(([name, input]) => element("label", {}, say(name), input)), note(say("staysLocal"))),
        this.findings,
        manifest && [element("h3", {}, say(verdict ? "totals" : "stated")), element("dl", { id: "totals" }, totals.map((name) =>
          element("div", {}, element("dt", {}, say(name)), element("dd", {}, formatNumber(manifest.totals[name.slice(6)] ?? 0)))))],
        element("p", { class: "limits" }, say("limitCode"))));
  }
}

document.addEventListener("DOMContentLoaded", () => {
  SETTINGS = JSON.parse(document.getElementById("settings").textContent);
  Object.assign(TEXTS, SETTINGS.texts);
  new AuditPage().draw();
});
