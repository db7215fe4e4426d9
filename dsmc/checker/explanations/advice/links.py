"""Points to the FIFO link in which old heartbeats wait, and says how to empty it.

Example: a node reports its clock forever. The link then holds any rising sequence of reports, and merging
identical messages does not help. A `synchronous` message is handled as it is sent, so it never waits.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.graphs import find_reachable
from dsmc.checker.explanations.state_parts import Link, StatePart
from dsmc.checker.options import Report
from dsmc.frontend.compile import unchosen
from dsmc.frontend.repetition import list_repeated_kinds
from dsmc.ir.faults import FAULTS
from dsmc.ir.marks import list_message_kinds
from dsmc.ir.protocol import Program
from dsmc.ir.system import System
from dsmc.traces.runs.alike import find_queued_kinds


def advise_on_links(report: Report, parts: Sequence[StatePart]) -> Iterator[str]:
    """Yield advice for the first of some parts that is a link in which a repeated kind of message waits."""
    for part in parts:
        if not (part.link and part.waiting_kinds):
            continue
        program = unchosen(report.job)
        heartbeats = part.waiting_kinds & list_repeated_kinds(program)
        kinds = _add_neighbours(report.system, heartbeats)
        if heartbeats and all(_may_be_synchronous(program, kind) for kind in kinds):
            reason = (
                ", since they share a link and must stay in order" if kinds != heartbeats else ""
            )
            yield (
                f"old {_quote(heartbeats)} messages wait on their way from {part.link.sender}"
                f" to {part.link.receiver}: declare {_quote(kinds)} `synchronous`{reason};"
                " that leaves out the runs in which they are delayed"
            )
            return


def _may_be_synchronous(program: Program, kind: str) -> bool:
    """Return whether the spec declares a kind of message, and nothing happens to it in flight."""
    message = program.message(kind)
    is_struck = any(FAULTS[f.name].verb and f.message in ("", kind) for f in program.faults)
    return not (message.instance or message.lossy or message.delay or is_struck)


def _add_neighbours(system: System, kinds: frozenset[str]) -> frozenset[str]:
    """Add the kinds that share a link with these. A synchronous message would overtake them."""
    links = {kind: _list_links(system, kind) for kind in find_queued_kinds(system)}

    def list_neighbours(kind: str) -> list[str]:
        return [other for other in links if links[other] & links[kind]]

    return frozenset(find_reachable(kinds, list_neighbours))


def _list_links(system: System, kind: str) -> set[Link]:
    """Return the links from each role that sends a kind of message to each that receives it."""
    senders = {a.origin.role for a in system.actions if kind in list_message_kinds(a.body, "send")}
    receivers = {a.origin.role for a in system.actions if a.origin.receives == kind}
    return {Link(sender, receiver) for sender in senders for receiver in receivers}


def _quote(kinds: frozenset[str]) -> str:
    return " and ".join(f"`{kind}`" for kind in sorted(kinds))
