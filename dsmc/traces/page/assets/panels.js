// The side panels for the current step, the messages, the source, and the table of a recorded history.

const HISTORY_PAGE = 200;

function renderStepTitle(view, step) {
  const node = view.lanes[step.lane];
  return html("div", { class: classes(step.fault && "fault") }, node && [html("b", {}, node), " "], step.title);
}

/** Shows what the current step does, and the operations of its node that are in progress. */
function showStep(viewer) {
  const { view, step: number } = viewer;
  const step = view.steps[number];
  const lines = [...step.effects];
  for (const { lane, begun, ended, text } of view.operations) {
    const isInProgress = begun < number && number < (ended ?? Infinity);
    if (lane === step.lane && isInProgress) lines.push(`during ${text}`);
  }
  fill($("#step"),
    renderStepTitle(view, step),
    viewer.isOmitted(number) && muted("This diagram leaves out this step."),
    lines.map((line) => html("div", { class: "effects" }, line)));
}

/** Shows the part of a history around the current step, or else around the violation. */
function showHistory(viewer) {
  const { history, steps } = viewer.view;
  const middleRow = steps[viewer.step].row ?? history.involved[0] ?? 0;
  showHistoryPage(viewer, middleRow - HISTORY_PAGE / 2);
}

function showHistoryPage(viewer, firstRow) {
  const { history } = viewer.view;
  const start = Math.max(0, firstRow);
  const end = Math.min(start + HISTORY_PAGE, history.rows.length);
  const rows = [];
  for (let row = start; row < end; row++) rows.push(renderHistoryRow(viewer, row));

  const renderPageButton = (label, row) =>
    html("button", { class: "more", onclick: () => showHistoryPage(viewer, row) }, label);
  const panel = $("#state .scroll");
  fill($("#state h2"), "History ", muted(history.rows.length));
  fill(panel,
    start > 0 && renderPageButton("Earlier", start - HISTORY_PAGE),
    renderTable(history.head, rows),
    end < history.rows.length && renderPageButton("Later", end));
  reveal(panel, panel.querySelector("[aria-current=true]") ?? panel.querySelector(".fault"), { margin: 80 });
}

/** Renders an operation of a history. A click selects its first step, if the diagram has it. */
function renderHistoryRow(viewer, row) {
  const { history, steps } = viewer.view;
  const firstStep = steps.findIndex((step) => step.row === row);
  const attributes = {
    class: classes(history.involved.includes(row) && "fault"),
    "aria-current": row === steps[viewer.step].row,
    onclick: firstStep < 0 ? null : () => viewer.goTo(firstStep),
  };
  return html("tr", attributes, history.rows[row].map((cell) => html("td", {}, cell)));
}

/** Returns the messages that are in flight after a step, the newest first. */
function listInFlight(messages, step) {
  const inFlight = messages.filter(({ sent, ended }) => sent <= step && step < (ended ?? Infinity));
  return inFlight.sort((a, b) => b.sent - a.sent);
}

/** Shows the messages in flight. The "messages" of a history are the dependencies between its operations. */
function showMessages(viewer) {
  const { view, step, followed, hiddenLanes } = viewer;
  const isSynchronous = view.messages.every(({ sent, ended }) => sent === ended);
  $("#messages").hidden = isSynchronous && !followed;

  const all = view.history ? view.messages : listInFlight(view.messages, step);
  const listed = all.filter(({ sender, receiver }) => !hiddenLanes.has(sender) || !hiddenLanes.has(receiver));
  const count = listed.length < all.length ? `${listed.length} of ${all.length}` : all.length;
  fill($("#messages h2"), view.history ? "Dependencies " : "Messages in flight ", muted(count));
  fill($("#messages .scroll"), listed.map((message) => renderMessage(viewer, message)));
}

function renderMessage(viewer, message) {
  const { view, step, followed } = viewer;
  const route = message.because ?? `${view.lanes[message.sender]} → ${view.lanes[message.receiver]}`;
  const isNew = !view.history && message.sent === step;
  const attributes = { class: "item", "aria-pressed": message === followed, onclick: () => viewer.follow(message) };
  return html("button", attributes,
    html("code", {}, message.text),
    muted(route),
    message.copy_of != null && muted("(duplicate)"),
    isNew && html("mark", {}, "new"));
}

/** Shows the message that the reader follows, with a button for each of its ends. */
function showFollowed(viewer) {
  const { view, followed } = viewer;
  $("#followed").hidden = !followed;
  if (!followed) return;

  const renderJump = (label, step) => html("button", { onclick: () => viewer.goTo(step) }, `${label} step ${step}`);
  const startLabel = view.history ? "from" : "sent in";
  const endLabel = view.history ? "to" : `${followed.fate} in`;
  fill($("#followed"),
    html("code", {}, followed.text),
    renderJump(startLabel, followed.sent),
    followed.ended == null ? " still in flight at the end" : renderJump(endLabel, followed.ended),
    html("button", { "aria-label": "Stop following", onclick: () => viewer.follow(null) }, "×"));
}

/** The lines in the source panel. They are rendered again only when a step is in another file. */
let shownSource;

/** Shows a file, and highlights the lines from `place.first` to `place.last`, which count from 1. */
function showSource(sources, place) {
  const panel = $("#source .scroll");
  const lines = place && sources[place.file];
  const label = lines ? `${place.name}:${place.first}` : "this step has no source line";
  configure($("#source h2"), { title: place?.file ?? "" }, ["Source ", muted(label)]);
  for (const row of panel.querySelectorAll(".current")) row.classList.remove("current");
  if (!lines) return;

  if (lines !== shownSource) {
    shownSource = lines;
    fill(panel, html("pre", {}, lines.map(renderSourceLine)));
  }
  const highlighted = [...panel.querySelectorAll(".line")].slice(place.first - 1, place.last);
  for (const row of highlighted) row.classList.add("current");
  const lineAbove = highlighted[0]?.previousElementSibling;
  panel.scrollTop = lineAbove?.offsetTop ?? 0;
}

function renderSourceLine(tokens) {
  return html("div", { class: "line" }, tokens.map(([style, text]) => html("span", { class: style }, text)));
}
