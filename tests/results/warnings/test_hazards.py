"""Warnings that rest on explored states: each appears where it applies, and nowhere else."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics.codes import CODES
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load, program_of
from dsmc.checker.cache.store import cache
from dsmc.checker.coverage.faults import describe_fault
from dsmc.checker.review.hazards import sample, searches
from dsmc.checker.review.warnings import find_warnings
from dsmc.engine.outcome import Limits
from dsmc.frontend.lower import lower
from dsmc.frontend.static_warnings import estimate_warnings
from tests.support.generator import generate, load_text


@pytest.fixture
def codes(spec):
    def list_codes(text, **options):
        (job,) = load(spec(text))
        options = Options(minimise=False, **options)
        return [warning.code for warning in check(job, options).warnings]

    return list_codes


@pytest.fixture
def small_sample(monkeypatch):
    monkeypatch.setattr(sample, "SAMPLE_STEPS", 400)


# ---------------------------------------------------------------- time

LOOP = """deadline renew when lease == 0 and not renewing { renewing := true }
  deadline give_up when renewing { renewing := false }"""
LEASE = f"""const N: 1..2 = 1
message Ping
role Leader {{
  timer lease: 0..2 = 2
  var renewing: bool = false
  {LOOP}
  on Ping {{ skip }}
}}
role Standby {{
  timer wait: 0..3 = 3
  var leading: bool = false
  timeout take_over when wait == 0 and not leading {{ leading := true; send Ping to Leader.1 }}
}}
invariant one_leader {{ not Standby.1.leading }}
"""
HISTORY = """history k: commit<Client>
role Client { on start { k.vote(true); k.decide(true) } }
"""
ZENO = CODES["D815"].wrong.replace(
    "eventually rings { B.1.t == 0 }", "rings: true leads to B.1.t == 0"
)
COMMANDS = [
    "check",
    "check -p {name}",
    "test",
    "tolerate -p {name}",
    "cap",
    "solve --for N",
    "mutate",
    "simulate --runs 2",
    "prove",
    "selfcheck",
]


@pytest.fixture
def run(run_dsmc):
    def run(command, path, name):
        word, *flags = command.format(name=name).split()
        return run_dsmc(word, path, *flags).output

    return run


@pytest.mark.not_in_ci("cap", "mutate", "prove", "selfcheck", "test")
@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_reports_a_timelock_and_an_impossible_fault(run, spec, command):
    text = LEASE + "faults { lose Ping at most 1 }\nmodel m { expect all hold }"
    output = run(command, spec(text), "one_leader")
    assert "error[D813]" in output
    # A simulation has no `holds` for this doubt to take back.
    level = "warning" if command.startswith("simulate") else "error"
    assert f"{level}[D816]" in output


@pytest.mark.not_in_ci("cap", "mutate", "selfcheck")
@pytest.mark.parametrize(
    "command",
    ["check", "test", "tolerate", "cap", "solve --for N", "mutate", COMMANDS[-1]],
)
def test_every_command_that_checks_liveness_reports_a_zeno_lasso(run, spec, command):
    text = ZENO + "\nconst N: 1..2 = 1\nfaults { pause B at most 1 }\nmodel m {}"
    assert "warning[D815]" in run(command, spec(text), "rings")


def test_classify_reports_a_timelock(run, spec):
    assert "error[D813]" in run("classify", spec(LEASE + HISTORY), "")


def test_a_cached_result_has_the_same_warnings(spec, tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    for text, expected in (
        (LEASE, 1),
        (ZENO, 1),
        (CODES["D816"].wrong, 1),
        (CODES["D816"].right, 0),
    ):
        (job,) = load(spec(text))
        first, second = (check(job, cache=cache()) for _ in range(2))
        assert second.cached
        assert len(first.warnings) == expected
        assert second.warnings == first.warnings


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("invariant", "faults { crash Leader; pause Leader }\ninvariant", ["D813"]),
        ("renewing := false }", "renewing := false; lease := 1 }", []),
        ("  on Ping", "  action reset { lease := 2 }\n  on Ping", []),
        (LOOP, "deadline warn when lease == 0 { renewing := true }", ["D813"]),
        (LOOP, "deadline warn when lease == 0 { skip }\n action reset { lease := 1 }", ["D814"]),
        ("renewing := true }", "renewing := true; send Ping to self }", ["D813"]),
    ],
    ids=["fault frees", "timer", "request frees", "guard", "guard freed", "sends"],
)
def test_time_stops_only_if_no_step_but_a_fault_frees_it(codes, old, new, expected):
    assert codes(LEASE.replace(old, new), limits=Limits(300)) == expected


def test_a_deep_timelock_in_a_large_model(codes):
    noise = "role Noise[4] { var n: 0..9; action step { n := (n + 1) mod 10 } }\n"
    text = LEASE.replace("0..2 = 2", "0..40 = 40").replace("0..3 = 3", "0..41 = 41") + noise
    assert codes(text, limits=Limits(100)) == ["D813"]


def test_a_timelock_behind_one_of_many_early_choices(codes):
    """Random runs alone would miss it."""
    text = """role Leader {
      timer lease: 0..1 = 1
      var setting: 0..200 = 0
      var round: 0..3 = 0
      var stuck: bool = false
      var noise: 0..3 = 0
      action configure(i in 1..200) when setting == 0 { setting := i }
      action stir { noise := (noise + 1) mod 4 }
      deadline renew when lease == 0 and not stuck {
        if setting == 7 and round == 2 { stuck := true }
        else { lease := 1; if setting > 0 { round := min(round + 1, 3) } }
      }
      deadline back when stuck { stuck := false }
    }"""
    assert codes(text) == ["D813"]


def test_a_drifting_clock_stops_alone(codes):
    text = """role A[2] { clock c: 0..2 drift at most 2
        var flag: bool
        deadline up when self == A.1 and c == 1 and not flag { flag := true }
        deadline down when flag { flag := false } }"""
    assert codes(text) == ["D813"]
    assert codes(text.replace("and c == 1", "and c == 1 and false")) == []


@pytest.mark.parametrize(
    "code",
    [
        "timer t: 0..1 = 1",
        "timer t: 0..1; timeout again when t == 0 { t := 1 }",
        "timer t: 0..1; timeout arm when t == 0 { t := 1 }; deadline cancel when t == 1 { t := 0 }",
    ],
    ids=["expired", "ticking", "idle in between"],
)
def test_time_passes_in_these_lassos(codes, code):
    assert codes(f"role A {{ var done: bool; {code} }}\neventually never {{ A.1.done }}") == []


# ---------------------------------------------------------------- faults

PROTOCOL = """const LIMIT: 1..2 = 1
message Ask(v: 0..1) fifo
message Rare
role A {
  var n: 0..2 = 0
  timeout go when n < LIMIT { n += 1; try { work: send Ask(0) to B.1 } catch { skip } }
  action odd when n == 2 { try { spare: send Rare to B.1 } catch { skip } }
  action free when n >= 0 { skip }
}
role B { var got: bool; on Ask(v) { got := true }; on Rare { skip } }
invariant fine { A.1.n <= 2 }
"""


@pytest.mark.parametrize(
    ("fault", "impossible"),
    [
        ("crash A when n == 2", ["crash A"]),
        ("crash A when n == 1", []),
        ("crash A at most 0 when n == 2", []),
        ("pause B when got and not got", ["pause B"]),
        ("lose", []),
        ("lose Ask, Rare at most 1", ["lose Rare"]),
        ("lose Ask when v == 1", ["lose Ask"]),
        ("duplicate Rare", ["duplicate Rare"]),
        ("duplicate Ask", []),
        ("reorder at most 1", ["reorder"]),
        ("omit send B", ["omit send B"]),
        ("omit send A, B at most 1", ["omit send B"]),
        ("omit receive B", []),
        ("corrupt Ask at most 1", []),
        ("fail spare", ["fail spare"]),
        ("fail work", []),
        ("lose reply of work", []),
        ("mutate free at most 1", ["mutate A free"]),
        ("mutate odd at most 1", []),
        ("cascade B over 1", ["cascade B"]),
        ("cascade B over 0", []),
        ("partition at most 1", []),
    ],
)
def test_a_fault_that_never_occurs(spec, fault, impossible):
    (job,) = load(spec(f"{PROTOCOL}faults {{ {fault} }}"))
    found = check(job, Options(limits=Limits(200))).warnings
    assert [w.message.split("`")[1] for w in found if w.code == "D816"] == impossible


@pytest.mark.usefixtures("small_sample")
@pytest.mark.parametrize(
    ("last", "states", "expected"), [(500, None, []), (499, None, ["D816"]), (499, 100, [])]
)
def test_a_search_settles_what_the_sample_cannot(codes, last, states, expected):
    text = f"""role A {{ var n: 0..500; action up when n < {last} {{ n += 1 }} }}
        role Noise[4] {{ var on_: bool; action flip {{ on_ := not on_ }} }}
        faults {{ crash A when n == 500 }}"""
    assert codes(text, limits=Limits(states)) == expected


@pytest.mark.not_in_ci("300")
@pytest.mark.usefixtures("small_sample")
@pytest.mark.parametrize(("last", "expected"), [(300, []), (299, ["D816"])])
def test_a_fault_among_unbounded_retransmissions(codes, last, expected):
    text = f"""message Beat
        role A {{ timeout beat {{ send Beat to B.1 }} }}
        role B {{ var n: 0..300; on Beat {{ n := min(n + 1, {last}) }} }}
        faults {{ crash B when n == 300 }}"""
    assert codes(text) == expected


def list_occurring(program):
    """Return the names of the faults in all steps of the system; None if it has a range error."""
    machine = PythonMachine(lower(replace(program, properties=(), promises=())))
    names, seen = set(), set(states := list(machine.starts))
    for state in (s for s in states if not machine.is_within or machine.is_within(s)):
        for step in machine.steps_from(state):
            if step.target is None or len(states) > 3000:
                return None
            labelled = (event.kind for event in step.events if event.text)
            names |= {step.action.origin.fault, *labelled}
            if step.target not in seen:
                seen.add(step.target)
                states.append(step.target)
    return names


@pytest.mark.not_in_ci(but=["1", "2", "3", "4", "5"])
@pytest.mark.parametrize("seed", range(20))
def test_impossible_faults_agree_with_an_exhaustive_search(seed):
    job = load_text(generate(seed).text)
    program = program_of(job)
    warned = [w.message.split("`")[1] for w in find_warnings(job) if w.code == "D816"]
    occurring = list_occurring(program)
    declared = [f for f in program.faults if f.limit != 0 and f.name != "drift"]
    for name in {f.name for f in declared} if occurring is not None else ():
        never = all(describe_fault(f) in warned for f in declared if f.name == name)
        # A partition may also occur without ever being in the way of a message.
        may_be_idle = name == "partition" and never
        assert never == (name not in occurring) or may_be_idle, name


# ---------------------------------------------------------------- pitfalls

SINGLE_VOTE = """message Vote
role P[2] { on start { send Vote to C.1 } }
role C { var done: bool; on 2 of Vote { done := not done } }
quiescent finished { C.1.done }"""
ALTERNATING = """message Vote(parity: 0..1)
role Voter[2] { process { for i in 0..2 { send Vote(i mod 2) to C.1 } } }
role C { var parity: 0..1; var rounds: 0..3
  on 2 of Vote(self.parity) { rounds += 1; parity := 1 - parity } }
eventually finishes { C.1.rounds == 3 }"""
COLLECTING = CODES["D811"].wrong.replace(
    "on 2 of M { n += 1 }", "process { for i in 0..1 { receive 2 of M { n += 1 } } }"
)
GREETING = """message Hello
role S { start { send Hello to R.1 } }
role R { var greeted: bool; on Hello { greeted := true } }
faults { crash S at most 1 }
eventually arrives { R.1.greeted }"""
FORGETFUL = """message Copy(v: 0..1)
message Ack
role P { var waiting: bool
  timeout push when not waiting { waiting := true; send Copy(1) to B.1 }
  on Ack { waiting := false } }
role B { var value: 0..1; on Copy(v) { reply Ack } }
eventually copied { B.1.value == 1 }"""
PHASES = """message M
role A[2] { start { send M to B.1 } }
role B { var late: bool; on 2 of M { late := true }; on M when late { skip } }"""
MEMBERS = CODES["D805"].wrong.replace("role B {", "role B { var all: set<A> = A;")
MEMBERS = MEMBERS.replace("{A.1}", "all")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (SINGLE_VOTE, []),
        (ALTERNATING, ["D811"]),
        (COLLECTING, ["D811"]),
        (GREETING, ["D806"]),
        (GREETING.replace("R.1.greeted", "R.1.greeted or not S.1.up"), []),
        (GREETING.replace("role S { start {", "role S { var n: 0..1; start { n := 1;"), ["D806"]),
        (CODES["D806"].wrong.replace("B.2.got", "B.2.got or not A.1.up"), []),
        (FORGETFUL, []),
        (CODES["D808"].wrong.replace("got or v", "false"), []),
        (PHASES, []),
        (PHASES.replace("A[2]", "A[3]"), ["D804"]),
        (MEMBERS, []),
        (MEMBERS.replace("= A;", "= A; action shrink { all := {A.1} };"), ["D805"]),
        ("var x: 0..1 = 1\neventually one { 1 div x == 1 }", []),
    ],
)
def test_a_pitfall_is_reported_only_where_it_matters(codes, text, expected):
    assert codes(text) == expected


@pytest.mark.parametrize("code", ["D804", "D805", "D806", "D810", "D812"])
def test_the_front_end_gives_the_editor_what_needs_no_search(spec, code):
    (job,) = load(spec(CODES[code].wrong))
    assert [warning.code for warning in estimate_warnings(job)] == [code]


@pytest.mark.parametrize("network", ["unordered", "fifo"])
@pytest.mark.parametrize(
    ("claim", "vacuous"),
    [
        ("Vote(false) not in network", False),
        ("Abort not in network", False),
        ("not exists m in network: m == Vote(false)", False),
        ("L.1.failed implies false", False),
        ("L.1.failed implies Vote(false) not in network", True),
    ],
)
def test_an_absence_is_the_claim_and_not_its_antecedent(checked, network, claim, vacuous):
    (result,) = checked(f"""network {network}
        message Vote(yes: bool)
        message Abort
        role V {{ on start {{ send Vote(true) to L.1 }} }}
        role L {{ var failed: bool; on Vote(yes) {{ if not yes {{ send Abort to self }} }}
                  on Abort {{ failed := true }} }}
        invariant absent {{ {claim} }}""").results
    assert (result.word, bool(result.vacuity)) == ("holds", vacuous)


def test_a_safe_form_is_checked_once_for_all_its_suspects(codes, monkeypatch):
    checked, decide = [], searches.run_nested
    monkeypatch.setattr(searches, "run_nested", lambda *args: checked.append(args) or decide(*args))
    twice = "process { receive 2 of M { n += 1 }; receive 2 of M { n += 1 } }"
    assert "D811" in codes(CODES["D811"].wrong.replace("on 2 of M { n += 1 }", twice))
    assert len(checked) == 1


TALKERS = """message Ping%s
role A { var is_done: bool = false; on start { send Ping to %s } ; on Ping { skip } }
role B { on Ping { skip } }
role C {}
invariant fine { not A.is_done }
"""


@pytest.mark.parametrize("kind", ["", " fifo", " synchronous"])
@pytest.mark.parametrize(
    ("receiver", "faults", "idle"),
    [
        ("B", "partition at most 1", 0),
        ("B", "flap at most 1", 0),
        ("self", "partition at most 1", 1),
        ("B", "partition {A} | {B}", 0),
        ("B", "partition {A, B} | {C}", 1),
        ("B", "partition {B} | {A} asymmetric", 1),
        ("B", "partition {A} | {B}; partition {A} | {C}", 1),
        ("B", "partition {A} | {B}; partition when A.is_done", 1),
    ],
)
def test_a_partition_must_be_in_the_way_of_a_message(spec, kind, receiver, faults, idle):
    (job,) = load(spec(f"{TALKERS % (kind, receiver)}faults {{ {faults} }}"))
    found = check(job, Options()).warnings
    assert [warning.code for warning in found].count("D816") == idle


@pytest.mark.parametrize(("condition", "idle"), [("B.has_heard", 1), ("not B.has_heard", 0)])
def test_a_partition_after_the_last_message_cuts_nothing(spec, condition, idle):
    text = f"""message Ping
    role A {{ on start {{ send Ping to B }} }}
    role B {{ var has_heard: bool = false; on Ping {{ has_heard := true }} }}
    invariant fine {{ B.up }}
    faults {{ partition when {condition} }}"""
    (job,) = load(spec(text))
    assert [warning.code for warning in check(job).warnings].count("D816") == idle


def test_a_partition_can_cut_off_a_byzantine_node(spec):
    text = """message Ping
    role A { action never when false { send Ping to B } }
    role B { var has_heard: bool = false; on Ping { has_heard := true } }
    invariant fine { B.up }
    faults { byzantine A at most 1; partition at most 1 }"""
    (job,) = load(spec(text))
    found = check(job, Options()).warnings
    assert "D816" not in [warning.code for warning in found]
