"""`pytest models/`: each model is a test."""

from __future__ import annotations

import pytest
from click.testing import CliRunner

from dsmc.base.frozen import replace
from dsmc.checker import api
from dsmc.cli import main

pytest_plugins = ["pytester"]

SPEC = """spec counter
var n: 0..3 = 0
action up when n < 3 { n += 1 }
## It stays small.
invariant below_2 { n < 2 }
"""
#: The lines of a model that passes.
EXPECTED = "expect below_2 violated; expect states 4"


@pytest.fixture
def models(pytester: pytest.Pytester) -> pytest.Pytester:
    """A folder with a spec, and no model yet."""
    (pytester.path / "counter.dsm").write_text(SPEC, encoding="utf-8")
    return pytester


def run(pytester: pytest.Pytester, text: str, *args: str) -> pytest.RunResult:
    """pytest on a file with this text."""
    (pytester.path / "models.dsm").write_text(text, encoding="utf-8")
    return pytester.runpytest(*args)


def test_models_are_tests(models: pytest.Pytester) -> None:
    """One that is as it expects passes; a file without models is none."""
    result = run(
        models,
        f"""model breaks of "counter.dsm" {{ expect below_2 violated in 2 steps }}
model counts of "counter.dsm" {{ {EXPECTED} }}
""",
        "-v",
    )
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["*models.dsm::breaks PASSED*", "*models.dsm::counts PASSED*"])


def test_a_surprise_fails_with_its_trace(models: pytest.Pytester) -> None:
    """What has failed, where, and the run; no Python."""
    result = run(models, 'model wrong of "counter.dsm" { expect below_2 holds }\n')
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([
        "*model wrong*",
        "below_2 violated in 2 steps",
        "*It stays small*",
        "  --> counter.dsm:*",
        "*n: 0 → 1*",
        "*n: 1 → 2*",
    ])  # fmt: skip
    result.stdout.no_fnmatch_line("*Traceback*")
    result.stdout.no_fnmatch_line("*dsmc/session*")


@pytest.mark.not_in_ci(but=["*D407*below_3*"])
@pytest.mark.parametrize(
    ("text", "told"),
    [
        ('model m of "counter.dsm" { const N = 2 }\n', "*D201*`N`*"),
        ('model m of "counter.dsm" { expect below_3 holds }\n', "*D407*below_3*"),
        ('model m of "nowhere.dsm" { expect all hold }\n', "*D701*nowhere.dsm*"),
        ('model m of "counter.dsm" { expect nothing at all }\n', "*models.dsm:1:*"),
    ],
)
def test_mistakes_are_shown(models: pytest.Pytester, text: str, told: str) -> None:
    """As `dsmc check` shows them."""
    result = run(models, text)
    assert result.ret != 0
    result.stdout.fnmatch_lines([told])
    result.stdout.no_fnmatch_line("*Traceback*")


def test_one_model_by_name(models: pytest.Pytester) -> None:
    """With pytest's own `-k` and `::`."""
    text = f"""model a of "counter.dsm" {{ {EXPECTED} }}
model b of "counter.dsm" {{ expect below_2 violated; expect states 5 }}
"""
    run(models, text, "-k", "a and not b").assert_outcomes(passed=1, deselected=1)
    run(models, text, "models.dsm::b").assert_outcomes(failed=1)


def test_nothing_is_imported_for_other_tests(pytester: pytest.Pytester) -> None:
    """Who has no models does not wait for dsmc."""
    pytester.makepyfile("""
        import sys
        def test_nothing(): assert "dsmc.checker.api" not in sys.modules
        """)
    pytester.runpytest_subprocess().assert_outcomes(passed=1)


def test_side_by_side(models: pytest.Pytester) -> None:
    """Models and Python's tests in one run."""
    models.makepyfile("def test_python(): pass")
    run(models, f'model a of "counter.dsm" {{ {EXPECTED} }}\n').assert_outcomes(passed=2)


def test_answers_are_used_only_if_asked_for(
    models: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A test searches; with `--dsmc-cache` once."""
    monkeypatch.setenv("DSMC_CACHE", str(models.path / "cache"))
    model = 'model breaks of "counter.dsm" { expect below_2 violated }\n'
    run(models, model).assert_outcomes(passed=1)
    assert not (models.path / "cache" / "answers").exists()
    run(models, model, "--dsmc-cache").assert_outcomes(passed=1)
    # The verdicts, the finished case and the search for dead code.
    assert len(list((models.path / "cache" / "answers").iterdir())) == 3
    monkeypatch.setattr("dsmc.checker.run.runner.Runner.decide", None)
    run(models, model, "--dsmc-cache").assert_outcomes(passed=1)


@pytest.mark.not_in_ci(but=["as ever"])
@pytest.mark.parametrize("start", ["\ufeff", "\t", "  ", "# as ever\nspec s; "])
def test_models_need_no_line_of_their_own(models: pytest.Pytester, start: str) -> None:
    """One that is passed over is one that seems to be as it expects."""
    run(models, f'{start}model m of "counter.dsm" {{ expect below_2 holds }}\n').assert_outcomes(
        failed=1
    )
    (models.path / "good.dsm").write_text(f'model good of "counter.dsm" {{ {EXPECTED} }}\n')
    told = CliRunner().invoke(main, ["test", str(models.path)])
    assert "2 models, 1 not as expected" in told.output


def test_models_that_cannot_be_read(models: pytest.Pytester) -> None:
    (models.path / "latin.dsm").write_bytes(b'model caf\xe9 of "counter.dsm" {}\n')
    models.runpytest().assert_outcomes(errors=1)
    told = CliRunner().invoke(main, ["test", str(models.path)])
    assert (told.exit_code, "latin.dsm` is not UTF-8 text" in told.output) == (2, True)


def test_the_summary_states_configurations_and_warnings(pytester):
    text = """const N = 2
message Ping
role A { action ping when N == 0 { send Ping to self } }
invariant wrong { false }
invariant known { N == 0 }
model m { faults { crash A at most 1 }; expect known violated; expect states 2 }
model both { expect known violated; expect wrong violated }"""
    result = run(pytester, text, "--dsmc-no-strict")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines([
        "models.dsm::m: constants: N = 2; faults: crash A at most 1; network: unordered; warnings: D801*",
        "warning[[]D801]*",
        "models.dsm::m: wrong is violated, and no `expect` line covers it",
    ])  # fmt: skip


def test_the_summary_names_a_vacuous_guarantee(pytester):
    text = """history h: counter
role A { on start { begin h.add(1); end h.add } }
guarantee linearizable(h)
model m { expect all hold }"""
    result = run(pytester, text, "-q")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["models.dsm::m: linearizable holds, but vacuously: no read ends*"])


def test_the_summary_names_a_spec_that_no_model_checks(models):
    (models.path / "broken.dsm").write_text("invariant never { false }", encoding="utf-8")
    text = f'model m of "counter.dsm" {{ {EXPECTED} }}'
    result = run(models, text, "-q")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["FAILED broken.dsm::has_a_model*"])
    named = [line.partition(":")[0] for line in result.outlines if "not checked" in line]
    assert named == ["broken.dsm"]
    run(models, text, "models.dsm").stdout.no_fnmatch_line("*not checked*")
    assert run(models, text, "models.dsm", "broken.dsm").ret == pytest.ExitCode.USAGE_ERROR


def test_a_failing_model_is_searched_once_and_ctrl_c_stops_pytest(models, monkeypatch):
    reports = []

    def check_until_interrupt(job, options, cache, check=api.check_design, **flags):
        reports.append(replace(check(job, options, **flags), interrupted=job.name == "b"))
        return reports[-1]

    monkeypatch.setattr(api, "check_design", check_until_interrupt)
    text = "".join(f'model {name} of "counter.dsm" {{ expect all hold }}\n' for name in "abc")
    (models.path / "models.dsm").write_text(text)
    assert models.runpytest(no_reraise_ctrlc=True).ret == pytest.ExitCode.INTERRUPTED
    assert [report.job.name for report in reports] == ["a", "b"]


def test_the_time_limit_fails_a_model(models):
    result = run(models, 'model m of "counter.dsm" { expect all hold }', "--dsmc-max-time", "1e-9")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*unknown*limit of*"])
    assert models.runpytest("--dsmc-max-time", "0").ret == pytest.ExitCode.USAGE_ERROR
