"""The warning that a rollback erases an event, but not an effect of the same transaction."""

import pytest

from dsmc import load
from dsmc.frontend.compile import program_of
from dsmc.frontend.pitfalls.rollbacks import check_rollbacks
from tests.support.common import ROOT

SPEC = """spec shop
import "std/database.dsm"
import "std/queue.dsm"
import "std/rpc.dsm"
import "std/store.dsm"
const OFF = false
use db: Database<1..1, bool>
use outbox: Database<1..1, bool> with db
use other: Database<1..1, bool>
use cards: Store<1..1, bool> { const UNKNOWN_OUTCOMES = 1; const STALE_READS = 1 }
use jobs: Queue<Bank, 1..1>
use rpc: RemoteCall<Shop, Bank, bool, bool>
message Mail
history s: saga<1..2>
history b: broadcast<1..1>
role Bank {
  on Mail { skip }
  on jobs.deliver(job) { skip }
  on rpc.serve(client, request) { return true }
}
role Shop {
  volatile tried: bool = false
  stable charged: bool = false
  start { s.begin }
  process { %s }
}
"""
CHARGE = "db.begin(); cards.put(1, true); %s; db.rollback(); s.end(false)"
STAYING = [
    "send Mail to Bank",
    "broadcast Mail to Bank",
    "rpc.call(Bank.1, true)",
    "jobs.publish(1)",
    "cards.put(1, true)",
    "cards.delete(1)",
    "other.write(1, true)",
    "charged := true",
]
HARMLESS = [
    "db.write(1, true)",
    "outbox.insert(1, true)",
    "other.read(1)",
    "cards.get(1)",
    "cards.list()",
    "tried := true",
    "if OFF { send Mail to Bank }",
]


@pytest.fixture
def warn(spec):
    return lambda code: list(check_rollbacks(program_of(*load(spec(SPEC % code)))))


@pytest.mark.not_in_ci(but=["send Mail to Bank"])
@pytest.mark.parametrize("effect", STAYING)
def test_an_outside_effect_is_named(warn, effect):
    (warning,) = warn(f"db.begin(); {effect}; s.step(1); db.commit()")
    assert warning.span.text == "s.step(1)"
    assert [note.span.text for note in warning.notes] == [effect]


@pytest.mark.not_in_ci("b.deliver(1)", "s.step(1)")
@pytest.mark.parametrize("event", ["s.step(1)", "s.compensate(1)", "b.deliver(1)"])
def test_the_effect_may_follow_the_event(warn, event):
    assert (
        len(warn(f"db.begin(); {event}; on commit {{ s.end }}; jobs.publish(1); db.commit()")) == 1
    )


def test_what_leaves_nothing_behind_is_no_effect(warn):
    assert not warn(f"db.begin(); {'; '.join(HARMLESS)}; s.step(1); db.commit()")


@pytest.mark.not_in_ci(but=["on commit"])
@pytest.mark.parametrize(
    "code",
    [
        CHARGE % "atomic { s.step(1) }",
        CHARGE % "on commit { s.step(1) }",
        CHARGE % "s.end",
        "send Mail to Bank; db.begin(); s.step(1); db.commit(); send Mail to Bank",
        "loop { db.begin(); either { s.step(1) } or { send Mail to Bank }; db.commit() }",
        "db.begin(); s.step(1); try { db.commit() } catch { send Mail to Bank }",
    ],
)
def test_a_stated_intent_or_another_transaction_gives_no_warning(warn, code):
    assert not warn(code)


def test_it_stops_a_check_and_its_help_finds_the_bug(spec, run_dsmc):
    text = """spec shop
import "std/database.dsm"
use db: Database<1..1, bool>
history s: saga<1..1>
var is_charged: bool = false
role Shop {
  process {
    s[self].begin; db.begin(); is_charged := true; %s
    either { db.commit(); s[self].end } or { db.rollback(); s[self].end(false) }
  }
}
guarantee all_or_compensated(s)
"""
    unmarked = run_dsmc("check", spec(text % "s[self].step(1)"))
    assert unmarked.exit_code == 2
    assert "error[D857]" in unmarked.output
    advice = " ".join(unmarked.output.split())
    assert advice.index("record it where that happens") < advice.index(
        "`atomic { s[self].step(1) }`"
    )
    assert run_dsmc("check", spec(text % "atomic { s[self].step(1) }")).exit_code == 1


def test_no_shipped_spec_gets_it():
    paths = [path for path in ROOT.glob("specs/**/*.dsm") if "database.dsm" in path.read_text()]
    programs = [program_of(load(path)[0]) for path in paths]
    assert programs
    assert [warning for program in programs for warning in check_rollbacks(program)] == []
