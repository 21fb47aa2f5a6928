// Runs the verification and shows its verdict. Only `getBanner` can report success.

const TEXTS = {
  title: ["Audit file", "Tệp kiểm toán"],
  otherLanguage: ["Tiếng Việt", "English"],
  print: ["Print", "In"],
  waiting: ["NOT VERIFIED YET: select the audit file", "CHƯA KIỂM CHỨNG: hãy chọn tệp kiểm toán"],
  waitingDetail: [
    "A browser can read only the files that you select. The page then compares the rows with the signed ledger, and shows them.",
    "Trình duyệt chỉ đọc được những tệp do bạn chọn. Sau khi chọn, trang sẽ đối chiếu dữ liệu với sổ cái đã ký và hiển thị kết quả."],
  checking: ["Verifying…", "Đang kiểm chứng…"],
  unverified: ["NOT VERIFIED", "CHƯA KIỂM CHỨNG"],
  passedWithoutWorkbook: ["No difference was found, but the workbook was not checked", "Không phát hiện sai lệch, nhưng bảng tính chưa được kiểm tra"],
  rowsWithoutWorkbook: [
    "The CSV rows match the signed ledger, except for what is listed below as not checked. This page did NOT check the workbook audit.xlsx. Read the verified rows on this page, or check the workbook with “axis audit verify”.",
    "Dữ liệu trong các tệp CSV khớp với sổ cái đã ký, trừ những nội dung chưa kiểm tra nêu bên dưới. Trang này KHÔNG kiểm tra bảng tính audit.xlsx. Hãy đọc dữ liệu đã kiểm chứng ngay trên trang, hoặc kiểm tra bảng tính bằng lệnh “axis audit verify”."],
  unreadable: ["{path} was changed, moved or deleted after you selected it. Select it again.",
    "Tệp {path} đã bị sửa, di chuyển hoặc xóa sau khi được chọn. Hãy chọn lại."],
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
  verifiedRows: ["Verified rows", "Dữ liệu đã kiểm chứng"],
  table: ["Table", "Bảng"],
  search: ["Show only rows with this text (press Enter)", "Chỉ hiện các dòng có nội dung sau (nhấn Enter)"],
  shownRows: ["{count} of {size} rows are shown.", "Đang hiện {count} trong {size} dòng."],
  firstRows: ["The page can show and search only the first {count} of the {size} verified rows. The CSV files have all of them.",
    "Trang chỉ hiển thị và tìm được trong {count} dòng đầu của {size} dòng đã kiểm chứng. Các tệp CSV có đầy đủ dữ liệu."],
  moreRows: ["Show more", "Xem thêm"],
  "column:recipient": ["Recipient's code, as addressed", "Mã nơi nhận ghi trong gói tin"],
  "column:document_id": ["DocumentId", "Mã định danh văn bản"],
  "column:served": ["Code of the office that got it instead", "Mã cơ quan nhận thay"],
  "column:status": ["Status", "Trạng thái xử lý"],
  "column:failure": ["Error (operator's statement)", "Lỗi (đơn vị vận hành tự khai)"],
  totals: ["Totals", "Số liệu tổng hợp"],
  statedTotals: ["Totals, as the operator states them", "Số liệu tổng hợp do đơn vị vận hành tự khai"],
  limitCode: [
    "A page cannot vouch for its own program. In a dispute, use the verifier page from the manual or “axis audit verify”, from a source that you trust. Only the command verifies cosignatures and timestamps.",
    "Trang không thể tự bảo đảm cho chương trình của chính nó. Khi có tranh chấp, hãy dùng trang kiểm chứng kèm tài liệu hướng dẫn hoặc lệnh “axis audit verify”, lấy từ nguồn tin cậy. Chỉ lệnh này mới kiểm chứng chữ ký chứng kiến và dấu thời gian."],
};
/** These errors leave open whether the audit file is valid. */
const UNDECIDED = ["insecureOrigin", "oldBrowser", "unreadable", "oneFile", "needsCommand", "audit.not-a-reference", "audit.other-ledger", "audit.not-an-export"];

const formatLocalTime = (text) => text.replace(/^(\d{4})-(\d\d)-(\d\d)( [\d:]{8})?$/, pick(["$&", "$3/$2/$1$4"]));

function tell([name, values = {}]) {
  const show = (key, value) => (typeof value === "number" && key !== "log" ? formatNumber(value)
    : typeof value === "string" ? formatLocalTime(value) : value);
  return say(name, Object.fromEntries(Object.entries(values).map(([key, value]) => [key, isolate(show(key, value))])));
}

function describeSelection(manifest) {
  const { since, until, after, filters, who, why } = manifest;
  const describeBound = (at, days) => (toLocalTime(at).endsWith("00:00:00")
    ? toLocalTime(new Date(Date.parse(at) - days * DAY_MS).toISOString()).slice(0, 10) : toLocalTime(at));
  const period = { since: since > "1970" ? describeBound(since, 0) : say("start"), until: until < "9998" ? describeBound(until, 1) : say("end") };
  const parts = Object.entries(filters).sort().map(([key, value]) => `${pick(TEXTS[`filter:${key}`] ?? [key, key])}: ${value}`);
  const stated = after ? ["after", { time: toLocalTime(after.cutoff) }] : ["period", period];
  return [
    manifest.created_at < until ? ["cut", { period: tell(stated), time: toLocalTime(manifest.created_at) }] : stated,
    parts.length ? ["filters", { filters: parts.join("; ") }] : ["unfiltered"],
    ["created", { time: toLocalTime(manifest.created_at), who, why }],
  ];
}

function explain(code, facts) {
  return [code, `hint:${code}`].filter((name) => name in TEXTS || name in SHARED_TEXTS).map((name) => {
    const [first, ...rest] = tell([name, facts]);
    return [first.charAt(0).toUpperCase() + first.slice(1), rest, name.includes(".") && "."];
  });
}

/** Renders the three questions, each with its answer and the reason. */
const renderAnswers = (answers) => element("ul", { class: "answers" }, answers.map(([question, answer, reason]) =>
  element("li", { id: question, "data-answer": answer }, element("strong", {}, say(`question:${question}`), " ", say(question === "independent" && answer === "yes" ? "yes-if" : answer), "."), element("span", {}, reason))));

class AuditPage {
  constructor() {
    this.verdict = this.error = null;
    this.isBusy = false;
    this.progress = element("progress", { "aria-labelledby": "verdict-title" });
    const onSelection = () => this.isBusy || this.verify();
    this.inputs = {
      selectFile: createFileField("archive", onSelection),
      enterFingerprint: element("input", { id: "published", spellcheck: "false", autocomplete: "off", oninput: () => this.drawBanner() }),
      selectReferences: createFileField("references", onSelection),
    };
    this.banner = element("div", { id: "verdict", role: "status" });
    this.details = element("div", {});
  }

  async verify() {
    const selected = [...this.inputs.selectFile.files], pace = createPacer((fraction) => (this.progress.value = fraction));
    const others = [...this.inputs.selectReferences.files];
    this.verdict = this.error = null;
    this.isBusy = selected.length > 0;
    this.draw();
    if (!this.isBusy) return;
    try {
      const problem = await findBrowserProblem();
      check(!problem, problem);
      check(selected.length === 1 || !selected.every(({ name }) => /\.zip$/i.test(name)), "oneFile");
      for (const file of [...selected, ...others].filter(({ name }) => !LITTER.test(name))) {
        await readBytes(file.slice(0, 1)).catch(() => check(false, "unreadable", { path: file.name }));
      }
      const references = await Promise.all(others.map(loadReferences));
      const verdict = await judgeArchive(await FileSet.open(selected), references.flat(), pace);
      describeSelection(verdict.manifest); // it must not fail later
      this.verdict = verdict;
    } catch (error) {
      this.error = error instanceof AuditError ? error : new AuditError("audit.file-malformed", { path: selected[0].name });
    }
    this.isBusy = false;
    this.draw();
  }

  /** Returns the state, the title and the content of the banner. */
  getBanner() {
    const { verdict, error } = this, paragraphs = (...lines) => lines.map((each) => element("p", {}, each));
    if (this.isBusy) return ["checking", "checking", this.progress];
    if (error && UNDECIDED.includes(error.message)) {
      const advice = error.message in SHARED_TEXTS && say("useCommand", { command: "axis audit verify" });
      return ["unverified", "unverified", paragraphs(...explain(error.message, error.facts), advice)];
    }
    if (error) {
      const [reason, hint] = explain(error.message, error.facts);
      const answers = Object.entries(SETTINGS.failedQuestions).map(([question, codes]) =>
        (codes.split(" ").includes(error.message) ? [question, "no", reason] : [question, "not-checked", say("stopped")]));
      return ["invalid", "invalid", answers.some(([, answer]) => answer === "no") ? renderAnswers(answers) : paragraphs(reason), paragraphs(hint)];
    }
    if (!verdict) return ["unverified", "waiting", paragraphs(say("waitingDetail"))];
    const entered = verdict.key.compare(this.inputs.enterFingerprint.value), fingerprint = verdict.key.fingerprint.match(/..../g).join(" ");
    if (entered === "otherKey") return ["unverified", "unverified", paragraphs(...explain("audit.other-key", { fingerprint }))];
    if (entered !== "sameKey") return ["unverified", entered, paragraphs(say(`${entered}Detail`))];
    const limits = verdict.listLimits();
    return [
      verdict.headline.startsWith("passed") ? "valid" : "unverified", verdict.headline,
      renderAnswers(verdict.answers.map(([question, answer, reason]) => [question, answer, tell(reason)])),
      this.renderSelection(verdict.manifest), paragraphs(tell(["key", { key: fingerprint }])),
      limits.length && [element("h3", {}, say("limits")), element("ul", { id: "unproven" }, limits.map((each) => element("li", {}, tell(each))))],
    ];
  }

  renderSelection(manifest) {
    return element("div", { id: "selection" }, describeSelection(manifest).map((line) => element("p", {}, tell(line))));
  }

  drawBanner() {
    const [state, title, ...content] = this.getBanner(), { verdict } = this, isJudged = title === verdict?.headline;
    Object.assign(this.banner.dataset, { state, title: isJudged ? verdict.state : title, code: this.error?.message ?? "" });
    this.banner.replaceChildren(element("div", {}, element("h2", { id: "verdict-title" }, say(title)), content));
    // Until the key is confirmed, everything is the operator's statement.
    const manifest = verdict?.manifest ?? (this.inputs.selectFile.files.length ? null : SETTINGS.manifest);
    const totals = Object.keys(TEXTS).filter((name) => name.startsWith("total:")).map((name) => name.slice("total:".length));
    this.details.replaceChildren(element("div", {}, manifest && [
      !isJudged && this.renderSelection(manifest),
      element("h3", {}, say(isJudged ? "totals" : "statedTotals")),
      element("dl", { id: "totals" }, totals.map((name) => element("div", {}, element("dt", {}, say(`total:${name}`)),
        element("dd", {}, formatNumber(manifest.totals[name] ?? 0), isJudged && SETTINGS.statedTotals.includes(name) && " *")))),
      isJudged && [note(say("legend")), verdict.view.render()],
    ]));
  }

  draw() {
    const manifest = this.verdict?.manifest ?? (this.inputs.selectFile.files.length ? null : SETTINGS.manifest);
    const switchLanguage = () => {
      language = language === "vi" ? "en" : "vi";
      this.draw();
      document.getElementById("language").focus();
    };
    document.documentElement.lang = language;
    this.inputs.selectFile.disabled = this.inputs.selectReferences.disabled = this.isBusy;
    this.drawBanner();
    document.body.replaceChildren(
      element("header", {},
        element("div", {}, element("p", { class: "issuer" }, isolate(manifest?.operator)), element("h1", {}, say("title"))),
        element("div", { class: "actions screen-only" },
          element("button", { type: "button", id: "language", onclick: switchLanguage }, say("otherLanguage")),
          element("button", { type: "button", onclick: () => window.print() }, say("print")))),
      element("main", {},
        this.banner,
        element("div", { class: "screen-only" },
          Object.entries(this.inputs).map(([name, input]) => element("label", {}, say(name), input)), note(say("staysLocal"))),
        this.details,
        element("p", { class: "limits" }, say("limitCode"))));
  }
}

document.addEventListener("DOMContentLoaded", () => {
  SETTINGS = JSON.parse(document.getElementById("settings").textContent);
  Object.assign(TEXTS, SETTINGS.texts);
  new AuditPage().draw();
});
