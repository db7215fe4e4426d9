"""The reductions that merge, reorder or skip steps, and the rewritings that restore symmetry."""

from tests.planted.edits import Edit, Fault, Skip

_NEAR_MISS = "reduce/test_near_misses.py::test_"
_VIOLATION = "reduce/steps/test_movers.py::test_a_violation_remains"
_INSTANTS = "reduce/steps/test_punctual_movers.py::test_only_states_within_an_instant_are_skipped"
_STALE = "reduce/messages/test_stale_messages.py::test_stale_answers"
_ANNOUNCEMENTS = "reduce/messages/test_repeated_decisions.py::test_announcements"
_INDIRECT = "reduce/steps/test_partial_order.py::test_indirect_ways_to_decide_a_property"
_DEADLINES = "reduce/steps/test_delay_step.py::test_no_deadline_is_skipped"
_REFUSALS = "reduce/steps/test_delay_step.py::test_each_refusal_has_its_line"
_LOOPS = "reduce/symmetry/test_commuting_loops.py::test_"
_ORDERED_FLAGS = f"{_LOOPS}any_other_use_of_a_flag_depends_on_the_order"
_ORDERED_EVENTS = f"{_LOOPS}other_events_depend_on_the_order"

_COMMUTE = "reduce.symmetry.commute"
_ACCESSES = "reduce.symmetry.transactions"
_PRIVACY = "reduce.protocol.local"
_LOCAL = "reduce.protocol.local"
_PUNCTUAL = "reduce.protocol.punctual"
_DETOURS = "reduce.protocol.detours"
_QUORUMS = "reduce.protocol.transitions"
_TABLES = "reduce.partial_order.analysis"
_SPLITTING = "reduce.partial_order.analysis"
_FOCUS = "reduce.subsystems"
_DELAY = "reduce.delays.step"
_STEADY = "reduce.delays.steady"

FAULTS = {
    "movers: nothing else uses what is written": Fault(
        f"{_NEAR_MISS}movers[visible write]",
        Skip(_PRIVACY, "Privacy._find_exposed_writes", "set()"),
    ),
    "movers: another thread's data is constant": Fault(
        f"{_NEAR_MISS}movers[remote read]", Edit(_PRIVACY, "changed_by_owner | ", "")
    ),
    "movers: no control point is watched": Fault(
        f"{_VIOLATION}[watched point]", Skip(_PRIVACY, "Privacy._is_jump_watched", "False")
    ),
    "movers: a crash erases what is written": Fault(
        f"{_VIOLATION}[crash after a stable write]", Skip(_PRIVACY, "Privacy._is_erased_by_crash")
    ),
    "movers: each thread has its own places": Fault(
        f"{_VIOLATION}[threads share a variable]", Skip(_PRIVACY, "Privacy._belongs_to_thread")
    ),
    "movers: no thread changes a steady variable": Fault(
        f"{_NEAR_MISS}movers[write of a sibling]",
        Skip(_PRIVACY, "Privacy._find_changed_only_by_crashes", "self._changing"),
    ),
    "movers: only a crash stops the other threads": Fault(
        f"{_NEAR_MISS}movers[part of a sibling]", Edit(_PRIVACY, "stops_all_threads and ", "")
    ),
    "movers: a crash stops only its own node": Fault(
        f"{_NEAR_MISS}movers[restart of a peer]", Skip(_PRIVACY, "Privacy._belongs_to_node")
    ),
    "movers: a left mover has no alternative": Fault(
        f"{_NEAR_MISS}movers[alternatives]", Skip(_LOCAL, "is_forced")
    ),
    "movers: a reply has no competitor": Fault(
        "reduce/steps/test_immediate_replies.py::test_a_reply_with_a_competitor_waits[two replies]",
        Edit(_LOCAL, "calls.find_requests(point) is not None", "steps[0].route"),
    ),
    "movers: sends commute": Fault(
        f"{_NEAR_MISS}movers[shared queue]", Skip(_LOCAL, "Process._does_send_commute")
    ),
    "movers: a message can stay in flight": Fault(
        f"{_NEAR_MISS}movers[blocked queue]", Skip(_LOCAL, "Process._can_wait")
    ),
    "movers: a caller waits for the handler": Fault(
        f"{_NEAR_MISS}movers[no wait]", Edit(_LOCAL, "if always_waits else", "if True else")
    ),
    "movers: no step affects which states are expanded": Fault(
        f"{_NEAR_MISS}a_step_that_decides_which_states_are_expanded_does_not_move_right",
        Skip(_LOCAL, "Process._affects_expansion", "False"),
    ),
    "movers: no step blocks halfway": Fault(
        f"{_VIOLATION}[blocks halfway]", Skip(_LOCAL, "_may_block_halfway", "False")
    ),
    "movers: an enabled step can begin": Fault(
        f"{_VIOLATION}[empty pick]",
        Edit("reduce.protocol.fusion", "find_condition(step)", "step.guard"),
    ),
    "movers: the right phase never ends": Fault(
        f"{_NEAR_MISS}movers[visible write]",
        Skip("reduce.protocol.fusion", "Fusion._is_right_mover"),
    ),
    "movers: each client records its own operations": Fault(
        "reduce/steps/test_movers.py::test_operations_keep_their_place_if_a_server_records_events",
        Skip("reduce.protocol.operations", "_has_plain_histories"),
    ),
    "movers: no property names a step": Fault(
        f"{_NEAR_MISS}a_step_that_a_property_names_stays_a_step",
        Skip(_PRIVACY, "Privacy._is_plain_step"),
    ),
    "movers: no event notices a move": Fault(
        f"{_NEAR_MISS}a_whole_operation_in_one_step_keeps_events_in_place_if_rest_is_checked",
        Skip("reduce.protocol.operations", "_prevents_moving", "False"),
    ),
    "movers: all nodes share the tick": Fault(
        "reduce/steps/test_punctual_movers.py::test_no_steps_are_merged_if_each_clock_has_its_own_tick",
        Skip(_PUNCTUAL, "_has_common_tick"),
    ),
    "movers: one thread makes the calls": Fault(
        "reduce/steps/test_punctual_movers.py::test_a_call_joins_a_transaction_only_if_no_other_thread_calls",
        Skip(_PUNCTUAL, "_PunctualProcess._is_only_caller"),
    ),
    "detours: no step has a range error": Fault(
        f"{_STALE}[range error]",
        Edit(_DETOURS, "defined(new_value)", "x.TRUE"),
        Edit(_DETOURS, "defined(local_values[name])", "x.TRUE"),
    ),
    "detours: no step has an alternative": Fault(
        f"{_STALE}[may stop]", Edit(_DETOURS, " or not is_forced(next_steps)", "")
    ),
    "detours: all steps are private": Fault(
        f"{_STALE}[watched point]", Skip(_LOCAL, "Process.is_hidden")
    ),
    "detours: the assigned values are dead": Fault(
        f"{_STALE}[read later]", Skip(_DETOURS, "_is_live", "False")
    ),
    "detours: a place has one name": Fault(
        f"{_NEAR_MISS}a_detour_sees_its_own_writes", Skip(_DETOURS, "_may_read_alias", "False")
    ),
    "decisions: a decision never changes": Fault(
        f"{_ANNOUNCEMENTS}[changed]", Skip("reduce.protocol.decisions", "Decisions._is_stable")
    ),
    "decisions: a message announces the decision": Fault(
        f"{_ANNOUNCEMENTS}[other value]",
        Skip("reduce.protocol.decisions", "Decisions._holds_when_sent"),
    ),
    "quorum transitions: used votes are dead": Fault(
        f"{_NEAR_MISS}quorum_transitions[reused votes]",
        Skip(_QUORUMS, "Transitions._leaves_only_dead"),
    ),
    "quorum transitions: one quorum stands for all": Fault(
        f"{_NEAR_MISS}quorum_transitions[contents]",
        Skip(_QUORUMS, "Transitions._are_quorums_interchangeable"),
    ),
    "quorum transitions: every vote counts": Fault(
        "reduce/test_composition.py::test_a_quorum_chooses_among_all_senders_unless_each_is_known_to_count",
        Skip(_QUORUMS, "Transitions._does_every_vote_count"),
    ),
    "quorum transitions: a minimal quorum is enough": Fault(
        "reduce/steps/test_protocol_reductions.py::test_quorum_transitions_are_replayed[more than needed]",
        Skip(_QUORUMS, "Transitions._is_minimal_quorum_enough"),
    ),
    "quorum transitions: no firing hides a deadlock": Fault(
        f"{_NEAR_MISS}quorum_transitions[cut link]",
        Skip(_QUORUMS, "Transitions._may_hide_deadlock", "False"),
    ),
    "partial order: all transitions commute": Fault(
        "reduce/steps/test_partial_order.py::test_steps_that_write_one_variable_may_commute",
        Skip(_TABLES, "_Analysis._find_conflicts", "0"),
    ),
    "partial order: a false condition stays false": Fault(
        f"{_NEAR_MISS}stubborn_sets[unstable]", Skip(_TABLES, "_Analysis._find_enablers", "0")
    ),
    "partial order: no transition is visible": Fault(
        f"{_INDIRECT}[range error]", Skip(_TABLES, "_Analysis._list_decisions", "[]")
    ),
    "partial order: a key changes the state": Fault(
        f"{_NEAR_MISS}stubborn_sets[idle key]",
        Skip(_TABLES, "_Analysis._select_state_changing", "self._to_bit_set(numbers)"),
    ),
    "partial order: a violation is stable": Fault(
        f"{_NEAR_MISS}stubborn_sets[unstable]", Skip(_TABLES, "_Analysis._is_stable")
    ),
    "partial order: a goal is defined": Fault(
        f"{_INDIRECT}[undefined witness]",
        Edit(_TABLES, "if is_always_defined else", "if True else"),
    ),
    "partial order: every set is closed": Fault(
        f"{_INDIRECT}[blocked by require]",
        Skip("reduce.partial_order.sets", "_Selection.close", "members | added"),
    ),
    "partial order: every set covers the targets": Fault(
        f"{_NEAR_MISS}stubborn_sets[unstable]",
        Skip("reduce.partial_order.sets", "_Selection.cover", "members"),
    ),
    "partial order: a test can move into the guard": Fault(
        f"{_NEAR_MISS}stubborn_sets[late test]", Skip(_SPLITTING, "_may_change", "False")
    ),
    "partial order: a false conjunct prevents every error": Fault(
        f"{_INDIRECT}[error before a false test]",
        Skip(_SPLITTING, "split_conjunction", "tuple(parts)"),
    ),
    "partial order: a `let` has the current value": Fault(
        f"{_NEAR_MISS}stubborn_sets[saved value]",
        Edit(_SPLITTING, "_may_change(before, test)", "_may_change(before, simplify(test))"),
    ),
    "partial order: the guard can evaluate a test": Fault(
        f"{_NEAR_MISS}a_test_that_may_fail_does_not_move_into_the_guard",
        Skip(_SPLITTING, "_can_test_first"),
    ),
    "subsystems: a step has one owner": Fault(
        f"{_NEAR_MISS}subsystems[two owners]", Skip(_FOCUS, "_Focus._describe_second_owner", "None")
    ),
    "subsystems: the parameters determine the owner": Fault(
        f"{_NEAR_MISS}a_step_that_picks_its_subsystem_belongs_to_none",
        Skip(_FOCUS, "_Focus._is_fixed_by_params"),
    ),
    "subsystems: a shared variable is a budget": Fault(
        f"{_NEAR_MISS}subsystems[shared write]", Skip(_FOCUS, "_Focus._is_fault_budget")
    ),
    "subsystems: no step reads a flag": Fault(
        f"{_NEAR_MISS}subsystems[shared write]",
        Edit(_FOCUS, "looked_at(evaluated, self._functions)", "()"),
    ),
    "subsystems: a shared step reads no subsystem": Fault(
        f"{_NEAR_MISS}subsystems[two owners]", Skip(_FOCUS, "_Focus._may_run_under_any_focus")
    ),
    "subsystems: no shared step prevents rest": Fault(
        f"{_NEAR_MISS}subsystems[overwrite]", Skip(_FOCUS, "_Focus._may_prevent_rest", "False")
    ),
    "subsystems: one element decides a quantifier": Fault(
        f"{_NEAR_MISS}subsystems[all members]",
        Edit(_FOCUS, "fold.quantifier is not decided_by_one or ", ""),
    ),
    "subsystems: a whole map is shared": Fault(
        f"{_NEAR_MISS}subsystems[whole map]",
        Skip("reduce.subsystems", "Ownership._may_contain_owned", "False"),
    ),
    "any order: `explore while` stays defined": Fault(
        f"{_NEAR_MISS}relaxed_orders[constraint]",
        Skip("reduce.symmetry.any_order", "_may_rewrite_functions"),
    ),
    "any order: a goal stays defined": Fault(
        f"{_NEAR_MISS}relaxed_orders[goal]",
        Skip("reduce.symmetry.any_order", "_may_become_undefined", "False"),
    ),
    "any order: a choice has a candidate": Fault(
        f"{_NEAR_MISS}relaxed_orders[no candidate]",
        Edit("reduce.symmetry.choices", ", has_no_candidate)", ")"),
    ),
    "any order: a choice is evaluated once": Fault(
        f"{_NEAR_MISS}relaxed_orders[loop condition]",
        Edit("reduce.symmetry.choices", "case s.While():", "case s.While() if False:"),
    ),
    "any order: a loop fills all positions": Fault(
        f"{_NEAR_MISS}relaxed_orders[short loop]",
        Edit("reduce.symmetry.loops", "apply(Op.LE, size, x.number(index))", "x.FALSE"),
    ),
    "any order: only the last jump of a branch counts": Fault(
        f"{_NEAR_MISS}relaxed_orders[early return]",
        Edit("reduce.symmetry.any_order", "list_jumps_out(branch)", "branch[-1:]"),
    ),
    "any order: nothing is tried after a crash": Fault(
        f"{_NEAR_MISS}relaxed_orders[tried rest]",
        Edit("reduce.symmetry.any_order", '*repeat("after", remaining),', ""),
    ),
    "symmetry: a flag is set in one place": Fault(
        f"{_ORDERED_FLAGS}[varying place]", Edit(_COMMUTE, "(*keys, write.value)", "(write.value,)")
    ),
    "symmetry: a flag gets one value": Fault(
        f"{_ORDERED_FLAGS}[varying value]", Edit(_COMMUTE, "(*keys, write.value)", "keys")
    ),
    "symmetry: a flag decides only about itself": Fault(
        f"{_ORDERED_FLAGS}[other effect]", Edit(_COMMUTE, "then == (write,) and ", "")
    ),
    "symmetry: the test of a flag is defined": Fault(
        f"{_ORDERED_FLAGS}[range error]", Edit(_COMMUTE, " and total(test, functions)", "")
    ),
    "symmetry: each iteration has its own key": Fault(
        f"{_ORDERED_EVENTS}[one key]",
        Edit(_ACCESSES, "key != x.Local(loop.name, loop.type)", "False"),
    ),
    "symmetry: a loop has one client": Fault(
        f"{_ORDERED_EVENTS}[two clients]", Edit(_ACCESSES, "len(clients) != 1", "False")
    ),
    "symmetry: the client of a loop is constant": Fault(
        f"{_ORDERED_EVENTS}[varying client]", Edit(_ACCESSES, "is_constant_in(loop, part)", "True")
    ),
    "symmetry: every observer ignores the order of accesses": Fault(
        f"{_LOOPS}only_the_monitor_of_isolation_ignores_the_order_of_reads",
        Skip(_ACCESSES, "_list_unordered_methods", '("read", "write")'),
    ),
    "symmetry: no shape names a key": Fault(
        f"{_LOOPS}a_shape_that_writes_every_key_names_none",
        Edit(_ACCESSES, "for name in names}) > 1", "for name in names}) > 99"),
    ),
    "symmetry: no shape names a client": Fault(
        "reduce/symmetry/test_commuting_loops.py::test_a_shape_that_writes_every_key_names_none",
        Edit(_ACCESSES, "shape.node in names", "False"),
    ),
    "symmetry: no shape names a part of a key": Fault(
        "reduce/symmetry/test_commuting_loops.py::test_a_shape_names_the_parts_of_its_keys",
        Edit(_ACCESSES, "any(shape.keys for shape in shapes)", "False"),
    ),
    "symmetry: no observer holds a name": Fault(
        "reduce/symmetry/test_symmetry.py::test_lowering_keeps_symmetry[primary]",
        Skip("reduce.symmetry.observed", "find_observed", "frozenset()"),
    ),
    "delay step: nothing drifts": Fault(f"{_REFUSALS}[drift]", Skip(_DELAY, "_find_drift", "None")),
    "delay step: the tick stays enabled": Fault(
        f"{_DEADLINES}[equality]", Skip(_STEADY, "Steadiness.keep_true", "x.TRUE")
    ),
    "delay step: no property notices a skipped state": Fault(
        f"{_REFUSALS}[transition]", Skip(_DELAY, "_Delay._limit_by_property", "x.TRUE")
    ),
    "delay step: a product of timers is constant": Fault(
        f"{_DEADLINES}[product]", Skip(_STEADY, "Steadiness._keep_counter", "x.TRUE")
    ),
    "delay step: a comparison with `none` is constant": Fault(
        "reduce/steps/test_delay_step.py::test_a_stopped_timer_is_compared_with_an_option_that_changes",
        Edit(_STEADY, "self.keep(right_is_some), ", ""),
    ),
    "delay step: one term stays the minimum": Fault(
        f"{_DEADLINES}[least of all]", Edit(_STEADY, "conj(limit, has_one_leader)", "limit")
    ),
    "delay step: a conversion never fails": Fault(
        f"{_DEADLINES}[narrowing]", Skip(_STEADY, "_confine_to_range", "motion")
    ),
    "delay step: other code changes nothing": Fault(
        f"{_NEAR_MISS}a_delay_ends_where_other_code_of_the_tick_has_an_effect",
        Edit(_DELAY, "disj(changes_nothing,", "disj(x.TRUE,"),
    ),
    "delay step: other code runs last": Fault(
        f"{_NEAR_MISS}a_tick_that_reads_a_timer_before_advancing_it_has_no_delay_step",
        Skip(_DELAY, "_Delay._reads_counters_last"),
    ),
    "delay step: other code never blocks": Fault(
        f"{_NEAR_MISS}a_tick_that_may_block_has_no_delay_step",
        Edit(_DELAY, "case s.Assert(x.Lit()):", "case s.Assert(x.Lit()) | s.Require():"),
    ),
    "simplification: no local changes": Fault(
        "language/lowering/test_saved_values.py::test_a_saved_local_does_not_hide_that_a_deadline_blocks",
        Edit("ir.simplify", "value.name not in mutable", "True"),
    ),
}

#: The conditions for which no test catches a fault, each with the reason.
UNCAUGHT: dict[str, str] = {
    "delay step: no clock stops within a step": (
        "Lowering advances a clock only under the test `now < end`, and keeping that test gives the same"
        " limit. The limit stays for a tick of any other shape. Without it, runs could only be added."
    ),
}
