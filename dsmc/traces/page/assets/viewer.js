// Steps through one view. The address keeps the diagram, the step, the hidden lanes and the followed message.

/** Browsers ignore a page that changes its address too often, as holding a key would. */
const ADDRESS_INTERVAL_MS = 350;
const DETAILS = ["brief", "normal", "full"];

/** Adds the full state after each step and the widest value of each variable. */
function prepareView(view) {
  let state = { values: [], down: [], byzantine: [], partition: "" };
  view.widths = new Map();
  view.states = view.steps.map(({ values = {}, crashed = [], byzantine = [], restarted = [], partition }) => {
    for (const [index, text] of Object.entries(values)) {
      const { name } = view.entries[index];
      view.widths.set(name, Math.max(view.widths.get(name) ?? 0, text.length));
    }
    state = {
      values: Object.assign([...state.values], values),
      down: [...state.down.filter((lane) => !restarted.includes(lane)), ...crashed],
      byzantine: [...state.byzantine, ...byzantine],
      partition: partition ?? state.partition,
    };
    return state;
  });
}

function showHeader({ headline, anomaly, good, reasons, details = [], doc }) {
  $("#explanation").hidden = !headline;
  configure($("#explanation"), { class: good ? "holds" : "violated" }, [
    html("h2", {}, markCode(anomaly || headline)),
    reasons.map((reason) => sentence(reason)),
    doc && sentence(doc.trim(), "muted"),
    details.length > 0 && html("details", {}, html("summary", {}, "Details"), details.map((line) => sentence(line))),
  ]);
}

function showScenario(text) {
  fill($("#scenario pre"), text);
  $("#copy-scenario").onclick = (event) => copyText(event.target, text);
  $("#download").onclick = () => html("a", {
    href: `data:application/octet-stream,${encodeURIComponent(text)}`,
    download: `${text.match(/^scenario (\w+)/m)[1]}.dsm`,
  }).click();
  $("#scenario").showModal();
}

class Viewer {
  constructor(onStep = () => {}) {
    this.onStep = onStep;
    const next = ($("#next").onclick = () => this.move(1));
    const previous = ($("#previous").onclick = () => this.move(-1));
    const keys = {
      ArrowRight: next, ArrowDown: next, j: next,
      ArrowLeft: previous, ArrowUp: previous, k: previous,
      PageDown: () => this.move(10),
      PageUp: () => this.move(-10),
      Home: ($("#first").onclick = () => this.go(0)),
      End: ($("#last").onclick = () => this.go(this.last)),
      a: () => this.toggleDetail("full"),
      b: () => this.toggleDetail("brief"),
      f: () => this.goToFault(),
      "[": () => this.travel("ended", "sent"),
      "]": () => this.travel("sent", "ended"),
      Escape: () => this.follow(null),
      "?": ($("#show-help").onclick = () => $("#help").showModal()),
    };
    onKey((key) => keys[key]);
    for (const detail of DETAILS) $(`#${detail}`).onclick = () => this.showDiagram(detail);
    addEventListener("resize", () => this.diagram?.placePanels());
    $("#slider").oninput = (event) => this.go(Number(event.target.value));
    $("#link").onclick = (event) => copyText(event.target, new URL(this.hash, location.href).href);
    for (const heading of document.querySelectorAll("aside h2")) {
      heading.onclick = () => heading.parentElement.classList.toggle("folded");
    }
  }

  /** Shows a view at the position that the address gives. */
  show(view, sources, address) {
    prepareView(view);
    Object.assign(this, { view, sources, address, last: view.steps.length - 1 });
    this.step = clamp(parseInt(address.step ?? this.last) || 0, 0, this.last);
    this.hiddenLanes = new Set(address.hide?.split("-").map(Number));
    this.followed = view.messages[parseInt(address.message)];
    $("#results").hidden = true;
    $("#viewer").hidden = false;
    $("#source").hidden = Boolean(view.history);
    $("#slider").max = this.last;
    $("#detail").hidden = !view.story;
    showHeader(view);
    const detail = address.steps === "all" ? "full" : address.steps;
    this.showDiagram(DETAILS.includes(detail) ? detail : document.body.dataset.detail);
  }

  /** Shows the diagram at a level of detail. Some views have only the full one. */
  showDiagram(detail) {
    const drawings = { brief: this.view.brief, normal: this.view.story, full: this.view.diagram };
    this.detail = drawings[detail] ? detail : "full";
    const isDefault = !drawings.normal || this.detail === document.body.dataset.detail;
    this.address.steps = isDefault ? null : this.detail.replace("full", "all");
    for (const level of DETAILS) $(`#${level}`).setAttribute("aria-pressed", level === this.detail);
    this.diagram = new Diagram(this, drawings[this.detail]);
    this.draw();
  }

  toggleDetail(detail) {
    this.showDiagram(this.detail === detail ? "normal" : detail);
  }

  draw() {
    const { view, hiddenLanes } = this;
    const lanes = [...view.lanes.keys()].filter((lane) => !hiddenLanes.has(lane));
    this.visibleSteps = [...view.steps.keys()].filter((number) => {
      const { lane, values = {} } = view.steps[number];
      const changesVisibleNode = Object.keys(values).some((index) => lanes.includes(view.entries[index].lane));
      return !hiddenLanes.has(lane) || changesVisibleNode || number === this.step;
    });
    $("#filters").hidden = view.lanes.length < 2;
    fill($("#filters"),
      view.lanes.map((name, lane) => html("button", {
        "aria-pressed": !hiddenLanes.has(lane),
        title: "Fade this lane and skip its steps. Shift-click keeps only this lane.",
        onclick: (event) => this.toggleLane(lane, event.shiftKey),
      }, name)),
      hiddenLanes.size > 0 && html("button", { onclick: () => this.hideLanes([]) }, "Show all"));
    this.diagram.filter(hiddenLanes, this.visibleSteps);
    this.go(this.step);
  }

  toggleLane(toggled, alone) {
    const isHidden = (lane) => (alone ? lane !== toggled : this.hiddenLanes.has(lane) !== (lane === toggled));
    this.hideLanes([...this.view.lanes.keys()].filter(isHidden));
    $("#filters").children[toggled].focus();
  }

  hideLanes(lanes) {
    this.hiddenLanes = new Set(lanes);
    this.draw();
  }

  go(number) {
    this.step = number;
    if (!this.visibleSteps.includes(number)) return this.draw();
    const { view } = this;
    const step = view.steps[number];
    $("#slider").value = number;
    fill($("#position"), `Step ${number} of ${this.last}`);
    const open = (view.operations ?? []).filter((o) => o.lane === step.lane && o.begun < number && number < (o.ended ?? Infinity));
    const lines = [...step.effects, ...open.map(({ text }) => `during ${text}`)];
    fill($("#step"), stepTitle(view, step),
      this.isOmitted(number) && muted("This diagram leaves out this step."),
      lines.map((line) => html("div", { class: "effects" }, line)));
    showMessages(this);
    (view.history ? showHistory : showState)(this);
    showSource(this.sources, step.source);
    this.diagram.select(number, this.followed);
    this.onStep();
    const position = { step: number, hide: [...this.hiddenLanes].join("-"), message: this.followed?.number };
    this.hash = makeAddress({ ...this.address, ...position });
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
    return this.detail !== "full" && !this.diagram.isDrawn[number];
  }

  move(distance) {
    const steps = this.visibleSteps.filter((number) => !this.isOmitted(number) || [0, this.step, this.last].includes(number));
    const index = steps.indexOf(this.step) + distance;
    const wraps = distance === 1 && index === steps.length && this.view.loop != null;
    const cycleStart = wraps ? steps.find((number) => number > this.view.loop) : null;
    this.go(cycleStart ?? steps[clamp(index, 0, steps.length - 1)]);
  }

  goToFault() {
    const faults = this.visibleSteps.filter((number) => this.view.steps[number].fault);
    this.go(faults.find((number) => number > this.step) ?? faults[0] ?? this.step);
  }

  follow(message) {
    this.followed = message === this.followed ? null : message;
    this.go(this.step);
  }

  /** Goes to one end of the followed message, or from there along the next message of the causal chain. */
  travel(from, to) {
    const leadsAway = (message) => message?.[to] != null && message[to] !== this.step;
    const message = [this.followed, ...this.view.messages.filter((m) => m[from] === this.step)].find(leadsAway);
    if (!message) return;
    this.followed = message;
    this.go(message[to]);
  }
}
