// Runs the verification and decides what the banner says. Only `getVerdict` can report success.

class EvidencePage {
  constructor() {
    this.evidence = null; // the facts, once the page has passed every check that can run
    this.error = null;
    this.browserProblem = null;
    this.isBusy = true;
    this.selection = null; // the result for the selected files
    this.selectionError = null;
    this.entered = ""; // the text in the field for the fingerprint
    this.views = [];
    this.banner = element("div", { id: "verdict", role: "status" });
    this.progress = element("progress", { "aria-labelledby": "verdict-title" });
    this.pace = createPacer((fraction) => (this.progress.value = fraction));
  }

  async load(page) {
    this.draw();
    try {
      const canUnpack = typeof DecompressionStream === "function";
      this.browserProblem = await findBrowserProblem();
      if (canUnpack) this.evidence = await verifyPage(page, !this.browserProblem, this.pace);
      this.views = this.evidence?.packages.map((item) => new PackageView(item, this.evidence.statement)) ?? [];
      this.isBusy = false;
      this.draw();
    } catch (error) {
      this.error = error instanceof EvidenceError ? error : new EvidenceError("badPage");
      this.evidence = null;
      this.isBusy = false;
      this.draw();
    }
  }

  async select(input) {
    this.selection = this.selectionError = null;
    this.isBusy = input.disabled = true;
    this.progress.value = 0;
    this.drawBanner();
    try {
      this.selection = await checkSelectedFiles([...input.files], this.evidence, this.pace);
    } catch (error) {
      this.selectionError = error;
    }
    this.isBusy = false;
    this.draw();
    document.getElementById("selection").focus();
    this.banner.scrollIntoView({ block: "nearest" });
  }

  /** Returns the state, the title and the sentences of the banner. */
  getVerdict() {
    const explain = (error) => say(error.message, { file: isolate(error.file) });
    if (this.isBusy) return ["checking", "checking", this.progress];
    if (this.error) return ["invalid", "invalid", explain(this.error), say("invalidAdvice")];
    if (this.browserProblem) {
      const advice = say("useCommand", { command: "axis evidence verify" });
      return ["unverified", "unsupported", say("unsupportedDetail"), say(this.browserProblem), advice];
    }
    if (this.selectionError) return ["invalid", "mismatch", explain(this.selectionError)];
    const entered = this.evidence.key.compare(this.entered);
    if (entered === "noFingerprint") return ["unverified", entered, say("noFingerprintDetail")];
    if (entered === "otherKey") {
      // A page cannot know of later key changes, so it cannot tell a newer key from a foreign one.
      return ["unverified", "otherKey", say("otherKeyDetail", { time: formatTime(this.evidence.statement.created_at) })];
    }
    const { count = 0, hasContainer = false } = this.selection ?? {};
    return [
      "valid", "valid",
      say("validDetail", { count: formatNumber(this.evidence.receiptCount) }),
      count > 0 && !hasContainer && say("filesValid", { count: formatNumber(count) }),
      say(hasContainer ? "containerValid" : "containerUnchecked"),
    ];
  }

  drawBanner() {
    const [state, title, ...sentences] = this.getVerdict();
    const fingerprint = !this.browserProblem && this.evidence?.key.fingerprint;
    this.banner.dataset.state = state;
    // A browser refuses a changed style sheet, and the banner must be red even then.
    this.banner.style.cssText = state === "invalid" ? "background: #b3141c; color: #fff" : "";
    this.banner.replaceChildren(element("div", {},
      element("h2", { id: "verdict-title" }, say(title)),
      element("p", {}, joinNodes(sentences.filter(Boolean), " ")),
      fingerprint && element("p", { class: "key" }, element("strong", {}, say("fingerprint")),
        element("code", { id: "fingerprint" }, joinNodes(
          fingerprint.match(/.{16}/g).map((row) => element("span", {}, row.match(/..../g).join(" "))), " ")),
        say(this.evidence.key.compare(this.entered) === "sameKey" ? "sameKey" : "compare"))));
  }

  draw() {
    const statement = this.evidence?.statement;
    const selected = this.selection?.digests ?? new Set();
    document.documentElement.lang = language;
    document.title = [pick(TEXTS.title), statement?.packages[0].number].filter(Boolean).join(" · ");
    this.drawBanner();
    document.body.replaceChildren(this.renderHeader(statement), element("main", {}, this.banner, statement && [
      statement.unsigned_entries > 0 && element("p", { class: "warning" },
        say("unsigned", { count: formatNumber(statement.unsigned_entries) })),
      (statement.gaps ?? []).map((gap) => element("p", { class: "warning" }, pick(gap))),
      renderOutcomes(this.evidence, selected),
      !this.browserProblem && this.renderChecks(),
      this.views.map((view) => view.render(selected)),
      this.renderLimits(statement),
    ]));
  }

  renderHeader(statement) {
    const other = language === "vi" ? "en" : "vi";
    const switchLanguage = () => {
      language = other;
      this.draw();
      document.getElementById("language").focus();
    };
    const issuers = [statement?.operator, statement?.axis].filter(Boolean);
    return element("header", {},
      element("div", {},
        element("p", { class: "issuer" }, joinNodes(issuers.map(isolate), " · ")),
        element("h1", {}, say("title")),
        statement && element("p", {}, say("created", { time: formatTime(statement.created_at) }))),
      element("div", { class: "actions screen-only" },
        element("button", { type: "button", id: "language", lang: other, onclick: switchLanguage }, say("otherLanguage")),
        element("button", { type: "button", onclick: () => window.print() }, say("print"))));
  }

  renderChecks() {
    const oninput = (event) => {
      this.entered = event.target.value;
      this.drawBanner();
    };
    const onSelection = (field) => this.isBusy || !field.files.length || this.select(field);
    return element("section", { class: "checks screen-only", "aria-label": pick(TEXTS.checks) },
      element("label", {}, say("enterFingerprint"),
        element("input", { id: "published", value: this.entered, spellcheck: "false", autocomplete: "off", oninput })),
      element("label", {}, say("selectFiles"),
        createFileField("selection", onSelection), note(say("staysLocal"))));
  }

  renderLimits({ seal_subject: subject }) {
    const items = [
      say("limitLedger"),
      say("limitStatement"),
      subject ? say("limitSeal", { subject: isolate(subject) }) : say("limitOneTimeSeal"),
      say("limitCode"),
    ];
    return element("section", { class: "limits" },
      element("h2", {}, say("limits")), element("ol", {}, items.map((item) => element("li", {}, item))));
  }
}

document.addEventListener("DOMContentLoaded", () => {
  const loaded = capturePage();
  const page = new EvidencePage();
  window.addEventListener("beforeprint", () => page.views.forEach((view) => view.redrawLists(true)));
  window.addEventListener("afterprint", () => page.views.forEach((view) => view.redrawLists(false)));
  page.load(loaded);
});
