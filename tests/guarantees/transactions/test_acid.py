"""`tx.recover`, `atomicity(tx)`, `durability(tx)` and `acid(tx)` in whole specs."""

import pytest

from dsmc import Mistakes
from dsmc.analyses.families import list_families
from dsmc.checker.api import Options, check, load, program_of
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.histories.observing import recovery
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from tests.support.common import words

STORE = """history tx: transactions<1..2, {values}>
role Store {{
  stable rows: map<1..2, 0..2>
  stable wider: map<1..2, 0..9>
  stable shard: map<2..2, 0..2>
  stable sparse: partial_map<1..2, 0..9>
  on start {{ {code} }}
}}
guarantee acid(tx)
"""
BOTH = "tx.begin; tx.write(1, 1); tx.write(2, 1)"
TORN, LOST = {"atomicity": "torn transaction"}, {"durability": "lost commit"}


def load_store(spec, code, values="0..2"):
    (job,) = load(spec(STORE.format(code=code, values=values)))
    return job


def name_anomalies(report):
    violated = [result for result in report.results if result.word != "holds"]
    return {result.name: result.trace.diagnosis.name for result in violated}


@pytest.mark.parametrize(
    ("code", "anomalies"),
    [
        (f"{BOTH}; tx.recover(rows); tx.recover([1: 1, 2: 1])", {}),
        (f"{BOTH}; tx.recover([1: 1, 2: 0])", TORN),
        (f"{BOTH}; tx.commit; tx.recover([1: 1, 2: 1]); tx.recover(rows)", LOST),
        (f"{BOTH}; tx.commit; tx.recover([1: 1, 2: 0])", TORN | LOST),
        (f"{BOTH}; tx.abort; tx.recover([1: 1, 2: 1])", {"atomicity": "aborted write"}),
        (f"{BOTH}; tx.write(1, 2); tx.recover([1: 1, 2: 1])", TORN),
        ("tx.recover([1: 2])", {"atomicity": "unwritten value"}),
        # Other types of rows
        (f"{BOTH}; tx.commit; tx.recover(wider)", LOST),
        (f"{BOTH}; tx.commit; tx.recover(shard)", LOST),
        (f"{BOTH}; tx.commit; sparse[2] := 1; tx.recover(sparse)", {}),
        (f"{BOTH}; tx.commit; tx.recover([k: sparse.get(k) for k in 1..2])", LOST),
        # The second transaction could explain key 1, but key 2 shows that it does not count.
        (
            "tx.begin; tx.write(1, 1); tx.commit;"
            " tx.begin; tx.write(1, 0); tx.write(2, 1); tx.recover(rows)",
            LOST,
        ),
    ],
)
def test_anomalies(spec, code, anomalies):
    assert name_anomalies(check(load_store(spec, code))) == anomalies


def test_a_written_none_is_a_value(spec):
    code = f"{BOTH}; tx.commit; tx.begin; tx.write(1, none); tx.write(2, none)"
    job = load_store(spec, f"{code}; tx.recover([1: none, 2: some(1)])", "option<0..2>")
    assert name_anomalies(check(job)) == TORN


def test_isolation_is_diagnosed_across_a_recovery(spec):
    code = f"{BOTH}; tx.abort; tx.recover(rows); tx.begin; tx.read(1, 1); tx.commit"
    assert list(name_anomalies(check(load_store(spec, code)))) == ["serializable"]


def test_acid_reports_four_letters(run_dsmc, spec):
    code = f"{BOTH}; tx.read(1, 1); tx.commit; tx.recover(shard); tx.recover(rows)"
    text = STORE.format(code=code, values="0..2")
    path = spec(text + "invariant small { Store.rows[1] < 2 }")
    output = run_dsmc("check", path).output
    assert "A  atomicity    holds\n" in output
    assert "C  consistency  holds (small)\n" in output
    assert "I  isolation    holds\n" in output
    assert "D  durability   violated in 1 step\n" in output

    output = run_dsmc("check", path, "-p", "acid").output
    assert "name each: atomicity, serializable, durability" in output


@pytest.mark.parametrize(
    "code", ["tx.recover", "tx.recover(1)", "tx.recover(rows, rows)", "tx[self].recover(rows)"]
)
def test_a_recovery_takes_one_map(spec, code):
    with pytest.raises(Mistakes, match="D617"):
        check(load_store(spec, code))


@pytest.mark.parametrize(
    ("code", "is_warned"),
    [
        ("for k in 1..2 { atomic { tx.write(k, 1); rows[k] := 1 } }", True),
        ("atomic { tx.write(1, 1); rows[1] := 1 }; atomic { tx.write(2, 1); rows[2] := 1 }", True),
        ("atomic { for k in 1..2 { tx.write(k, 1); rows[k] := 1 } }", False),
        ("for k in 1..2 { tx.write(k, 1); rows[k] := 1 }", False),
    ],
)
def test_writes_that_hide_a_torn_transaction_get_a_warning(spec, code, is_warned):
    job = load_store(spec, f"tx.begin; {code}; tx.commit; tx.recover(rows)")
    assert ("D865" in [warning.code for warning in estimate_warnings(job)]) == is_warned


@pytest.mark.parametrize("code", ["tx.begin", "tx.recover(rows)"])
def test_classify_lists_durability_only_with_a_recovery(spec, code):
    (history,) = program_of(load_store(spec, code)).histories
    names = [family.name for family in list_families(history)]
    assert ("durability" in names) == ("recover" in code)


def test_too_many_combinations_are_unknown(spec, monkeypatch):
    monkeypatch.setattr(recovery, "MOST_CANDIDATES", 3)
    code = "for k in 1..2 { tx.begin; tx.write(k, 1); tx.commit }; tx.recover(rows)"
    result = check(load_store(spec, code, "0..7")).results[0]
    assert result.word == "unknown"
    assert "over 3 ways" in result.note


PUTS = """symbols Key[2]
history tx: transactions<Key, 0..{top}>
role Store {{
  stable rows: map<Key, 0..{top}>
  stable count: 0..2
  action put(k in Key, v in 0..{top}) when count < 2 {{
    atomic {{ tx.begin; tx.write(k, v); if {keeps} {{ rows[k] := v }}; tx.commit; count += {step} }}
  }}
  on restart {{ tx.recover(rows) }}
}}
faults {{ restart Store }}
guarantee atomicity(tx)
guarantee durability(tx)
"""


@pytest.mark.parametrize("engine", ["python", "c"])
def test_endless_transactions_are_decided_with_and_without_symmetry(spec, engine):
    (job,) = load(spec(PUTS.format(top=2, keeps="true", step=0)))
    plain = check(job, Options(engine=engine, threads=1, reductions=NO_REDUCTIONS))
    reduced = check(job, Options(engine=engine, threads=1, reductions=Reductions(after=0)))
    assert words(plain) == words(reduced) == {"atomicity": "holds", "durability": "holds"}
    assert reduced.statistics.states < plain.statistics.states


@pytest.mark.parametrize(("keeps", "anomalies"), [("true", {}), ("v != 123456", LOST)])
def test_wide_values(spec, keeps, anomalies):
    text = PUTS.format(top=10**9, keeps=keeps, step=1)
    assert name_anomalies(check(load(spec(text))[0])) == anomalies


SHARDS = """message Put
message Stored
history tx: transactions<Shard, -1..5> = 0
role Client {{
  process {{
    tx.begin
    for s in Shard {{ tx.write(s, 1) }}
    broadcast Put to Shard
    receive {{ Stored {{ skip }} }}
    {second_answer}
    tx.commit
  }}
}}
role Shard[2] {{
  stable value: 0..1 = 0
  on Put {{ atomic {{ value := 1; reply Stored }} }}
  on restart {{ tx.recover([self: value]) }}
}}
faults {{ restart Shard at most 2 }}
guarantee acid(tx)
"""


@pytest.mark.not_in_ci("violated")
@pytest.mark.parametrize(
    ("second_answer", "durability"), [("receive { Stored { skip } }", "holds"), ("", "violated")]
)
def test_shards_that_apply_a_write_on_their_own_can_disagree(spec, second_answer, durability):
    (job,) = load(spec(SHARDS.format(second_answer=second_answer)))
    verdicts = words(check(job, Options(engine="c", threads=1, reductions=Reductions(after=0))))
    assert (verdicts["atomicity"], verdicts["durability"]) == ("violated", durability)


@pytest.mark.parametrize(
    ("rows", "stores", "is_warned"),
    [
        ("sparse", 1, True),
        ("sparse", 2, False),
        ("[k: sparse[k] for k in 1..2 if k in sparse]", 1, True),
        ("[k: sparse.get(k) for k in 1..2]", 1, False),
        ("[1: rows[1], 2: rows[2]]", 1, False),
        ("wider", 1, False),
    ],
)
@pytest.mark.parametrize("values", ["0..2", "0..9"])
def test_a_lone_store_that_omits_lost_rows_gets_a_warning(spec, rows, stores, is_warned, values):
    text = STORE.format(code=f"{BOTH}; tx.commit; tx.recover({rows})", values=values)
    (job,) = load(spec(text.replace("role Store", f"role Store[{stores}]")))
    assert ("D866" in [warning.code for warning in estimate_warnings(job)]) == is_warned
