"""A step that can match nothing would make an `impossible` scenario hold."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.traces.scenarios.matching import find_unmatchable
from tests.support.common import words
from tests.support.spec_files import check_warnings

pytestmark = pytest.mark.verdicts

SPEC = """message M(a: 0..1, to: 0..3) fifo
role R[2] {{
  var n: 0..2
  action go(v in 0..1) when n < 2 and self == R.1 {{ n += 1; send M(v, 3) to R.2 }}
  on M(_, _) {{ skip }}
}}
scenario s impossible {{ R.1.go(0); R.1.go(v: 1); {} }}"""


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ("crsh R.1", "unknown node fault `crsh`"),
        ("R.1.go(R.2)", "`v` must be of type"),
        ("drop M", "unknown message fault `drop`"),
        ("crash M", "unknown message fault `crash`"),
        ("lose R.1", "unknown message `R.1`"),
        ("crash R.1 to R.2", "`crash` takes only a node"),
        ("R.2 on M(b: 1)", "unknown field of `M` `b`"),
        ("lose M(0, 3, 1)", "`M` has 2 fields"),
    ],
)
def test_invalid_step_is_rejected(checked, step, message):
    with pytest.raises(Mistakes) as error:
        checked(SPEC.format(step))
    (diagnostic,) = error.value.diagnostics
    assert diagnostic.message.startswith(message)


@pytest.mark.parametrize(
    ("step", "fault"),
    [
        *((f"{word} R.2", f"{word} R") for word in ("crash", "outage", "slow")),
        *((f"{w} M from R.1 to R.2", w) for w in ("lose", "duplicate", "reorder", "corrupt")),
        ("pause R.2; resume R.2", "pause R"),
        ("R.2 on M(0, 3)", "lose"),
        ("R.2 on M(to: 3, a: 0)", "lose"),
        ("lose M(to: 3) to R.2", "lose"),
    ],
)
def test_possible_step_is_matched(checked, step, fault):
    result = checked(SPEC.format(step), f"{fault} at most 1").result("s")
    assert result.word == "violated"
    assert not list(find_unmatchable(result.trace.execution.system, result.prop))


def test_argument_is_converted_to_the_parameter_type(checked):
    report = checked("""role A[2] {}
        role B[2] {}
        var x: bool
        action go(p in Node, n in 0..1) when p == B.2 { x := true }
        scenario s impossible { go(B.2) }
        scenario out_of_range impossible { go(_, 2) }""")
    assert words(report) == {"s": "violated", "out_of_range": "holds"}


def test_an_undefined_expectation_is_reported(checked):
    report = checked("""var v: option<0..1>
        action a { v := some(0) }
        scenario never impossible { expect v? == 1 }
        scenario sometimes impossible { ...; expect v? == 1 }""")
    assert words(report) == {"never": "unknown", "sometimes": "holds"}
    assert report.result("never").note.startswith("the `expect` on line 3 is undefined (")
    remark = report.result("sometimes").vacuity.text
    assert remark.startswith("in part vacuously: the `expect` on line 4 is undefined in some")


@pytest.mark.parametrize(
    ("script", "word"),
    [("up; up", "unknown"), ("...; expect n > 1", "unknown"), ("up; expect n == 0", "holds")],
)
def test_a_range_error_leaves_an_impossible_scenario_open(checked, script, word):
    text = f"var n: 0..1 = 0\naction up {{ n += 1 }}\nscenario s impossible {{ {script} }}"
    assert words(checked(text))["s"] == word


@pytest.mark.parametrize("fault", ["partition", "flap asymmetric", "partition {1} | {2}"])
@pytest.mark.parametrize("groups", ["{2} | {1}", "{2} | {1, 3}", "{1} | {2} | {3}"])
@pytest.mark.parametrize(("kind", "never"), [("", "impossible"), ("impossible", "holds")])
def test_a_partition_gets_a_warning_exactly_if_it_cannot_occur(checked, fault, groups, kind, never):
    text = "message M\nrole A[3] { on start { broadcast M to others }; on M { skip } }"
    text += f"\nscenario s {kind} {{ partition {groups} }}"
    report = checked(text, f"{fault} at most 1")
    assert [w.code for w in check_warnings(report.job)] == ["D812"] * (words(report)["s"] == never)


@pytest.mark.parametrize("other", ["", "; partition", "; flap {3} | {2}", "; partition at most 0"])
def test_a_partition_line_matches_a_one_way_fault_whatever_else_is_declared(checked, other):
    text = """message M
    role A[3] { on start { broadcast M to others }; on M { skip } }
    scenario s impossible { ...; partition {1} | {2, 3}; A.1 on M from A.2 }"""
    report = checked(text, f"partition asymmetric at most 1{other}")
    assert (words(report)["s"], check_warnings(report.job)) == ("violated", ())


BOTH_WAYS = """message M
role A[2] {{ on start {{ send M to B.1 }}; on M {{ skip }} }}
role B {{ var n: 0..1 = 0; on M when n == 0 {{ n := 1; reply M }} }}
network {}
scenario s impossible {{ ...; {} }}"""


@pytest.mark.parametrize(
    ("network", "faults", "possible", "never"),
    [
        ("fifo", "omit send B", "lose M from B to A.1", "lose M from A.1"),
        ("fifo", "omit receive B", "lose M to B", "lose M to A.2"),
        ("unordered", "omit send B", "lose M from B to A.1", "lose M from A.1"),
        ("unordered", "omit receive A", "lose M to A.2", "lose M to B"),
        ("unordered", "crash B", "fault B", "fault A.1"),
        ("unordered", "outage A at most 1", "outage A.1", "crash B"),
    ],
)
def test_a_line_that_the_faults_rule_out_is_named(checked, network, faults, possible, never):
    result = checked(BOTH_WAYS.format(network, possible), faults).result("s")
    assert result.word == "violated"
    assert not list(find_unmatchable(result.trace.execution.system, result.prop))
    vacuity = checked(BOTH_WAYS.format(network, never), faults).result("s").vacuity
    assert vacuity.whole
    assert f"`{never}`" in vacuity.text


PARTS = """message Erase synchronous
message Log(n: 0..1) synchronous
message Commit
role Client {{
  stable logged: bool = false
  on start {{ send Commit to Store.1; send Erase to Store.1; logged := true }}
}}
role Store {{
  stable erased: bool = false
  stable committed: bool = false
  on Erase {{ erased := true; send Log(0) to Audit.1 }}
  on Commit {{ committed := true; send Log(1) to Audit.1 }}
}}
role Audit {{
  stable seen: set<0..1> = {{}}
  on Log(n) {{ seen += n }}
  process {{ call: seen += 0 }}
}}
scenario s impossible {{ {} }}"""
UNLOGGED = "...; expect Store.1.committed and not Client.1.logged"


@pytest.mark.parametrize(
    ("script", "faults", "is_possible"),
    [
        ("...; Store on Erase from Client", "", True),
        ("Client.start; Store on Erase; Audit on Log(0) from Store", "", True),
        ("Client.start; ...; Store on Erase", "", True),
        ("Client.start; Store on Commit from Client; Audit on Log(1)", "", True),
        ("...; Audit on Log(0); ...; Store on Erase", "", False),
        ("...; Store on Erase; ...; Store on Erase", "", False),
        ("...; Client on Erase", "", False),
        (f"...; crash Client.1; {UNLOGGED}", "crash Client", True),
        (f"Client.start; crash Client.1; {UNLOGGED}", "restart Client at most 1", True),
        (f"...; outage Client.1; {UNLOGGED}", "outage Client at most 1", True),
        (f"crash Client.1; {UNLOGGED}", "crash Client", False),
        ("Client.start; expect not Client.1.logged", "crash Client", False),
        ("Store on Erase; crash Store.1; expect Audit.1.seen == {}", "crash Store", True),
        ("fault Store.1; expect Store.1.erased", "crash Store", True),
        ("Client.start; Store on Commit; Store on Commit", "duplicate Commit", True),
        ("slow Audit.1; Audit step call", "slow Audit", True),
        ("Audit step call; expect Audit.1.seen == {}", "fail call", True),
        ("partition {Client} | {Store}", "partition at most 1", True),
        ("partition {Client} | {Store}", "partition asymmetric at most 1", True),
        ("partition {Client} | {Store}", "partition asymmetric {Client} | {Store}", True),
        ("partition {Store} | {Client}", "partition asymmetric {Client} | {Store}", False),
        ("partition {Client, Audit} | {Store}", "partition {Client} | {Store, Audit}", False),
    ],
)
def test_lines_match_the_parts_of_a_step(checked, script, faults, is_possible):
    result = checked(PARTS.format(script), faults or None).result("s")
    assert result.word == ("violated" if is_possible else "holds")


@pytest.mark.parametrize(
    ("step", "faults", "is_vacuous"),
    [
        ("crash R.1", "", True),
        ("crash R.1", "crash R.2", True),
        ("crash R.1; R.1.go(0)", "crash R.1", False),
        ("crash R.1; restart R.1", "crash R", True),
        ("lose M", "duplicate at most 1", True),
        ("lose M; lose M", "lose at most 1", False),
        ("heal", "partition at most 1", True),
        ("fault R.1", "", True),
    ],
)
def test_a_fault_that_the_model_lacks_is_reported(checked, step, faults, is_vacuous):
    result = checked(SPEC.format(step), faults or None).result("s")
    assert result.word == "holds"
    assert bool(result.vacuity and result.vacuity.whole) == is_vacuous


@pytest.mark.parametrize(
    ("faults", "node", "verdict"),
    [
        ("omit send Client", "Client.1", "violated"),
        ("omit send Client", "Store.1", "holds"),
        ("lose", "Client.1", "holds"),
        ("fail write", "Store.1", "violated"),
        ("fail write", "Log.1", "holds"),
    ],
)
def test_a_fault_line_matches_the_node_at_fault(checked, faults, node, verdict):
    text = f"""message Put synchronous
        message Note
        role Client {{ on start {{ send Put to Store.1; send Note to Log.1 }} }}
        role Store {{ var stored: bool = false; on Put {{ write: stored := true }} }}
        role Log {{ on Note {{ skip }} }}
        scenario struck impossible {{ ...; fault {node} }}"""
    assert words(checked(text, faults))["struck"] == verdict


COPIES = """message M(a: 0..1) {}
role A {{ start {{ send M(0) to B.1 }} }}
role B {{
  var n: 0..3
  var open: bool
  action wake {{ open := true }}
  on M(_) when open and n < 3 {{ n += 1 }}
}}
scenario s impossible {{ {} }}"""


@pytest.mark.parametrize("network", ["unordered", "fifo"])
@pytest.mark.parametrize(
    ("script", "is_possible"),
    [
        ("duplicate M(0) from A to B; expect not B.1.open", True),
        ("duplicate M; B.wake; B on M; B on M; expect B.1.n == 2", True),
        ("duplicate M; lose M; B.wake; B on M", True),
        ("...; lose M; ...; expect B.1.n == 1; expect B.1.open", True),
        ("duplicate M(1)", False),
        ("duplicate M from B", False),
        ("lose M; duplicate M", False),
        ("lose M; B.wake; B on M", False),
        ("duplicate M; duplicate M; lose M; lose M", False),
    ],
)
def test_unlimited_duplication_allows_what_a_budget_allows(checked, network, script, is_possible):
    text = COPIES.format(network, script)
    for budget in ("", "at most 2"):
        found = words(checked(text, f"duplicate {budget}; lose at most 1"))
        assert found["s"] == ("violated" if is_possible else "holds")


def test_an_outage_within_a_step_is_a_fault_of_every_node(checked):
    report = checked("""role R[2] { stable n: 0..2; on start { n := 1; n := 2 } }
        faults { outage R at most 1 }
        scenario other { R.1.start; fault R.2; expect R.1.n == 1 and R.2.n == 0 }
        scenario both { ...; outage R.1; expect R.1.n == 1 and R.2.n == 1 }""")
    assert (words(report)["other"], words(report)["both"]) == ("possible", "possible")
