"""Handlers, actions and timeouts that run as threads."""

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check, compile_job
from dsmc.frontend.project import Overrides
from dsmc.frontend.static_warnings import estimate_warnings
from tests.support.common import words

pytestmark = pytest.mark.verdicts

#: The smallest component with an operation that takes a step of its own.
DISK = "component Disk { shared var n: 0..1\nhide n\nproc io() { n := 1 } }\nuse disk: Disk\n"
BLINKING = "var open: bool\nfair action flip { open := not open }\nvar done: set<bool>\n"


@pytest.mark.parametrize(
    ("action", "verdict"),
    [
        ("strong fair action a when open { disk.io(); done := bool }", "holds"),
        ("fair action a when open { disk.io(); done := bool }", "violated"),
        ("fair action a { disk.io(); done := bool }", "holds"),
        ("action a { disk.io(); done := bool }", "violated"),
        ("strong fair action a(b in bool) { disk.io(); done += b }", "holds"),
        # Some choice is always enabled, but none stays enabled.
        ("fair action a(b in bool) when b == open { disk.io(); done := bool }", "violated"),
    ],
)
def test_an_action_that_waits_has_its_declared_fairness(checked, action, verdict):
    text = f"{DISK}{BLINKING}role R {{ {action} }}\neventually all_done {{ done.len == 2 }}"
    assert words(checked(text))["all_done"] == verdict


@pytest.mark.parametrize("head", ["action", "timeout[2]"])
def test_properties_name_the_first_step(checked, head):
    text = f"""{DISK}role R {{
      var last: 0..2
      {head} put(v in 1..2) when v > last {{ disk.io(); last := v }}
    }}
    invariant guarded {{ enabled(R.1.put(1)) implies R.1.last == 0 }}
    reachable offered {{ enabled(R.1.put(2)) and R.1.last == 1 }}
    reachable busy {{ not enabled(R.1.put) and R.1.last == 0 }}
    reachable taken by action put
    scenario second {{ R.put(2); R step; R step; expect R.1.last == 2 }}
    scenario other impossible {{ R.put(2); R step; R step; expect R.1.last == 1 }}"""
    assert set(words(checked(text)).values()) <= {"holds", "reachable", "possible", "impossible"}


@pytest.mark.parametrize(("head", "target"), [("timeout t", "t"), ("on M", "M")])
def test_mutate_ignores_the_guard_of_a_thread(checked, head, target):
    text = f"""{DISK}message M
    role R {{
      var runs: 0..2
      start {{ send M to self; send M to self }}
      {head} when runs == 2 {{ disk.io(); runs += 1 }}
    }}
    invariant never {{ R.1.runs == 0 }}
    invariant once {{ R.1.runs <= 1 }}"""
    assert words(checked(text))["never"] == "holds"
    found = words(checked(text, f"mutate {target} at most 1"))
    assert (found["never"], found["once"]) == ("violated", "holds")


RACE = "if not seen { posts += 1; seen := true }"
RPC = """import "std/rpc.dsm"
use rpc: RemoteCall<C, R, bool, bool> { const RETRIES = 1; GIVEN }
role C { process { rpc.call(R, true) } }
role R { onCOUNT rpc.serve(_, b) { BODY; return b } }"""
SENT = "message M\nrole R { start { send M to self; send M to self }\n HEAD { BODY } }"
CALLED = """component C { callback run()\n MEMBER }
role R { use c: C\n on[2] c.run() { BODY } }"""


def write_rpc(given="", count=""):
    return RPC.replace("; GIVEN", given and f"; {given}").replace("COUNT", count)


def write_race(code, body=RACE):
    state = "var seen: bool\nvar posts: 0..2\nvar m: mutex\n"
    return state + code.replace("BODY", body) + "\ninvariant once { posts <= 1 }"


@pytest.mark.parametrize(
    ("code", "verdict"),
    [
        (SENT.replace("HEAD", "on M"), "holds"),
        (SENT.replace("HEAD", "on[1] M"), "holds"),
        (SENT.replace("HEAD", "on[2] M"), "violated"),
        ("role R { timeout[2] t when not seen { BODY } }", "violated"),
        ("role R[2] { timeout[1] t when not seen { BODY } }", "violated"),
        (write_rpc(), "holds"),
        (write_rpc("const WORKERS = none"), "holds"),
        (write_rpc("const WORKERS = 1"), "holds"),
        (write_rpc("const WORKERS = 2"), "violated"),
        (write_rpc(count="[2]"), "violated"),
        (CALLED.replace("MEMBER", "proc go() { run() }\naction a { go() }"), "violated"),
        ("component C { const N = 2\ntimeout[N] t { BODY } }\nrole R { use c: C }", "violated"),
        (
            """import "std/queue.dsm"
            use q: Queue<R, bool> { const TIMEOUTS = 0 }
            role R { start { q.publish(true); q.publish(true) }\non[2] q.deliver(_) { BODY } }""",
            "violated",
        ),
    ],
)
def test_an_explicit_count_makes_threads(checked, code, verdict):
    assert words(checked(write_race(code)))["once"] == verdict


@pytest.mark.parametrize(
    ("line", "verdict"), [("", "violated"), ("const rpc.WORKERS = 2", "holds")]
)
def test_workers_can_be_set_in_a_refinement(spec, checked, line, verdict):
    spec(write_race(write_rpc()), "abstract.dsm")
    text = f"""var posts: 0..2
    action post when posts < 2 {{ posts += 1 }}
    refines racy of "abstract.dsm" {{
      {line}
      hide seen, m, C.rpc.calls, C.rpc.pending, R.rpc.cancellations
    }}"""
    assert words(checked(text))["racy"] == verdict


@pytest.mark.parametrize(
    ("code", "is_assumed"),
    [
        (write_rpc(), True),
        (write_rpc("const WORKERS = 2"), False),
        (write_rpc(count="[2]"), False),
        (write_rpc().replace("BODY", "await true; BODY"), False),
    ],
    ids=["default", "set", "counted", "waits"],
)
def test_the_report_says_if_workers_has_no_effect(explained, code, is_assumed):
    assumed = explained(write_race(code)).configuration.group_assumptions()["rpc"]
    text = "a handler that does not wait is one step (to split it, set the constant `WORKERS`)"
    assert (text in assumed) == is_assumed


@pytest.mark.parametrize("given", [(), ("rpc.WORKERS=none",)])
def test_workers_without_effect_is_reported_as_none(spec, given):
    text = write_race(write_rpc("const WORKERS = 3" if given else ""))
    report = check(load(spec(text), Overrides(given))[0])
    assert words(report)["once"] == "holds"
    assert dict(report.configuration.constants)["rpc.WORKERS"] == "none"


def test_workers_can_be_set_from_outside(spec):
    (job,) = load(spec(write_race(write_rpc())), Overrides(("rpc.WORKERS=2",)))
    assert words(check(job))["once"] == "violated"


@pytest.mark.parametrize(
    ("body", "verdict"),
    [
        (f"await true; {RACE}", "violated"),
        (f"lock m {{ {RACE} }}", "holds"),
        (f"lock m {{ skip }}; {RACE}", "violated"),
        ("await true; atomic { if seen { return false }; seen := true }; posts += 1", "holds"),
    ],
)
def test_serve_can_wait(checked, body, verdict):
    text = write_race(write_rpc(), body) + "\nreachable posted { posts == 1 }"
    found = words(checked(text))
    assert (found["once"], found["posted"], found["no_deadlock"]) == (verdict, "reachable", "holds")


@pytest.mark.parametrize(
    "head", ["on M", "on start", "action a when n == 0", "timeout t when n == 0"]
)
def test_await_pauses_after_the_earlier_statements(checked, head):
    text = f"""message M
    proc flush() {{ await n == 2 }}
    var n: 0..3
    fair action help when n == 1 {{ n := 2 }}
    role R {{ start {{ send M to self }}\n {head} {{ n := 1; flush(); n := 3 }} }}
    reachable done {{ n == 3 }}"""
    assert words(checked(text))["done"] == "reachable"


def test_return_leaves_atomic_with_its_value_in_one_step(checked):
    text = """var n: 0..2
    var got: 0..2
    role R {
      proc take(): 0..2 { atomic { n += 1; if n == 2 { return 2 } }; return 1 }
      process { got := take(); got := take() }
    }
    invariant right { got <= n }
    quiescent last { got == 2 }
    reachable first { got == 1 }"""
    assert set(words(checked(text)).values()) == {"holds", "reachable"}


def test_a_node_has_not_finished_while_the_thread_of_a_hook_is_due(checked):
    text = """role R { stable crashed: bool
      var done: bool
      on crash { crashed := true }
      on restart { await true; done := true } }
    invariant recovered { R.1.crashed and R.1.finished implies R.1.done }"""
    assert words(checked(text, "restart R at most 1"))["recovered"] == "holds"


def test_stop_ends_one_run(checked):
    text = write_race(SENT.replace("HEAD", "on[1] M"), "posts += 1; stop")
    found = words(checked(text))
    assert (found["once"], found["no_deadlock"]) == ("violated", "holds")


@pytest.mark.parametrize(
    ("text", "code"),
    [
        (CALLED.replace("MEMBER", "action a { run() }").replace("[2]", "[many]"), "D201"),
        (CALLED.replace("MEMBER", "process { run() }").replace("[2]", "[many]"), "D201"),
        ("role R { on crash { await seen } }", "D505"),
        ("action a { await seen }", "D505"),
        ("role R { action a { loop { seen := true } } }", "D505"),
    ],
)
def test_errors_do_not_recommend_require(spec, text, code):
    with pytest.raises(Mistakes) as raised:
        compile_job(*load(spec(write_race(text))))
    assert {one.code for one in raised.value.diagnostics} == {code}
    assert not any("require" in one.help for one in raised.value.diagnostics)


@pytest.mark.parametrize("jump", ["stop", "throw", "return", "halt()"])
def test_a_jump_ends_only_its_own_start_block(checked, jump):
    text = f"""component C {{ proc halt() {{ stop }}; on start {{ await true; {jump} }} }}
    role A {{ use c: C; var ready: bool; on start {{ ready := true }} }}
    quiescent started {{ A.1.ready }}"""
    assert words(checked(text))["started"] == "holds"


@pytest.mark.parametrize(
    ("loop", "deadlock"),
    [("loop { await x < 2; x += 1 }", "violated"), ("while x < 2 { await true; x += 1 }", "holds")],
)
def test_a_timeout_is_not_idle_at_the_head_of_its_first_loop(checked, loop, deadlock):
    text = f"""role A {{ var x: 0..2; timeout t {{ {loop} }} }}
    invariant busy {{ A.1.x == 1 implies not A.1.finished and not enabled(A.1.t) }}"""
    found = words(checked(text))
    assert (found["busy"], found["no_deadlock"]) == ("holds", deadlock)


def test_an_idle_timeout_is_at_no_label(checked):
    text = """role A { var x: bool; timeout[1] t { first: x := true } }
    invariant nowhere { not A.1.at(first) }"""
    assert words(checked(text))["nowhere"] == "holds"


@pytest.mark.parametrize(
    "code",
    ["timeout[1] t { here: x := true }", "process { either { here: x := true } or { skip } }"],
)
def test_a_scenario_names_a_label_at_which_no_thread_pauses(spec, code):
    (job,) = load(spec(f"role A {{ var x: bool; {code} }}\nscenario s {{ A.1 step here }}"))
    assert check(job).results[0].verdict.value == "holds"
    assert not estimate_warnings(job)
