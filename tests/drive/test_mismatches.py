"""What happens to a mismatch: it is confirmed, minimised, saved and replayed."""

import json
from pathlib import Path

import pytest

from dsmc import CodeMismatch, SpecError, check_code

COUNTER = """role A {
  var total: 0..2
  var lit: bool
  action add when total < 2 { total += 1 }
  action press { lit := not lit }
}"""
#: A correct program. Tests replace `RESET` and `RESULT`.
COUNTING = """
total = calls = 0
def step(r):
    global total, calls
    if r["op"] == "create":
        RESET
    if r.get("name") == "add":
        total, calls = total + 1, calls + 1
        return RESULT
"""


def counting(reset="total = 0", result="{'state': {'total': total}}"):
    return COUNTING.replace("RESET", reset).replace("RESULT", result)


STUCK = counting(result="{'state': {'total': 1}}")


def report_of(result):
    return json.loads(result.stdout)[0]


@pytest.mark.not_in_ci("chance", "steady leak")
@pytest.mark.parametrize(
    ("code", "warning"),
    [
        (counting(reset="pass"), "This run had another result"),
        (counting(result="{'state': {'total': 0 if calls == 3 else total}}"), "This run had"),
        (counting(reset="total = min(total, 1)"), "A run that had passed failed"),
    ],
    ids=["leak", "chance", "steady leak"],
)
def test_a_mismatch_that_depends_on_more_than_its_run_is_not_confirmed(drive, code, warning):
    result = drive(COUNTER, code)
    assert result.exit_code == 1
    assert warning in result.stdout
    assert "(not confirmed by a second run)" in result.stdout


LEASE = """type Ms = 0..1_000_000_000
message Ask(now: Ms)
message Grant
message Deny
role Client[2] {
  on start { pick now in Ms; send Ask(now) to Server }
  on Grant { skip }
  on Deny { skip }
}
role Server {
  var since: option<Ms> = none
  var closed: bool = false
  on Ask(now) when not closed {
    if since == none or now - since? > 30_000 { since := some(now); reply Grant } else { reply Deny }
  }
  action close when not closed { closed := true }
}"""
LEAKING_LEASE = """
since = None
def step(r):
    global since
    if r["op"] == "deliver":
        is_free = since is None or r["fields"]["now"] - since > 30_000
        since = r["fields"]["now"] if is_free else since
        return {"sent": [{"to": r["from"], "name": "Grant" if is_free else "Deny"}]}
"""


@pytest.mark.parametrize("seed", ["0", "1"])
def test_a_leak_that_only_the_failing_handler_shows_is_not_confirmed(drive, seed):
    result = drive(
        LEASE, LEAKING_LEASE, "--role", "Server", "--runs", "30", "--seed", seed, "--json"
    )
    assert (result.exit_code, report_of(result)["confirmed"]) == (1, False)


def test_an_error_is_confirmed_although_its_text_varies(drive):
    report = report_of(drive(COUNTER, counting(result="{'error': f'at {calls}'}"), "--json"))
    assert (report["confirmed"], report["stopped"]) == (True, "")


def test_a_stack_trace_keeps_both_ends(drive):
    error = "'first\\x1b\\n' + 'frame\\n' * 500 + 'x' * 900 + 'KeyError'"
    text = drive(COUNTER, counting(result=f"{{'error': {error}}}")).stdout
    assert all(part in text for part in ("| first\\x1b", "462 more lines", "KeyError"))


def test_minimisation_has_a_budget(drive):
    text = COUNTER.replace("total < 2", "total < 2 and lit").replace("+= 1", "+= 1; lit := false")
    assert "differs in step 4\n" in drive(text, STUCK).stdout
    result = drive(text, STUCK, "--minimise-runs", 1)
    assert (result.exit_code, "(not fully minimised: limit of 1 run)" in result.stdout) == (1, True)


def test_minimisation_does_not_move_a_crash_into_a_handler(drive):
    text = """import "std/database.dsm"
import "std/queue.dsm"
use db: Database<1..1, bool>
use jobs: Queue<Worker, 1..1> { const TIMEOUTS = 0 }
event done(is_new: bool)
role Api { on start { jobs.publish(1) } }
role Worker {
  on jobs.deliver(key) { let n = db.insert_if_absent(key, true); db.write(key, false); emit done(n) }
}
faults { restart Worker at most 1 }"""
    code = """
def step(r):
    return r["op"] == "callback" and {"events": [{"name": "done", "fields": {"is_new": True}}]}
"""
    report = report_of(drive(text, code, "--role", "Worker", "--runs", 300, "--json"))
    assert (report["verdict"], report["stopped"], report["confirmed"]) == ("differs", "", True)
    assert report["trace"]["reasons"] == [
        "spec: Worker emits done(is_new=false)",
        "code: Worker emits done(is_new=true)",
    ]
    steps = report["trace"]["steps"]
    (crash,) = [step["number"] for step in steps if step["crashed"]]
    assert steps[crash - 1]["emits"] == ["done(true)"], "the handler has not ended before the crash"


def test_a_saved_mismatch_fails_until_the_program_is_fixed(drive, tmp_path):
    path = tmp_path / "new" / "saved.json"
    assert drive(COUNTER, counting(), "--save", path).exit_code == 0
    assert not path.exists()
    assert drive(COUNTER, STUCK, "--save", path).exit_code == 1
    edited = "# a comment\n\n" + COUNTER.replace("var lit", "var other: bool\n  var lit")
    assert "differs in step 2\n" in drive(edited, STUCK, "--replay", path).stdout
    report = report_of(drive(edited, counting(), "--replay", path, "--json"))
    assert (report["verdict"], report["runs"], report["calls"]) == ("conforms", 1, 2)
    result = drive(COUNTER.replace("total < 2", "total < 1"), STUCK, "--replay", path)
    assert (result.exit_code, "error[D797]" in result.stderr) == (2, True)
    assert "its step 2, `add`" in result.stderr


WIDE = """type Wide = 0..4000000000000000000
record Pair { amount: Wide, flags: set<0..2>, rest: option<Wide> }
message Put(pair: Pair)
event over(is_over: bool)
role B { var sent: bool; action put when not sent { sent := true; pick p in Pair; send Put(p) to A } }
role A { var limit: Wide in Wide; on Put(p) { emit over(p.amount - 99 > limit) } }"""


def make_receiver(margin):
    class A:
        def __init__(self, node):
            self.node = node

        def on_put(self, pair):
            self.node.emit("over", pair["amount"] - margin > self.node.variables["limit"])

    return {"A": A}


def test_wide_values_are_saved_exactly(spec, tmp_path):
    path = tmp_path / "saved.json"
    with pytest.raises(CodeMismatch) as first:
        check_code(spec(WIDE), make_receiver(98), save=path, out=tmp_path)
    with pytest.raises(CodeMismatch) as second:
        check_code(spec(WIDE), make_receiver(98), replay=path, seed=5, out=tmp_path)
    assert first.value.trace.states == second.value.trace.states
    assert check_code(spec(WIDE), make_receiver(99), replay=path).runs == 1
    data = json.loads(path.read_text())
    data["runs"][0]["steps"][1]["wide"] = [["p", ["7", None]], 3]
    path.write_text(json.dumps(data))
    with pytest.raises(SpecError, match="D797"):
        check_code(spec(WIDE), make_receiver(99), replay=path)


def test_the_first_format_stays_readable(drive):
    path = Path(__file__).with_name("mismatch-1.json")
    assert "differs in step 2\n" in drive(COUNTER, STUCK, "--replay", path).stdout


START = {"step": "start", "variables": {}, "wide": []}


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (None, "No such file"),
        ("", "not valid JSON"),
        ("[]", "does not have the keys"),
        ('{"format": "dsmc-mismatch-2"}', "has the format `dsmc-mismatch-2`"),
        ([], "it has no run"),
        ([{"model": "", "steps": []}], "does not have the keys"),
        ([{"model": "", "steps": [START, 1]}], "does not have the keys"),
        ([{"model": "", "steps": [START]}] * 2, "several runs of one model"),
        ([{"model": "big\x1b", "steps": [START]}], "only for the model `big\\x1b`"),
    ],
)
def test_a_bad_saved_file_is_an_error(run_drive, spec, tmp_path, content, reason):
    path = tmp_path / "saved.json"
    if isinstance(content, list):
        content = json.dumps({"format": "dsmc-mismatch-1", "runs": content})
    if content is not None:
        path.write_text(content)
    result = run_drive(spec(COUNTER), "--replay", path, "--", "no-such-program")
    assert (result.exit_code, "error[D796]" in result.stderr) == (2, True)
    assert reason in result.stderr


DEAD = COUNTER.replace(
    "action press", "action never when total > 1 and total < 2 { skip }\n action press"
)


def test_uncovered_code_can_fail_the_command(drive, tmp_path):
    junit = tmp_path / "report.xml"
    assert drive(COUNTER, counting(), "--require-coverage").exit_code == 0
    assert drive(DEAD, counting()).exit_code == 0
    result = drive(DEAD, counting(), "--require-coverage", "--junit", junit, "--json")
    assert (result.exit_code, report_of(result)["as_expected"]) == (1, False)
    assert '<failure message="conforms' in junit.read_text()


def test_a_retry_that_constants_rule_out_need_not_be_covered(drive):
    text = """import "std/rpc.dsm"
    use api: RemoteCall<Client, Server, bool, bool>
    role Client { process { api.call_and_wait(Server, true) } }
    role Server { on api.serve(_, _) { return true } }"""
    code = 'def step(r):\n    return {"result": True} if r.get("name") == "api.serve" else None'
    result = drive(text, code, "--role", "Server", "--runs", 3)
    assert (result.exit_code, "not covered" in result.stdout) == (0, False), result.output


def test_uncovered_code_can_fail_a_test_of_objects(spec):
    steps = dict.fromkeys(("add", "press"), lambda _: None)
    with pytest.raises(AssertionError, match=r"not covered: .*never"):
        check_code(spec(DEAD), {"A": id}, steps=steps, runs=1, depth=8, require_coverage=True)


def test_the_least_number_of_runs_exceeds_the_most(drive):
    assert report_of(drive(COUNTER, counting(), "--min-runs", 7, "--json"))["runs"] == 7


def test_an_error_in_the_spec_replaces_the_earlier_junit_report(drive, tmp_path):
    junit = tmp_path / "report.xml"
    drive(COUNTER, counting(), "--junit", junit)
    assert drive(COUNTER + "role {", counting(), "--junit", junit).exit_code == 2
    assert 'type="D102"' in junit.read_text()
