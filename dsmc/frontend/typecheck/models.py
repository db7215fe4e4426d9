"""Models: what they set, and what they expect."""

from __future__ import annotations

from typing import TypeAlias

from dsmc.base.diagnostics import Problems
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.instance import ExpectNetwork, Instance
from dsmc.ir.protocol import NetworkKind

#: The words for how a property turns out, and whether it then is as it should be.
OUTCOMES = {
    "holds": "holds", "violated": "violated", "unknown": "unknown",
    "reachable": "holds", "unreachable": "violated", "possible": "holds", "impossible": "violated",
}  # fmt: skip
#: What can be counted.
COUNTS = ("states", "transitions", "generated", "depth", "initial")
CAP_CLASSES = ("CP", "AP", "both", "neither")
_NETWORKS = {kind.value for kind in NetworkKind}


class ExpectProperty(Node):
    """`expect agreement violated in 7 steps`; `word` says how it turns out, as it was written."""

    name: str
    word: str
    steps: int | None

    @property
    def outcome(self) -> str:
        """`holds`, `violated` or `unknown`."""
        return OUTCOMES[self.word]


class ExpectAll(Node):
    """`expect all hold`"""


class ExpectCount(Node):
    """`expect states 288`"""

    what: str
    number: int


class ExpectCovered(Node):
    """`expect covered`: every action, statement of a process and fault happens."""


class ExpectTolerance(Node):
    """`expect agreement tolerates { … } or { … }`. With `never holds`, there are no budgets."""

    name: str
    budgets: tuple[ast.Faults, ...]


class ExpectClass(Node):
    """`expect cap AP`"""

    name: str

    @property
    def text(self) -> str:
        """The words after `expect`."""
        return f"cap {self.name}"


Expectation: TypeAlias = (
    ExpectProperty | ExpectAll | ExpectCount | ExpectCovered | ExpectTolerance | ExpectClass
)


class AcceptExcuse(Node):
    """`expect atomicity excuses no_blocking`"""

    name: str
    excuse: str


class AcceptVacuity(Node):
    """`expect fair_refusal vacuous`"""

    name: str


class AcceptUnused(Node):
    """`expect Order.SoldOut unused`"""

    name: str


#: A line that accepts a caveat. It does not change which properties the model expects to hold.
Acceptance: TypeAlias = AcceptExcuse | AcceptVacuity | AcceptUnused


#: Values for fields of `Options` and `Limits`, by name.
Settings: TypeAlias = tuple[tuple[str, str | int], ...]

_STRATEGIES: dict[str, tuple[str, str | int]] = {
    "breadth first": ("order", "breadth"),
    "depth first": ("order", "depth"),
    "by fingerprints": ("store", "fingerprint"),
    "by lineage": ("strategy", "lineage"),
    "until first violation": ("first", True),
}
_UNITS = {
    "states": ("states", 1),
    "second": ("seconds", 1),
    "seconds": ("seconds", 1),
    "MiB": ("memory", 1 << 20),
    "GiB": ("memory", 1 << 30),
}
_LARGEST_LIMIT = 10**15


class Model(Node):
    """A finite instance of a spec, and what is expected of it. `spec` is the path as written."""

    name: str
    spec: ast.Quoted | None
    instance: Instance
    expectations: tuple[Expectation, ...]
    doc: str = ""
    settings: Settings = ()
    acceptances: tuple[Acceptance, ...] = ()


def models_of(parsed: Parsed, problems: Problems) -> tuple[Model, ...]:
    """The models that a file declares, in its order."""
    found: list[Model] = []
    names: set[str] = set()
    for item in parsed.file.items:
        if not isinstance(item, ast.Model):
            continue
        if item.name.text in names:
            problems.add("D202", item.name.span, f"the model `{item.name.text}` is declared twice")
        names.add(item.name.text)
        model = _model(item, problems, parsed.doc(item))
        if _is_saved_scenario(item, parsed):
            model = replace(model, instance=replace(model.instance, pins_network=False))
        found.append(model)
    return tuple(found)


def _is_saved_scenario(model: ast.Model, parsed: Parsed) -> bool:
    """Return whether a model has the form in which dsmc saves a run: it is named after its scenario.

    Its `network` line only records the default under which the run was found, and pins nothing.
    """
    scenarios = (item for item in parsed.file.items if isinstance(item, ast.Scenario))
    return model.spec is None and any(scenario.name == model.name for scenario in scenarios)


def _model(node: ast.Model, problems: Problems, doc: str) -> Model:
    expectations: list[Expectation] = []
    acceptances: list[Acceptance] = []
    instance = Instance()
    for item in node.items:
        if isinstance(item, ast.Expect):
            made = _expectation(item.words, item, problems)
            if isinstance(made, ExpectNetwork):
                lines = (*instance.expected_networks, made.at(_named(item)))
                instance = replace(instance, expected_networks=lines)
            elif isinstance(made, Acceptance):
                acceptances.append(made.at(_named(item)))
            elif made is not None:
                expectations.append(made.at(_named(item)))
        else:
            instance = _with(instance, item, problems)
    classes = [expected for expected in expectations if isinstance(expected, ExpectClass)]
    for repeated in classes[1:]:
        problems.add("D202", repeated.span, "the CAP class is expected more than once")
    settings = _read_settings(node, problems)
    model = Model(
        node.name.text, node.spec, instance, tuple(expectations), doc, settings, tuple(acceptances)
    )
    return model.at(node.name.span)


def _read_settings(node: ast.Model, problems: Problems) -> Settings:
    settings: dict[str, str | int] = {}
    for item in (item for item in node.items if isinstance(item, ast.Setting)):
        setting = _STRATEGIES.get(" ".join(item.words))
        match item.words:
            case ("at", "most", number, unit) if unit in _UNITS and number[0].isdigit():
                name, factor = _UNITS[unit]
                setting = (
                    (name, int(number) * factor) if 0 < float(number) <= _LARGEST_LIMIT else None
                )
        if setting is None:
            forms = ", ".join(f"`{form}`" for form in _STRATEGIES)
            help = f"after `explore`, write {forms}, or `at most N` states, seconds, MiB or GiB"
            problems.add("D420", item.span, "invalid search setting", help=help)
        elif setting[0] in settings:
            problems.add("D202", item.span, "this search setting is given more than once")
        else:
            settings[setting[0]] = setting[1]
    return tuple(settings.items())


def _with(instance: Instance, item: ast.ModelItem, problems: Problems) -> Instance:
    """The instance with one more line of a model; as in a spec, several blocks of faults are one."""
    match item:
        case ast.Const(name, _, None):
            problems.add("D401", name.span, f"the model gives `{name.text}` no value")
        case ast.Const(name, _, value):
            if name.text in {given.text for given, _ in instance.constants}:
                problems.add("D202", name.span, f"`{name.text}` is set more than once")
            typed = (*instance.typed, item) if item.type else instance.typed
            return replace(instance, constants=(*instance.constants, (name, value)), typed=typed)
        case ast.Faults(clauses):
            before = instance.faults.clauses if instance.faults is not None else ()
            return replace(instance, faults=ast.Faults((*before, *clauses)).at(item.span))
        case ast.Network(kind):
            if instance.network is not None:
                problems.add("D202", kind.span, "the network is declared twice")
            return replace(instance, network=item)
        case ast.Detector():
            if instance.detector is not None:
                problems.add("D202", item.span, "the detector is declared twice")
            return replace(instance, detector=item)
        case ast.Explore():
            return replace(instance, explore=(*instance.explore, item))
    return instance


def _named(item: ast.Expect) -> Span:
    """The place of what is expected to be in some way: the first word after `expect`."""
    start = item.span.start + item.span.text.index(item.words[0], len("expect"))
    return Span(item.span.source, start, start + len(item.words[0]))


def _expectation(
    words: tuple[str, ...], item: ast.Expect, problems: Problems
) -> Expectation | Acceptance | ExpectNetwork | None:
    match words:
        case (name, "tolerates") if item.budgets:
            return ExpectTolerance(name, item.budgets)
        case _ if item.budgets:
            pass
        case (name, "never", "holds"):
            return ExpectTolerance(name, ())
        case ("all", "hold"):
            return ExpectAll()
        case ("covered",):
            return ExpectCovered()
        case (name, "excuses", excuse):
            return AcceptExcuse(name, excuse)
        case (name, "vacuous"):
            return AcceptVacuity(name)
        case (name, "unused"):
            return AcceptUnused(name)
        case (name, kind) if kind in _NETWORKS:
            return ExpectNetwork(name, kind)
        case (what, number) if what in COUNTS and number.isdigit():
            return ExpectCount(what, int(number))
        case (name, outcome) if outcome in OUTCOMES:
            return ExpectProperty(name, outcome, None)
        case (name, outcome, "in", steps, "steps" | "step") if (
            outcome in OUTCOMES and steps.isdigit()
        ):
            return ExpectProperty(name, outcome, int(steps))
        case ("cap", name) if name in CAP_CLASSES:
            return ExpectClass(name)
        case ("cap", *_) | ("CP" | "AP",):
            help = (
                "write `expect cap CP`, `expect cap AP`, `expect cap both` or `expect cap neither`"
            )
            problems.add("D406", item.span, "invalid expectation of a CAP class", help=help)
            return None
    problems.add(
        "D406",
        item.span,
        "invalid expectation",
        help="for example `expect all hold`, `expect agreement holds`,"
        " `expect agreement violated in 7 steps`, `expect done reachable`, `expect states 288`,"
        " `expect covered`, `expect cap AP`, `expect agreement tolerates { lose at most 1 }`",
    )
    return None
