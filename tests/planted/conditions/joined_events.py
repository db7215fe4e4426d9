"""Faults in the events that join an operation of a `Store`."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault, Skip

_TEST = "components/stores/test_joined_events.py::test_"
_VERDICTS = f"{_TEST}verdicts"
_REJECTIONS = f"{_TEST}the_client_cannot_act_in_the_step_of_the_store"
_CHECKER = "frontend.typecheck.statements.joined_events"
_LOWERING = "frontend.lower.late_events"

FAULTS = {
    "joined events: the client acts in the store's step": Fault(
        _REJECTIONS, Skip(_CHECKER, "_only_records")
    ),
    "joined events: the client reads in the store's step": Fault(
        _REJECTIONS, Skip(_CHECKER, "_list_plain_reads", "[]")
    ),
    "joined events: the arguments are read in the store's step": Fault(
        _VERDICTS, Edit(_CHECKER, "map(reader.read_argument, request.args)", "request.args")
    ),
    "joined events: a crash ends the transaction of a late request": Fault(
        _VERDICTS, Skip(_CHECKER, "_delegate_transactions", "None")
    ),
    "joined events: a late request may skip its events": Fault(
        _VERDICTS, Edit(_LOWERING, "x.negation(is_joined)", "x.TRUE")
    ),
    "joined events: a joined request never runs late": Fault(
        f"{_TEST}a_server_has_the_same_outcomes", Edit(_LOWERING, "(plain, *joined)", "(plain,)")
    ),
    "joined events: a late commit ends a later transaction": Fault(
        _VERDICTS,
        Edit(
            _LOWERING, "assign(requests.is_outdated, x.TRUE", "assign(requests.is_outdated, x.FALSE"
        ),
    ),
    "joined events: a lost reply leaves its result": Fault(
        f"{_TEST}a_fault_cannot_lose_the_reply_of_a_joined_block",
        Edit("frontend.lower.faults.fail", "any(map(s.find_join_mark, effect))", "False"),
    ),
}
