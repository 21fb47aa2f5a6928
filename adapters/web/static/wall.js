/* Refreshes the wall display. If the axis does not respond, the old data stays, with a warning. */
"use strict";

const seconds = Number(document.querySelector("[data-renew]").dataset.renew);
let since = null;

async function renew() {
  try {
    const answer = await fetch(location.href, { headers: { accept: "text/html" } });
    if (answer.redirected) return location.assign(answer.url); // the session has expired
    if (!answer.ok) throw new Error(answer.status);
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    for (const chart of Object.values(Chart.instances)) chart.destroy();
    document.querySelector("main").replaceWith(page.querySelector("main"));
    since = null;
    drawPlots();
  } catch {
    since ??= new Date();
    const warning = document.querySelector(".stale");
    const time = since.toLocaleTimeString("vi-VN", { timeZone: "Asia/Ho_Chi_Minh", timeStyle: "short" });
    warning.textContent = `${document.querySelector("[data-stale]").dataset.stale} ${time}`;
    warning.hidden = false;
  }
}

setInterval(renew, seconds * 1000);
