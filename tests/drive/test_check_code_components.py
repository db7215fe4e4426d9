"""`check_code` on specs that use components, and inside an event loop."""

import asyncio

import pytest

import dsmc

SHOP = """
import "std/database.dsm"
import "std/queue.dsm"
import "std/rpc.dsm"
type Order = 1..2
use db: Database<Order, bool>
use jobs: Queue<Worker, Order>
use rpc: RemoteCall<Client, Api, Order, bool> { const RETRIES = 1 }
event shipped(order: Order)
event duplicate(order: Order)
event answered(order: Order, is_new: option<bool>)

role Client {
  var asked: set<Order> = {}
  action order(o in Order) when o not in asked {
    asked += o
    emit answered(o, rpc.call(Api, o))
  }
}
role Api {
  stable seen: set<Order> = {}
  on rpc.serve(client, o) {
    if o in seen { return false }
    seen += o
    jobs.publish(o)
    return true
  }
}
role Worker[2] {
  on jobs.deliver(o) {
    either { throw } or { skip }
    if db.insert_if_absent(o, true) { emit shipped(o) } else { emit duplicate(o) }
  }
}
faults { restart Worker at most 1; lose at most 1 }
"""


class Api:
    def __init__(self, node, bug=""):
        self.seen, self.bug = set(), bug

    async def serve(self, client, order):
        is_new = order not in self.seen or self.bug == "accepts twice"
        self.seen.add(order)
        return is_new


class Worker:
    def __init__(self, node, rows, bug=""):
        self.node, self.rows, self.bug = node, rows, bug

    def deliver(self, order):
        if self.node.choose() == 0:
            if self.bug == "swallows the error":
                return
            raise ConnectionError
        is_new = order not in self.rows or self.bug == "ships twice"
        self.rows.add(order)
        self.node.emit("shipped" if is_new else "duplicate", order)


def check_shop(path, bug, out):
    rows = set()

    def build_api(node):  # once in each run, before the workers
        rows.clear()
        return Api(node, bug)

    roles = {"Api": build_api, "Worker": lambda node: Worker(node, rows, bug)}
    state = {"Api.seen": "seen"}
    return dsmc.check_code(path, roles, state=state, faults=["restart", "lose"], runs=40, out=out)


def test_correct_callbacks_pass(spec, tmp_path):
    report = check_shop(spec(SHOP), "", tmp_path)
    assert report.calls > 40
    assert report.uncovered == ()


@pytest.mark.not_in_ci("accepts twice", "ships twice")
@pytest.mark.parametrize(
    ("bug", "reason"),
    [
        ("accepts twice", "spec: `rpc.serve` returns False"),
        ("ships twice", "code: Worker.. emits shipped"),
        ("swallows the error", "spec: `jobs.deliver` throws"),
    ],
)
def test_each_defect_of_a_callback_is_found(spec, tmp_path, bug, reason):
    with pytest.raises(dsmc.CodeMismatch, match=reason) as caught:
        check_shop(spec(SHOP), bug, tmp_path)
    assert "probe" not in str(caught.value)


WRITER = """
import "std/database.dsm"
use db: Database<1..2, bool>
message Save(key: 1..2)
event saved(key: 1..2)
role Client { on start { send Save(2) to Writer } }
role Writer { HEAD { LABEL db.write(k, true); emit saved(k) } }
"""


class Writer:
    def __init__(self, node, offset):
        self.node, self.offset = node, offset

    def write(self, k):
        self.node.emit("saved", k + self.offset)


@pytest.mark.not_in_ci("action save(k in 1..2) when k not in db.rows", "on Save(k)")
@pytest.mark.parametrize(
    ("head", "label", "step"),
    [
        ("action save(k in 1..2) when k not in db.rows", "", "save"),
        ("timeout save(k in 1..2) when k not in db.rows", "write:", "write"),
        ("on Save(k)", "", "Save"),
    ],
)
def test_code_that_waits_calls_one_method_with_its_parameters(spec, tmp_path, head, label, step):
    path = spec(WRITER.replace("HEAD", head).replace("LABEL", label))

    def check(offset):
        roles = {"Writer": lambda node: Writer(node, offset)}
        steps = {step: "write"} | ({} if step == "Save" else {"Save": lambda *_: None})
        return dsmc.check_code(path, roles, steps=steps, runs=3, out=tmp_path)

    assert check(0).calls >= 3
    with pytest.raises(dsmc.CodeMismatch, match="code: Writer emits saved"):
        check(1)


COUNTER = """event counted(n: 1..2)
role App { var n: 0..2 = 0; action count when n < 2 { n += 1; emit counted(n) } }"""


class App:
    def __init__(self, node, step):
        self.node, self.step, self.n = node, step, 0

    async def count(self):
        await asyncio.sleep(0)
        self.n += self.step
        self.node.emit("counted", self.n)


def test_async_methods_run_inside_a_running_event_loop(spec):
    async def main():
        return dsmc.check_code(spec(COUNTER), {"App": lambda node: App(node, 1)}, runs=2)

    assert asyncio.run(main()).calls == 4


def test_a_folder_that_cannot_be_made_loses_neither_mismatch_nor_diagram(spec):
    path = spec(COUNTER)
    with pytest.raises(dsmc.CodeMismatch, match="counted") as caught:
        dsmc.check_code(path, {"App": lambda node: App(node, 2)}, out=path / "diagrams")
    assert "<svg" in caught.value.diagram.read_text(encoding="utf-8")
    caught.value.diagram.unlink()
