/* A double click must not submit a form twice, for example to create two credentials. */
"use strict";

for (const form of document.querySelectorAll("form[data-once]")) {
  form.addEventListener("submit", (event) => {
    if (form.dataset.submitted) event.preventDefault();
    form.dataset.submitted = "yes";
  });
  window.addEventListener("pageshow", () => delete form.dataset.submitted);
}
