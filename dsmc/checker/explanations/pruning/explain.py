"""Adds Z3's part in a check to its report.

The impossible sides come from a search of their own. The check's searches would not do: they may run in C,
which keeps no record, and a reduction may leave out the only state in which a side is possible.
"""

from __future__ import annotations

import operator
import re
import time
from collections.abc import Callable, Container, Iterable, Iterator
from functools import partial
from itertools import combinations
from typing import Any, cast

from dsmc.backends.accelerated.wide import build_machine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.phases import phase
from dsmc.base.source import Span
from dsmc.checker.details import ProvedFact, Pruning
from dsmc.checker.explanations.pruning.conditions import (
    ConditionLog,
    RecordingMachine,
    is_connective,
)
from dsmc.checker.findings import skip_search
from dsmc.checker.limited import enforce_limits
from dsmc.checker.options import Options, Report
from dsmc.checker.run.context import RunState
from dsmc.engine.outcome import Limits, Statistics
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED, catch_stop
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Job
from dsmc.frontend.variants import derive
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import text
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import apply
from dsmc.ir.labels import label_variable
from dsmc.ir.names import DECIDE, FROM, SELF, written
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify
from dsmc.ir.system import System, is_never_stuck
from dsmc.ir.width import NARROW, list_wide_choices
from dsmc.reduce.delays.step import add_long_delays
from dsmc.reduce.interface import Applied, Expand, Reduced
from dsmc.reduce.partial_order.sets import StubbornSets
from dsmc.reduce.protocol.result import Rewriting
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.symbolic.space import SymbolicSpace
from dsmc.smt.translation import get_context
from dsmc.smt.workspace import was_called

#: The state limit of the search, unless the user gives one.
_STATES = 2_000


def add_proved_facts(report: Report, runner: RunState) -> Report:
    """Add what Z3 proved for the verdicts. Call this before other analyses use Z3."""
    tried_proof = any(attempt.reason == "invariant" for attempt in report.attempts)
    used_z3 = tried_proof or was_called(get_context)
    reduced_systems = list((runner.reduced or {}).values())
    facts = list_facts(report, reduced_systems) if used_z3 else ()
    return replace(report, pruning=Pruning(used_z3, facts))


def add_pruned_sides(report: Report, options: Options, watch: Watcher | None) -> Report:
    """Add to the report the outcomes of comparisons that the symbolic engine found impossible.

    They come from a short unreduced search of their own, because the check's searches keep no such record.
    A spec without wide values gets none.
    """
    assert report.pruning is not None
    if report.interrupted or options.engine not in ("auto", "symbolic"):
        return report

    log = ConditionLog(report.job)
    limits = replace(options.limits, states=options.limits.states or _STATES)
    with catch_stop() as caught, enforce_limits(limits), phase("listing pruned branches"):
        system = add_long_delays(report.system) or report.system
        if not list_wide_choices(system):
            return report
        statistics = record_conditions(system, log, limits, watch)
        if statistics.stopped != INTERRUPTED:
            program = derive(report.job, properties=options.properties or None).program
            stopped = record_folded_copies(report.job, program, log, limits, watch)
            if stopped:
                statistics = replace(statistics, complete=False, stopped=stopped)
    if caught.reason:
        statistics = skip_search(caught.reason).statistics

    pruning = replace(report.pruning, sides=log.list_sides(), statistics=statistics)
    return replace(report, pruning=pruning, interrupted=statistics.stopped == INTERRUPTED)


def record_conditions(
    system: y.System,
    log: ConditionLog,
    limits: Limits,
    watch: Watcher | None = None,
    narrow: int = NARROW,
) -> Statistics:
    """Search a system symbolically, and enter each evaluation of a comparison in the `log`.

    The search uses no reductions and goes on past violations, so that it misses no outcome. Tests lower
    `narrow`.
    """
    system = replace(system, properties=tuple(map(_keep_undecided, system.properties)))
    numbered = enumerate(system.properties)
    numbers = frozenset(number for number, prop in numbered if not isinstance(prop, y.APART))
    goal = Goal(numbers, untraced=numbers, exhaustive=True)
    space = SymbolicSpace(
        build_machine(system),
        goal,
        symmetric=(),
        requested=time.perf_counter(),
        narrow=narrow,
        make_machine=partial(RecordingMachine, log),
    )
    return explore(space, goal, limits, watch).statistics


def record_folded_copies(
    job: Job,
    program: Program,
    log: ConditionLog,
    limits: Limits,
    watch: Watcher | None = None,
    narrow: int = NARROW,
) -> str:
    """Check that the outcomes which the log has never seen are not just hidden by constant folding.

    Lowering may inline `book(9000)` and remove that copy of `if cents > 5000`. So the program is searched
    again with those comparisons kept. Return why that search stopped early, or "".
    """
    places = set()
    for side in log.list_sides():
        is_range_error = side.range and not side.outcome  # lowering never removes one
        if side.every_time and not is_range_error:
            places.add(side.span)
    if not places:
        return ""

    try:
        system = lower_unfolded(program, places)
    except Mistakes as mistakes:  # in code that folding removes
        return mistakes.diagnostics[0].message
    if has_same_code(system, lower(program)):
        return ""

    unfolded_log = ConditionLog(job)
    try:
        system = add_long_delays(system) or system
        return record_conditions(system, unfolded_log, limits, watch, narrow).stopped
    finally:
        log.add_possible(unfolded_log)


def _keep_undecided(prop: y.Property) -> y.Property:
    """Rewrite a property so that its condition is still evaluated, but never decides it, as in `p or true`.

    A search stops evaluating a property that it has decided, and would miss its comparisons in later states.
    """
    match prop:
        case y.Invariant() | y.Transition() | y.Quiescent():
            return replace(prop, expr=apply(Op.OR, prop.expr, x.TRUE))
        case y.NoDeadlock():
            return replace(prop, final=apply(Op.OR, prop.final, x.TRUE))
        case y.Reachable():
            return replace(prop, expr=apply(Op.AND, prop.expr, x.FALSE))
    return prop


# ---------------------------------------------------------------- unfolding
# Lowers a program so that no copy of some comparisons is folded away.
#
# Lowering inlines `book(9000)`, and turns that copy of `if cents > 5000` into its first branch. A search then
# sees only the other calls, and could conclude that the condition is never true. Here the condition becomes
# the argument of the function `DECIDE`, which returns it, and which lowering never evaluates.
#
# A thread may then take a step for a test that took none, so the system may have further states.

_COMPOUND = (
    x.Apply,
    x.Make,
    x.Field,
    x.IsCase,
    x.Cond,
    x.Let,
    x.Fold,
    x.Call,
    x.Convert,
    x.Observe,
)
_IDENTITY = x.Function(DECIDE, (("value", t.BOOL),), t.BOOL, x.Local("value", t.BOOL))


def lower_unfolded(program: Program, places: Container[Span]) -> System:
    """Lower a program so that constant folding keeps every copy of the comparisons at some places.

    Each becomes the argument of an identity function that lowering never evaluates. Raises `Mistakes`.
    """

    def protect(e: x.Expr) -> x.Expr:
        e = x.map_children(protect, e)
        if e.span not in places:
            return e
        if e.type == t.BOOL and not is_connective(e):
            return _hide(e)
        if isinstance(e, x.Convert) and isinstance(e.type, t.Int):  # a range check
            return replace(e, of=x.Cond(_hide(x.TRUE), e.of, e.of, e.of.type))
        return e

    # An abstract spec is a program of its own, whose functions lack `DECIDE`.
    protected = _map_expressions(replace(program, abstractions=()), protect)
    functions = (*protected.functions, _IDENTITY)
    return lower(replace(protected, functions=functions, abstractions=program.abstractions))


def has_same_code(unfolded: System, folded: System) -> bool:
    """Return whether two systems differ only in the calls of `DECIDE`, so that no copy was folded."""

    def reveal(e: x.Expr) -> x.Expr:
        e = x.map_children(reveal, e)
        return e.args[0] if isinstance(e, x.Call) and e.function == DECIDE else e

    functions = tuple(function for function in unfolded.functions if function.name != DECIDE)
    code = (functions, unfolded.init, unfolded.actions, unfolded.properties, unfolded.within)
    expected = (folded.functions, folded.init, folded.actions, folded.properties, folded.within)
    return bool(_map_expressions(code, reveal) == expected)


def _hide(condition: x.Expr) -> x.Expr:
    """Wrap a condition in a call of the identity function, which hides it from constant folding."""
    return x.Call(DECIDE, (condition,), t.BOOL).at(condition.span)


def _map_expressions(part: Any, change: Callable[[x.Expr], x.Expr]) -> Any:
    """Change the outermost compound expressions in any part of a program. Unchanged parts are not copied."""
    if isinstance(part, _COMPOUND):
        return change(part)
    if type(part) is tuple:
        items = tuple(_map_expressions(item, change) for item in part)
        return part if all(map(operator.is_, items, part)) else items
    if not isinstance(part, Frozen):
        return part

    old = tuple(getattr(part, name) for name in part._fields)
    new = _map_expressions(old, change)
    if new is old:
        return part
    fields = dict(zip(part._fields, new, strict=True))
    return replace(cast("Any", part), **fields)


# ---------------------------------------------------------------- facts
# States what Z3 proved for the reductions of a check, from their records.

#: A longer condition is described by the variables that it reads.
_LONGEST_CONDITION = 160
#: The other reductions with side conditions for Z3. Their phrases say what these allow.
_OTHERS = {"abandoned_requests", "early_byzantine", "saturation", "unobserved_faults"}


def list_facts(report: Report, parts: Iterable[Reduced]) -> tuple[ProvedFact, ...]:
    """Return the facts behind the reduced systems that a check has searched, and behind its proofs."""
    facts = [ProvedFact("quiescence", "every run ends, so liveness is decided in its last state")]
    for part in parts:
        for record in part.applied:
            facts += _describe_reduction(record)
        if part.hints.stubborn:
            facts += _describe_independence(part.hints.stubborn)
    # The plan may have given up a reduction, for example after a failed audit.
    facts = [fact for fact in facts if fact.purpose in report.statistics.applied]

    # An invariant covers only the states at rest of a `never stuck` property.
    names = {result.name for result in report.results if not is_never_stuck(result.prop)}
    for attempt in report.attempts:
        if attempt.reason == "invariant":
            for name in sorted(names.intersection(attempt.decided)):
                facts.append(ProvedFact("invariant", f"{name} follows from an inductive invariant"))
    return tuple(dict.fromkeys(facts))


def _describe_reduction(record: Applied) -> Iterator[ProvedFact]:
    """Put into words what the solver has proved for one reduction, such as that nothing deadlocks."""
    if isinstance(record.lift, Expand):
        yield from _describe_rewriting(record.lift.rewriting)
    if "safe_states" in record.switches:
        when = _describe_condition(x.negation(record.within), record.source)
        yield ProvedFact("safe_states", f"no violation can follow {when}")
    if "nonblocking" in record.switches:
        yield ProvedFact("nonblocking", "the processes cannot deadlock")
    for switch in _OTHERS.intersection(record.switches):
        for phrase in record.phrases:
            yield ProvedFact(switch, f"no violation is lost with {phrase}")


def _describe_rewriting(rewriting: Rewriting) -> Iterator[ProvedFact]:
    """Put into words what the solver has proved about messages, such as when one can no longer matter."""
    system = rewriting.source
    for route, condition in rewriting.dead_conditions:
        message = f"`{written(route.kind)}` from {route.sender.name} to {route.receiver.name}"
        when = _describe_condition(condition, system)
        yield ProvedFact("dead_messages", f"{message} can no longer matter {when}")
    for kind in rewriting.quorums:
        yield ProvedFact("quorums", f"a quorum of `{kind}` can be received in one step")
    for name in rewriting.tallies:
        tally = label_variable(system.variable(name))
        yield ProvedFact("tallies", f"the messages that fill {tally} can wait until it is read")
    for kind in rewriting.rejections:
        yield ProvedFact(
            "rejections", f"a `{kind}` that rejects a stale request need not be stored"
        )
    if rewriting.clocks is not None:
        yield ProvedFact("rounds", "the steps of a run can be sorted by their rounds")
    for _, kind in rewriting.notifications:
        yield ProvedFact("local_steps", f"`{kind}` can be delivered as soon as it is sent")


def _describe_condition(condition: x.Expr, system: y.System) -> str:
    """Return a phrase such as "once `term > 1`" for a condition of a reduction.

    A long condition, or one on generated variables, would mean nothing to the user. Only its variables are
    named.
    """
    condition = simplify(condition)
    if condition == x.TRUE:
        return "in any state"

    variables = [system.variable(name) for name in sorted(variables_in([condition]))]
    names = [part.name for part in x.walk(condition) if isinstance(part, x.Global | x.Local)]
    spelling = {text.ident(name): written(name) for name in names}
    spelling |= {text.ident(SELF): "receiver", text.ident(FROM): "sender"}
    code = re.sub(r"\w+", lambda word: spelling.get(word[0], word[0]), text.expr(condition))
    for role in system.roles:
        if role.size == 1:  # a spec reads the variables of such a role without an index
            code = code.replace(f"[{role.name}.1]", "")

    is_declared = all(variable.purpose is y.Purpose.DECLARED for variable in variables)
    if not variables or (is_declared and len(code) <= _LONGEST_CONDITION):
        return f"once `{code}`"
    labels = dict.fromkeys(map(label_variable, variables))
    return f"under a condition on {', '.join(labels)}"


def _describe_independence(sets: StubbornSets) -> Iterator[ProvedFact]:
    """List for each handler or action the others with which it commutes, as partial-order reduction found.

    Each has one transition for each node. If only some pairs of these commute, their number is given.
    """
    titles = [_name_step(action.origin) for action in sets.system.actions]
    # For two titles, whether each pair of their transitions commutes.
    partners: dict[str, dict[str, list[bool]]] = {}
    for first, second in combinations(range(len(titles)), 2):
        # Each transition has a bit mask of those on which it depends.
        is_dependent = sets.dependent[first] >> second & 1 or sets.dependent[second] >> first & 1
        commutes = partners.setdefault(titles[first], {}).setdefault(titles[second], [])
        commutes.append(not is_dependent)

    for title, others in partners.items():
        listed = []
        for other, commutes in others.items():
            if all(commutes):
                listed.append(other)
            elif any(commutes):
                listed.append(f"{other} ({sum(commutes)} of {len(commutes)} pairs of instances)")
        if listed:
            yield ProvedFact("partial_order", f"{title} commutes with {', '.join(listed)}")


def _name_step(origin: y.Origin) -> str:
    return f"{origin.role} `{origin.title}`".lstrip()
