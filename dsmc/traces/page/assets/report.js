// The entry point of a page written by --html.

const results = JSON.parse($("#data").textContent);
for (const { history } of results.views) {
  // Several views can share the rows of a history, so the data has only their number here.
  if (history) history.rows = results.histories[history.rows];
}
const viewer = new Viewer();
const pageTitle = $("#title").textContent;
const linkTo = (trace) => makeAddress({ trace });

/**
 * Returns the number of the view at which the page opens, or null if it opens at the results.
 * The results are skipped only if the viewer and its tabs can show every verdict and failure.
 */
function findDefaultTrace({ sections, failures }) {
  if (sections.length !== 1) return null;
  const [section] = sections;
  if (!fitsInTabs(section) || section.figures.length > 0) return null;
  if (failures.some((failure) => failure.view == null)) return null;
  if (failures.length > 0) return failures[0].view;

  const violations = section.rows.flat().filter((cell) => cell.status === "violated" && cell.view != null);
  const first = violations.find((cell) => !cell.expected) ?? violations[0];
  return first?.view ?? null;
}

/** Shows what the address names: a trace, or else the results. */
function route() {
  leavePlace();
  const address = readAddress();
  const trace = location.hash ? parseInt(address.trace) : findDefaultTrace(results);
  const view = results.views[trace];
  if (!view) {
    nameTab(pageTitle);
    fill($("#title"), pageTitle);
    fill($("#tabs"));
    showResults(results, linkTo);
    return;
  }

  const section = results.sections[view.section];
  nameTab(view.name, section.title);
  fill($("#title"), section.title);
  fill($("#tabs"), badge({ text: "‹ All results" }, "#results"), renderTabs(section, linkTo, trace));
  reveal($("#tabs"), $("#tabs [aria-current=true]"), { margin: 2 });
  $("#export").hidden = !view.scenario;
  viewer.show(view, results.sources, { ...address, trace });
}

$("#export").onclick = () => showScenario(viewer.view);
addEventListener("hashchange", route);
route();
