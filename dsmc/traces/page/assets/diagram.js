// Shows the space-time diagram that Python drew, and adds selection to it. There is no layout here.

/** Below this scale the text is hard to read, so a diagram shrinks further only to keep its lanes in view. */
const LEGIBLE_SCALE = 0.8;
/** Below this scale the text cannot be read, so lanes that do not fit at it scroll. */
const MIN_SCALE = 0.7;
/** The least width in pixels of the text beside the lanes, and of the panels beside the diagram. */
const TEXT_WIDTH = 240;
const PANELS_WIDTH = 340;
/** The height of the cursor at a step that is not drawn. */
const FOLD = 4;

/** Renders the band behind a step, which takes its clicks and shows the cursor. */
function renderBand(viewer, number, { top, bottom, width }) {
  const { title, effects } = viewer.view.steps[number];
  const tooltip = [`${number}. ${title}`, ...effects].join("\n");
  const isOmitted = top === bottom;
  const attributes = {
    class: classes("row", isOmitted && "omitted"),
    x: 0,
    y: isOmitted ? top - FOLD / 2 : top,
    width,
    height: isOmitted ? FOLD : bottom - top,
    onclick: () => viewer.goTo(number),
  };
  return svg("rect", attributes, svg("title", {}, tooltip));
}

/** Lets a click on an arrow follow its message. Returns the arrows by message. */
function connectArrows(viewer, picture) {
  const arrows = new Map();
  for (const message of viewer.view.messages) {
    const arrow = picture.querySelector(`#message-${message.number}`);
    if (!arrow) continue;
    // A thin line is hard to hit, so a wide, transparent copy takes the clicks.
    arrow.prepend(svg("path", { class: "hit", d: arrow.querySelector("path").getAttribute("d") }));
    arrow.onclick = () => viewer.follow(message);
    arrows.set(message, arrow);
  }
  return arrows;
}

class Diagram {
  /** `drawing` comes from `view_drawing` in trace_view.py, and `viewer` receives the clicks. */
  constructor(viewer, drawing) {
    const { view } = viewer;
    const picture = parseSvg(drawing.markup);
    picture.querySelector("title")?.remove(); // it would be the tooltip of the whole diagram

    this.drawing = drawing;
    this.picture = picture;
    this.width = picture.width.baseVal.value;
    this.steps = view.steps.map((_, number) => picture.querySelector(`#step-${number}`));
    this.arrows = connectArrows(viewer, picture);
    this.lanes = [...picture.querySelectorAll(".lane")];
    // The node of each drawn lane. A node with several threads can have several lanes.
    this.nodes = drawing.nodes ?? [...view.lanes.keys()];
    this.bands = drawing.rows.map(([top, bottom], number) =>
      renderBand(viewer, number, { top, bottom, width: this.width }));
    this.lanes[0]?.before(svg("g", {}, this.bands));
  }

  /** Replaces the diagram on the page, and keeps the scroll position. */
  show() {
    const container = $("#diagram");
    const { scrollLeft, scrollTop } = container;
    const style = `--full-width: ${this.width}px; max-width: var(--full-width); min-width: ${this.computeMinWidth()}`;
    this.placePanels();
    fill(container, html("div", { style }, this.renderLaneNames(), this.picture));
    container.scrollTo(scrollLeft, scrollTop);
  }

  /** Returns the CSS width at which the lanes just fit in the container, within the limits on the scale. */
  computeMinWidth() {
    const lanesWidth = this.drawing.right || this.width;
    const fitting = `(100cqw - ${TEXT_WIDTH}px) * ${this.width / lanesWidth}`;
    return `clamp(${this.width * MIN_SCALE}px, ${fitting}, ${this.width * LEGIBLE_SCALE}px)`;
  }

  /** Returns whether all lanes are in view, once the diagram is shown. */
  fitsLanes() {
    const lanesWidth = this.drawing.right || this.width;
    return lanesWidth * MIN_SCALE <= $("#diagram").clientWidth;
  }

  /** Renders a copy of the tops of the lanes, which stays in view while the diagram scrolls. */
  renderLaneNames() {
    const height = this.drawing.head;
    const background = svg("rect", { width: this.width, height, fill: "#fff" });
    const lanes = this.lanes.map((lane) => lane.cloneNode(true));
    const attributes = { class: "lane-names", viewBox: `0 0 ${this.width} ${height}`, height };
    return configure(this.picture.cloneNode(), attributes, [background, lanes]);
  }

  isDrawn(step) {
    const [top, bottom] = this.drawing.rows[step];
    return top < bottom;
  }

  /** Narrows the panels for a wide diagram, or moves them below it. The explorer has its choices there. */
  placePanels() {
    const isTooWide = this.width * LEGIBLE_SCALE > innerWidth - PANELS_WIDTH;
    $("#viewer").classList.toggle("stacked", isTooWide && !document.body.matches(".exploring"));
    $("#viewer").style.setProperty("--panels", `clamp(${PANELS_WIDTH}px, 100vw - ${this.width}px, 28vw)`);
  }

  /** Fades the hidden lanes with their steps and messages. */
  filter(hiddenLanes, visibleSteps) {
    this.lanes.forEach((lane, number) => lane.classList.toggle("faded", hiddenLanes.has(this.nodes[number])));
    this.steps.forEach((step, number) => step?.classList.toggle("faded", !visibleSteps.includes(number)));
    for (const [{ sender, receiver }, arrow] of this.arrows) {
      arrow.classList.toggle("faded", hiddenLanes.has(sender) || hiddenLanes.has(receiver));
    }
  }

  /** Puts the cursor on a step. Highlights the followed message, or else the messages of the step. */
  select(step, followed) {
    this.bands.forEach((band, number) => band.setAttribute("aria-current", number === step));
    for (const [message, arrow] of this.arrows) {
      const belongsToStep = message.sent === step || message.ended === step;
      arrow.classList.toggle("active", followed ? message === followed : belongsToStep);
    }
    this.picture.classList.toggle("following", this.arrows.has(followed));
    this.scrollTo(step);
  }

  /** Scrolls to the band of a step, and sideways to the circle of the last step that is drawn up to there. */
  scrollTo(step) {
    const container = $("#diagram");
    reveal(container, this.bands[step], { margin: Math.min(110, container.clientHeight / 3) });
    const lastDrawn = this.steps.slice(0, step + 1).findLast(Boolean);
    reveal(container, lastDrawn?.querySelector("circle"), { margin: 60, sideways: true });
  }
}
