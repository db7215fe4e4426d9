"""A wide value works in every line of a scenario, and the verdict is that of the reference engine."""

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.frontend.project import Overrides
from dsmc.traces.scenarios.enact import _Play
from tests.support.common import words

SHOP = """const TOP = 1000000000
type Money = 0..TOP
message Pay(cents: Money)
network {network}
role Shop[2] {{
  var sold: bool = false
  stable price: Money = 0
  action sell when not sold and (self == Shop.1 or {both}) {{
    pick cents in Money where cents != 5 and (self == Shop.1 or cents > 15)
    sold := true
    price := cents
    send Pay(cents) to Bank
    {more}
  }}
}}
role Bank {{
  stable last: Money = 0
  var got: 0..3 = 0
  on Pay(cents) when got < 3 {{ last := cents; got += 1 }}
}}
faults {{ {faults} }}
"""
SELL, PAY = "Shop.1.sell", "Pay(17) from Shop.1 to Bank"
#: The settings of `SHOP`, a script that is possible, and the edit that makes it impossible.
CASES = {
    "lose": ({"faults": "lose at most 1"}, f"{SELL}; lose {PAY}", "17", "5"),
    "lose in a queue": ({"faults": "lose", "network": "fifo"}, f"...; lose {PAY}", "17", "5"),
    "omit": ({"faults": "omit send Shop at most 1"}, f"{SELL}; lose {PAY}", "17", "5"),
    "duplicate": ({"faults": "duplicate at most 1"}, f"{SELL}; duplicate {PAY}", "17", "5"),
    "free copy": ({"faults": "duplicate"}, f"{SELL}; duplicate {PAY}", "17", "5"),
    "lost copy": (
        {"faults": "duplicate; lose at most 1", "network": "fifo"},
        f"{SELL}; duplicate {PAY}; lose {PAY}; Bank on Pay(_)",
        "17",
        "5",
    ),
    "reorder": (
        {"faults": "reorder at most 1", "network": "fifo", "more": "send Pay(cents div 2) to Bank"},
        f"{SELL}; reorder {PAY}; expect Shop.1.price > 34",
        "> 34",
        "> 35",
    ),
    "corrupt": (
        {"faults": "corrupt at most 1"},
        f"{SELL}; corrupt {PAY}; Bank on Pay(23)",
        "23",
        "17",
    ),
    "forged": (
        {"faults": "byzantine Shop at most 1"},
        "byzantine Shop.2; Bank on Pay(5) from Shop.2; expect Bank.1.last < 6",
        "< 6",
        "< 5",
    ),
    "crash": (
        {"faults": "crash Shop at most 1", "both": "true"},
        "Shop.2.sell; crash Shop.2; Shop.1.sell; Bank on Pay(13) from Shop.1; Bank on Pay(18)",
        "Pay(13) from Shop.1",
        "Pay(13) from Shop.2",
    ),
    "any fault": (
        {"faults": "lose at most 1", "more": "send Pay(cents div 2) to Bank"},
        f"{SELL}; fault Bank; Bank on Pay(17); expect Shop.1.price == 35",
        "35",
        "36",
    ),
    "synchronous": ({"network": "synchronous"}, f"{SELL}; Bank on Pay(17)", "17", "5"),
    "synchronous twice": (
        {"network": "synchronous", "more": "send Pay(cents div 2) to Bank"},
        f"{SELL}; Bank on Pay(_); expect Shop.1.price > 34; Bank on Pay(17)",
        "> 34",
        "> 35",
    ),
    "synchronous after a gap": ({"network": "synchronous"}, "...; Bank on Pay(17)", "17", "5"),
    "crash in a step": (
        {"network": "synchronous", "faults": "crash Shop at most 1", "more": "send Pay(1) to Bank"},
        f"{SELL}; Bank on Pay(17); crash Shop.1; expect Bank.1.last == 17",
        "== 17",
        "== 2",
    ),
}


def write_spec(name):
    settings, script, old, new = CASES[name]
    defaults = {"network": "unordered", "both": "false", "more": "", "faults": ""}
    return (
        SHOP.format(**defaults | settings)
        + f"scenario yes {{ {script} }}\nscenario never {{ {script.replace(old, new)} }}"
    )


@pytest.mark.not_in_ci(but=["free copy", "synchronous after a gap"])
@pytest.mark.parametrize("name", CASES)
def test_a_line_fixes_a_wide_value(spec, name):
    path, expected = spec(write_spec(name)), {"yes": "possible", "never": "impossible"}
    options = Options(properties=("yes", "never"))
    for constants in (("TOP=36",), ()):
        assert words(check(load(path, Overrides(constants))[0], options)) == expected


@pytest.mark.parametrize(("cents", "verdict"), [(500, "possible"), (501, "impossible")])
def test_a_copy_is_sought_among_several_kinds_of_message(spec, cents, verdict):
    text = f"""message Pay(cents: 1..1_000_000_000)
    message Paid
    role Shop {{
      var sent: bool = false
      action sell(cents in 1..1_000_000_000) when not sent {{ sent := true; send Pay(cents) to Bank }}
      on Paid {{ skip }}
    }}
    role Bank {{ on Pay(_) {{ reply Paid }} }}
    faults {{ duplicate }}
    scenario s {{
      Shop.sell(500); duplicate Pay({cents}) from Shop to Bank; Bank on Pay(_); Bank on Pay(_)
    }}"""
    assert words(check(load(spec(text))[0], Options(properties=("s",))))["s"] == verdict


def test_the_line_that_no_run_takes_is_named(spec):
    text = """role A { var n: 0..1 = 0; on M { skip } }
    role B {
      var n: 0..1_000_000_000 = 0
      action put(v in 1..1_000_000_000) when n == 0 { n := v; send M to A }
    }
    message M
    faults { lose at most 1; crash B at most 1 }
    scenario s { ...; fault A; expect A.1.n > 0 }"""
    (result,) = check(load(spec(text))[0], Options(properties=("s",))).results
    assert "cannot continue with `expect A.1.n > 0`" in result.trace.reasons[0]


def test_open_lines_do_not_multiply_the_runs(spec, monkeypatch):
    original = _Play._may_go_on

    def may_go_on(self):
        assert self._seen < 2000
        return original(self)

    monkeypatch.setattr(_Play, "_may_go_on", may_go_on)
    text = f"""type Money = 0..1000000000
    var log: seq<Money, 8> = []
    action put(cents in Money) when log.len < 8 {{ log += cents }}
    scenario s {{ {"put(_); " * 8} expect forall k in 0..7: log[k] == 100 * k + 7 }}"""
    assert words(check(load(spec(text))[0]))["s"] == "possible"


def test_arguments_and_picks_are_replayed_together(spec):
    text = """type Money = 0..1000000000
    var m: map<1..5, Money> = [k: 0 for k in 1..5]
    action fill(a in Money, b in Money) { for k in 1..5 { pick v in a..b; m[k] := v } }
    scenario s { fill(100, 9000); expect forall k in 1..5: m[k] == 111 * k }"""
    assert words(check(load(spec(text))[0], Options(properties=("s",))))["s"] == "possible"
