// Presents what became of each document. This is the axis's statement, and is marked as such.

const MAX_LISTED = 12; // recipients in the same state that get a line each without a click

function renderOutcomes({ statement, packages }, selected) {
  if (statement.documents.length === 0) return null;
  const byId = new Map(packages.map((item) => [item.id, item]));
  return element("section", { id: "outcome", "aria-label": pick(TEXTS.summary) },
    element("p", { class: "source" }, element("strong", {}, say("summary")), " ", say("summarySource"),
      statement.unsigned_entries > 0 && [" ", element("strong", {}, say("summaryAhead"))]),
    statement.documents.map((item) => renderOutcome(item, byId, statement.offices, selected)));
}

function renderOutcome(item, packages, offices, selected) {
  const withdrawals = item.withdrawn_by.map((id) => packages.get(id));
  const reasons = new Set(withdrawals.map((change) => change?.reason).filter(Boolean));
  const renderLine = (label, group) => [
    group.lacks_document && [element("b", { class: "mark" }, "✗ ", say("lacksDocument")), " "],
    element("strong", {}, label), ": ", pick(group.text),
  ];
  const renderItem = (group, content) => element("li", group.lacks_document ? { class: "lacking" } : {}, content);
  const renderLines = (group) => group.addresses.map((code) =>
    renderItem(group, renderLine(isolate(Object.hasOwn(offices, code) ? `${offices[code]} (${code})` : code), group)));
  const renderGroup = (group) => group.addresses.length <= MAX_LISTED ? renderLines(group)
    : renderItem(group, element("details", {},
      element("summary", {}, renderLine(say("manyRecipients", { count: formatNumber(group.addresses.length) }), group)),
      element("ul", {}, renderLines(group))));
  const groups = [...item.recipients].sort((a, b) =>
    b.lacks_document - a.lacks_document || b.addresses.length - a.addresses.length);
  return element("div", { "data-outcome": item.outcome },
    element("h2", {}, joinNodes([item.number, item.subject].filter(Boolean).map(isolate), ": ")),
    element("p", { class: "result" }, pick(item.text)),
    [...reasons].map((reason) => element("p", { class: "reason" }, say("reason", { reason: isolate(reason) }))),
    withdrawals.some((change) => !change?.isIncluded) && element("p", {}, say("reasonUnavailable")),
    element("ul", { class: "states" }, groups.map(renderGroup)),
    packages.get(item.version)?.attachments.map((attachment) =>
      element("p", {}, isolate(attachment.name), renderFileLinks(attachment, selected))));
}
