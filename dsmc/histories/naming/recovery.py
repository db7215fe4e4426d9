"""Names what is wrong with a recovery that violates atomicity or durability.

The observers forget the transactions, so this module works from all writes of the run. It starts with
every transaction that has not aborted, and rules one out if it is the last to write a key and the store
has recovered another value. If any set of transactions explains the recovery, those that remain do.

Example: T writes x := 1 and y := 1, and the store recovers x = 1 and y = 0. The value of y rules T out, which
leaves x unexplained: a *torn transaction*.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence

from dsmc.base.frozen import Frozen
from dsmc.histories import words
from dsmc.histories.model import Status, Value
from dsmc.histories.naming import Breach


class RecordedWrite(Frozen):
    """A write, with the status that its transaction has at the recovery."""

    #: Its number among the events of the history. A breach cites these numbers.
    position: int
    transaction: str
    status: Status
    key: Value
    value: Value


class Recovery(Frozen):
    """The rows that a node has recovered, and the writes that were recorded before, oldest first."""

    #: Empty for the rows at rest.
    node: str
    rows: Mapping[Value, Value]
    writes: Sequence[RecordedWrite]
    initial_value: Value
    #: Its number among the events of the history.
    position: int = 0

    def list_writes(self, key: Value) -> list[RecordedWrite]:
        """Return the writes of a key, oldest first."""
        return [write for write in self.writes if write.key == key]

    def describe(self, key: Value) -> str:
        """Say which value was recovered for a key."""
        subject = f"{self.node} recovered" if self.node else "the run ends with"
        return f"{subject} {words.key(key)} = {words.value(self.rows[key])}"

    def is_explained(self) -> bool:
        """Return whether some set of transactions, without an aborted one, leaves these rows."""
        missing = find_missing_writes(self)
        return all(_is_explained(self, key, missing) for key in self.rows)

    def lacks_commit(self) -> bool:
        """Return whether the rows rule out a committed transaction."""
        return any(write.status is Status.OK for write in find_missing_writes(self).values())

    def list_shown(self) -> list[RecordedWrite]:
        """Return the writes without which the recovered value of their key has no explanation."""
        missing = find_missing_writes(self)
        shown = []
        for key in self.rows:
            last = _find_last_write(self, key, missing)
            if last is not None and not _is_explained(self, key, {*missing, last.transaction}):
                shown.append(last)
        return shown


def name_atomicity_breach(recovery: Recovery) -> Breach:
    """Return why no set of transactions explains a recovery."""
    missing = find_missing_writes(recovery)
    key = next(key for key in recovery.rows if not _is_explained(recovery, key, missing))
    sources = [write for write in recovery.list_writes(key) if write.value == recovery.rows[key]]
    if not sources:
        clause = f"{recovery.describe(key)}, but no write of that value had been recorded"
        return Breach("unwritten value", clause)

    kept = sources[-1]
    if kept.status is Status.FAIL:
        writer = f"the aborted transaction {kept.transaction}"
        clause = f"{recovery.describe(key)}, which {writer} wrote"
        return Breach("aborted write", clause, (kept.position,))

    lost = missing[kept.transaction]
    clause = (
        f"{kept.transaction} wrote {describe_write(kept)} and {describe_write(lost)},"
        f" but {recovery.describe(key)}"
    )
    if lost.key != key:
        clause += f" and {words.key(lost.key)} = {words.value(recovery.rows[lost.key])}"
    return Breach("torn transaction", clause, (kept.position, lost.position))


def name_durability_breach(recovery: Recovery) -> Breach:
    """Return a committed write that a recovery does not reflect."""
    missing = find_missing_writes(recovery).values()
    committed = [write for write in missing if write.status is Status.OK]
    lost = _find_rolled_back_commit(recovery) or committed[0]
    clause = (
        f"{lost.transaction} wrote {describe_write(lost)} and committed,"
        f" but {recovery.describe(lost.key)}"
    )
    return Breach("lost commit", clause, (lost.position,))


def _find_rolled_back_commit(recovery: Recovery) -> RecordedWrite | None:
    """Return a committed write such that neither it nor any later write has the recovered value."""
    for key, value in recovery.rows.items():
        for write in reversed(recovery.list_writes(key)):
            if write.value == value:
                break
            if write.status is Status.OK:
                return write
    return None


def find_missing_writes(recovery: Recovery) -> dict[str, RecordedWrite]:
    """Map each transaction that is ruled out to a write of it that the recovery lacks."""
    missing: dict[str, RecordedWrite] = {}
    while True:
        for key, value in recovery.rows.items():
            last = _find_last_write(recovery, key, missing)
            if last is not None and last.value != value:
                missing[last.transaction] = last
                break  # that uncovers older writes, also of the keys before this one
        else:
            return missing


def _find_last_write(
    recovery: Recovery, key: Value, ruled_out: Container[str]
) -> RecordedWrite | None:
    for write in reversed(recovery.list_writes(key)):
        if write.status is not Status.FAIL and write.transaction not in ruled_out:
            return write
    return None


def _is_explained(recovery: Recovery, key: Value, ruled_out: Container[str]) -> bool:
    last = _find_last_write(recovery, key, ruled_out)
    expected = recovery.initial_value if last is None else last.value
    return recovery.rows[key] == expected


def describe_write(write: RecordedWrite) -> str:
    """Return a write as an assignment."""
    return f"{words.key(write.key)} := {words.value(write.value)}"
