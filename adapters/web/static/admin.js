/* The administration forms. They also work without this script. */
"use strict";

// Offer the matches for the typed text as buttons. A datalist would hide those with diacritics.
for (const input of document.querySelectorAll("input[data-lookup]")) {
  const box = document.getElementById(`suggestions-${input.name}`);
  let timer;

  const offer = (kept, [value, label]) => {
    const button = document.createElement("button");
    button.type = "button";
    button.textContent = `${value} – ${label}`;
    button.addEventListener("click", () => {
      input.value = "list" in input.dataset ? `${kept} ${value}, `.trimStart() : value;
      box.replaceChildren();
      input.focus();
    });
    return button;
  };
  const suggest = async () => {
    const typed = input.value;
    const kept = "list" in input.dataset ? typed.slice(0, typed.lastIndexOf(",") + 1) : "";
    const text = typed.slice(kept.length).trim();
    const url = new URL(input.dataset.lookup, location.href);
    url.searchParams.set("q", text);
    const response = text.length < 2 ? null : await fetch(url).catch(() => null);
    const matches = response?.ok && !response.redirected ? await response.json() : [];
    if (input.value === typed) box.replaceChildren(...matches.map((match) => offer(kept, match)));
  };
  input.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(suggest, 250);
  });
}

// A double click must not submit a form twice, for example to create two credentials.
for (const form of document.querySelectorAll("form[data-once]")) {
  form.addEventListener("submit", (event) => {
    if (form.dataset.submitted) event.preventDefault();
    form.dataset.submitted = "yes";
  });
  window.addEventListener("pageshow", () => delete form.dataset.submitted);
}

// A recipient that was edited after the preview is previewed again instead of being ignored.
document.querySelector("#target ~ form #confirm")?.addEventListener("click", (event) => {
  const [target, fields] = [document.getElementById("target"), event.target.form.elements];
  if (target.elements.to.value.trim() === fields.to.value) return;
  event.preventDefault();
  target.elements.why.value = fields.why.value;
  target.requestSubmit();
});
