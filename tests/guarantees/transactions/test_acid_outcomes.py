"""A transaction has one outcome in a run, and `acid(tx, rows)` judges the rows at rest."""

import pytest

from dsmc import Mistakes
from dsmc.checker.api import Options, check, load
from dsmc.checker.strategies.stuck.proofs import Recurrence
from dsmc.checker.strategies.stuck.search import StuckSearch
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.histories.observing import attribution
from dsmc.histories.verdict import Undecided
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from tests.support.common import words

pytestmark = pytest.mark.quick

#: The store crashes in a transaction that writes both keys. Another node can act after the restart.
CRASHED = """history tx: transactions<1..2, 0..2> = 0
message Go
role Store {{
  stable has_begun: bool = false
  on start {{ has_begun := true; {tx}.begin; tx.write(1, 1); tx.write(2, 1) }}
  on restart {{ {own}; send Go to Other }}
}}
role Other {{ on Go {{ {other} }} }}
faults {{ restart Store at most 1 between steps when Store.has_begun }}
guarantee acid(tx{rows})
"""
WITH, WITHOUT = "tx.recover([1: 1, 2: 1])", "tx.recover([1: 0, 2: 0])"
READER = "tx.begin; tx.read(1, 1); tx.commit"


def write_crashed(own="skip", other="skip", rows="", tx="tx"):
    return CRASHED.format(own=own, other=other, rows=rows, tx=tx)


def name_anomalies(spec, text, **options):
    (job,) = load(spec(text))
    violated = [
        result for result in check(job, Options(**options)).results if result.word != "holds"
    ]
    return {result.name: result.trace.diagnosis.name for result in violated}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("own", "other", "anomalies"),
    [
        (f"{WITHOUT}; {WITH}", "skip", {"atomicity": "revived transaction"}),
        (f"{WITHOUT}; tx.begin; tx.commit; {WITH}", "skip", {"atomicity": "revived transaction"}),
        (WITHOUT, READER, {"atomicity": "revived transaction"}),
        (f"{WITH}; {WITHOUT}", "skip", {"durability": "vanished transaction"}),
        ("tx.recover([1: 1])", "tx.recover([2: 0])", {"atomicity": "split outcome"}),
        (WITH, WITHOUT, {"atomicity": "split outcome"}),
        (
            "tx.commit; tx.recover([1: 0])",
            "tx.recover([2: 1])",
            {"atomicity": "split outcome", "durability": "lost commit"},
        ),
        ("skip", f"{READER}; {WITHOUT}", {"durability": "lost dependency"}),
        (f"{WITH}; tx.abort", "skip", {"atomicity": "aborted write"}),
        (f"{WITHOUT}; tx.commit", "skip", {"durability": "lost commit"}),
        ("tx.abort", f"{READER}; {WITHOUT}", {"serializable": "dirty read"}),
        (f"{WITH}; tx.commit", READER, {}),
        (f"{WITHOUT}; tx.abort", WITHOUT, {}),
        ("skip", f"{WITHOUT}; {WITH}", {}),  # a late request
    ],
)
def test_outcomes(spec, own, other, anomalies):
    assert name_anomalies(spec, write_crashed(own, other)) == anomalies


@pytest.mark.slow
def test_a_named_transaction_is_rolled_back_unless_it_goes_on(spec):
    revived = write_crashed(f"{WITHOUT}; {WITH}", tx="tx[self]")
    assert name_anomalies(spec, revived) == {"atomicity": "revived transaction"}
    continued = write_crashed(WITHOUT, f"tx[Store.1].commit; {WITH}", tx="tx[self]")
    assert name_anomalies(spec, continued) == {}


THREADS = """history tx: transactions<1..1, 0..1> = 0
role Store {{
  stable open: bool = false
  process first {{ {first} }}
  process second {{ atomic {{ if not open {{ open := true; tx.begin; tx.write(1, 1) }} }} }}
  on restart {{ if open {{ tx.commit }} }}
}}
faults {{ restart Store at most 1 between steps }}
guarantee acid(tx, [1: 0])
"""


@pytest.mark.slow
@pytest.mark.parametrize("reductions", [NO_REDUCTIONS, Reductions(after=0)])
def test_recovery_decides_the_transaction_of_another_thread(spec, reductions):
    text = THREADS.format(first="skip")
    assert name_anomalies(spec, text, reductions=reductions) == {"durability": "lost commit"}


@pytest.mark.slow
def test_an_interrupted_transaction_is_decided_only_once(spec):
    (job,) = load(spec(write_crashed("tx.commit; tx.abort")))
    assert words(check(job))["no_range_error"] == "violated"


@pytest.mark.slow
def test_rows_and_recoveries_combine(spec):
    rows = ", [1: 1, 2: 1]"
    anomalies = name_anomalies(spec, write_crashed(WITHOUT, rows=rows))
    assert anomalies == {"atomicity": "revived transaction"}

    model = """model m {
      expect atomicity violated
      expect serializable vacuous
      expect durability vacuous
      expect durability_on_recovery vacuous
      expect all hold
    }"""
    (job,) = load(spec(write_crashed(f"{WITHOUT}; {WITH}", rows=rows) + model))
    report = check(job)
    assert words(report)["atomicity_on_recovery"] == "violated"
    assert not report.surprises


IN_PLACE = """history tx: transactions<1..2, 0..{top}> = 0
role Store {{
  stable rows: map<1..2, 0..{top}>
  stable sparse: partial_map<1..2, 0..1>
  process {{
    pick v in 1..{top}
    atomic {{ tx.begin; tx.write(1, v); tx.write(2, v) }}
    rows[1] := v
    halfway: {pause}
    rows[2] := {second}
    tx.commit
  }}
}}
fun stored(): map<1..2, 0..{top}> = Store.rows
faults {{ {faults} }}
guarantee acid(tx, {rows})
"""


def write_in_place(rows="Store.rows", faults="", top=1, second="v", pause="skip"):
    return IN_PLACE.format(rows=rows, faults=faults, top=top, second=second, pause=pause)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rows", "anomalies"),
    [
        ("Store.rows", {"atomicity": "torn transaction"}),
        ("stored()", {"atomicity": "torn transaction"}),
        ("[k: Store.rows[k] for k in 1..2 if Store.up]", {}),
        ("if Store.up then Store.rows else {}", {}),
        ("if Store.up then Store.rows else [k: 0 for k in 1..2]", {"durability": "lost commit"}),
    ],
)
def test_a_dead_store_can_be_left_out(spec, rows, anomalies):
    assert name_anomalies(spec, write_in_place(rows, "crash Store")) == anomalies


@pytest.mark.slow
def test_rows_out_of_range_are_named(spec):
    anomalies = name_anomalies(spec, write_in_place("[k: Store.rows[k] + 1 for k in 1..2]"))
    assert anomalies == {"atomicity": "undefined rows", "durability": "undefined rows"}


@pytest.mark.slow
def test_classify_judges_the_rows(run_dsmc, spec):
    output = run_dsmc("classify", spec(write_in_place())).output
    assert "durability" in output


@pytest.mark.slow
def test_rows_may_test_labels(spec):
    text = write_in_place("if Store.at(halfway) then Store.rows else {}", pause="await rows[2] > 0")
    (job,) = load(spec(text))
    assert words(check(job))["atomicity"] == "violated"


@pytest.mark.slow
def test_rows_of_an_imported_spec(spec, tmp_path):
    (tmp_path / "store.dsm").write_text(write_in_place(faults="crash Store"))
    (job,) = load(spec('import "store.dsm"\nfaults { crash Store }'))
    assert words(check(job))["atomicity"] == "violated"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("second", "anomalies"),
    [
        ("v", {}),
        (
            "if v == 123456 then 7 else v",
            {"atomicity": "torn transaction", "durability": "lost commit"},
        ),
    ],
)
def test_rows_with_wide_values(spec, second, anomalies):
    assert name_anomalies(spec, write_in_place(top=10**9, second=second)) == anomalies


@pytest.mark.parametrize(
    ("rows", "code"), [("1", "D617"), ("Store.rows, Store.rows", "D303"), ("nowhere", "D201")]
)
def test_the_rows_are_one_map(spec, rows, code):
    with pytest.raises(Mistakes, match=code) as raised:
        check(load(spec(write_in_place(rows)))[0])
    assert len(raised.value.diagnostics) == 1


def test_a_misspelt_history_is_blamed_and_not_the_rows(spec):
    with pytest.raises(Mistakes, match="D201") as raised:
        check(load(spec(write_in_place().replace("acid(tx", "acid(txn")))[0])
    (mistake,) = raised.value.diagnostics
    assert mistake.span.text == "txn"


def list_codes(spec, text):
    return [warning.code for warning in estimate_warnings(load(spec(text))[0])]


@pytest.mark.parametrize(
    ("own", "rows", "count"),
    [
        ("skip", "", 1),
        ("skip", ", {}", 1),
        ("skip", ", [k: 0 for k in 1..2 if k == 2]", 1),
        ("skip", ", [k: 0 for k in 1..2 if Store.up]", 0),
        ("tx.recover([1: 0])", "", 1),
        ("tx.recover([k: 0 for k in 1..2 if has_begun])", "", 1),
        ("tx.recover([k: 0 for k in 1..2])", "", 0),
        ("tx.recover([1: 0, 2: if has_begun then 1 else 0])", "", 0),
        ("tx.recover([1: 0])", ", [1: 0, 2: 0]", 0),
    ],
)
def test_rows_are_offered_unless_a_recovery_lists_all_keys(spec, own, rows, count):
    assert list_codes(spec, write_crashed(own, rows=rows)).count("D868") == count


@pytest.mark.parametrize(
    ("rows", "is_warned"),
    [
        ("Store.sparse", True),
        ("[k: Store.sparse[k] for k in 1..2 if k in Store.sparse]", True),
        ("[k: Store.rows[k] for k in 1..2 if k not in Store.sparse]", False),
    ],
)
def test_rows_that_omit_lost_keys_get_a_warning(spec, rows, is_warned):
    assert ("D866" in list_codes(spec, write_in_place(rows))) == is_warned


@pytest.mark.slow
def test_the_report_has_quiescent_properties_as_its_c_and_asks_for_recoveries(run_dsmc, spec):
    text = (
        write_in_place("if Store.up then Store.rows else {}", "restart Store at most 1")
        + "quiescent empty { Store.rows[1] == 0 }"
    )
    output = run_dsmc("check", spec(text)).output
    assert "C  consistency  violated" in output
    assert "that the rows leave out" in output
    assert "end `on restart` with `tx.recover(rows)`" in output


#: Crashes leave four transactions open, whose values recur in turns. The observer then forgets some.
RECURRING = """history tx: transactions<1..1, 0..3> = 0
role Store {{
  stable count: 0..5 = 0
  var is_busy: bool = false
  action write when not is_busy {{
    is_busy := true; count += 1; tx.begin; tx.write(1, 1 + count mod 2)
  }}
  on restart {{ if count == 0 {{ tx.recover([1: 0]) }} }}
}}
faults {{ restart Store at most 4 between steps }}
guarantee atomicity(tx, [1: if Store.count == 5 then {last} else 0])
"""


@pytest.mark.slow
@pytest.mark.parametrize(("last", "word"), [(3, "violated"), (0, "holds")])
def test_the_rows_are_judged_after_many_crashes(spec, last, word):
    (job,) = load(spec(RECURRING.format(last=last)))
    assert words(check(job, Options(minimise=False)))["atomicity"] == word


@pytest.mark.slow
@pytest.mark.parametrize("reductions", [NO_REDUCTIONS, Reductions(after=0)])
@pytest.mark.parametrize("guarantee", ["atomicity", "durability", "serializable_effects"])
def test_rows_that_the_observer_cannot_judge_are_unknown(spec, monkeypatch, guarantee, reductions):
    monkeypatch.setattr("dsmc.histories.observing.recovery.MOST_CANDIDATES", 1)
    monkeypatch.setattr(attribution, "_check", lambda *_: Undecided("use fewer transactions"))
    text = f"""history undecided: transactions<1..1, 0..1> = 0
role Store {{ on start {{ undecided.begin; undecided.write(1, 1) }} }}
guarantee {guarantee}(undecided, [1: 1])"""
    (job,) = load(spec(text))
    result = check(job, Options(reductions=reductions)).result(guarantee)
    if guarantee == "serializable_effects" and reductions.monitors:
        assert result.word == "holds"  # its monitor finds a serial order without the checker
    else:
        assert result.word == "unknown"
        assert "use fewer transactions" in result.note


@pytest.mark.parametrize("reductions", [NO_REDUCTIONS, Reductions(after=0)])
@pytest.mark.parametrize("guarantee", ["atomicity", "serializable_effects"])
def test_rows_that_the_observer_cannot_judge_are_no_way_out(
    spec, monkeypatch, guarantee, reductions
):
    monkeypatch.setattr("dsmc.histories.observing.recovery.MOST_CANDIDATES", 1)
    monkeypatch.setattr(attribution, "_check", lambda *_: Undecided("use fewer transactions"))
    text = f"""history restless: transactions<1..1, 0..1> = 0
role Store {{
  var is_odd: bool = false
  on start {{ restless.begin; restless.write(1, 1) }}
  timeout flip {{ is_odd := not is_odd }}
}}
guarantee {guarantee}(restless, [1: 1]) never stuck"""
    (job,) = load(spec(text))
    result = check(job, Options(reductions=reductions)).result(guarantee)
    assert result.word == "unknown"
    assert "use fewer transactions" in result.note


#: The first row needs the check of isolation. The last needs none, as no transaction explains it.
PASSING_ROWS = """history passing: transactions<1..1, 0..2> = 0
role Store {
  var row: 0..2 = 1
  var is_odd: bool = false
  on start { passing.begin; passing.write(1, 1) }
  timeout leave when row == 1 { row := 2 }
  timeout flip { is_odd := not is_odd }
}
guarantee serializable_effects(passing, [1: Store.row]) never stuck"""


@pytest.mark.parametrize("reductions", [NO_REDUCTIONS, Reductions(after=0)])
def test_a_way_out_may_pass_through_rows_that_cannot_be_judged(spec, monkeypatch, reductions):
    monkeypatch.setattr(attribution, "_check", lambda *_: Undecided("use fewer transactions"))
    (job,) = load(spec(PASSING_ROWS))
    report = check(job, Options(reductions=reductions))
    assert report.result("serializable_effects").word == "holds"


@pytest.mark.parametrize(("last_row", "expected"), [(1, "unknown"), (2, "holds")])
def test_a_proof_by_liveness_needs_rows_that_can_be_judged(spec, monkeypatch, last_row, expected):
    def try_liveness(search):
        search.driver.apply(Recurrence(search._prove))

    monkeypatch.setattr(attribution, "_check", lambda *_: Undecided("use fewer transactions"))
    monkeypatch.setattr(StuckSearch, "_try_all_methods", try_liveness)
    (job,) = load(spec(PASSING_ROWS.replace("row := 2", f"row := {last_row}")))
    report = check(job, Options(engine="python"))
    assert report.result("serializable_effects").word == expected


@pytest.mark.slow
def test_an_undecided_recovery_has_its_reason(spec, monkeypatch):
    monkeypatch.setattr("dsmc.histories.observing.recovery.MOST_CANDIDATES", 1)
    text = write_crashed(WITH, rows=", [1: 1, 2: 1]").replace("tx", "undecided")
    (job,) = load(spec(text))
    assert "use fewer transactions" in check(job, Options()).result("atomicity_on_recovery").note
