"""The law that an irrelevant detail costs no proof holds for each detail, and can fail."""

from dataclasses import replace

import pytest

from tests.support.laws.respelling.details import REWRITES, compare_proofs
from tests.support.laws.respelling.stored import read_spec
from tests.support.laws.subject import open_subject

HANDOVER = """spec handover
var written: bool = false
var ready: bool = false
role Writer { process { written := true; ready := true } }
invariant safe { ready implies written }
"""


def compare(name):
    with open_subject(replace(read_spec("selected_end"), text=HANDOVER)) as subject:
        return list(compare_proofs(subject, REWRITES[name]))


@pytest.mark.not_in_ci(but=["unsent"])
@pytest.mark.parametrize("name", REWRITES)
def test_a_detail_costs_no_proof(name):
    assert [str(one) if one.differences else one.rules for one in compare(name)] == [(name,)] * 3


def test_a_lost_proof_is_reported(monkeypatch):
    monkeypatch.setattr("dsmc.search.invariants.bounds.FEW_SCALARS", 10**9)
    kinds = {one.kind for outcome in compare("unsent-messages") for one in outcome.differences}
    assert kinds == {"unsent-messages: a proof is lost"}
