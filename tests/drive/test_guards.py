"""Messages and actions that the spec refuses."""

import json

import pytest

from dsmc import CodeMismatch, check_code

WRITER = """message Write(n: 1..2)
message Ack(n: 1..2)
event done(n: 1..2)
role Writer {
  var round: 0..2 = 0
  var is_open: bool = true
  action write when is_open and round < 2 { round += 1; send Write(round) to Disk }
  action close when is_open { is_open := false }
  on Ack(self.round) { emit done(round) }
}
role Disk { on Write(n) { reply Ack(n) } }"""
CODE = """
HELLO = {"compare": ["guards"]}
def step(r):
    global number, is_open
    name = r.get("name")
    if r["op"] == "create":
        number, is_open = 0, True
    if name == "write" and not is_open:
        return {"error": "closed"}
    if name == "write":
        number += 1
        message = {"to": "Disk", "name": "Write", "fields": {"n": number}}
        return {"sent": [message]}
    is_open &= name != "close"
    if name == "Ack" and r["fields"]["n"] == number:
        return {"events": [{"name": "done", "fields": r["fields"]}]}
"""


def test_code_that_refuses_conforms_although_it_has_no_bound(drive):
    result = drive(WRITER, CODE, "--role", "Writer", "--runs", 20)
    verdict = "conforms (not compared: `round < 2` in the guard of Writer.write)"
    assert (result.exit_code, verdict in result.stdout) == (0, True), result.output
    assert " refusals" in result.stdout


def test_each_skipped_condition_is_reported(drive, tmp_path):
    text = "var is_up: bool = true\naction cut { is_up := false }\n" + WRITER.replace(
        "Ack(self.round)", "Ack(self.round) when is_up"
    ).replace("round < 2", "round in 0..1")
    options = "--role", "Writer", "--runs", 40, "--require-coverage", "--json"
    result = drive(text, CODE, *options, "--junit", tmp_path / "junit.xml")
    (report,) = json.loads(result.stdout)
    assert (result.exit_code, report["not_compared"]["guards"]) == (0, [])
    assert report["skipped_conditions"] == [
        {"role": "Writer", "name": "Ack", "text": "is_up"},
        {"role": "Writer", "name": "write", "text": "round in 0..1"},
    ]
    assert "`is_up` in the guard of Writer.Ack" in (tmp_path / "junit.xml").read_text("utf-8")


def test_the_report_on_objects_has_the_skipped_conditions(spec):
    path = spec("""role Card {
  var frozen: bool = false
  action pay(cents in 1..3) when not frozen and cents < 3 { frozen := true }
}""")
    steps = {"pay": lambda card, cents: None}
    report = check_code(path, {"Card": id}, steps=steps, compare=["guards"], runs=2)
    assert report.not_compared == ()
    assert report.skipped_conditions == ("`cents < 3` in the guard of Card.pay",)


@pytest.mark.parametrize(
    ("old", "refused"),
    [(' and r["fields"]["n"] == number', "Ack(n=1) from Disk"), (" and not is_open", "write()")],
    ids=["message", "action"],
)
def test_a_missing_guard_is_found(drive, old, refused):
    code = CODE.replace(old, " and False" * ("open" in old))
    result = drive(WRITER, code, "--role", "Writer", "--runs", 20)
    assert result.exit_code == 1
    assert f"after this step, the spec refuses {refused} at Writer" in result.stdout


def test_a_count_that_the_step_resets_is_no_bound(drive):
    text = """event flushed()
    role Log {
      var count: 0..2 = 0
      action add when count < 2 { count += 1 }
      action flush when count > 0 { emit flushed(); count := 0 }
    }"""
    code = """
HELLO = {"compare": ["guards"]}
def step(r):
    if r.get("name") == "flush":
        return {"events": [{"name": "flushed", "fields": {}}]}
"""
    result = drive(text, code, "--role", "Log", "--runs", 5)
    assert result.exit_code == 1
    assert "the spec refuses flush() at Log" in result.stdout


@pytest.mark.parametrize(
    ("hello", "names"),
    [
        ("{}", ["Ack", "write", "close"]),
        ('{"compare": ["guards"], "unguarded": ["Writer.write"]}', ["write"]),
    ],
)
def test_the_verdict_names_the_guards_that_were_not_tested(drive, hello, names):
    code = CODE.replace(" and not is_open", " and False") + f"HELLO = {hello}\n"
    result = drive(WRITER, code, "--role", "Writer", "--runs", 20)
    guards = ", ".join(f"the guard of Writer.{name}" for name in names)
    assert f"conforms (not compared: {guards})" in " ".join(result.stdout.split())


def test_an_unknown_comparison_is_an_error(drive):
    result = drive(WRITER, CODE.replace('"guards"', '"guard"'), "--role", "Writer")
    assert (result.exit_code, "did you mean `guards`?" in result.stderr) == (2, True)


def test_a_refused_message_keeps_its_payload(drive):
    text = """message Put(n: 1..2) fifo
role A { on start { send Put(1) to B; send Put(2) to B } }
role B { var ready: bool; action open when not ready { ready := true }; on Put(_) when ready { skip } }"""
    code = """
HELLO = {"compare": ["guards"]}
def step(r):
    if r["op"] == "start":
        return {"sent": [{"to": "B", "name": "Put", "fields": {"n": n}, "payload": n} for n in (1, 2)]}
    if r["op"] == "deliver":
        assert r["payload"] == r["fields"]["n"] and not (r.get("refused") and r["payload"] == 2)
"""
    assert "conforms\n" in drive(text, code).stdout


RETRY = """event retried
event failed
var network_is_up: bool = true
action cut when network_is_up { network_is_up := false }
role Client {
  var pending: bool = true
  var late: bool = false
  action answer when network_is_up { pending := false }
  timeout retry when pending and not late { late := true; emit retried }
  timeout give_up when pending and late { pending := false; emit failed }
}"""


class Client:
    """Has one timer for both timeouts, and cannot know whether the network is up."""

    def __init__(self, node, cancels):
        self.node, self.cancels, self.has_timer, self.late = node, cancels, True, False

    def answer(self):
        self.has_timer &= not self.cancels

    def expire(self):
        if self.has_timer:
            self.node.emit("failed" if self.late else "retried")
            self.has_timer, self.late = not self.late, True


def test_an_object_must_cancel_its_timer(spec):
    path, steps = spec(RETRY), {"retry": "expire", "give_up": "expire"}

    def check(cancels):
        roles = {"Client": lambda node: Client(node, cancels)}
        return check_code(path, roles, steps=steps, compare=["guards"], runs=20, out=path.parent)

    assert check(True).not_compared == ("the guard of Client.answer",)
    with pytest.raises(CodeMismatch, match=r"the spec refuses retry\(\) at Client"):
        check(False)


def test_a_hidden_effect_is_traced_to_the_offer(spec):
    class Till:
        def __init__(self, node):
            self.node, self.total = node, 0

        def open(self):
            self.node.emit("opened", self.total)

        def pay(self, cents):
            self.total += cents

    path = spec("""event opened(total: 0..9)
role Till {
  var total: 0..9 = 0
  var is_open: bool = false
  action open { is_open := true; emit opened(total) }
  action pay(cents in 1..1) when is_open and total < 3 { total += cents }
}""")
    with pytest.raises(CodeMismatch, match=r"had to refuse: pay\(cents=1\) at Till after step 0"):
        check_code(path, {"Till": Till}, compare=["guards"], out=path.parent)


def test_an_action_outside_roles_is_refused_for_wide_values(drive):
    text = """var balance: 0..1000000000 = 5000
action spend(cents in 1..1000000000) when cents <= balance { balance -= cents }"""
    code = """
HELLO = {"compare": ["guards"]}
def step(r):
    global balance
    balance = 5000 if r["op"] == "create" else balance
    cents = r.get("arguments", {}).get("cents", 0)
    balance -= cents * (cents <= balance)
    return {"state": {"balance": balance}}
"""
    assert "conforms\n" in drive(text, code, "--depth", 3).stdout
    overdrawn = drive(text, code.replace("<= balance", "<= balance + 1"), "--depth", 3)
    assert "the spec refuses spend(cents=5001) at spec" in overdrawn.stdout


def test_a_skipped_condition_is_named_without_its_comment(drive):
    text = """role A { var n: 0..2 = 0; var is_open: bool = true
  action add when is_open and (n < # keeps the model finite
    2) { n += 1; is_open := false } }"""
    code = """
HELLO = {"compare": ["guards"]}
def step(r):
    return {"state": {"n": int(r["op"] == "action")}}
"""
    (report,) = json.loads(drive(text, code, "--json").stdout)
    assert [condition["text"].strip("()") for condition in report["skipped_conditions"]] == [
        "n < 2"
    ]
