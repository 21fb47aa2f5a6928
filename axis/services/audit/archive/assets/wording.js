// Compares labels and sentences with their values. wording.py and action_texts.py do the same.

const CODE_MARK = "\ud800"; // it encloses each code in an expected sentence
const OUTPUT_OPTIONS = ["csv", "table", "no_pager"], MAX_VALUES = 10;
const PLAIN_LIST = /^[\p{L}\p{N}_./:@+*=…-]+(, ?[\p{L}\p{N}_./:@+*=…-]+)*$/u;
/** What Python takes for white space. */
const SPACES = /[\t-\r\x1c-\x20\x85\xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000]+/g;
const collapseSpaces = (text) => text.replace(SPACES, " ").replace(/^ | $/g, "");
const getOwn = (table, key) => (Object.hasOwn(table, key) ? table[key] : undefined);

const getLabels = (column, value) => getOwn(SETTINGS.labels[column], value) ?? [value, value];
const isLabelOf = (label, column, value) => getLabels(column, value).includes(label);

const quoteText = (text) => `“${collapseSpaces(text).replace(/["“-‟″‶〝-〟＂]/g, "'")}”`;
const quoteUnlessPlain = (text) => (PLAIN_LIST.test(text) ? text : quoteText(text));

/** `side` is 0 for Vietnamese and 1 for English. `isEarlier` selects the wording of version 1.2.0. */
function getArgumentLabel(name, side, isEarlier) {
  const found = Object.entries(isEarlier ? SETTINGS.earlierLabels : SETTINGS.argumentLabels).find(([names]) => names.split(" ").includes(name));
  return (found?.[1][side] ?? name.replaceAll("_", " ")).replace(/^./u, (letter) => letter.toLowerCase());
}

function describeArgument(name, value, isEarlier) {
  if (value?.constructor === Object) {
    value = value.path || Object.keys(value).sort().map((key) => `${key} ${describeArgument("", value[key], true)}`);
  }
  if (Array.isArray(value)) {
    const texts = value.slice(0, MAX_VALUES).map((each) => describeArgument(name, each, isEarlier));
    return texts.join(", ") + (value.length > MAX_VALUES ? ` … (${value.length})` : "");
  }
  if (value === true) return "";
  const text = (isEarlier ? String : quoteUnlessPlain)(value === false ? "False" : String(value ?? "None"));
  const mark = (code) => CODE_MARK + code + CODE_MARK;
  if (/^(system|link)/.test(name) && /^[\p{L}\p{N}_.-]+$/u.test(text)) return mark(text);
  return new RegExp(`^(${SETTINGS.officeArguments})$`).test(name) ? text.replace(/[\p{L}\p{N}_.-]+/gu, mark) : text;
}

function listShownArguments(pairs) {
  const hidden = pairs.flatMap(([name]) => getOwn(SETTINGS.replaced, name) ?? []);
  const isDefault = (name, value) => typeof value !== "object" && SETTINGS.defaults.includes(`${name}=${value}`);
  const isEmpty = (value) => ["", null, false].includes(value) || (Array.isArray(value) && !value.length);
  return pairs.filter(([name, value]) => !(isEmpty(value) || hidden.includes(name) || isDefault(name, value)));
}

function formatChange({ who, command, why, approved_by: approver, failure }, pairs, side, isEarlier) {
  const quote = isEarlier ? String : quoteUnlessPlain;
  const shown = (isEarlier ? pairs : listShownArguments(pairs)).filter(([name, value]) => !OUTPUT_OPTIONS.includes(name) && !(name === "recorded_by" && value === who));
  const values = new Map(shown.map(([name, value]) => [name, describeArgument(name, value, isEarlier)]));
  const variant = [...values.keys()].find((name) => getOwn(SETTINGS.actions, `${command}+${name}`));
  const templates = getOwn(SETTINGS.actions, variant ? `${command}+${variant}` : command) ?? ["chạy lệnh {command}", "ran the command {command}"];
  const action = templates[side].replace(/\{(\w+)\}/g, (_, placeholder) => {
    const name = (SETTINGS.aliases[placeholder] ?? [placeholder]).find((each) => values.has(each));
    const text = values.get(name) ?? (placeholder === "command" ? command : "");
    values.delete(name);
    return text;
  });
  values.delete(variant);
  const details = [...values].map(([name, text]) => getArgumentLabel(name, side, isEarlier) + (text && `: ${text}`)).join("; ");
  const attempt = failure && (/^[0-9]+\/[0-9]+$/.test(failure)
    ? [`SỐ LƯỢT ĐÃ THAY ĐỔI: ${failure}. Thao tác: `, `DELIVERIES CHANGED: ${failure}. The command was: `]
    : [`KHÔNG HOÀN TẤT (${failure}). Thao tác đã thử: `, `NOT COMPLETED (${failure}). The attempt was: `])[side];
  const approval = approver && `${["Người phê duyệt:", "Approved by"][side]} ${quote(approver)}`;
  const reason = why && `${["Lý do", "Reason"][side]}: ${isEarlier ? collapseSpaces(why).replace(/\.$/, "") : quoteText(why)}`;
  const parts = [
    `${attempt}${quote(who)} ${["đã ", ""][side]}${collapseSpaces(action)}${details && ` (${details})`}`,
    ...(isEarlier ? [reason, approval] : [approval, reason]),
  ];
  return collapseSpaces(`${parts.filter(Boolean).join(". ")}.`);
}

/** Returns whether a text equals an expected sentence, in which a name may precede a code. */
function matchWithNames(text, expected, namePattern) {
  let ends = [0]; // the lengths of the text's prefixes that match the pieces so far
  expected.split(/\ud800/u).forEach((piece, place) => {
    const next = new Set(ends.filter((end) => text.startsWith(piece, end)).map((end) => end + piece.length));
    const suffix = ` (${piece})`;
    for (const end of place % 2 ? ends : []) {
      const stop = text.indexOf(suffix, end);
      if (stop > end && new RegExp(`^(${namePattern})$`, "u").test(text.slice(end, stop))) next.add(stop + suffix.length);
    }
    ends = [...next];
  });
  return ends.includes(text.length);
}

function listArguments(change) {
  // Large numbers keep their digits.
  const parsed = JSON.parse(change.arguments, (_, value, context) => (typeof value === "number" ? context?.source ?? value : value));
  return Object.keys(parsed).sort().map((name) => [name, parsed[name]]);
}

/** Returns the sentence of a change with only its proven facts, in English and Vietnamese. */
const describeChange = (change) => [1, 0].map((side) =>
  formatChange({ ...change, failure: "" }, listArguments(change), side).replace(/\ud800/gu, ""));

function hasTrueDescription(change, namePattern) {
  const text = change.description, pairs = listArguments(change);
  return text === collapseSpaces(text) && [0, 1].some((side) => {
    const findPlace = ([name]) => text.search(`[(;] ?${getArgumentLabel(name, side, true).replace(/[^\p{L}\p{N}]/gu, ".")}[:;)]`);
    const asWritten = () => [...pairs].sort((a, b) => findPlace(a) - findPlace(b)); // version 1.2.0 did not sort them
    const matches = (ordered, isEarlier) => matchWithNames(text, formatChange(change, ordered, side, isEarlier), namePattern);
    return matches(pairs) || (namePattern === SETTINGS.earlierName && matches(asWritten(), true));
  });
}
