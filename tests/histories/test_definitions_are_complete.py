"""Every declared guarantee is compared with a definition that shares no code with its checker."""

import re

from dsmc.histories.declarations import DECLARATIONS, Subject
from tests.frontend import test_availability, test_promises
from tests.histories import (
    test_definitions_of_outcomes,
    test_definitions_of_workloads,
    test_saga_repeats,
    test_uncommitted_reads,
)
from tests.histories.test_definitions_of_events import SETTINGS
from tests.support.definitions import operations, recovery, transactions

#: These have a test of their own, and no table.
SINGLE = {
    (Subject.SAGA, "all_or_compensated"): test_promises.test_saga,
    (Subject.SAGA, "exactly_once"): test_saga_repeats.test_the_observer_follows_the_definition,
    (Subject.REPLICAS, "available"): test_availability.test_replicas_agree_with_the_definition,
    (Subject.BROADCAST, "available"): test_availability.test_a_sender_delivers_its_own_messages,
    (Subject.TRANSACTIONS, "no_uncommitted_read"): (
        test_uncommitted_reads.test_the_observer_agrees_with_the_definition
    ),
    (Subject.TRANSACTIONS, "serializable_effects"): (
        test_definitions_of_outcomes.test_serializable_effects_follows_its_definition
    ),
    (Subject.TRANSACTIONS, "no_lost_effect"): (
        test_definitions_of_outcomes.test_no_lost_effect_follows_its_definition
    ),
    (Subject.OPERATIONS, "convergent"): (
        test_definitions_of_workloads.test_a_recording_has_converged_if_the_final_reads_agree
    ),
}


def list_compared():
    availability = [
        f"available{words.replace(',', '')}" for words in test_availability.FORMS.values()
    ]
    of_operations = (*operations.OF_ANY_OBJECT, *operations.OF_REGISTERS)
    for title in (*of_operations, *test_definitions_of_workloads.WORKLOADS, *availability):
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
    declared = {(one.subject, one.title) for one in DECLARATIONS if not one.stands_for}
    assert declared <= set(list_compared())


def test_every_level_that_a_spec_can_state_is_compared_through_its_observer():
    stated = {one.title for one in DECLARATIONS if not one.is_for_recordings}
    assert stated & {*transactions.LEVELS, *transactions.BRACKETS} == {*transactions.OF_MODELS}
