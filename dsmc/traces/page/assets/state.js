// The state panel: a card for each node, and for each group of shared variables.
// `view.entries` describes the rows of all cards, and a state has the text of each entry.

/** Widths in characters. A card that needs more than WIDE_CARD takes the whole width of the panel. */
const MIN_CARD = 20;
const WIDE_CARD = 34;
const CARD_PADDING = 6;
/** A wide card with at most this many rows has its title beside them, if their names leave room for it. */
const STRIP_ROWS = 3;
const STRIP_NAME = 10;
const PANEL_HEADING_PX = 34;

/** Returns the full state after each step. A step lists only what it changes. */
function accumulateStates(steps) {
  const states = [];
  let state = { values: [], down: [], byzantine: [], partition: "" };
  for (const { values = {}, crashed = [], byzantine = [], restarted = [], partition } of steps) {
    const stillDown = state.down.filter((lane) => !restarted.includes(lane));
    state = {
      values: Object.assign([...state.values], values),
      down: [...stillDown, ...crashed],
      byzantine: [...state.byzantine, ...byzantine],
      partition: partition ?? state.partition,
    };
    states.push(state);
  }
  return states;
}

/** Returns the length of each variable's longest value, so that cards keep their widths while stepping. */
function measureValues({ steps, entries }) {
  const widths = new Map();
  for (const { values = {} } of steps) {
    for (const [index, text] of Object.entries(values)) {
      const { name } = entries[index];
      widths.set(name, Math.max(widths.get(name) ?? 0, text.length));
    }
  }
  return widths;
}

/** Returns the entries by card. The key of a card is the lane of its node, or the name of its group. */
function groupEntries({ lanes, entries }) {
  const cards = new Map();
  for (const lane of lanes.keys()) cards.set(lane, []);
  entries.forEach((entry, index) => {
    const key = entry.lane ?? entry.group;
    if (!cards.has(key)) cards.set(key, []);
    cards.get(key).push({ ...entry, index });
  });
  return cards;
}

/** Renders a changed value from its kept, removed and added segments (see differences.py). */
function renderDifference(segments) {
  return segments.map(({ edit, text }, index) => {
    if (edit === "kept") return text;
    if (edit === "added") return html("mark", {}, text);
    const isReplaced = segments[index + 1]?.edit === "added";
    return [html("del", {}, text), isReplaced ? " " : ""];
  });
}

function renderNodeFault(state, lane) {
  if (!state.down.includes(lane)) return null;
  return html("span", { class: "fault" }, state.byzantine.includes(lane) ? "Byzantine" : "down");
}

/** Returns the items in the order of their ranks, and otherwise in their own order. */
const sortByRank = (items, rank) => [...items].sort((a, b) => rank(a) - rank(b));

/** A variable that the step has changed comes first, then a thread that has moved, and then the rest. */
function rankEntry(step, { index, is_thread: isThread }) {
  if (!step.differences[index]) return 2;
  return isThread ? 1 : 0;
}

/** A card ranks as its first entry. Among equals, that of the acting node comes first. */
function rankCard(step, [key, entries]) {
  const rank = Math.min(2, ...entries.map((entry) => rankEntry(step, entry)));
  return key === step.lane ? rank - 0.5 : rank;
}

class StatePanel {
  constructor(view) {
    this.view = view;
    this.states = accumulateStates(view.steps);
    this.valueWidths = measureValues(view);
    this.cards = groupEntries(view);
    this.height = 0;
  }

  /** Shows the state after the step with a number, beginning with what that step has changed. */
  show(number, hiddenLanes) {
    const state = this.states[number];
    const step = this.view.steps[number];
    const cards = [];
    for (const [key, entries] of sortByRank(this.cards, (card) => rankCard(step, card))) {
      // The group of a component has the name of its lane.
      const lane = typeof key === "number" ? key : this.view.lanes.indexOf(key);
      const hasContent = entries.length > 0 || state.down.includes(lane);
      if (hasContent && !hiddenLanes.has(lane)) cards.push(this.renderCard(key, entries, number));
    }

    const panel = $("#state .scroll");
    const partition = state.partition && html("p", { class: "badge unknown empty" }, `Partition: ${state.partition}`);
    fill($("#state h2"), number ? `State after step ${number}` : "Initial state");
    fill(panel, partition, html("div", { class: "cards" }, cards));
    panel.scrollTop = 0;
    this.growToFit();
  }

  renderCard(key, entries, number) {
    const step = this.view.steps[number];
    const state = this.states[number];
    const rows = sortByRank(entries, (entry) => rankEntry(step, entry)).map(({ name, storage, index }) => {
      const difference = step.differences[index];
      const value = difference ? renderDifference(difference) : state.values[index];
      return [html("dt", { class: storage, title: storage }, name), html("dd", {}, value)];
    });

    const width = this.measureCard(entries);
    const isWide = width > WIDE_CARD;
    const isStrip = isWide && entries.length <= STRIP_ROWS && entries.every(({ name }) => name.length <= STRIP_NAME);
    const attributes = {
      class: classes("card", key === step.lane && "acting", isStrip && "wide"),
      style: isWide ? "--width: 100%" : `--width: ${width}ch`,
    };
    const title = typeof key === "number" ? this.view.lanes[key] : key;
    return html("div", attributes, html("h3", {}, title, renderNodeFault(state, key)), html("dl", {}, rows));
  }

  /** Returns the width in characters that a card needs for its longest name and value. */
  measureCard(entries) {
    let nameWidth = 0;
    let valueWidth = 0;
    for (const { name } of entries) {
      nameWidth = Math.max(nameWidth, name.length);
      valueWidth = Math.max(valueWidth, this.valueWidths.get(name));
    }
    return Math.max(MIN_CARD, nameWidth + valueWidth + CARD_PADDING);
  }

  /** Makes room for the cards. The panel never shrinks, so that those below it stay in place while stepping. */
  growToFit() {
    const cards = $(".cards");
    this.height = Math.max(this.height, PANEL_HEADING_PX + cards.offsetTop + cards.offsetHeight);
    $("#state").style.flexBasis = `${this.height}px`;
  }
}
