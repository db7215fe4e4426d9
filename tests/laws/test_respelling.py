"""The law of respelling holds on designs whose verdicts once depended on their spelling, and can fail."""

import pytest

from tests.support.laws.respelling.comparison import Step, compare_steps, outline_spec
from tests.support.laws.respelling.outline import Outline
from tests.support.laws.respelling.rewrite import Rewrite
from tests.support.laws.respelling.stored import read_spec
from tests.support.laws.respelling.table import REWRITES
from tests.support.laws.subject import open_subject
from tests.support.laws.table import LAWS
from tests.support.laws.tally import Tally
from tests.support.laws.trial import run_trial

PLANTED = Rewrite("planted", lambda _: [])


def apply_everywhere(spec, name):
    """Return the outcomes of a rewrite at each of its places."""
    with open_subject(spec) as subject:
        outline, rewrite = outline_spec(subject), REWRITES[name]
        steps = [Step(rewrite, outline.text, text) for text in rewrite.list_texts(outline)]
        return [outcome for step in steps for outcome in compare_steps(subject, [step])]


def list_excuses(outcomes):
    assert outcomes
    assert [str(outcome) for outcome in outcomes if not outcome.agrees] == []
    return {rule.partition("with ")[2] for outcome in outcomes for rule in outcome.rules[1:]}


def plant(name, old, new):
    """Return the differences after a replacement between two sound rewrites."""
    with open_subject(read_spec(name)) as subject:
        text, steps = outline_spec(subject).text, []
        for rewrite in (REWRITES["dead-action"], PLANTED, REWRITES["dead-statement"]):
            texts = rewrite.list_texts(outline_spec(subject, text)) or [text.replace(old, new)]
            steps.append(Step(rewrite, text, texts[0]))
            text = texts[0]
        return [one for outcome in compare_steps(subject, steps) for one in outcome.differences]


@pytest.mark.not_in_ci(but=["client_process", "endless_reader"])
@pytest.mark.parametrize(
    ("name", "rewrite", "excuses"),
    [
        ("client_process", "process-to-actions", {"warning D853"}),
        ("selected_end", "guard-to-alternatives", set()),
        ("silent_subscriber", "handler-to-thread", set()),
        ("unsynced_log", "record-fields", set()),
        ("unsynced_log", "map-entries", set()),
        ("late_commit", "idle-user", set()),
        ("endless_reader", "atomic", set()),
        ("expiring_session", "emit-event", set()),
    ],
)
def test_a_verdict_stays_or_a_warning_names_the_cause(name, rewrite, excuses):
    assert list_excuses(apply_everywhere(read_spec(name), rewrite)) == excuses


@pytest.mark.not_in_ci(but=["broadcast", "dead-action", "reply"])
@pytest.mark.parametrize("rewrite", sorted(REWRITES.keys() - {"idle-user"}))
def test_each_rewrite_keeps_the_verdicts(rewrite):
    spec = read_spec("every_place")
    with open_subject(spec) as subject:
        outline = outline_spec(subject)
        step = Step(REWRITES[rewrite], outline.text, REWRITES[rewrite].list_texts(outline)[-1])
        assert step.after != step.before
        assert list_excuses(compare_steps(subject, [step])) == set()


def test_the_rewrite_that_changes_a_verdict_is_named():
    (difference,) = plant("selected_end", "some(other)", "none")
    assert difference.kind == "planted: holds instead of violated"
    assert "previous := none" in difference.detail


def test_a_text_that_does_not_compile_fails():
    (difference,) = plant("selected_end", "some(other)", "some(missing)")
    assert difference.kind == "planted: rejected"


def test_another_warning_is_no_excuse():
    (difference,) = plant("selected_end", "some(other)", "none }\n  proc unused() { skip")
    assert difference.kind == "planted: holds instead of violated"


@pytest.mark.parametrize(
    ("rewrite", "text", "obstacle"),
    [
        (
            "record-fields",
            "role A { var x: bool }",
            "record R { x: bool }\nfun f(r: R): bool = r.x",
        ),
        ("inline-let", "var x: bool\naction a { let y = x; ADDED\nassert y }", "x := true"),
        ("name-expression", "ghost g: bool\naction a { g := not true ADDED }", "or g"),
        (
            "name-expression",
            "role A { var x: bool }\nghost g: bool\naction a { g := not true ADDED }",
            "or A.x",
        ),
        ("guard-to-require", "role A { action a when false {} }", "faults { mutate a }"),
        (
            "guard-to-require",
            "message M\nrole A { on M when false {} }",
            "network unordered delay at most 1",
        ),
        ("process-to-actions", "role A { process { skip } }", "ltl p { next true }"),
        ("handler-to-thread", "message M\nrole A { on M {} }", "network fifo"),
        ("idle-node", "role A {}", "faults { partition }"),
    ],
)
def test_a_rewrite_does_not_apply_against_its_condition(rewrite, text, obstacle):
    def list_texts(added):
        whole = text.replace("ADDED", added) if "ADDED" in text else f"{text}\n{added}"
        return REWRITES[rewrite].list_texts(Outline(whole, "", has_range_error=False))

    assert list_texts("")
    assert list_texts(obstacle) == []


def test_a_run_counts_the_specs_of_each_rewrite():
    law = LAWS["respelling"]
    tally, trial = Tally([law]), run_trial(read_spec("every_place"), [law], seed=1)
    tally.add(trial)
    applied = {rule for outcome in trial.outcomes[law.name] for rule in outcome.rules}
    counts = tally.counts[law.name].rules
    assert len(applied) > 1
    assert {name: counts[name].total() for name in REWRITES} == {n: n in applied for n in REWRITES}
    assert counts["any"] == {"stored": 1}
