"""What the requests carry, and what the answers are compared with."""

import json
import re
from xml.etree import ElementTree as ET

import pytest

from dsmc import check_code
from tests.support.manual import read_page

DECLARATIONS = """
symbols Key[2]
enum Status { idle, busy }
enum Command { noop, put(key: Key) }
record Entry { term: 0..100, done: bool }
"""
#: A type, a value in the spec, and its JSON as the manual shows it.
VALUES = [
    ("bool", "true", "true"),
    ("0..100", "42", "42"),
    ("0..4000000000000000000", "9007199254740993", '"9007199254740993"'),
    ("Server", "Server.2", '"Server.2"'),
    ("Key", "Key.1", '"Key.1"'),
    ("Status", "busy", '"busy"'),
    ("Command", "put(Key.1)", '{"name": "put", "fields": {"key": "Key.1"}}'),
    ("option<0..100>", "none", "null"),
    ("option<option<0..100>>", "some(none)", "[null]"),
    ("Entry", "Entry(2, false)", '{"term": 2, "done": false}'),
    ("(0..100, bool)", "(2, true)", "[2, true]"),
    ("seq<0..100, 3>", "[3, 1, 3]", "[3, 1, 3]"),
    ("set<Server>", "{Server.1, Server.2}", '["Server.1", "Server.2"]'),
    ("map<1..2, bool>", "[k: k == 1 for k in 1..2]", '{"1": true, "2": false}'),
    ("partial_map<Server, bool>", "[Server.2: true]", '{"Server.2": true}'),
    ("partial_map<(0..100, bool), Status>", "[(2, true): idle]", '[[[2, true], "idle"]]'),
]
#: A type, a value in the spec, and other JSON for it.
SPELLINGS = [
    ("0..4000000000000000000", "9007199254740993", "9007199254740993"),
    ("-9007199254740992..0", "-1", '"-1"'),
    ("0..9007199254740991", "9007199254740991", "9007199254740991"),
    ("Command", "noop", '{"name": "noop"}'),
    ("set<Server>", "{}", "null"),
    ("set<0..100000>", "{9, 10}", "[10, 9]"),
    ("seq<bag<Status, 3>, 1>", "[[idle, busy, idle]]", '[["idle", "idle", "busy"]]'),
    ("set<set<Status>>", "{{idle, busy}, {}}", '[["idle", "busy"], null]'),
    ("map<bool, 0..1>", "[k: 1 for k in bool]", '{"true": 1, "false": 1}'),
    ("map<option<bool>, 0..1>", "[k: 0 for k in option<bool>]", "[[true,0],[null,0],[false,0]]"),
]
#: A type, a value in the spec, JSON that is not of that type, and the error.
MISFITS = [
    ("bool", "true", "1", "`state.v0` must be true or false, not 1"),
    ("0..1", "1", "true", "must be an integer, not true"),
    ("0..1", "1", "1.0", "must be an integer, not 1.0"),
    ("0..1", "1", '"1"', "must be an integer"),
    ("0..4000000000000000000", "1", '"1e3"', "must be an integer in a string"),
    ("Status", "busy", '"Busy"', 'unknown name "Busy"; did you mean `busy`?'),
    ("Command", "noop", '"noop"', "must be an object"),
    ("Entry", "Entry(2, false)", '{"term": 2}', "`state.v0` lacks `done`"),
    ("Entry", "Entry(2, false)", '{"term": 2, "done": false, "x": 1}', 'unknown key "x"'),
    ("(bool, bool)", "(true, true)", "[true]", "an array of length 2"),
    ("set<bool>", "{true}", "[true, true]", "has true twice"),
    ("seq<Key, 1>", "[Key.1]", "[1]", "`state.v0[0]` must be a string"),
    ("map<1..2, bool>", "[k: true for k in 1..2]", '{"1": true}', "lacks `2`"),
    ("map<option<bool>, 0..1>", "[k: 0 for k in option<bool>]", "[[true, 0]]", "lacks null"),
]


def drive_values(drive, rows, check=""):
    variables = "\n".join(f"var v{n}: {row[0]} = {row[1]}" for n, row in enumerate(rows))
    text = f"{DECLARATIONS}role Server[2] {{\n{variables}\naction go {{ skip }} }}"
    state = {f"v{n}": json.loads(row[2]) for n, row in enumerate(rows)}
    code = f"state = {state!r}\ndef step(r):\n    {check}\n    return {{'state': state}}"
    return drive(text, code)


def test_values_travel_both_ways_as_the_manual_shows(drive):
    table = read_page("reference/drive").partition("| Type in the spec")[2].partition("\n\n")[0]
    assert re.findall(r"(?m)\| `([^`]*)` \|$", table) == [row[2] for row in VALUES]
    result = drive_values(drive, VALUES, "assert r.get('variables', state) == state, r")
    assert result.exit_code == 0, result.output


def test_a_value_may_have_several_spellings(drive):
    result = drive_values(drive, SPELLINGS)
    assert result.exit_code == 0, result.output


@pytest.mark.parametrize("row", MISFITS, ids=lambda row: row[2])
def test_a_value_of_the_wrong_type_is_an_error(drive, row):
    result = drive_values(drive, [row])
    assert (result.exit_code, "D794" in result.stderr) == (2, True)
    assert row[3] in result.stderr


@pytest.mark.parametrize(
    "row",
    [
        ("0..4000000000000000000", "9007199254740993", "9007199254740992"),
        ("0..1", "1", "2"),
        ("seq<0..9, 2>", "[1, 2]", "[2, 1]"),
        ("bag<0..9, 2>", "[1, 1]", "[1]"),
        ("option<option<bool>>", "some(none)", "null"),
    ],
)
def test_another_value_is_a_mismatch(drive, row):
    result = drive_values(drive, [row])
    assert (result.exit_code, "code: Server.1.v0 is" in result.stdout) == (1, True)


COUNTER = """spec counter
event counted(n: 1..3)
role App { stable n: 0..3 = 0; action count when n < 3 { n += 1; emit counted(n) } }
faults { restart App between steps at most 1 }
"""
COUNTING = """
def step(r):
    global n
    if r["op"] != "action":
        n = (r.get("disk") or {"n": 0})["n"]
        assert r.get("disk") is None or r["disk"]["big"] == 2**70 + 1
        return
    n += 1
    return {"events": [{"name": "counted", "fields": {"n": n}}], "disk": {"n": n, "big": 2**70 + 1}}
"""
FORGETFUL = COUNTING.replace('{"n": n, "big"', '{"n": 0, "big"')


def test_a_disk_survives_a_restart_but_not_a_run(drive):
    assert drive(COUNTER, COUNTING, "--runs", 20).exit_code == 0
    assert "differs in step 4" in drive(COUNTER, FORGETFUL, "--runs", 20).stdout


def test_reports_in_files(drive, tmp_path):
    junit, out = tmp_path / "reports/junit.xml", tmp_path / "out"
    options = "--json", "--junit", junit, "--out", out, "--html", tmp_path / "page.html"
    result = drive(COUNTER, FORGETFUL, "--runs", 20, *options)
    (found,) = json.loads(result.stdout)
    assert (result.exit_code, found["verdict"], found["as_expected"]) == (1, "differs", False)
    written = json.loads((out / "counter/mismatch.json").read_text("utf-8"))
    assert written == found["trace"] | {"dsmc-source": "../../spec.dsm"}
    assert "code: App emits counted(n=1)" in ET.parse(junit).find(".//failure").get("message")
    assert "differs from the spec" in (tmp_path / "page.html").read_text("utf-8")

    assert drive(COUNTER, COUNTING, *options).exit_code == 0
    assert list((out / "counter").iterdir()) == []
    assert 'failures="0" errors="0"' in junit.read_text("utf-8")

    result = drive(COUNTER, "sys.exit(9)", *options)
    assert json.loads(result.stdout)[0]["mistakes"][0]["code"] == "D792"
    assert 'type="D792"' in junit.read_text("utf-8")


def test_each_model_gets_a_process(drive):
    models = "model safe { faults {} }\nmodel restarts { }"
    result = drive(COUNTER + models, FORGETFUL, "--runs", 20, "--json")
    assert [one["verdict"] for one in json.loads(result.stdout)] == ["conforms", "differs"]
    assert result.exit_code == 1


def test_an_error_in_an_answer_is_a_minimised_mismatch(drive):
    code = "def step(r):\n    return {'error': 'no\\x1b[2J'} if r['op'] == 'restart' else {}"
    result = drive(COUNTER, code, "--ignore", "counted")
    assert (result.exit_code, "differs in step 2" in result.stdout) == (1, True)
    assert 'the code fails with "no\\u001b[2J"' in result.stdout


def test_a_crash_during_minimisation_keeps_the_mismatch(drive):
    code = """
failed = []
def step(r):
    assert not failed
    if r["op"] == "action":
        failed.append(r)
"""
    result = drive(COUNTER, code)
    assert result.exit_code == 1
    assert "not fully minimised: D792" in result.stdout


@pytest.mark.not_in_ci("fifo-duplicate")
@pytest.mark.parametrize(
    ("network", "faults"),
    [
        ("fifo", "lose at most 2"),
        ("fifo", "duplicate at most 2; lose at most 1"),
        ("fifo", "duplicate"),
        ("unordered", "duplicate at most 2"),
    ],
)
def test_payloads_are_lost_and_copied_with_their_messages(drive, network, faults):
    text = f"""network {network}
message Tick(odd: bool)
role A {{ var n: 0..5 = 0; action go when n < 5 {{ n += 1; send Tick(n mod 2 == 1) to B }} }}
role B {{ on Tick(_) {{ skip }} }}
faults {{ {faults} }}"""
    code = f"""
def step(r):
    global sent, last
    if r["op"] == "create":
        sent = last = 0
    elif r["op"] == "action":
        sent += 1
        fields = {{"odd": sent % 2 == 1}}
        return {{"sent": [{{"to": "B", "name": "Tick", "fields": fields, "payload": sent}}]}}
    else:
        assert r["payload"] % 2 == r["fields"]["odd"]
        assert r["payload"] >= last or {network != "fifo"}
        last = r["payload"]
"""
    result = drive(text, code, "--runs", 40)
    assert result.exit_code == 0, result.output


ECHO_CHOICES = """
def step(r):
    events = [{"name": "chose", "fields": {"x": one["value"]}} for one in r.get("choices", [])]
    is_asking = r.get("name") == "go"
    return {"events": events, "sent": [{"to": "B", "name": "Ask"}] * is_asking}
"""


@pytest.mark.parametrize("roles", ["A", "B", "A,B"])
def test_each_node_gets_its_own_choices(drive, roles):
    text = """message Ask synchronous
event chose(x: 0..3)
role A[2] {
  start { pick x in 0..3; emit chose(x) }
  action go { pick x in 0..3; emit chose(x); send Ask to B; pick y in 0..3; emit chose(y) }
}
role B { on Ask { pick x in 0..3; emit chose(x) } }"""
    result = drive(text, ECHO_CHOICES, "--role", roles, "--depth", 4)
    assert result.exit_code == 0, result.output
    silent = ECHO_CHOICES.replace(
        'r.get("choices", [])', 'r.get("choices", []) * (r["op"] == "start")'
    )
    result = drive(text, silent, "--role", roles, "--depth", 4)
    assert (result.exit_code, "probe" in result.stdout) == (1, False)


def test_wide_ranges_are_sampled_exactly(drive):
    text = """type Id = 0..4000000000000000000
event paid(id: Id, cents: 0..2000000000)
role Bank { action pay(id in Id) { pick cents in 1..1000000000; emit paid(id, 2 * cents) } }"""
    code = """
def step(r):
    if r["op"] == "action":
        fields = {"id": str(CONVERT(r["arguments"]["id"])), "cents": 2 * r["choices"][0]["value"]}
        return {"events": [{"name": "paid", "fields": fields}]}
"""
    assert drive(text, code.replace("CONVERT", "int"), "--depth", 9).exit_code == 0
    rounded = code.replace("CONVERT", "(lambda id: int(float(id)))")
    assert drive(text, rounded, "--depth", 9).exit_code == 1


@pytest.mark.not_in_ci("0..2")
@pytest.mark.parametrize(
    ("member", "of", "value", "answer"),
    [
        ("timer lease: 0..2 = 2", "0..2", "lease", "r['time']['lease']"),
        ("clock now: 0..2", "0..2", "now", "r['time']['now']"),
        ("", "set<A>", "{a for a in A if suspects(a)}", "r['suspects']"),
    ],
)
def test_requests_carry_time_and_suspicions(drive, member, of, value, answer):
    look = f"var b: bool; action look {{ b := not b; emit saw({value}) }}"
    text = f"event saw(x: {of})\nrole A[2] {{\n{member}\n{look} }}"
    code = f"""
seen = set()
def step(r):
    if r["op"] == "action":
        seen.add(str({answer}))
        return {{"events": [{{"name": "saw", "fields": {{"x": {answer}}}}}]}}
"""
    result = drive(text, code, end="assert len(seen) > 1")
    assert result.exit_code == 0, result.output


SERVICE = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Api, 1..2, bool>
role Client { var b: bool; action ask(n in 1..2) when not b { b := true; let _r = rpc.call(Api, n) } }
role Api { on rpc.serve(client, n) { return n == 1 } }
"""
WORKER = """import "std/queue.dsm"
use jobs: Queue<Worker, 1..2>
role Client { var done: bool; action ask when not done { done := true; jobs.publish(1) } }
role Worker { on jobs.deliver(n) { either { throw } or { skip } } }
"""


@pytest.mark.parametrize(
    ("text", "role", "right", "reason"),
    [
        (SERVICE, "Api", "{'result': r['arguments']['n'] == 1}", "`rpc.serve` returns false"),
        (WORKER, "Worker", "{'error': 'no' * (1 - r['choices'][0]['value'])}", "deliver` throws"),
    ],
)
def test_a_callback_returns_or_throws(drive, text, role, right, reason):
    code = "def step(r):\n    return {} if r['op'] != 'callback' else "
    result = drive(text, code + right, "--role", role)
    assert result.exit_code == 0, result.output
    assert reason in drive(text, code + "{'result': True}", "--role", role, "--runs=20").stdout


WRITER = """import "std/database.dsm"
use db: Database<1..2, bool>
event saved(key: 1..2)
role Writer { action save(k in 1..2) when k not in db.rows { write: db.write(k, true); emit saved(k) } }
"""


@pytest.mark.parametrize(("listed", "op"), [([], "action"), (["write"], "label")])
def test_code_that_waits_is_one_request_unless_a_label_is_listed(drive, listed, op):
    code = f"""
HELLO = {{"implements": {listed}}}
def step(r):
    if r["op"] != "create":
        assert r["op"] == {op!r}, r
        return {{"events": [{{"name": "saved", "fields": {{"key": r["arguments"]["k"]}}}}]}}
"""
    result = drive(WRITER, code)
    assert result.exit_code == 0, result.output


PROCESS = """message Ping(n: 1..2)
role A { process { for n in 1..2 { LABEL send Ping(n) to B } } }
role B { process { loop { receive { Ping(_) { skip } } } } }
"""


def test_a_labelled_statement_of_a_process_is_a_request(drive):
    code = """
def step(r):
    if r["op"] == "label":
        return {"sent": [{"to": "B", "name": "Ping", "fields": r["arguments"]}]}
"""
    result = drive(PROCESS.replace("LABEL", "ping:"), code)
    assert result.exit_code == 0, result.output


def test_the_spec_plays_a_node_that_has_turned_byzantine(drive):
    text = """message Vote(yes: bool)
role Voter[2] { on start { send Vote(true) to Judge } }
role Judge { var last: bool; on Vote(yes) { last := yes } }
faults { byzantine Voter at most 1 }"""
    code = """
votes = set()
def step(r):
    if r["op"] == "start":
        return {"sent": [{"to": "Judge", "name": "Vote", "fields": {"yes": True}}]}
    if r["op"] == "deliver":
        votes.add(r["fields"]["yes"])
        return {"state": {"last": r["fields"]["yes"]}}
"""
    result = drive(text, code, "--depth", 9, end="assert votes == {True, False}")
    assert result.exit_code == 0, result.output


ELECTION = """message Vote
event won
role Voter[2] { on start { send Vote to Leader } }
role Leader {
  var ready: bool = false
  action prepare when not ready { ready := true }
  on all of Vote from Voter when ready { emit won }
}"""


def test_a_quorum_handler_that_runs_late_is_a_request(drive):
    code = """
late = []
def step(r):
    global votes, ready
    if r["op"] == "create":
        votes, ready = 0, False
    votes, ready = votes + (r["op"] == "deliver"), ready or r["op"] == "action"
    if r["op"] == "quorum":
        late.append(r["name"])
    if r["op"] != "action" and ready and votes == 2:
        return {"events": [{"name": "won"}]}
"""
    result = drive(ELECTION, code, "--role", "Leader", end="assert set(late) == {'Vote'}")
    assert result.exit_code == 0, result.output


def test_a_quorum_handler_that_runs_late_is_a_method(spec):
    class Leader:
        def __init__(self, node):
            self.node, self.votes, self.ready = node, 0, False

        def prepare(self):
            self.ready = True

        def on_vote(self):
            self.votes += 1
            if self.ready and self.votes == 2:
                self.on_quorum_of_vote()

        def on_quorum_of_vote(self):
            self.node.emit("won")

    assert check_code(spec(ELECTION), {"Leader": Leader}, runs=9).uncovered == ()


@pytest.mark.parametrize("fault", ["pause A at most 1", "partition at most 1 heals"])
def test_the_end_of_a_fault_is_no_action(drive, fault):
    text = f"""message Ping
role A[2] {{ on start {{ send Ping to A.1 }}; on Ping {{ skip }} }}
faults {{ {fault} }}"""
    code = """
def step(r):
    assert r["op"] != "action"
    if r["op"] == "start":
        return {"sent": [{"to": "A.1", "name": "Ping"}]}
"""
    result = drive(text, code, "--role=A,spec", "--runs=20")
    assert result.exit_code == 0, result.output
    assert "not covered" not in result.stdout
