// Keeps a page up to date: it fetches the same address again, and patches what has changed.
// Every page works without this file.
"use strict";

const REFRESH_MS_MIN = 500;
const ANSWER_MS_MAX = 15000;
const DOUBLE_CLICK_MS = 1000;
const byId = (id) => document.getElementById(id);
let timer, events, lastFetch = 0, isFetching = false, hasNews = false, isPaused = false, lastSubmit = 0;

// Rewrites times in the reader's zone.
function localize(root) {
  const pad = (number, length = 2) => String(number).padStart(length, "0");
  const day = (date) => `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())}`;
  for (const time of root.querySelectorAll("time[data-shows]")) {
    const date = new Date(time.dateTime), shows = time.dataset.shows;
    if (isNaN(date)) continue;
    const clock = [date.getHours(), date.getMinutes(), date.getSeconds()].map((it) => pad(it)).join(":");
    const hasDay = shows === "full" || (shows === "recent" && day(date) !== day(new Date()));
    const fraction = shows === "exact" ? `.${pad(date.getMilliseconds(), 3)}` : "";
    time.textContent = (hasDay ? `${day(date)} ` : "") + clock + fraction;
  }
  const zone = root.querySelector("#zone");
  if (zone) zone.textContent = `, ${Intl.DateTimeFormat().resolvedOptions().timeZone}`;
}

// Makes `old` like `fresh`. Forms and details stay as the reader has left them.
function patch(old, fresh) {
  if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh);
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return;
  }
  if (old.nodeName === "DETAILS") fresh.open = old.open;
  if (old.nodeName === "FORM" || old.id === "pause" || old.isEqualNode(fresh)) return;
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const olds = [...old.childNodes], freshes = [...fresh.childNodes];
  freshes.forEach((child, at) => (olds[at] ? patch(olds[at], child) : old.append(child)));
  olds.slice(freshes.length).forEach((child) => child.remove());
}

// A row must not become another one while it is being selected, or has the keyboard's focus.
function isInUse() {
  return !getSelection().isCollapsed || document.querySelector("td :focus-visible") !== null;
}

async function refresh() {
  if (isInUse()) return schedule(Date.now() + REFRESH_MS_MIN);
  [isFetching, hasNews, lastFetch] = [true, false, Date.now()];
  try {
    const reply = await fetch(location.href, { signal: AbortSignal.timeout(ANSWER_MS_MAX) });
    if (reply.status === 429 || reply.status >= 500) throw new Error(reply.statusText);
    // The session has ended, or this page was an error and is none now.
    if (reply.redirected || !byId("stale")) return location.reload();
    const page = new DOMParser().parseFromString(await reply.text(), "text/html");
    localize(page);
    document.title = page.title;
    patch(document.body, page.body);
  } catch {
    const [stale, time] = [byId("stale"), document.querySelector("footer time")];
    const text = `No answer just now. This page is as of ${time?.textContent}, and tries again.`;
    if (stale && stale.textContent !== text) stale.textContent = text;
  } finally {
    isFetching = false;
    follow();
  }
}

function schedule(at) {
  clearTimeout(timer);
  timer = setTimeout(refresh, at - Date.now());
}

// Plans the next fetch, and listens to the API's events. A hidden page does neither.
function follow() {
  const { refresh: interval, events: source } = document.body.dataset;
  const isLive = interval && !isPaused && !document.hidden;
  if (byId("pause")) byId("pause").hidden = !interval;
  if (!isLive || events?.readyState === EventSource.CLOSED) {
    events?.close();
    events = undefined;
  }
  if (!isLive) return clearTimeout(timer);
  if (isFetching) return;
  if (source && !events && !hasNews) {
    events = new EventSource(source);
    // A payment may have come since the page was made.
    events.onopen = hear;
    // One event says enough, and a busy merchant has thousands each second.
    events.onmessage = (event) => (event.target.close(), hear());
  }
  schedule(lastFetch + (hasNews ? REFRESH_MS_MIN : Number(interval)));
}

function hear() {
  hasNews = true;
  follow();
}

// `tributary demo` prints addresses with the key after a #, which no browser sends.
function takeKey() {
  const key = location.hash.match(/^#key=(\w+)$/)?.[1];
  if (!key) return;
  const here = location.pathname + location.search;
  history.replaceState(null, "", here);
  if (!byId("key")) return location.replace(`/app/sign-in?next=${encodeURIComponent(here)}#key=${key}`);
  byId("key").value = key;
  byId("name").form.hidden = true;
  byId("key").focus();
}

document.addEventListener("click", async ({ target }) => {
  if (target.id === "print") print();
  if (target.id === "pause") {
    isPaused = !isPaused;
    target.textContent = isPaused ? "Resume updates" : "Pause updates";
    follow();
  }
  if (target.dataset?.copy) {
    await navigator.clipboard.writeText(target.dataset.copy);
    target.textContent = "Copied";
  }
});

// A second click would change nothing, but it would stand in the log of acts.
document.addEventListener("submit", (event) => {
  if (event.target.method !== "post") return;
  if (Date.now() - lastSubmit < DOUBLE_CLICK_MS) event.preventDefault();
  else lastSubmit = Date.now();
});

document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target.matches("input, select")) return;
  event.preventDefault();
  byId("search")?.focus();
});

document.addEventListener("visibilitychange", follow);
addEventListener("hashchange", takeKey);
document.documentElement.classList.add("scripted");
const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
for (const zone of [`time_zone=${timeZone}`, `zone=${-new Date().getTimezoneOffset()}`]) {
  hasNews ||= !document.cookie.split("; ").includes(zone);
  document.cookie = `${zone}; Path=/app; Max-Age=31536000; SameSite=Lax`;
}
// On a phone, menus scroll sideways.
for (const link of document.querySelectorAll("nav > [aria-current]")) {
  link.parentNode.scrollLeft = link.offsetLeft - (innerWidth - link.offsetWidth) / 2;
}
lastFetch = Date.now();
takeKey();
localize(document);
follow();
