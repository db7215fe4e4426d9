"""Finds the stricter readings of the guarantees that are checked on a recording of events."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.graphs import find_reachable
from dsmc.histories.declarations.model import Premise
from dsmc.histories.events.guarantees import Guarantee
from dsmc.histories.events.model import Assumptions, Events
from dsmc.histories.formats.mistakes import UNKNOWN, refuse_all


def select_readings(
    guarantee: Guarantee, stated: Collection[Guarantee], recording: Events, assumptions: Assumptions
) -> Iterator[Guarantee]:
    """Yield the readings of a guarantee that apply to a recording, and are neither stated nor excused."""
    for reading, premise in guarantee.list_readings():
        is_skipped = reading in stated or reading.name in assumptions.excuses
        is_only_at_rest = not reading.declaration.safety
        if is_skipped or (is_only_at_rest and assumptions.partial):
            continue
        if _is_met(premise, stated, recording):
            yield reading


def _is_met(premise: Premise, stated: Iterable[Guarantee], recording: Events) -> bool:
    match premise:
        case Premise.RESTART:
            failures = (event for own in recording.failures.values() for event in own)
            return any(event.method == "restart" for event in failures)
        case Premise.DESTINATIONS:
            return any(event.destinations is not None for event in recording.iterate_all())
        case Premise.NO_SAGA_OUTCOME:
            return all(guarantee.declaration.name != "all_or_compensated" for guarantee in stated)
        case _:
            assert premise is Premise.NONE
            return True


def check_excuses(excuses: Sequence[str], stated: Iterable[Guarantee]) -> None:
    """Raise `Mistakes` for a name that is no reading of the stated guarantees, or of their readings."""

    def list_direct(guarantee: Guarantee) -> list[Guarantee]:
        return [reading for reading, _ in guarantee.list_readings()]

    direct = [reading for guarantee in stated for reading in list_direct(guarantee)]
    names = sorted(reading.name for reading in find_reachable(direct, list_direct))
    for excuse in excuses:
        if excuse not in names:
            choice = f"choose from {', '.join(names)}" if names else "remove --excuses"
            message = f"`{excuse}` is not a stricter reading of the checked guarantees"
            refuse_all(message, did_you_mean(excuse, names) or choice, UNKNOWN)
