// Builds the elements of a page in its language. No text of a user is parsed as markup.

let language = "vi";

/** The texts that both pages have. */
const SHARED_TEXTS = {
  insecureOrigin: [
    "A browser does not verify signatures on a page that it has loaded over plain HTTP. Download this page with “Save link as”, and open the file from your computer.",
    "Trình duyệt không cho phép kiểm chứng chữ ký khi trang được mở qua HTTP thường. Hãy tải trang về bằng “Lưu đường liên kết dưới dạng”, rồi mở tệp trên máy tính."],
  oldBrowser: [
    "This browser is too old. Use Chrome, Edge or Cốc Cốc with Chromium 137, Firefox 129, Safari 17, or a later version. Windows 7 and 8.1 have none of these.",
    "Trình duyệt này quá cũ. Hãy dùng Chrome, Edge hoặc Cốc Cốc (nhân Chromium 137), Firefox 129, Safari 17 hoặc phiên bản mới hơn. Windows 7 và 8.1 không cài được các phiên bản này."],
  useCommand: ["You can also run “{command}”.", "Cũng có thể chạy lệnh “{command}”."],
  noFingerprint: ["NOT CONFIRMED: the entered text is not a fingerprint", "CHƯA XÁC NHẬN: nội dung đã nhập không phải là mã vân tay"],
  noFingerprintDetail: [
    "Enter exactly one fingerprint. It has 64 digits (0–9 and A–F). Look for a missing digit, or a letter O instead of a zero.",
    "Hãy nhập đúng một mã vân tay gồm 64 ký tự (0–9 và A–F). Kiểm tra xem có thiếu ký tự hoặc gõ nhầm chữ O thay cho số 0 không."],
};

function element(tag, attributes, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) node.addEventListener(name.slice(2), value);
    else node.setAttribute(name, value);
  }
  for (const child of children.flat(Infinity)) if (child) node.append(child);
  return node;
}

/** Returns a file field that reports every selection, also one of the same files as before. */
function createFileField(id, onSelection) {
  const report = () => onSelection(field);
  const clear = () => {
    if (!field.files.length) return;
    field.value = "";
    report();
  };
  // A browser sends no change event if the paths are the same, but it may send a cancel event.
  const field = element("input", { id, type: "file", multiple: "", onclick: clear, onchange: report, oncancel: report });
  return field;
}

const pick = (pair) => pair[language === "vi" ? 1 : 0];
const isolate = (text) => element("bdi", {}, text);
const note = (...content) => element("small", {}, content);
const joinNodes = (nodes, separator) => nodes.map((node, i) => [i > 0 && separator, node]);
const fillTemplate = (template, values) =>
  template.split(/\{(\w+)\}/).map((part, i) => (i % 2 ? values[part] : part));
const say = (name, values = {}) => fillTemplate(pick(TEXTS[name] ?? SHARED_TEXTS[name]), values);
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
