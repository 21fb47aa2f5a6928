/* Shows that a file is being prepared. The response with the file sets a cookie, because a page
   cannot otherwise see that a download has begun. The forms also work without this script. */
"use strict";

const READY_COOKIE = "axis-download";
const forms = document.querySelectorAll("form[data-download]");
let timer;

/* A page waits for one response at a time, so all buttons are disabled while it does. */
function showState(current, state) {
  clearInterval(timer);
  for (const form of forms) {
    const isPreparing = form === current && state === "preparing";
    const status = form.querySelector("[role=status]");
    const button = form.querySelector("[type=submit]");
    status.textContent = form === current ? status.dataset[state] : "";
    button.disabled = state === "preparing";
    button.setAttribute("aria-busy", String(isPreparing));
    form.querySelector("[data-cancel]").hidden = !isPreparing;
  }
}

for (const form of forms) {
  form.addEventListener("submit", () => {
    document.cookie = `${READY_COOKIE}=; Path=${form.dataset.download}; Max-Age=0`;
    form.closest("section").querySelector("[role=alert]")?.remove();
    showState(form, "preparing");
    timer = setInterval(() => {
      if (document.cookie.includes(`${READY_COOKIE}=${form.elements.file.value}`)) showState(form, "ready");
    }, 250);
  });
  form.querySelector("[data-cancel]").addEventListener("click", () => {
    window.stop();
    showState();
  });
}

/* The Back button can restore the page as it was while it waited. */
window.addEventListener("pageshow", () => showState());
