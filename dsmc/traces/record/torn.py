"""What a crash leaves of the writes that were not synced."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.backends.python.events import Event, Torn
from dsmc.ir.system import System
from dsmc.traces.record.changes import make_change
from dsmc.traces.record.data import Change
from dsmc.traces.record.phrases import Place
from dsmc.traces.record.terms import Shown


def list_unsynced(system: System, events: Iterable[Event]) -> Iterator[Change]:
    """Yield each unsynced entry or variable, with its values just before and after the crash."""
    for page in Torn.among(events):
        variable = system.variable(page.text)
        if variable.is_hidden:
            continue
        keys = tuple(Shown(*key) for key in page.keys)
        place = Place(variable.name, variable.short_name, page.node.value, keys)
        yield make_change(variable, place, page.kept.type, page.written.value, page.kept.value)
