"""The conditions under which dying messages and independent subsystems preserve temporal properties."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault, Skip

_DYING = "reduce.dying"
_FOCUS = "reduce.subsystems"
_TEMPORAL = "reduce.subsystems"

_MESSAGES = "reduce/messages/test_dead_messages.py::test_"
_SUBSYSTEMS = "reduce/liveness/test_temporal_subsystems.py::test_"

FAULTS = {
    "dying messages: a step discards only at a death": Fault(
        f"{_MESSAGES}violations_stay[nagging]",
        Edit(_DYING, "s.If(any_of(deaths), sweeps)", "*sweeps"),
    ),
    "dying messages: a message dies once": Fault(
        f"{_MESSAGES}violations_stay[nagging]",
        Edit(_DYING, "message.type, saved, x.TRUE", "message.type, bag, x.TRUE"),
    ),
    "dying messages: no duplicate is answered": Fault(
        f"{_MESSAGES}violations_stay[duplicated]",
        Edit(_DYING, " or network.sends(delivery.body)", ""),
    ),
    "dying messages: no duplicate is fair": Fault(
        f"{_MESSAGES}a_message_stays_if_its_duplicates_are_fair",
        Edit(_DYING, "action.fairness is not y.Fairness.NONE or ", ""),
    ),
    "dying messages: the answers run out too": Fault(
        f"{_MESSAGES}violations_stay[duplicated later]", Skip(_DYING, "_list_caused", "[route]")
    ),
    "dying messages: none is in a queue": Fault(
        f"{_MESSAGES}violations_stay[blocked queue]", Edit(_DYING, "if caused.is_fifo", "if False")
    ),
    "dying messages: no formula counts steps": Fault(
        f"{_MESSAGES}violations_stay[next]",
        Edit("reduce.protocol.passes", "channels and tolerates_stuttering(source)", "channels"),
    ),
    "fair subsystems: the key of a constraint names its owner": Fault(
        f"{_SUBSYSTEMS}violations_stay[shared timeout]",
        Edit(_TEMPORAL, "location is Extent.SEVERAL or ", ""),
    ),
    "fair subsystems: the actions of a constraint have one owner": Fault(
        f"{_SUBSYSTEMS}two_actions_with_one_constraint_need_one_owner",
        Edit(_TEMPORAL, " or location != first_location", ""),
    ),
    "fair subsystems: no fair step needs a budget": Fault(
        f"{_SUBSYSTEMS}no_fair_step_needs_a_shared_budget",
        Edit(_FOCUS, "self._is_temporal and any(", "False and any("),
    ),
    "fair subsystems: a step counts without a change": Fault(
        f"{_SUBSYSTEMS}violations_stay[change of an idle member]",
        Edit("reduce.passes", "focused.system, hides_changes=True", "focused.system"),
    ),
    "fair subsystems: no formula counts steps": Fault(
        f"{_SUBSYSTEMS}violations_stay[next]", Edit(_FOCUS, " if not f.has_next(prop.formula)", "")
    ),
    "fair subsystems: a formula concerns one at a time": Fault(
        f"{_SUBSYSTEMS}violations_stay[two members]",
        Skip(_FOCUS, "_Focus._restrict_formula", "formula"),
    ),
    "fair subsystems: each part of a goal lasts": Fault(
        f"{_SUBSYSTEMS}violations_stay[goals in turn]",
        Edit(_FOCUS, "f.Always(own_part)", "own_part"),
    ),
}
