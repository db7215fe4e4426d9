// The entry point of `dsmc explore`. The address holds the model and the path, so every position has a link.
// A path is a list of keys: one for the initial state, and one for each step (see analyses/explorer/paths.py).

const POLL_MS = 400;
const CHOICE_PAGE = 100;
/** The keys from 1 to this digit take the first choices. */
const LAST_SHORTCUT = 9;

const viewer = new Viewer(() => enqueue(inspectStep));
/** For each change of the path, the address `before` it, and the `model` and the path `after` it. */
const changes = [];
const watches = new Set();
let version; // of the files on the server
let spec; // the description of the model; null while it has errors
let results; // of the check; null while it runs
let choices; // at the path `choices.path`
let showsDisabled = false;
let queue = Promise.resolve();

/** Runs tasks one at a time, so that a late response cannot overwrite a newer one. */
function enqueue(task) {
  queue = queue.then(task).catch((error) => setMessage("#errors", error.message));
  return queue;
}

/** Asks the server about the current model. The answer has `errors` if the request failed there. */
async function request(method, { path = "", text = "" } = {}) {
  const model = readAddress().model ?? spec?.model ?? "";
  try {
    const response = await fetch(`api/${method}`, { method: "POST", body: JSON.stringify({ model, path, text }) });
    return await response.json();
  } catch {
    version = null; // so that everything is loaded again when the server is back
    throw new Error("The server does not answer. Is dsmc explore still running?");
  }
}

async function requestOrThrow(method, values) {
  const data = await request(method, values);
  if (data.errors) throw new Error(data.errors);
  return data;
}

const encodePath = (keys) => keys.join("_");
const decodePath = (path) => path?.split("_") ?? [];
const currentPath = () => encodePath(viewer.view.path.slice(0, viewer.step + 1));

/** Returns the address of a trace of the check, given its number. */
function linkTo(trace) {
  const view = results.views[trace];
  return makeAddress({ model: spec.model, property: view.name, path: encodePath(view.path) });
}

/** Returns the number of the trace of the check that an address names, or -1. */
function findTrace({ property, path }) {
  if (!results) return -1;
  return results.views.findIndex((view) => view.name === property && encodePath(view.path) === path);
}

/** Reloads the model if a file has changed, and asks for the results until the check has ended. */
async function poll() {
  const latest = await requestOrThrow("version");
  if (latest.version !== version) {
    version = latest.version;
    await loadModel();
    await route();
  }
  if (spec && !results) await pollCheck();
}

async function pollCheck() {
  const data = await request("check");
  if (data.running) return;
  results = data.errors ? describeFailedCheck(data.errors) : data;

  const address = readAddress();
  const needsResults = address.results || findTrace(address) >= 0;
  if (needsResults) await route();
  else showTabs();
}

/** Returns results that only say why there are no verdicts. */
function describeFailedCheck(errors) {
  const summary = { text: "not checked", status: "unknown" };
  const section = { title: spec.title, summary, head: [], rows: [], notes: [], figures: [], errors };
  return { failures: [], sections: [section], views: [] };
}

/** Loads the model that the address names. If the spec has errors, the last view stays on the page, greyed out. */
async function loadModel() {
  spec = results = choices = null;
  fill($("#tabs"));
  $("#viewer").inert = $("#results").inert = true;
  spec = await requestOrThrow("describe");
  $("#viewer").inert = $("#results").inert = false;
  fill($("#title"), spec.title);
  fill($("#models"), spec.models.map((name) => html("option", {}, name)));
  $("#models").value = spec.model;
  $("#models").hidden = !spec.model;
  $("#starts").hidden = spec.starts === 1;
  $("#start").max = spec.starts;
  fill($("#starts span"), `of ${spec.starts}`);
}

function showTabs() {
  const address = readAddress();
  const toggle = address.results
    ? badge({ text: "‹ Back to the path" }, makeAddress({ ...address, results: null }))
    : badge({ text: "All results" }, makeAddress({ ...address, results: "all" }));
  // The position in the path may have changed since the link was made.
  if (!address.results) toggle.onclick = () => (toggle.href = `${viewer.hash}&results=all`);
  const tabs = results ? renderTabs(results.sections[0], linkTo, findTrace(address)) : muted("Checking…");
  fill($("#tabs"), toggle, tabs);
}

/** Shows what the address names: a path of a model, or the results of its check. */
async function route() {
  leavePlace();
  viewer.saveAddress();
  const { hash } = location;
  const address = readAddress();
  const isLoaded = spec && (address.model == null || address.model === spec.model);
  if (!isLoaded) await loadModel();

  const traceOfCheck = results?.views[findTrace(address)];
  const view = traceOfCheck ?? (await requestOrThrow("view", { path: address.path }));
  if (location.hash !== hash) return route(); // the reader has moved on while the server answered

  // After an edit of the spec, the server may be able to replay only the start of the path.
  const isCut = view.path.length < decodePath(address.path).length;
  const notice = `Step ${view.path.length} of this path is no longer enabled, so the path ends before it.`;
  setMessage("#notice", isCut ? notice : "");
  setMessage("#errors", "");
  showTabs();
  nameTab(address.results ? "Results" : view.name, spec.title);
  if (!address.results) showPath(view, address);
  else if (results) showResults(results, linkTo);
  else replaceResults(sentence("Checking…", "muted"));
}

function showPath(view, address) {
  $("#start").value = view.start + 1;
  choices = null;
  viewer.show(view, spec.sources, { ...address, model: spec.model });
  updateUndo();
}

async function visit(hash) {
  history.pushState(null, "", hash);
  await route();
  await inspectStep();
}

const addressOf = (path) => makeAddress({ model: spec.model, path, hide: viewer.describePosition().hide });

/** Goes to the end of a path. If that is not the one that is shown, Undo can return. */
async function changePath(path) {
  const before = viewer.hash;
  const shownPath = encodePath(viewer.view.path);
  await visit(addressOf(path));
  const after = encodePath(viewer.view.path);
  if (after !== shownPath) changes.push({ before, model: spec.model, after });
  updateUndo();
}

/** Returns the index of the last change that has led to the shown path, or -1. A link may lead there too. */
function findLastChange() {
  const shownPath = encodePath(viewer.view.path);
  return changes.findLastIndex(({ model, after }) => model === spec.model && after === shownPath);
}

function updateUndo() {
  $("#undo").disabled = viewer.view.path.length === 1 && findLastChange() < 0;
}

/** Restores the path that the shown one has replaced. If there is none, removes its last step. */
function undo() {
  if ($("#undo").disabled) return;
  const index = findLastChange();
  if (index < 0) return visit(addressOf(encodePath(viewer.view.path.slice(0, -1))));
  const [{ before }] = changes.splice(index);
  return visit(before);
}

/** Loads the choices and the values of the watched expressions, after the selected step. */
async function inspectStep() {
  const path = currentPath();
  if (!spec || choices?.path === path) return;
  choices = { ...(await requestOrThrow("choices", { path })), path };
  showChoices();
  await showWatches();
}

/** Returns the choices that contain every word in the search box. */
function filterChoices(list) {
  const words = $("#choice-filter").value.toLowerCase().split(/\s+/);
  return list.filter(({ lane, title, fault, effects = [] }) => {
    const text = [viewer.view.lanes[lane], title, fault ? "fault" : "", ...effects].join(" ").toLowerCase();
    return words.every((word) => text.includes(word));
  });
}

/** Renders one condition of a guard, with the reasons for its value. The value may be unknown. */
function renderConjunct({ text, value, why }) {
  let condition;
  if (value == null) condition = html("code", { class: "muted" }, "? ", text);
  else if (value) condition = html("code", { class: "true" }, "✓ ", text);
  else condition = html("code", { class: "fault" }, "✗ ", text);
  return html("div", {}, condition, why.map((line) => sentence(line, "why")));
}

function renderDisabledChoice(choice) {
  return html("div", { class: "item", onmousemove: () => showSource(viewer.sources, choice.source) },
    renderStepTitle(viewer.view, choice),
    html("div", {}, choice.conjuncts.map(renderConjunct)));
}

function renderEnabledChoice(choice, index) {
  const title = renderStepTitle(viewer.view, choice);
  const isNext = choice.key === viewer.view.path[viewer.step + 1];
  if (isNext) title.append(" ", html("mark", {}, "next in this path"));

  const path = encodePath([choices.path, choice.key]);
  const attributes = {
    class: "item",
    onmousemove: () => showSource(viewer.sources, choice.source),
    onclick: () => enqueue(() => changePath(path)),
  };
  const shortcut = index < LAST_SHORTCUT ? index + 1 : null;
  const effects = html("div", { class: "effects" }, choice.effects.join(" · "));
  return html("button", attributes, html("kbd", {}, shortcut), title, effects);
}

/** Lists the enabled or the disabled steps, at most `limit` of them. */
function showChoices(limit = CHOICE_PAGE) {
  if (!choices) return;
  const { enabled, disabled, violated } = choices;
  configure($("#show-enabled"), { "aria-pressed": !showsDisabled }, `Enabled (${enabled.length})`);
  configure($("#show-disabled"), { "aria-pressed": showsDisabled }, `Disabled (${disabled.length})`);
  fill($("#violations"), violated.map((name) => badge({ text: `${name} is violated here`, status: "violated" })));

  const matching = filterChoices(showsDisabled ? disabled : enabled);
  const items = matching.slice(0, limit).map(showsDisabled ? renderDisabledChoice : renderEnabledChoice);
  if (matching.length === 0) items.push(sentence("No steps.", "muted empty"));
  if (matching.length > limit) {
    const label = `Show more (${matching.length - limit} left)`;
    items.push(html("button", { class: "more", onclick: () => showChoices(limit * 4) }, label));
  }
  if (spec.sampled && !showsDisabled) items.push(sentence("Wide ranges show only a sample of their values.", "muted"));
  fill($("#choice-list"), items);
}

/** Takes the enabled step at an index of the list, if there is one. */
async function takeChoice(index) {
  if (showsDisabled || !choices) return;
  const choice = filterChoices(choices.enabled)[index];
  if (choice) await changePath(encodePath([choices.path, choice.key]));
}

/** Evaluates the watched expressions after the selected step, and lists them, the newest first. */
async function showWatches() {
  const items = [];
  for (const text of [...watches].reverse()) {
    const answer = await request("evaluate", { path: currentPath(), text });
    if (answer.errors) watches.delete(text); // it hit a limit, and would do so again at every step
    items.push(renderWatch(text, answer));
  }
  fill($("#watches .scroll"), items);
}

/** Renders an expression with its value, its own `error`, or the `errors` that stopped the request. */
function renderWatch(text, { value, why = [], error, errors }) {
  const remove = () => {
    watches.delete(text);
    enqueue(showWatches);
  };
  const outcome = value
    ? html("code", {}, text, muted(" ⇒ "), html("b", {}, value))
    : [html("code", {}, text), sentence(error ?? errors, "fault")];
  return html("div", { class: "item" },
    html("div", {}, outcome, why.map((line) => sentence(line, "why"))),
    html("button", { "aria-label": `Remove ${text}`, onclick: remove }, "×"));
}

/** Offers the path as a scenario. A trace of the check comes with its own. */
async function exportScenario() {
  const { view } = viewer;
  if (view.scenario) showScenario(view);
  else showScenario(await requestOrThrow("scenario", { path: encodePath(view.path) }));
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
$("#export").onclick = () => enqueue(exportScenario);
$("#watches form").onsubmit = (event) => {
  event.preventDefault();
  const text = $("#expression").value.trim();
  if (text) watches.add(text);
  $("#expression").select();
  enqueue(showWatches);
};

const shortcuts = { u: () => enqueue(undo) };
for (let digit = 1; digit <= LAST_SHORTCUT; digit++) shortcuts[digit] = () => enqueue(() => takeChoice(digit - 1));
bindKeys(shortcuts);

addEventListener("hashchange", () => enqueue(route));
document.body.classList.add("exploring");
$("aside").prepend($("#explanation")); // the diagram shares its column with the choices

const keepPolling = () => enqueue(poll).then(() => setTimeout(keepPolling, POLL_MS));
keepPolling();
