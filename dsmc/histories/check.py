"""Checks the guarantees of operations on a recorded history. `histories.declarations` defines them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from functools import partial

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import Frozen
from dsmc.histories.budget import Budget, run_limited
from dsmc.histories.consistency import causal, convergence, session_guarantees, workloads
from dsmc.histories.consistency.reads_from import is_of_registers
from dsmc.histories.consistency.sequential import sequential
from dsmc.histories.consistency.sessions import are_in_turn
from dsmc.histories.declarations import Subject, list_implied
from dsmc.histories.findings import Finding, Weaker, all_of
from dsmc.histories.fitting import parse_initial, specification
from dsmc.histories.formats.mistakes import UNKNOWN, refuse_all
from dsmc.histories.linearization.linearizable import linearizable
from dsmc.histories.linearization.strict import check_strictly
from dsmc.histories.model import Operations
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Undecided, Verdict


class Guarantee(Frozen):
    """The checker of a guarantee on objects."""

    name: str
    decide: Callable[[Operations, Specification, Budget], Verdict]


class Workload(Frozen):
    """What one of the well-known tests asks of a history, whatever the object promises."""

    name: str
    decide: Callable[[Operations], Verdict]


#: The stronger ones before the weaker ones.
GUARANTEES = (
    Guarantee("linearizable", linearizable),
    Guarantee("sequential", sequential),
    Guarantee("causal_memory", causal.causal_memory),
    Guarantee("causal_convergent", causal.causal_convergent),
    Guarantee("causal", causal.causal),
    Guarantee("pram", causal.pram),
    Guarantee("read_your_writes", session_guarantees.read_your_writes),
    Guarantee("monotonic_reads", session_guarantees.monotonic_reads),
    Guarantee("monotonic_writes", session_guarantees.monotonic_writes),
    Guarantee("writes_follow_reads", session_guarantees.writes_follow_reads),
    Guarantee("convergent", convergence.convergent),
)
#: Those of `all`, and the one that is checked only by name.
OF_OBJECTS = (Guarantee("strict_linearizable", check_strictly), *GUARANTEES)
WORKLOADS = (
    Workload("counter_bounds", workloads.counter_bounds),
    Workload("no_lost_adds", workloads.no_lost_adds),
    Workload("constant_total", workloads.constant_total),
    Workload("nonnegative", workloads.nonnegative),
    Workload("no_long_fork", workloads.no_long_fork),
)
#: The one workload that takes `--initial`.
BANK = "constant_total"
_HARD = "sequential"  # to decide
_SKIPPED = Undecided("it is checked only if it is named")

_NAMED: dict[str, Guarantee | Workload] = {g.name: g for g in (*OF_OBJECTS, *WORKLOADS)}


def named(name: str) -> Guarantee | Workload:
    """The guarantee of a name. Raises `Mistakes`."""
    if name not in _NAMED:
        help = did_you_mean(name, _NAMED) or f"choose from all, {', '.join(_NAMED)}"
        refuse_all(f"unknown guarantee `{name}`", help, UNKNOWN)
    return _NAMED[name]


def guarantee(name: str, words: Collection[str] = ()) -> Guarantee:
    """The guarantee on objects of a name, with the words that a spec adds to it."""
    if "real_time" in words:
        return Guarantee(name, session_guarantees.IN_REAL_TIME[name])
    return next(one for one in OF_OBJECTS if one.name == name)


# ---------------------------------------------------------------- all of them


def check(
    history: Operations,
    name: str,
    spec: Specification | None,
    budget: Budget,
    initial: str | None = None,
) -> Verdict:
    """Does the history keep the guarantee? `initial` is a bank's opening, in EDN. Raises `Mistakes`."""
    match named(name):
        case Workload() if name == BANK and initial is not None:
            opening = workloads.add_up_opening(parse_initial(initial))
            return workloads.constant_total(history, opening)
        case Workload(_, decide):
            return decide(history)
        case Guarantee(_, decide_with):
            return decide_with(history, spec or specification(history, None, None), budget)


def alone(history: Operations, name: str, spec: Specification, budget: Budget) -> Finding:
    """The verdict on a guarantee that is asked alone. What its decider cannot tell, may follow."""
    verdict = check(history, name, spec, budget)
    may_follow = isinstance(verdict, Undecided) and name in weaker(_HARD)
    if may_follow and isinstance(check(history, _HARD, spec, budget), Holds):
        return Finding(name, Holds(), _HARD)
    return Finding(name, verdict)


def check_all(history: Operations, spec: Specification, seconds: float | None) -> Iterator[Finding]:
    """Every guarantee that applies to the object, each as soon as it is known; each may take so long.

    The search for sequential consistency is exponential. So it runs only where it is not weaker than what is
    known: in a linearizable history whose sessions do not wait for their answers.
    """
    verdicts: dict[str, Verdict] = {}

    def decide(name: str) -> Verdict:
        if name == _HARD and not isinstance(verdicts["linearizable"], Holds):
            return _SKIPPED
        verdicts[name] = run_limited(partial(guarantee(name).decide, history, spec), seconds)
        return verdicts[name]

    unfit = [] if is_of_registers(history, spec) else list(weaker(_HARD))
    if convergence.READS.isdisjoint(spec.functions):
        unfit.append("convergent")
    names = sorted((one.name for one in GUARANTEES), key=lambda name: name == _HARD)
    findings = all_of(names, decide, implied_in(history), dict.fromkeys(unfit, _SKIPPED))
    return (finding for finding in findings if finding.verdict is not _SKIPPED)


def implied_in(history: Operations) -> Weaker:
    """What each guarantee implies. Real time says nothing of sessions that ask while they wait."""
    in_turn = are_in_turn(history)
    return lambda name: weaker(name) if in_turn or name != "linearizable" else ()


def weaker(name: str) -> tuple[str, ...]:
    """The guarantees that one implies, the stronger ones first."""
    return list_implied(Subject.OPERATIONS, name)
