"""A condition on the command line gets the verdict of the same property in the file."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.cli.questions import Questions
from dsmc.frontend.syntax import ast
from tests.support.laws.law import AGREES, Law, confirm, differ
from tests.support.laws.subject import ORDINARY, strip_model
from tests.support.meaning.rewrites import edit_text, replace_node


def _can_be_asked(item):
    is_invariant = isinstance(item, ast.Formula) and item.kind == "invariant"
    return is_invariant or isinstance(item, ast.Witness)


def ask_condition(subject, rng):
    """Move a property to the command line, and check it with reductions from the first state on."""
    declared = list(filter(_can_be_asked, subject.job.files[-1].file.items))
    if not declared or subject.job.files[-1].source.text != subject.text:
        return
    item = rng.choice(declared)
    condition = item.span.text.partition("{")[2].removesuffix("}")
    is_goal = isinstance(item, ast.Witness)
    if is_goal:
        questions = Questions(goals=(condition,), shown=(condition,))
    else:
        questions = Questions(invariants=(condition,), shown=(condition,))

    expected = subject.verdicts[item.name.text]
    job = strip_model(subject.load(edit_text(subject.text, [replace_node(item, "")])))
    reductions = replace(ORDINARY.reductions, after=0)
    options = replace(ORDINARY, reductions=reductions, threads=rng.choice((1, 2)))
    job, options = questions.apply(job, options)
    result = check(job, options, on_smaller=None).result(job.asked[0].name)
    yield confirm(result.verdict.value, expected, item.name.text)

    if result.trace:
        (shown,) = result.trace.shown
        last = shown.values[-1].value
        # An invariant is also violated where it is undefined.
        fits = last == "true" if is_goal else last.startswith(("false", "undefined"))
        yield AGREES if fits else differ("--show contradicts the run", f"{item.name.text}: {last}")


LAWS = (
    Law(
        "asked",
        "A condition on the command line gets the verdict of the same property in the file.",
        ask_condition,
        rate=0.1,
    ),
)
