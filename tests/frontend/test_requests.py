"""What `available` counts as a request for an update and as a refusal: stated, inferred and reported."""

import json
from random import Random

import pytest

from dsmc.checker.api import compile_job, load, program_of
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.lower.requests import list_inferences
from tests.support.common import ROOT
from tests.support.generator.shapes.availability import write_availability
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

DATA = ROOT / "tests/data/laws/availability"
PARTITION = "partition at most 1"


def read(name):
    return (DATA / f"{name}.dsm").read_text()


def assert_interpreter_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, f"{outcome}\n{text}"


# ---------------------------------------------------------------- aborts

CLIENT = """message Read
message Value
event waiting
history tx: transactions<0..0, 0..1> = 0
role Server { on Read { reply Value } }
role Client {
  var ready: bool = true
  var guard: mutex
  timeout idle when not ready { ready := true }
  proc cancel() { tx.abort }
  proc finish(ok: bool) { if ok { tx.commit } else { tx.abort } }
  proc wait() { receive { Value { tx.commit } } }
  OTHER
  process main { tx.begin; send Read to Server; CODE }
}
guarantee available(tx)
"""
WAIT = "receive { Value { tx.commit } }"
HOLDER = "process other { lock guard { send Read to Server; receive { Value {} } } }"
MATCHING = (
    "proc end_with(v: option<bool>) { match v { some(_) => { tx.commit } none => { tx.abort } } }"
)
#: The end of the transaction, another member of the client, and the verdict under a partition.
ABORTS = [
    (f"either {{ {WAIT} }} or {{ tx.abort }}", "", "violated"),
    (f"either {{ try {{ {WAIT} }} catch {{ skip }} }} or {{ tx.abort }}", "", "violated"),
    (f"either {{ lock guard {{ {WAIT} }} }} or {{ tx.abort }}", "", "violated"),
    (f"either {{ either {{ {WAIT} }} or {{ wait() }} }} or {{ tx.abort }}", "", "violated"),
    (f"either {{ emit waiting; {WAIT} }} or {{ tx.abort }}", "", "violated"),
    ("either { let k = 1; wait() } or { cancel() }", "", "violated"),
    ("either { lock guard { tx.commit } } or { tx.abort }", HOLDER, "violated"),
    ("either { ready := false; tx.abort } or { tx.abort }", "", "violated"),
    ("either { await not ready; tx.commit } or { ready := false; tx.abort }", "", "violated"),
    (
        "either { tx.commit } or { receive { Value { tx.commit } timeout { tx.abort } } }",
        "",
        "violated",
    ),
    ("either { tx.commit } or { tx.abort; tx.begin; tx.abort }", "", "violated"),
    ("loop { either { skip } or { tx.abort; break } }", "", "violated"),
    ("loop { either { ready := true } or { tx.abort; break } }", "", "violated"),
    (
        "loop { either { if not ready { tx.commit; break } } or { cancel(); break } }",
        "",
        "violated",
    ),
    ("loop { either { tx.read(0, 0); tx.commit; break } or { cancel(); break } }", "", "holds"),
    ("either { tx.abort; stop } or { skip }; tx.commit", "", "holds"),
    ("loop { either { skip } or { tx.abort; break }; tx.commit; break }", "", "holds"),
    ("either { tx.commit } or { cancel() }", "", "holds"),
    (
        "either { tx.commit } or { match some(ready) { some(_) => { cancel() } none => { tx.abort } } }",
        "",
        "holds",
    ),
    ("either { tx.commit } or { end_with(none) }", MATCHING, "holds"),
    ("either { tx.commit } or { while false { tx.commit }; tx.abort }", "", "holds"),
    ("either { finish(true) } or { finish(false) }", "", "holds"),
    ("either { tx.commit } or { try { lock guard { tx.abort } } catch { skip } }", "", "holds"),
    ("either { lock guard { tx.commit } } or { tx.abort }", "", "holds"),
    ("either { await ready; tx.commit } or { ready := false; tx.abort }", "", "holds"),
    (
        "atomic { either { var ok = false; ok := ready; require ok; tx.commit } or { cancel() } }",
        "",
        "holds",
    ),
    ("receive { Value { tx.commit } timeout { tx.cancel } }", "", "holds"),
    ("either { tx.commit } or { tx.refuse }", "", "violated"),
]


@pytest.mark.not_in_ci(
    but=[
        "either { tx.commit } or { end_with(none) }",
        "loop { either { skip } or { tx.abort; break } }",
    ]
)
@pytest.mark.parametrize(("code", "other", "verdict"), ABORTS)
def test_an_abort_is_a_response_only_if_the_client_had_a_choice(checked, code, other, verdict):
    text = CLIENT.replace("CODE", code).replace("OTHER", other)
    assert checked(text, PARTITION).result("available").word == verdict
    assert_interpreter_agrees(f"{text}faults {{ {PARTITION} }}")


#: A client without processes, which has sent its request and may give up.
RETRYING = """message Read
message Value
message Tick
message Ping synchronous
history tx: transactions<0..0, 0..1> = 0
var expired: bool = false
role Server { on Read { reply Value }; on Ping when expired { skip } }
role Client {
  var waiting: bool = false
  var tries: 0..1 = 0
  proc succeed() { require waiting; waiting := false; tx.commit }
  on start { tx.begin; waiting := true; send Read to Server; send Tick to self }
  on Value when waiting { succeed() }
  MEMBER
}
guarantee available(tx)
faults { partition at most 1 }
"""
QUIT = "waiting := false; tx.abort"
RETRY = "if tries < 1 { tries += 1; send Read to Server }"
TIMEOUT = "timeout expire when waiting"
#: A member of that client, and the verdict. Fairness forces an abort beside a step that stutters.
FORCED = [
    (f"{TIMEOUT} {{ either {{ {RETRY} }} or {{ {QUIT} }} }}", "violated"),
    (f"{TIMEOUT} {{ either {{ skip }} or {{ {QUIT} }} }}", "violated"),
    (f"{TIMEOUT} {{ either {{ tries := 1 }} or {{ {QUIT} }} }}", "violated"),
    (f"{TIMEOUT} {{ either {{ tries := 1; tries := 0 }} or {{ {QUIT} }} }}", "violated"),
    (
        f"{TIMEOUT} {{ waiting := false; either {{ waiting := true }} or {{ tx.abort }} }}",
        "violated",
    ),
    (f"{TIMEOUT} {{ either {{ tries := 1 }} or {{ {QUIT} }}; tries := 0 }}", "violated"),
    (f"{TIMEOUT} {{ either {{ tries := 1 }} or {{ {QUIT} }}; require not waiting }}", "violated"),
    (f"{TIMEOUT} {{ either {{ send Ping to Server }} or {{ {QUIT} }} }}", "violated"),
    (f"{TIMEOUT} {{ either {{ broadcast Tick to others }} or {{ {QUIT} }} }}", "violated"),
    (f"on Tick when waiting {{ either {{ send Tick to self }} or {{ {QUIT} }} }}", "violated"),
    (f"on Tick when waiting {{ {QUIT} }}", "violated"),
    (f"process {{ atomic {{ require waiting; {QUIT} }} }}", "violated"),
    (
        f"{TIMEOUT} {{ either {{ skip }} or {{ atomic {{ {QUIT} }}; receive {{ Tick {{}} }} }} }}",
        "violated",
    ),
    (f"{TIMEOUT} {{ either {{ succeed() }} or {{ {QUIT} }} }}", "holds"),
    (
        f"{TIMEOUT} {{ either {{ if tries < 1 {{ tries += 1 }} else {{ succeed() }} }} or {{ {QUIT} }} }}",
        "holds",
    ),
    (
        f"{TIMEOUT} {{ waiting := false; either {{ skip }} or {{ tx.abort; return }}; tx.commit }}",
        "holds",
    ),
    (f"on Tick when waiting {{ either {{ succeed() }} or {{ {QUIT} }} }}", "holds"),
]


@pytest.mark.parametrize(("member", "verdict"), FORCED)
def test_an_abort_that_fairness_forces_is_a_refusal(checked, member, verdict):
    text = RETRYING.replace("MEMBER", member)
    assert checked(text).result("available").word == verdict
    assert_interpreter_agrees(text)


def test_an_abort_after_a_top_level_action_is_a_refusal(checked):
    text = CLIENT.replace("CODE", "await expired; tx.abort").replace("OTHER", "")
    text = text.replace("timeout idle", "action idle")
    text += "var expired: bool = false\nfair action expire { expired := true }"
    assert checked(text, PARTITION).result("available").word == "violated"


#: Sites that gossip their balance. Nothing in it can time out.
GOSSIPING = """message Balance(value: 0..1)
history tx: transactions<0..0, 0..1> = 0
var expired: bool = false
role Site[2] {
  var balance: 0..1 = 0
  var heard: bool = false
  var rounds: 0..2 = 0
  on start { broadcast Balance(0) to others }
  on Balance(value) { balance := value; heard := true }
  proc finish(ok: bool) { if ok { tx.commit } else { tx.abort } }
  MEMBER
}
guarantee available(tx)
faults { partition at most 1 }
"""
SPEND = "tx.begin; let seen = balance; tx.read(0, seen); finish(seen > 0)"
LOCAL = [
    (f"process {{ {SPEND} }}", "holds"),
    (f"action spend when rounds < 1 {{ rounds += 1; {SPEND} }}", "holds"),
    (f"process {{ while rounds < 1 {{ rounds += 1; {SPEND} }} }}", "holds"),
    ("process { tx.begin; pick ok in bool; finish(ok) }", "holds"),
    (f"action a when rounds < 1 {{ rounds += 1; send Balance(0) to self; {SPEND} }}", "holds"),
    (
        "action a when rounds < 1 { rounds += 1; tx.begin; send Balance(1) to self\n"
        "if balance > 0 { tx.read(0, balance); tx.commit } else { tx.abort } }",
        "violated",
    ),
    (f"process {{ if 1 > 2 {{ await heard }}; {SPEND} }}", "holds"),
    (
        "process { tx.begin; if balance > 0 { tx.read(0, 1); tx.commit } else { tx.abort } }",
        "violated",
    ),
    (
        "process { tx.begin; if balance == 0 { tx.abort } else { tx.read(0, balance); tx.commit } }",
        "violated",
    ),
    ("process { tx.begin; finish(heard) }", "violated"),
    ("process { tx.begin; rounds := if heard then 1 else 0; finish(rounds > 0) }", "violated"),
    ("process { tx.begin; finish(balance > 0) }", "violated"),
    ("action quit when rounds < 1 and not heard { rounds += 1; tx.begin; tx.abort }", "violated"),
    (
        "process { tx.begin; finish(not expired) }\n}\nrole Other { action a { expired := true }",
        "violated",
    ),
    (
        "process { tx.begin; finish(not expired) }\n}\naction a { expired := true }\nrole Other {",
        "violated",
    ),
    ("process { tx.begin; await rounds == 0; finish(false) }", "violated"),
    ("process { tx.begin; while rounds < 2 { rounds += 1 }; finish(false) }", "violated"),
    (f"process {{ {SPEND} }}\ntimeout idle when rounds < 1 {{ rounds += 1 }}", "violated"),
]


@pytest.mark.not_in_ci(but=["action quit", "await rounds == 0", "pick ok in bool"])
@pytest.mark.parametrize(("member", "verdict"), LOCAL)
def test_the_abort_of_a_local_transaction_is_a_response(checked, member, verdict):
    text = GOSSIPING.replace("MEMBER", member)
    assert checked(text).result("available").word == verdict
    assert_interpreter_agrees(text)


@pytest.mark.parametrize(
    ("event", "title"), [("tx.abort", "aborts"), ("tx[self].refuse", "refuses the transaction")]
)
def test_a_trace_says_which_abort_is_a_refusal(checked, event, title):
    text = f"""history tx: transactions<0..0, 0..1> = 0
    message Ask
    message Yes
    role Server {{ on Ask {{ reply Yes }} }}
    role Client {{ process {{
      tx.begin; tx.cancel
      tx.begin; send Ask to Server; receive {{ Yes {{ tx.commit }} timeout {{ {event} }} }}
    }} }}
    guarantee available(tx)"""
    trace = checked(text, PARTITION).result("available").trace
    cancel, refusal = (step for step in trace.steps if {"aborts", title} & set(step.said))
    assert (cancel.said, refusal.said) == (("aborts",), (title,))
    assert [one for one in trace.reasons if "refusal" in one] == [
        f"the abort in step {refusal.number} is a refusal, which is not a response"
    ]


def test_a_stated_refusal_needs_no_partition_and_still_aborts(checked):
    text = """history tx: transactions<0..0, 0..1> = 0
    role Site { process { tx.begin; tx.write(0, 1); tx[self].refuse; tx.begin; tx.read(0, 1); tx.commit } }
    guarantee available(tx)
    no aborted_read(tx)"""
    report = checked(text)
    assert [report.result(name).word for name in ("available", "no_aborted_read")] == [
        "violated"
    ] * 2


# ---------------------------------------------------------------- requests


def list_requests(spec, text):
    program = program_of(*load(spec(text)))
    return [
        span.text for one in list_inferences(program, program.promises) for span in one.requests
    ]


@pytest.mark.parametrize(
    "code",
    [
        "send Edit(0) to Master",
        "send Edit(seen) to Master",
        "let base = seen; send Edit(base) to Master",
        "let edit = Edit(seen); send edit to Master",
        "submit(seen)",
    ],
)
@pytest.mark.parametrize("update", ["version", "base + 1"])
def test_a_message_that_makes_a_master_issue_an_update_is_a_request(spec, code, update):
    text = read("versioned_request").replace("send Edit(seen) to Master", code)
    text = text.replace("(base) { version += 1; c.apply(version)", f"(base) {{ c.apply({update})")
    procedure = "proc submit(base: 0..2) { send Edit(base) to Master }"
    assert (
        len(list_requests(spec, text.replace("role Editor {", f"role Editor {{ {procedure}"))) == 1
    )


@pytest.mark.parametrize(
    "code",
    [
        "broadcast State(items) to others",
        "let snapshot = items; broadcast State(snapshot) to others",
        "var snapshot = items; snapshot += self; broadcast State(snapshot) to others",
        "let state = State(items); broadcast state to others",
        "for u in items { broadcast State({u}) to others }",
        "share(items)",
    ],
)
@pytest.mark.parametrize("answer", ["", "; reply Known(items)"])
def test_passing_on_or_exchanging_the_state_is_no_request(spec, code, answer):
    text = f"""message State(items: set<Replica>)
    message Known(items: set<Replica>)
    history c: replicas<Replica, set<Replica>>
    role Replica[2] {{
      var items: set<Replica> = {{}}
      proc share(snapshot: set<Replica>) {{ broadcast State(snapshot) to others }}
      proc merge(theirs: set<Replica>) {{ for u in theirs minus items {{ c.apply(u); items += u }} }}
      action add when self not in items {{ items += self; c.apply(self) }}
      process {{ {code} }}
      on State(theirs) {{ merge(theirs){answer} }}
      on Known(theirs) {{ merge(theirs) }}
    }}
    guarantee available(c)"""
    assert list_requests(spec, text) == []


def test_a_send_after_an_early_return_is_a_request(spec):
    text = """message Submit
    history c: replicas<0..0, bool>
    role Site[2] {
      proc update() { if self == Site.1 { c.apply(0); return }; send Submit to Site.1 }
      on start { update() }
      on Submit { c.apply(0) }
    }
    guarantee available(c)"""
    assert list_requests(spec, text) == ["send Submit to Site.1"]


@pytest.mark.not_in_ci("Site.1-violated-on start", "Site.1-violated-process worker[2]")
@pytest.mark.parametrize("head", ["on start", "process", "process worker[2]"])
@pytest.mark.parametrize(("updating", "verdict"), [("Site.1", "violated"), ("Site.2", "holds")])
def test_a_send_is_a_request_in_the_runs_without_an_earlier_update(
    checked, head, updating, verdict
):
    text = f"""message Submit
    history c: replicas<0..0, bool>
    role Site[2] {{
      {head} {{ if self == {updating} {{ c.apply(0) }}; send Submit to Site.1 }}
      on Submit {{ c.apply(0) }}
    }}
    guarantee available(c)
    faults {{ {PARTITION} }}"""
    assert checked(text).result("available").word == verdict
    assert_interpreter_agrees(text)


#: The site asks again as soon as it has its update.
ENDLESS = """message Submit
history c: replicas<0..0, bool>
role Site {
  on start { c.request; send Submit to Site }
  on Submit { c.apply(0); c.request; send Submit to Site }
}
guarantee available(c)
"""


@pytest.mark.parametrize(("faults", "verdict"), [("", "holds"), ("lose at most 1", "violated")])
def test_a_request_may_follow_an_update_in_one_step(checked, faults, verdict):
    assert checked(ENDLESS, faults).result("available").word == verdict
    assert_interpreter_agrees(f"{ENDLESS}faults {{ {faults} }}")


def test_any_replica_answers_a_node_that_is_none(checked):
    text = """message Submit
    history c: replicas<0..0, bool>
    role Site { on Submit { c.apply(0); c.show(true) } }
    role Client { process { c.request; send Submit to Site } }
    guarantee available(c)"""
    assert checked(text).result("available").word == "holds"
    assert checked(text, PARTITION).result("available").word == "violated"


def test_a_stated_request_that_no_run_reaches_is_vacuous(checked):
    text = read("versioned_request").replace(
        "asked := true;", "asked := true; if seen > 2 { c.request };"
    )
    result = checked(text, PARTITION).result("available")
    assert result.word == "holds"
    assert "no run reaches `c.request`" in result.vacuity.text


def test_observers_and_their_explanations_ignore_requests(checked):
    text = """history c: replicas<0..0, bool>
    role Site[2] { on start { c.request; c.apply(0); c.show(self == Site.1) } }
    guarantee strong_convergence(c)"""
    found, plain = (
        checked(one).result("strong_convergence") for one in (text, text.replace("c.request;", ""))
    )
    assert found.word == "violated"
    assert found.trace.diagnosis == plain.trace.diagnosis


# ---------------------------------------------------------------- reports


@pytest.fixture
def run(run_dsmc):
    def run(*arguments):
        return run_dsmc(*arguments, "--threads", "1").stdout

    return run


@pytest.mark.not_in_ci("10-cap", "14-cap")
@pytest.mark.parametrize("command", ["check", "cap"])
@pytest.mark.parametrize(
    ("name", "history", "key", "statement", "line"),
    [
        ("versioned_request", "c", "requests", "send Edit(seen) to Master", 14),
        ("abort_beside_try", "tx", "refusals", "tx.abort", 12),
        ("snapshot_gossip", "c", "gossip", "broadcast State(snapshot) to others", 10),
    ],
)
def test_reports_name_what_was_inferred(run, spec, command, name, history, key, statement, line):
    text = read(name).replace("guarantee available", "# ")
    path = spec(text if command == "cap" else f"{text}guarantee available({history})\n")
    output = " ".join(run(command, path).split())
    assert f"inferred {key} of {history}: `{statement}`" in output
    assert f"{path.name}:{line})" in output
    inferred = json.loads(run(command, path, "--json"))[0]["inferred"]
    found = [{"statement": statement, "file": str(path), "line": line}]
    assert inferred == {history: {"requests": [], "refusals": [], "gossip": [], key: found}}


def test_an_abort_that_a_constant_turns_off_is_no_inferred_refusal(run, spec):
    text = read("abort_beside_try").replace("tx.abort", "if ON { tx.abort } else { tx.refuse }")
    path = spec(f"{text}const ON = true\n")
    assert "inferred refusals" in run("check", path)
    assert "inferred refusals" not in run("check", path, "-D", "ON=false")


def test_nothing_is_inferred_from_stated_events(spec):
    for name, old, new in (
        ("versioned_request", "send Edit", "c.request; send Edit"),
        ("abort_beside_try", "tx.abort", "tx.refuse"),
    ):
        program = program_of(*load(spec(read(name).replace(old, new))))
        assert list_inferences(program, program.promises) == ()


@pytest.mark.not_in_ci(but=["1", "13", "15"])
@pytest.mark.parametrize("seed", range(18))
def test_the_interpreter_agrees_on_generated_specs(seed):
    assert_interpreter_agrees(write_availability(Random(seed)))


@pytest.mark.parametrize(
    ("name", "expected"), [("versioned_request", ["inferred-requests"]), ("token_log", [])]
)
def test_saved_work_on_availability_is_corrected(name, expected):
    (job,) = load(DATA / f"{name}.dsm")
    assert [one.name for one in list_corrections(job, compile_job(job))] == expected
