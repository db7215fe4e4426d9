// The entry point of `dsmc explore`. The address holds the model and the path, so every position has a link.

const POLL_MS = 400;
const CHOICE_PAGE = 100;

const viewer = new Viewer(() => enqueue(inspect));
const undoStack = [];
const watches = new Set();
let version; // of the files on the server
let spec; // the description of the model; null while it has errors
let results; // of the check; null while it runs
let choices; // at the path `choices.path`
let showsDisabled = false;
let queue = Promise.resolve();

/** Runs tasks one at a time, so that a late response cannot overwrite a newer one. */
function enqueue(task) {
  return (queue = queue.then(task).catch((error) => setMessage("#errors", error.message)));
}

function setMessage(selector, text) {
  fill($(selector), text).hidden = !text;
}

async function request(method, { path = "", text = "", model = readAddress().model ?? spec?.model ?? "" } = {}) {
  try {
    const response = await fetch(`/api/${method}`, { method: "POST", body: JSON.stringify({ model, path, text }) });
    return await response.json();
  } catch {
    version = null;
    throw new Error("The server does not answer. Is dsmc explore still running?");
  }
}

async function call(method, values) {
  const data = await request(method, values);
  if (data.errors) throw new Error(data.errors);
  return data;
}

const currentPath = () => viewer.view.path.slice(0, viewer.step + 1).join("_");
const linkTo = (trace) =>
  makeAddress({ model: spec.model, property: results.views[trace].name, path: results.views[trace].path.join("_") });
const findTrace = ({ property, path }) =>
  results?.views.findIndex((view) => view.name === property && view.path.join("_") === path) ?? -1;

async function poll() {
  const latest = (await call("version")).version;
  if (latest !== version) {
    version = latest;
    await loadModel();
    await route();
  }
  if (!spec || results) return;
  const data = await request("check");
  if (data.running) return;
  const summary = { text: "not checked", status: "unknown" };
  const failure = { title: spec.title, summary, head: [], rows: [], notes: [], errors: data.errors };
  results = data.errors ? { sections: [failure], views: [] } : data;
  if (readAddress().results || findTrace(readAddress()) >= 0) await route();
  else showTabs();
}

/** If the spec has errors, the last view stays on the page, greyed out. */
async function loadModel() {
  spec = results = choices = null;
  fill($("#tabs"));
  $("#viewer").inert = $("#results").inert = true;
  spec = await call("describe");
  $("#viewer").inert = $("#results").inert = false;
  fill($("#title"), spec.title);
  fill($("#models"), spec.models.map((name) => html("option", {}, name))).value = spec.model;
  $("#models").hidden = !spec.model;
  $("#starts").hidden = spec.starts === 1;
  $("#start").max = spec.starts;
  fill($("#starts span"), `of ${spec.starts}`);
}

function showTabs() {
  const address = readAddress();
  const toggle = address.results
    ? badge({ text: "‹ Back to the path" }, viewer.hash ?? makeAddress({ model: spec.model }))
    : badge({ text: "All results" }, makeAddress({ ...address, results: "all" }));
  fill($("#tabs"), results
    ? [toggle, verdictTabs(results.sections[0], linkTo, findTrace(address))]
    : muted("Checking…"));
}

async function route() {
  viewer.saveAddress();
  const { hash } = location;
  const address = readAddress();
  if (!spec || (address.model ?? spec.model) !== spec.model) await loadModel();
  const view = results?.views[findTrace(address)] ?? (await call("view", { path: address.path }));
  if (location.hash !== hash) return route();
  setMessage("#errors", "");
  const missing = view.path.length;
  const isCut = missing < (address.path?.split("_").length ?? 0);
  setMessage("#notice", isCut && `Step ${missing} of this path is no longer enabled, so the path ends before it.`);
  showTabs();
  if (address.results && results) return showResults(results.sections, linkTo);
  $("#start").value = parseInt(view.path[0], 10) + 1;
  $("#undo").disabled = !undoStack.length && view.path.length === 1;
  choices = null;
  viewer.show(view, spec.sources, { ...address, model: spec.model, results: null });
}

async function visit(hash) {
  history.pushState(null, "", hash);
  await route();
  await inspect();
}

const addressOf = (path) => makeAddress({ model: spec.model, path, hide: [...viewer.hiddenLanes].join("-") });

function changePath(path) {
  undoStack.push(viewer.hash);
  return visit(addressOf(path));
}

/** Restores the path before the last change. If there was none, removes the last step. */
const undo = () => visit(undoStack.pop() ?? addressOf(viewer.view.path.slice(0, -1).join("_")));

async function inspect() {
  const path = currentPath();
  if (!spec || choices?.path === path) return;
  choices = { ...(await call("choices", { path })), path };
  showChoices();
  await showWatches();
}

function filterChoices(list) {
  const words = $("#choice-filter").value.toLowerCase().split(/\s+/);
  return list.filter(({ lane, title, fault, effects = [] }) => {
    const text = [viewer.view.lanes[lane], title, fault ? "fault" : "", ...effects].join(" ").toLowerCase();
    return words.every((word) => text.includes(word));
  });
}

function showConjunct({ text, value, why }) {
  const [style, symbol] = value ? ["true", "✓ "] : value === false ? ["fault", "✗ "] : ["muted", "? "];
  return html("div", {}, html("code", { class: style }, symbol, text), why.map((line) => sentence(line, "why")));
}

function showChoices(limit = CHOICE_PAGE) {
  if (!choices) return;
  const { path, enabled, disabled, violated } = choices;
  configure($("#show-enabled"), { "aria-pressed": !showsDisabled }, `Enabled (${enabled.length})`);
  configure($("#show-disabled"), { "aria-pressed": showsDisabled }, `Disabled (${disabled.length})`);
  fill($("#violations"), violated.map((name) => badge({ text: `${name} is violated here`, status: "violated" })));
  const list = filterChoices(showsDisabled ? disabled : enabled);
  const items = list.slice(0, limit).map((choice, n) => {
    const attributes = { class: "item", onmousemove: () => showSource(viewer.sources, choice.source) };
    const title = stepTitle(viewer.view, choice);
    if (showsDisabled) return html("div", attributes, title, html("div", {}, choice.conjuncts.map(showConjunct)));
    if (choice.key === viewer.view.path[viewer.step + 1]) title.append(" ", html("mark", {}, "next in this path"));
    return html("button", { ...attributes, onclick: () => enqueue(() => changePath(`${path}_${choice.key}`)) },
      html("kbd", {}, n < 9 && n + 1), title, html("div", { class: "effects" }, choice.effects.join(" · ")));
  });
  const more = html("button", { class: "more", onclick: () => showChoices(limit * 4) },
    `Show more (${list.length - limit} left)`);
  const sampled = spec.sampled && !showsDisabled && sentence("Wide ranges show only a sample of their values.", "muted");
  fill($("#choice-list"), items, list.length > limit && more, !list.length && sentence("No steps.", "muted empty"), sampled);
}

function takeChoice(index) {
  const choice = !showsDisabled && choices && filterChoices(choices.enabled)[index];
  return choice && changePath(`${choices.path}_${choice.key}`);
}

async function showWatches() {
  const items = [];
  for (const text of [...watches].reverse()) {
    const { value, why = [], error, errors } = await request("evaluate", { path: currentPath(), text });
    if (errors) watches.delete(text); // it hit a limit, and would do so again at every step
    const remove = () => {
      watches.delete(text);
      enqueue(showWatches);
    };
    items.push(html("div", { class: "item" },
      html("div", {}, html("code", {}, text, value && [muted(" ⇒ "), html("b", {}, value)]),
        !value && sentence(error ?? errors, "fault"), why.map((line) => sentence(line, "why"))),
      html("button", { "aria-label": `Remove ${text}`, onclick: remove }, "×")));
  }
  fill($("#watches .scroll"), items);
}

for (const button of [$("#show-enabled"), $("#show-disabled")]) {
  button.onclick = () => {
    showsDisabled = button.id === "show-disabled";
    showChoices();
  };
}
$("#choice-filter").oninput = () => showChoices();
$("#choice-list").onmouseleave = () => showSource(viewer.sources, viewer.view.steps[viewer.step].source);
$("#undo").onclick = () => enqueue(undo);
$("#reset").onclick = () => enqueue(() => changePath(viewer.view.path[0]));
$("#start").onchange = ({ target }) => enqueue(() => changePath(String(target.value - 1)));
$("#models").onchange = ({ target }) => (location.hash = makeAddress({ model: target.value }));
$("#export").onclick = () => enqueue(async () => {
  const { scenario, path } = viewer.view;
  showScenario(scenario ?? (await call("scenario", { path: path.join("_") })).scenario);
});
$("#watches form").onsubmit = (event) => {
  event.preventDefault();
  const text = $("#expression").value.trim();
  if (text) watches.add(text);
  $("#expression").select();
  enqueue(showWatches);
};
onKey((key) => (key === "u" ? $("#undo").onclick : /^[1-9]$/.test(key) && (() => enqueue(() => takeChoice(key - 1)))));
addEventListener("hashchange", ({ oldURL }) => {
  undoStack.push(new URL(oldURL).hash || "#");
  enqueue(route);
});
document.body.classList.add("exploring");
$("aside").prepend($("#explanation")); // the diagram shares its column with the choices

const keepPolling = () => enqueue(poll).then(() => setTimeout(keepPolling, POLL_MS));
keepPolling();
