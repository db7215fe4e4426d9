// The tables of verdicts, and the tabs that lead to a section's traces.

const MAX_TABS = 8;
const SYMBOLS = { holds: "✓ ", violated: "✗ ", unknown: "? " };

function badge({ text, status, expected, qualified }, href, isCurrent) {
  const style = classes("badge", status, expected && "expected", qualified && "qualified");
  const attributes = { class: style, href, "aria-current": isCurrent };
  return html(href ? "a" : "span", attributes, SYMBOLS[status], text);
}

const figure = (alt, svg) => html("img", { class: "figure", alt, src: `data:image/svg+xml,${encodeURIComponent(svg)}` });

/** `linkTo` gives the address of a view by its number. Sections that need attention come first. */
function showResults(sections, linkTo) {
  const isExpected = (section) => section.summary.status === "holds";
  const showCell = (cell) => (cell.status ? badge(cell, cell.view == null ? null : linkTo(cell.view)) : cell.text);
  const showNotes = (cell) => (cell.notes ?? []).map((note) => sentence(note));
  const isQualified = (section) => section.rows.flat().some((cell) => cell.qualified);
  const showSection = (section) =>
    html("details", { open: sections.length <= 3 || !isExpected(section) ? "" : null },
      html("summary", {}, html("h2", {}, section.title), badge({ ...section.summary, qualified: isQualified(section) })),
      section.rows.length > 0 && html("table", {},
        html("tr", {}, section.head.map((title) => html("th", {}, title))),
        section.rows.map((row) => html("tr", {}, row.map((cell) => html("td", {}, showCell(cell), showNotes(cell)))))),
      section.notes.map((note) => sentence(note, "muted")),
      section.figures.map(([alt, svg]) => figure(alt, svg)),
      section.roles ? figure("The roles, with their messages and calls", section.roles) : null,
      section.errors && html("pre", { class: "errors" }, section.errors));
  const expected = sections.filter(isExpected);
  fill($("#results"),
    !sections.length && sentence("Nothing was checked."),
    sections.length > 1 && expected.length > 0 && sentence(`${expected.length} of ${sections.length} as expected`),
    [...sections.filter((section) => !isExpected(section)), ...expected].map(showSection));
  $("#results").hidden = false;
  $("#viewer").hidden = true;
}

/** A short list of verdicts is shown whole; of a larger table, only the cells with a trace. */
function verdictTabs({ head, rows }, linkTo, current) {
  const isList = head.length === 2;
  const linked = new Set();
  return rows.map(([name, ...cells]) => cells.map((cell, column) => {
    if (isList && linked.has(cell.view)) return null;
    if (cell.view != null) linked.add(cell.view);
    if (cell.view == null && !(isList && rows.length <= MAX_TABS)) return null;
    const text = isList ? name.text : `${name.text}, ${head[column + 1]}`;
    const tab = cell.view == null
      ? badge({ ...cell, text })
      : badge({ ...cell, text }, linkTo(cell.view), cell.view === current);
    tab.title = [cell.text, ...(cell.notes ?? [])].join("\n");
    return tab;
  }));
}
