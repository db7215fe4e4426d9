"""Steps that run the code of several nodes, and code that takes several steps."""

import json

import pytest

from dsmc import CodeMismatch, check_code

#: Helpers for the answers of a program.
ANSWERS = """
def send(to, name, **fields):
    return {"sent": [{"to": to, "name": name, "fields": fields}]}
def emit(name, **fields):
    return {"events": [{"name": name, "fields": fields}]}
"""
RECEIVER = """message Ping(n: 0..1) synchronous
message Go
event got(sum: 0..2)
role B { on Ping(n) { pick k in 0..1; emit got(n + k) } }
"""
PING = "pick n in 0..1; send Ping(n) to B"
SENDERS = {
    "action": f"role A {{ var b: bool; action go when not b {{ await not b; {PING}; b := true }} }}",
    "handler": f"role A {{ on start {{ send Go to A }}; on Go {{ await true; {PING} }} }}",
    "callback": f"""use jobs: Queue<A, bool>
role Client {{ on start {{ jobs.publish(true) }} }}
role A {{ on jobs.deliver(_job) {{ {PING} }} }}""",
}
PINGING = """
def step(r):
    values = [one["value"] for one in r.get("choices", [])]
    if r["op"] == "start":
        return send("A", "Go")
    if r["op"] != "create" and r["node"] == "A":
        (n,) = values
        return send("B", "Ping", n=n)
    if r["op"] == "deliver":
        (k,) = values
        return emit("got", sum=r["fields"]["n"] + k)
"""


@pytest.mark.not_in_ci("A,B-action", "A,B-callback", "A-callback", "A-handler")
@pytest.mark.parametrize("sender", SENDERS)
@pytest.mark.parametrize("roles", ["A", "B", "A,B"])
def test_code_that_waits_sends_a_synchronous_message(drive, sender, roles):
    text = f'import "std/queue.dsm"\n{RECEIVER}{SENDERS[sender]}'
    result = drive(text, ANSWERS + PINGING, "--role", roles)
    assert result.exit_code == 0, result.output
    wrong = PINGING.replace("+ k", "* k") if "B" in roles else PINGING.replace("n=n", "n=1 - n")
    assert drive(text, ANSWERS + wrong, "--role", roles).exit_code == 1


def test_an_object_gets_the_synchronous_message_of_code_that_waits(spec):
    class A:
        def __init__(self, node):
            self.node = node

        def go(self):
            self.node.send("B", "Ping", self.node.choose("n"))

    class B(A):
        def on_ping(self, n):
            self.node.emit("got", n + self.node.choose("k"))

    path = spec(RECEIVER + SENDERS["action"])
    assert check_code(path, {"A": A, "B": B}, runs=5).calls == 10
    with pytest.raises(CodeMismatch, match="spec: B emits got"):
        check_code(path, {"A": A, "B": B}, steps={"Ping": lambda *_: None}, out=path.parent)


@pytest.mark.parametrize(
    "receiver",
    ["process { receive { Ping { emit got(0) } } }", "on Ping { await true; emit got(0) }"],
)
def test_an_action_sends_a_synchronous_message_to_a_thread(drive, receiver):
    text = f"""message Ping synchronous
event got(n: 0..1)
role A {{ var b: bool; action go when not b {{ send Ping to B; pick n in 0..1; emit got(n); b := true }} }}
role B {{ {receiver} }}"""
    code = """
def step(r):
    if r["op"] == "action":
        return send("B", "Ping") | emit("got", n=r["choices"][0]["value"])
    return r["op"] == "deliver" and emit("got", n=len(r["choices"]))
"""
    result = drive(text, ANSWERS + code)
    assert (result.exit_code, "5 messages, 10 events" in result.stdout) == (0, True), result.output


CALL = """message Ping
message Pong(n: 0..3)
event got(n: 0..3)
role A {
  var b: bool
  action go when not b { b := true; ask: send Ping to B; receive { Pong(n) { emit got(n) } }; END }
}
role B { var asked: bool; on Ping { asked := true }
  action answer(n in 0..3) when asked { asked := false; send Pong(n) to A } }"""


@pytest.mark.parametrize("network", ["unordered", "synchronous"])
def test_code_that_waits_is_given_what_it_has_received(drive, network):
    code = """
def step(r):
    if r.get("name") == "answer":
        return {"sent": [{"to": "A", "name": "Pong", "fields": r["arguments"], "payload": 7}]}
    if r.get("name") == "go":
        (pong,) = r["received"]
        assert (pong["from"], pong["name"], pong["payload"]) == ("B", "Pong", 7)
        return send("B", "Ping") | emit("got", **pong["fields"])
"""
    result = drive(f"network {network}\n" + CALL.replace("END", "skip"), ANSWERS + code)
    assert (result.exit_code, "10 messages, 5 events" in result.stdout) == (0, True), result.output


def test_a_statement_that_no_request_reaches_is_an_error(drive):
    code = """
HELLO = {"implements": ["ask"]}
def step(r):
    if r["op"] == "label":
        return send("B", "Ping")
    return r["op"] == "deliver" and emit("got", **r["fields"])
"""
    text = CALL.replace("END", "send Ping to B")
    result = drive(text, ANSWERS + code, "--role", "A")
    assert (result.exit_code, "error[D790]" in result.stderr) == (2, True)
    assert "`A` produces `Ping` in a step that does not call the code" in result.stderr
    assert drive(text, ANSWERS + code.replace('"B"', '"A"'), "--role", "A").exit_code == 1


def test_a_handler_in_the_middle_of_code_that_waits_gives_no_false_mismatch(drive):
    text = """network synchronous
message Ping
message Pong
event got(n: 0..2)
role A {
  var n: 0..2
  action go when n == 0 { await n == 0; n := 1; send Ping to B; n := 2 }
  on Pong { emit got(n) }
}
role B { on Ping { reply Pong } }"""
    code = """
def step(r):
    global n
    if r["op"] == "deliver":
        return emit("got", n=n)
    n = 2 * (r["op"] == "action")
    return n and send("B", "Ping")
"""
    result = drive(text, ANSWERS + code, "--role", "A")
    assert (result.exit_code, "error[D790]" in result.stderr) == (2, True)
    assert "takes a synchronous message in the middle of `go`" in result.stderr
    assert drive(text, ANSWERS + code, "--role", "A", "--ignore", "got").exit_code == 0


@pytest.mark.parametrize(
    ("network", "exit_code"), [("synchronous", 1), ("fifo", 1), ("unordered", 0)]
)
def test_the_order_of_messages_matters_on_their_own_network(drive, network, exit_code):
    text = f"""message Put(n: 0..1) {network}
message Other fifo
role A {{ on start {{ send Put(0) to B; send Put(1) to B; send Other to B }} }}
role B {{ on Put(_) {{ skip }}; on Other {{ skip }} }}"""
    code = """
def step(r):
    sent = send("B", "Put", n=1)["sent"] + send("B", "Put", n=0)["sent"] + send("B", "Other")["sent"]
    return {"sent": sent * (r["op"] == "start")}
"""
    assert drive(text, ANSWERS + code).exit_code == exit_code


def test_the_report_names_what_was_never_compared(drive):
    text = """message Ping
event got
role A { on start { send Ping to B } }
role B { on Ping { emit got; receive { Ping { skip } } } }
final { true }"""
    code = ANSWERS + "def step(r):\n    return r['op'] == 'start' and send('B', 'Ping')"
    assert "nothing was compared for `B.Ping`" in drive(text, code).stdout
    assert json.loads(drive(text, code, "--json").stdout)[0]["untested"] == ["B", "B.Ping"]
