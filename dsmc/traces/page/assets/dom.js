// DOM helpers. The scripts of the page are joined into one module (see document.py).
// Text enters the page only through append(), so it is never parsed as markup. The diagram is the
// exception: an SVG document in which Python has escaped all text.

const $ = (selector) => document.querySelector(selector);

/** Replaces the children of an element. Arrays are flattened; null and false are skipped. */
function fill(element, ...children) {
  element.replaceChildren();
  for (const child of children.flat(Infinity)) {
    if (child != null && child !== false) element.append(child);
  }
  return element;
}

/** Sets the attributes and children of an element. An attribute that is a function is an event handler. */
function configure(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element[name] = value;
    else if (value != null) element.setAttribute(name, value);
  }
  return fill(element, children);
}

const html = (tag, attributes = {}, ...children) => configure(document.createElement(tag), attributes, children);
const svg = (tag, attributes = {}, ...children) =>
  configure(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
const classes = (...names) => names.filter(Boolean).join(" ");
const muted = (...children) => html("span", { class: "muted" }, children);
const clamp = (value, low, high) => Math.max(low, Math.min(high, value));

/** Turns the `quoted` parts of a text into code. */
const markCode = (text) => text.split("`").map((part, n) => (n % 2 ? html("code", {}, part) : part));
const sentence = (text, style) => html("p", { class: style }, markCode(text));

const parseSvg = (markup) => new DOMParser().parseFromString(markup, "image/svg+xml").documentElement;
const encodeSvg = (markup) => `data:image/svg+xml,${encodeURIComponent(markup)}`;

/** Shows a text in one of the bars below the header. An empty text hides the bar. */
function setMessage(selector, text = "") {
  fill($(selector), text);
  $(selector).hidden = !text;
}

/** Sets the title of the browser's tab. */
function nameTab(...parts) {
  document.title = [...parts, "dsmc"].filter(Boolean).join(" · ");
}

function renderTable(head, rows) {
  const titles = head.map((title) => html("th", {}, title));
  return html("table", {}, html("tr", {}, titles), rows);
}

/** Scrolls a container just far enough to show an element. If that is too large, its start is shown. */
function reveal(container, element, { margin, sideways = false }) {
  if (!element) return;
  const outer = container.getBoundingClientRect();
  const inner = element.getBoundingClientRect();
  const [start, end] = sideways ? ["left", "right"] : ["top", "bottom"];
  // These are distances to scroll forwards. The second is negative if the start is out of view.
  const toShowEnd = Math.max(0, inner[end] + margin - outer[end]);
  const toAlignStart = inner[start] - margin - outer[start];
  container.scrollBy({ [start]: Math.min(toShowEnd, toAlignStart) });
}

async function copyText(button, text) {
  button.dataset.label ??= button.textContent;
  try {
    await navigator.clipboard.writeText(text);
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = button.dataset.label), 1200);
  } catch {
    prompt("Copy this:", text);
  }
}

/** Returns the parameters after the `#` of a URL, by default the page's, such as `{ trace: "0", step: "4" }`. */
const readAddress = (hash = location.hash) => Object.fromEntries(new URLSearchParams(hash.slice(1)));

function makeAddress(parameters) {
  const present = Object.entries(parameters).filter(([, value]) => value != null && value !== "");
  return `#${new URLSearchParams(present)}`;
}

/** Returns what `store` has kept for this page in the browser's tab, or null. */
function loadStored(name) {
  try {
    return JSON.parse(sessionStorage.getItem(`dsmc ${name} ${location.pathname}`));
  } catch {
    return null; // a sandboxed page has no storage
  }
}

/** Keeps a value across reloads. */
function store(name, value) {
  try {
    sessionStorage.setItem(`dsmc ${name} ${location.pathname}`, JSON.stringify(value));
  } catch {
    // The value then lasts only until a reload.
  }
}

/** Binds keys to actions. They apply while the viewer is in use and the reader is not typing. */
function bindKeys(actions) {
  addEventListener("keydown", (event) => {
    const isTyping = event.target.matches("input:not([type=range]), select");
    const isInactive = $("#viewer").hidden || $("#viewer").inert || $("dialog[open]");
    if (isTyping || isInactive || event.ctrlKey || event.metaKey || event.altKey) return;
    const action = actions[event.key];
    if (!action) return;
    event.preventDefault();
    action();
  });
}

// Esc leaves a field, so that the keys apply again.
addEventListener("keyup", ({ key, target }) => {
  if (key === "Escape" && target.matches("input, select")) target.blur();
});
