"""What a decider answers, with what a person needs to believe it."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import Frozen
from dsmc.histories.naming import Breach


class Holds(Frozen):
    """The guarantee is kept; `witness` names the operations in an order that shows it, if any."""

    witness: tuple[int, ...] = ()


class Reason(Frozen):
    """One step of an explanation: `before` comes before `after`, or is at odds with it, because.

    `kind` is the field's word for the relation (`wr`, `ww`, `rw`, `session order`, `real time`,
    …), `before` and `after` are identities of operations, transactions or messages, and `because`
    is a clause that completes "before comes before after, because …". `key` names the key on
    which two transactions conflict. If a third transaction's read forces the order of two writes, then
    `through_reader` leads from `before` to that reader and, by the write that it missed, back again.
    """

    kind: str
    before: object
    after: object
    because: str
    key: str = ""
    through_reader: tuple[Reason, ...] = ()


class Citation(Frozen):
    """An operation or a transaction, and the place of its last event in the file."""

    id: object
    text: str
    line: int
    place: str


class Explanation(Frozen):
    """What a reader of a recorded history needs beside the proof of a violation."""

    breach: Breach | None = None
    citations: tuple[Citation, ...] = ()
    #: Pairs of a write and a cited read that returned its value.
    sources: tuple[tuple[int, int], ...] = ()
    #: If several keys were checked separately: their number, each one that fails with a summary, and
    #: those without a verdict.
    keys: int = 0
    failing: tuple[tuple[object, str], ...] = ()
    undecided: tuple[object, ...] = ()

    @property
    def sentence(self) -> str:
        """The anomaly in one sentence; empty if it needs the proof."""
        return self.breach.sentence if self.breach and self.breach.is_specific else ""


class Violated(Frozen):
    """The guarantee is broken.

    `anomaly` is the published name of what was found (`G1c`, `lost update`, `CyclicCO`, …),
    `sentences` explain it in words, `reasons` are the steps behind it (a cycle closes at its first
    `before`), and `involved` the identities of the operations or transactions it is about.
    """

    anomaly: str
    sentences: tuple[str, ...]
    reasons: tuple[Reason, ...] = ()
    involved: tuple[object, ...] = ()
    explanation: Explanation = Explanation()


class Undecided(Frozen):
    """No verdict: `why` says which limit was reached, or what the history does not tell."""

    why: str


Verdict = Holds | Violated | Undecided


def for_some(verdicts: Iterable[Verdict]) -> Verdict:
    """The verdict where one explanation is enough. If there is none, one violation is told."""
    others: list[Verdict] = []
    for verdict in verdicts:
        if isinstance(verdict, Holds):
            return verdict
        others.append(verdict)
    return next((one for one in others if isinstance(one, Undecided)), others[0])
