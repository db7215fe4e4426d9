"""Sorting steps by round, and forgetting what finished rounds leave behind."""

from tests.planted.edits import Edit, Fault, Skip

_VERDICT = "reduce/steps/test_round_conditions.py::test_no_verdict_is_lost"
_OBSTACLE = "reduce/steps/test_round_conditions.py::test_the_obstacle_is_found"
_TEST = "reduce/steps/test_round_conditions.py::test_"

_BLANKS = "reduce.rounds.blanks"
_CLOSURE = "reduce.rounds.closure"
_FORGET = "reduce.rounds.forget"
_SHARING = "reduce.rounds.sharing"
_TAGS = "reduce.rounds.tags"

FAULTS = {
    "rounds: each property is about single states": Fault(
        f"{_OBSTACLE}[transition]", Edit(_SHARING, "isinstance(prop, _PRESERVED)", "True")
    ),
    "rounds: no constraint cuts runs off": Fault(
        f"{_OBSTACLE}[constraint]", Edit(_SHARING, "system.within != x.TRUE", "False")
    ),
    "rounds: no channel is inspected": Fault(
        f"{_TEST}a_channel_whose_length_matters_is_not_sorted",
        Edit(_SHARING, "step.writes & inspected_channels", "False"),
    ),
    "rounds: no link is FIFO": Fault(
        f"{_OBSTACLE}[fifo]", Edit(_SHARING, "step.route.is_fifo", "False")
    ),
    "rounds: no copy is lost by merging": Fault(
        f"{_TEST}messages_that_merge_and_are_consumed_are_not_sorted",
        Skip(_SHARING, "Sharing._may_lose_copies", "False"),
    ),
    "rounds: nodes turn Byzantine at the start": Fault(
        f"{_OBSTACLE}[byzantine]",
        Edit(_SHARING, "not step.writes.isdisjoint(pending_turns)", "True"),
    ),
    "rounds: a budget is only spent": Fault(
        f"{_TEST}a_budget_that_a_step_only_tests_is_a_shared_variable",
        Skip(_SHARING, "Sharing._is_only_spent"),
    ),
    "rounds: no loss depends on a node": Fault(
        f"{_OBSTACLE}[loss]", Edit(_SHARING, "and is_independent", "and True")
    ),
    "rounds: a step of no node needs no round": Fault(
        f"{_OBSTACLE}[no node]",
        Skip(_SHARING, "Sharing._is_independent_network_fault", "not step.locals"),
    ),
    "rounds: nodes share no variable": Fault(
        "reduce/steps/test_rounds.py::test_it_is_declined_with_a_line[several nodes use top]",
        Skip(_SHARING, "Sharing._list_shared", "set()"),
    ),
    "rounds: only guards read a shared variable": Fault(
        f"{_VERDICT}[shared read]", Skip(_SHARING, "Sharing._check_growing", "None")
    ),
    "rounds: a shared variable only grows": Fault(
        f"{_VERDICT}[shared reset]", Skip(_SHARING, "_list_inputs_of_growth", "[]")
    ),
    "rounds: a field equals a constant of its sender": Fault(
        f"{_VERDICT}[ballot of another node]", Skip(_TAGS, "TagProver._holds_when_sent")
    ),
    "rounds: a tag is at least the sender's clock": Fault(
        f"{_VERDICT}[write]", Skip(_TAGS, "TagProver._is_tag_in")
    ),
    "rounds: an early message changes no variable": Fault(
        f"{_VERDICT}[write]", Skip(_TAGS, "TagProver._build_unchanged_test", "x.TRUE")
    ),
    "rounds: an early message fails no assertion": Fault(
        f"{_VERDICT}[assertion]", Edit(_TAGS, "return condition", "return x.TRUE")
    ),
    "rounds: an early message causes no range error": Fault(
        f"{_VERDICT}[range error]", Edit(_TAGS, "if counts_errors:", "if False:")
    ),
    "rounds: an early message starts no loop": Fault(
        f"{_VERDICT}[loop]", Edit(_TAGS, "x.FALSE  # it may never end", "x.TRUE")
    ),
    "rounds: an early message gets no reply": Fault(
        f"{_VERDICT}[reply]",
        Edit(_TAGS, "conditions.append(self._can_arrive_unsent(message))", "pass"),
    ),
    "rounds: no property asks about a receipt": Fault(
        f"{_TEST}a_receipt_that_a_property_asks_about_is_an_effect",
        Edit(_TAGS, "in self._network.fired", "in ()"),
    ),
    "rounds: a step raises its clock before it sends": Fault(
        f"{_VERDICT}[send first]",
        Edit(_CLOSURE, "may_follow(step.body, sends, sets_clock)", "False"),
    ),
    "rounds: a clock rises no further than the tag": Fault(
        f"{_VERDICT}[jump past the tag]",
        Edit(_CLOSURE, "self._proves_at_end(step, is_limited)", "True"),
    ),
    "rounds: a postponed step sends nothing": Fault(
        f"{_VERDICT}[reply]", Edit(_CLOSURE, "raise self._build_early_effect_error(action)", "pass")
    ),
    "rounds: no step writes what a postponed one uses": Fault(
        f"{_VERDICT}[later write]", Edit(_CLOSURE, "follower.writes & step_uses", "False")
    ),
    "rounds: no step reads what a postponed one writes": Fault(
        f"{_VERDICT}[later read]", Edit(_CLOSURE, "written & inputs", "False")
    ),
    "rounds: a postponed step enables no other": Fault(
        f"{_VERDICT}[later guard]", Edit(_CLOSURE, "if is_affected and", "if False and")
    ),
    "rounds: a postponed step admits no vote": Fault(
        f"{_TEST}a_quorum_is_postponed_with_the_step_that_admits_its_votes",
        Skip(_CLOSURE, "_Proof._list_vote_reads", "set()"),
    ),
    "rounds: a shared write enables no earlier step": Fault(
        f"{_VERDICT}[enabled late]", Skip(_CLOSURE, "_may_be_later", "x.FALSE")
    ),
    "rounds: a shared write disables no step": Fault(
        f"{_VERDICT}[disabled early]", Edit(_CLOSURE, "implies(held_before, holds_after)", "x.TRUE")
    ),
    "rounds: no property reads a forgotten variable": Fault(
        f"{_VERDICT}[observed value]", Edit(_FORGET, "list_conditions(system)", "()")
    ),
    "rounds: no step reads a forgotten variable": Fault(
        f"{_VERDICT}[value for a later mode]", Skip(_FORGET, "_Liveness._is_unread")
    ),
    "rounds: a forgotten variable stays dead": Fault(
        f"{_VERDICT}[value for a later mode]", Skip(_FORGET, "_Liveness._stays_dead")
    ),
    "rounds: a tally's steps have one position": Fault(
        f"{_TEST}a_step_that_raises_its_clock_has_no_single_position",
        Skip(_CLOSURE, "Closure.is_simultaneous"),
    ),
    "rounds: a reset keeps symmetry": Fault(
        f"{_TEST}a_reset_singles_out_no_node", Skip(_FORGET, "is_resettable")
    ),
    "rounds: no handler reads a blanked field": Fault(
        f"{_VERDICT}[field of an old message]", Skip(_BLANKS, "_is_ignored")
    ),
    "rounds: no fault reads a blanked field": Fault(
        f"{_TEST}blanks_under_faults[selective loss]",
        Skip(_BLANKS, "_do_faults_read_fields", "False"),
    ),
    "rounds: blanked messages do not merge": Fault(
        f"{_TEST}blanks_under_faults[merging]", Edit(_BLANKS, "in network.merging", "in ()")
    ),
    "rounds: a blanked message stays old": Fault(
        f"{_TEST}a_blank_does_not_move_a_message_to_a_later_round",
        Edit(_BLANKS, "in x.free_names(tag)", "in ()"),
    ),
}

UNCAUGHT: dict[str, str] = {
    "rounds: the steps of a component have one role": (
        "A variable that several roles use seems always to count as shared, so that it joins no steps into"
        " a component. That is not proved."
    ),
    "rounds: a clock is not forgotten": (
        "The guards that enforce the order read the clocks, so no test finds one dead."
    ),
    "rounds: a variable that a function reads is shared": (
        "The front end inlines each function that reads a variable."
    ),
}
