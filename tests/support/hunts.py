"""Edits the schedule, so that side work starts in searches that are too short to earn any."""

import math

from dsmc.checker.plan import schedule
from dsmc.checker.plan.schedule import Advance, Funding, SideWorkKind, Start


def edit_share(monkeypatch, kind, **fields):
    """Replace fields in a row of the table."""
    list_shares = schedule.list_shares

    def list_edited(*arguments, **named):
        shares = list_shares(*arguments, **named)
        return shares | {kind: shares[kind]._replace(**fields)}

    monkeypatch.setattr(schedule, "list_shares", list_edited)


def run_at_once(monkeypatch, kind, **fields):
    """Give a kind of side work a turn in every pause."""
    edit_share(monkeypatch, kind, starts=(Start(),), funding=Funding.EXTRA, **fields)


def hasten_hunts(monkeypatch, share=2, first=0.01, shorten=schedule.SHORTEN_WORK):
    """Give hunts a `share` of the search's work, whatever else it is paused for."""
    for kind in (SideWorkKind.HUNTS, SideWorkKind.VARIANT_HUNTS):
        edit_share(
            monkeypatch, kind, starts=(Start(),), first=first, advance=Advance(share, math.inf)
        )
    monkeypatch.setattr(schedule, "SHORTEN_WORK", shorten)
