// Steps through one view: the data of a trace (trace_view.py) or of a recorded history (history.py).
// The address keeps the diagram, the step, the hidden lanes and the followed message.

/** Browsers ignore a page that changes its address too often, as holding a key would. */
const ADDRESS_INTERVAL_MS = 350;
const DETAILS = ["brief", "normal", "full"];
const DEFAULT_DETAIL = document.body.dataset.detail;

/** Returns the level of detail that an address asks for, or null. There, the full level is `steps=all`. */
function readDetail({ steps }) {
  if (steps === "all") return "full";
  return DETAILS.includes(steps) ? steps : null;
}

function showHeader({ headline, anomaly, good, reasons, details = [], advice = [], doc }) {
  $("#explanation").hidden = !headline;
  configure($("#explanation"), { class: good ? "holds" : "violated" }, [
    html("h2", {}, markCode(anomaly || headline)),
    reasons.map((reason) => sentence(reason)),
    doc && sentence(doc.trim(), "muted"),
    advice.map((line) => sentence(line)),
    details.length > 0 && html("details", {}, html("summary", {}, "Details"), details.map((line) => sentence(line))),
  ]);
}

class Viewer {
  /** `onStep` is called whenever a step has been selected. */
  constructor(onStep = () => {}) {
    this.onStep = onStep;
    this.connectControls();
    this.connectKeys();
    addEventListener("resize", () => this.diagram?.placePanels());
  }

  connectControls() {
    $("#first").onclick = () => this.goTo(0);
    $("#previous").onclick = () => this.move(-1);
    $("#next").onclick = () => this.move(1);
    $("#last").onclick = () => this.goTo(this.lastStep);
    $("#slider").oninput = (event) => this.goTo(Number(event.target.value));
    $("#link").onclick = (event) => copyText(event.target, new URL(this.hash, location.href).href);
    for (const format of ["svg", "png"]) $(`#save-${format}`).onclick = () => savePicture(this, format);
    $("#zoom").onclick = () => this.toggleZoom();
    $("#show-help").onclick = () => $("#help").showModal();
    for (const detail of DETAILS) $(`#${detail}`).onclick = () => this.showDiagram(detail);
    for (const heading of document.querySelectorAll("aside h2")) {
      heading.onclick = () => heading.parentElement.classList.toggle("folded");
    }
  }

  connectKeys() {
    const next = () => this.move(1);
    const previous = () => this.move(-1);
    bindKeys({
      ArrowRight: next, ArrowDown: next, j: next,
      ArrowLeft: previous, ArrowUp: previous, k: previous,
      PageDown: () => this.move(10),
      PageUp: () => this.move(-10),
      Home: () => this.goTo(0),
      End: () => this.goTo(this.lastStep),
      a: () => this.toggleDetail("full"),
      b: () => this.toggleDetail("brief"),
      z: () => this.toggleZoom(),
      f: () => this.goToFault(),
      "[": () => this.goAlongMessage({ from: "ended", to: "sent" }),
      "]": () => this.goAlongMessage({ from: "sent", to: "ended" }),
      Escape: () => this.follow(null),
      "?": () => $("#help").showModal(),
    });
  }

  /** Shows a view at the position that the address gives, by default at its last step. */
  show(view, sources, address) {
    this.view = view;
    this.sources = sources;
    this.address = address;
    this.statePanel = new StatePanel(view);
    this.lastStep = view.steps.length - 1;

    const requestedStep = parseInt(address.step ?? this.lastStep) || 0;
    this.step = clamp(requestedStep, 0, this.lastStep);
    this.hiddenLanes = new Set(address.hide?.split("-").map(Number));
    this.followed = view.messages[parseInt(address.message)];

    if (!$("#results").hidden) scrollTo(0, 0);
    $("#results").hidden = true;
    $("#viewer").hidden = false;
    $("#source").hidden = Boolean(view.history);
    $("#slider").max = this.lastStep;
    $("#detail").hidden = !view.story;
    showHeader(view);
    this.showDefaultDiagram();
    const requestedDetail = readDetail(address);
    if (requestedDetail) this.showDiagram(requestedDetail);
  }

  /** Shows the diagram that the command has asked for, or the brief one if the normal one is too wide to read. */
  showDefaultDiagram() {
    this.showDiagram(DEFAULT_DETAIL);
    if (this.detail === "normal" && !this.diagram.fitsLanes()) this.showDiagram("brief");
    this.defaultDetail = this.detail;
    this.saveAddressSoon();
  }

  /** Shows the diagram at a level of detail. Some views have only the full one. */
  showDiagram(detail) {
    const drawings = { brief: this.view.brief, normal: this.view.story, full: this.view.diagram };
    this.detail = drawings[detail] ? detail : "full";
    for (const level of DETAILS) $(`#${level}`).setAttribute("aria-pressed", level === this.detail);
    this.diagram = new Diagram(this, drawings[this.detail]);
    this.diagram.show();
    this.hideLanes(this.hiddenLanes);
  }

  toggleDetail(detail) {
    this.showDiagram(this.detail === detail ? "normal" : detail);
  }

  toggleZoom() {
    const isZoomed = $("#diagram").classList.toggle("zoomed");
    $("#zoom").setAttribute("aria-pressed", isZoomed);
    this.diagram.scrollTo(this.step);
  }

  /** Hides exactly these lanes. */
  hideLanes(lanes) {
    this.hiddenLanes = new Set(lanes);
    this.showLaneButtons();
    this.filterSteps();
    this.goTo(this.step);
  }

  showLaneButtons() {
    const buttons = this.view.lanes.map((name, lane) => html("button", {
      "aria-pressed": !this.hiddenLanes.has(lane),
      title: "Fade this lane and skip its steps. Shift-click keeps only this lane.",
      onclick: (event) => {
        if (event.shiftKey) this.keepOnlyLane(lane);
        else this.toggleLane(lane);
        $("#filters").children[lane].focus(); // the clicked button has been replaced
      },
    }, name));
    const showAll = html("button", { onclick: () => this.hideLanes([]) }, "Show all");
    $("#filters").hidden = buttons.length < 2;
    fill($("#filters"), buttons, this.hiddenLanes.size > 0 && showAll);
  }

  toggleLane(lane) {
    const hidden = new Set(this.hiddenLanes);
    if (hidden.has(lane)) hidden.delete(lane);
    else hidden.add(lane);
    this.hideLanes(hidden);
  }

  keepOnlyLane(kept) {
    this.hideLanes([...this.view.lanes.keys()].filter((lane) => lane !== kept));
  }

  filterSteps() {
    this.visibleSteps = [...this.view.steps.keys()].filter((number) => this.isVisible(number));
    this.diagram.filter(this.hiddenLanes, this.visibleSteps);
  }

  /** A step of a hidden lane is visible only if it is selected, or changes a node that is not hidden. */
  isVisible(number) {
    const { lane, values = {} } = this.view.steps[number];
    if (number === this.step || !this.hiddenLanes.has(lane)) return true;
    const changedEntries = Object.keys(values).map((index) => this.view.entries[index]);
    return changedEntries.some((entry) => entry.lane != null && !this.hiddenLanes.has(entry.lane));
  }

  /** Selects a step, and updates every panel. */
  goTo(number) {
    this.step = number;
    if (!this.visibleSteps.includes(number)) this.filterSteps();

    $("#slider").value = number;
    fill($("#position"), `Step ${number} of ${this.lastStep}`);
    showStep(this);
    showMessages(this);
    showFollowed(this);
    if (this.view.history) showHistory(this);
    else this.statePanel.show(number, this.hiddenLanes);
    showSource(this.sources, this.view.steps[number].source);
    this.diagram.select(number, this.followed);

    this.onStep();
    this.saveAddressSoon();
  }

  /** Returns the parameters of the address that lead back to what is shown now. */
  describePosition() {
    const detailName = this.detail === "full" ? "all" : this.detail;
    return {
      steps: this.detail === this.defaultDetail ? null : detailName,
      step: this.step,
      hide: [...this.hiddenLanes].join("-"),
      message: this.followed?.number,
    };
  }

  saveAddressSoon() {
    this.hash = makeAddress({ ...this.address, ...this.describePosition() });
    this.replacedHash = location.hash;
    this.timer ??= setTimeout(() => this.saveAddress(), ADDRESS_INTERVAL_MS);
  }

  /** Writes the position to the address, unless the reader has followed a link since. */
  saveAddress() {
    if (this.timer && location.hash === this.replacedHash) history.replaceState(null, "", this.hash);
    clearTimeout(this.timer);
    this.timer = null;
  }

  isOmitted(number) {
    return this.detail !== "full" && !this.diagram.isDrawn(number);
  }

  /** Moves by a number of drawn steps. In a run that repeats forever, the cycle restarts after the last. */
  move(distance) {
    const neverSkipped = [0, this.step, this.lastStep];
    const stops = this.visibleSteps.filter((number) => neverSkipped.includes(number) || !this.isOmitted(number));
    const { loop } = this.view;
    if (loop != null && distance === 1 && this.step === stops.at(-1)) {
      const cycleStart = stops.find((number) => number > loop);
      this.goTo(cycleStart ?? this.step);
    } else {
      const index = clamp(stops.indexOf(this.step) + distance, 0, stops.length - 1);
      this.goTo(stops[index]);
    }
  }

  goToFault() {
    const faults = this.visibleSteps.filter((number) => this.view.steps[number].fault);
    this.goTo(faults.find((number) => number > this.step) ?? faults[0] ?? this.step);
  }

  /** Follows a message, or stops if it is null or already followed. */
  follow(message) {
    this.followed = message === this.followed ? null : message;
    this.goTo(this.step);
  }

  /**
   * Goes to one end of the followed message, or from there along the next message of the causal chain.
   * `from` and `to` give the direction: they name the fields of a message that hold its two steps.
   */
  goAlongMessage({ from, to }) {
    const candidates = this.view.messages.filter((message) => message[from] === this.step);
    if (this.followed) candidates.unshift(this.followed);
    const leadingAway = candidates.find((message) => message[to] != null && message[to] !== this.step);
    if (!leadingAway) return;
    this.followed = leadingAway;
    this.goTo(leadingAway[to]);
  }
}
