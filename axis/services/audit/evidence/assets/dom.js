// Builds the elements of a page in its language. No text of a user is parsed as markup.

let language = "vi";

function element(tag, attributes, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) node.addEventListener(name.slice(2), value);
    else node.setAttribute(name, value);
  }
  for (const child of children.flat(Infinity)) if (child) node.append(child);
  return node;
}

const pick = (pair) => pair[language === "vi" ? 1 : 0];
const isolate = (text) => element("bdi", {}, text);
const note = (...content) => element("small", {}, content);
const joinNodes = (nodes, separator) => nodes.map((node, i) => [i > 0 && separator, node]);
const fillTemplate = (template, values) =>
  template.split(/\{(\w+)\}/).map((part, i) => (i % 2 ? values[part] : part));
const say = (name, values = {}) => fillTemplate(pick(TEXTS[name]), values);
const formatNumber = (number) => String(number).replace(/\B(?=(\d{3})+$)/g, pick([",", "."]));

/** Returns a function to call in a long loop. It reports the progress and lets the browser draw. */
function createPacer(onProgress) {
  let last = performance.now();
  return async (fraction) => {
    if (performance.now() - last < 200) return;
    onProgress(fraction);
    await new Promise((resolve) => {
      const channel = new MessageChannel(); // timers are throttled in a background tab
      channel.port1.onmessage = resolve;
      channel.port2.postMessage(null);
    });
    last = performance.now();
  };
}
