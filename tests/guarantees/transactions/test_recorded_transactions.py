"""Ordinary designs can record their transactions, and half a transaction does not pass in silence."""

from string import Template

import pytest

from dsmc import Mistakes, Options, load
from dsmc.checker.api import check
from dsmc.checker.readings import half_transactions
from dsmc.frontend.compile import unchosen
from dsmc.frontend.readings import find_all_readings
from tests.support.common import ROOT

DISCARD = ("DISCARD = false", "DISCARD = true")
COLLECT = ("COLLECT = false", "COLLECT = true")
READY = ("send Close", "tx.ready; send Close")
EARLY_READY = ("tx.begin", "tx.begin; tx.ready")
KEYS = ("tx.begin", "tx.begin; tx.ready(Shard)")
UNKNOWN = ("timeout { skip }", "timeout { tx.unknown }")


@pytest.fixture
def run(spec):
    def check_design(name, *edits, **options):
        text = (ROOT / f"tests/data/recording/{name}.dsm").read_text()
        for old, new in edits:
            assert old in text
            text = text.replace(old, new)
        return check(load(spec(text))[0], Options(minimise=False, hunt=False, **options))

    return check_design


def list_readings(report):
    return {result.name: result.word for result in report.readings}


def list_remarks(report):
    """Return the anomalies and the names of the excuses."""
    remarks = set()
    for result in report.results:
        assert result.word != "unknown"
        assert not result.excuse_doubt
        remarks |= {excuse.name for excuse in result.excuses}
        if result.trace and result.trace.diagnosis and not result.reading:
            remarks.add(result.trace.diagnosis.name)
    return remarks


@pytest.mark.not_in_ci(but=["disconnect_keeps_writes", "timeout_retry"])
@pytest.mark.parametrize(
    ("name", "edits", "remark"),
    [
        ("disconnect_commits", [], "half_transaction"),
        ("disconnect_commits", [DISCARD], None),
        ("disconnect_commits", [READY], "half transaction"),
        ("disconnect_commits", [READY, DISCARD], None),
        ("disconnect_keeps_writes", [], "half_transaction"),
        ("presumed_commit_unasked", [EARLY_READY], "half_transaction"),
        ("presumed_commit_unasked", [KEYS], "half transaction"),
        ("presumed_commit_unasked", [KEYS, COLLECT], None),
        ("timeout_retry", [UNKNOWN], None),
        ("timeout_retry", [UNKNOWN, ("rows[1] := 1; ", "")], "lost commit"),
        ("late_prepare", [], None),
    ],
)
def test_designs(run, name, edits, remark):
    assert list_remarks(run(name, *edits)) == {remark} - {None}


def test_a_late_prepare_must_not_take_effect(run):
    report = run(
        "late_prepare",
        ("reply Outcome(t, t in committed)", "reply Outcome(t, true)"),
        ("restart Coordinator at most 1", ""),
    )
    assert report.result("atomicity").word == "violated"


def test_a_commit_that_the_sample_misses_is_found(run, monkeypatch):
    monkeypatch.setattr(half_transactions, "_sample_shapes", lambda *_: set())
    assert not list_remarks(run("timeout_retry", UNKNOWN))


#: A restart can leave one of two keys. `$finish` is the only code that commits.
TWO_KEYS = Template("""history tx: transactions<1..2, 0..1>
guarantee atomicity(tx, Store.rows)
faults { restart Store at most 1 }
message Seal(written: set<1..2>) synchronous
role Registry { on Seal(written) when written == {1, 2} { skip } }
role Store {
  stable rows: map<1..2, 0..1>
  stable began: bool = false
  var open: bool = false
  var written: set<1..2> = {}
  timeout open_it when not began { atomic { began := true; open := true; tx.begin } }
  timeout put(k in 1..2) when open and k not in written {
    atomic { tx.write(k, 1); rows[k] := 1; written += k }
  }
  timeout finish when open { atomic { $finish; open := false } }
}""")
DISCARDED_COMMITS = {
    "disabled": "tx.commit; require written == {1, 2}",
    "refused": "tx.commit; send Seal(written) to Registry",
    "one branch": "either { tx.commit; require written == {1, 2} } or { require false }",
}


@pytest.mark.parametrize("name", DISCARDED_COMMITS)
def test_a_commit_in_a_discarded_step_explains_no_rows(spec, name):
    (job,) = load(spec(TWO_KEYS.substitute(finish=DISCARDED_COMMITS[name])))
    assert check(job).result("half_transaction").word == "violated"


def test_a_commit_before_a_range_error_is_not_sampled(spec):
    (job,) = load(spec(TWO_KEYS.substitute(finish="tx.commit; rows[1] := 3 - written.len")))
    readings = {stated.name: stated.promise for stated in find_all_readings(unchosen(job))}
    sampled = half_transactions.state_with_sampled_shapes(job, readings["half_transaction"])
    assert {shape.keys for shape in sampled.shapes} == {("1", "2")}


@pytest.mark.parametrize("is_sampled", [True, False])
def test_a_commit_of_one_key_explains_the_rows(spec, monkeypatch, is_sampled):
    if not is_sampled:
        monkeypatch.setattr(half_transactions, "_sample_shapes", lambda *_: set())
    (job,) = load(spec(TWO_KEYS.substitute(finish="tx.commit")))
    assert list_readings(check(job))["half_transaction"] == "holds"


#: The second thread commits, so traces call its session by that thread's name.
NAMED_THREAD = """history tx: transactions<1..2, 0..1>
guarantee atomicity(tx, Store.rows)
faults { restart Store at most 1 }
role Store {
  stable rows: map<1..2, 0..1>
  stable began: bool = false
  process idler { skip }
  process writer {
    await not began
    atomic { began := true; tx.begin }
    atomic { tx.write(1, 1); rows[1] := 1 }
    tx.commit
  }
}"""


def test_the_shape_of_a_named_thread_is_found_by_a_search(spec, monkeypatch):
    monkeypatch.setattr(half_transactions, "_sample_shapes", lambda *_: set())
    (job,) = load(spec(NAMED_THREAD))
    assert list_readings(check(job))["half_transaction"] == "holds"


def test_a_check_shows_the_half_transaction(run):
    result = run("disconnect_commits").result("half_transaction")
    assert "takes effect with key 1 := 1," in result.trace.diagnosis.sentence


def test_a_violation_from_the_order_of_recording_says_so(run):
    report = run("batch_writes")
    for name in ("serializable", "durability"):
        (advice,) = report.result(name).trace.diagnosis.details
        assert "tx[client].write" in advice

    forgetful = run("batch_writes", ("k: v for", "k: 0 for"))
    assert not forgetful.result("durability").trace.diagnosis.details


def test_an_unknown_outcome_is_no_response(run):
    report = run(
        "timeout_retry", UNKNOWN, ("tx.abort", "tx.cancel"), ("acid(tx, Db.rows)", "available(tx)")
    )
    assert report.result("available").word == "violated"


@pytest.mark.parametrize(
    "event", ["tx.ready(1)", "tx.ready({1}, {2})", "tx.unknown(1)", "unknown tx"]
)
def test_a_malformed_event_is_an_error(run, event):
    with pytest.raises(Mistakes, match="D30"):
        run("timeout_retry", ("skip", event))
