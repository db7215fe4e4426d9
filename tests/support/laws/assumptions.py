"""Laws about the assumptions that a report states: its constants, and its punctual threads."""

from __future__ import annotations

from dsmc import Mistakes
from dsmc.checker.api import compile_job
from dsmc.checker.details.configuration import evaluate_configuration
from dsmc.checker.ledger import is_witness
from dsmc.frontend.prelude.components import COMPONENTS
from dsmc.frontend.syntax import ast
from dsmc.ir.system import Invariant, Reachable
from tests.support.laws.law import Law, compare_verdicts, confirm, differ, skip
from tests.support.laws.subject import list_verdicts
from tests.support.meaning.outcome import describe_rejection
from tests.support.meaning.rewrites import edit_text, find_nodes

#: The constants of the standard components that count faults.
BUDGETS = tuple(name for component in COMPONENTS.values() for name in component.budgets)
_FAULTY = """
component law_Link {{
  const DROPS = 0
  stable used: 0..DROPS = 0
  var sent: bool = false
  callback lost() {{ sleep 1 }}
  atomic proc drop() {{ used += 1; emit fault "drop" }}
  proc push() {{ {} }}
}}
"""
#: Ways to fail within a budget. Each leads to a `sleep`: that of `lost`, or that of the caller's `catch`.
FAILURES = (
    'try { sent := true } or { require used < DROPS; used += 1; emit fault "drop" }',
    "try { sent := true } or { require DROPS > 0 and used < DROPS; drop() }",
    "either { sent := true } or { require DROPS > 0 and used < DROPS; drop(); lost() }",
    "either { sent := true } or { pick n in 1..DROPS where n > used; drop(); lost() }",
    'if DROPS > 0 and used < DROPS { used += 1; emit fault "drop"; lost() }',
    "while DROPS > 0 and used < DROPS { drop(); lost() }",
    "for n in 1..DROPS { drop(); lost() }",
    "receive { timeout when DROPS > 0 and used < DROPS { drop(); lost() } timeout { skip } }",
)


def reproduce_constants(subject, _rng):
    """Setting every constant to the value that the report prints must give the same system."""
    printed = evaluate_configuration(subject.job).constants
    if not printed:
        return
    given = [f"{name}={value}" for name, value in printed]
    try:
        job = subject.load(constants=given)
        is_same = compile_job(job) == compile_job(subject.job)
    except Mistakes as mistakes:
        yield differ("rejected", f"{describe_rejection(mistakes)} with {given}")
        return
    yield confirm(evaluate_configuration(job).constants, printed, "the printed constants")
    if not is_same:
        found = subject.check(constants=given)
        yield confirm(found.statistics.states, subject.report.statistics.states, "the states")
        yield from compare_verdicts(subject.verdicts, list_verdicts(found), f"with {given}")


def write_failure(text, role, failure):
    """Return a text in which a role has one more process, which sleeps after a fault of a component."""
    added = (
        "\nuse law_link: law_Link\nprocess law_user { try { law_link.push() } catch { sleep 1 } }\n"
    )
    place = role.span.end - 1
    return edit_text(text, [(place, place, added)]) + _FAULTY.format(failure)


def vary_budgets(subject, rng):
    """The same threads must be punctual without the declared faults, and with any budget of a component."""
    if not (roles := find_nodes(subject.syntax, ast.Role)):
        return
    text = write_failure(subject.text, rng.choice(roles), rng.choice(FAILURES))
    try:
        plain = evaluate_configuration(subject.load(text))
        names = [name for name, _ in plain.constants if name.endswith(("law_link.DROPS", *BUDGETS))]
        for budget, faults in ((0, ""), (1, None), (2, "")):
            job = subject.load(text, constants=[f"{n}={budget}" for n in names], faults=faults)
            compile_job(job)
            found = evaluate_configuration(job).punctual
            yield confirm(found, plain.punctual, f"the punctual threads with budgets of {budget}")
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))


def _declare(subject, processes, words):
    return edit_text(subject.text, [(p.span.start, p.span.start, f"{words} ") for p in processes])


def declare_punctuality(subject, _rng):
    """Declaring what was inferred changes nothing, and `not punctual` only adds runs."""
    punctual = evaluate_configuration(subject.job).punctual
    inferred = [
        process
        for role in find_nodes(subject.syntax, ast.Role)
        for process in role.members
        if isinstance(process, ast.Process) and not process.punctuality
        if (role.name.text, process.name.text if process.name else "") in punctual
        if sum(isinstance(m, ast.Process) and m.name == process.name for m in role.members) == 1
    ]
    if not inferred:
        return
    declared = subject.check(_declare(subject, inferred, "punctual"))
    yield confirm(declared.statistics.states, subject.report.statistics.states, "the states")
    yield from compare_verdicts(subject.verdicts, list_verdicts(declared), "if declared punctual")
    ordinary = list_verdicts(subject.check(_declare(subject, inferred, "not punctual")))
    for result in subject.report.results:
        has_run = result.verdict.value == ("holds" if is_witness(result.prop) else "violated")
        if has_run and isinstance(result.prop, Invariant | Reachable):
            own, other = subject.verdicts[result.name], ordinary[result.name]
            yield confirm(other, own, f"{result.name} if not punctual")


LAWS = (
    Law(
        "printed-constants",
        "The constants that a report prints give the same system.",
        reproduce_constants,
        rate=0.3,
    ),
    Law(
        "punctual-budgets",
        "Which threads are punctual does not depend on the fault budgets.",
        vary_budgets,
        rate=0.3,
    ),
    Law(
        "declared-punctuality",
        "Declaring the inferred punctuality changes nothing.",
        declare_punctuality,
        rate=3,
    ),
)
