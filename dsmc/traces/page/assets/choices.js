// The explorer's list of the steps that are enabled or disabled after the selected one.

const CHOICE_PAGE = 100;
/** The keys from 1 to this digit take the first choices. */
const LAST_SHORTCUT = 9;

/** Renders one condition of a guard, with the reasons for its value. The value may be unknown. */
function renderConjunct({ text, value, why }) {
  let condition;
  if (value == null) condition = html("code", { class: "muted" }, "? ", text);
  else if (value) condition = html("code", { class: "true" }, "✓ ", text);
  else condition = html("code", { class: "fault" }, "✗ ", text);
  return html("div", {}, condition, why.map((line) => sentence(line, "why")));
}

/** Gives a form a field for each wide choice with one of these names. */
function showValueFields(form, names, label) {
  const fields = names.map((name) =>
    html("label", {}, html("code", {}, name), " = ", html("input", { "data-name": name, autocomplete: "off" })));
  fill(form, muted(label), fields, html("button", {}, "Find"));
  form.hidden = names.length === 0;
}

/** Returns the texts in the fields of such a form, by name. Empty ones are left out. */
function readValueFields(form) {
  const pairs = [...form.querySelectorAll("input")].map((input) => [input.dataset.name, input.value.trim()]);
  return Object.fromEntries(pairs.filter(([, text]) => text));
}

class ChoiceList {
  /** `onTake` gets the path that a chosen step ends, and `onValues` the texts that are typed for wide choices. */
  constructor(viewer, { onTake, onValues }) {
    this.viewer = viewer;
    this.onTake = onTake;
    this.showsDisabled = false;
    this.clear();

    for (const button of [$("#show-enabled"), $("#show-disabled")]) {
      button.onclick = () => {
        this.showsDisabled = button.id === "show-disabled";
        this.render();
      };
    }
    $("#choice-filter").oninput = () => this.render();
    $("#choice-list").onmouseleave = () => showSource(viewer.sources, viewer.view.steps[viewer.step].source);
    $("#step-values").onsubmit = (event) => {
      event.preventDefault();
      onValues(readValueFields(event.target));
    };
  }

  /** Forgets the choices. Their list stays on the page until it is replaced. */
  clear() {
    this.path = null;
    this.choices = null;
  }

  /** Shows the server's answer about the end of a path. */
  show(path, choices) {
    this.path = path;
    this.choices = choices;
    showValueFields($("#step-values"), choices.fields, "These steps are a sample. Find those with");
    this.render();
  }

  /** Lists the steps that take some typed values, or says why there are none. */
  showFound({ enabled = [], error }) {
    this.choices = { ...this.choices, enabled, error };
    this.render();
  }

  /** Lists the enabled or the disabled steps, at most `limit` of them. */
  render(limit = CHOICE_PAGE) {
    if (!this.choices) return;
    const { enabled, disabled, violated, fields, error } = this.choices;
    const { showsDisabled } = this;
    configure($("#show-enabled"), { "aria-pressed": !showsDisabled }, `Enabled (${enabled.length})`);
    configure($("#show-disabled"), { "aria-pressed": showsDisabled }, `Disabled (${disabled.length})`);
    fill($("#violations"), violated.map((name) => badge({ text: `${name} is violated here`, status: "violated" })));
    $("#step-values").hidden = showsDisabled || fields.length === 0;

    const matching = this.filter(showsDisabled ? disabled : enabled);
    const items = matching.slice(0, limit).map((choice, index) =>
      (showsDisabled ? this.renderDisabled(choice) : this.renderEnabled(choice, index)));
    if (matching.length === 0) items.push(error ? sentence(error, "fault empty") : sentence("No steps.", "muted empty"));
    if (matching.length > limit) {
      const label = `Show more (${matching.length - limit} left)`;
      items.push(html("button", { class: "more", onclick: () => this.render(limit * 4) }, label));
    }
    fill($("#choice-list"), items);
  }

  /** Returns the choices that contain every word in the search box. */
  filter(choices) {
    const words = $("#choice-filter").value.toLowerCase().split(/\s+/);
    return choices.filter(({ lane, title, fault, effects = [] }) => {
      const text = [this.viewer.view.lanes[lane], title, fault ? "fault" : "", ...effects].join(" ").toLowerCase();
      return words.every((word) => text.includes(word));
    });
  }

  renderDisabled(choice) {
    const { sources, view } = this.viewer;
    return html("div", { class: "item", onmousemove: () => showSource(sources, choice.source) },
      renderStepTitle(view, choice),
      html("div", {}, choice.conjuncts.map(renderConjunct)));
  }

  renderEnabled(choice, index) {
    const { sources, view } = this.viewer;
    const title = renderStepTitle(view, choice);
    const isNext = choice.digests.includes(view.path[this.path.length]?.digest);
    if (isNext) title.append(" ", html("mark", {}, "next in this path"));

    const path = [...this.path, choice.key];
    const attributes = {
      class: "item",
      onmousemove: () => showSource(sources, choice.source),
      onclick: () => this.onTake(path),
    };
    const shortcut = index < LAST_SHORTCUT ? index + 1 : null;
    const effects = html("div", { class: "effects" }, choice.effects.join(" · "));
    return html("button", attributes, html("kbd", {}, shortcut), title, effects);
  }

  /** Returns the path that ends with the enabled step at an index of the list, or null if there is none. */
  extendPath(index) {
    if (this.showsDisabled || !this.choices) return null;
    const choice = this.filter(this.choices.enabled)[index];
    return choice ? [...this.path, choice.key] : null;
  }
}
