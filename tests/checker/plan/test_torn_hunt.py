"""The hunt among crashes that keep one unsynced entry finds bugs early, and proves nothing."""

import dsmc
from dsmc.checker import api
from tests.support.common import ROOT, words

FEW_WRITES = """role Store {
  buffered rows: map<1..4, map<1..4, bool>>
  action write { atomic { for k in 1..3 { rows[k][1] := true } } }
}
faults { restart Store at most 1 with torn writes }
fun kept(): 0..4 = count(k for k in 1..4 if Store.rows[k][1])
invariant not_one { kept() != 1 }
invariant not_two { kept() != 2 }
invariant not_four { kept() != 4 }
reachable two { kept() == 2 }
eventually always settles { kept() != 2 }
scenario keeps_two { ...; expect kept() == 2 }
"""


def test_one_of_twenty_entries_is_found_among_few_states():
    report = api.check(dsmc.load(ROOT / "bench/mechanisms/side_work/torn_rows.dsm")[0])
    assert words(report) == {"whole": "violated"}
    assert report.statistics.states < 100
    assert not report.result("whole").shortest


def test_the_hunt_changes_no_verdict(spec):
    (job,) = dsmc.load(spec(FEW_WRITES))
    hunted = api.check(job)
    assert any("one unsynced entry" in note for note in hunted.notes)
    assert words(hunted) == words(api.check(job, dsmc.Options(hunt=False)))
