"""The harness of the laws fails on a disagreement, and on a law that compares too little."""

from dataclasses import replace

import pytest

from dsmc.base.defects import STRICT
from dsmc.traces.explanation.why import Why
from tests.support.laws import corpus
from tests.support.laws.__main__ import MOST_FURTHER_SPECS, list_tasks, main, parse_arguments
from tests.support.laws.law import AGREES, Law, skip
from tests.support.laws.rewriting import keep_verdicts
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.tally import Tally
from tests.support.laws.trial import Trial, run_trial

NAME = "disagreements/z3_untaken_choice"


@pytest.fixture
def run_law(monkeypatch, tmp_path, capsys):
    """Run the command with one law on one stored spec, and return its exit code and output."""

    def run(law):
        monkeypatch.setitem(LAWS, law.name, law)
        flags = f"--law {law.name} --corpus {NAME} --specs 0 --seed 1 --processes 1 --shrink 0"
        return main([*flags.split(), "--out", str(tmp_path)]), capsys.readouterr().out

    return run


def test_a_planted_disagreement_fails_and_is_saved(run_law, tmp_path):
    rewrite = keep_verdicts(lambda text, _: text.replace("c := true", "c := false"))
    code, output = run_law(Law("planted", "A claim.", rewrite))
    assert code == 1
    assert "holds instead of violated" in output
    (saved,) = tmp_path.glob("*/spec.dsm")
    assert "--law planted" in saved.read_text(encoding="utf-8")


def test_a_changed_verdict_is_excused_only_by_a_new_warning():
    text = """
        enum Cmd { noop, put(v: bool) }
        var last: option<Cmd> = some(noop)
        invariant quiet { match last { some(noop) => true, else => false } }
    """

    def apply(old, new):
        law = Law(
            "planted", "A claim.", keep_verdicts(lambda *_: text.replace(old, new), may_reject=True)
        )
        return run_trial(Spec("planted", text), [law])

    (outcome,) = apply("some(noop) => true", "some(noops) => false").outcomes["planted"]
    assert outcome.skipped == "warned with D828"
    assert apply("some(noop) => true", "some(_) => false").list_failures()


def test_an_exception_fails(run_law):
    code, output = run_law(Law("planted", "A claim.", lambda *_: (1 // n for n in [0])))
    assert code == 1
    assert "ZeroDivisionError" in output


def test_a_contained_error_fails_on_a_spec_that_is_too_large_for_other_laws(monkeypatch):
    def explain(*_):
        raise KeyError

    monkeypatch.delenv(STRICT)
    monkeypatch.setattr(Why, "explain", explain)
    text = """
        var count: 0..5000 = 0
        action tick when count < 5000 { count += 1 }
        invariant small { count < 2 }
        invariant bounded { count <= 5000 }
    """
    trial = run_trial(Spec("planted", text), [LAWS["order"], LAWS["internal-errors"]])
    assert "order" not in trial.outcomes
    assert {difference.kind for _, difference in trial.list_failures()} == {"contained error D847"}


def test_too_many_skips_fail(run_law):
    law = Law(
        "planted",
        "A claim.",
        lambda *_: [AGREES, AGREES, AGREES, skip("undecided")],
        max_skipped=0.25,
    )
    assert run_law(law)[0] == 0
    code, output = run_law(replace(law, max_skipped=0.2))
    assert code == 1
    assert "planted skipped 1 of 4, more than 20%" in output


def test_a_law_that_compares_nothing_fails(run_law):
    code, output = run_law(Law("planted", "A claim.", lambda *_: []))
    assert code == 1
    assert "planted compared nothing" in output


@pytest.mark.parametrize(
    ("outcomes", "further_specs", "shortfalls"),
    [
        ([AGREES], 1, []),
        ([skip("undecided"), AGREES], 30, ["rare skipped 30 of 60, more than 20%"]),
        ([], MOST_FURTHER_SPECS, ["rare compared nothing"]),
    ],
    ids=["agrees", "skips often", "never applies"],
)
def test_a_timed_run_goes_on_for_a_law_that_it_has_not_drawn(outcomes, further_specs, shortfalls):
    tally = Tally([Law("common", "A claim.", None), Law("rare", "A claim.", None)])

    def record(name, outcomes):
        tally.add(Trial(Spec("planted", ""), 0, {name: outcomes}, {name: 0.0}))

    record("plain check", [AGREES])
    record("common", [AGREES])
    tasks = []
    for _, names in list_tasks(parse_arguments(["--seconds", "1e-12"]), tally):
        if names is not None:  # with a coarse clock, the timed part may have tasks too
            tasks.append(names)
            record("rare", outcomes)
    assert tasks == [["rare"]] * further_specs
    assert tally.list_shortfalls() == shortfalls


def test_files_are_tried_in_worker_processes(tmp_path, capsys):
    flags = ["--law", "order", "--processes", "2", "--out", str(tmp_path)]
    assert main([*flags, str(corpus.list_files()[NAME])]) == 0
    assert "specs that fail a law: 0" in capsys.readouterr().out
