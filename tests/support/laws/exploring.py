"""Laws of the explorer: it offers the steps of the spec, and opens a counterexample at its violation.

Each spec also gets an action with range errors, or one with wide choices. The reference engine ends an action
at its first error, so an interpreter that goes on says which further steps there are.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from random import Random

from dsmc import Limits
from dsmc.analyses.explorer.paths import Navigator, Path, encode_path
from dsmc.analyses.explorer.session import Session
from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.codec import decode
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job
from dsmc.checker.inputs.endless_calls import infer_endless_calls
from dsmc.checker.results import Result
from dsmc.frontend.project import Job
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.build import picks
from dsmc.ir.evaluate import World
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import RangeError
from dsmc.ir.width import is_wide_domain
from dsmc.traces.page.document import Data
from tests.support.declared import check
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import ORDINARY, Subject, strip_model
from tests.support.meaning.outcome import Outcome
from tests.support.oracle import Now, Oracle, Values

_DEPTH = 8
_OPTIONS = replace(ORDINARY, limits=Limits(states=300), keep_going=True)
_SAFETY = y.Invariant | y.Transition | y.Assertion | y.NoError | y.NoDeadlock | y.Quiescent
#: Stands for the result of a step with a range error.
_ERROR = "a range error"

#: Code that fails for some value of `law_k`, or in some branch. `{n}` is a number from 0 to 2.
_FAILING = (
    "law_small := 2 div (law_k - {n}) mod 3",
    "law_small += law_k + {n}",
    "pick law_j in 0..2; law_small := law_k - law_j + {n}",
    "pick law_j in 0..2 where 2 div (law_j - {n}) != law_k; law_small := law_j",
    "either {{ law_small -= law_k }} or {{ law_small := {n} }} or {{ law_small += law_k }}",
    "for law_j in 0..1 {{ either {{ law_small -= 1 }} or {{ law_small += law_k }} }}",
)
#: The parameters and the code of an action with wide choices. Some values have a range error.
_WIDE = (
    "(law_a in LawWide) when law_wide == 0 { law_wide := law_a }",
    "when law_wide == 0 { pick law_a in LawWide; law_wide := law_a - 7 }",
    "(law_a in LawWide, law_b in 1..60000) when law_wide == 0 { law_wide := law_a + law_b }",
    "(law_a in LawWide) when law_wide == 0 { pick law_b in 0..law_a; law_wide := law_a - law_b }",
)


def _write_failing(rng: Random) -> str:
    code = rng.choice(_FAILING).format(n=rng.randrange(3))
    return f"var law_small: 0..2 in 0..1\naction law_fail(law_k in 0..2) {{ {code} }}"


def _write_wide(rng: Random) -> str:
    seed = rng.choice(("= 0", "in LawWide"))
    return f"""type LawWide = 0..1000000000
        var law_wide: LawWide = 0
        var law_seed: LawWide {seed}
        action law_choose {rng.choice(_WIDE)}
        invariant law_rare {{ law_wide != law_seed div 2 + {rng.randrange(1, 10**8)} }}"""


def _list_jobs(subject: Subject, rng: Random) -> list[Job]:
    additions = ("", _write_failing(rng), _write_wide(rng))
    return [strip_model(subject.load(f"{subject.text}\n{added}\n")) for added in additions]


class _Interpreter(Oracle):
    """Ends only the failing path at a range error. A wide choice takes the values that a key gives it."""

    def __init__(self, system: y.System, key: Data) -> None:
        super().__init__(system)
        self._values = key.get("values", [])
        self._has_failed = False

    def list_results(self, state: Values) -> set[object]:
        results = set()
        for action in self.system.actions:
            names = (s.Let(name, value) for name, value in action.names)
            code = (*picks(action.params), *names, s.Require(action.guard), *action.body)
            results |= {self.freeze(end.state) for end in self.run(code, Now(state, {}))}
        return results | {_ERROR} if self._has_failed else results

    def world(self, state: Values, _old: Values | None = None) -> World:
        return make_world(self.system, state)

    def run(self, block: s.Block, now: Now) -> Iterator[Now]:
        if block and isinstance(pick := block[0], s.Pick) and pick.where != x.TRUE:
            block = (replace(pick, where=x.TRUE), s.Require(pick.where), *block[1:])
        return self._catch(super().run(block, now))

    def rounds(self, condition: x.Expr, body: s.Block, now: Now, count: int) -> Iterator[Now]:
        return self._catch(super().rounds(condition, body, now, count))

    def step(self, statement: s.Statement, now: Now) -> Iterator[Now]:
        if not (isinstance(statement, s.Pick) and self._is_sampled(statement)):
            yield from super().step(statement, now)
            return
        for name, text in self._values:
            if name == statement.name:
                value = decode(statement.type, json.loads(text))
                if self._is_in_domain(value, statement, now):
                    yield self.named(now, name, value)

    def _is_sampled(self, pick: s.Pick) -> bool:
        return bool(self._values) and is_wide_domain(pick.domain)

    def _is_in_domain(self, value: object, pick: s.Pick, now: Now) -> bool:
        ends = ends_of(pick.domain)
        return not ends or self.value(ends[0], now) <= value <= self.value(ends[1], now)

    def _catch(self, ends: Iterator[Now]) -> Iterator[Now]:
        try:
            yield from ends
        except RangeError:
            self._has_failed = True


def _read_result(navigator: Navigator, path: Path) -> object:
    """Return the last state of a path as the interpreter has it, or that its last step fails."""
    if path.has_failed:
        return _ERROR
    values = navigator.machine.decode(path.states[-1])
    return tuple(values[variable.name] for variable in navigator.machine.system.variables)


def _compare_steps(navigator: Navigator, keys: list[Data], choices: Data) -> Outcome:
    """Compare the steps that a session offers after a path. The navigator is not its own."""
    machine = navigator.machine
    state = navigator.follow(keys).states[-1]
    values = machine.decode(state)
    offered = [row["key"] for row in choices["enabled"]]
    paths = [navigator.follow([*keys, key]) for key in offered]
    if any(path.mismatch is not None for path in paths):
        return differ("an offered step cannot be taken", f"in {values}")
    if "would not change the state" in json.dumps(choices["disabled"]):
        return differ("a step that can run is listed as disabled", f"in {values}")
    results = [_read_result(navigator, path) for path in paths]

    if machine.is_sampled:
        for key, result in zip(offered, results, strict=True):
            is_wide = "values" in key
            if is_wide and result not in _Interpreter(machine.system, key).list_results(values):
                return differ("the spec lacks an offered step", f"{key} in {values}")
    elif set(results) != _Interpreter(machine.system, {}).list_results(values):
        return differ("the offered steps are not those of the interpreter", f"in {values}")

    targets = {path.steps[-1].target for path in paths}
    reference = build_machine(machine.system)
    if any(step.target not in targets for step in reference.steps_from(state)):
        return differ("a step of the reference engine is not offered", f"in {values}")
    return AGREES


def check_offered_steps(subject: Subject, rng: Random) -> Iterator[Outcome]:
    for job in _list_jobs(subject, rng):
        session = Session(job)
        navigator = Navigator(compile_job(infer_endless_calls(job)))
        start = rng.randint(1, session.locate_start([])["count"])
        keys = session.select_start(str(start))["path"]
        for _ in range(_DEPTH):
            choices = session.list_choices(keys)
            yield _compare_steps(navigator, keys, choices)
            going_on = [row for row in choices["enabled"] if "error: " not in str(row["effects"])]
            if not going_on:
                break
            keys = [*keys, rng.choice(going_on)["key"]]


def _open_counterexample(session: Session, result: Result) -> Outcome:
    trace = result.shown
    keys = json.loads(json.dumps(encode_path(trace.execution)))
    view = session.view(keys)
    if view["notice"] or len(view["path"]) != len(trace.execution.steps) + 1:
        return differ("a counterexample opens only in part", f"{result.name}: {view['notice']}")

    is_of_one_state = isinstance(result.prop, _SAFETY) and trace.loop is None and not result.reading
    if is_of_one_state and trace.name not in session.list_choices(keys)["violated"]:
        return differ("a counterexample opens where its property is not violated", result.name)
    return AGREES


def check_opened_counterexamples(subject: Subject, rng: Random) -> Iterator[Outcome]:
    for job in _list_jobs(subject, rng):
        session = Session(job)
        for result in check(job, _OPTIONS, on_smaller=None).results:
            if result.shown is None or result.shown.verdict != "violated":
                continue
            if result.shown.execution is None:
                yield skip("the initialisation fails")
            else:
                yield _open_counterexample(session, result)


LAWS = (
    Law(
        "explorer-steps",
        "The explorer offers the steps of the reference engine, and those that a range error hides there.",
        check_offered_steps,
        rate=0.5,
    ),
    Law(
        "explorer-runs",
        "A counterexample that the explorer opens is whole, and ends where its property is violated.",
        check_opened_counterexamples,
        rate=0.5,
    ),
)
