"""One fault for each condition of the reductions of messages, in `dsmc.reduce.protocol`."""

from tests.planted.edits import Edit, Fault, Skip

_SMALL = "reduce/messages/test_message_conditions.py::test_the_behaviours_are_kept"
_PROTOCOL = "reduce/steps/test_protocol_reductions.py"
_TALLIES = "reduce/steps/test_tallies.py"
_COMPETITOR = "reduce/steps/test_immediate_replies.py::test_a_reply_with_a_competitor_waits"
_NUMBERS = "reduce/messages/test_abandoned_requests.py::test_a_number_that_matters_is_kept"
_DIRECT = "reduce/messages/test_message_conditions.py::test_"
_ALTERED = f"{_DIRECT}an_altered_system_keeps_its_behaviours"
_UNREAD = f"{_DIRECT}a_collection_is_dropped_only_if_nothing_can_tell"
_ABANDONED = "reduce/messages/test_abandoned_requests.py::test_"
_LEFT = "reduce/messages/test_dead_by_absence.py::test_"
_DEAD_UNLOCK = f"{_LEFT}an_unlock_is_dead_once_no_lock_can_come"
_LIVE_UNLOCK = f"{_LEFT}an_unlock_that_may_matter_stays"
_USED_VALUE = f"{_LEFT}a_value_that_may_be_used_stays"
_LIMITED = f"{_LEFT}the_other_reductions_limit_what_is_found"
_ABSENCE = "reduce.protocol.leftovers"
_LEFTOVERS = "reduce.protocol.leftovers"

FAULTS = {
    "absent messages: none is sent again": Fault(
        f"{_DEAD_UNLOCK}[asks again]", Skip(_ABSENCE, "Absence._set_flag", "(send,)")
    ),
    "absent messages: none is in the bag": Fault(
        f"{_DEAD_UNLOCK}[lock in flight]",
        Edit(_ABSENCE, "conj(has_sender, has_receiver)", "x.FALSE"),
    ),
    "absent messages: none is in the queue": Fault(
        f"{_DEAD_UNLOCK}[lock in the queue]",
        Edit(_ABSENCE, "x.IsCase(element, route.case)", "x.FALSE"),
    ),
    "absent messages: the condition is stable": Fault(
        f"{_LIVE_UNLOCK}[lent]",
        Edit(
            _ABSENCE,
            "self.network.writers(*predicates)",
            "w for w in self.network.steps if w.route",
        ),
    ),
    "absent messages: the replies are dead too": Fault(
        f"{_LIVE_UNLOCK}[live reply]",
        Edit("reduce.protocol.dead", "build_dead_test(known, reply)", "x.TRUE"),
    ),
    "absent messages: no queue is blocked": Fault(
        f"{_LIVE_UNLOCK}[blocked queue]",
        Edit("reduce.protocol.dead", "*inert, _build_unblocking_test(network, route)", "*inert"),
    ),
    "absent messages: none is received unsent": Fault(
        _LIMITED, Edit(_ABSENCE, "route.kind not in unstored", "True")
    ),
    "absent messages: no predicate reads a collection": Fault(
        _LIMITED, Edit(_ABSENCE, "frozenset(hidden)", "frozenset()")
    ),
    "absent messages: no receipt is postponed": Fault(
        _LIMITED, Skip(_LEFTOVERS, "Leftovers._list_routes", "self.network.routes")
    ),
    "absent messages: steps are not sorted by round": Fault(
        f"{_LEFT}the_analysis_is_not_combined_with_rounds",
        Edit("reduce.protocol.passes", " and rewriting.clocks is None", ""),
    ),
    "unused values: no property reads them": Fault(
        f"{_USED_VALUE}[property]", Edit(_LEFTOVERS, "*skipped, *observed,", "*skipped,")
    ),
    "unused values: no reduction relies on them": Fault(
        _LIMITED, Edit(_LEFTOVERS, ", *self._rewriting.relied_on", "")
    ),
    "unused values: the default keeps symmetry": Fault(
        f"{_LEFT}a_variable_whose_default_names_a_node_stays",
        Edit(_LEFTOVERS, "is_resettable(variable.type) and ", ""),
    ),
    "unused values: no message carries them": Fault(
        f"{_USED_VALUE}[message]", Edit(_ABSENCE, "code = [send]", "code = []")
    ),
    "unused values: no other node uses them": Fault(
        f"{_USED_VALUE}[another node]",
        Edit(_LEFTOVERS, "use.keys[:1] not in own_keys", "False"),
    ),
    "unused values: no parameter reads them": Fault(
        f"{_USED_VALUE}[parameter]",
        Edit(_LEFTOVERS, "variable.name in self.network.reads(*heads)", "False"),
    ),
    "unused values: the guard fails before it reads them": Fault(
        f"{_USED_VALUE}[guard]",
        Edit(_LEFTOVERS, "variable.name not in self.network.reads(test), guard", "True, guard"),
    ),
    "unused values: no step changes only them": Fault(
        f"{_USED_VALUE}[only change]",
        Edit(_LEFTOVERS, "if network.checks_rest and ", "if False and "),
    ),
    "abandoned requests: none is sent again": Fault(
        _NUMBERS, Skip("reduce.protocol.abandoned", "_is_never_resent")
    ),
    "abandoned requests: nothing else uses the store": Fault(
        f"{_ABANDONED}merging_checks_the_conditions_of_dead_messages",
        Skip("reduce.protocol.abandoned", "_is_store_free"),
    ),
    "abandoned requests: a number stays abandoned": Fault(
        f"{_ABANDONED}merging_checks_the_conditions_of_dead_messages",
        Skip("reduce.protocol.abandoned", "_stays_abandoned"),
    ),
    "abandoned requests: all are dead or none": Fault(
        f"{_ABANDONED}merging_checks_the_conditions_of_dead_messages",
        Skip("reduce.protocol.abandoned", "_dies_alike"),
    ),
    "dead messages: every delivery is inert": Fault(
        f"{_SMALL}[live_reply]",
        Skip("reduce.protocol.dead", "_Finder._build_inert_condition", "x.TRUE"),
    ),
    "dead messages: the replies are dead too": Fault(
        f"{_SMALL}[live_reply]",
        Skip("reduce.protocol.dead", "_Finder._find_condition_of_sent", "x.TRUE"),
    ),
    "dead messages: no queue is blocked": Fault(
        f"{_PROTOCOL}::test_a_blocked_queue_is_still_quiescent",
        Skip("reduce.protocol.dead", "_build_unblocking_test", "x.TRUE"),
    ),
    "dead messages: a guess is proved": Fault(
        _NUMBERS, Skip("reduce.protocol.dead", "_Finder._is_valid_guess")
    ),
    "dead messages: a stuttering step remains": Fault(
        f"{_PROTOCOL}::test_verdicts_and_lengths_are_those_of_the_original[stutter]",
        Skip("reduce.protocol.rewrite", "build_stuttering", "[]"),
    ),
    "dead messages: no predicate reads a collection": Fault(
        f"{_ABANDONED}no_message_is_dead_because_of_the_collection_of_a_quorum",
        Edit("reduce.protocol.dead", "hidden = self._collections", "hidden = set()"),
    ),
    "dead messages: no guess reads a collection": Fault(
        f"{_ABANDONED}no_message_is_dead_because_of_the_collection_of_a_quorum",
        Edit("reduce.protocol.dead", "self._collections.isdisjoint", "set().isdisjoint"),
    ),
    "echoes: the number has no other use": Fault(
        _NUMBERS, Skip("reduce.protocol.echoes", "_Flow._check_unused", "None")
    ),
    "echoes: no fault reads the number": Fault(
        _NUMBERS, Skip("reduce.protocol.echoes", "_Flow._check_transport_fault", "None")
    ),
    "echoes: the reply goes to the sender": Fault(
        _NUMBERS, Skip("reduce.protocol.echoes", "_Flow._is_sender_of")
    ),
    "echoes: the sender is stored with the number": Fault(
        _NUMBERS, Skip("reduce.protocol.echoes", "_Flow._keeps_senders")
    ),
    "echoes: the store is not read after a write": Fault(
        _NUMBERS, Skip("reduce.protocol.echoes", "_Flow._check_store_unread", "None")
    ),
    "echoes: the channel has one route": Fault(
        _NUMBERS, Skip("reduce.protocol.echoes", "_Flow._has_one_route")
    ),
    "notifications: the handler is unconditional": Fault(
        f"{_SMALL}[guarded_notification]",
        Skip("reduce.protocol.notifications", "_is_unconditional"),
    ),
    "notifications: the handler is isolated": Fault(
        f"{_SMALL}[read_notification]", Skip("reduce.protocol.notifications", "_is_isolated")
    ),
    "notifications: deliveries commute": Fault(
        f"{_PROTOCOL}::test_notifications[order]",
        Skip("reduce.protocol.notifications", "_ignores_order_and_repetition"),
    ),
    "notifications: the sender stays within the constraint": Fault(
        f"{_SMALL}[leaves_constraint]",
        Skip("reduce.protocol.notifications", "_may_leave_constraint", "False"),
    ),
    "quorums: a stale entry never counts again": Fault(
        f"{_SMALL}[vote_counts_again]", Skip("reduce.protocol.quorums", "Quorum.stale_is_final")
    ),
    "quorums: votes can wait in their queues": Fault(
        f"{_SMALL}[queued_rival]", Skip("reduce.protocol.postponement", "_can_wait_in_queues")
    ),
    "quorums: enough entries enable a firing": Fault(
        f"{_PROTOCOL}::test_a_handler_that_rejects_extra_votes_can_be_stuck",
        Skip("reduce.protocol.postponement", "_fires_when_complete"),
    ),
    "quorums: a dropped vote is dead": Fault(
        f"{_PROTOCOL}::test_votes_lost_in_a_restart_can_deadlock",
        Skip("reduce.protocol.postponement", "_is_reserved"),
    ),
    "quorums: a received vote keeps counting": Fault(
        f"{_SMALL}[counted_vote_lost]", Skip("reduce.protocol.postponement", "_stays_counted")
    ),
    "quorums: partners are reduced together": Fault(
        f"{_SMALL}[stepwise_partner]",
        Skip("reduce.protocol.quorums", "keep_whole_groups", "list(quorums)"),
    ),
    "quorums: a collector has no other effect": Fault(
        f"{_SMALL}[busy_collector]",
        Edit(
            "reduce.protocol.quorums", "if not is_for_partner:", "if self.variable.name in written:"
        ),
    ),
    "quorums: a test lasts until the firing": Fault(
        f"{_PROTOCOL}::test_quorum_transitions_are_replayed[partition]",
        Skip("reduce.protocol.quorums", "Quorum._still_holds_at_firing"),
    ),
    "quorums: their steps can be replaced": Fault(
        f"{_ALTERED}[watch_collectors]",
        Skip("reduce.protocol.quorums", "Quorum._check_guard", "None"),
    ),
    "quorums: a waiting vote absorbs no other": Fault(
        f"{_ALTERED}[merge_votes]",
        Skip("reduce.protocol.postponement", "_may_absorb_duplicate", "False"),
    ),
    "quorums: other code only clears the collection": Fault(
        f"{_ALTERED}[start_with_votes]", Skip("reduce.protocol.quorums", "Quorum._only_clears")
    ),
    "quorums: a firing clears the collection": Fault(
        f"{_ALTERED}[fire_without_clearing]",
        Skip("reduce.protocol.quorums", "Quorum._check_firing", "None"),
    ),
    "quorums: an entry does not depend on its time": Fault(
        f"{_ALTERED}[store_time_of_arrival]",
        Skip("reduce.protocol.quorums", "Quorum._is_entry_timeless"),
    ),
    "rejections: all sends report the counter": Fault(
        f"{_SMALL}[two_refusals]",
        Skip("reduce.protocol.rejections", "_find_common_fields", "list(pattern)"),
    ),
    "rejections: no queue is blocked": Fault(
        f"{_SMALL}[blocking_refusal]",
        Skip("reduce.protocol.rejections", "_may_hide_deadlock", "False"),
    ),
    "rejections: a copy can stand for the handler": Fault(
        f"{_ALTERED}[watch_rejections]", Skip("reduce.protocol.rejections", "_can_receive_unsent")
    ),
    "rejections: the counter is the sender's": Fault(
        f"{_ALTERED}[reject_in_another_name]",
        Skip("reduce.protocol.rejections", "_is_sent_by_actor"),
    ),
    "rejections: no other field is used": Fault(
        f"{_SMALL}[used_field]",
        Edit("reduce.protocol.rejections", " if field.name not in used", ""),
    ),
    "replies: the process only receives": Fault(
        f"{_SMALL}[reply_or_timeout]", Skip("reduce.protocol.replies", "Calls._only_receives")
    ),
    "replies: the server answers once": Fault(
        f"{_COMPETITOR}[two replies]", Skip("reduce.protocol.replies", "Calls._answers_once")
    ),
    "replies: only the process sends requests": Fault(
        f"{_SMALL}[foreign_request]", Skip("reduce.protocol.replies", "Calls._is_own_request")
    ),
    "replies: only the process receives them": Fault(
        f"{_SMALL}[second_reader]", Skip("reduce.protocol.replies", "Calls._has_one_reader")
    ),
    "replies: none is in flight initially": Fault(
        f"{_SMALL}[early_reply]", Skip("reduce.protocol.replies", "Calls._starts_empty")
    ),
    "replies: no fault interferes": Fault(
        f"{_COMPETITOR}[loss and deadlock]",
        Skip("reduce.protocol.replies", "Calls._interferes", "False"),
    ),
    "replies: one request is outstanding": Fault(
        f"{_COMPETITOR}[two requests]",
        Skip("reduce.protocol.replies", "Calls._has_one_outstanding"),
    ),
    "routes: nothing else uses the channel": Fault(
        f"{_PROTOCOL}::test_stale_messages[corrupt]",
        Skip("reduce.protocol.network", "Network._find_opaque_variables", "set()"),
    ),
    "routes: the condition of a fault is defined": Fault(
        f"{_SMALL}[undefined_fault]",
        Skip("reduce.protocol.network", "Network._has_defined_condition"),
    ),
    "routes: nothing notices a transport fault": Fault(
        f"{_ALTERED}[watch_losses]", Skip("reduce.protocol.network", "Network._are_unnoticed")
    ),
    "tallies: messages can wait": Fault(
        f"{_TALLIES}::test_tallies_that_others_can_observe_are_left_alone[network fifo]",
        Skip("reduce.protocol.tallies", "_can_messages_wait"),
    ),
    "tallies: no property reads them": Fault(
        f"{_TALLIES}::test_tallies_that_others_can_observe_are_left_alone",
        Skip("reduce.protocol.tallies", "_may_be_tally"),
    ),
    "tallies: only their own node uses them": Fault(
        f"{_TALLIES}::test_a_handler_that_another_node_can_disable_is_left_alone",
        Skip("reduce.protocol.tallies", "_require", "None"),
    ),
    "tallies: a step that disables a recorder is a reader": Fault(
        f"{_TALLIES}::test_a_step_that_disables_the_handler_is_a_reader",
        Skip("reduce.protocol.tallies", "Tally._find_disabling_writes", "set()"),
    ),
    "tallies: a step that changes an input is a reader": Fault(
        f"{_SMALL}[changed_input]",
        Edit("reduce.protocol.tallies", "self._inputs |= inputs", "pass"),
    ),
    "tallies: a reset overwrites everything": Fault(
        f"{_SMALL}[partial_reset]", Skip("reduce.protocol.tallies", "Tally._resets")
    ),
    "tallies: a recorder that can fail is a reader": Fault(
        f"{_TALLIES}::test_range_errors_are_kept[in a receipt after the last reader]",
        Skip("reduce.protocol.tallies", "Tally._may_do_more", "False"),
    ),
    "tallies: a guard that can fail lets receipts happen": Fault(
        f"{_TALLIES}::test_range_errors_are_kept[in the guard of a disabled reader]",
        Edit(
            "reduce.protocol.tallies",
            "if not errors.is_defined(test, list(safe_tests)):",
            "if False:",
        ),
    ),
    "tallies: a waiting message absorbs no other": Fault(
        f"{_ALTERED}[merge_tallied_votes]",
        Skip("reduce.protocol.tallies", "Tally._check_channel", "None"),
    ),
    "tallies: a handler records for every sender": Fault(
        f"{_SMALL}[two_sending_roles]",
        Skip("reduce.protocol.tallies", "Tally._check_whole_actions", "None"),
    ),
    "tallies: a step that takes the same messages is a reader": Fault(
        f"{_ALTERED}[record_without_consuming]",
        Skip("reduce.protocol.tallies", "Tally._takes_same_messages", "False"),
    ),
    "tallies: no other reduction moves their steps": Fault(
        f"{_DIRECT}a_tally_leaves_the_steps_of_other_reductions_alone",
        Skip("reduce.protocol.tallies", "_check_disjoint", "None"),
    ),
    "unread collections: nothing reads them": Fault(
        _UNREAD, Edit("reduce.protocol.transitions", "if name in needed:", "if False:")
    ),
    "unread collections: no store fails": Fault(
        _UNREAD, Skip("reduce.protocol.transitions", "_are_stores_safe")
    ),
    "combined reductions: every property is preserved": Fault(
        f"{_DIRECT}a_temporal_property_prevents_the_rewriting",
        Edit("reduce.protocol.rewrite", "isinstance(prop, _PRESERVED)", "True"),
    ),
    "combined reductions: a moved step may be sorted by round": Fault(
        "reduce/steps/test_rounds.py::test_a_merged_step_is_not_sorted",
        Skip("reduce.protocol.rewrite", "Rewriter._list_unsorted_actions", "set()"),
    ),
    "combined reductions: any dead value may be reset": Fault(
        "reduce/messages/test_repeated_decisions.py::test_a_decision_that_no_step_reads_is_not_reset",
        Skip("reduce.protocol.rewrite", "Rewriter.kept", "frozenset()"),
    ),
}
