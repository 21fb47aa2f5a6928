/* Optional enhancements: "select all", the date slider, and forms that outlast their session.
   Pages work without them. */
"use strict";

// A browser cuts pasted text at maxlength without a word, so refuse the form instead.
for (const field of document.querySelectorAll("[maxlength]")) {
  const limit = field.maxLength;
  field.removeAttribute("maxlength");
  field.addEventListener("input", () => {
    const length = [...field.value].length;
    const text = document.documentElement.lang === "vi"
      ? `Ô này nhận tối đa ${limit} ký tự, nhưng đang có ${length} ký tự.`
      : `This field takes at most ${limit} characters, but has ${length}.`;
    field.setCustomValidity(length > limit ? text : "");
  });
}

// A browser joins pasted lines with spaces, after which the names in a column cannot be told apart.
for (const field of document.querySelectorAll(".filters input")) {
  field.addEventListener("paste", (event) => {
    const lines = event.clipboardData.getData("text").trim().split(/\s*[\r\n]\s*/);
    if (lines.length < 2 || field.selectionStart === null) return;
    event.preventDefault();
    field.setRangeText(lines.join("; "), field.selectionStart, field.selectionEnd, "end");
    field.dispatchEvent(new Event("input"));
  });
}

for (const all of document.querySelectorAll("input[data-marks]")) {
  const marked = () => [...all.form.elements[all.dataset.marks + ""].length === undefined
    ? [all.form.elements[all.dataset.marks]]
    : all.form.elements[all.dataset.marks]];
  all.addEventListener("change", () => {
    for (const one of marked()) one.checked = all.checked;
  });
}

for (const form of document.querySelectorAll("form[data-slider]")) {
  const list = form.querySelector("select");
  const slider = document.createElement("input");
  slider.type = "range";
  slider.min = "0";
  slider.max = String(list.options.length - 1);
  slider.value = String(list.selectedIndex);
  slider.setAttribute("aria-label", list.labels[0].firstChild.textContent.trim());
  const tell = () => slider.setAttribute("aria-valuetext", list.options[list.selectedIndex].text);
  slider.addEventListener("input", () => {
    list.selectedIndex = Number(slider.value);
    tell();
  });
  slider.addEventListener("change", () => form.requestSubmit());
  list.addEventListener("change", () => {
    slider.value = String(list.selectedIndex);
    tell();
  });
  tell();
  list.closest("label").after(slider);
}

// A form is submitted only with a live session. Otherwise the page keeps the input, hidden, until
// the same user has signed in again in another tab. Nothing is stored, and nothing is sent.
const signout = document.querySelector("form[data-session]");
const sessionNotice = document.createElement("div");

/* Returns false if the form must wait. The request is synchronous, because a submit event is. */
function renewSession() {
  const request = new XMLHttpRequest();
  request.open("GET", signout.dataset.session, false);
  request.send();
  if (request.status !== 200) return !document.querySelector("main.locked");
  const current = new DOMParser().parseFromString(request.responseText, "text/html").querySelector("form[data-session]");
  if (!current) return false;
  if (current.dataset.account !== signout.dataset.account) {
    tabs.onmessage = window.onfocus = null; // another check would abort this navigation
    document.querySelector("main").replaceChildren();
    location.replace(document.querySelector("a.site").href);
    return false;
  }
  for (const token of document.getElementsByName("form")) token.value = current.elements.form.value;
  return true;
}

function showSessionNotice(isLocked) {
  const [main, link] = [document.querySelector("main"), document.createElement("a")];
  const [expired, signIn, renewed] = document.documentElement.lang === "vi"
    ? ["Phiên làm việc đã hết hạn nên biểu mẫu chưa được gửi. Nội dung đã nhập, trừ mật khẩu và khóa bí mật, được giữ trong thẻ này. ", "Đăng nhập lại trong thẻ mới", "Bạn đã đăng nhập lại. Hãy kiểm tra nội dung rồi gửi lại biểu mẫu."]
    : ["Your session has expired, so the form was not sent. This tab keeps your input, except passwords and secrets. ", "Sign in again in a new tab", "You are signed in again. Check your input and submit the form again."];
  Object.assign(link, { href: signout.dataset.session, target: "_blank", textContent: signIn });
  Object.assign(sessionNotice, { className: `notice session ${isLocked ? "wait" : "good"}`, role: "alert", tabIndex: -1 });
  sessionNotice.replaceChildren(...(isLocked ? [expired, link] : [renewed]));
  main.classList.toggle("locked", isLocked);
  main.prepend(sessionNotice);
  sessionNotice.focus();
}

document.addEventListener("submit", (event) => {
  if (!signout || event.target === signout || event.target.method !== "post" || renewSession()) return;
  event.preventDefault();
  event.stopPropagation();
  for (const secret of document.querySelectorAll("input[type=password], input[data-secret]")) secret.value = secret.defaultValue = "";
  document.querySelector("form:has([data-secret]) [value=confirm]")?.remove();
  showSessionNotice(true);
}, true);

// Every page announces itself, so that a waiting tab learns of a sign-in.
const tabs = new BroadcastChannel("axis-console");
tabs.onmessage = window.onfocus = () => {
  if (document.querySelector("main.locked") && renewSession()) showSessionNotice(false);
};
if (signout) tabs.postMessage("signed in");
