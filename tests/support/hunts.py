"""Edits the schedule, so that side work starts in searches that are too short to earn any."""

import math

from dsmc.checker.plan import schedule
from dsmc.checker.plan.schedule import SideWorkKind

#: For each kind, the values with which its tasks apply in any pause.
_THRESHOLDS = {
    SideWorkKind.SMALLER: {"plan.side_work.HOPELESS": ((0, 0),)},
    SideWorkKind.HUNTS: {"plan.hunts._LONG_WORK": 0},
    SideWorkKind.PROOF: {"plan.side_work.HOPELESS": ((0, 0),)},
    SideWorkKind.ZONES: {"plan.symbolic._is_fragmented": lambda _: True},
    SideWorkKind.WIDE_HUNTS: {"plan.hunts._SLOW_WORK": 0},
    SideWorkKind.REDUCTIONS: {"plan.escalation.Reanalyser._is_long": lambda *_: True},
}


def edit_share(monkeypatch, kind, **fields):
    """Replace fields in a row of the table. A proof still waits under `--first`."""
    list_shares = schedule.list_shares

    def list_edited(**named):
        shares = list_shares(**named)
        is_held_back = kind is SideWorkKind.PROOF and named["is_urgent"]
        return shares if is_held_back else shares | {kind: shares[kind]._replace(**fields)}

    monkeypatch.setattr(schedule, "list_shares", list_edited)


def switch_off(monkeypatch, *kinds):
    """Give some kinds of side work no turn."""
    for kind in kinds:
        edit_share(monkeypatch, kind, start=math.inf)


def run_at_once(monkeypatch, kind, **fields):
    """Give a kind of side work its first turn at the first milestone of each search."""
    edit_share(monkeypatch, kind, **{"start": 0, **fields})
    for name, value in _THRESHOLDS.get(kind, {}).items():
        monkeypatch.setattr(f"dsmc.checker.{name}", value)


def check_instances_early(monkeypatch, **fields):
    """Let every search that grows seem long enough for all smaller instances."""
    edit_share(monkeypatch, SideWorkKind.SMALLER, start=0, during=schedule.SearchKind.ANY, **fields)
    monkeypatch.setattr("dsmc.checker.explanations.smaller.schedule._is_late", lambda _: True)


def hasten_hunts(monkeypatch, fraction=1, first=0.01, shorten=schedule.SHORTEN_WORK):
    """Give hunts a `fraction` of the search's work in each pause, from the `first` work on."""
    run_at_once(
        monkeypatch, SideWorkKind.HUNTS, start=first / fraction, first=first, fraction=fraction
    )
    monkeypatch.setattr(schedule, "LEAST_TURN", first)
    monkeypatch.setattr(schedule, "SHORTEN_WORK", shorten)
