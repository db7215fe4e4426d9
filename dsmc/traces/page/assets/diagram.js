// Shows the space-time diagram that Python drew, and adds selection to it. There is no layout here.

/** Below this scale the text is hard to read, so a diagram shrinks further only to keep its lanes in view. */
const LEGIBLE_SCALE = 0.8;
/** Lanes that do not fit even at this scale scroll. */
const MIN_SCALE = 0.5;
/** The least width in pixels of the text beside the lanes, and of the panels beside the diagram. */
const TEXT_WIDTH = 240;
const PANELS_WIDTH = 340;
/** The height of the cursor at a step that is not drawn. */
const FOLD = 4;

const messageRoute = (view, m) => m.because ?? `${view.lanes[m.sender]} → ${view.lanes[m.receiver]}`;

function stepTitle(view, step) {
  const name = view.lanes[step.lane];
  return html("div", { class: classes(step.fault && "fault") }, name && [html("b", {}, name), " "], step.title);
}

class Diagram {
  /** `viewer` receives the clicks. */
  constructor(viewer, drawing) {
    const { view } = viewer;
    const { markup, rows, head, right, nodes = [...view.lanes.keys()] } = drawing;
    const picture = new DOMParser().parseFromString(markup, "image/svg+xml").documentElement;
    const width = Number(picture.getAttribute("width"));
    const find = (id) => picture.querySelector(`#${id}`);
    picture.querySelector("title")?.remove();

    Object.assign(this, { picture, width, nodes });
    this.isDrawn = rows.map(([top, bottom]) => top < bottom);
    this.rows = rows.map(([top, bottom], number) => svg("rect", {
      class: classes("row", top === bottom && "omitted"), x: 0, y: top === bottom ? top - FOLD / 2 : top, width, height: bottom - top || FOLD,
      onclick: () => viewer.go(number),
    }, svg("title", {}, [`${number}. ${view.steps[number].title}`, ...view.steps[number].effects].join("\n"))));
    this.steps = view.steps.map((_, number) => find(`step-${number}`));
    this.lanes = [...picture.querySelectorAll(".lane")];
    this.lanes[0]?.before(svg("g", {}, this.rows));
    this.arrows = view.messages.map((m) => [m, find(`message-${m.number}`)]).filter(([, arrow]) => arrow);
    for (const [message, arrow] of this.arrows) {
      arrow.prepend(svg("path", { class: "hit", d: arrow.querySelector("path").getAttribute("d") }));
      arrow.onclick = () => viewer.follow(message);
    }

    const names = picture.cloneNode();
    configure(names, { class: "lane-names", viewBox: `0 0 ${width} ${head}`, height: head }, [
      svg("rect", { width, height: head, fill: "#fff" }), this.lanes.map((lane) => lane.cloneNode(true)),
    ]);
    const withLanesInView = `(100cqw - ${TEXT_WIDTH}px) * ${width / (right || width)}`;
    const least = `clamp(${width * MIN_SCALE}px, ${withLanesInView}, ${width * LEGIBLE_SCALE}px)`;
    const style = `max-width: ${width}px; min-width: ${least}`;
    const { scrollTop, scrollLeft } = $("#diagram");
    this.placePanels();
    fill($("#diagram"), html("div", { style }, names, picture)).scrollTo(scrollLeft, scrollTop);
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

  select(step, followed) {
    this.rows.forEach((row, number) => row.setAttribute("aria-current", number === step));
    for (const [message, arrow] of this.arrows) {
      const isActive = followed ? message === followed : message.sent === step || message.ended === step;
      arrow.classList.toggle("active", isActive);
    }
    this.picture.classList.toggle("following", this.arrows.some(([message]) => message === followed));
    reveal($("#diagram"), this.rows[step], Math.min(110, $("#diagram").clientHeight / 3));
    const marker = this.steps.findLast((row, number) => row && number <= step)?.querySelector("circle");
    if (marker) {
      const [inner, outer] = [marker, $("#diagram")].map((element) => element.getBoundingClientRect());
      $("#diagram").scrollLeft += Math.min(Math.max(inner.right + 60 - outer.right, 0), inner.left - 60 - outer.left);
    }
  }
}
