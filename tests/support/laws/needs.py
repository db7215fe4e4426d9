"""Confirms what a report says about the faults that a violation needs."""

from __future__ import annotations

import re

from dsmc import Mistakes
from tests.support.laws.components import remove_failures
from tests.support.laws.faults import join_lines, list_lines
from tests.support.laws.law import AGREES, confirm, differ, skip
from tests.support.laws.subject import get_verdict, identify
from tests.support.meaning.outcome import describe_rejection

#: The end of a claim such as "holds without crashes of Leader".
_TARGET = re.compile(r"; .* (?:without|with at most \d+) [\w ]+ of `?([\w.]+)`?(?:, in .*)?$")


def confirm_needs(subject, report):
    """Yield an outcome for each claim about fewer faults in a report on the subject."""
    for result in report.results:
        traces = filter(None, (result.trace, result.faultless))
        for need in (need for trace in traces for need in trace.needs):
            if need.verdict != "unknown":
                yield _confirm_need(subject, result, need)


def _confirm_need(subject, result, need):
    lines, text = list_lines(subject.job), subject.text
    changed = [line for line in lines if need.fault in ("", line.kind)]
    target = found[1] if need.fault and (found := _TARGET.search(need.text)) else ""
    if need.fault in ("", "component"):
        if (text := remove_failures(subject, target)) is None:
            return skip("no constant removes the faults of this component")
    elif target:
        changed = [line for line in changed if target in line.targets]
        if any(len(line.targets) > 1 for line in changed):
            return skip("flags cannot exempt one target from a shared budget")
    if need.fault in ("", "lose") and "lossy" in "".join((text, *subject.spec.files.values())):
        if need.most or (target and changed):
            return skip("flags cannot limit the losses of a lossy message")
        name = re.escape(target.rpartition(".")[2]) if target else r"\w+"
        text = re.sub(rf"(message {name}\b[^;\n]*?) lossy\b", r"\1", text)
    kept = [line for line in lines if need.most or line not in changed]
    faults = join_lines(
        line.with_budget(need.most) if line in changed else line.text for line in kept
    )
    try:
        plain = subject.check(text, faults=faults)
    except Mistakes as mistakes:
        return skip(describe_rejection(mistakes))
    verdict = get_verdict(plain, identify(result.prop))
    return confirm(need.verdict, verdict, f'"{need.text}", but --faults "{faults}"')


def compare_needs(expected, found, detail):
    """Yield an outcome for each counterexample that two reports share: it needs the same faults."""
    traces = {result.name: result.trace for result in expected.results if result.trace}
    for result in found.results:
        trace, other = result.trace, traces.get(result.name)
        if trace and other and _list_titles(trace) == _list_titles(other):
            texts, wanted = _list_claims(trace), _list_claims(other)
            if texts != wanted:
                yield differ("other needed faults", f"{detail}: {texts} instead of {wanted}")
            elif texts:
                yield AGREES


def _list_titles(trace):
    return [step.title for step in trace.steps]


def _list_claims(trace):
    """Omit the example after "is also violated", since any shortest run will do."""
    return [re.sub(r", in \d+ steps?\b.*", "", need.text) for need in trace.needs]
