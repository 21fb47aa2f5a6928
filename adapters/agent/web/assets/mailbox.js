/* Keeps the regions marked with data-live current, and announces urgent documents. */
"use strict";

const REFRESH_MS = 4000;
// The pages are under a secret path. Only this port can read its storage.
const root = document.querySelector("meta[name=mailbox-root]")?.content;
const knownRoot = localStorage.getItem("root");
if (root) localStorage.setItem("root", root);
else if (root === undefined && knownRoot && !location.pathname.startsWith("/s/")) {
  location.replace(knownRoot + (location.pathname === "/open" ? "/" : location.pathname + location.search));
}
const notices = document.getElementById("notices");
const title = document.title;
// A page that answered a form, or has no live region of its own, only asks for the notices.
const isLivePage = notices?.dataset.refreshable === "yes"
  && document.querySelector("main [data-live]:not(#notices)") !== null;

function replaceRegion(region, fresh) {
  const details = fresh.querySelectorAll("details");
  region.querySelectorAll("details").forEach((each, index) => details[index]?.toggleAttribute("open", each.open));
  if (region.isEqualNode(fresh) || region.matches(":has(:is(input, select, textarea):focus, input:checked)")) return;
  const focused = region.contains(document.activeElement) && document.activeElement.getAttribute("href");
  region.replaceChildren(...fresh.childNodes);
  if (focused) region.querySelector(`[href="${CSS.escape(focused)}"]`)?.focus({ preventScroll: true });
}

async function refresh() {
  const response = await fetch(isLivePage ? location.href : `${root}/status`).catch(() => null);
  document.getElementById("agent-away").hidden = response !== null && response.status !== 401;
  if (!response?.ok) return;
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  for (const region of document.querySelectorAll("[data-live]")) {
    const fresh = page.getElementById(region.id);
    if (isLivePage && (response.redirected || fresh === null)) return location.replace(response.url);
    if (fresh === null) continue;
    if (region === notices) fresh.dataset.refreshable = notices.dataset.refreshable;
    replaceRegion(region, fresh);
  }
  announce();
}

function announce() {
  const unread = document.getElementById("unread")?.textContent.trim();
  document.title = unread ? `(${unread}) ${title}` : title;
  if (window.Notification?.permission !== "granted") return;
  const announced = JSON.parse(localStorage.getItem("announced") ?? "[]");
  for (const line of document.querySelectorAll("[data-urgent]")) {
    const id = line.dataset.urgent;
    if (announced.includes(id)) continue;
    announced.push(id);
    const notification = new Notification(line.textContent, { tag: id, requireInteraction: true });
    notification.addEventListener("click", () => window.open(`${root}/incoming/${id}`));
  }
  localStorage.setItem("announced", JSON.stringify(announced.slice(-100)));
}

// Reading or registering a document moves it, so each tab keeps the order in which it was listed.
// A new tab starts with the list that was used last.
for (const kind of ["click", "auxclick", "contextmenu"]) {
  document.addEventListener(kind, () => {
    const { list, order } = document.querySelector("[data-order]")?.dataset ?? {};
    for (const storage of list ? [sessionStorage, localStorage] : []) storage.setItem(list, `${location.search} ${order}`);
  });
}
const neighbours = document.getElementById("neighbours");
if (neighbours) {
  const { list, id } = neighbours.dataset;
  sessionStorage.setItem(list, sessionStorage.getItem(list) ?? localStorage.getItem(list) ?? "");
  const [query, ...ids] = sessionStorage.getItem(list).split(" ");
  const [back, previous, next] = neighbours.children;
  back.search = ids.includes(id) ? query : "";
  for (const [link, step] of [[previous, -1], [next, 1]]) {
    const other = ids.includes(id) && ids[ids.indexOf(id) + step];
    if (other) Object.assign(link, { href: `${root}${list}/${other}`, hidden: false });
  }
}

const notify = document.getElementById("notify");
if (notify && window.Notification?.permission === "default") {
  notify.hidden = false;
  notify.addEventListener("click", async () => {
    notify.hidden = await Notification.requestPermission() !== "default";
  });
}

// Signing a large document takes a while. The agent ignores a second click in any case.
document.addEventListener("submit", (event) => {
  if (event.target.method === "post" && !("download" in event.target.dataset)) event.submitter?.setAttribute("aria-busy", "true");
});
window.addEventListener("pageshow", () => {
  for (const button of document.querySelectorAll("[aria-busy]")) button.removeAttribute("aria-busy");
});

if (notices) {
  const schedule = () => setTimeout(() => refresh().finally(schedule), REFRESH_MS);
  announce();
  schedule();
}
