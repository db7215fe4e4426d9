"""The law that adding a fault never turns *violated* into *holds*, since a fault never has to occur."""

from __future__ import annotations

from dsmc import Mistakes
from dsmc.checker.api import program_of
from dsmc.ir import types as t
from dsmc.ir.protocol import NetworkKind
from dsmc.ir.system import Temporal, is_never_stuck
from tests.support.laws.faults import join_lines, list_lines
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.stuck_methods import WAYS, prove
from tests.support.laws.subject import get_verdict, identify
from tests.support.meaning.outcome import describe_rejection

_OF_NODES = ("crash", "restart", "outage", "pause", "slow", "byzantine")
_OMISSIONS = ("omit send", "omit receive")


def add_faults(subject, rng):
    """A property with a counterexample or a witness does not get the opposite verdict with another fault.

    It may become unknown, because the added fault can need an abstraction or exceed the limit of states.
    """
    decided = [result for result in subject.report.results if result.steps is not None]
    if not decided:
        return
    declared = [line.text for line in list_lines(subject.job)]
    has_lasso = any(isinstance(result.prop, Temporal) for result in decided)

    for line in _draw_lines(program_of(subject.job), rng, has_lasso):
        faults = join_lines((*declared, line))
        try:
            report = subject.check(faults=faults)
        except Mistakes as mistakes:
            yield skip(describe_rejection(mistakes))
            continue
        for result in decided:
            verdict = get_verdict(report, identify(result.prop))
            if verdict == result.verdict.value:
                yield AGREES
            elif verdict == "unknown":
                yield skip("no verdict to compare")
            else:
                yield differ("a fault hides a run", f'{result.name} with --faults "{faults}"')


def add_copies_to_stuck_design(subject):
    """The proof by fresh messages accepts no stuck design to which an unlimited `duplicate` was added.

    A check of a small spec never gets to that proof, so this calls it directly. A brute-force search cannot
    be its oracle here, because that would merge the same copies.
    """
    results = subject.report.results
    stuck = [r.name for r in results if is_never_stuck(r.prop) and r.steps is not None]
    queued = [m for m in program_of(subject.job).messages if m.network is NetworkKind.FIFO]
    if not (stuck and queued):
        return
    declared = [line.text for line in list_lines(subject.job)]
    for message in queued:
        faults = join_lines((*declared, f"duplicate {message.kind.name}"))
        try:
            proved = prove(subject.load(faults=faults), WAYS["in Python"])
        except Mistakes as mistakes:
            yield skip(describe_rejection(mistakes))
            continue
        if proved.intersection(stuck):
            yield differ("a fault hides a stuck state", f'with --faults "{faults}"')
        else:
            yield AGREES


def _apply(subject, rng):
    yield from add_faults(subject, rng)
    yield from add_copies_to_stuck_design(subject)


def _draw_lines(program, rng, has_lasso):
    """Return a random fault. An unlimited `duplicate` changes how fairness works, so a lasso gets it too."""
    in_flight = [one for one in program.messages if one.network is not NetworkKind.SYNCHRONOUS]
    lines = []
    if in_flight and rng.random() < 0.6:
        lines.append(_draw_message_fault(rng.choice(in_flight), rng))
    elif program.roles:
        name = rng.choice(_OF_NODES + _OMISSIONS if in_flight else _OF_NODES)
        line = f"{name} {rng.choice(program.roles).name}{_draw_budget(rng)}"
        lines.append("partition at most 1" if rng.random() < 0.1 else line)
    if has_lasso and in_flight and not any(message.delay for message in in_flight):
        lines.append("duplicate")
    return lines


def _draw_message_fault(message, rng):
    names = ["lose", "lose", "duplicate", "corrupt"]
    if message.network is NetworkKind.FIFO:
        names.append("reorder")
    line = f"{rng.choice(names)} {message.kind.name}"

    tests = [test for name, of in message.kind.fields for test in _list_tests(name, of)]
    if tests and rng.random() < 0.5:
        return f"{line} at most 1 when {rng.choice(tests)}"
    return line + _draw_budget(rng)


def _list_tests(field, of):
    match of:
        case t.Bool():
            return [field, f"not {field}"]
        case t.Int(low, high):
            return [f"{field} == {low}", f"{field} == {min(low + 1, high)}"]
    return []


def _draw_budget(rng):
    return rng.choice((" at most 1", " at most 1", ""))


LAWS = (
    Law(
        "added-fault",
        "No counterexample or witness disappears when a fault is added.",
        _apply,
        max_skipped=0.3,
        reads_traces=False,
    ),
)
