// The side panels: state, messages, source, and the table of a recorded history.

const HISTORY_PAGE = 200;
/** A card with more characters in a line than this takes the whole width. */
const WIDE_CARD = 34;

/** Marks what changed: single elements if the shape is the same or the value only grew, else all of it. */
function showChange(before, after) {
  if (before === undefined || before === after) return after;
  const [old, now] = [before, after].map((text) => text.split(/(, |: |[()[\]{}])/).filter(Boolean));
  const replace = (was, is) => [html("del", {}, was), " ", html("mark", {}, is)];
  const isWord = (part) => /\w/.test(part);
  if (old.length === now.length && now.every((part, n) => part === old[n] || (isWord(part) && isWord(old[n])))) {
    return now.map((part, n) => (part === old[n] ? part : replace(old[n], part)));
  }
  const tail = [];
  while (old.length && old.at(-1) === now.at(-1)) tail.unshift(old.pop() && now.pop());
  if (!old.every((part, n) => part === now[n])) return replace(before, after);
  return [old, html("mark", {}, now.slice(old.length)), tail];
}

function showState({ view, step, hiddenLanes }) {
  const state = view.states[step];
  const previous = view.states[step - 1]?.values ?? [];
  const groups = new Map(view.lanes.filter(Boolean).map((_, lane) => [lane, []]));
  view.entries.forEach((entry, index) => {
    const key = entry.lane ?? entry.group;
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push({ ...entry, value: showChange(previous[index], state.values[index]) });
  });
  const isFaded = (key) => hiddenLanes.has(key) || hiddenLanes.has(view.lanes.indexOf(key)); // a node or a component
  const isShown = ([key, entries]) => !isFaded(key) && (entries.length > 0 || state.down.includes(key));
  const cards = [...groups].filter(isShown).map(([key, entries]) => {
    const widest = (measure) => entries.reduce((most, entry) => Math.max(most, measure(entry)), 0);
    const width = Math.max(20, widest((entry) => entry.name.length) + widest((entry) => view.widths.get(entry.name)) + 6);
    const isStrip = width > WIDE_CARD && entries.length <= 3;
    const style = classes("card", key === view.steps[step].lane && "acting", isStrip && "wide");
    return html("div", { class: style, style: `--width: ${width > WIDE_CARD ? "100%" : `${width}ch`}` },
      html("h3", {}, view.lanes[key] ?? key, state.down.includes(key) && html("span", { class: "fault" }, state.byzantine.includes(key) ? "Byzantine" : "down")),
      html("dl", {}, entries.map(({ name, storage, value }) =>
        [html("dt", { class: storage, title: storage }, name), html("dd", {}, value)])));
  });
  const panel = $("#state .scroll");
  const { scrollTop } = panel;
  fill($("#state h2"), step ? `State after step ${step}` : "Initial state");
  fill(panel, state.partition && html("p", { class: "badge unknown empty" }, `Partition: ${state.partition}`),
    html("div", { class: "cards" }, cards));
  panel.scrollTop = scrollTop;
  // The panel only grows, so that the panels below it stay in place while stepping.
  view.stateHeight = Math.max(view.stateHeight ?? 0, $(".cards").offsetTop + $(".cards").offsetHeight + 34);
  $("#state").style.flexBasis = `${view.stateHeight}px`;
  reveal(panel, panel.querySelector(".acting"), 4);
  reveal(panel, panel.querySelector(".acting mark") ?? panel.querySelector("mark"), 8);
}

/** Shows one page of a history, by default the one around the current step. */
function showHistory(viewer, from) {
  const { history, steps } = viewer.view;
  const current = steps[viewer.step].row;
  const first = Math.max(0, from ?? (current ?? history.involved[0] ?? 0) - HISTORY_PAGE / 2);
  const turn = (label, to) => html("button", { class: "more", onclick: () => showHistory(viewer, to) }, label);
  const rows = history.rows.slice(first, first + HISTORY_PAGE).map((cells, offset) => {
    const row = first + offset;
    const step = steps.findIndex((one) => one.row === row);
    return html("tr", {
      class: classes(history.involved.includes(row) && "fault"),
      "aria-current": row === current,
      onclick: step < 0 ? null : () => viewer.go(step),
    }, cells.map((cell) => html("td", {}, cell)));
  });
  fill($("#state h2"), "History ", muted(history.rows.length));
  const panel = fill($("#state .scroll"),
    first > 0 && turn("Earlier", first - HISTORY_PAGE),
    html("table", {}, html("tr", {}, history.head.map((title) => html("th", {}, title))), rows),
    first + HISTORY_PAGE < history.rows.length && turn("Later", first + HISTORY_PAGE));
  reveal(panel, panel.querySelector("[aria-current=true]") ?? panel.querySelector(".fault"), 80);
}

function showMessages(viewer) {
  const { view, step, followed, hiddenLanes } = viewer;
  const all = view.messages.filter((m) => view.history || (m.sent <= step && (m.ended ?? Infinity) > step));
  const listed = all.filter((m) => !hiddenLanes.has(m.sender) || !hiddenLanes.has(m.receiver));
  const label = (m) => html("code", {}, m.text);
  const jump = (text, to) => html("button", { onclick: () => viewer.go(to) }, `${text} step ${to}`);
  $("#messages").hidden = !followed && view.messages.every((m) => m.sent === m.ended);
  fill($("#messages h2"), view.history ? "Dependencies " : "Messages in flight ",
    muted(listed.length, listed.length < all.length && ` of ${all.length}`));
  fill($("#messages .scroll"), (view.history ? listed : listed.sort((a, b) => b.sent - a.sent)).map((m) =>
    html("button", { class: "item", "aria-pressed": m === followed, onclick: () => viewer.follow(m) },
      label(m), muted(messageRoute(view, m)), m.copy_of != null && muted("(duplicate)"),
      !view.history && m.sent === step && html("mark", {}, "new"))));
  $("#followed").hidden = !followed;
  if (!followed) return;
  const [start, end] = view.history ? ["from", "to"] : ["sent in", `${followed.fate} in`];
  fill($("#followed"), label(followed), jump(start, followed.sent),
    followed.ended == null ? " still in flight at the end" : jump(end, followed.ended),
    html("button", { "aria-label": "Stop following", onclick: () => viewer.follow(null) }, "×"));
}

let shownSource;

function showSource(sources, place) {
  const panel = $("#source .scroll");
  const lines = place && sources[place.file];
  const name = lines ? `${place.file.split(/[\\/]/).at(-1)}:${place.first}` : "this step has no source line";
  configure($("#source h2"), { title: place?.file ?? "" }, ["Source ", muted(name)]);
  if (lines && lines !== shownSource) {
    shownSource = lines;
    fill(panel, html("pre", {}, lines.map((tokens) =>
      html("div", { class: "line" }, tokens.map(([style, text]) => html("span", { class: style }, text))))));
  }
  const rows = panel.querySelectorAll(".line");
  rows.forEach((row, n) => row.classList.toggle("current", Boolean(lines) && n + 1 >= place.first && n < place.last));
  if (lines) panel.scrollTop = rows[Math.max(0, place.first - 2)]?.offsetTop;
}
