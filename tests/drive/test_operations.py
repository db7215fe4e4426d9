"""The operations of standard components, for programs and for Python objects."""

import json
import threading

import pytest

from dsmc import CodeMismatch, check_code

#: An adapter whose `handle(r)` is a generator that yields each operation as a name and its arguments.
STUBS = """
HELLO, handlers, seen, waits_in = {"compare": ["operations"]}, {}, set(), None
def step(r):
    global waits_in
    seen.update([r["op"], (r["op"], waits_in)])
    waits_in = None
    outcomes, number, a = r.get("outcomes"), r.get("handler", r["id"]), {"operations": []}
    if r["op"] in ("create", "crash", "restart"):
        return {}
    handler, outcome = handlers.pop(number, None) or handle(r), {}
    if r["op"] == "resume":
        outcome = outcomes.pop(0)
    try:
        while True:
            error = outcome.get("error")
            name, arguments = handler.throw(OSError(error)) if error else handler.send(outcome.get("result"))
            a["operations"].append({"name": name, "arguments": arguments})
            if not outcomes or outcomes[0]["name"] != name:
                handlers[number], waits_in = handler, name
                return a
            outcome = outcomes.pop(0)
    except StopIteration as end:
        return a | {"result": end.value}
    except OSError as error:
        return a | {"error": str(error)}
"""
IMPORTS = "".join(f'import "std/{name}.dsm"\n' for name in ("database", "queue", "rpc", "topic"))
SHOP = f"""{IMPORTS}
use api: RemoteCall<Client, Shop, 1..2, bool>
use bank: RemoteCall<Shop, Bank, 1..2, bool> {{ const RETRIES = 1 }}
use db: Database<1..2, bool>
role Client[2] {{ process {{ api.call_and_wait(Shop, 1) }} }}
role Shop {{
  on api.serve(_, order) {{
    let is_new = db.insert_if_absent(order, false)
    if is_new {{ db.write(order, bank.call(Bank, order) == some(true)) }}
    return is_new
  }}
}}
role Bank {{ on bank.serve(_, _) {{ pick ok in bool; return ok }} }}
"""
SERVE = """
def handle(r):
    key = r["arguments"]["order"]
    is_new, paid = (yield "db.insert_if_absent", {"key": key, "value": False}), False
    if is_new:
        for attempt in range(2):
            try:
                paid = yield "bank.call", {"request": key}
                break
            except OSError:
                pass
        yield "db.write", {"key": key, "value": paid}
    return is_new
"""


def test_handlers_that_overlap_or_crash_after_a_call_conform(drive):
    text, options = SHOP + "faults { restart Shop at most 1 }", ["--role", "Shop", "--runs", 80]
    end = "assert {'resume', ('crash', 'db.write')} <= seen"
    result = drive(text, STUBS + SERVE, *options, "--json", end=end)
    (report,) = json.loads(result.stdout)
    assert (result.exit_code, report["compared"]["operations"] > 10) == (0, True)
    assert report["not_compared"] == {"components": [], "cancellations": [], "guards": []}


@pytest.mark.not_in_ci("retry")
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        (
            '"value": False',
            '"value": True',
            "spec: operation 1 of `api.serve` at Shop is db.insert_if_absent(key=1, value=false)\n"
            "code: it calls db.insert_if_absent(key=1, value=true), which differs in `value`",
        ),
        (
            "range(2)",
            "range(1)",
            'is bank.call(server="Bank", request=1), after bank.call failed with timeout\n'
            "code: it calls db.write(key=1, value=false)",
        ),
    ],
    ids=["argument", "retry"],
)
def test_a_mismatch_names_the_operation(drive, old, new, reason):
    code = STUBS + SERVE.replace(old, new)
    (report,) = json.loads(drive(SHOP, code, "--role", "Shop", "--runs", 20, "--json").stdout)
    assert reason in "\n".join(report["trace"]["reasons"])


def test_a_program_that_has_not_asked_gets_the_outcomes_and_no_false_mismatch(drive):
    told = """
def step(r):
    return {"result": r["outcomes"][0]["result"]} if r["op"] == "callback" else {}
"""
    result = drive(SHOP, told, "--role", "Shop")
    assert "conforms (not compared: bank, db" in result.stdout
    table = """
def step(r):
    global is_new
    result, is_new = r["op"] == "callback" and is_new, r["op"] == "create"
    return {"result": result} if r["op"] == "callback" else {}
"""
    two = SHOP.replace("role Shop", "role Shop[2]").replace("(Shop, 1)", "(Shop[self.index], 1)")
    result = drive(two, table, "--role", "Shop", "--runs", 20)
    assert (result.exit_code, "overlaps with another handler" in result.stderr) == (2, True)


JOB = f"""{IMPORTS}
use jobs: Queue<Worker, 1..2> {{ const TIMEOUTS = 0 }}
use db: Database<1..2, bool>
role Api {{ start {{ jobs.publish(1); jobs.publish(1) }} }}
role Worker {{ on jobs.deliver(key) {{ db.begin(); db.insert(key, true); db.commit() }} }}
"""
DELIVER = """
def handle(r):
    if r["op"] == "start":
        yield from [("jobs.publish", {"item": 1})] * 2
        return
    try:
        yield "db.begin", None
        yield "db.insert", {"key": 1, "value": True}
        yield "db.commit", None
    finally:
        if r["id"]:
            yield "db.rollback", None
    yield "jobs.ack", None
"""


@pytest.mark.not_in_ci("ack", "for ever", "missing")
@pytest.mark.parametrize(
    ("old", "new", "exit_code", "text"),
    [
        ("", "", 0, "conforms\n"),
        (
            'yield "db.commit"',
            'yield "db.rollback", None; yield "db.commit"',
            1,
            "calls db.rollback()",
        ),
        (
            'yield from [("jobs.publish", {"item": 1})] * 2',
            "pass",
            1,
            "code: it makes no operation",
        ),
        ('if r["id"]', 'while r["id"]', 1, "calls db.rollback()"),
        (
            '    try:\n        yield "db.b',
            '    yield "jobs.ack", {}\n    try:\n        yield "db.b',
            1,
            "jobs.ack()",
        ),
        ('"db.begin"', '"bd.begin"', 2, "`operations[0].name` must be an instance"),
    ],
    ids=["idle", "early", "missing", "for ever", "ack", "instance"],
)
def test_code_may_do_what_a_component_does_by_itself(drive, old, new, exit_code, text):
    code = STUBS + DELIVER.replace(old, new)
    result = drive(JOB, code, "--runs", 2, "--depth", 20, end="os._exit(0)")
    assert (result.exit_code, text in result.output) == (exit_code, True), result.output


COUNTER = f"""{IMPORTS}
use db: Database<1..2, bool> {{ const DISCONNECTS = 1 }}
message Save(key: 1..2)
event saved(key: 1..2, active: 0..2)
event lost
role Client {{ on start {{ send Save(1) to Store; send Save(2) to Store }} }}
role Store {{
  stable begun: 0..2 = 0
  var active: 0..2 = 0
  on[2] Save(key) {{
    begun += 1
    active += 1
    try {{ db.write(key, true); emit saved(key, active) }} catch {{ emit lost }}
    active -= 1
  }}
  on restart {{ db.scan() }}
}}
faults {{ restart Store at most 1 }}
"""


class Store:
    def __init__(self, node, bug):
        self.node, self.bug, self.active = node, bug, 0
        self.db = node.stub("db", is_async=True)
        self.begun = node.disk.get("begun", 0)

    async def on_restart(self):
        await self.db.scan()

    async def on_save(self, key):
        self.begun, self.active, self.key = self.begun + 1, self.active + 1, key
        if self.bug != "saves late":
            self.node.disk["begun"] = self.begun
        try:
            await self.db.write(key, value=True)
            self.node.emit("saved", self.key if self.bug == "shares" else key, self.active)
        except ConnectionError:
            self.node.emit("lost")
        finally:
            self.node.disk["begun"] = self.begun
            self.active -= 1


def check_store(path, bug):
    roles = {"Store": lambda node: Store(node, bug)}
    state = {"Store.begun": "begun", "Store.active": "active"}
    options = {"faults": ["restart"], "compare": ["operations"], "runs": 40, "out": path.parent}
    return check_code(path, roles, state=state, **options)


def test_objects_overlap_and_crash_in_an_operation(spec):
    path, threads = spec(COUNTER), threading.enumerate()
    report = check_store(path, "")
    assert (report.uncovered, report.not_compared) == ((), ())
    with pytest.raises(CodeMismatch, match=r"code: Store emits saved\(key=., active=2\)"):
        check_store(path, "shares")
    with pytest.raises(CodeMismatch, match=r"code: Store.begun is 0"):
        check_store(path, "saves late")
    for thread in set(threading.enumerate()) - set(threads):
        thread.join()  # none is left waiting


RELAY = f"""{IMPORTS}
use db: Database<1..2, bool>
use log: Topic<Reader, 1..2> {{ const COMMIT = log.manual; const REBALANCES = 0 }}
event stored(item: 1..2)
role Relay {{ process {{ for key in 1..2 {{ db.read(key); log.publish(0, key); emit stored(key) }} }} }}
role Reader {{ on log.deliver(part, offset, _) {{ log.commit(part, offset + 1) }} }}
"""


class Relay:
    def __init__(self, node, step):
        self.node, self.db, self.log, self.step = node, node.stub("db"), node.stub("log"), step

    def process(self):
        for key in (1, 2):
            self.db.read(key)
            self.log.publish(0, key)
            self.node.emit("stored", key)

    def deliver(self, part, offset, item):
        try:
            self.log.commit(part, offset + self.step)
        except Exception:  # noqa: BLE001 - this must not hide the mismatch
            self.node.emit("stored", item)


def test_a_process_and_a_consumer_need_no_labels(spec):
    path = spec(RELAY)

    def check(step, compare=("operations",)):
        roles = dict.fromkeys(("Relay", "Reader"), lambda node: Relay(node, step))
        return check_code(path, roles, compare=compare, runs=3, out=path.parent)

    assert check(1).not_compared == ()
    with pytest.raises(
        CodeMismatch, match=r"log.commit\(part=0, offset=0\), which differs in `offset`"
    ):
        check(0)
    with pytest.raises(ValueError, match="a stub needs"):
        check(1, ())


def test_cancellations_are_left_out_and_named(drive):
    text = f"""{IMPORTS}
use api: RemoteCall<Client, Shop, bool, bool> {{ const CANCELLATIONS = 1 }}
role Client {{ process {{ api.call(Shop, true) }} }}
role Shop {{ var seen: bool; on api.serve(_, order) {{ seen := order; return seen }} }}"""
    code = "def step(r):\n    return {'result': True} if r['op'] == 'callback' else {}"
    result = drive(text, code, "--role", "Shop", "--runs", 20)
    assert "conforms (not compared: the cancellations of api)" in result.stdout


def test_a_program_with_its_own_remote_calls_is_told_when_to_retry(drive):
    text = f"""{IMPORTS}
use bank: RemoteCall<Shop, Bank, bool, bool> {{ const RETRIES = 1 }}
role Shop {{ var paid: bool; action pay when not paid {{ bank.call(Bank, true); paid := true }} }}
role Bank {{ on bank.serve(_, _) {{ return true }} }}"""
    code = """
HELLO, seen = {"implements": ["bank.Reply"]}, []
def step(r):
    seen.extend(r.get("choices", []))
    call = {"to": "Bank", "name": "bank.Call", "fields": {"number": 1, "request": True}}
    return r["op"] == "action" and {"sent": [call] * (1 + len(r["choices"]))}
"""
    end = "assert {'name': 'retry', 'value': True} in seen"
    assert drive(text, code, "--role", "Shop", end=end).exit_code == 0
