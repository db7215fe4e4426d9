// The results: what failed, the tables of verdicts, and the tabs that lead to a section's traces.
// Throughout, `linkTo` gives the address of a view by its number.

const MAX_TABS = 8;
/** With more sections than this, those that are as expected start folded. */
const MAX_OPEN_SECTIONS = 3;
const SCROLLING_KEYS = ["ArrowUp", "ArrowDown", "PageUp", "PageDown", "Home", "End"];
const SYMBOLS = { holds: "✓ ", violated: "✗ ", unknown: "? " };

function badge({ text, status, expected, qualified }, href, isCurrent) {
  const style = classes("badge", status, expected && "expected", qualified && "qualified");
  const attributes = { class: style, href, "aria-current": isCurrent };
  return html(href ? "a" : "span", attributes, SYMBOLS[status], text);
}

function renderFigure(alt, markup) {
  return html("img", { class: "figure", alt, src: encodeSvg(markup) });
}

/** Shows the failures, then the sections that need attention, and then the others. */
function showResults({ failures, sections, views }, linkTo) {
  const expected = sections.filter(({ summary }) => summary.status === "holds");
  const others = sections.filter(({ summary }) => summary.status !== "holds");
  const hasTally = sections.length > 1 && expected.length > 0;
  const hasRoomForAll = sections.length <= MAX_OPEN_SECTIONS;
  replaceResults(
    sections.length === 0 && sentence("Nothing was checked."),
    failures.length > 1 && sentence(`${failures.length} different failures`),
    failures.map((failure, index) => renderFailure(failure, views, linkTo, { isOpen: index === 0 })),
    hasTally && sentence(`${expected.length} of ${sections.length} as expected`),
    others.map((section) => renderSection(section, linkTo, { isOpen: true })),
    expected.map((section) => renderSection(section, linkTo, { isOpen: hasRoomForAll })));
  returnToPlace();
}

/** A browser's keys scroll the element that has the focus, so the results take it when one is pressed. */
addEventListener("keydown", ({ key, target }) => {
  if ($("#results").hidden || target.closest("#results, dialog, input, select")) return;
  const scrolls = SCROLLING_KEYS.includes(key) || (key === " " && !target.matches("button"));
  if (scrolls) $("#results").focus({ preventScroll: true });
});

function replaceResults(...children) {
  fill($("#results"), children);
  $("#results").hidden = false;
  $("#viewer").hidden = true;
}

/** Renders a failure: its headline, the models that have it, and a picture that `isOpen` or folded. */
function renderFailure(failure, views, linkTo, { isOpen }) {
  const heading = html("div", { class: "heading" },
    html("h2", {}, markCode(failure.headline || failure.problem)),
    failure.headline && sentence(failure.problem, "muted"),
    failure.models.map((model) => renderVerdict(model, linkTo)));
  const card = html("article", { class: "failure" }, heading);
  if (failure.view == null) return card;

  const view = views[failure.view];
  if (view.excerpt) card.append(html("pre", { class: "excerpt" }, view.excerpt));
  const { markup } = view.brief ?? view.diagram;
  const model = failure.models.find((cell) => cell.view === failure.view);
  const caption = failure.models.length > 1 ? `The shortest run, in ${model.text}` : "The run";
  const href = linkTo(failure.view);
  card.append(renderFold(`${model?.text}: ${failure.problem}`, { isOpen },
    html("summary", {}, caption, " · ", html("a", { href }, "Step through it")),
    html("a", { href }, renderFigure(failure.headline, markup))));
  card.append(html("div", { class: "advice" }, view.advice?.map((line) => sentence(line))));
  return card;
}

function renderSection(section, linkTo, { isOpen }) {
  const qualified = section.rows.flat().some((cell) => cell.qualified);
  const rows = section.rows.map((cells) => html("tr", {}, cells.map((cell) => renderCell(cell, linkTo))));
  return renderFold(section.title, { isOpen },
    html("summary", {}, html("h2", {}, section.title), badge({ ...section.summary, qualified })),
    rows.length > 0 && renderTable(section.head, rows),
    section.notes.map((note) => sentence(note, "muted")),
    section.figures.map(([alt, markup]) => renderFigure(alt, markup)),
    section.roles && renderFigure("The roles, with their messages and calls", section.roles),
    section.errors && html("pre", { class: "errors" }, section.errors));
}

function renderCell(cell, linkTo) {
  const content = cell.status ? renderVerdict(cell, linkTo) : cell.text;
  return html("td", {}, content);
}

/** Renders a cell as a badge, which links to its trace if it has one. */
function renderVerdict(cell, linkTo, currentView) {
  if (cell.view == null) return badge(cell);
  return badge(cell, linkTo(cell.view), cell.view === currentView);
}

/** A list has a name and one verdict in each row. Other tables have several columns of verdicts. */
const isList = (section) => section.head.length === 2;
const fitsInTabs = (section) => isList(section) && section.rows.length <= MAX_TABS;

/** Renders a tab for each trace of a section. A short list also gets one for each other verdict. */
function renderTabs(section, linkTo, currentView) {
  // The first column has the names. Each other cell is a verdict, whose `view` is its trace, if it has one.
  const [, ...columnTitles] = section.head;
  const linkedViews = new Set();
  const tabs = [];
  for (const [name, ...verdicts] of section.rows) {
    for (const [column, cell] of verdicts.entries()) {
      const hasTrace = cell.view != null;
      if (!hasTrace && !fitsInTabs(section)) continue;
      if (isList(section) && linkedViews.has(cell.view)) continue; // a clause with the run of its property
      if (hasTrace) linkedViews.add(cell.view);

      const text = isList(section) ? name.text : `${name.text}, ${columnTitles[column]}`;
      const tab = renderVerdict({ ...cell, text }, linkTo, currentView);
      tab.title = cell.text;
      tabs.push(tab);
    }
  }
  return tabs;
}
