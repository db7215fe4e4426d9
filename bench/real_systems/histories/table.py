"""The tables: a row for each history, a column for what is asked of it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from bench.page import digits, table
from dsmc.base.frozen import Frozen
from dsmc.histories.verdict import Undecided, Verdict
from dsmc.traces.render.history_text import word

TITLE = "# How long recorded histories take"

NOTES = """\
* Each cell gives the verdict and the seconds on one thread, including indexing but not reading the file.
* Linearizability: 10 or 50 clients of a simulated object, with some pending operations; and the slowest of
  the Jepsen etcd logs from Porcupine's test data, if `DSMC_ETCD_LOGS` names their folder.
* Isolation: 25 sessions with 8 register accesses per transaction, on 10,000 keys (*hot*: 1,000; *zipf*:
  skewed), or list appends. The store uses snapshots or runs serially. *By session*: recorded without times.
* Bold marks a missing verdict or an unusually slow check."""


class Row(Frozen):
    """What was asked of so many operations or transactions; `most`: the seconds it may take."""

    name: str
    size: int
    asked: str
    verdict: Verdict
    seconds: float
    most: float

    @property
    def is_late(self) -> bool:
        """Did it take too long, or end without a verdict?"""
        return self.seconds > self.most or isinstance(self.verdict, Undecided)

    def __str__(self) -> str:
        return f"{self.name:26} {self.asked:20} {self._told}, at most {self.most:g} s"

    @property
    def cell(self) -> str:
        """The verdict and the seconds; in bold where it is late."""
        return f"**{self._told}**" if self.is_late else self._told

    @property
    def _told(self) -> str:
        return f"{word(self.verdict)}, {digits(self.seconds)} s"


def render(heading: Sequence[str], rows: Sequence[Row]) -> str:
    """The Markdown page: a table for each set of questions."""
    lines = [TITLE, "", *(f"* {line}" for line in heading), ""]
    histories = [list(found) for _, found in groupby(rows, key=lambda row: row.name)]
    for asked, alike in groupby(histories, key=_asked):
        columns = ["history", "size", *(f"`{name}`" for name in asked)]
        lines += [*table(columns, [list(_cells(found)) for found in alike]), ""]
    return "\n".join([*lines, NOTES, ""])


def _asked(found: Sequence[Row]) -> list[str]:
    return [row.asked for row in found]


def _cells(found: Sequence[Row]) -> Iterator[str]:
    yield found[0].name
    yield f"{found[0].size:,}"
    yield from (row.cell for row in found)
