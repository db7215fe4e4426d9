// The entry point of `dsmc explore`. The address holds the model and the path, so every position has a link.
// A path is a list of keys: one for the initial state, and one for each step (see analyses/explorer/keys.py).

const POLL_MS = 400;

const viewer = new Viewer(() => enqueue(inspectStep));
const choiceList = new ChoiceList(viewer, {
  onTake: (path) => enqueue(() => changePath(path)),
  onValues: (values) => enqueue(() => findSteps(values)),
});
/** For each change of the path, the address `before` it, and the `model` and the path `after` it. */
const changes = loadStored("changes") ?? [];
const watches = new Set(loadStored("watches"));
let version; // of the files on the server
let spec; // the description of the model; null while it has errors
let results; // of the check; null while it runs
let shownPath = []; // the one that the address leads to, even while the results hide it
let queue = Promise.resolve();

/** Runs tasks one at a time, so that a late response cannot overwrite a newer one. */
function enqueue(task) {
  queue = queue.then(task).catch((error) => setMessage("#errors", error.message));
  return queue;
}

/** Asks the server about the current model. See `askServer`. */
async function request(method, parameters = {}) {
  const model = readAddress().model ?? spec?.model ?? "";
  try {
    return await askServer(method, { model, ...parameters });
  } catch (error) {
    if (error instanceof ConnectionError) version = null; // so that everything is loaded again when it is back
    throw error;
  }
}

async function requestOrThrow(method, parameters) {
  const data = await request(method, parameters);
  if (data.errors) throw new Error(data.errors);
  return data;
}

const isSamePath = (one, other) => JSON.stringify(one) === JSON.stringify(other);
const currentPath = () => viewer.view.path.slice(0, viewer.step + 1);

/** Returns the path in an address. One that is damaged has a key that matches nothing. */
function readPath({ path = "[]" }) {
  try {
    const keys = JSON.parse(path);
    return Array.isArray(keys) ? keys : [null];
  } catch {
    return [null];
  }
}

/** Returns the address of a trace of the check, given its number. */
function linkTo(trace) {
  const view = results.views[trace];
  return makeAddress({ model: spec.model, property: view.name, path: JSON.stringify(view.path) });
}

/** Returns the number of the trace of the check that an address names, or -1. */
function findTrace(address) {
  if (!results) return -1;
  const path = readPath(address);
  return results.views.findIndex((view) => view.name === address.property && isSamePath(view.path, path));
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
  spec = results = null;
  choiceList.clear();
  fill($("#tabs"));
  const needSpec = [$("#viewer"), $("#results"), $("#starts"), $("#start-values")];
  for (const element of needSpec) element.inert = true;
  spec = await requestOrThrow("describe");
  for (const element of needSpec) element.inert = false;
  fill($("#title"), spec.title);
  fill($("#models"), spec.models.map((name) => html("option", {}, name)));
  $("#models").value = spec.model;
  $("#models").hidden = !spec.model;
  showValueFields($("#start-values"), spec.start_fields, "The initial states are a sample. Find one with");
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
  const view = traceOfCheck ?? (await requestOrThrow("view", { path: readPath(address) }));
  const start = await requestOrThrow("locate-start", { path: view.path.slice(0, 1) });
  if (location.hash !== hash) return route(); // the reader has moved on while the server answered

  shownPath = view.path;
  showStart(start);
  // The address keeps the whole of a path that an edit has cut, so undoing the edit brings it back.
  setMessage("#notice", view.notice);
  setMessage("#errors", "");
  showTabs();
  nameTab(address.results ? "Results" : view.name, spec.title);
  if (!address.results) showPath(view, address);
  else if (results) showResults(results, linkTo);
  else replaceResults(sentence("Checking…", "muted"));
}

function showStart({ number, count }) {
  $("#starts").hidden = count === 1;
  $("#start").max = count;
  $("#start").value = number ?? "";
  fill($("#starts span"), `of ${count}`);
}

function showPath(view, address) {
  choiceList.clear();
  $("#export").hidden = view.scenario === ""; // no scenario of the model has this run
  viewer.show(view, spec.sources, { ...address, model: spec.model });
  updateUndo();
}

async function visit(hash) {
  history.pushState(null, "", hash);
  await route();
  await inspectStep();
}

function addressOf(path) {
  viewer.saveAddress();
  return makeAddress({ model: spec.model, path: JSON.stringify(path), hide: readAddress().hide });
}

/** Goes to an address. If that has another path than the one that is shown, Undo can return. */
async function changeAddress(hash) {
  viewer.saveAddress();
  const before = makeAddress({ ...readAddress(), model: spec.model, results: null });
  const pathBefore = shownPath;
  await visit(hash);
  if (!isSamePath(shownPath, pathBefore)) changes.push({ before, model: spec.model, after: shownPath });
  store("changes", changes);
  if (!$("#viewer").hidden) updateUndo();
}

const changePath = (path) => changeAddress(addressOf(path));

/** Starts over in the initial state that the server finds for a request, or says why there is none. */
async function changeStart(method, parameters) {
  const { path, error } = await requestOrThrow(method, parameters);
  if (error) setMessage("#notice", markCode(error));
  else await changePath(path);
}

/** Returns the index of the last change that has led to the shown path, or -1. A link may lead there too. */
function findLastChange() {
  return changes.findLastIndex(({ model, after }) => model === spec.model && isSamePath(after, shownPath));
}

function updateUndo() {
  $("#undo").disabled = shownPath.length === 1 && findLastChange() < 0;
}

/** Restores the path that the shown one has replaced. If there is none, removes its last step. */
function undo() {
  if ($("#undo").disabled) return;
  const index = findLastChange();
  if (index < 0) return visit(addressOf(shownPath.slice(0, -1)));
  const [{ before }] = changes.splice(index);
  store("changes", changes);
  return visit(before);
}

/** Loads the choices and the values of the watched expressions, after the selected step. */
async function inspectStep() {
  if (!spec || $("#viewer").hidden) return;
  const path = currentPath();
  if (isSamePath(choiceList.path, path)) return;
  choiceList.show(path, await requestOrThrow("choices", { path }));
  await showWatches();
}

/** Lists the enabled steps that take the values which are typed for wide choices. */
async function findSteps(values) {
  const { path } = choiceList;
  if (path) choiceList.showFound(await requestOrThrow("find-steps", { path, values }));
}

/** Takes the enabled step at an index of the list, if there is one. */
async function takeChoice(index) {
  const path = choiceList.extendPath(index);
  if (path) await changePath(path);
}

/** Evaluates the watched expressions after the selected step, and lists them, the newest first. */
async function showWatches() {
  const items = [];
  for (const text of [...watches].reverse()) {
    const answer = await request("evaluate", { path: currentPath(), text });
    if (answer.errors) watches.delete(text); // it hit a limit, and would do so again at every step
    items.push(renderWatch(text, answer));
  }
  store("watches", [...watches]);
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
  const answer = view.scenario ? view : await requestOrThrow("scenario", { path: view.path });
  if (answer.error) setMessage("#notice", answer.error);
  else showScenario(answer);
}

/** Opens a trace of the check as a change of the path, so that Undo returns to the reader's own. */
function followLink(event) {
  const link = event.target.closest("a[href^='#']");
  const opensElsewhere = event.ctrlKey || event.metaKey || event.shiftKey;
  if (!link || opensElsewhere) return;
  const { hash } = link;
  const address = readAddress(hash);
  if (address.results || findTrace(address) < 0) return;
  event.preventDefault();
  enqueue(() => changeAddress(hash));
}

addEventListener("click", followLink);
$("#undo").onclick = () => enqueue(undo);
$("#reset").onclick = () => enqueue(() => changePath(shownPath.slice(0, 1)));
$("#start").onchange = ({ target: { value } }) => enqueue(() => changeStart("select-start", { text: value }));
$("#start-values").onsubmit = (event) => {
  event.preventDefault();
  const values = readValueFields(event.target);
  enqueue(() => changeStart("find-start", { values }));
};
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
