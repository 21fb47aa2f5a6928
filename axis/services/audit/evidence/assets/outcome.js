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
  const renderLine = (label, text) => element("li", {}, element("strong", {}, label), ": ", pick(text));
  const renderLines = ({ addresses, text }) => addresses.map((code) =>
    renderLine(isolate(Object.hasOwn(offices, code) ? `${offices[code]} (${code})` : code), text));
  const renderGroup = (group) => group.addresses.length <= MAX_LISTED ? renderLines(group)
    : element("li", {}, element("details", {},
      element("summary", {}, element("strong", {}, say("manyRecipients", { count: formatNumber(group.addresses.length) })),
        ": ", pick(group.text)),
      element("ul", {}, renderLines(group))));
  const groups = [...item.recipients].sort((a, b) => b.addresses.length - a.addresses.length);
  return element("div", { "data-outcome": item.outcome },
    element("h2", {}, joinNodes([item.number, item.subject].filter(Boolean).map(isolate), ": ")),
    element("p", { class: "result" }, pick(item.text)),
    [...reasons].map((reason) => element("p", { class: "reason" }, say("reason", { reason: isolate(reason) }))),
    withdrawals.some((change) => !change?.isIncluded) && element("p", {}, say("reasonUnavailable")),
    element("ul", { class: "states" }, groups.map(renderGroup)),
    packages.get(item.version)?.attachments.map((attachment) =>
      element("p", {}, isolate(attachment.name), renderFileLinks(attachment, selected))));
}
