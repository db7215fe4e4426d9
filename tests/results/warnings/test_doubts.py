"""A spec with a doubt passes no command, and nothing holds in it."""

import json
import re

import pytest

import dsmc
from dsmc.base.diagnostics.codes import CODES
from dsmc.base.diagnostics.severity import SEVERITIES, Severity
from dsmc.checker.cache.store import Cache, Store
from tests.support.spec_files import list_diagnostics

pytest_plugins = ["pytester"]

DOUBTED = """const N = 1
const LOWEST = -2 ** 8
history h: register<0..1> = 0
role A[2] { var n: 0..1; on start { n := 1 }; process { begin h.read; end h.read -> 0 } }
eventually one { A.1.n > LOWEST + 256 }
invariant small { A.1.n <= N }
model m { expect all hold }
"""
IDLE_FAULT = """const MOST = 1
role A { var n: 0..2; action up when n < MOST { n += 1 } }
faults { crash A at most 1 when self.n == 2 }
invariant small { A.n <= MOST }
"""
READER = """history h: register<0..1> = 0
role Client { process { begin h.write(1); end h.write; begin h.read; end h.read -> 1 } }
"""
VACUOUS = """const MOST = 1
role A { var n: 0..2; action up when n < MOST { n += 1 } }
faults { crash A at most 1 }
invariant idle { A.n == 2 implies A.n <= MOST }
"""


def check(path, **options):
    return dsmc.check(dsmc.load(path)[0], dsmc.Options(**options))


def list_codes(report):
    return [warning.code for warning in report.warnings]


def test_the_table_has_only_codes_that_exist():
    assert SEVERITIES.keys() <= CODES.keys()


@pytest.mark.parametrize(
    "command",
    [
        "check",
        "test",
        "prove",
        "simulate --runs 2",
        "tolerate",
        "classify",
        "selfcheck",
        "mutate",
        "solve --for N --range N=1..2",
    ],
)
def test_no_command_passes(run_dsmc, spec, command):
    result = run_dsmc(*command.split(), spec(DOUBTED))
    assert result.exit_code == 2, result.output
    assert result.output.count("error[D833]") == 1
    assert "holds" not in result.output


@pytest.mark.parametrize("command", ["fmt", "lower", "graph"])
def test_a_command_without_verdicts_works(run_dsmc, spec, command):
    assert run_dsmc(command, spec(DOUBTED)).exit_code == 0


def test_no_log_or_code_conforms(run_dsmc, spec, tmp_path):
    path, log = spec(DOUBTED), tmp_path / "log.jsonl"
    log.write_text("")
    assert "error[D833]" in run_dsmc("log", "check", path, log).output
    assert "error[D833]" in run_dsmc("drive", path, "--", "true").output
    with pytest.raises(dsmc.SpecError, match="D833"):
        dsmc.check_logs(path, log)
    with pytest.raises(dsmc.SpecError, match="D833"):
        dsmc.check_code(path, {})


def test_pytest_fails(pytester):
    pytester.makefile(".dsm", doubted=DOUBTED)
    result = pytester.runpytest()
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*error[[]D833[]]*"])


@pytest.mark.parametrize("code", ["D806", "D811", "D865", "D833", "D881", "D885"])
def test_python_raises(spec, code):
    with pytest.raises(dsmc.SpecError) as caught:
        check(spec(CODES[code].wrong))
    assert [error.code for error in caught.value.diagnostics] == [code]


def test_a_counterexample_is_kept_but_nothing_holds_beside_it(run_dsmc, spec):
    result = run_dsmc("check", spec(DOUBTED), "-D", "N=0", "--json")
    (report,) = json.loads(result.stdout)
    verdicts = {entry["name"]: entry["verdict"] for entry in report["properties"]}
    assert result.exit_code == 1
    assert (verdicts["small"], verdicts["one"]) == ("violated", "unknown")
    assert "error[D833]" in result.stderr


@pytest.mark.parametrize(("selected", "exit_code"), [("small", 0), ("atomicity", 2)])
def test_a_doubt_about_a_guarantee_counts_only_if_that_is_selected(
    run_dsmc, spec, selected, exit_code
):
    path = spec(CODES["D868"].wrong + "\ninvariant small { Store.rows[2] == 0 }")
    assert run_dsmc("check", path, "-p", selected).exit_code == exit_code


@pytest.mark.parametrize(
    ("target", "crash", "codes"),
    [
        ("staged", "", []),
        ("rows", "between steps", ["D865"]),
        ("staged", "when self.rows[1] == 0", []),
        ("rows", "when self.rows[2] == 0", ["D865"]),
    ],
)
def test_a_search_clears_writes_that_a_recovery_ignores(spec, target, crash, codes):
    text = f"""history tx: transactions<1..2, 0..1> = 0
    role Store {{
      stable staged: map<1..2, 0..1>
      stable rows: map<1..2, 0..1>
      process {{
        tx.begin
        atomic {{ tx.write(1, 1); staged[1] := 1; {target}[1] := 1 }}
        atomic {{ tx.write(2, 1); staged[2] := 1; {target}[2] := 1 }}
        atomic {{ rows := staged; tx.commit }}
      }}
      on restart {{ tx.recover(rows) }}
    }}
    faults {{ restart Store at most 1 {crash} }}
    guarantee atomicity(tx)"""
    assert [diagnostic.code for diagnostic in list_diagnostics(spec(text))] == codes


def test_the_cache_keeps_no_acceptance(spec, tmp_path):
    cache = Cache(Store(tmp_path / "answers"))
    text = CODES["D881"].wrong + "\nfaults { crash A at most 1 when self.last == 0 }"
    (accepted,) = dsmc.load(spec(text.replace("for k", "allow D881 for k")))
    assert not dsmc.check(accepted, cache=cache).surprises
    with pytest.raises(dsmc.SpecError, match="D881"):
        dsmc.check(*dsmc.load(spec(text)), cache=cache)


@pytest.mark.parametrize("options", ["", "--json"])
@pytest.mark.parametrize(
    "command",
    ["check", "prove", "tolerate", "cap", "classify", "solve --for MOST --range MOST=0..1"],
)
def test_a_fault_that_cannot_occur_is_unknown(run_dsmc, spec, command, options):
    result = run_dsmc(*command.split(), spec(IDLE_FAULT + READER), *options.split())
    assert result.exit_code == 3, result.output
    assert "see D816" in result.stdout
    assert not re.search(r"holds(?! +violated\n)", result.stdout)


@pytest.mark.parametrize("command", ["check", "tolerate", "classify"])
def test_availability_needs_a_partition(run_dsmc, spec, command):
    text = READER + "role Idle {}\nguarantee available(h)\nfaults { crash Idle at most 1 }"
    result = run_dsmc(command, spec(text))
    assert (result.exit_code, "error[D861]" in result.stderr) == (2, True), result.output


def test_classify_leaves_out_availability_without_a_partition(run_dsmc, spec):
    result = run_dsmc("classify", spec(READER + "role Idle {}"))
    assert (result.exit_code, "available" in result.stdout) == (0, False)
    assert "not classified: the availability of h" in result.stdout


@pytest.mark.parametrize("command", ["check", "cap", "classify"])
@pytest.mark.parametrize("guarantee", ["linearizable", "sequential"])
def test_a_stated_guarantee_that_nothing_exercises_is_unknown(run_dsmc, spec, command, guarantee):
    text = f"""const N = 1
    history h: register<0..1> = 0
    role Client {{ action read when N == 2 {{ begin h.read; end h.read -> 0 }} }}
    guarantee {guarantee}(h)
    """
    result = run_dsmc(command, spec(text + "model m { expect Client.read unused }"))
    assert (result.exit_code, "unknown" in result.stdout) == (3, True), result.output
    accepted = spec(text + f"model m {{ expect Client.read unused; expect {guarantee} vacuous }}")
    assert run_dsmc(command, accepted).exit_code == 0


@pytest.mark.parametrize("command", ["check", "test", "prove"])
def test_a_property_that_no_model_exercises_is_unknown_in_json(run_dsmc, spec, command):
    result = run_dsmc(
        command, spec(VACUOUS + "model a {}\nmodel b {}" * (command != "prove")), "--json"
    )
    entry = json.loads(result.stdout)[-1]["properties"][0]
    assert (result.exit_code, entry["verdict"], entry["vacuity"]["whole"]) == (3, "unknown", True)


@pytest.mark.parametrize(
    ("model", "word"), [("", "unknown"), ("model m { expect idle vacuous }", "holds")]
)
def test_a_property_that_no_model_exercises_is_unknown_in_python(spec, model, word):
    path = spec(VACUOUS + model)
    (strict,) = dsmc.check_strictly(dsmc.load(path))
    assert check(path).result("idle").word == strict.result("idle").word == word


@pytest.mark.parametrize(
    ("command", "exit_code"),
    [
        ("tolerate", 3),
        ("tolerate -D MOST=2", 0),
        ("solve --for MOST --range MOST=0..1", 3),
        ("solve --for MOST --range MOST=1..2", 0),
    ],
)
def test_an_analysis_must_exercise_a_property(run_dsmc, spec, command, exit_code):
    assert run_dsmc(*command.split(), spec(VACUOUS)).exit_code == exit_code


@pytest.mark.parametrize("initial", ["", " = 0"])
def test_the_help_for_a_partial_map_can_be_pasted(spec, initial):
    text = CODES["D866"].wrong.replace("0..1>\n", f"0..1>{initial}\n", 1).replace("rows", "table")
    (doubt,) = list_diagnostics(spec(text))
    mended = text.replace("tx.recover(table)", doubt.help.split("`")[1])
    assert not list_diagnostics(spec(mended))


@pytest.mark.parametrize(
    ("other", "word"),
    [
        ("const MOST = 2", "holds"),
        ("const MOST = 0", "unknown"),
        ("const MOST = 2; faults { crash A at most 0 when self.n == 2 }", "unknown"),
    ],
)
def test_another_model_can_exercise_a_fault(spec, other, word):
    report = check(spec(IDLE_FAULT + f"model one {{}}\nmodel other {{ {other} }}"))
    assert list_codes(report) == ["D816"]
    assert (report.result("small").word, bool(report.surprises)) == (word, word == "unknown")


def test_another_value_of_solve_can_exercise_a_fault(run_dsmc, spec):
    path = spec(IDLE_FAULT)
    assert run_dsmc("solve", path, "--for", "MOST", "--range", "MOST=1..2").exit_code == 0
    assert run_dsmc("solve", path, "--for", "MOST", "--range", "MOST=0..1").exit_code == 3


@pytest.mark.parametrize(
    ("expectation", "exit_code"),
    [("never_rings violated", 1), ("never_rings violated; expect time_passes violated", 0)],
)
def test_stopped_time_is_a_violation_until_a_model_expects_it(
    run_dsmc, spec, expectation, exit_code
):
    text = CODES["D813"].wrong + "\ninvariant never_rings { not A.busy }"
    result = run_dsmc("check", spec(text + f"\nmodel m {{ expect {expectation} }}"))
    assert result.exit_code == exit_code, result.output


@pytest.fixture
def tiny_sample(monkeypatch):
    monkeypatch.setattr("dsmc.checker.review.hazards.sample.SAMPLE_STEPS", 1)
    monkeypatch.setattr("dsmc.checker.review.hazards.pitfalls._SITUATION_STATES", 0)


@pytest.mark.parametrize("code", ["D805", "D811", "D855"])
@pytest.mark.usefixtures("tiny_sample")
def test_a_search_finds_what_the_sample_misses(run_dsmc, spec, code):
    result = run_dsmc("check", spec(CODES[code].wrong + "\ninvariant fine { true }"))
    assert result.exit_code == (3 if SEVERITIES.get(code) is Severity.UNKNOWN else 2)
    assert f"[{code}]" in result.stderr


@pytest.mark.usefixtures("tiny_sample")
def test_a_search_refutes_what_the_sample_leaves_open(spec):
    text = CODES["D855"].wrong + "\nexplore while A.now < 3"
    assert list_codes(check(spec(text))) == []


def test_a_search_that_is_cut_short_leaves_the_verdicts_unknown(spec):
    path = spec("""role A { var last: 0..4; on start { for k in {1, 2, 3, 4} { last := k } } }
        quiescent ends_high { A.last != 0 }""")
    assert not check(path).surprises

    report = check(path, limits=dsmc.Limits(states=3))
    assert list_codes(report) == ["D849"]
    assert report.result("ends_high").word == "unknown"
    assert [unmet.unknown for unmet in report.surprises] == [True]


@pytest.mark.parametrize("command", ["classify", "cap", "check"])
@pytest.mark.parametrize("allowance", ["", "allow D881"])
def test_an_added_guarantee_may_not_rely_on_the_order_of_a_set(run_dsmc, spec, command, allowance):
    text = f"""history h: register<0..2> = 0
    message Read
    message Value(n: 0..2)
    role Server {{
      var last: 0..2 = 0
      on Read {{
        for n in {{1, 2}} {{ last := n }}  {allowance}
        reply Value(last)
      }}
    }}
    role Client {{
      on start {{ begin h.write(2); end h.write; begin h.read; send Read to Server }}
      on Value(n) {{ end h.read -> n }}
    }}
    model m {{ expect cap CP }}"""
    result = run_dsmc(command, spec(text))
    expected = (0, False) if allowance else (2, True)
    assert (result.exit_code, "error[D881]" in result.stderr) == expected, result.output


def test_no_cached_result_relies_on_a_model_that_is_gone(run_dsmc, tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "s.dsm").write_text(READER + "role Idle {}\nguarantee available(h)")
    (tmp_path / "base.dsm").write_text('import "s.dsm"\nmodel base {}')
    cut = tmp_path / "cut.dsm"
    cut.write_text('import "s.dsm"\nmodel cut { faults { partition at most 1 } }')
    assert run_dsmc("test", "base.dsm").exit_code == 0
    cut.unlink()
    assert "error[D861]" in run_dsmc("test", "base.dsm").output
