"""Saturation, which over-approximates messages and recorded answers by facts."""

from tests.planted.edits import Edit, Fault, Skip

_REMAINS = "reduce/state/test_saturation_conditions.py::test_the_violation_remains"
_TEST = "reduce/state/test_saturation_conditions.py::test_"

_BUSY = "reduce.saturation.rewrite"
_CHANNELS = "reduce.saturation.channels"
_CHOICE = "reduce.saturation.choice"
_FACTS = "reduce.saturation.facts"
_MEMBERS = "reduce.saturation.members"
_REWRITE = "reduce.saturation.rewrite"
_SILENT = "reduce.saturation.silent"

FAULTS = {
    "saturation: a channel has no capacity": Fault(
        f"{_TEST}a_channel_in_which_more_messages_matter_is_not_monotone",
        Edit(_CHANNELS, "channel.type.bound is None", "True"),
    ),
    "saturation: no property reads a channel": Fault(
        f"{_TEST}a_channel_in_which_more_messages_matter_is_not_monotone",
        Edit(_CHANNELS, "list_conditions(system)", "()"),
    ),
    "saturation: no channel is watched": Fault(
        f"{_TEST}a_channel_in_which_more_messages_matter_is_not_monotone",
        Edit(_CHANNELS, "set(system.watched)", "set()"),
    ),
    "saturation: more messages keep a test true": Fault(
        f"{_TEST}a_channel_in_which_more_messages_matter_is_not_monotone",
        Skip(_CHANNELS, "_Monotonicity._grows"),
    ),
    "saturation: no local name depends on a channel": Fault(
        f"{_TEST}a_channel_in_which_more_messages_matter_is_not_monotone",
        Edit(_CHANNELS, "self._bags_of_local.get(name, ())", "()"),
    ),
    "saturation: no property reads a record": Fault(
        f"{_TEST}an_observed_variable_is_no_record[property]",
        Edit(_CHOICE, "list_conditions(system)", "[]"),
    ),
    "saturation: no loop tests a record": Fault(
        f"{_TEST}an_observed_variable_is_no_record[while]",
        Edit(_CHOICE, "isinstance(loop, s.While)", "False"),
    ),
    "saturation: a picked value stays valid": Fault(
        f"{_REMAINS}[write in a branch]", Skip(_FACTS, "_Output.invalidate", "None")
    ),
    "saturation: a picked value stays valid in a loop": Fault(
        f"{_REMAINS}[write in a loop]",
        Edit(_FACTS, "isinstance(statement, s.For | s.While)", "False"),
    ),
    "saturation: a discarded message is dead for all values": Fault(
        f"{_REMAINS}[possibly dead message]", Edit(_FACTS, "Quantifier.FORALL", "Quantifier.EXISTS")
    ),
    "saturation: a silent step removes no value": Fault(
        f"{_REMAINS}[old value]", Edit(_REWRITE, "only_adds=True", "only_adds=False")
    ),
    "saturation: a step without effect has no assertion": Fault(
        f"{_REMAINS}[assertion]", Edit(_REWRITE, "return has_assertion or", "return")
    ),
    "saturation: no property is about steps": Fault(
        f"{_REMAINS}[transition]", Edit(_REWRITE, "isinstance(prop, y.Transition)", "False")
    ),
    "saturation: the guard of an empty step cannot fail": Fault(
        f"{_REMAINS}[failing guard]",
        Edit(_REWRITE, "can_head_fail(action, self._functions)", "False"),
    ),
    "saturation: no property asks about an empty step": Fault(
        f"{_TEST}an_empty_step_is_kept_if_a_property_asks_whether_it_runs",
        Edit(_REWRITE, "if action.name in self._named_by_property or", "if"),
    ),
    "saturation: a final sweep only discards": Fault(
        f"{_TEST}only_a_final_discard_on_every_path_is_optional",
        Edit(_REWRITE, "use.only_discards", "True"),
    ),
    "saturation: no path skips a final sweep": Fault(
        f"{_TEST}only_a_final_discard_on_every_path_is_optional",
        Edit(_REWRITE, "s.Leave() in s.walk(body)", "False"),
    ),
    "saturation: a new fact changes the source": Fault(
        f"{_TEST}a_step_that_changes_only_facts_is_no_work",
        Edit(_REWRITE, "written - self._fact_variables", "written"),
    ),
    "saturation: a sending step is work": Fault(
        f"{_REMAINS}[request]", Edit(_BUSY, "action.origin.kind.is_work", "True")
    ),
    "saturation: a sending step needs no fact": Fault(
        f"{_TEST}the_answer_to_a_fact_does_not_show_that_the_source_is_busy",
        Skip(_BUSY, "_Conditions.needs_no_fact"),
    ),
    "saturation: a sent message is not discarded": Fault(
        f"{_TEST}a_discarded_message_is_not_sent", Skip(_SILENT, "_sweep_sends", "path")
    ),
    "saturation: a repeated message has an enabled handler": Fault(
        f"{_REMAINS}[blocked handler]", Skip(_BUSY, "_Conditions._is_consumed_by", "x.TRUE")
    ),
    "saturation: a handler consumes its message": Fault(
        f"{_TEST}a_handler_that_may_leave_its_message_does_not_consume_it",
        Skip(_BUSY, "_always_consumes"),
    ),
    "saturation: a loop does not change its set": Fault(
        f"{_TEST}a_loop_runs_over_the_old_members_of_a_split_set",
        Edit(_MEMBERS, "s.assigned(loop.body)", "()"),
    ),
    "saturation: every value has a flag": Fault(
        f"{_TEST}a_value_outside_its_type_is_no_member_of_a_split_set",
        Edit(_MEMBERS, "fits(member_type, members.type.of)", "True"),
    ),
}

UNCAUGHT: dict[str, str] = {
    "saturation: no function reads a record": (
        "The front end inlines each function that reads a variable."
    ),
}
