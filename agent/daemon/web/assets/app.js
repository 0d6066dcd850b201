/* Keeps the page fresh. The agent sends the view anew when it has changed, and a word every few
 * seconds in between; what differs is put in its place. Without this script the page is complete, but
 * stands still. */
"use strict";
(() => {
  const SILENT_MS = 8000; // an agent that says nothing for so long is dead
  const REOPEN_MS = 5000; // then another stream is tried so often
  const POLL_MS = 6000; // where all streams are taken, the page is fetched so often
  const RESEND_MS = 5000;
  const EARLY_MS = 1000; // most actions have a result within this time,
  const EARLY_POLL_MS = 50; // during which their view is fetched with this pause
  const $ = (id) => document.getElementById(id);
  // A view that depends on its reader has no stream. It says how often it is to be fetched; 0: never.
  const pollMs = () => Number($("page").dataset.poll);
  const isPolled = !Number.isNaN(pollMs());
  let stream = null;
  let opened = 0;
  let polled = isPolled ? performance.now() : 0;
  let asked = 0; // when the fetch began that has no answer yet
  let heard = performance.now();
  let lost = false;

  /* ---- times ---- */

  // The same words as html_time of the server.
  function ago(seconds) {
    let size = Math.abs(seconds), unit = "s";
    if (size >= 172800) { size = Math.floor(size / 86400); unit = "days"; }
    else if (size >= 3600) { size = Math.floor(size / 3600); unit = "h"; }
    else if (size >= (seconds < 0 ? 120 : 60)) { size = Math.floor(size / 60); unit = "min"; }
    if (seconds === 0) return "now";
    return seconds < 0 ? `in ${size} ${unit}` : `${size} ${unit} ago`;
  }

  function tell(element, text) {
    if (element.textContent !== text) element.textContent = text;
  }

  // The agent's clock counts, not the browser's: "now" is what it said, and what has passed since.
  let said = { now: 0, at: heard };
  function tick() {
    const age = $("age");
    if (!age) return;
    const now = said.now + Math.floor((performance.now() - said.at) / 1000);
    const silent = Math.floor((performance.now() - heard) / 1000);
    for (const time of document.querySelectorAll("#page time"))
      tell(time, ago(now - Math.floor(Date.parse(time.dateTime) / 1000)));
    age.hidden = pollMs() === 0;
    age.className = lost ? "age stale" : "age live";
    tell(age, lost ? `${silent} s old` : "live");
  }

  // The green headline of an agent that is dead would be believed: all turns grey, the title too, until
  // it speaks again. Another node's page may know more.
  function setLost(now) {
    const note = $("lost");
    if (lost === now || !note) return;
    lost = now;
    document.documentElement.classList.toggle("dead", lost);
    note.hidden = !lost;
    note.replaceChildren();
    if (!lost) return;
    document.title = `No answer from ${location.host}`;
    const text = document.createElement("p");
    text.textContent = `${document.querySelector(".seen b").textContent} is not responding. This page is outdated.`;
    note.append(text);
    const others = $("others")?.cloneNode(true);
    if (others) { others.removeAttribute("id"); note.append(others); }
  }

  /* ---- the page as it is becomes the page as it should be ---- */

  function copyAttributes(have, want) {
    for (const { name } of [...have.attributes])
      if (!want.hasAttribute(name)) have.removeAttribute(name);
    for (const { name, value } of want.attributes)
      if (have.getAttribute(name) !== value) have.setAttribute(name, value);
  }

  // What changed in a row or an entry glows once; numbers that always move do not.
  function glow(node) {
    const element = node.nodeType === Node.ELEMENT_NODE ? node : node.parentElement;
    if (element && !element.closest("time, [data-calm]"))
      element.closest("[data-key]")?.classList.add("changed");
  }

  function morph(have, want) {
    if (have.nodeType !== want.nodeType || have.nodeName !== want.nodeName) {
      const fresh = document.importNode(want, true);
      have.replaceWith(fresh);
      glow(fresh);
    } else if (have.nodeType === Node.TEXT_NODE) {
      if (have.data === want.data) return;
      have.data = want.data;
      glow(have);
    } else if (have.nodeType === Node.ELEMENT_NODE && !have.hasAttribute("data-own")) {
      copyAttributes(have, want);
      morphChildren(have, want);
    }
  }

  function morphChildren(have, want) {
    const keyed = new Map();
    const stays = new Set([...want.children].map((child) => child.dataset.key));
    for (const child of [...have.children]) // first, for what is moved loses the focus
      if (!child.dataset.key) continue;
      else if (stays.has(child.dataset.key)) keyed.set(child.dataset.key, child);
      else child.remove();
    let at = have.firstChild;
    for (const wanted of [...want.childNodes]) {
      const key = wanted.dataset?.key;
      const known = key ? keyed.get(key) : at && !at.dataset?.key ? at : null;
      if (!known) {
        const fresh = document.importNode(wanted, true);
        have.insertBefore(fresh, at);
        glow(fresh);
        continue;
      }
      if (known === at) at = at.nextSibling;
      else have.insertBefore(known, at);
      keyed.delete(key);
      morph(known, wanted);
    }
    while (at) {
      const next = at.nextSibling;
      at.remove();
      at = next;
    }
  }

  // A second tap on a slow connection must not run the command twice.
  let sent = -Infinity;
  function sendOnce(event) {
    if (event.target.method !== "post") return;
    if (performance.now() - sent < RESEND_MS) event.preventDefault();
    else sent = performance.now();
  }

  // Shows the answer to a form that this script has sent. @url is where it has led, if anywhere.
  function showAnswer(html, type, url) {
    if (!type?.startsWith("text/html")) return setLost(true);
    history.pushState(null, "", url || "#refused");
    hasOwnHistory = true;
    $("page").replaceChildren();
    show(html);
    scrollTo(0, 0);
    sent = -Infinity;
  }

  // No Pi keeps the .env of a refused file. So its form is sent without leaving this page, whose
  // memory has the text for the next form.
  let pastedEnv = "", hasOwnHistory = false;
  async function sendWithEnv(event) {
    const form = event.target, env = form.elements.env?.value;
    if (event.defaultPrevented || !env) return;
    event.preventDefault();
    try {
      const answer = await fetch(form.getAttribute("action"),
        { method: "POST", body: new URLSearchParams(new FormData(form)) });
      pastedEnv = env;
      showAnswer(await answer.text(), answer.headers.get("Content-Type"), answer.redirected && answer.url);
    } catch { setLost(true); }
  }

  function suggestPath({ target: input }) {
    if (input.type === "file" && input.files[0]) input.form.elements.path.value ||= `~/${input.files[0].name}`;
  }

  // The file is the body, and the other fields travel in a header. fetch reports no progress.
  function sendFile(event) {
    const form = event.target, file = form.querySelector("[type=file]")?.files[0];
    if (event.defaultPrevented || !file) return;
    event.preventDefault();
    const fields = new URLSearchParams(new FormData(form)), request = new XMLHttpRequest();
    const button = form.querySelector("button");
    fields.set("size", file.size);
    button.disabled = true;
    request.upload.onprogress = ({ loaded, total }) => {
      button.textContent = `${Math.floor(100 * loaded / (total || 1))} % sent. Keep this page open.`;
    };
    request.onerror = () => {
      button.disabled = false;
      button.textContent = "The connection broke off. Upload it again";
    };
    request.onload = () => showAnswer(request.responseText, request.getResponseHeader("Content-Type"),
      request.status === 200 && request.responseURL);
    request.open("POST", "/upload");
    request.setRequestHeader("Covey-Form", fields);
    request.send(file);
  }

  // navigator.clipboard exists only with HTTPS.
  function copyCommand(event) {
    const command = event.target.closest(".command");
    if (!command) return;
    getSelection().selectAllChildren(command);
    if (document.execCommand("copy")) command.classList.add("copied");
    setTimeout(() => command.classList.remove("copied"), 2000);
  }

  function show(html) {
    const fresh = new DOMParser().parseFromString(html, "text/html");
    if (Boolean($("age")) !== Boolean(fresh.getElementById("age"))) {
      location.reload(); // the node entered a flock: another page
      return;
    }
    said = { now: Number(fresh.getElementById("age")?.dataset.now ?? 0), at: performance.now() };
    hear();
    document.title = fresh.title;
    morphChildren(document.querySelector(".seen"), fresh.querySelector(".seen")); // after a failover
    copyAttributes($("page"), fresh.getElementById("page"));
    morphChildren($("page"), fresh.getElementById("page"));
    morphChildren(document.querySelector("footer"), fresh.querySelector("footer"));
    if (pastedEnv) for (const field of document.getElementsByName("env")) field.value ||= pastedEnv;
    tick();
  }

  function hear() {
    heard = performance.now();
    setLost(false);
  }

  /* ---- the stream: closed while nobody looks, for a browser has few connections to give ---- */

  function close() {
    stream?.close();
    stream = null;
  }

  function open() {
    close();
    opened = performance.now();
    stream = new EventSource(`/live?view=${encodeURIComponent(location.pathname)}`);
    stream.addEventListener("page", (event) => show(event.data));
    stream.addEventListener("beat", () => { if (lost) open(); else hear(); });
  }

  async function poll() {
    polled = asked = performance.now();
    try {
      const address = location.href;
      const answer = await fetch(location.pathname + location.search,
        { cache: "no-store", signal: AbortSignal.timeout(SILENT_MS) });
      const html = await answer.text();
      if (address !== location.href) polled = 0; // the page has moved on meanwhile
      else if (answer.ok) show(html);
      else if ([403, 404].includes(answer.status)) location.reload(); // it is gone, or the device has ended
    } catch { /* its silence counts */ }
    asked = 0;
  }

  async function pollEarly(until) {
    while (performance.now() < until && $("state")?.dataset.state === "busy") {
      await new Promise((resolve) => setTimeout(resolve, EARLY_POLL_MS));
      if (!asked) await poll();
    }
  }

  function watch() {
    const now = performance.now();
    if (document.hidden) return;
    if (pollMs() === 0) return tick();
    if (now - heard > SILENT_MS) setLost(true);
    const refused = stream?.readyState === EventSource.CLOSED;
    if (isPolled && !asked && now - polled > pollMs()) poll();
    if (!isPolled && (!stream || ((refused || lost) && now - opened > REOPEN_MS))) open();
    if (refused && now - polled > POLL_MS) poll();
    tick();
  }

  document.addEventListener("change", suggestPath);
  document.addEventListener("submit", sendOnce);
  document.addEventListener("submit", sendWithEnv);
  document.addEventListener("submit", sendFile);
  addEventListener("popstate", () => { if (hasOwnHistory) location.reload(); });
  document.addEventListener("click", copyCommand);
  if (location.pathname === "/log")
      return; // log.js keeps that page fresh
  document.addEventListener("visibilitychange", () => {
    if (document.hidden) close();
    else { heard = performance.now(); watch(); }
  });
  addEventListener("pagehide", close);
  addEventListener("pageshow", (event) => { if (event.persisted) { sent = -Infinity; watch(); } });
  document.addEventListener("animationend", (event) => event.target.classList?.remove("changed"));
  said.now = Number($("age")?.dataset.now ?? 0);
  setInterval(watch, 500);
  watch();
  pollEarly(performance.now() + EARLY_MS);
})();
