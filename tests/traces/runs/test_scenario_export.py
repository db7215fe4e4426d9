"""An exported scenario fails while the bug is there and passes once it is fixed."""

import random
import sys
from functools import partial

import pytest

from dsmc.analyses.explorer.session import Session
from dsmc.base.frozen import replace
from dsmc.checker.api import check, load
from dsmc.frontend.project import Overrides
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.support.common import ROOT, words

COMMIT = (ROOT / "specs" / "forgetful_commit.dsm").read_text("utf-8")
COUNTER = """
const MOST = 1
var n: 0..3 in 0..1
fair action add(k in 1..1) when n < MOST { n += k }
"""
PINGS = """
network fifo
message Ping(n: 0..1, seen: set<Peer>)
role Peer[2] {
  var last: 0..1 = 0
  action ping(n in 0..1) { broadcast Ping(n, {}) to others }
  on Ping(n, seen) { last := n }
}
"""


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


@pytest.mark.not_in_ci(but=["transition"])
@pytest.mark.parametrize(
    ("text", "fix"),
    [
        (COMMIT, ("volatile decided", "stable decided")),
        (COUNTER + "invariant small {\n let m = n + 1\n m < 4 # why\n}", ("n < MOST", "n < 2")),
        (COUNTER + "transition slow { n < 3 or old(n) == 3 }", ("n < MOST", "n < 2")),
        (COUNTER + "action test { assert n < 3 }", ("n < MOST {", "n < 2 {\n")),
        (COUNTER + "action jump when n == 3 { n += 1 }", ("n += 1", "n := 0")),
        (
            COUNTER + "always eventually zero { n == 0 }",
            ("always", "fair action r when n == 3 { n := 0 }\nalways"),
        ),
    ],
    ids=["crash", "invariant", "transition", "assertion", "range", "liveness"],
)
def test_a_saved_scenario_guards_the_fix(run, spec, tmp_path, text, fix):
    flags = ["--faults", "restart Coordinator at most 1"] if text == COMMIT else ["-DMOST=3"]
    assert run("check", spec(text), *flags, "--save-scenarios", tmp_path / "saved").exit_code == 1
    assert run("test", tmp_path / "saved").exit_code == 1
    spec(text.replace(*fix))
    assert run("test", tmp_path / "saved").exit_code == 0


@pytest.mark.parametrize("is_old", [False, True])
def test_a_saved_test_fails_while_another_run_violates_the_property(run, spec, tmp_path, is_old):
    text = COUNTER + "invariant small { n < 3 }"
    run("check", spec(text), "-DMOST=3", "--save-scenarios", tmp_path / "saved")
    (saved,) = (tmp_path / "saved").iterdir()
    assert "  expect small holds\n" in saved.read_text()
    if is_old:
        saved.write_text(saved.read_text().replace("  expect small holds\n", ""))
    spec(text.replace("in 0..1", "= 0"))
    result = run("test", saved)
    assert result.exit_code == 1
    assert ": small violated in 3 steps\n" in result.stdout
    spec(text.replace("n < MOST", "n < 2"))
    assert run("test", saved).exit_code == 0


def test_a_violation_without_fairness_is_not_saved(run, spec, tmp_path):
    path = spec(COUNTER + "eventually one { n == 1 }")
    result = run("check", path, "--fairness", "none", "--save-scenarios", tmp_path / "saved")
    assert "one was not saved" in result.stderr
    assert not (tmp_path / "saved").exists()


def test_an_edited_scenario_is_not_overwritten(run, spec, tmp_path):
    folder = tmp_path / "saved"
    command = ("check", spec(COUNTER + "invariant zero { n == 0 }"), "--save-scenarios", folder)
    run(*command)
    run(*command)
    (saved,) = folder.iterdir()
    saved.write_text("# edited")
    run(*command)
    assert (saved.read_text(), len(list(folder.iterdir()))) == ("# edited", 2)


@pytest.mark.parametrize(
    "fault",
    "lose, duplicate, reorder, corrupt, partition, crash Peer, restart Peer, outage Peer,"
    " byzantine Peer, slow Peer, omit send Peer".split(", "),
)
def test_every_fault_has_a_line(spec, fault):
    (job,) = load(spec(PINGS), Overrides((), f"{fault} at most 1"))
    session, path, choose = Session(job), [{}], random.Random(1).choice
    for number in range(9):
        enabled = session.list_choices(path)["enabled"]
        wanted = [
            one
            for one in enabled
            if (one["fault"] if number > 4 else "sends" in str(one) and not one["fault"])
        ]
        path.append(choose(wanted or enabled)["key"])
    assert any(step["fault"] for step in session.view(path)["steps"])
    exported = session.export(path)["scenario"]
    assert "..." not in exported
    assert reproduces(job, exported)


def test_fault_and_tick_match_only_such_steps(checked):
    report = checked("""
        role A { clock now: 0..1; action idle { skip } }
        role B { var n: 0..1 = 0; action bump { n := 1 } }
        faults { crash B at most 1 }
        scenario ticks { tick A; expect A.1.now == 1 }
        scenario ticks_twice { tick A; tick A }
        scenario fails { fault B; expect not B.1.up }
        scenario other_fails { fault A }
    """)
    assert list(words(report).values()) == ["possible", "impossible", "possible", "impossible"]


def test_the_saved_model_keeps_the_settings_of_the_original(run, spec, tmp_path):
    model = "model m { const MOST = 3; explore while n < 3; explore at most 900 states }"
    text = f"{COUNTER}invariant small {{ n < 2 }}\n{model}"
    run("check", spec(text), "--save-scenarios", tmp_path / "saved")
    ((saved,), (original,)) = load(next((tmp_path / "saved").iterdir())), load(spec(text))
    assert saved.instance == replace(original.instance, pins_network=False)
    assert saved.settings == original.settings


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no such file names")
@pytest.mark.parametrize("name", ['a"b.dsm', 'a"b/s.dsm', "a\nb.dsm"])
def test_a_path_that_no_import_can_name_is_given_as_the_reason(run, tmp_path, name):
    path = tmp_path / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(COUNTER + "invariant zero { n == 0 }")
    result = run("check", path, "--save-scenarios", tmp_path / "saved")
    assert "zero was not saved: an import cannot name a path with a quotation" in result.output
    assert not (tmp_path / "saved").exists()
    (job,) = load(path)
    exported = export_scenario(job, check(job).result("zero").shown, name)
    assert exported.startswith("# Rename the spec")
    assert reproduces(job, exported)


CHARGE = """
const COPIES = 1
const FLAKY = true
const FIXED = false
const MOST = COPIES + 1
message Charge
role Order { on start { send Charge to Bank } }
role Bank { var debits: 0..MOST; on Charge when debits == 0 or not FIXED { debits += 1 } }
faults { duplicate at most COPIES when FLAKY }
invariant charged_once { Bank.debits <= 1 }
"""
LOSSY = """
message Note lossy
role A { var got: bool; on start { send Note to A }; on Note { got := true } }
quiescent arrives { A.got }
"""
OVERTAKES = """
message Put(n: 1..2)
role A { var last: 0..2; on start { send Put(1) to A; send Put(2) to A }; on Put(n) { last := n } }
quiescent ordered { A.last == 2 }
"""


@pytest.mark.parametrize(
    ("text", "old", "new", "check_code", "test_code"),
    [
        (CHARGE, "faults {", "# {", 0, 1),
        (CHARGE, "COPIES = 1", "COPIES = 0", 0, 1),
        (CHARGE, "FLAKY = true", "FLAKY = false", 3, 1),  # the fault can never occur
        (CHARGE, "FIXED = false", "FIXED = true", 0, 0),
        (LOSSY, " lossy", "", 0, 1),
        (OVERTAKES, "message", "network fifo\nmessage", 0, 1),
    ],
    ids=["fault", "number", "switch of a fault", "switch of a fix", "lossy", "network"],
)
def test_only_a_fix_passes_and_not_a_kinder_environment(
    run, spec, tmp_path, text, old, new, check_code, test_code
):
    run("check", spec(text), "--save-scenarios", tmp_path / "saved")
    assert run("check", spec(text.replace(old, new))).exit_code == check_code
    assert run("test", tmp_path / "saved").exit_code == test_code


@pytest.mark.parametrize("network", ["", "network unordered delay at most 2"])
def test_remote_calls_keep_only_a_network_that_affects_them(run, spec, tmp_path, network):
    path = spec(f"""import "std/rpc.dsm"
    {network}
    use api: RemoteCall<Client, Server, bool, bool>
    role Client {{ process {{ api.call_and_wait(Server, true) }} }}
    role Server {{ var asked: bool; on api.serve(_, _) {{ asked := true; return true }} }}
    invariant idle {{ not Server.asked }}""")
    run("check", path, "--save-scenarios", tmp_path / "saved")
    (saved,) = (tmp_path / "saved").glob("*.dsm")
    assert ("network unordered" in saved.read_text()) == bool(network)

    result = run("test", saved)
    assert result.exit_code == 1
    assert "D840" not in result.output
