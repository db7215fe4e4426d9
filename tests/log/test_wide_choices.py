"""A choice of a variant with wide fields gives the verdicts of one choice for each field."""

import json

import pytest

import dsmc
from dsmc.log import whole

TYPES = """record Bill { cents: Cents, urgent: bool }
record Letter { bill: Bill, tip: option<Cents> }
enum Command { wait, charge(cents: Cents, urgent: bool) }
event paid(amount: 0..4000000000, urgent: bool)
"""
#: The beginnings of an action that bind `c` and `u`.
HEADS = {
    "fields": "{ pick c in Cents; pick u in bool",
    "record": "{ pick b in Bill; let c = b.cents; let u = b.urgent",
    "parameter": "(b in Bill) { let c = b.cents; let u = b.urgent",
    "tuple": "{ pick p in Pair; let (c, u) = p",
    "option": "{ pick o in option<Bill> where o != none; let c = o?.cents; let u = o?.urgent",
    "nested": "{ pick l in Letter where l.tip == none; let c = l.bill.cents; let u = l.bill.urgent",
    "enum": """{ pick m in Command where m != wait
      let (c, u) = match m { charge(a, b) => (a, b), wait => (7, false) }""",
}
LIMITED = "if u or c <= 500 { emit paid(c, u) }"
DOUBLED = "emit paid(2 * c, u)"


def check(spec, text, lines):
    log = spec("".join(json.dumps({"event": "paid", **line}) + "\n" for line in lines), "a.log")
    return dsmc.check_logs(spec(text), [log], complete=True)


@pytest.mark.not_in_ci(but=["parameter", "tuple"])
@pytest.mark.parametrize("head", HEADS)
def test_each_form_gives_the_same_verdicts(spec, head):
    for most, body, amount, urgent, verdict in [
        (10**9, LIMITED, 123456789, True, "conforms"),
        (10**9, LIMITED, 501, False, "diverges"),
        (10**9, LIMITED, 6, True, "diverges"),
        (10**9, "if c > 7000 and c < 7002 { emit paid(0, u) }", 0, True, "conforms"),
        (10**9, DOUBLED, 88, True, "unknown"),
        (110, DOUBLED, 88, True, "conforms"),
        (110, DOUBLED, 89, True, "diverges"),
    ]:
        text = f"""type Cents = 7..{most}\ntype Pair = (Cents, bool)\n{TYPES}
        role Till {{ action pay{HEADS[head]}\n{body} }} }}"""
        report = check(spec, text, [{"amount": amount, "urgent": urgent}])
        assert report.verdict == verdict, (body, amount, str(report))


ORDERS = """symbols Order[2]
record Bill { order: Order, cents: 1..1000000000 }
event paid(order: Order, cents: 1..1000000000)
role Till {
  var done: set<Order> = {}
  action pay(b in Bill) when b.order not in done { done += {b.order}; emit paid(b.order, b.cents) }
}"""


def test_the_ids_in_a_wide_record_are_checked_separately(spec):
    lines = [{"order": f"o{n}", "cents": 1000 + n} for n in range(20)]
    assert check(spec, ORDERS, lines).conforms
    assert check(spec, ORDERS, [*lines, lines[3]]).verdict == "diverges"


@pytest.mark.parametrize("most", ["2", "1000000000"])
def test_a_record_with_two_ids_links_them(spec, most):
    text = ORDERS.replace("{ order: Order,", "{ order: Order, other: Order,")
    text = text.replace("{b.order}", "{b.other}").replace("1000000000", most)
    assert check(spec, text, [{"order": "a", "cents": 2}] * 2).conforms


SHIPPING = """symbols Order[2]
record Bill { cents: 1..6000, urgent: bool }
event paid(order: Order)
event shipped(order: Order)
message Ship(order: Order)
role Till {
  var done: set<Order> = {}
  action pay(o in Order) when o not in done { done += {o}; emit paid(o); send Ship(o) to self }
  on Ship(o) { pick b in Bill where b.cents * 2 == 5000; emit shipped(o) }
}"""
UNSHIPPED = [{"order": "a"}, {"order": "b"}]


@pytest.mark.parametrize("condition", ["> 0", "== 5000"])
def test_a_record_that_can_be_enumerated_shows_the_work_left(spec, condition):
    assert check(spec, SHIPPING.replace("== 5000", condition), UNSHIPPED).verdict == "diverges"


@pytest.mark.parametrize("guard", ["when", "when done.len < 2 and"], ids=["alone", "together"])
def test_work_that_needs_an_untried_value_is_unknown(spec, guard):
    report = check(spec, SHIPPING.replace("6000", "1000000000").replace("when", guard), UNSHIPPED)
    assert report.verdict == "unknown"
    assert "too many values to try" in report.reason


def test_numbers_that_are_no_ids_share_one_lowering(spec, monkeypatch):
    lower, programs = whole.lower_without_fairness, []
    monkeypatch.setattr(
        whole, "lower_without_fairness", lambda one: programs.append(one) or lower(one)
    )
    text = """type Account = 1..3
    type Cents = 0..5
    event paid(account: Account, cents: Cents)
    role Till {
      var done: set<(Account, Cents)> = {}
      action pay(a in Account, c in Cents) when a < c { done += {(a, c)}; emit paid(a, c) }
    }"""
    assert check(spec, text, [{"account": 1, "cents": 2}]).conforms
    assert len(programs) == 1
