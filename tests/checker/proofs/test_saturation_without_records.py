"""After a false alarm, saturation is tried again with every variable exact."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.reduce.plan import Reductions, at_once

#: `acked` becomes a record, which forgets that an acknowledgement has arrived.
TRIMMING = """message Have(count: 0..2)
role Primary {
  var acked: map<Backup, 0..2> = [b: 0 for b in Backup]
  var trimmed: 0..2 = 0
  on Have(count) from backup in Backup { acked[backup] := max(acked[backup], count) }
  timeout trim {
    let safe = min(acked[b] for b in Backup)
    assert safe >= trimmed
    trimmed := safe
  }
}
role Backup[2] {
  var count: 0..2 = 0
  action store when count < 2 { count += 1 }
  timeout report { send Have(count) to Primary }
}
invariant nothing_needed_is_trimmed { forall b in Backup: Primary.trimmed <= b.count }
"""
OPTIONS = Options(engine="python", threads=1, hunt=False, reductions=at_once(Reductions()))


@pytest.mark.not_in_ci("max")
@pytest.mark.parametrize(("choice", "verdict"), [("min", "holds"), ("max", "violated")])
def test_the_second_attempt_proves_only_what_holds(spec, choice, verdict):
    (job,) = load(spec(TRIMMING.replace("min(acked[b]", f"{choice}(acked[b]")))
    report = check(job, OPTIONS)
    assert report.result("nothing_needed_is_trimmed").word == verdict

    attempts = [entry for entry in report.attempts if not entry.variant]
    with_record, without, *_ = (entry.prepared for entry in attempts if entry.prepared)
    assert "facts saturated (Have, Primary.acked)" in with_record
    assert "facts saturated (Have)" in without
    last_search = [entry for entry in attempts if entry.statistics][-1]
    assert (last_search.reason == "saturation") == (verdict == "holds")
