"""The law that an edit which says nothing about the behaviour of a spec changes no verdict.

Lowering omits behaviour where no property seems able to tell. An edit that only changes what the properties
read, or what traces show, therefore switches some of its shortcuts on or off.
"""

from __future__ import annotations

from dataclasses import replace as replace_field

from dsmc import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import program_of
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from tests.support.declared import check
from tests.support.laws.law import Law, compare_verdicts, confirm, differ, skip
from tests.support.laws.rewriting import join_assertions
from tests.support.laws.subject import PLAIN, RANGE_ERROR, list_verdicts, strip_model
from tests.support.meaning.outcome import describe_rejection
from tests.support.meaning.rewrites import edit_text, find_nodes, replace_node

_TRUE_PROPERTY, _HIDE, _SELECTION = _RULES = ("true property", "hide", "selection")
#: The forms of property that hold if their condition is always true. The first can tell the most runs apart.
_TRANSITION = "transition"
_OTHER_FORMS = ("invariant", "quiescent", "always eventually")
#: The error for a property that looks at messages which `duplicate` merges.
_OBSERVES_MERGED = "D604"


def add_true_property(subject, rng):
    """The property reads whether each node is up, and perhaps the network, but holds in any case."""
    program = program_of(subject.job)
    conditions = [f"(forall n_ in {role.name}: n_.up or not n_.up)" for role in program.roles]
    if program.messages and rng.random() < 0.3:
        conditions.append("(network.len == 0 or network.len > 0)")
    condition = " and ".join(conditions) or "true"
    for form in (_TRANSITION, rng.choice(_OTHER_FORMS)):
        line = f"{form} idle_ {{ {condition} }}"
        yield from _compare(subject, f"{subject.text}\n{line}\n", f"with `{line}`")


def toggle_hiding(subject, _):
    """Remove the `hide` lines of each component, or else hide all its variables.

    A component with procedures stays as it is, because `hide` changes the steps of their calls.
    """
    for component in find_nodes(subject.syntax, ast.Component):
        nodes = list(inside(component))
        variables = [node.name.text for node in nodes if isinstance(node, ast.Variable)]
        lines = [node for node in nodes if isinstance(node, ast.Hide)]
        if not variables or any(isinstance(node, ast.Procedure) for node in nodes):
            continue
        if lines:
            edits = [replace_node(line, "") for line in lines]
        else:
            body = component.span.text.removesuffix("}")
            edits = [replace_node(component, f"{body}; hide {', '.join(variables)} }}")]
        detail = f"{'without' if lines else 'with'} `hide` in {component.name.text}"
        yield from _compare(subject, edit_text(subject.text, edits), detail)


def select_property(subject, rng):
    """Both checks are unreduced, so only lowering can differ."""
    names = [result.name for result in subject.report.results if result.name != RANGE_ERROR]
    if len(names) < 2:
        return
    for name in rng.sample(names, 2):
        options = replace(PLAIN, properties=(name,))
        report = check(strip_model(subject.job), options, on_smaller=None)
        yield confirm(report.result(name).verdict.value, subject.verdicts[name], f"-p {name}")


def _compare(subject, text, detail):
    try:
        found = join_assertions(list_verdicts(subject.check(text)))
    except Mistakes as mistakes:
        reason = describe_rejection(mistakes)
        is_documented = mistakes.diagnostics[0].code == _OBSERVES_MERGED
        yield skip(reason) if is_documented else differ("rejected", f"{reason} {detail}")
        return
    yield from compare_verdicts(join_assertions(subject.verdicts), found, detail)


def _apply(subject, rng):
    edits = {_TRUE_PROPERTY: add_true_property, _HIDE: toggle_hiding, _SELECTION: select_property}
    for rule, edit in edits.items():
        for outcome in edit(subject, rng):
            yield replace_field(outcome, rules=(rule,))


LAWS = (
    Law(
        "idle-edit",
        "A property that is always true, `hide`, and selecting one property change no verdict.",
        _apply,
        rate=0.3,
        rules=_RULES,
        reads_traces=False,
    ),
)
