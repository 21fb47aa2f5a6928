// Keeps and shows the verified rows, because the page does not check the workbook.

const MAX_KEPT_ROWS = 100_000, ROWS_PER_PAGE = 100;
/** The columns that are shown. Labels and sentences are the page's own, made from proven values. */
const SHOWN_COLUMNS = {
  documents: ["sign", "sender", "recipient", "served", "local_time", "received_at", "delay_s", "reason", "proof", "document_id"],
  steps: ["local_time", "sign", "event", "sender", "recipient", "served", "status", "reason", "who", "why", "proof"],
  changes: ["local_time", "description", "failure", "proof"],
  access: ["local_time", "who", "action", "sign", "criteria", "why"],
};

/** Returns a row as one new text, which keeps no part of the file in memory. */
function packRow(table, row) {
  const cells = { ...row };
  if (cells.sign && table !== "access" && listUnderivedColumns(row).includes("sign")) cells.sign += " *";
  if (table === "changes") cells.description = row.proven === "yes" ? describeChange(row) : `${row.description} *`;
  return JSON.stringify([row.delivery_id, ...SHOWN_COLUMNS[table].map((name) => cells[name])]);
}

function formatCell(column, value) {
  if (column === "delay_s") return formatDelay(value);
  if (column in SETTINGS.labels) return pick(getLabels(column, value));
  return Array.isArray(value) ? pick(value) : /_(time|at)$/.test(column) ? formatLocalTime(value) : value;
}

class RowsView {
  constructor(checker) {
    Object.assign(this, { checker, table: "documents", words: "", limit: ROWS_PER_PAGE });
    this.result = element("div", { class: "rows", id: "rows", tabindex: "0" });
  }

  /** Returns the texts of a row's cells, with the marks that are known only after all entries. */
  listCells(packed) {
    const [delivery, ...cells] = JSON.parse(packed), { table, checker } = this;
    const isUnsealed = table === "access" && !checker.sealedDays.has(cells[0].slice(0, 10));
    const isCited = table === "documents" && Array.isArray(checker.claims.get(delivery));
    return SHOWN_COLUMNS[table].map((name, place) => {
      const text = formatCell(name, cells[place]);
      const isStated = table === "access" && name === "sign";
      return text && (isUnsealed || isStated || (isCited && ["received_at", "delay_s"].includes(name))) ? `${text} *` : text;
    });
  }

  drawRows() {
    const { table, words } = this, { kept, size } = this.checker.tables[table], wanted = words.trim().toLowerCase();
    const found = wanted ? kept.filter((each) => this.listCells(each).join("\n").toLowerCase().includes(wanted)) : kept;
    const headings = SHOWN_COLUMNS[table].map((name) => {
      const sheets = [SETTINGS.sheets[table], ...Object.values(SETTINGS.sheets)];
      return pick(TEXTS[`column:${name}`] ?? sheets.map(([, , columns]) => columns[name] ?? columns[`${name}_label`]).find(Boolean));
    });
    const renderRow = (packed) => element("tr", {}, this.listCells(packed).map((text, place) =>
      element("td", { "data-label": headings[place] }, isolate(text))));
    const onclick = () => {
      this.limit += 10 * ROWS_PER_PAGE;
      this.drawRows();
    };
    this.result.replaceChildren(element("div", {},
      size > kept.length && element("p", { class: "warning" }, tell(["firstRows", { count: kept.length, size }])),
      element("p", {}, tell(["shownRows", { count: Math.min(this.limit, found.length), size: found.length }]), " ", say("legend")),
      element("table", {},
        element("thead", {}, element("tr", {}, headings.map((each) => element("th", { scope: "col" }, each)))),
        element("tbody", {}, found.slice(0, this.limit).map(renderRow))),
      found.length > this.limit && element("button", { type: "button", onclick }, say("moreRows"))));
  }

  render() {
    const setOption = (name) => (event) => {
      Object.assign(this, { [name]: event.target.value, limit: ROWS_PER_PAGE });
      this.drawRows();
    };
    const tables = element("select", { id: "table", onchange: setOption("table") },
      Object.entries(SETTINGS.sheets).map(([value, [names]]) => element("option", { value }, pick(names))));
    tables.value = this.table;
    this.drawRows();
    return element("section", {}, element("h3", {}, say("verifiedRows")),
      element("label", {}, say("table"), " ", tables),
      element("label", { class: "screen-only" }, say("search"), element("input", { id: "search", value: this.words, onchange: setOption("words") })),
      this.result);
  }
}

function formatDelay(text) {
  const seconds = Math.max(Number(text), 0), pad = (number) => String(Math.floor(number)).padStart(2, "0");
  return text && `${Math.floor(seconds / 3600)}:${pad((seconds / 60) % 60)}:${pad(seconds % 60)}`;
}
