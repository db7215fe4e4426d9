"""Every shortcut has classified every feature of the language, and declines what it does not allow."""

import importlib.util

import pytest

import dsmc
from dsmc.base.frozen import replace
from dsmc.frontend.compile import unchosen
from dsmc.ir.features import list_all_features, list_features
from dsmc.ir.shortcuts import REVIEWED, SHORTCUTS, Shortcut
from tests.support.common import ROOT

STORE = """
message Put fifo
role Store {
  stable full: bool = false
  on Put { full := true }
  on crash { full := false }
  strong fair action put { send Put to self }
}
faults { restart Store when Store.full; lose at most 1 }
transition quiet { network.len < 2 }
"""
STORE_FEATURES = {
    *("restart", "unlimited restart", "conditional restart", "lose"),
    *("fifo", "stable", "handler", "action", "on crash", "strong fair", "Transition", "network"),
}


def test_the_groups_have_every_feature_of_the_language():
    assert list_all_features() == REVIEWED


@pytest.mark.parametrize("row", SHORTCUTS, ids=lambda row: row.name)
def test_a_row_either_allows_or_declines_each_feature(row):
    assert row.allows | row.declines == list_all_features()
    assert not row.allows & row.declines
    assert importlib.util.find_spec(f"dsmc.{row.module}")


def test_the_design_note_names_every_row():
    note = (ROOT / "docs" / "design" / "shortcuts.md").read_text(encoding="utf-8").lower()
    assert [row.name for row in SHORTCUTS if row.name not in note] == []


def test_the_features_of_a_spec(spec):
    (job,) = dsmc.load(spec(STORE))
    assert list_features(unchosen(job)) - {"internal"} == STORE_FEATURES


def test_a_shortcut_applies_only_to_what_it_allows_and_unless_it_is_switched_off(spec):
    (job,) = dsmc.load(spec(STORE))
    row = Shortcut("example", "ir.shortcuts", "", "", allows=REVIEWED - {"fifo"})
    assert not row.applies(unchosen(job))
    assert row.applies(unchosen(job), despite=["fifo"])

    switched_off = replace(job, disabled_shortcuts=frozenset({"example"}))
    assert not row.applies(unchosen(switched_off), despite=["fifo"])
