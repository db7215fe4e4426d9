"""The remarks on causes that only a picture has. Each repeats a finding beside its step."""

from __future__ import annotations

from dsmc.traces.record import findings as f
from tests.support.laws.sentences.counterfactuals import is_unfinished, list_findings
from tests.support.laws.sentences.grammar import Category
from tests.support.laws.sentences.messages import list_in_flight
from tests.support.laws.sentences.waits import list_threads

CAPTION = Category("caption")


@CAPTION("trigger: without this failure, the run <avoids|could avoid> the violation")
def is_trigger(scene, verb):
    own = (one for one in list_findings(scene, f.Failure) if one.step == scene.number)
    return any(one.alternative.is_certain or verb == "could avoid" for one in own)


@CAPTION(
    "race: <reads|writes|takes a snapshot with> {value}[ = {expression}] before step {n}"
    " <reads|writes|takes a snapshot of> it"
)
def is_race(scene, *parts):
    """`pictures.facts` confirms the accesses and the value."""
    steps = scene.number, parts[-2]
    return any((one.step, one.late) == steps for one in list_findings(scene, f.Race))


@CAPTION("race: comes before {code}[ {value}] at {node} (enabled since step {n})")
def overtakes(scene, title, arguments, name, since):
    return is_unfinished(scene, title, arguments, name, since, scene.number)


@CAPTION("trigger in step {n}: {rest}")
def is_required(scene, number, text):
    trace = scene.run.trace
    needs = (one for one in trace.needs if one.verdict == "holds" and number in one.steps)
    outcome = f"{trace.name} would hold"
    if trace.is_further_kind:
        outcome = "this kind of violation would not occur"
    return any(text == f"{one.restriction}, {outcome}" for one in needs)


@CAPTION("<|after this step, >{rest}")
def repeats_sentence(scene, prefix, text):
    """A reversed constant has the words of its sentence in the text."""
    number = scene.number
    opening = f"after step {number}, " if prefix.startswith("after") else f"step {number} "
    return any(one.startswith(f"{opening}{text}; with") for one in scene.run.trace.causes)


@CAPTION("{value} from {thread} to {node} is <cut off|still in flight>")
def is_late(scene, text, sender, receiver, fate):
    node, _, thread = sender.partition(" (")
    if thread and not list_threads(scene.run, sender):
        return False
    cases = list_in_flight(scene, text, node, receiver)
    return any((one.letter[:2] in one.state.cut) == (fate == "cut off") for one in cases)
