"""The explorer's answers, without a server."""

import pytest

from dsmc.analyses.explorer.paths import encode_path
from dsmc.analyses.explorer.session import Session
from dsmc.base.diagnostics import Mistakes
from dsmc.base.interpreter import raised_limits
from dsmc.checker.api import check, load
from dsmc.cli.viewer.workspace import Workspace
from dsmc.frontend.project import Overrides

pytestmark = pytest.mark.quick

COUNTER = """
var n: 0..2 in 0..1
var open: bool = true
fair action add when open { n += 1 }
fair action close when open and n == 2 { open := false }
fair action wait { require n == 2; n := 0 }
"""
WORKER = """
var go: bool = false
fun twice(n: 0..2): 0..4 = 2 * n
action allow { go := true }
role Worker { process { for n in 1..2 { here: await go; go := false } } }
"""


@pytest.fixture
def explore(spec):
    return lambda text: Session(load(spec(text))[0])


def walk(session, *titles, start=0):
    path = session.select_start(str(start + 1))["path"]
    for title in titles:
        enabled = session.list_choices(path)["enabled"]
        path.append(next(step["key"] for step in enabled if step["title"].startswith(title)))
    return path


def test_the_false_conjunct_is_named(explore):
    session = explore(COUNTER)
    close, wait = session.list_choices(walk(session, start=1))["disabled"]
    assert [(c["text"], c["value"]) for c in close["conjuncts"]] == [
        ("open", True),
        ("n == 2", False),
    ]
    assert close["conjuncts"][1]["why"] == ["`n` is 1"]
    assert "`n == 2` is false" in wait["conjuncts"][0]["why"][0]


def test_a_synchronous_send_is_not_taken_for_the_steps_receipt(explore):
    text = """message Vote
        message Done synchronous
        role Voter { action vote { send Vote to Leader.1 }; on Done { skip } }
        role Leader { on 1 of Vote { send Done to Voter.1 }; on crash { send Done to Voter.1 } }
        faults { crash Leader at most 1 }"""
    session = explore(text)
    titles = [step["title"] for step in session.list_choices(walk(session, "crash"))["disabled"]]
    assert "crash" in titles
    assert not any("Done" in title for title in titles)


def test_a_process_is_listed_only_where_it_waits(explore):
    session = explore(WORKER)
    assert session.list_choices([])["disabled"] == []
    (waiting,) = session.list_choices(walk(session, "for"))["disabled"]
    assert [c["text"] for c in waiting["conjuncts"]] == ["go"]
    assert session.list_choices(walk(session, "for", "allow", "here", "go"))["disabled"] == []


@pytest.mark.parametrize(
    ("prop", "titles", "name"),
    [
        ("invariant p { n < 2 }", ["add"], "p"),
        ("transition p { n <= old(n) }", ["add"], "p"),
        ("quiescent p { open }", ["add", "close", "wait"], "p"),
        ("action test { assert n == 0 }", ["test"], "assert_line_7"),
        ("", ["add", "add"], "no_range_error"),
    ],
)
def test_a_violation_is_reported_where_it_happens(explore, prop, titles, name):
    session = explore(COUNTER + prop)
    path = walk(session, *titles, start=1)
    assert session.list_choices(path[:-1])["violated"] == []
    assert session.list_choices(path)["violated"] == [name]
    assert session.view(path)["name"] == name


def test_a_path_survives_an_edit_as_far_as_it_is_enabled(explore):
    path = walk(explore(COUNTER), "add", "add", "close")
    edited = explore("action first { open := false }" + COUNTER.replace("n += 1", "n := 1 - n"))
    assert [step["title"] for step in edited.view(path)["steps"]] == ["start", "add", "add"]


@pytest.mark.parametrize(
    "keys",
    [
        ["0"],
        [None],
        [{"digest": 1}],
        [{"values": [["n"]]}],
        [{}, {}],
        [{}, {"ticks": "9" * 5000}],
        [{}, {"digest": "x", "values": [["n", "[" * 5000]]}],
    ],
)
def test_a_malformed_path_gives_an_initial_state_and_no_other_answer(explore, keys):
    session = explore(COUNTER)
    view = session.view(keys)
    assert len(view["steps"]) == 1
    assert "no longer matches" in view["notice"]
    assert session.evaluate(keys, "n").keys() == {"error"}


@pytest.mark.parametrize(
    ("edited", "value"),
    [
        ("pick v in 0..3; n := v", "2"),
        ("pick v in 1..2; n := v + 1", "3"),
        ("pick v in {1, 3}; n := v", None),
        ("pick v in 1..3 where v == 1; n := v + 1", None),
    ],
)
def test_an_edit_never_replaces_a_picked_value(explore, edited, value):
    text = "var n: 0..3 = 0\naction go { pick v in 1..3; n := v }"
    _, second, _ = explore(text).list_choices([])["enabled"]
    session = explore(text.replace("pick v in 1..3; n := v", edited))
    assert session.evaluate([{}, second["key"]], "n").get("value") == value


def test_an_initial_state_that_an_edit_makes_ambiguous_is_not_guessed(explore):
    path = walk(explore(COUNTER), "add", start=1)
    assert explore(f"{COUNTER}var more: bool = true").view(path)["notice"] == ""
    assert "initial state" in explore(f"{COUNTER}var more: bool in bool").view(path)["notice"]


@pytest.mark.parametrize(
    "code",
    [
        "pick k in 0..2; n := 2 div k",
        "pick k in 0..2 where 2 div k > 0; n := k",
        "either { n -= 1 } or { n := 1 } or { n := 2 }",
        "either { while true { skip } } or { n := 1 } or { n := 2 }",
    ],
)
def test_a_range_error_ends_only_its_own_alternative(explore, code):
    session = explore(f"var n: 0..2 = 0\naction go {{ {code} }}\ntransition p {{ n < 2 }}")
    paths = [[{}, row["key"]] for row in session.list_choices([])["enabled"]]
    found = {
        session.evaluate(path, "n")["value"]: session.list_choices(path)["violated"]
        for path in paths
    }
    assert found == {"0": ["no_range_error"], "1": [], "2": ["p"]}


def test_an_endless_loop_with_choices_is_one_failing_step(explore):
    session = explore("var n: bool\naction go { while true { either { n := true } or { skip } } }")
    with raised_limits():
        (row,) = session.list_choices([])["enabled"]
    assert "the loop repeated" in row["effects"][0]


def test_two_quorums_of_one_message_have_different_rows(explore):
    session = explore("""message M
        role A[2] { start { send M to B } }
        role B {
          var n: 0..2 = 0
          on 2 of M when n == 0 { n := 1 }
          on all of M from A when n == 1 { n := 2 }
        }""")
    names = [entry["name"] for entry in session.view([])["entries"] if entry["lane"] == 2]
    assert names == ["n", "M collected", "M collected (2)"]


def test_a_counterexample_with_a_long_wait_is_followed_to_its_end(spec):
    text = """role A { var late: bool = false; process { sleep 1_000_000; late := true } }
        invariant p { not A.1.late }"""
    (job,) = load(spec(text))
    path = encode_path(check(job).result("p").trace.execution)
    assert any("ticks" in key for key in path)
    assert Session(job).list_choices(path)["violated"] == ["p"]


def test_expressions(explore):
    session = explore(WORKER)
    path = walk(session, "for")
    for text, value in {
        "twice(2)": "4",
        "Worker.1.at(here)": "true",
        "Worker.1.up": "true",
        "{go}": "{false}",
    }.items():
        assert session.evaluate(path, text)["value"] == value
    assert "did you mean `go`" in session.evaluate(path, "goo")["error"]
    for text in (
        "1 +",
        ")",
        "# only",
        "1 div (if go then 1 else 0)",
        "1): true }\ninvariant x { let y = (1",
    ):
        assert session.evaluate(path, text).keys() == {"error"}


def test_imports_are_watched_even_before_they_exist(spec):
    workspace = Workspace(spec('import "part.dsm"\ninvariant p { n < 2 }'), "", Overrides())
    with pytest.raises(Mistakes):
        workspace.describe("")
    for text, starts in ((COUNTER, 2), (COUNTER.replace("in 0..1", "= 0"), 1)):
        version = workspace.poll()
        assert workspace.poll() == version
        spec(text, "part.dsm")
        assert workspace.poll() != version
        assert workspace.open_session("").locate_start([])["count"] == starts


LOCKS = "var m: mutex\nrole P[2] { process { lock m { skip } } }"
TIMED = """
message M delay at most 1
role P { timer t: 0..2; deadline beat when t == 0 { var k = 1; k += 1; t := k; send M to Q.1 } }
role Q { action own { send M to self }; on 2 of M { skip } }
faults { pause P at most 1 }
"""


@pytest.mark.parametrize(
    ("text", "path", "title", "reason"),
    [
        (LOCKS, ["lock"], "lock m", ["needs the lock", "it is held by P.1"]),
        (TIMED, [], "time passes", ["waits for a deadline"]),
        (TIMED, ["beat", "time"], "time passes", ["waits for a message that is due"]),
        (TIMED, ["pause"], "beat", ["needs the node to resume"]),
        (TIMED, ["beat"], "complete the quorum of M", ["needs 2 more messages for its quorum"]),
    ],
)
def test_implicit_conditions_are_explained(explore, text, path, title, reason):
    session = explore(text)
    disabled = session.list_choices(walk(session, *path))["disabled"]
    (step,) = (step for step in disabled if step["title"] == title)
    assert reason in [[c["text"], *c["why"]] for c in step["conjuncts"]]


def test_locals_within_a_step_are_not_shown_as_state(explore):
    entries = explore(TIMED).view([])["entries"]
    assert {entry["name"] for entry in entries if entry["lane"] == 0} == {"t", "paused"}


ECHO = """
message Ping
role Client { start { send Ping to Server.1 } }
role Server {
  var got: 0..1 = 0
  process { receive { Ping { got := 1 } } }
}
invariant idle { Server.1.got == 0 }
eventually served { Server.1.got == 1 }
"""


def test_a_stopped_process_needs_no_message(explore):
    session = explore(ECHO)
    (row,) = session.list_choices(walk(session, "receive", "got"))["disabled"]
    assert (row["lane"], row["conjuncts"][0]["text"]) == (1, "has stopped")
    waiting = explore(ECHO.replace("send Ping to Server.1", "skip")).list_choices([])
    (row,) = waiting["disabled"]
    assert (row["lane"], row["conjuncts"][0]["text"]) == (1, "needs a matching message")


def test_property_names_and_the_notation_of_diagrams(explore):
    session = explore(ECHO)
    path = walk(session, "receive", "got")
    values = [
        session.evaluate(path, text)["value"] for text in ("idle", "Server.got", "Server.*.got")
    ]
    assert values == ["false", "1", "[Server: 1]"]
    assert "not a condition on one state" in session.evaluate(path, "served")["error"]


COMPONENTS = """import "std/queue.dsm"
import "std/rpc.dsm"
use parcels: Queue<Ship, bool>
use ask: RemoteCall<Shop, Ship, bool, bool>
role Shop {
  action sell when parcels.items().len > 0 { parcels.publish(true) }
  process { let answer = ask.call(Ship.1, true) }
}
role Ship {
  var got: bool = false
  on ask.serve(client, request) { return request }
  on parcels.deliver(v) { got := v }
}
"""


def test_disabled_steps_hide_the_code_of_components(explore):
    disabled = explore(COMPONENTS).list_choices([])["disabled"]
    assert {row["title"]: [part["text"] for part in row["conjuncts"]] for row in disabled} == {
        "Ship on ask.Call": ["needs a matching message"],
        "parcels.deliver(v)": ["waits for parcels"],
        "sell": ["parcels.items().len > 0"],
    }


def test_simulate_names_steps_as_the_spec_does(spec, run_dsmc):
    output = run_dsmc("simulate", spec(COMPONENTS), "--runs", 1, "--engine", "python").output
    for name in ("Shop.sell", "Ship (on parcels.deliver): got := v", "steps of parcels"):
        assert output.count(f"\n{name} ") == 1
    assert "line_" not in output


def test_the_branch_that_is_not_taken_quotes_its_condition(explore):
    session = explore("role A { var n: 0..1 = 0; process { if n == 0 { n := 1 } } }")
    (row,) = session.list_choices([])["disabled"]
    assert [(c["text"], c["value"]) for c in row["conjuncts"]] == [("not (n == 0)", False)]


def test_a_call_has_a_number_only_to_tell_it_from_a_retry(explore):
    session = explore("""import "std/rpc.dsm"
use api: RemoteCall<A, B, bool, bool>
role A { process { let first = api.call(B, true); let second = api.call(B, true) } }
role B { on api.serve(_, request) { return request } }""")
    view = session.view(walk(session, "api: call", "on api.Call(request: true) from A"))
    assert view["steps"][-1]["effects"] == ["sends api.Reply(response: true) to A"]
    assert view["messages"][0]["text"] == "api.Call(request: true)"

    retried = session.list_choices(walk(session, "api: call", "timeout", "api: call"))
    titles = {step["title"] for step in retried["enabled"] if step["lane"] == 1}
    assert titles == {f"on api.Call(number: {n}, request: true) from A" for n in (1, 2)}


HANDLERS = """network fifo
message M
role A { start { send M to B.1 } }
role B[2] {
  var is_busy: bool = false
  on M when not is_busy { is_busy := true }
  on M when is_busy { skip }
}
faults { slow B.1 at most 1 }
"""


@pytest.mark.parametrize("path", [[], ["becomes slow"]])
def test_a_step_is_listed_once_however_many_actions_it_has(explore, path):
    session = explore(HANDLERS)
    disabled = session.list_choices(walk(session, *path))["disabled"]
    handlers = [(row["lane"], row["title"]) for row in disabled if not row["fault"]]
    assert sorted(handlers) == [
        (1, "on M from A (line 7)"),
        (2, "on M (line 6)"),
        (2, "on M (line 7)"),
    ]


def test_a_quorum_in_a_thread_says_what_it_lacks(explore):
    session = explore("""message M
        role A[3] { start { send M to B } }
        role B { process { receive 3 of M { skip } } }""")
    (row,) = session.list_choices(walk(session, "receive"))["disabled"]
    assert [part["text"] for part in row["conjuncts"]] == ["needs 2 more messages for its quorum"]
