"""`check_code`: Python objects, driven through the runs of a spec."""

import enum
import runpy
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import pytest

from dsmc import CodeMismatch, check_code
from tests.support.common import is_many_profile

DATA = Path(__file__).parents[1] / "data/services"
shop = SimpleNamespace(**runpy.run_path(str(DATA / "shop.py")))


def check_shop(bug, **options):
    def build(cls):
        return lambda n: cls(n.disk, n.send, n.emit, lambda _: n.choose("ok"), bug)

    roles = {"Stock": build(shop.Stock), "Payments": build(shop.Payments)}
    roles["Orders"] = lambda n: shop.Orders(n.disk, n.send, n.emit, bug)
    steps = {
        "start": "recover",
        "restart": "recover",
        "create": lambda orders, order: orders.create(order, 100),
        "Charge": lambda payments, order: payments.on_Charge(order, 100),
    }
    options = {"steps": steps, "faults": ["lose", "restart"]} | options
    return check_code(DATA / "saga.dsm", roles, **options)


@pytest.mark.not_in_ci("8")
@pytest.mark.parametrize(
    ("bug", "length"), [("keys_in_memory", 8), ("assume_paid", 5), ("reserve_again", 8)]
)
def test_each_defect_of_the_shop_is_found_with_a_shortest_run(bug, length, tmp_path):
    for seed in range(5 if is_many_profile() else 1):
        with pytest.raises(CodeMismatch) as caught:
            check_shop(bug, seed=seed, out=tmp_path)
        assert caught.value.trace.length == length
        assert f"differs from the spec in step {length}" in caught.value.diagram.read_text()


def test_the_correct_shop_passes():
    assert check_shop("").uncovered == ()


def test_the_code_need_not_record_that_a_saga_begins(spec):
    path = spec("""event placed
    history s: saga<1..1>
    role Shop { var done: bool; action place when not done { done := true; s.begin; emit placed; s.end } }
    guarantee all_or_compensated(s)""")
    roles = {"Shop": lambda node: SimpleNamespace(place=lambda: node.emit("placed"))}
    assert check_code(path, roles).uncovered == ()


def test_runs_have_only_the_given_faults():
    assert check_shop("keys_in_memory", faults=["lose"], runs=10).runs == 10


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"steps": {"craete": "create"}}, "no step `craete`; did you mean `create`"),
        ({"steps": {"start": "boot"}}, "Orders has no method `boot`"),
        ({"state": {"phase": "db"}}, "no variable with code `phase`"),
        ({"faults": ["duplicate"]}, "a test can perform: restart, lose"),
    ],
)
def test_an_adapter_that_does_not_fit_is_rejected(options, error):
    with pytest.raises(ValueError, match=error):
        check_shop("", **options)


LOCK = """spec leases
enum Status { free, taken }
record Lease { holder: Client, token: 0..3 }
message Acquire
message Release
message Queued
message Grant(lease: Lease)
network fifo
role Client[3] {
  var busy: bool = false
  action ask when not busy { busy := true; send Acquire to Server.1 }
  on Queued { skip }
  on Grant(_) { busy := false; send Release to Server.1 }
}
role Server {
  stable token: 0..3 = 0
  volatile status: Status = free
  volatile waiting: seq<Client, 2> = []
  on Acquire from c { if waiting.len < 2 { waiting := waiting + [c]; reply Queued; grant() } }
  on Release { status := free; grant() }
  timeout expire when status == taken { status := free; grant() }
  proc grant() {
    if status == free and waiting != [] {
      token := (token + 1) mod 4
      status := taken
      send Grant(Lease(waiting.first, token)) to waiting.first
      waiting := waiting[1..]
    }
  }
}
faults { restart Server at most 1; duplicate Release at most 1 }
"""
Status = enum.Enum("Status", "FREE TAKEN")


@dataclass
class Lease:
    holder: str
    token: int


class LockServer:
    """An asynchronous server, whose clients the spec plays."""

    def __init__(self, node, bug):
        self.disk = {} if bug == "forgets" else node.disk
        self.send, self.bug, self.status, self.waiting = node.send, bug, Status.FREE, []

    async def on_acquire(self, sender):
        if len(self.waiting) < 2:
            self.waiting.insert(0 if self.bug == "unfair" else 2, sender)
            if self.bug == "reorders":
                self.grant()
            self.send(sender, "Queued")
            self.grant()

    async def on_release(self):
        self.status = Status.FREE
        self.grant()

    expire = on_release

    def grant(self):
        if self.status is Status.FREE and (self.waiting or self.bug == "raises"):
            self.disk["token"] = token = (self.disk.get("token", 0) + 1) % 4
            self.status, holder = Status.TAKEN, self.waiting.pop(0)
            self.send(holder, "Grant", Lease(holder, token))


@pytest.mark.not_in_ci("forgets", "raises", "unfair")
@pytest.mark.parametrize(
    ("bug", "error"),
    [
        ("forgets", "'token': 2"),
        ("unfair", "code: Server.waiting is"),
        ("reorders", "code: Server sends Grant"),
        ("raises", "the code raises IndexError"),
    ],
)
def test_a_lock_server(bug, error, spec, tmp_path):
    def check(bug):
        return check_code(
            spec(LOCK),
            {"Server": lambda node: LockServer(node, bug)},
            state={"Server.status": "status", "Server.waiting": "waiting"},
            faults=["restart", "duplicate"],
            runs=10,
            out=tmp_path,
        )

    assert check("").uncovered == ()
    with pytest.raises(CodeMismatch, match=error):
        check(bug)


def test_a_spec_without_roles(spec, tmp_path):
    text = """var n: 0..2 in 0..2
var seen: map<0..2, bool>
action go { pick m in 0..2; seen[n] := true; n := m }"""

    class Jumper:
        def __init__(self, node):
            self.choose, self.n, self.seen = node.choose, node.variables["n"], {}

        def go(self):
            self.seen[self.n], self.n = True, self.choose("m")

    assert check_code(spec(text), {"spec": Jumper}, state={"n": "n", "seen": "seen"}, runs=5).calls
    with pytest.raises(ValueError, match="nothing was tested"):
        check_code(spec(text), {}, runs=1)
    with pytest.raises(CodeMismatch, match=r"spec\.n is"):
        check_code(spec(text), {"spec": Jumper}, state={"n": lambda _: 0}, out=tmp_path)


@pytest.mark.parametrize(
    "mistake", [lambda node: node.choose("m"), lambda node: node.emit("done", 1, 2)]
)
def test_code_cannot_hide_a_mismatch_by_catching_it(mistake, spec, tmp_path):
    def go(node):
        with suppress(Exception):
            mistake(node)

    text = "event done\nrole A { var b: bool\naction go when not b { b := true } }"
    with pytest.raises(CodeMismatch):
        check_code(spec(text), {"A": lambda node: node}, steps={"go": go}, runs=1, out=tmp_path)


def test_runs_have_the_faults_of_the_spec_by_default(spec, tmp_path):
    text = """
    role Store { stable is_saved: bool = false; action save when not is_saved { is_saved := true } }
    faults { restart Store at most 1 }
    """

    class Store:
        is_saved = False

        def save(self):
            self.is_saved = True

    def check(text, **options):
        roles = {"Store": lambda _: Store()}
        return check_code(
            spec(text), roles, state={"Store.is_saved": "is_saved"}, out=tmp_path, **options
        )

    assert check(text, faults=[]).calls
    with pytest.raises(CodeMismatch):
        check(text)
    with pytest.raises(ValueError, match=r"write `faults=\['restart'\]`"):
        check(text + "faults { omit send Store at most 1 }")
