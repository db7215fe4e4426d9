"""Logs of many orders: checking each id alone, values from the line, late starts and assumptions."""

import functools
import json
from collections import Counter
from contextlib import nullcontext
from pathlib import Path

import pytest

import dsmc
from dsmc.log.api import LogChecker
from dsmc.log.ids import finding
from dsmc.log.ids.resizing import list_id_types
from dsmc.log.ids.scripting import Scripter
from dsmc.log.ids.sharing import Sharing, SharingError
from dsmc.log.ids.splitting import COMMON
from dsmc.log.whole import SystemChecker
from tests.support.generator import load_text
from tests.support.id_trials import run_trial
from tests.support.raft_groups import Cluster

SHOP = """spec shop
symbols Order[1]
type Amount = 0..50000
event up
event ordered(o: Order, a: Amount)
event charged(o: Order, a: Amount)
event shipped(o: Order)
message Charge(o: Order, a: Amount)
message Paid(o: Order)
role Shop {
  stable stage: map<Order, 0..2>
  action order(o in Order, a in Amount) when stage[o] == 0 {
    stage[o] := 1; emit ordered(o, a); send Charge(o, a) to Bank.1 }
  on Paid(o) when stage[o] == 1 { stage[o] := 2; emit shipped(o) }
}
role Bank {
  stable paid: set<Order>
  on Charge(o, a) { paid += o; emit charged(o, a); reply Paid(o) }
}
"""
STARTS = SHOP.replace("role Shop {", "role Shop { start { emit up }")
#: A crash may fall between the line and the write, and then the retry is charged again.
RESTARTS = (
    SHOP.replace("Bank {", "Bank { on restart { emit up }").replace(
        "paid += o; emit charged(o, a);", "if o not in paid { emit charged(o, a); paid += o };"
    )
    + "faults { restart Bank; duplicate at most 1 }"
)


@functools.cache
def compile_spec(text, complete=False):
    return LogChecker(load_text(text), complete=complete, partial=not complete)


@pytest.fixture
def check(tmp_path):
    def run(text, lines, skew=None, complete=False):
        """Each line is a node, an event, an id and an amount. The lines are a second apart."""
        records = (
            dict(zip(("node", "event", "o", "a"), line.split(), strict=False), time=time)
            for time, line in enumerate(lines.split(","))
        )
        (tmp_path / "log").write_text("\n".join(map(json.dumps, records)))
        return compile_spec(text, complete).check([tmp_path / "log"], None, skew)

    return run


def orders(*ids):
    return ",".join(
        f"Shop ordered {id} {7 * id}, Bank charged {id} {7 * id}, Shop shipped {id}" for id in ids
    )


def count(report):
    ids = report.ids
    return ids.conforming, ids.diverging, ids.unfinished, ids.skipped, ids.undecided


@pytest.mark.parametrize(
    "text",
    [
        SHOP,
        SHOP.replace("Order[1]", "Order[5000]"),
        SHOP.replace("symbols Order[1]", "type Order = 1..2"),
        SHOP.replace("symbols Order[1]", "").replace("Order", "1..2"),
        SHOP.replace("symbols Order[1]", "role Order[2] {}"),
    ],
    ids=["symbols", "too many to compile", "named range", "range", "role"],
)
def test_any_number_of_ids_is_counted_and_the_first_divergence_is_drawn(check, text):
    good = orders(*range(1, 31))
    report = check(text, f"{good}, Shop ordered 31 5")
    assert (report.verdict, count(report)) == ("conforms", (30, 0, 1, 0, 0))
    assert report.states < 20  # the amounts differ, but the orders repeat one run
    report = check(
        text, good.replace("charged 20 140", "charged 20 14").replace("d 9 63, S", "d 9 6, S")
    )
    assert (report.verdict, count(report)) == ("diverges", (28, 2, 0, 0, 0))
    assert (report.unexplained[0].line, *report.ids.names.values()) == (26, "9")
    assert ">line 26<" in report.trace.render("svg")
    assert report.as_data()["ids"]["diverging"] == 2


def test_a_lost_order_is_named_and_fails_complete_logs(check):
    lines = f"{orders(1)}, Shop ordered 2 5, {orders(3)}"
    report = check(SHOP, lines)
    assert report.conforms
    assert "unfinished: 2 (last at " in str(report)
    assert report.as_data()["ids"]["last_lines"]["2"].endswith("log:4")
    report = check(SHOP, lines, complete=True)
    assert (report.verdict, report.unexplained[0].line) == ("diverges", 4)
    assert "Bank has yet to emit charged(Order.1, 5)" in str(report)
    assert check(SHOP + "faults { lose }", lines, complete=True).verdict == "unknown"
    report = check(RESTARTS, f"{lines}, Bank up", complete=True)
    assert report.reason == "2 never finishes, unless a fault lost it"


@pytest.mark.parametrize("ids", ["symbols Order[4]", "type Order = 1..4"])
def test_a_lost_order_fails_complete_logs_whose_ids_are_checked_together(check, ids):
    text = SHOP.replace("symbols Order[1]", ids).replace("0..50000", "0..21")
    text = text.replace("paid += o;", "paid := {o};")
    lines = f"{orders(1)}, Shop ordered 2 5, {orders(3)}"
    report = check(text, orders(1, 2), complete=True)
    assert (report.verdict, report.ids, report.assumptions) == ("conforms", None, ())
    report = check(text, lines, skew=0, complete=True)
    assert (report.verdict, report.unexplained[0].line) == ("diverges", 4)
    assert "Bank has yet to emit charged(" in str(report)
    report = check(text + "faults { lose }", lines, complete=True)
    assert report.reason.endswith("2 never finishes, unless a fault lost it")


def test_endless_unlogged_work_hides_no_lost_order(check):
    text = SHOP.replace("paid += o;", "paid := {o};")
    text = text.replace("on Charge", "var odd: bool\ntimeout tick { odd := not odd }\non Charge")
    report = check(text, "Shop ordered 1 5", complete=True)
    assert "Bank has yet to emit charged(" in str(report)
    assert not report.passes


@pytest.mark.parametrize("write", ["paid += o;", "paid := {o};"], ids=["alone", "together"])
def test_the_order_of_the_last_line_must_finish_too(check, write):
    text = SHOP.replace("Order[1]", "Order[2]").replace("paid += o;", write)
    report = check(text, f"{orders(1)}, Shop ordered 2 5", complete=True)
    assert report.verdict == "diverges"


def test_complete_logs_need_no_optional_action(check):
    refund = "action refund(o in paid) { paid -= o; emit charged(o, 0) }"
    assert check(
        SHOP.replace("on Charge", f"{refund}\non Charge"), orders(1), complete=True
    ).conforms


def test_an_optional_action_that_stays_enabled_hides_no_lost_order(check):
    look = "action look(o in Order) { emit charged(o, 0) }"
    text = SHOP.replace("on Paid", f"{look}\non Paid")
    assert check(text, f"Shop ordered 1 5, {orders(2)}", complete=True).verdict == "diverges"


def test_skew_without_times_is_reported(tmp_path):
    line = {"node": "Shop", "event": "ordered", "o": 1, "a": 1, "timestamp": 5}
    (tmp_path / "log").write_text(json.dumps(line))
    report = compile_spec(SHOP).check([tmp_path / "log"], None, 1)
    assert "clocks: ignored, because" in str(report)
    assert "--skew does not order its events without a time" in str(report)


def test_resent_and_dropped_spans_do_not_diverge(tmp_path):
    def judge(*batches, signal=("resourceSpans", "scopeSpans", "spans")):
        resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "C"}}]}
        paths = [tmp_path / f"log.{number}" for number in range(len(batches))]
        for path, items in zip(paths, batches, strict=True):
            scopes = {"resource": resource, signal[1]: [{signal[2]: items}]}
            path.write_text(json.dumps({signal[0]: [scopes]}))
        return compile_spec(COUNTER, True).check(paths).verdict

    def span(n, **more):
        pairs = [{"key": "o", "value": {"intValue": n}}]
        return {"name": "at", "timeUnixNano": n, "spanId": f"0{n}", "attributes": pairs} | more

    logs = "resourceLogs", "scopeLogs", "logRecords"
    assert judge([span(1), span(2)], [span(1), span(2), span(3), span(3)]) == "conforms"
    assert judge([span(1)], [span(1, spanId="99")]) == "diverges"
    assert judge([span(1)], [span(1), span(2)], signal=logs) == "conforms"
    assert judge([span(1), span(1)], signal=logs) == "diverges"
    assert judge([span(1), span(3)]) == "diverges"
    assert judge([span(1), span(3), span(4, name="x", droppedEventsCount=1)]) == "unknown"
    assert judge([span(1), span(2, attributes=[], droppedAttributesCount=1)]) == "conforms"


OUTBOX = """spec outbox
import "std/database.dsm"
import "std/queue.dsm"
type Order = 1..2
enum Row { unsent(o: Order), shipment(o: Order) }
use db: Database<Row, bool>
use jobs: Queue<Worker, Order>
event up
event ordered(o: Order)
event shipped(o: Order)
event repeated(o: Order)
role Shop {
  stable seen: set<Order>
  action place(o in Order) when o not in seen { seen += o; emit ordered(o); jobs.publish(o) }
}
role Worker[2] {
  on restart { emit up }
  on jobs.deliver(o) {
    if db.insert_if_absent(shipment(o), true) { emit shipped(o) } else { emit repeated(o) }
  }
}
faults { restart Worker at most 1 }
"""


def shipments(*ids):
    return ",".join(f"Shop ordered {id}, Worker.{id % 2 + 1} shipped {id}" for id in ids)


def test_ids_in_a_queue_and_a_database_are_checked_alone(check):
    many = shipments(*range(1, 21))
    assert count(check(OUTBOX, many, 0, True)) == (20, 0, 0, 0, 0)
    assert count(check(OUTBOX, f"{many}, Worker.1 shipped 7", 0, True)) == (19, 1, 0, 0, 0)
    lost = check(OUTBOX, f"Shop ordered 30, {many}", 0, True)
    assert (lost.conforms, *lost.ids.last_lines) == (False, "30")
    # The queue's one timeout explains one repetition, and the restart another.
    twice = f"{shipments(1)}, Worker.1 repeated 1, {shipments(3)}, Worker.1 repeated 3"
    assert check(OUTBOX, f"{twice}, Worker.2 up", 0, True).conforms
    assert not check(OUTBOX, f"{twice}, {shipments(2, 5)}, Worker.1 repeated 5", 0, True).conforms


def test_ids_in_a_store_are_checked_alone_unless_it_connects_its_keys(check):
    text = OUTBOX.replace("database.dsm", "store.dsm").replace("Database<", "Store<")
    text = text.replace("insert_if_absent", "put_if_absent")
    many = shipments(*range(1, 21))
    assert count(check(text, many, 0, True)) == (20, 0, 0, 0, 0)
    assert count(check(text, f"{many}, Worker.1 shipped 7", 0, True)) == (19, 1, 0, 0, 0)

    twice = f"{shipments(1)}, Worker.1 shipped 1"
    expiring = text.replace("(o), true)", "(o), true, db.with_ttl)")
    assert check(expiring, twice, 0, True).conforms
    versioned = text.replace("<Row, bool>", "<Row, bool> { const VERSIONS = 4 }")
    assert not check(versioned, twice, 0, True).conforms


THREADS = """spec threads
symbols Order[2]
event began(o: Order)
event ended(o: Order)
role A { stable seen: set<Order>
  timeout[1] work(o in Order) when o not in seen { seen += o; emit began(o); seen -= o; emit ended(o) } }
"""


def test_a_thread_works_for_one_id_at_a_time(check):
    overlapping = "A began a, A began b, A ended a, A ended b"
    assert count(check(THREADS, "A began a, A ended a, A began b, A ended b")) == (2, 0, 0, 0, 0)
    assert check(THREADS, overlapping).verdict == "diverges"
    assert count(check(THREADS.replace("[1]", "[2]"), overlapping)) == (2, 0, 0, 0, 0)
    handlers = SHOP.replace("role Bank", "role Bank[2]").replace("on Charge", "on[2] Charge")
    assert count(check(handlers, orders(1, 2, 3).replace("Bank", "Bank.1"))) == (3, 0, 0, 0, 0)


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("jobs.publish_ordered(0, o)", "they share the order of `jobs`"),
        ("db.claim(true)", "they share the other rows of `db`"),
        ("db.begin(serializable); db.commit()", "they share the predicate locks of `db`"),
        ("db.begin(); either { db.commit() } or { skip }", "may end within a transaction"),
        ("db.read(unsent(o)); pick p in Order; db.delete(unsent(p))", "takes a second id"),
        ("require jobs.items().len < 2", "they share the waiting items of `jobs`"),
        ("db.begin(); db.insert(unsent(o), true); either { db.commit() } or { throw }", None),
    ],
)
def test_what_ids_share_through_components(code, reason):
    job = load_text(OUTBOX.replace("jobs.publish(o)", code))
    of = next(list_id_types(job))
    lowered = finding._lower_footprints(job, of, complete=False)
    sharing = Sharing(lowered.system, lowered.id_type)
    with pytest.raises(SharingError, match=reason) if reason else nullcontext():
        sharing.prove_independence()


JOBS = """spec jobs
event queued
event ran(o: Job)
message Run
role Job[1] { start { emit queued; send Run to Worker.1 } }
role Worker { on Run from j { emit ran(j) } }
"""


def test_each_node_of_a_role_may_be_an_id(check):
    lines = ",".join(f"job-{n} queued, Worker ran job-{n}" for n in range(40))
    assert count(check(JOBS, lines)) == (40, 0, 0, 0, 0)
    report = check(JOBS, f"{lines}, Worker ran job-7")
    assert (report.verdict, report.ids.names) == ("diverges", {"Job": "job-7"})


@pytest.mark.parametrize(
    ("old", "new", "shared"),
    [
        ("stage[o] := 2;", "stage[o] := 2; busy := false;", "they share `Shop.busy`"),
        ("stage[o] == 0", "forall p in Order: stage[p] != 1", "they share `Shop.stage` (line 12)"),
        ("paid += o;", "paid := {o};", "they share `Bank.paid`"),
        ("paid += o;", "require paid.len < 2; paid += o;", "they share `Bank.paid` (line 18)"),
        ("paid += o;", "require Order.len > 1; paid += o;", "line 18 uses all of them at once"),
        ("paid += o;", "require o != Order.1; paid += o;", "line 18 does not treat each id alone"),
        ("emit shipped(o)", "emit shipped(o); emit up", "emits `up` without an id"),
        ("event up", "event up; network fifo", "they share FIFO queues"),
    ],
)
def test_ids_that_share_state_are_checked_together(check, old, new, shared):
    text = SHOP.replace("Order[1]", "Order[2]").replace(old, new)
    text = text.replace("role Shop {", "role Shop { var busy: bool;")
    report = check(text, "Shop ordered a 1, Shop ordered b 2")
    assert (report.ids, report.conforms) == (None, "forall" not in new)
    assert shared in report.sharing
    with pytest.raises(dsmc.SpecError) as error:
        check(text, orders(1, 2, 3))
    assert shared in str(error.value)


def test_integers_that_are_computed_with_name_their_variable(check):
    text = SHOP.replace("symbols Order[1]", "type Order = 1..3; var fresh: 1..4 = 1")
    text = text.replace("== 0 {", "== 0 and o == fresh { fresh += 1;")
    assert "they share `fresh`" in check(text, orders(1, 2)).sharing


TWICE = "Shop ordered {0} 1, Bank charged {0} 1, Bank charged {0} 1"
PADDING = orders(*range(10, 80))


@pytest.mark.parametrize(
    ("text", "lines", "verdict", "words"),
    [
        (
            SHOP + "faults { duplicate at most 2 }",
            ",".join(map(TWICE.format, "ab")),
            "conforms",
            "assumed: 2 duplicates",
        ),
        (
            SHOP + "faults { duplicate at most 2 }",
            ",".join(map(TWICE.format, "abc")),
            "diverges",
            "log:219",
        ),
        (
            SHOP + "faults { duplicate at most 8 }",
            ",".join(map(TWICE.format, "abcdefghi")),
            "unknown",
            "more faults than the spec allows",
        ),
        (
            RESTARTS,
            "Shop ordered a 1, Bank charged a 1, Bank up, Bank charged a 1",
            "conforms",
            "assumed: 1 crash of Bank within a step",
        ),
        # One crash interrupts one step, and that is the last one before it.
        (
            RESTARTS,
            "Shop ordered a 1, Shop ordered b 1, Bank charged a 1, Bank charged b 1, Bank up,"
            "Bank charged a 1",
            "diverges",
            "log:216",
        ),
        # Each order fits alone, but the two logs order them in a cycle.
        (
            SHOP,
            "Shop ordered a 1, Shop shipped a, Shop ordered b 1, Bank charged b 1, Bank charged a 1",
            "diverges",
            "log:212",
        ),
        # The bank went on logging, so its log does not just end early.
        (SHOP, f"Shop ordered a 1, Shop shipped a, {orders(1)}", "diverges", "log:212"),
        (SHOP, "Shop ordered a 1, Shop shipped a", "unknown", "log of Bank ends at"),
    ],
    ids=lambda value: value[-30:],
)
def test_ids_must_also_conform_together(check, text, lines, verdict, words):
    report = check(text, f"{PADDING}, {lines}")
    assert report.verdict == verdict, report
    assert words in str(report)


def test_the_times_of_every_id_count(check):
    late = "Bank charged b 1, Shop ordered c 1, Shop ordered d 1, Shop ordered b 1, Shop shipped b"
    assert check(SHOP, f"{orders(1, 2)}, {late}", skew=3).conforms
    assert "clocks differ" in check(SHOP, f"{orders(1, 2)}, {late}", skew=2).reason


@pytest.mark.parametrize(
    ("guard", "amount", "verdict"),
    [
        ("a > 700", 701, "conforms"),
        ("a > 700", 700, "diverges"),
        ("a mod 100 == 77", 177, "conforms"),
    ],
)
def test_a_value_that_no_line_has_is_still_tried(check, guard, amount, verdict):
    text = SHOP.replace("Amount) when", f"Amount) when {guard} and").replace("50000", "1000")
    assert check(text, f"Shop ordered x {amount}").verdict == verdict
    hidden = text.replace("ordered(o, a)", "ordered(o, 0)")
    assert check(hidden, "Shop ordered x 0").conforms


@pytest.mark.parametrize(
    ("text", "lines", "verdict", "skipped"),
    [
        (SHOP, f"Bank charged a 5, Shop shipped b, Shop shipped a, {orders(1, 2)}", "conforms", 2),
        (STARTS, f"{orders(1)}, Shop shipped a, {orders(2)}", "conforms", 1),
        (STARTS, f"Shop up, Shop shipped a, {orders(1, 2)}", "diverges", 0),
        (SHOP, f"{orders(1, 2, 3)}, Shop shipped a, {orders(4)}", "diverges", 0),
        (SHOP, f"Shop shipped a, Shop shipped a, {orders(1, 2)}", "diverges", 0),
        (SHOP, "Bank charged a 5, Shop shipped a", "unknown", 1),
    ],
    ids=lambda value: str(value)[:30],
)
def test_ids_that_began_before_the_logs_are_skipped(check, text, lines, verdict, skipped):
    report = check(text, lines, skew=0)
    assert (report.verdict, report.ids.skipped) == (verdict, skipped), report
    assert check(text, lines, skew=0, complete=True).verdict == "diverges"


AUDITED = SHOP + "event audited\nrole Auditor { action audit { emit audited } }"
FORGETS = SHOP.replace("stable", "volatile") + "faults { restart Shop }"
LATE = f"Shop shipped z, {orders(1, 2, 3)}"
CHARGED = f"Bank charged a 5, Shop shipped a, {orders(4)}"


@pytest.mark.parametrize(
    ("text", "lines", "verdict"),
    [
        (SHOP, f"{LATE}, {CHARGED}", "unknown"),
        (
            SHOP,
            f"Shop shipped z, Shop ordered y 1, Bank charged y 1, {orders(1, 2)}, {CHARGED}, Shop shipped y",
            "unknown",
        ),
        (FORGETS, f"Shop ordered a 1, Bank charged a 2, {orders(1, 2)}", "unknown"),
        (STARTS.replace("Bank {", "Bank { start { emit up }"), f"Shop up, {CHARGED}", "diverges"),
    ],
    ids=["later", "after a slow id", "has its first line", "start is shown"],
)
def test_a_late_start_does_not_excuse_an_id_that_began_in_the_logs(check, text, lines, verdict):
    report = check(text, lines, skew=0)
    assert (report.verdict, *report.ids.names.values()) == (verdict, "a"), report


def test_a_log_that_begins_much_later_excuses_only_its_own_lines(tmp_path):
    def judge(first):
        lines = f"{first}, {orders(1, 2, 3)}, {CHARGED}, Auditor audited".split(",")
        for node in ("Shop", "Bank", "Auditor"):
            records = (
                dict(zip(("node", "event", "o", "a"), line.split(), strict=False), time=time)
                for time, line in enumerate(lines)
                if node in line
            )
            (tmp_path / node).write_text("\n".join(map(json.dumps, records)))
        return compile_spec(AUDITED).check(sorted(tmp_path.iterdir()), None, 0).verdict

    assert (judge("Shop shipped z"), judge(orders(9))) == ("unknown", "diverges")


def test_complete_logs_blame_the_node_that_lacks_its_start_line(check):
    text = STARTS.replace("Bank {", "Bank { start { emit up }")
    (line,) = check(text, f"Bank up, {orders(1)}", complete=True).unexplained
    assert (line.node, line.line) == ("Shop", 2)


def test_a_lost_retry_leaves_an_id_finished(check):
    text = SHOP.replace(
        "on Paid",
        "action retry(o in Order) when stage[o] == 1 { emit retried(o); "
        "send Charge(o, 0) to Bank.1 }\n on Paid",
    )
    text += "event retried(o: Order)\n"
    lines = "Shop ordered a 1, Shop retried a, Bank charged a 1, Shop shipped a"
    assert count(check(text + "faults { lose }", lines))[:3] == (1, 0, 0)
    assert count(check(text, lines))[:3] == (0, 0, 1)


@pytest.mark.parametrize(
    ("last", "verdict"),
    [
        ("ordered 30 9", "unknown"),
        ("ordered 30 9\n", "diverges"),
        ("shipped 1", "unknown"),
        ("shipped 2", "diverges"),
    ],
)
def test_a_last_number_may_lack_digits(tmp_path, last, verdict):
    text = SHOP.replace("Amount) when", "Amount) when a > 700 and")
    text = text.replace("symbols Order[1]", "type Order = 1..2")
    lines = "".join(
        f"Shop ordered {n} 800\nBank charged {n} 800\nShop shipped {n}\n" for n in (1, 2, 12)
    )
    (tmp_path / "log").write_text(lines.replace("shipped 12\n", last))
    (tmp_path / "r.toml").write_text(
        "line = '(?P<node>\\w+) '\n[events]\nshipped = 'shipped (?P<o>\\d+)'\n"
        + "".join(f"{e} = '{e} (?P<o>\\d+) (?P<a>\\d+)'\n" for e in ("ordered", "charged"))
    )
    assert compile_spec(text).check([tmp_path / "log"], tmp_path / "r.toml").verdict == verdict


@pytest.mark.parametrize(
    "text",
    [RESTARTS, RESTARTS.replace("[1]", "[3]").replace("50000", "14") + "\nnetwork fifo"],
    ids=["by id", "together"],
)
def test_a_kill_may_lose_the_last_batch_of_spans(tmp_path, text):
    def judge(lines, complete=False):
        def write(time, node, event, *values):
            pairs = [
                {"key": k, "value": {"stringValue": v}} for k, v in zip("oa", values, strict=False)
            ]
            span = {
                "name": event,
                "startTimeUnixNano": f"17410647{time:02}000000000",
                "attributes": pairs,
            }
            resource = {"attributes": [{"key": "service.name", "value": {"stringValue": node}}]}
            return json.dumps(
                {"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": [span]}]}]}
            )

        spans = (write(time, *line.split()) for time, line in enumerate(lines.split(",")))
        (tmp_path / "log").write_text("\n".join(spans))
        return compile_spec(text, complete).check([tmp_path / "log"], None, 0)

    unpaid = "Shop ordered a 5, Shop shipped a"
    report = judge(f"{orders(1)}, {unpaid}, Bank up, {orders(2)}")
    assert report.conforms, report
    assert report.assumptions[-1].startswith("1 × `charged` lost in the last batch")
    assert not judge(f"{orders(1)}, {unpaid}, Bank up, {orders(2)}", complete=True).conforms
    assert not judge(f"{orders(1)}, {unpaid}, {orders(2)}, Bank up").conforms
    assert not judge(f"{orders(1)}, Bank up, {unpaid}, {orders(2)}").conforms


def test_the_whole_system_may_start_late_although_a_first_line_fits(check):
    text = SHOP.replace("Order[1]", "Order[2]") + "network fifo"
    assert (
        "may start late" in check(text, "Bank charged a 1, Shop ordered b 1, Shop shipped a").reason
    )


COUNTER = "spec c\nevent at(o: 0..9)\nrole C { var n: 0..9\n action go when n < 9 { n += 1; emit at(n) } }"


def test_a_late_start_without_ids_is_unknown(check):
    assert "may start late" in check(COUNTER, "C at 4, C at 5").reason
    assert check(COUNTER, "C at 4, C at 6").verdict == "diverges"
    assert check(COUNTER, "C at 4, C at 5", complete=True).verdict == "diverges"


def test_conforms_says_what_it_assumed_unless_the_logs_are_complete(check):
    text = RESTARTS.replace("on restart { emit up }", "").replace(
        "emit charged(o, a); paid += o", "paid += o; emit charged(o, a)"
    )
    unpaid = "Shop ordered a 1, Shop shipped a"
    assert check(text, unpaid).assumptions[-2:] == (
        "1 crash of Bank within a step, which no line shows",
        "Bank has no log, and emitted nothing",
    )
    assert check(text, orders(1, 2)).assumptions == ()
    assert check(text, unpaid, complete=True).verdict == "diverges"


def test_only_properties_of_each_id_are_checked(check):
    text = SHOP + (
        "invariant never_shipped { forall o in Order: Shop.1.stage[o] < 2 }\n"
        "invariant one_waits { exists o in Order: Shop.1.stage[o] < 2 }"
    )
    (violation,) = check(text, f"Shop ordered a 1, {orders(1)}").violations
    assert (violation.name, violation.place[-5:]) == ("never_shipped", "log:4")


#: The night concerns every order, also those that have no further line.
NIGHTS = """symbols Order[1]
event opened(o: Order)
event night
role Shop {
  stable open: set<Order>
  volatile age: map<Order, 0..2>
  stable is_late: bool
  action accept(o in Order) when o not in open { open += o; age[o] := 1; emit opened(o) }
  %s
}
%s
"""


@pytest.mark.parametrize(
    ("handler", "rest", "name"),
    [
        (
            "action sleep { is_late := true; emit night }",
            "invariant p { forall o in Order: Shop.is_late implies o not in Shop.open }",
            "p",
        ),
        (
            "on restart { emit night }",
            "faults { restart Shop }\n"
            "transition p { forall o in Order: Shop.age[o] >= old(Shop.age[o]) }",
            "p",
        ),
        ("action sleep { for o in open { assert age[o] == 0 }; emit night }", "", "assert_line_9"),
    ],
    ids=["shared variable", "crash", "assertion"],
)
def test_a_common_step_after_the_last_line_of_an_id_is_judged(check, handler, rest, name):
    report = check(NIGHTS % (handler, rest), "Shop opened a, Shop opened b, Shop night")
    (violation,) = report.violations
    assert (violation.name, violation.ids) == (name, ("a", "b"))


def test_a_common_step_must_be_possible_for_an_id_without_further_lines(check):
    text = NIGHTS % ("action sleep { for o in open { age[o] += 1 }; emit night }", "")
    assert check(text, "Shop opened a, Shop opened b, Shop night").conforms
    assert check(text, "Shop opened a, Shop opened b, Shop night, Shop night").verdict == "diverges"


def test_a_common_step_may_leave_an_id_without_further_lines_as_it_is(check):
    text = NIGHTS % (
        "action sleep { for o in open { either { age[o] += 1 } or { skip } }; emit night }",
        "invariant p { forall o in Order: Shop.age[o] < 2 }",
    )
    opened = [f"Shop opened o{number}" for number in range(30)]
    report = check(text, ", ".join([*opened, "Shop night", "Shop night"]))
    assert report.conforms
    assert not report.violations
    assert not report.unchecked


def test_a_violation_that_needs_the_step_of_another_id_is_not_passed_over(check):
    text = NIGHTS.replace("event night", "event hurried(o: Order)") % (
        "action sleep { is_late := true }\n"
        "action hurry(o in Order) when is_late { emit hurried(o) }",
        "invariant p { forall o in Order: Shop.is_late implies o not in Shop.open }",
    )
    report = check(text, "Shop opened a, Shop hurried b")
    assert [violation.name for violation in report.violations] == ["p"]


def test_verdicts_by_id_agree_with_the_whole_system(tmp_path):
    counts = sum((run_trial(seed, tmp_path) for seed in range(12)), Counter())
    assert min(counts[verdict, verdict] for verdict in ("conforms", "diverges", "unknown")) > 0


def test_verdicts_through_a_queue_agree_with_the_whole_system(tmp_path):
    counts = sum((run_trial(seed, tmp_path, "queue") for seed in range(3)), Counter())
    assert counts["conforms", "conforms"] > 0


GROUPS = (Path(__file__).parents[1] / "data/logs/raft_groups.dsm").read_text()
RESTART = "on restart { emit up }"
LOOP = "on restart { for g in Group { emit restarted(g, term[g]) } }"
LOADS = """volatile loaded: set<Group>
  start { for g in Group { loaded += g } }
  action load(g in Group) when g not in loaded { loaded += g; emit restarted(g, term[g]) }"""


@pytest.mark.not_in_ci("together")
@pytest.mark.parametrize("restart", [LOOP, LOADS], ids=["together", "unlogged crashes"])
def test_long_lived_ids_guide_the_search(tmp_path, restart):
    def judge(lines):
        (tmp_path / "log").write_text("\n".join(map(json.dumps, lines)))
        return compile_spec(GROUPS.replace(RESTART, restart), restart == LOOP).check(
            [tmp_path / "log"], None, 0.1, 5000
        )

    lines = [line for line in Cluster(seed=2, groups=3, seconds=8).lines if line["event"] != "up"]
    report = judge(lines)
    assert report.conforms, report
    assert (report.ids is None) == (restart == LOOP)
    if restart == LOOP:
        assert report.states < 2 * report.steps
        won = next(line for line in lines if line["event"] == "won")
        assert judge([*lines, won | {"time": 9}]).verdict == "diverges"


def test_a_late_file_may_lack_the_line_that_names_its_node(tmp_path):
    text = """spec peers
event up
event met(o: R)
role R[2] { start { emit up }
  action meet(p in others) { emit met(p) } }"""
    (tmp_path / "r.toml").write_text("[events]\nup = 'I am (?P<node>.+)'\nmet = 'met (?P<o>.+)'")
    (tmp_path / "a.log").write_text("I am oslo\nmet lima\n")
    (tmp_path / "b.log").write_text("met oslo\n")
    report = compile_spec(text).check(sorted(tmp_path.glob("*.log")), tmp_path / "r.toml")
    assert "may start late" in report.reason


def test_a_run_that_needs_unmerged_copies_leaves_its_id_undecided(check, monkeypatch):
    """The run of the system that keeps copies apart must not be read with the merged one."""
    decide = SystemChecker.decide

    def decide_unmerged(self, *args, **options):
        return decide(self, *args, **options)._replace(unmerged=self)

    monkeypatch.setattr(
        Scripter, "find", lambda self, id: self._find_common() if id == COMMON else None
    )
    monkeypatch.setattr(SystemChecker, "decide", decide_unmerged)
    monkeypatch.setattr(SystemChecker, "find_run", lambda *_: None)
    report = check(SHOP, orders(1, 2), complete=True)
    assert report.verdict == "unknown"
    assert "give `duplicate` a budget" in report.reason
