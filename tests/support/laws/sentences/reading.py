"""Finds the sentences of a trace, and runs the checker of each."""

from __future__ import annotations

import re

from dsmc.backends.accelerated.wide import needs_sampling
from dsmc.ir import system as y
from dsmc.traces.story.build import build_full_story, build_story
from dsmc.traces.story.model import Topic
from dsmc.traces.wording.words import list_causes, marks
from tests.support.laws.evidence import Refuted
from tests.support.laws.following import Unfollowed
from tests.support.laws.law import differ, skip
from tests.support.laws.sentences import (  # noqa: F401 - they add forms
    databases,
    messages,
    orders,
    recovery,
    refinements,
    scenarios,
    transactions,
    verdicts,
)
from tests.support.laws.sentences.absences import ABSENCE
from tests.support.laws.sentences.captions import CAPTION
from tests.support.laws.sentences.counterfactuals import CAUSE
from tests.support.laws.sentences.grammar import CATEGORIES, list_forms
from tests.support.laws.sentences.scene import HEADING, HEADLINE, REASON, Replay, Scene
from tests.support.laws.sentences.steps import CALCULATION, CHOICE, DECISION, FAILURE, MARK
from tests.support.meaning.outcome import Outcome

FORMS = tuple(str(form) for category in CATEGORIES.values() for form in category.forms)
UNCHECKED, FALSE = "a sentence has no checker", "a sentence is false"


def confirm_sentences(job, trace):
    """Yield an outcome for each sentence that explains a trace."""
    if trace.execution is None:
        return
    run = Replay(job, trace)
    for category, number, lines in _list_paragraphs(run, trace):
        scenes = {-1: [Scene(run, number)]}  # by the indentation of the line that has made them
        for line in filter(None, lines):
            depth = len(line) - len(line.lstrip())
            scenes = {own: found for own, found in scenes.items() if own < depth}
            outcome, scenes[depth] = _confirm(trace, category, line.strip(), scenes[max(scenes)])
            yield outcome


def _list_paragraphs(run, trace):
    """Yield the category of some lines, the step that they are about, and the lines."""
    end, is_assertion = trace.length, isinstance(run.prop, y.Assertion) and not trace.diagnosis
    yield HEADLINE, end, [re.sub(", in the smaller instance with .*", "", trace.headline)]
    yield FAILURE if is_assertion else REASON, end, trace.reasons
    if witness := trace.witness:
        category = FAILURE if is_assertion and witness.covers else HEADING
        yield category, end, [witness.sentence, witness.context]
    if diagnosis := trace.diagnosis:
        yield REASON, end, [diagnosis.sentence, *diagnosis.details]
    yield CAUSE, end, list_causes(trace)
    for step in trace.recorded:
        yield DECISION, step.number, step.branches
        yield CALCULATION, step.number, step.calculations
        yield MARK, step.number, marks(trace, step)
        yield ABSENCE, step.number, step.absences
        if not needs_sampling(run.system):  # the interpreter cannot enumerate wide choices
            yield CHOICE, step.number, [f"picks {pick.name} = {pick.now}" for pick in step.picks]
    story = build_full_story(trace)
    for row in story.rows:
        yield CAPTION, row.number, [c.text for c in row.captions if c.topic is Topic.FINDING]
    yield CAPTION, end, [one.text for one in story.late]
    yield CAPTION, end, [line for line in build_story(trace).reasons if line.startswith("trigger")]


def _confirm(trace, category, text, scenes):
    """Return the outcome of a line, and the scenes of the lines below it. One true reading is enough."""
    clauses, detail = category.parse(text), f"{trace.name}: {text}"
    if not clauses:
        return differ(UNCHECKED, detail), []
    outcome = differ(FALSE, detail) if scenes else skip("it is below an unconfirmed sentence")
    for clause in clauses:
        try:
            if inner := [one for scene in scenes for one in _check(clause, scene)]:
                return Outcome(rules=tuple(map(str, list_forms(clause)))), inner
        except Unfollowed as reason:
            outcome = skip(str(reason))
    return outcome, []


def _check(clause, scene):
    try:
        result = clause(scene)
    except Refuted:
        return []
    found = result if isinstance(result, list) else [result]
    return [one for one in found if isinstance(one, Scene)] or [scene] * bool(result)
