"use strict";

// The script is loaded before the page is drawn, so that a chosen theme does not flash.
if (localStorage.theme) document.documentElement.dataset.theme = localStorage.theme;

// morph makes an element like its new version. It touches only what differs, so the focus, the
// selection, the scroll position and what a person has typed or opened all stay.
function morph(old, next) {
  if (old.isEqualNode(next)) return;
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.nodeValue = next.nodeValue;
    return;
  }
  const kept = (name) => name === "open" && old.nodeName === "DETAILS";
  for (const { name } of [...old.attributes]) {
    if (!next.hasAttribute(name) && !kept(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value && !kept(name)) old.setAttribute(name, value);
  }
  morphChildren(old, next);
}

// morphChildren pairs children by their ID, and the others by their order.
function morphChildren(old, next) {
  const key = (node) => node.getAttribute?.("id");
  const named = new Map();
  const unnamed = [];
  for (const child of old.childNodes) key(child) ? named.set(key(child), child) : unnamed.push(child);
  const wanted = [...next.childNodes].map((child) => {
    let match = named.get(key(child));
    if (!key(child)) {
      const i = unnamed.findIndex((node) => node.nodeName === child.nodeName);
      if (i >= 0) [match] = unnamed.splice(i, 1);
    }
    if (match?.nodeName !== child.nodeName) return child;
    named.delete(key(child));
    morph(match, child);
    return match;
  });
  const stays = new Set(wanted);
  for (const child of [...old.childNodes]) if (!stays.has(child)) child.remove();
  let at = old.firstChild;
  for (const child of wanted) child === at ? (at = at.nextSibling) : old.insertBefore(child, at);
}

// replacePage shows another document without a navigation, which would cancel one that has begun.
function replacePage(html) {
  const next = new DOMParser().parseFromString(html, "text/html");
  document.title = next.title;
  document.body = next.body;
}

// follow keeps the page's content current, unless it is paused or nobody can see it.
function follow(main) {
  const pause = document.getElementById("pause");
  const stale = document.getElementById("stale");
  const every = Number(main.dataset.refresh);
  let paused = false;
  let tag = "";
  let shown = new Date();

  pause.hidden = false;
  pause.addEventListener("click", () => {
    paused = !paused;
    pause.setAttribute("aria-pressed", paused);
    pause.textContent = paused ? "Resume" : "Pause";
  });

  async function refresh() {
    const answer = await fetch(location.href, {
      headers: { "Postroad-Refresh": "1", "If-None-Match": tag },
      signal: AbortSignal.timeout(20000),
    });
    if (answer.status === 401) return replacePage(await answer.text()); // it says why the session has ended
    if (answer.status !== 304) {
      if (!answer.ok) throw new Error(answer.statusText);
      const next = document.createElement("template");
      next.innerHTML = await answer.text();
      if (paused) return;
      tag = answer.headers.get("ETag");
      const focused = document.activeElement;
      morphChildren(main, next.content);
      if (focused !== document.activeElement && focused.isConnected) focused.focus({ preventScroll: true });
    }
    shown = new Date();
    stale.hidden = true;
  }

  async function tick() {
    const began = Date.now();
    try {
      if (!paused && !document.hidden) await refresh();
    } catch {
      stale.textContent = `The node does not answer. This page shows the state of ${shown.toLocaleTimeString()}, and keeps trying.`;
      stale.hidden = false;
    }
    if (main.isConnected) setTimeout(tick, Math.max(every - (Date.now() - began), every / 4));
  }
  setTimeout(tick, every);
}

addEventListener("DOMContentLoaded", () => {
  const main = document.querySelector("main[data-refresh]");
  if (main) follow(main);

  const theme = document.getElementById("theme");
  if (!theme) return;
  const root = document.documentElement;
  const other = () => {
    const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
    return (root.dataset.theme ?? system) === "dark" ? "light" : "dark";
  };
  const label = () => (theme.textContent = other() === "dark" ? "Dark" : "Light");
  theme.hidden = false;
  label();
  theme.addEventListener("click", () => {
    localStorage.theme = root.dataset.theme = other();
    label();
  });
});

// The key / leads to the page's search field, or else to the search for messages.
addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target.closest?.("input, textarea, select")) return;
  event.preventDefault();
  const field = document.querySelector("main input[type=search]");
  field ? field.focus() : location.assign("/find");
});
