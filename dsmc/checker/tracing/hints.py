"""Hints for violations that may be mistakes in how a property or an action is declared.

Each hint rests on a *witness*: steps without faults that continue the counterexample, and satisfy the
property. If a short search finds none, there is no hint. For example, money that a transfer has minted stays
minted, however many transfers follow, so it would be wrong to advise making them `fair`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from itertools import cycle, islice
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.names import is_within, written
from dsmc.traces.explanation.cone import Cone
from dsmc.traces.explanation.why import decide
from dsmc.traces.model import Trace
from dsmc.traces.runs.lasso import Lasso
from dsmc.traces.runs.steps import steps_of
from dsmc.traces.wording.forever import UNFAIR

#: The search for a witness gives up after this many states.
_STATES = 200


class _Continuation(NamedTuple):
    """A run that begins like a counterexample, and the steps that it adds."""

    states: tuple[State, ...]
    added: tuple[TracedStep, ...] = ()


def find_hint(
    job: Job, machine: PythonMachine, prop: y.Property, run: Run, trace: Trace, *, fair: bool
) -> str:
    """Return a hint if a counterexample may be due to a slip in the spec and not to its design, or else "".

    The slips are a plain `action` that should be `fair`, and a goal that was written as an invariant.
    """
    if isinstance(prop, y.Temporal):
        is_unfair = fair and any(UNFAIR in reason for reason in trace.reasons)
        return _suggest_fairness(_list_neglected(job, machine, prop, run)) if is_unfair else ""
    if y.is_never_stuck(prop) and run.start is not None:
        from dsmc.traces.runs.stuck import get_work_explorer

        helpful = get_work_explorer(machine, prop).list_helpful_requests(run)
        optional = _list_optional_actions(job, machine.system)
        return _suggest_fairness(step for step in helpful if step.action in optional)
    is_generated = any(prop.name in observer.properties for observer in machine.system.observers)
    if is_generated or y.find_refinement(prop):
        return ""
    if isinstance(prop, y.Quiescent):
        # An action that the run takes has led to the violation. If running it again hides the damage, as
        # a further write does for a stale cache, that is no reason to make it `fair`.
        taken = {step.action.name for step in steps_of(machine, prop, run)}
        optional = [
            action
            for action in _list_optional_actions(job, machine.system)
            if action.name not in taken
        ]
        witness = _make_true(machine, prop, run, optional) if optional else ()
        return _suggest_fairness(step for step in witness if step.action in optional)
    fails_at_start = run.length == 0
    if isinstance(prop, y.Invariant) and fails_at_start and _is_goal(job, machine, prop, run):
        return (
            f"an invariant must hold from the start; if `{prop.name}` is a goal,"
            " write `quiescent`, `eventually` or `reachable`"
        )
    return ""


def _suggest_fairness(steps: Iterable[TracedStep]) -> str:
    """Return the hint to declare the actions of these steps `fair`, or "" if there are none."""
    names = ", ".join(dict.fromkeys(f"`{_name_action(step.action)}`" for step in steps))
    if not names:
        return ""
    return f"a plain `action` ({names}) never has to run; if it must, write `fair action`"


def _name_action(action: y.Action) -> str:
    return written(action.origin.starts or action.origin.text)


def _list_optional_actions(job: Job, system: y.System) -> list[y.Action]:
    """Return the actions that no fairness forces to happen, and that the user could declare `fair`.

    Those of the standard library model what may never happen, such as a lost request that still arrives.
    """
    standard = [instance.name for instance in unchosen(job).instances if instance.is_standard]
    optional = []
    for action in system.actions:
        origin = action.origin
        is_plain = origin.kind is y.Kind.REQUEST and not origin.variants
        is_in_library = any(is_within(_name_action(action), instance) for instance in standard)
        if is_plain and not is_in_library:
            optional.append(action)
    return optional


def _list_neglected(
    job: Job, machine: PythonMachine, prop: y.Temporal, lasso: Run
) -> list[TracedStep]:
    """Return optional steps that the cycle of a lasso never takes, and that lead to the property's goal."""
    assert lasso.start is not None
    decode = cache(machine.decode)

    def is_satisfied(states: Sequence[State]) -> bool:
        stuttering = Lasso(machine.system, list(map(decode, states)), start=len(states) - 1)
        return stuttering.holds(prop.formula)

    ends = range(lasso.start, len(lasso.states))[:_STATES]
    prefixes = [lasso.states[: end + 1] for end in ends]
    optional = _list_optional_actions(job, machine.system)
    witness = _find_witness(machine, prop, prefixes, optional, is_satisfied)

    taken = {step.key for step in steps_of(machine, prop, lasso)[lasso.start :]}
    return [step for step in witness if step.action in optional and step.key not in taken]


def _is_goal(job: Job, machine: PythonMachine, prop: y.Invariant, run: Run) -> bool:
    """Return whether an invariant is false in every initial state, and true later in some run."""
    system = machine.system
    reads = set(looked_at([prop.expr], system.functions_by_name))
    if all(reads.isdisjoint(s.assigned(action.body)) for action in system.actions):
        return False
    if any(_is_true(machine, prop, state) for state in islice(machine.starts, _STATES)):
        return False
    return bool(_make_true(machine, prop, run, _list_optional_actions(job, system)))


def _make_true(
    machine: PythonMachine, prop: y.Invariant | y.Quiescent, run: Run, optional: list[y.Action]
) -> tuple[TracedStep, ...]:
    """Return steps that make a property's condition true after a run, or none if the search fails."""
    return _find_witness(
        machine, prop, [run.states], optional, lambda states: _is_true(machine, prop, states[-1])
    )


def _find_witness(
    machine: PythonMachine,
    prop: y.Property,
    prefixes: Iterable[tuple[State, ...]],
    optional: list[y.Action],
    is_satisfied: Callable[[Sequence[State]], bool],
) -> tuple[TracedStep, ...]:
    """Return steps that continue one of some runs until it satisfies a property, or none if that fails.

    They are work, or steps of the `optional` actions that can affect the property. The search takes the
    oldest and the newest waiting run in turn, so that it finds a near goal and often a distant one.
    """
    work = [action for action in machine.system.actions if action.origin.kind.is_work]
    cone_of_influence = Cone(machine.system, prop)
    waiting = deque(map(_Continuation, prefixes))
    if any(is_satisfied(prefix.states) for prefix in waiting):
        return ()  # to stop would be enough, so no further step proves anything

    seen = {prefix.states[-1] for prefix in waiting}
    turns = cycle((waiting.popleft, waiting.pop))
    while waiting and len(seen) < _STATES:
        run = next(turns)()
        last = run.states[-1]
        choices = filter(cone_of_influence.contains, machine.steps_from(last, optional))
        for step in (*choices, *machine.steps_from(last, work)):
            if step.target is None or step.target in seen:
                continue
            longer = _Continuation((*run.states, step.target), (*run.added, step))
            if is_satisfied(longer.states):
                return longer.added
            seen.add(step.target)
            waiting.append(longer)
    return ()


def _is_true(machine: PythonMachine, prop: y.Invariant | y.Quiescent, state: State) -> bool:
    return bool(decide(prop.expr, make_world(machine.system, machine.decode(state)), {}))
