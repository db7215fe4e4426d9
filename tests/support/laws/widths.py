"""The law that a proof for all values of the wide choices also holds for a few sampled ones, and that a run
with wide values can be saved as a scenario.
"""

from __future__ import annotations

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Limits, Run, SearchConfig, Verdict
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.system import APART, AT_REST
from dsmc.ir.width import is_wide_domain
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.traces.runs.validate import decides
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.support.declared import check
from tests.support.generator.shapes.amounts import AMOUNT
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import ORDINARY, PLAIN, RANGE_ERROR, list_verdicts, strip_model

#: The ends of `Amount`. None of these ranges can be enumerated.
_WIDTHS = ((0, 10**9), (1, 2**32 - 1), (-(10**9), 10**9), (-(2**31), 0))
#: A loop that does not close would take long to reach the usual limit.
_OPTIONS = replace(ORDINARY, limits=Limits(states=150))


def cut_choices(system, rng):
    """Return a system in which each wide choice has a few boundary and random values."""
    samples = {}

    def cut(choice):
        if not (is_wide_domain(choice.domain) and (ends := ends_of(choice.domain))):
            return choice
        if choice.type not in samples:
            samples[choice.type] = _draw_values(choice.type, rng)
        value = x.Local(choice.name, choice.type)
        where = choice.where
        for sides in ((ends[0], value), (value, ends[1])):
            where = x.Apply(Op.AND, (x.Apply(Op.LE, sides, t.BOOL), where), t.BOOL)
        values = samples[choice.type]
        return replace(choice, domain=x.Lit(values, t.Seq(choice.type, len(values))), where=where)

    def cut_block(block):
        inner = (s.map_parts(statement, lambda e: e, cut_block) for statement in block)
        return tuple(cut(one) if isinstance(one, s.Pick) else one for one in inner)

    actions = tuple(
        replace(action, params=tuple(map(cut, action.params)), body=cut_block(action.body))
        for action in system.actions
    )
    return replace(system, init=cut_block(system.init), actions=actions)


def _draw_values(of, rng):
    special = (of.low + 1, of.high - 1, of.high // 2, of.high // 2 + 1, -1, 0, 1, 2)
    inside = [value for value in special if of.low < value < of.high]
    drawn = {of.low, of.high, *rng.sample(inside, 3), rng.randint(of.low, of.high)}
    return tuple(sorted(drawn))


def check_real_width(subject, rng):
    """What an ordinary check proves at a real width, no run with sampled values contradicts. Each run that
    it shows is saved as a scenario that replays.
    """
    if AMOUNT not in subject.text:
        return
    if _reports_sets(subject.report.system):
        yield skip("a history has a set of amounts, which needs a bit for each")
        return
    low, high = rng.choice(_WIDTHS)
    job = subject.load(constants=(f"LOW={low}", f"HIGH={high}"))
    report = check(strip_model(job), _OPTIONS, on_smaller=None)
    yield from _replay_saved(report)
    system, machine = report.system, PythonMachine(cut_choices(report.system, rng))
    numbers = {p.name: n for n, p in enumerate(system.properties) if not isinstance(p, APART)}
    goal = Goal(frozenset(numbers.values()))
    runs = search(machine, goal, SearchConfig(engine="python"), PLAIN.limits).runs
    has_error = list_verdicts(report)[RANGE_ERROR] == "violated"
    for result in report.results:
        if (number := numbers.get(result.name)) is None or result.steps is not None:
            continue
        detail = f"{result.name} for {low}..{high}"
        if result.verdict is Verdict.UNKNOWN:
            if not has_error:
                yield skip(f"no verdict at real width: {result.note}")
        elif machine.error in runs:
            yield differ("a proof hides a range error", detail)
        elif number in runs and _is_real(system, machine, number, runs[number]):
            yield differ(f"a sampled run decides a proved {type(result.prop).__name__}", detail)
        else:
            yield AGREES


def _replay_saved(report):
    for result in report.results:
        if result.trace and result.trace.execution:
            saved = export_scenario(report.job, result.trace, "spec.dsm")
            is_replayed = reproduces(report.job, saved)
            yield AGREES if is_replayed else differ("a saved scenario does not replay", saved)


def _reports_sets(system):
    events = (event for observer in system.observers for event in observer.occasions)
    parts = (part for event in events for of in event.types for part in t.inside(of))
    return any(isinstance(of, t.Set) and any(map(_is_integer, t.inside(of))) for of in parts)


def _is_integer(of):
    return isinstance(of, t.Int)


def _is_real(system, sampled, number, run):
    """With fewer values, a system may come to rest where the real one still has a step."""
    if not isinstance(system.properties[number], AT_REST):
        return True
    machine = build_machine(system)
    return decides(machine, number, Run((machine.encode(sampled.decode(run.states[-1])),)))


LAWS = (
    Law(
        "real-width",
        "No run with sampled values contradicts a proof for ranges of a billion values.",
        check_real_width,
        max_skipped=0.3,
        rate=8.0,
    ),
)
