"""The wrong results of earlier versions, for which alone saved states or proofs are discarded.

Saved work names the corrections that its writer had. A later one discards it if it applies to the spec.
Any change of states or verdicts must be listed here, or a wrong proof would be reused. That includes
changes of the library, because a resumed check uses the library text with which it began.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from dsmc.base.frozen import Frozen
from dsmc.frontend.project import Job
from dsmc.ir.system import System


class Correction(Frozen):
    """An error of earlier versions. Its `name` is stored, so it never changes."""

    name: str
    text: str
    applies: Callable[[Job, System], object]
    #: Whether the error was in the library or the lowering. Work on a system that is still the same
    #: stays valid then. An error of an observer, a reduction or an engine does not show in the system.
    is_in_system: bool = True
    #: If there are any, it concerns only searches with one of these reductions.
    switches: tuple[str, ...] = ()


CORRECTIONS: tuple[Correction, ...] = ()


def list_names() -> tuple[str, ...]:
    """Return what new work stores: the names of all corrections."""
    return tuple(one.name for one in CORRECTIONS)


def list_corrections(job: Job, system: System, known: Collection[str] = ()) -> list[Correction]:
    """Return the corrections that apply to a spec, except those that the writer of some work had."""
    return [one for one in CORRECTIONS if one.name not in known and one.applies(job, system)]


def select_for(corrections: Collection[Correction], switches: Collection[str]) -> list[Correction]:
    """Return the corrections that concern a search with some reductions."""
    return [one for one in corrections if not one.switches or {*switches} & {*one.switches}]
