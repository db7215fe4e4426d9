"""Availability under partitions, and the table of what gives way."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from dsmc.analyses.cap import cap
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, Report, check, check_with_readings, load
from dsmc.cli import main
from dsmc.engine.outcome import Limits, Verdict
from dsmc.frontend.project import Overrides
from tests.support.common import ROOT

Write = Callable[..., Path]

#: A client asks both sites; a CP system answers when both have, an AP system when one has.
ASKED = """spec asked
const NEEDS = 2
message Write
message Stored
history reg: register<0..1> = 0
role Site[2] {{ on Write from c {{ reply Stored }} }}
role Client {{
  process {{
    begin reg.write(1)
    broadcast Write to Site
    receive NEEDS of Stored {{ end reg.write }}
  }}
}}
{}
"""
CUT = "partition {Client, Site.1} | {Site.2}"
FORMS = ["available(reg)", "available(reg, majority)", "available(reg, sticky)"]


@pytest.mark.not_in_ci(but=["1-partition {Client, Site.1} | {Site.2}", "2-lose at most 1"])
@pytest.mark.parametrize(
    ("needs", "faults", "kept"),
    [
        (2, "", (True, True, True)),
        (2, CUT, (False, True, True)),  # one of two is no majority
        (1, CUT, (True, True, True)),
        (1, "partition at most 1", (False, True, True)),
        (2, "lose at most 1", (False, False, False)),
        (2, "crash Site at most 1", (False, True, True)),
        (1, "crash Site at most 1", (True, True, True)),
        (2, "crash Client at most 1", (True, True, True)),
        (2, "partition at most 1 heals", (True, True, True)),
        (2, "restart Client at most 1", (True, True, True)),
    ],
)
def test_forms(
    checked: Callable[..., Report], needs: int, faults: str, kept: tuple[bool, ...]
) -> None:
    """What a client is owed: an answer while it is up; near a majority; near all it has sent to."""
    text = ASKED.format("\n".join(f"guarantee {form}" for form in FORMS))
    text = text.replace("NEEDS = 2", f"NEEDS = {needs}")
    report = checked(text, faults or None)
    names = ["available", "available_majority", "available_sticky"]
    names = [f"{n}_reg" if f"{n}_reg" in {r.name for r in report.results} else n for n in names]
    found = tuple(report.result(name).verdict is Verdict.HOLDS for name in names)
    assert found == kept


def test_majority_of_three(checked: Callable[..., Report]) -> None:
    """On the majority's side of a partition two answers are enough, and on the other they are not."""
    text = ASKED.format("guarantee available(reg, majority)").replace("Site[2]", "Site[3]")
    assert (
        checked(text, "partition at most 1").result("available_majority").verdict is Verdict.HOLDS
    )
    asks_all = text.replace("NEEDS = 2", "NEEDS = 3")
    report = checked(asks_all, "partition at most 1")
    assert report.result("available_majority").verdict is Verdict.VIOLATED


@pytest.mark.parametrize("word", ["refused", "unknown"])
@pytest.mark.parametrize(("form", "kept"), [("", False), (", majority", False), (", sticky", True)])
def test_no_is_no_answer(checked: Callable[..., Report], word: str, form: str, kept: bool) -> None:
    """Who is refused, or gives up, while an answer is owed was not answered."""
    text = f"""spec gives_up
message Write
message Stored
history reg: register<0..1> = 0
role Site[3] {{ on Write from c {{ reply Stored }} }}
role Client {{
  process {{
    begin reg.write(1)
    send Write to Site.1
    receive {{ Stored {{ end reg.write }} timeout {{ {word} reg.write }} }}
    begin reg.read
    end reg.read -> 1
  }}
}}
guarantee available(reg{form})
"""
    patient = text.replace(f"timeout {{ {word} reg.write }}", "")
    cut = "partition {Client} | {Site.1}"
    (told,) = [r for r in checked(patient, cut).results if r.name.startswith("available")]
    assert (told.verdict is Verdict.HOLDS) == kept
    (told,) = [r for r in checked(text).results if r.name.startswith("available")]
    assert told.verdict is Verdict.VIOLATED
    assert told.trace is not None
    assert "`Client has an unanswered request to reg` is true after step 1" in told.trace.reasons


# ---------------------------------------------------------------- the table

COPIES = """spec copies
message Copy
message Copied
history reg: register<0..1> = 0
role Site[2] {
  var value: 0..1 = 0
  action write when self.index == 0 and value == 0 {
    begin reg.write(1)
    value := 1
    broadcast Copy to others
    AFTER
  }
  on Copy from s { value := 1; reply Copied }
  on Copied { ANSWER }
  var left: 0..2 = 2
  action read when self.index == 1 and left > 0 { left -= 1; begin reg.read; end reg.read -> value }
}
"""
#: AP: the write is answered before the copy is made. CP: after.
AP = COPIES.replace("AFTER", "end reg.write").replace("ANSWER", "skip")
CP = COPIES.replace("AFTER", "skip").replace("ANSWER", "end reg.write")


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (AP, "even without"),
        (CP, "CP"),
        (
            AP.replace("action read when self.index == 1", "action read when self.index == 0"),
            "both hold",
        ),
    ],
)
def test_table(text: str, said: str, spec: Write) -> None:
    (job,) = load(spec(text))
    table = cap(job, Options())
    assert said in table.summary
    assert [row.name for row in table.rows] == ["linearizable", "available"]
    assert [row.availability for row in table.rows] == [False, True]


VERSIONS = {
    "cap_register": {"checks_first": "neither", "acknowledged": "CP", "merged": "AP"},
    "cap_counter": {"primary": "CP", "overwrites": "AP"},
}


@pytest.mark.not_in_ci(but=["cap_counter-overwrites", "cap_register-acknowledged"])
@pytest.mark.parametrize(("name", "version"), [(n, v) for n, of in VERSIONS.items() for v in of])
def test_versions_of_shipped_specs(name, version):
    one = "WRITERS=1" if name == "cap_register" else "ADDERS=1"
    (job,) = load(ROOT / f"specs/{name}.dsm", Overrides((f"VERSION={version}", one)))
    assert cap(job, Options()).cap_class.value == VERSIONS[name][version]


def test_what_may_be_broken_without_a_partition_does_not_give_way_to_it(spec: Write) -> None:
    """Where a limit leaves that open, so is the verdict."""
    (job,) = load(spec(CP))
    table = cap(job, Options())
    assert table.verdict == "CP: availability gives way to a partition"
    rows = []
    for row in table.rows:
        unknown = replace(row.without, verdict=Verdict.UNKNOWN)
        rows.append(replace(row, baseline=replace(row.baseline, result=unknown)))
    assert replace(table, rows=tuple(rows)).verdict == "which of the two gives way is not known"


def test_all_searches_share_the_time(spec: Write, monkeypatch: pytest.MonkeyPatch) -> None:
    given = []

    def record(variant, options, watch):
        given.append(options.limits.seconds)
        return check_with_readings(variant, options, watch)

    monkeypatch.setattr("dsmc.analyses.cap.check_with_readings", record)
    cap(*load(spec(CP)), Options(limits=Limits(seconds=1000)))
    assert given == sorted(set(given), reverse=True)
    assert 200 < given[0] <= 250


def test_own_partition_and_promises(spec: Write) -> None:
    """What the spec promises is asked, with the partition that it knows."""
    asked = "guarantee sequential(reg)\nguarantee available(reg, sticky)\n"
    (job,) = load(spec(CP + asked + "faults { partition at most 1 heals }"))
    table = cap(job, Options())
    assert [row.name for row in table.rows] == [
        "sequential",
        "linearizable",
        "available_sticky",
        "available",
    ]
    assert table.rows[2].during.verdict is Verdict.HOLDS


def test_an_answer_within_one_step_is_not_vacuous(spec: Write) -> None:
    output = CliRunner().invoke(main, ["cap", str(spec(AP))]).output
    assert re.search(r"^available +holds +holds$", output, re.MULTILINE)
    assert "vacuous" not in output


def test_without_histories(spec: Write) -> None:
    text = """spec s
message Ask
role A { var done: bool = false
  on Ask { done := true } }
role B { start { send Ask to A.1 } }
servers A
invariant safe { true or A.1.done }
answered: true leads to A.1.done
"""
    (job,) = load(spec(text))
    table = cap(job, Options())
    assert "CP" in table.verdict
    (job,) = load(spec("spec s\nvar x: bool\naction a { x := not x }"))
    with pytest.raises(Mistakes) as refused:
        cap(job, Options())
    assert [d.code for d in refused.value.diagnostics] == ["D715"]


def test_command(spec: Write, tmp_path: Path) -> None:
    path = spec(CP)
    told = CliRunner().invoke(main, ["cap", str(path), "--out", str(tmp_path / "out")])
    assert told.exit_code == 0
    assert "during a partition" in told.output
    assert "CP: availability is lost under a partition" in told.output
    assert "available is violated" in told.output
    assert list((tmp_path / "out").rglob("available.svg"))
    pictures = ["--out", str(tmp_path / "too")]
    data = json.loads(CliRunner().invoke(main, ["cap", str(path), "--json", *pictures]).output)
    assert list((tmp_path / "too").rglob("available.svg"))
    assert [row["kind"] for row in data[0]["rows"]] == ["consistency", "availability"]
    assert data[0]["rows"][1]["during"]["trace"]["operations"]
    wrong = CliRunner().invoke(main, ["cap", str(spec("spec s\nvar x: bool", "w.dsm"))])
    assert wrong.exit_code == 2
    assert "D715" in wrong.output
    limited = CliRunner().invoke(main, ["cap", str(path), "--max-states", "2"])
    assert limited.exit_code == 3


# ---------------------------------------------------------------- histories in specs


def test_three_clients_of_three_operations(checked: Callable[..., Report]) -> None:
    """The ways in which operations may have taken effect do not multiply the states much."""
    text = """spec register_of_three
enum Phase { idle, writing, reading, wrote, got }
history reg: register<0..1> = 0
var cell: 0..1 = 0
role Client[3] {
  var left: 0..3 = 3
  var phase: Phase = idle
  var value: 0..1 = 0
  action write when left > 0 and phase == idle { begin reg.write(1); phase := writing; left -= 1 }
  action read when left > 0 and phase == idle { begin reg.read; phase := reading; left -= 1 }
  action act when phase == writing { cell := 1; phase := wrote }
  action look when phase == reading { value := cell; phase := got }
  action wrote when phase == wrote { end reg.write; phase := idle }
  action got when phase == got { end reg.read -> value; phase := idle; value := 0 }
}
"""
    alone = checked(text).statistics
    monitored = checked(text + "guarantee linearizable(reg)")
    assert monitored.result("linearizable").verdict is Verdict.HOLDS
    assert alone.states < monitored.statistics.states <= 50_000


@pytest.mark.parametrize("engine", ["python", "c"])
def test_misuse_is_told(spec: Write, engine: str) -> None:
    text = """spec s
history reg: register<bool>
action twice { begin reg.read; begin reg.read }
guarantee linearizable(reg)
"""
    (job,) = load(spec(text))
    report = check(job, Options(engine=engine))
    assert report.result("linearizable").verdict is Verdict.UNKNOWN
    trace = report.result("no_range_error").trace
    assert trace is not None
    assert "before its `read` has ended" in trace.reasons[0]


@pytest.mark.parametrize("engine", ["python", "c"])
def test_undecided(spec: Write, engine: str) -> None:
    """A violated guarantee may hide what another one needs to know."""
    text = """spec s
history reg: register<0..2> = 0
var step: 0..3 = 0
role A { action go when step == 0 {
  step := 1
  begin reg.write(1); end reg.write; begin reg.write(2); end reg.write } }
role B { action look(v in 0..2) when step > 0 and step < 3 {
  step += 1
  begin reg.read; end reg.read -> v } }
guarantee monotonic_reads(reg)
guarantee monotonic_writes(reg)
guarantee causal(reg)
"""
    (job,) = load(spec(text))
    report = check(job, Options(engine=engine))
    assert report.result("monotonic_reads").verdict is Verdict.VIOLATED
    assert report.result("causal").verdict is Verdict.VIOLATED
    told = report.result("monotonic_writes")
    assert told.verdict in (Verdict.UNKNOWN, Verdict.VIOLATED)


def test_each_thread_is_a_client(checked: Callable[..., Report]) -> None:
    """What a thread of a node is answered is the answer to what that thread asked."""
    text = """spec threads
history reg: register<0..1> = 0
var turn: 0..2 = 0
role Client {
  process a[2] {
    if a == 0 {
      begin reg.read
      turn := 1
      await turn == 2
      end reg.read -> 1
    } else {
      await turn == 1
      begin reg.write(0)
      turn := 2
      await turn == 0
      end reg.write
    }
  }
}
guarantee linearizable(reg)
final { true }
"""
    trace = checked(text).result("linearizable").trace
    assert trace is not None
    told = ["#0 `read → 1` by Client (thread 0)", "#1 `write 0 …` by Client (thread 1)"]
    assert list(trace.reasons[:2]) == told


WRONG = {
    "history reg: regster<bool>": "D201",
    "history reg: register": "D303",
    "history reg: queue<bool> = 1": "D303",
    "history reg: register<bool>\naction a { begin reg.wrte(true) }": "D201",
    "history reg: register<bool>\naction a { begin reg.write }": "D303",
    "history reg: register<bool>\naction a { end reg.read }": "D303",
    "history reg: register<bool>\naction a { end reg.write -> true }": "D303",
    "history reg: register<bool>\naction a { begin reg.write(2) }": "D301",
    "history reg: register<0..2>\naction a { begin reg.write(3) }": "D302",
    "history reg: register<bool>\nguarantee linearisable(reg)": "D201",
    "history reg: register<bool>\nguarantee linearizable(rg)": "D201",
    "history reg: register<bool>\nguarantee linearizable": "D102",
    "history reg: register<bool>\nguarantee available(reg, mostly)": "D201",
    "action a { begin reg.write(true) }": "D201",
}


@pytest.mark.parametrize(("text", "code"), WRONG.items())
def test_mistakes(text: str, code: str, spec: Write) -> None:
    told = CliRunner().invoke(main, ["check", str(spec(f"spec s\nvar x: bool\n{text}\n"))])
    assert told.exit_code == 2
    assert f"error[{code}]" in told.output


def test_expectations_of_guarantees(spec: Write) -> None:
    """A mistake elsewhere hides no guarantee."""
    text = "history reg: register<bool>\nguarantee linearizable(reg)\nvar x: bol\n"
    model = 'model m of "spec.dsm" { expect linearizable violated; expect linear violated }'
    spec("spec s\n" + text)
    told = CliRunner().invoke(main, ["check", str(spec(model, "m.dsm"))])
    assert told.output.count("D407") == 1


@pytest.mark.parametrize("engine", ["python", "c"])
def test_each_process_is_a_client(spec: Write, engine: str) -> None:
    text = """spec two
history reg: register<0..1> = 0
var cell: 0..1 = 0
role Client {
  process a { begin reg.write(1); cell := 1; end reg.write }
  process b[2] { begin reg.read; let v = cell; end reg.read -> v }
}
guarantee linearizable(reg)
guarantee available(reg)
"""
    (job,) = load(spec(text))
    report = check(job, Options(engine=engine))
    assert {r.name for r in report.results} == {"no_deadlock", "linearizable", "available"}
    assert all(r.verdict is Verdict.HOLDS for r in report.results)


@pytest.mark.parametrize(
    ("declared", "stated"),
    [
        ("crash Site at most 0", "crash Site at most 0; partition at most 1"),
        ("flap\ncrash Site at most 0", "crash Site at most 0; partition"),
        ("partition at most 1 heals when not heals", "partition at most 1 when not heals"),
    ],
)
def test_the_report_states_the_lasting_partition(spec: Write, declared: str, stated: str) -> None:
    path = spec(f"{CP}const heals = false\nfaults {{ {declared} }}")
    assert f"faults: {stated}\n" in CliRunner().invoke(main, ["cap", str(path)]).stdout


@pytest.mark.parametrize("partition", ["partition at most 1 heals", "flap"])
def test_a_partition_that_heals(spec: Write, partition: str) -> None:
    """To wait until it is over is no answer."""
    (job,) = load(spec(f"{CP}faults {{ {partition} }}"))
    assert "CP" in cap(job, Options()).verdict


# ---------------------------------------------------------------- what was found by others

LEASE = """spec lease
history l: lock
message Acq
message Grant
message Rel
message RelOk
role S {
  var holder: option<C> = none
  on Acq from c in C when holder == none { holder := some(c); reply Grant }
  on Rel from c in C when holder == some(c) { holder := none; reply RelOk }
  timeout lease_runs_out when holder != none { holder := none }
}
role C[2] { process {
  begin l.acquire
  send Acq to S.1
  receive { Grant { end l.acquire } }
  begin l.release
  send Rel to S.1
  receive { RelOk { end l.release } }
} }
final { true }
guarantee linearizable(l)
"""

REFUSED = """spec refused_later
history r: register<0..1> = 0
var t: 0..4 = 0
role C[2] {
  action w when self.index == 0 and t == 0 { begin r.write(1); t := 1 }
  action rd when self.index == 1 and t == 1 { begin r.read; end r.read -> 1; t := 2 }
  action no when self.index == 0 and t == 2 { refused r.write; t := 3 }
}
"""

GIVEN_UP = """spec given_up
history r: register<0..2> = 0
var t: 0..4 = 0
role C {
  action one when t == 0 { begin r.write(1); end r.write; t := 1 }
  action two when t == 1 { begin r.write(2); unknown r.write; t := 2 }
  action three when t == 2 { begin r.read; end r.read -> 0; t := 3 }
}
"""


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize(
    ("text", "guarantee"),
    [
        (LEASE, "linearizable"),
        *(
            (REFUSED + f"guarantee {g}(r)", g)
            for g in ("sequential", "causal", "pram", "monotonic_reads")
        ),
        *((GIVEN_UP + f"guarantee {g}(r)", g) for g in ("sequential", "pram", "read_your_writes")),
    ],
)
def test_violations(spec: Write, engine: str, text: str, guarantee: str) -> None:
    (job,) = load(spec(text))
    assert check(job, Options(engine=engine)).result(guarantee).verdict is Verdict.VIOLATED


def test_a_history_without_events(spec: Write) -> None:
    text = "spec s\nhistory r: register<bool>\nvar v: bool\naction a { v := not v }\n"
    (job,) = load(spec(text + "guarantee linearizable(r)\nguarantee sequential(r)\n"))
    assert {r.verdict for r in check(job, Options()).results} == {Verdict.HOLDS}


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("history r: register<bool>\nguarantee linearizable(r)\nguarantee linearizable(r)", "D202"),
        (
            "history r: register<bool>\nguarantee sequential(r)\ninvariant sequential { true }",
            "D202",
        ),
        ("history r: kv<option<bool>, bool>", "D303"),
    ],
)
def test_refused(spec: Write, text: str, code: str) -> None:
    told = CliRunner().invoke(main, ["check", str(spec(f"spec s\nvar x: bool\n{text}\n"))])
    assert f"error[{code}]" in told.output


AGAIN = """spec again
history h: register<0..1> = 0
message Get(n: 0..2)
message Val(n: 0..2)
role S {{ on Get(n) when n != {deaf} {{ reply Val(n) }} }}
role C {{
  start {{ begin h.read; send Get(0) to S.1 }}
  on Val(n) from s {{ end h.read -> 0; begin h.read; send Get({after}) to S.1 }}
}}
guarantee available(h)
"""


@pytest.mark.parametrize(
    ("after", "deaf", "verdict"),
    [
        ("0", 1, Verdict.HOLDS),  # each is answered, and at once there is another one
        ("if n < 1 then n + 1 else n", 1, Verdict.VIOLATED),  # the second is not
        ("if n < 2 then n + 1 else n", 2, Verdict.VIOLATED),  # the third
    ],
)
def test_each_operation_is_owed_its_own_answer(
    checked: Callable[..., Report], after: str, deaf: int, verdict: Verdict
) -> None:
    """A client that asks again in the step of the answer is never without an open operation."""
    report = checked(AGAIN.format(after=after, deaf=deaf))
    assert report.result("available").verdict is verdict


REQUESTS = """spec requests
message Req
message Ans
role C { volatile asked: bool = false
  volatile ok: bool = false
  action ask when not asked { asked := true; send Req to S.1 }
  on Ans { ok := true } }
role S { on Req from c { reply Ans } }
servers S
"""


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (
            "answered: C.1.asked leads to C.1.ok",
            "availability is lost under a partition; consistency",
        ),
        (
            "invariant sane { C.1.ok implies C.1.asked }",
            "consistency holds under a partition; availability",
        ),
    ],
)
def test_one_of_the_two_is_asked(spec: Callable[[str], Path], text: str, said: str) -> None:
    """What is known is said; what was not asked, too."""
    (job,) = load(spec(REQUESTS + text))
    assert cap(job, Options()).summary.startswith(said)


def test_a_history_of_which_nothing_is_promised(spec: Callable[[str], Path]) -> None:
    (job,) = load(spec("spec b\nhistory h: broadcast<0..1>\nrole C { action ask { skip } }\n"))
    with pytest.raises(Mistakes, match="D715"):
        cap(job, Options())


COMMIT = """message Vote counted
message Commit
history k: commit<Participant>
role Participant[2] {
  on start { k.vote(true); send Vote to Coordinator.1 }
  on Commit { k.decide(true) }
}
role Coordinator { on 2 of Vote { broadcast Commit to Participant } }
guarantee atomic_commit(k)
guarantee atomic_commit(k, ac5)"""
BROADCAST = """message M
history b: broadcast<0..0>
role P[2] {
  on M { b.deliver(0) }
}
role Producer { on start { b.send(0); broadcast M to P } }
guarantee exactly_once(b)"""
REPLICAS = """message M
history c: replicas<0..0, bool>
role P[2] {
  on start { if self == P.1 { c.request; broadcast M to P } }
  on M { c.apply(0); c.show(true) }
}
guarantee convergent(c)"""


@pytest.mark.parametrize(
    ("text", "summary"), [(COMMIT, "CP:"), (BROADCAST, "CP:"), (REPLICAS, "AP:")]
)
def test_blocking_is_a_loss_of_availability(spec, text, summary):
    (job,) = load(spec(text))
    assert cap(job, Options()).summary.startswith(summary)


@pytest.mark.parametrize(("guard", "is_vacuous"), [("not used", False), ("used", True)])
def test_availability_is_vacuous_only_without_a_request(spec, guard, is_vacuous):
    text = f"""message Put synchronous
    message Done
    history x: register<0..1> = 0
    role Client {{
      var busy: bool = false
      var used: bool = false
      action write when {guard} {{ used := true; busy := true; begin x.write(1); send Put to Server.1 }}
      on Done when busy {{ busy := false; end x.write }}
    }}
    role Server {{ on Put {{ reply Done }} }}
    guarantee available(x)"""
    result = check(*load(spec(text))).result("available")
    assert (result.verdict, result.vacuity is not None) == (Verdict.HOLDS, is_vacuous)
