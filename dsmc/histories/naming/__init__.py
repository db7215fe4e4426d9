"""Names the anomaly behind a violated guarantee, in one sentence.

A specific name is given only if the history contains that pattern; otherwise the name is the
guarantee's negation.
"""

from __future__ import annotations

from dsmc.base.frozen import Frozen
from dsmc.histories.model import Value


class Breach(Frozen):
    """An anomaly. `clause` says what happened, and `cited` lists its evidence, the culprit last.

    Evidence is an operation's number, a transaction's name, or for single events the triple of
    node (None for any), method and value. `absent` is a node, with what it has failed to do by the
    end; if that is a delivery, `awaited` holds the message. A breach that `is_specific`
    needs no further proof than its clause.
    """

    name: str
    clause: str
    cited: tuple[Value, ...] = ()
    absent: tuple[Value, str] | None = None
    awaited: tuple[Value, ...] = ()
    is_specific: bool = True
    #: What people read, where the `name`, which programs rely on, claims more than this history shows.
    heading: str = ""

    @property
    def sentence(self) -> str:
        """The heading or the name, then the clause."""
        heading = self.heading or self.name
        return f"{heading[0].upper()}{heading[1:]}: {self.clause}."
