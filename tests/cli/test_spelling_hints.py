"""Hints for a command, model, topic or name that does not exist, and for habits of other languages."""

import re
import tomllib

import pytest

from dsmc.base.extras import EXTRAS
from tests.support.common import ROOT

NAMES = """import "std/rpc.dsm"
use api: RemoteCall<Client, Worker, bool, bool>
message Done
message Ok
message Sum(n: 0..1)
enum Phase { ready, gone }
role Worker { on api.serve(c, r) { return r } }
role Client {
  var phase: Phase = ready
  var reads: 0..1 = 0
  var worked: bool = false
  action restock { CODE }
}
"""


@pytest.fixture
def fail(run_dsmc):
    def fail(*args):
        result = run_dsmc(*args, catch_exceptions=False)
        assert result.exit_code == 2, result.output
        return result.output

    return fail


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("verify a.dsm", "`dsmc check`"),
        ("run", "`dsmc check`"),
        ("help", "`dsmc --help`"),
        ("help prove", "`dsmc prove --help`"),
        ("a.dsm", "`dsmc check a.dsm`"),
        ("a.dsm fmt", "`dsmc fmt a.dsm`"),
        ("d201", "`dsmc explain D201`"),
        ("manual crash", "`dsmc manual faults crash"),
        ("manual Kafka", "`dsmc manual components"),
        ("examples cap", "`cap_register`"),
        ("examples sagas", "`saga`"),
    ],
)
def test_a_guess_leads_to_the_command(fail, line, hint):
    assert hint in fail(*line.split())


@pytest.mark.parametrize("folder", ["models", "models/inner", "specs/inner"])
def test_a_model_is_found_in_another_file(fail, tmp_path, folder):
    spec, models = tmp_path / "specs/inner/a.dsm", tmp_path / folder / "b.dsm"
    for path in (spec, models):
        path.parent.mkdir(parents=True, exist_ok=True)
    spec.write_text("var x: bool = true")
    models.write_text('model bug of "other.dsm" {}')
    assert "it declares no models" in fail("check", spec, "-m", "bug")
    models.write_text(f'model bug of "{spec.as_posix()}" {{}}')
    assert "b.dsm` declares it" in fail("check", spec, "-m", "bug")
    assert "b.dsm` instead, for the models bug" in fail("check", spec, "-m", "other")


def test_advice_names_the_packages_of_every_extra():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = project["optional-dependencies"]
    assert {name: tuple(extras[name]) for name in extras.keys() - {"dev"}} == EXTRAS


@pytest.mark.parametrize(
    ("code", "meant"),
    [
        ("send Dnoe to Worker", "Done"),
        ("send kO to Worker", "Ok"),
        ("send Sume(1) to Worker", "Sum"),
        ("send Done to worke", "Worker"),
        ("phase := readz", "ready"),
        ("reads := readz", "reads"),
        ("worked := ture", "true"),
        ("var total = 0; totl := 1", "total"),
        ("restok := 1", ""),
        ("let r = restok", ""),
        ("send Done to Server", ""),
        ("var s: Server = 0", ""),
        ("exchange()", ""),
        ("api.exchang()", ""),
        ("let r = api.cal(Worker, true)", "api.call"),
    ],
)
def test_a_suggestion_fits_its_place(fail, spec, code, meant):
    output = fail("check", spec(NAMES.replace("CODE", code)))
    assert re.findall(r"did you mean `(.*)`", output) == meant.split()


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("var x: bool = true\nmodel m { expect all holds }", "`expect all hold`"),
        ("faults { lose 10% }", "no probabilities"),
        ("faults { lose 10% of messages }", "no probabilities"),
        ("faults {\n  duplicate at most 2.5%\n  lose\n}", "no probabilities"),
        ("role A {}\nfaults { crash A with probability 0.1 }", "no probabilities"),
        ("const FEE = 10%", "no percentages"),
        ("const FEE = 10%\nconst B = 1", "no percentages"),
        ("const N = 10 % 3", "write `mod`"),
        ("message M\nrole A:\n  on M:\n    skip\n\n  action a:\n    skip", "block in braces"),
        ("message M\nrole A[2]:\n  var x: bool = true\n  on M:\n    x := false", "block in braces"),
        ("message M\nrole A {\n  on M from p:\n    reply M\n    skip\n}", "block in braces"),
        ("message M\nrole A { on M: skip }", "block in braces"),
        ("action a {\n  if true:  # why\n    skip\n}", "block in braces"),
        ("proc p(n: 0..1):\n  skip", "block in braces"),
        ("faults:\n  lose at most 1", "block in braces"),
        ("invariant i:\n  true", "condition in braces"),
    ],
)
def test_a_habit_gets_one_hint(fail, spec, text, hint):
    output = fail("check", spec(text + "\n"))
    assert hint in output
    assert output.endswith("1 error.\n"), output


@pytest.mark.parametrize(
    "head", ["forall b in bool where b\n  or b:", "let b = if true then 1\n  else 2:"]
)
def test_a_valid_colon_is_not_blamed_for_a_later_error(fail, spec, head):
    assert "write `and`" in fail("check", spec(f"invariant i {{ {head}\n    true && true }}"))


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("check a.dsm N=3", "`-D N=3`"),
        ("history check run=3.edn", "cannot read `run=3.edn`"),
        ("graph a.dsm N=3", "`-D N=3`"),
        ("check a.dsm --faults crash R", '`--faults "crash R"`'),
        ("check --faults=lose at most 1 a.dsm", '`--faults "lose at most 1"`'),
        ("check --faults lose b.dsm", "there is no file `b.dsm`"),
        ("check specs/paxos.dsm", "`dsmc examples paxos`"),
        ("test models/guide/outbox.dsm", "`dsmc examples outbox`"),
    ],
)
def test_an_argument_that_is_no_file_gets_a_hint(fail, line, hint, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.dsm").write_text("const N = 2")
    assert hint in fail(*line.split())
