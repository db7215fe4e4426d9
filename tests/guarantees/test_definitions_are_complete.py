"""Every declared guarantee is compared with a definition that shares no code with its checker."""

import re

from dsmc.histories.declarations import DECLARATIONS, Subject
from tests.support.common import ROOT
from tests.support.definitions import operations, recovery, transactions
from tests.support.definitions.event_histories import SETTINGS
from tests.support.definitions.workloads import WORKLOADS
from tests.support.specs import AVAILABILITY_FORMS

#: These have a test of their own, and no table.
SINGLE = {
    (Subject.SAGA, "all_or_compensated"): (
        "guarantees/test_broadcast_commit_saga_and_isolation.py",
        "test_saga",
    ),
    (Subject.SAGA, "exactly_once"): (
        "guarantees/sagas/test_sagas.py",
        "test_the_observer_follows_the_definition",
    ),
    (Subject.REPLICAS, "available"): (
        "guarantees/availability/test_availability.py",
        "test_replicas_agree_with_the_definition",
    ),
    (Subject.BROADCAST, "available"): (
        "guarantees/availability/test_availability.py",
        "test_a_sender_delivers_its_own_messages",
    ),
    (Subject.TRANSACTIONS, "no_uncommitted_read"): (
        "guarantees/transactions/test_uncommitted_reads.py",
        "test_the_observer_agrees_with_the_definition",
    ),
    (Subject.TRANSACTIONS, "serializable_effects"): (
        "guarantees/transactions/test_definitions_of_outcomes.py",
        "test_serializable_effects_follows_its_definition",
    ),
    (Subject.TRANSACTIONS, "no_lost_effect"): (
        "guarantees/transactions/test_definitions_of_outcomes.py",
        "test_no_lost_effect_follows_its_definition",
    ),
    (Subject.OPERATIONS, "convergent"): (
        "histories/test_definitions_of_workloads.py",
        "test_a_recording_has_converged_if_the_final_reads_agree",
    ),
}


def list_compared():
    availability = [f"available{words.replace(',', '')}" for words in AVAILABILITY_FORMS.values()]
    of_operations = (*operations.OF_ANY_OBJECT, *operations.OF_REGISTERS)
    for title in (*of_operations, *WORKLOADS, *availability):
        yield Subject.OPERATIONS, title
    levels = (*transactions.LEVELS, *transactions.BRACKETS)
    for title in (*levels, *transactions.ANOMALIES, *recovery.DEFINITIONS, *availability):
        yield Subject.TRANSACTIONS, title
    for setting in SETTINGS.values():
        subject = Subject(re.match(r"history h: (\w+)", setting.text)[1])
        for guarantee in setting.guarantees:
            name, _, *words = re.findall(r"\w+", guarantee)
            yield subject, " ".join((name, *words))
    yield from SINGLE


def test_every_guarantee_is_compared_with_its_definition():
    for file, test in SINGLE.values():
        assert f"\ndef {test}(" in (ROOT / "tests" / file).read_text(encoding="utf-8")

    declared = {(one.subject, one.title) for one in DECLARATIONS if not one.stands_for}
    assert declared <= set(list_compared())


def test_every_level_that_a_spec_can_state_is_compared_through_its_observer():
    stated = {one.title for one in DECLARATIONS if not one.is_for_recordings}
    assert stated & {*transactions.LEVELS, *transactions.BRACKETS} == {*transactions.OF_MODELS}
