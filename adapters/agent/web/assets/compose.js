/* The compose form: the recipient search, and attachments that are uploaded as they are added. */
"use strict";

const form = document.getElementById("compose");
const draftUrl = form.getAttribute("action");
const formToken = form.elements.form.value;
const search = document.getElementById("recipient-search");
const choices = document.getElementById("choices");
const chosen = document.getElementById("chosen");
const drop = document.getElementById("drop");
const files = document.getElementById("files");
const uploads = document.getElementById("uploads");
const preview = document.getElementById("preview");

// The agent escapes all values in the fragments that it returns.
const parse = (html) => new DOMParser().parseFromString(html, "text/html").body;

// The address names the draft, so that Back and reloading return to it.
history.replaceState(null, "", draftUrl + location.search);
const saved = document.getElementById("saved");
let saving = null;
let isChanged = false;
let isUnsaved = false;
// The correction of a registered document is saved only by its button.
const registered = document.getElementById("registered");

async function postDraft() {
  isChanged = false;
  const body = new URLSearchParams(new FormData(form));
  // With keepalive, which allows only a small body, the request outlives the page.
  const options = { method: "POST", body, keepalive: String(body).length < 30000 };
  const response = await fetch(`${draftUrl}/save`, options).catch(() => null);
  const error = response && !response.ok && parse(await response.text()).querySelector("#error");
  isUnsaved = !response?.ok;
  saved.className = response?.ok ? "" : "notice bad";
  saved.replaceChildren(...error ? error.childNodes : [response?.ok ? saved.dataset.saved : saved.dataset.failed]);
}

function saveDraft() {
  if (registered) return;
  isChanged = true;
  saving ??= (async () => {
    while (isChanged) await postDraft();
    saving = null;
  })();
}

let isSubmitted = false;
form.addEventListener("input", (event) => {
  if (!event.target.name) return;
  isUnsaved ||= Boolean(registered);
  saveDraft();
});
form.addEventListener("submit", (event) => {
  isSubmitted = true;
  if (!saving) return;
  event.preventDefault();
  saving.then(() => form.submit());
});
window.addEventListener("beforeunload", (event) => {
  if (waiting > 0 || (isUnsaved && !isSubmitted)) event.preventDefault();
  if (isChanged) postDraft();
});

form.elements.sign.addEventListener("input", async ({ target }) => {
  const [sign, option] = [target.value, form.elements.type_name.options[0]];
  const response = await fetch(`${root}/type?${new URLSearchParams({ sign })}`).catch(() => null);
  const name = response?.ok && await response.text();
  if (name && sign === target.value) option.text = option.dataset.text.replace("%s", name);
});

function saveRecipients() {
  const codes = [...chosen.children].map((item) => item.dataset.code);
  form.elements.recipients.value = codes.join(" ");
  search.setCustomValidity(codes.length ? "" : search.dataset.missing);
}

search.addEventListener("input", async () => {
  const text = search.value.trim();
  const html = text ? await (await fetch(`${root}/recipients?q=${encodeURIComponent(text)}`)).text() : "";
  const page = parse(html);
  if (text === search.value.trim()) choices.replaceChildren(...page.querySelectorAll("#error, body > ul, body > p"));
});
search.addEventListener("paste", (event) => {
  const lines = event.clipboardData.getData("text").trim().split(/\s*[\r\n]\s*/);
  if (lines.length < 2) return;
  event.preventDefault();
  search.value = lines.join("; ");
  search.dispatchEvent(new Event("input"));
});
search.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" && event.key !== "ArrowDown") return;
  event.preventDefault();
  choices.querySelector("button")?.focus();
});
choices.addEventListener("keydown", (event) => {
  const side = { ArrowDown: "nextElementSibling", ArrowUp: "previousElementSibling" }[event.key];
  if (!side) return;
  event.preventDefault();
  (event.target.parentElement[side]?.firstElementChild ?? search).focus();
});
choices.addEventListener("click", (event) => {
  const choice = event.target.closest("button");
  if (!choice) return;
  if (![...chosen.children].some((item) => item.dataset.code === choice.dataset.code)) {
    const [item, name, remove] = ["li", "span", "button"].map((tag) => document.createElement(tag));
    item.dataset.code = choice.dataset.code;
    name.append(...choice.childNodes);
    Object.assign(remove, { type: "button", className: "plain", textContent: chosen.dataset.remove });
    item.append(name, remove);
    chosen.append(item);
  }
  choice.parentElement.remove();
  if (!/[;,]/.test(search.value) || !choices.querySelector("button, p")) {
    choices.replaceChildren();
    search.value = "";
  }
  search.focus();
  saveRecipients();
  saveDraft();
});
chosen.addEventListener("click", (event) => {
  event.target.closest("button")?.parentElement.remove();
  saveRecipients();
  saveDraft();
});
saveRecipients();

/** Post to the draft, and show its new list of files, or the error in `line`. */
function changeFiles(path, body, line) {
  return new Promise((resolve) => {
    const request = new XMLHttpRequest();
    request.open("POST", draftUrl + path);
    request.setRequestHeader("X-Form-Token", formToken);
    request.upload.addEventListener("progress", (event) => {
      line.querySelector("progress")?.setAttribute("value", event.loaded / event.total);
    });
    request.addEventListener("loadend", () => {
      const page = parse(request.responseText);
      if (request.status === 200) {
        files.replaceChildren(...page.childNodes);
        line.remove();
        saveDraft();
      } else {
        line.className = "notice bad";
        line.replaceChildren(...page.querySelector("#error")?.childNodes ?? [`${line.textContent} ${drop.dataset.failed}`]);
        uploads.append(line);
      }
      resolve();
    });
    request.send(body);
  });
}

// Files are sent one at a time, so that they keep their order.
let queue = Promise.resolve();
let waiting = 0;

function attach(list) {
  for (const line of uploads.querySelectorAll(".notice")) line.remove();
  for (const file of list) {
    const line = document.createElement("div");
    if (file.size > Number(drop.dataset.maxBytes)) {
      Object.assign(line, { className: "notice bad", textContent: `${file.name}: ${drop.dataset.tooLarge}` });
      uploads.append(line);
      continue;
    }
    const bar = document.createElement("progress");
    bar.setAttribute("aria-label", file.name);
    line.append(file.name, bar);
    uploads.append(line);
    preview.disabled = ++waiting > 0;
    queue = queue
      .then(() => changeFiles(`/files?name=${encodeURIComponent(file.name)}`, file, line))
      .then(() => { preview.disabled = --waiting > 0; });
  }
}

document.getElementById("file-input").addEventListener("change", (event) => {
  attach([...event.target.files]);
  event.target.value = "";
});
files.addEventListener("click", (event) => {
  const button = event.target.closest("button");
  const name = button?.parentElement.dataset.name;
  if (registered && button?.dataset.action === "remove" && !confirm(`${registered.dataset.remove} ${name}`)) return;
  if (name) changeFiles(`/files/${button.dataset.action}`, new URLSearchParams({ form: formToken, name }), document.createElement("div"));
});
// A file that is dropped beside the area would otherwise replace the page.
for (const kind of ["dragover", "dragleave", "drop"]) {
  document.addEventListener(kind, (event) => {
    if (!event.dataTransfer.types.includes("Files")) return;
    event.preventDefault();
    drop.classList.toggle("over", kind === "dragover");
    if (kind === "drop") attach([...event.dataTransfer.files]);
  });
}
