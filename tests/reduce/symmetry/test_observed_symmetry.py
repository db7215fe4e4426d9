"""The observer of transactions is symmetric where no verdict depends on whose aborted write is read."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.reduce.plan import at_once, only
from tests.support.common import words


@pytest.mark.parametrize(
    ("level", "word", "is_symmetric"),
    [("read_committed", "violated", True), ("read_uncommitted", "holds", False)],
)
def test_equal_aborted_writes_are_read(spec, level, word, is_symmetric):
    path = spec(f"""history tx: transactions<0..0, 0..1> = 0
        var aborted: 0..2
        role C[3] {{ var done: bool
          action write when not done and aborted < 2 {{
            tx.begin; tx.write(0, 1); tx.abort; aborted += 1; done := true }}
          action read when not done and aborted == 2 {{
            tx.begin; tx.read(0, 1); tx.commit; done := true }} }}
        guarantee {level}(tx)""")
    report = check(*load(path), Options(reductions=at_once(only("symmetry")), minimise=False))
    assert words(report) == {level: word}
    assert ("symmetry" in report.statistics.applied) == is_symmetric
