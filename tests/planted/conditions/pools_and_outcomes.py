"""The conditions of competing consumers, and of sagas that state their outcome."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault, Skip

_DELIVERY = "histories.observing.delivery"
_SAGAS = "histories.observing.sagas"
_POOLS = "guarantees/broadcast/test_competing_consumers.py::test_a_role_is_one_receiver"
_OUTCOMES = (
    "guarantees/sagas/test_saga_outcomes.py::test_observers_and_monitors_follow_the_definition"
)

FAULTS = {
    "pools: one correct worker keeps the duty": Fault(
        _POOLS, Edit(_DELIVERY, "has_crashed = all(", "has_crashed = any(")
    ),
    "pools: the monitor shares deliveries": Fault(
        "guarantees/test_definitions_of_events.py::test_observers_and_monitors_follow_the_definitions[pool]",
        Skip("reduce.monitors.broadcast", "BroadcastMonitor._for_receiver", "record(node)"),
    ),
    "saga outcomes: a failure leaves no step": Fault(
        _OUTCOMES, Edit(_SAGAS, "saga.active and not is_success", "False")
    ),
    "saga outcomes: a success has its steps": Fault(
        _OUTCOMES, Edit(_SAGAS, "is_success and missing", "False")
    ),
    "saga outcomes: a success is final": Fault(
        _OUTCOMES, Skip(_SAGAS, "AllOrCompensated._is_untaken_alternative")
    ),
    "saga outcomes: the monitor checks them": Fault(
        _OUTCOMES, Skip("reduce.monitors.sagas", "_misstates_outcome", "x.FALSE")
    ),
}
