"""The law that more failures of a standard component hide no counterexample or witness."""

from __future__ import annotations

from dsmc import Mistakes
from dsmc.frontend.prelude.components import COMPONENTS
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import stmt as s
from tests.support.laws.law import Law, confirm, skip
from tests.support.laws.subject import get_verdict, identify
from tests.support.meaning.outcome import describe_rejection

#: The constants that count the failures of each component.
BUDGETS = {name: row.budgets for name, row in COMPONENTS.items() if row.budgets}
#: With fewer states than this, a second failure is also tried.
_TINY = 100


def list_instances(subject):
    """Return the instances whose budget can be set.

    A joined table has the budget of its leader, and `call_and_wait` rejects cancellations.
    """
    own = {item.name.text for item in subject.syntax.items if isinstance(item, ast.Component)}
    kinds = BUDGETS.keys() - own
    uses = [node for node in inside(subject.syntax) if isinstance(node, ast.Use)]
    uses = [use for use in uses if f"{use.name.text}.call_and_wait" not in subject.text]
    return [use for use in uses if use.component.text in kinds and not use.leader]


def set_budget(text, use, budget):
    """Return the text in which each budget of an instance has this value. Lines keep their numbers."""
    settings = {constant.name.text: constant.span.text for constant in use.constants}
    for name in BUDGETS[use.component.text]:
        settings[name] = f"const {name} = {budget}"
    written = "; ".join(settings.values())

    if not use.constants:
        head = text[: use.span.end]
        head = head.rpartition("{")[0] if head.endswith("}") else head
        return f"{head} {{ {written} }}{text[use.span.end :]}"
    start = use.constants[0].span.start
    end = use.constants[-1].span.end
    lost_lines = text.count("\n", start, end) - written.count("\n")
    return text[:start] + written + "\n" * lost_lines + text[end:]


def remove_failures(subject, name=""):
    """Return the text in which an instance, or each, has the budget 0. None if that is not enough."""
    uses = [use for use in list_instances(subject) if name in ("", use.name.text)]
    actions = subject.report.system.actions
    faulty = {s.find_faulty_instance(st) for action in actions for st in s.walk(action.body)} - {""}
    if ({name} if name else faulty) - {use.name.text for use in uses}:
        return None
    text = subject.text
    for use in sorted(uses, key=lambda use: -use.span.start):
        text = set_budget(text, use, 0) if use.name.text in faulty else text
    return text


def raise_budget(subject, rng):
    """A run that decides a property of any kind still decides it with one more failure."""
    if not (instances := list_instances(subject)):
        return
    use = rng.choice(instances)
    is_tiny = subject.report.statistics.states < _TINY
    yield from compare_budgets(subject, use, rng.randrange(2) if is_tiny else 0)


def compare_budgets(subject, use, budget):
    """Yield an outcome for each property that a run decides when an instance has this budget."""
    detail = ", ".join(
        f"{use.name.text}.{name} = {budget + 1}" for name in BUDGETS[use.component.text]
    )
    try:
        smaller = subject.check(set_budget(subject.text, use, budget))
        for result in (one for one in smaller.results if one.steps is not None):
            larger = subject.check(set_budget(subject.text, use, budget + 1))
            verdict = get_verdict(larger, identify(result.prop))
            yield confirm(verdict, result.verdict.value, f"{result.name} with {detail}")
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))


LAWS = (
    Law(
        "component-budget",
        "One more failure of a component hides no counterexample or witness.",
        raise_budget,
        rate=0.5,
    ),
)
