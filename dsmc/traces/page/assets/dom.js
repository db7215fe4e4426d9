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

/** Scrolls only the given container, and only as far as needed. */
function reveal(container, element, margin = 0) {
  if (!element) return;
  const outer = container.getBoundingClientRect();
  const inner = element.getBoundingClientRect();
  const below = inner.bottom + margin - outer.bottom;
  container.scrollTop += Math.min(Math.max(below, 0), inner.top - margin - outer.top);
}

async function copyText(button, text) {
  const label = (button.dataset.label ??= button.textContent);
  try {
    await navigator.clipboard.writeText(text);
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = label), 1200);
  } catch {
    prompt("Copy this:", text);
  }
}

const readAddress = () => Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
const makeAddress = (values) =>
  "#" + new URLSearchParams(Object.entries(values).filter(([, value]) => value != null && value !== ""));

function onKey(findAction) {
  addEventListener("keydown", (event) => {
    const isTyping = event.target.matches("input:not([type=range]), select");
    const isInactive = $("#viewer").hidden || $("#viewer").inert || $("dialog[open]");
    if (isTyping || isInactive || event.ctrlKey || event.metaKey || event.altKey) return;
    const action = findAction(event.key);
    if (!action) return;
    event.preventDefault();
    action();
  });
}
