"""Runs reach the end of a service's work, its second request, and each failure."""

import json
import sqlite3
from collections import Counter
from contextlib import closing

import pytest

from dsmc import CodeMismatch, check_code
from tests.support.drivers import make_class

DATABASE = 'import "std/database.dsm"\n'
COUNTER = "role A { var n: 0..200 = 0\n timeout add when n < 200 { n += 1 } }"
ENDLESS = "role A { var n: 0..1 = 0\n timeout add { n := 1 - n } }"
COUNT = """
def step(r):
    global n
    n = (n + 1) % LIMIT if r["op"] == "action" else 0
    return {"state": {"n": n}}
"""
ANNOUNCE = f"""{DATABASE}use db: Database<1..2, bool> {{ const DISCONNECTS = 1 }}
event placed
role A {{ process {{ db.begin(); db.write(1, true); db.write(2, true); db.commit(); emit placed }} }}"""


@pytest.fixture
def check(spec, tmp_path):
    """Tests the role `A` of a spec and its operations, given its methods."""

    def check(text, methods, **options):
        roles = {"A": make_class(**methods)}
        return check_code(spec(text), roles, compare=["operations"], out=tmp_path, **options)

    return check


def store(db):
    db.begin()
    db.write(1, value=True)
    db.write(2, value=True)
    db.commit()


@pytest.mark.parametrize(("options", "calls", "cut_off"), [([], 1000, 0), (["--depth=60"], 300, 5)])
def test_a_run_finishes_its_work_unless_it_has_a_depth(drive, options, calls, cut_off):
    (report,) = json.loads(drive(COUNTER, "LIMIT = 999" + COUNT, "--json", *options).stdout)
    assert (report["calls"], report["cut_off"]) == (calls, cut_off)


def test_only_a_few_runs_of_an_endless_spec_are_long(drive):
    (report,) = json.loads(drive(ENDLESS, "LIMIT = 2" + COUNT, "--json").stdout)
    assert (report["calls"], report["cut_off"]) == (1000 + 4 * 90, 5)


def test_a_run_that_only_lacks_further_requests_is_not_cut_off(drive):
    result = drive(ENDLESS.replace("timeout", "action"), "LIMIT = 2" + COUNT, "--json")
    assert json.loads(result.stdout)[0]["cut_off"] == 0


def test_the_verdict_says_that_code_was_not_reached(drive):
    text = COUNTER.replace("n += 1", "if n == 100 { n := 101 } else { n += 1 }")
    result = drive(text, "LIMIT = 999" + COUNT, "--depth=9")
    assert result.exit_code == 0
    assert "not covered: 1 part of the spec)" in result.stdout
    assert "more `--runs` may find more" in result.stdout
    assert "cut off with work left: 5 runs" in result.stdout
    assert drive(text, "LIMIT = 999" + COUNT, "--require-coverage").exit_code == 0


def test_each_operation_fails_in_some_run_and_most_runs_have_no_failure(check):
    endings = Counter()

    def process(self):
        db = self.node.stub("db")
        calls = [(db.begin,), (db.write, 1, True), (db.write, 2, True), (db.commit,)]
        for number, (method, *arguments) in enumerate(calls):
            try:
                method(*arguments)
            except ConnectionError:
                endings[number] += 1
                raise
        endings["done"] += 1
        self.node.emit("placed")

    report = check(ANNOUNCE, {"process": process}, runs=21, require_coverage=True)
    assert endings.keys() == {0, 1, 2, 3, "done"}
    assert endings["done"] > report.runs / 2


def test_an_event_before_the_commit_differs_and_is_replayed(check, tmp_path):
    def process(self):
        self.node.emit("placed")
        store(self.node.stub("db"))

    text = ANNOUNCE.replace("DISCONNECTS = 1", "DISCONNECTS = 0")
    for option in ("save", "replay"):
        with pytest.raises(CodeMismatch, match="emits placed"):
            check(text, {"process": process}, **{option: tmp_path / "run.json"})


def test_code_that_is_bound_to_its_thread_is_not_blamed(check):
    def process(self):
        db = self.node.stub("db")
        try:
            connection.execute("select 1")
        except sqlite3.Error:
            db.read(1)
        store(db)
        self.node.emit("placed")

    with closing(sqlite3.connect(":memory:")) as connection:
        assert check(ANNOUNCE, {"process": process}, runs=5).runs == 5


def test_an_exception_in_the_first_call_alone_is_reported(check):
    errors = [KeyError("cold cache")]

    def process(self):
        if errors:
            raise errors.pop()
        store(self.node.stub("db"))
        self.node.emit("placed")

    with pytest.raises(CodeMismatch, match="cold cache"):
        check(ANNOUNCE, {"process": process})


def test_the_last_repetition_of_an_operation_fails_in_some_run(check):
    text = ANNOUNCE.partition("role A")[0] + "role A { process { for _ in 1..40 { db.read(1) } } }"
    reads = []

    def process(self):
        reads.append(0)
        for _ in range(40):
            self.node.stub("db").read(1)
            reads[-1] += 1

    check(text, {"process": process}, runs=21)
    assert {0, 39, 40} <= set(reads)


def test_most_requests_are_valid_and_some_read_what_others_wrote(check):
    text = f"""{DATABASE}type Cents = 0..1_000_000_000
record Deposit {{ payer: 1..4, payee: 1..4, cents: Cents }}
message Request(d: Deposit)
use db: Database<1..4, Cents>
role Client[2] {{ process {{ pick d in Deposit; send Request(d) to A }} }}
role A {{ on Request(d) {{
  if d.payer != 2 or d.cents == 0 or d.cents > 5_000_000 {{ return }}
  let before = db.read(d.payee)
  db.write(d.payee, d.cents + (if before == none then 0 else before?))
}} }}"""
    seen = Counter()

    def on_request(self, d):
        if d["payer"] != 2 or not 0 < d["cents"] <= 5_000_000:
            seen["invalid"] += 1
            return
        db = self.node.stub("db")
        before = db.read(d["payee"])
        seen["second" if before else "first"] += 1
        db.write(d["payee"], d["cents"] + (before or 0))

    check(text, {"on_request": on_request}, min_runs=200)
    assert seen["invalid"] < seen.total() / 2
    assert seen["second"] >= 5


def test_a_request_is_repeated_with_one_field_counted_up(check):
    text = """record Order { id: 1..30, item: 1..30 }
role A { var n: 0..3 = 0
  action place(order in Order) when n < 3 { n += 1 } }"""
    runs = []

    def place(self, order):
        self.data[len(self.data)] = order["id"], order["item"]
        if len(self.data) == 3:
            runs.append(list(self.data.values()))

    check(text, {"place": place}, runs=20)
    assert any(rest == [(id + 1, item), (id + 2, item)] for (id, item), *rest in runs)


def test_a_run_inherits_the_branches_of_a_thread(check):
    stages = "".join(f"either {{ db.write(1, {n}) }} or {{ stop }}\n" for n in range(8))
    text = f"{DATABASE}use db: Database<1..1, 0..7>\nrole A {{ process {{ {stages} }} }}"
    ends = []

    def process(self):
        for n in range(8):
            if self.node.choose():
                return
            self.node.stub("db").write(1, n)
        ends.append(n)

    report = check(text, {"process": process}, min_runs=100)
    assert len(ends) > report.runs / 10  # by chance, one of 256


@pytest.mark.parametrize("cap", ["min(2500, fee)", "if fee > 2500 then 2500 else fee"])
@pytest.mark.parametrize("seed", range(3))
def test_a_cap_does_not_hide_the_boundary_of_a_division(check, cap, seed):
    text = f"""type Amount = 0..1_000_000_000_000
event charged(fee: Amount)
role A {{
  var fee: Amount = 0
  var phase: 0..2 = 0
  action sell(amount in 1..1_000_000_000_000) when phase == 0 {{
    phase := 1; fee := (amount * 35 + 9999) div 10000
  }}
  action charge when phase == 1 {{ phase := 2; emit charged({cap}) }}
}}"""
    methods = {
        "sell": lambda self, amount: self.data.update(fee=amount * 35 // 10000 + 1),
        "charge": lambda self: self.node.emit("charged", min(2500, self.data["fee"])),
    }
    with pytest.raises(CodeMismatch, match="charged"):
        check(text, methods, seed=seed)


CALL_LOOP = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool> %s
role Client { process { loop { api.call_and_wait(Server, true) } } }
role Server { on api.serve(_, _) { return true } }"""
FAILS_AT_CALL = """
def step(r):
    global calls
    calls = 0 if r["op"] == "create" else calls + 1
    return {"result": calls < %d} if calls else None
"""


@pytest.mark.not_in_ci("17")
@pytest.mark.parametrize(("settings", "call"), [("", 17), ("{ const ENDLESS = false }", 3)])
def test_a_loop_of_calls_is_not_limited_and_replays_either_numbering(
    drive, tmp_path, settings, call
):
    saved = tmp_path / "mismatch.json"
    code = FAILS_AT_CALL % call
    assert drive(CALL_LOOP % settings, code, "--role", "Server", "--save", saved).exit_code == 1
    assert drive(CALL_LOOP % "", code, "--role", "Server", "--replay", saved).exit_code == 1
