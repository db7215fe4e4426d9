"""Faults that undo the changelog's "Corrected verdicts", from release 0.5.0 on.

Each name begins with the release that corrected the verdict. Those that generated specs are also
expected to find are in `faults.py`.
"""

from __future__ import annotations

from tests.planted.edits import Edit, Fault, Skip

#: The faults in `conditions/` that undo such a correction.
CORRECTED_CONDITIONS = (
    "observers, outcomes: the stores agree",
    "observers, outcomes: a rollback is final",
    "observers, outcomes: the source of a commit counts",
    "partial order: a `let` has the current value",
    "simplification: no local changes",
    "any order: only the last jump of a branch counts",
    "checkpoints: no level is completed after an observer has failed",
    "observer cache: a length has more than 16 bits",
    "symbolic: a guarantee is refused with its probe",
    "widening: every history is judged",
    "widening: no alarm stays open",
    "stuck: a condition stays true while copies arrive",
    "stuck: a subsystem's part stays true while copies arrive",
    "stuck: wide values stay true while copies arrive",
    "stuck: wide values in C stay true while copies arrive",
    "stuck: a restated property stays restated",
    "stuck: a review restates a property that it finds never at rest",
    "D865: a transaction is whole between its writes",
    "D865: named rows excuse every half",
    "D881: the steps of a thread commute",
    "D881: the copy without a crash decides",
    "D881: a send records no event",
    "doubts: an unreachable goal is not compared",
    "D853: every operation joins the common session",
    "D853: one role has a common session",
    "D806: one `start` is deferred",
    "D806: a run without faults hides one with a crash",
    "D811: a sample without a repeat refutes it",
    "D811: one kind of repeat is discarded at a time",
    "D881: a loop reads its set one step early",
    "D865: a loop reads its keys one step early",
    "D865: named rows excuse a half in a fixed session",
    "doubts: each kind is tried alone",
)

_COMPLETENESS = "histories.observing.completeness"
_PLAIN_STEP = "guarantees/sagas/test_sagas.py::test_a_plain_step_takes_effect_at_most_once"
_LOST_ENTRY = (
    "properties/refinement/test_lost_entries.py::test_a_lost_entry_violates_the_refinement"
)
_BOUNDED_FAULT = (
    "results/warnings/test_bounded_faults.py::test_a_fault_must_strike_within_the_bound"
)
_UNSEEN = "guarantees/test_unseen_events.py"
_COVERS = "guarantees/test_parts_at_rest.py::test_a_line_about_a_begun_saga_covers_its_part"
_CALL_WAITS = "components/calls/test_call_waits.py::test_"
_SYNCHRONOUS = "faults/crashes/test_synchronous_crashes.py::test_"
_PLAIN = "faults/crashes/test_crash_points.py::test_the_verdict_is_that_of_the_plain_meaning"
_POINTS, _FAIL = "frontend.lower.faults.crash_points", "frontend.lower.faults.fail"
_NEXT_STEP = (
    "components/calls/test_slow_timeouts.py"
    "::test_after_a_fault_a_call_is_only_slow_if_its_next_step_is_enabled"
)

_SCENARIO = "language/messages/test_merged_copies.py::test_a_scenario_sees_every_copy"
_RECORDED = "histories/test_command_on_events.py::test_"
_CAPTURED = "language/names/test_captured_names.py::test_a_name_keeps_its_meaning"
_RESOLVER = "language/names/test_resolver.py::test_"
_DROPPED = "language/expressions/test_dropped_operands.py::test_"
_LATER_PASS = "language/lowering/test_order_of_passes.py::test_verdict"

CORRECTED = {
    "0.16.0: a commit in a discarded step explains the rows": Fault(
        "guarantees/transactions/test_recorded_transactions.py"
        "::test_a_commit_in_a_discarded_step_explains_no_rows[disabled]",
        Edit(
            _COMPLETENESS,
            "state = state._replace(committed=state.committed | {tx.shape})",
            "globals().setdefault('seen', set()).add(tx.shape)",
        ),
        Edit(_COMPLETENESS, "return state.committed", "return globals().get('seen', set())"),
    ),
    "0.16.0: a plain step of a saga may take effect twice": Fault(
        f"{_PLAIN_STEP}[observer]",
        Edit("histories.observing.sagas", "if step in saga.active:", "if False:"),
    ),
    "0.16.0: each thread may repeat a plain step of a saga": Fault(
        f"{_PLAIN_STEP}[monitor]",
        Edit("frontend.lower.histories", "history.is_saga and not history.delegated", "False"),
    ),
    "0.16.0: a violation that no model expects passes": Fault(
        "results/warnings/test_uncovered_violations.py::test_python_agrees_with_the_command",
        Skip("checker.comparison.strict", "SuiteReview._refuse_uncovered", "iter(())"),
    ),
    "0.16.0: a handler is dead although the constants rule out its field": Fault(
        "results/warnings/test_switched_off_code.py"
        "::test_a_handler_is_switched_off_with_all_that_it_matches[field]",
        Edit("checker.review.switched_on", "sent.condition, *are_equal", "sent.condition"),
    ),
    "0.16.0: an empty bound makes a goal unreachable": Fault(
        "properties/test_empty_exploration_bounds.py::test_only_the_bound_is_blamed[unreachable goal-check]",
        Edit("checker.doubts", "if has_empty_bound(report.warnings):", "if False:"),
    ),
    "0.13.0: a scenario is impossible for lack of a merged copy": Fault(
        f"{_SCENARIO}[one of two is lost]", Skip("traces.scenarios.merged", "_is_impossible")
    ),
    "0.13.0: rows that cannot be judged are a way out": Fault(
        "guarantees/transactions/test_acid_outcomes.py"
        "::test_rows_that_the_observer_cannot_judge_are_no_way_out",
        Skip("checker.strategies.stuck.verdicts", "NeverStuck._find_unjudged_ways_out", "{}"),
    ),
    "0.13.0: the fault of a component is a way out": Fault(
        "properties/stuck/test_never_stuck.py::test_the_definition[fault of a component]",
        Edit("frontend.lower.work_steps", " or can_reach_emit(action.body)", ""),
    ),
    "0.13.0: a scenario lets a merged copy vanish": Fault(
        f"{_SCENARIO}[one vanishes from a queue]", Skip("traces.scenarios.merged", "_is_real")
    ),
    "0.13.0: a further omission spends the budget again": Fault(
        f"{_SCENARIO}[one of two is omitted]",
        Edit("traces.scenarios.enact", " if before[name] != after[name]", ""),
    ),
    "0.13.0: a duplicate stands for a merged message at another place of its queue": Fault(
        "language/messages/test_merged_copies.py::test_the_loss_of_a_later_message_does_not_join_two_batches",
        Edit("traces.runs.alike", "self._relies_on_order = True", "pass"),
    ),
    "0.13.0: a merged message need not arrive after an earlier duplicate": Fault(
        "language/messages/test_merged_copies.py"
        "::test_an_earlier_duplicate_does_not_deliver_the_last_message_of_a_queue",
        Skip("traces.runs.alike", "_Queue.begins_with_merged", "False"),
    ),
    "0.13.0: a log lets a merged copy vanish": Fault(
        "language/messages/test_merged_copies.py"
        "::test_a_violation_is_not_reported_on_a_run_in_which_a_copy_vanishes",
        Skip("log.whole", "SystemChecker._depends_on_merging", "False"),
    ),
    "0.13.0: a corrupted copy always arrives before its original": Fault(
        "language/messages/test_merged_copies.py"
        "::test_a_conditional_corruption_strikes_a_copy_anywhere_in_a_queue[behind]",
        Edit("frontend.lower.faults.corrupt", "[ahead, behind, between]", "[ahead]"),
    ),
    "0.13.0: two changed reads in one step cancel out": Fault(
        f"{_LATER_PASS}[polled replicas]",
        Skip("frontend.lower.flips", "_flip_from_saved_value", "body"),
    ),
    "0.13.0: quorum handlers stop time unnoticed": Fault(
        "faults/time/test_deadline_cycles.py::test_a_cycle_is_a_violation",
        Edit(
            "frontend.lower.analyses.deadline_cycles", "if not (quorums and has_time):", "if True:"
        ),
    ),
    "0.13.0: clocks that start apart stop each other": Fault(
        "faults/time/test_clocks.py::test_clocks_that_start_apart_go_on",
        Skip("frontend.lower.clocks", "_start_apart", "False"),
    ),
    "0.13.0: `drift` removes the tick of all clocks": Fault(
        "faults/time/test_clocks.py::test_drift_removes_no_run",
        Edit(
            "frontend.lower.clocks",
            "together = [clock for clock in declared",
            "together = [clock for clock in widened",
        ),
    ),
    "0.13.0: `drift` forces ticks beyond a declared drift": Fault(
        "faults/time/test_clocks.py::test_drift_forces_no_tick_beyond_the_declared_limit",
        Skip("frontend.lower.clocks", "_excuse_added_ticks", "ticks"),
    ),
    "0.13.0: two responses in one step cancel out": Fault(
        f"{_LATER_PASS}[pumped reads]",
        Edit("frontend.lower.flips", "limit=2) < 2", "limit=2) < 2 or bits.name.endswith('turn')"),
    ),
    "0.13.0: a shared step that waits for a hidden timer needs a node": Fault(
        f"{_LATER_PASS}[grace period]",
        Edit(
            "frontend.lower.shared_steps",
            "if not group[0].origin.is_server_step:",
            "if not group[0].origin.is_server_step or program.timers:",
        ),
    ),
    "0.13.0: an index ignores its set of nodes": Fault(
        "language/expressions/test_indexed_sets.py::test_an_index_selects_a_member[others]",
        Edit("frontend.typecheck.expressions", " and not _is_whole_role(of):", " and False:"),
    ),
    "0.13.0: a name in a pattern compares with a namesake": Fault(
        f"{_RESOLVER}a_second_meaning_is_an_error_that_its_edits_mend[an outer pattern]",
        Edit("frontend.typecheck.resolver.patterns", " and is_prelude(name.span.source):", ":"),
    ),
    "0.13.0: a standard component calls the user's function": Fault(
        f"{_CAPTURED}[a built-in method]",
        Skip("frontend.typecheck.expansion.copying", "Copier._has_unseen_rival", "False"),
    ),
    "0.13.0: an operator skips an undefined operand": Fault(
        f"{_DROPPED}an_operator_evaluates_all_its_operands",
        Edit("frontend.typecheck.sharing", "not total(operand, scope.functions)", "False"),
    ),
    "0.13.0: a component's alias hides a role": Fault(
        f"{_DROPPED}a_role_gets_its_block_through_an_alias",
        Edit(
            "frontend.typecheck.expansion.aliases",
            "self._collect(instance.component.members,",
            "self._collect((),",
        ),
    ),
    "0.13.0: a role that is passed to an instance lacks its code": Fault(
        f"{_DROPPED}a_role_gets_its_block_through_an_alias_with_parameters",
        Edit("frontend.typecheck.expansion.aliases", "if name in current.arguments:", "if False:"),
    ),
    "0.13.0: the importer's overload replaces that of a clock": Fault(
        f"{_RESOLVER}a_component_does_not_see_the_importers_overload",
        Edit(
            "frontend.typecheck.expressions.functions", " if option.node.span in ident.among]", "]"
        ),
    ),
    "0.13.0: a role's variable hides the index of a node from a component": Fault(
        f"{_RESOLVER}a_role_does_not_hide_a_built_in_member_from_a_component",
        Edit("frontend.typecheck.resolver.uses", " or name.text in OF_EVERY_NODE", ""),
    ),
    "0.13.0: an abstract call loses its delay bound": Fault(
        "properties/refinement/test_refined_components.py::test_the_abstract_call_gets_the_concrete_delay",
        Edit("frontend.typecheck.declarations.refinement", "0 if is_zero else 1", "0"),
    ),
    "0.13.0: a node's variable has its type in the first role": Fault(
        "language/names/test_captured_names.py::test_a_variable_of_several_roles_keeps_its_values",
        Edit("frontend.typecheck.expressions.members", "[value.type, result.type]", "[value.type]"),
    ),
    "0.13.0: a timer that nothing assigns is a constant": Fault(
        "faults/partitions/test_reachable_servers.py"
        "::test_a_client_that_needs_both_replicas_is_unavailable[a timer]",
        Edit("frontend.lower.analyses.writers", "*program.timers, ", ""),
    ),
    "0.13.0: a tick evaluates a deadline of a node that is down": Fault(
        f"{_LATER_PASS}[down clock]",
        Edit(
            "frontend.lower.deadlines",
            "conj(param.where, condition)",
            "condition if at_self and param.name == SELF else conj(param.where, condition)",
        ),
    ),
    "0.13.0: a fractional `:time` is rounded": Fault(
        "histories/formats/test_reading.py::test_a_nanosecond_orders_the_events_of_jepsen",
        Skip("histories.formats.jepsen", "restore_times", "list(history)"),
    ),
    "0.13.0: an answer overtakes its deferred cause": Fault(
        f"{_UNSEEN}::test_a_waiting_delivery_causes_the_answer[outbox-python]",
        Skip("frontend.lower.transactions", "Transactions._is_answer", "False"),
    ),
    "0.13.0: an answer that cannot wait has no cause": Fault(
        f"{_UNSEEN}::test_a_waiting_delivery_causes_the_answer[atomic-python]",
        Skip("histories.observing.delivery", "Broadcast._record_cause", "traffic"),
    ),
    "0.13.0: another thread answers a waiting delivery": Fault(
        f"{_UNSEEN}::test_other_code_of_the_node_answers_a_waiting_delivery",
        Skip("frontend.lower.transactions", "_Lowering._add_causes", "(statement,)"),
    ),
    "0.13.0: a direct write shows a waiting delivery": Fault(
        f"{_UNSEEN}::test_a_direct_write_of_the_rows_shows_a_waiting_delivery",
        Skip("frontend.lower.transactions", "Transactions.is_direct_write", "False"),
    ),
    "0.13.0: a row lock shows a waiting delivery": Fault(
        f"{_UNSEEN}::test_a_dependency_through_a_lock_is_an_excuse[skipped row]",
        Skip("frontend.pitfalls.row_locks", "_mark_conflicts", "proc"),
    ),
    "0.13.0: top-level code need not deliver": Fault(
        f"{_UNSEEN}::test_top_level_code_that_delivers_belongs_to_the_group",
        Skip("frontend.lower.histories", "_binds_top_level", "False"),
    ),
    "0.13.0: a component of the user shows a waiting delivery": Fault(
        f"{_UNSEEN}::test_a_component_of_the_user_may_show_a_waiting_delivery",
        Skip("frontend.lower.transactions", "_hides_writes", "True"),
    ),
    "0.13.0: another database carries an answer that waits": Fault(
        f"{_UNSEEN}::test_an_answer_does_not_wait_if_another_database_can_carry_it",
        Skip("frontend.lower.transactions", "_works_alone", "True"),
    ),
    "0.13.0: a rollback erases an answer whose message still leaves": Fault(
        f"{_UNSEEN}::test_an_answer_does_not_wait_if_it_can_be_delivered_without_the_commit",
        Skip("frontend.lower.transactions", "Transactions._abandon", "_close(facts)"),
    ),
    "0.13.0: a later write carries an answer that is rolled back": Fault(
        f"{_UNSEEN}::test_an_answer_does_not_wait_if_a_write_after_its_rollback_can_carry_it",
        Skip("frontend.lower.transactions", "Transactions._saves_without_answer", "False"),
    ),
    "0.13.0: `available` ignores a top-level request": Fault(
        f"{_UNSEEN}::test_a_top_level_request_needs_a_response",
        Skip("frontend.lower.analyses.clients", "group_clients", "[Clients(program, history)]"),
    ),
    "0.13.0: a second request hides the first after a violation": Fault(
        "guarantees/availability/test_availability.py::test_an_overlapped_request_stays_unanswered",
        Edit("frontend.lower.available", "and has_invocations:", "and False:"),
    ),
    "0.13.0: other rows catch up for a mirror": Fault(
        "guarantees/transactions/test_mirrors.py::test_other_rows_cannot_catch_up_for_a_mirror",
        Edit(
            "frontend.mirrors",
            "set(_list_recovered(program, code, history))",
            "list(_list_recovered(program, code, history))[:1]",
        ),
    ),
    "0.13.0: isolation is judged only when a transaction ends": Fault(
        f"{_UNSEEN}::test_an_access_of_a_transaction_that_counts_is_judged",
        Skip("histories.observing.transacting", "TransactionLog.may_count", "False"),
    ),
    "0.13.0: a `show` that never runs silences an excuse": Fault(
        f"{_UNSEEN}::test_a_search_decides_whether_a_restarted_replica_is_excused",
        Edit("histories.observing.replication", "silent |= {node}", "pass"),
    ),
    "0.13.0: nested options are equal": Fault(
        f"{_UNSEEN}::test_none_differs_from_some_none",
        Skip("backends.history_values", "_convert_element", "plain(type, value, options)"),
    ),
    "0.12.0: `holds` does not cover the end of a saga": Fault(
        f"{_COVERS}[holds]", Skip("checker.expectations", "should_hold", "False")
    ),
    "0.12.0: `tolerates` does not cover the end of a saga": Fault(
        f"{_COVERS}[tolerates too much]",
        Skip("checker.comparison.tolerance.results", "Profile.conjoin", "self"),
    ),
    "0.13.0: a bag is not among the values of its type": Fault(
        "symbolic/test_against_reference.py::test_case[a_bag_in_its_type]",
        Edit("backends.symbolic.expressions", "self._sort_bags(value, element.type)", "value"),
    ),
    "0.13.0: a crash moves before a sender whose write its hook reads": Fault(
        f"{_PLAIN}[session_hook]", Skip(_POINTS, "CrashPoints._can_advance")
    ),
    "0.13.0: no crash precedes a last statement without an effect": Fault(
        f"{_PLAIN}[trailing_test]",
        Edit("frontend.lower.faults.cuts", "not reaches_effect[position]", "False"),
    ),
    "0.14.0: no crash follows a jump past a statement without an effect": Fault(
        f"{_PLAIN}[skipped_catch]",
        Edit("frontend.lower.faults.cuts", " or name in self._left_after_effect", ""),
    ),
    "0.13.0: the rest of an interrupted step gets no reply": Fault(
        f"{_PLAIN}[granted_call]",
        Skip("frontend.lower.faults.tried", "Tried._needs_handlers", "False"),
    ),
    "0.13.0: an outage in a synchronous handler interrupts nothing else": Fault(
        f"{_PLAIN}[outage_sync]",
        Skip("frontend.lower.faults.outage", "_HandlerOutages.rewrite", "action"),
    ),
    "0.13.0: no whole step follows one that an outage interrupts": Fault(
        "faults/crashes/test_staggered_outages.py::test_whole_steps_can_follow_an_interrupted_one",
        Skip("frontend.lower.faults.crash", "_find_staggered_outages", "{}"),
    ),
    "0.13.0: a node that an outage stops early runs its crash code at once": Fault(
        "faults/crashes/test_staggered_outages.py::"
        "test_no_node_acts_on_the_crash_of_another_before_the_outage_stops_it",
        Edit(
            "frontend.lower.faults.crash",
            "_set_up(self._role, early[self._role], x.FALSE),",
            "*self._stops(me(self._role), fault),",
        ),
    ),
    "0.13.0: a node that an outage stops early never crashes": Fault(
        "faults/crashes/test_staggered_outages.py::test_a_node_that_stops_early_loses_its_memory",
        Edit("frontend.lower.faults.crash", "(*rejoin, *resets,", "(*resets,"),
    ),
    "0.14.0: a step that no handler accepts runs up to a crash": Fault(
        f"{_SYNCHRONOUS}a_disabled_step_does_not_begin[guard]",
        Skip("frontend.lower.faults.blocking", "Blocking._is_accepted"),
    ),
    "0.14.0: a crash in a reply skips the condition that disables its step": Fault(
        f"{_SYNCHRONOUS}a_disabled_step_does_not_begin[crash in the reply]",
        Skip("frontend.lower.faults.tried", "Tried.tries_inner_crashes", "False"),
    ),
    "0.14.0: a crash in a synchronous handler splits an atomic block": Fault(
        f"{_SYNCHRONOUS}a_peer_crashes_during_an_atomic_block_only_alone",
        Skip("frontend.lower.network.synchronous", "Synchronous._spare_atomic_senders", "()"),
    ),
    "0.14.0: an interrupted broadcast is tried in another order": Fault(
        f"{_SYNCHRONOUS}an_enabled_step_can_be_interrupted[other order]",
        Edit(
            "frontend.lower.faults.tried", "(*self.stop(), *rewind, trial)", "(*self.stop(), trial)"
        ),
    ),
    "0.14.0: an opening match takes a step": Fault(
        "language/processes/test_control_points.py"
        "::test_a_thread_begins_in_its_arm_of_an_opening_match[loop]",
        Edit("frontend.lower.flow.build", "if not self._is_fixed_test(first):", "if True:"),
    ),
    "0.14.0: the condition of an outage hides runs": Fault(
        "faults/crashes/test_staggered_outages.py::test_a_condition_needs_a_single_moment",
        Skip("frontend.typecheck.declarations.faults", "_check_conditional_outages"),
    ),
    "0.14.0: a disk tears only on request": Fault(
        "faults/crashes/test_torn_writes.py::test_a_disk_tears_unless_the_fault_says_otherwise",
        Edit("ir.protocol", "UNTORN not in self.flags", '"with torn writes" in self.flags'),
    ),
    "0.13.0: a merged call hides the read in a `return`": Fault(
        f"{_PLAIN}[getter]", Edit(_FAIL, "if uses_result or not _is_result", "if not _is_result")
    ),
    "0.13.0: a merged call tests its condition late": Fault(
        f"{_PLAIN}[late_save]", Edit(_FAIL, "accesses == 0 or not reads_state(fault.when)", "True")
    ),
    "0.13.0: a merged call hides a `catch`": Fault(
        f"{_PLAIN}[caught_write]", Edit(_FAIL, "s.If | s.Choose)", "s.If | s.Choose | s.Try)")
    ),
    "0.13.0: `next` counts a merged call as one step": Fault(
        f"{_PLAIN}[counted_steps]", Edit(_FAIL, "despite=harmless", 'despite=[*harmless, "next"]')
    ),
    "0.14.0: leaving the bound is a way out": Fault(
        "properties/stuck/test_never_stuck.py::test_with_reductions[unread loop at the bound]",
        Edit("checker.strategies.stuck.state_graph", "if shown.has_hopeless_node", "if False"),
    ),
    "0.14.0: work that ends beyond the bound is never stuck": Fault(
        "properties/stuck/test_never_stuck.py::test_the_definition[work ends beyond the bound]",
        Edit(
            "checker.strategies.stuck.methods",
            "if method.needs(Condition.NO_BOUND) and",
            "if False and",
        ),
    ),
    "0.14.0: a plain top-level action is work": Fault(
        "properties/stuck/test_never_stuck.py::test_the_definition[plain top-level action]",
        Edit("frontend.typecheck.program", "y.Kind.REQUEST if", "y.Kind.ACTION if"),
    ),
    "0.14.0: an expected violation hides a range error": Fault(
        "properties/test_range_errors.py::test_a_pass_has_excluded_range_errors[all hold-finite]",
        Edit(
            "checker.subject",
            "return any(isinstance(e, ExpectAll) for e in self.job.expectations)",
            "return False",
        ),
    ),
    "0.14.0: a variant skips the range errors": Fault(
        "properties/test_range_errors.py::test_a_pass_has_excluded_range_errors[all hold-growing]",
        Edit("checker.plan.variants", "skipped and combined.evidence.requires_errors", "False"),
    ),
    "0.14.0: a reached goal hides a range error": Fault(
        "properties/test_range_errors.py::test_a_pass_has_excluded_range_errors[only a goal-finite]",
        Edit("checker.subject", "return not (violated or others)", "return False"),
    ),
    "0.14.0: a bound without states passes": Fault(
        "properties/test_empty_exploration_bounds.py::test_nothing_holds_without_a_state[sample-0..2]",
        Skip("checker.review.hazards.examination", "find_empty_bound", "iter(())"),
    ),
    "0.13.0: fresh messages ignore copies that are merged in a queue": Fault(
        "properties/stuck/test_fresh_messages.py::test_a_stuck_design_is_not_proved[copies merge in a queue]",
        Edit(
            "checker.strategies.stuck.methods",
            "if method.needs(Condition.HARMLESS_COPIES) and",
            "if method.needs(Condition.HOLDS_AT_REST) and",
        ),
    ),
    "0.13.0: a lock of `serve` never blocks it": Fault(
        f"{_CALL_WAITS}a_corrected_verdict[lock_file]",
        Skip("frontend.lower.serve_waits", "_WaitAnalysis._classify_thread", "ServeWaits.NEVER"),
    ),
    "0.13.0: no fault strikes a late reply": Fault(
        "reduce/messages/test_late_replies.py::test_a_fault_of_a_late_reply_frees_a_timeout",
        Skip("ir.access", "records_faults_of", "False"),
    ),
    "0.13.0: the condition of a fault is defined for a late reply": Fault(
        "reduce/messages/test_late_replies.py::test_the_condition_of_a_fault_must_be_defined",
        Skip("ir.total", "has_undefined_fault", "False"),
    ),
    "0.13.0: a statement of a database never blocks `serve`": Fault(
        f"{_CALL_WAITS}a_corrected_verdict[row_mutex]",
        Skip("frontend.lower.analyses.thread_waits", "ThreadWaits._compute_precondition", "x.TRUE"),
    ),
    "0.13.0: only a thread that may wait holds a row": Fault(
        f"{_CALL_WAITS}a_declared_fault_hides_no_wait_for_a_row[claimed]",
        Edit("frontend.lower.serve_waits", "(process) | instances", "(process)"),
    ),
    "0.13.0: an idle worker holds no row": Fault(
        f"{_CALL_WAITS}a_declared_fault_hides_no_wait_for_a_row[left open]",
        Skip("frontend.lower.serve_waits", "_WaitAnalysis._may_keep_rows", "False"),
    ),
    "0.13.0: any hidden `atomic` joins its arm": Fault(
        "components/test_hidden_arms.py::test_hide_changes_no_verdict[partition]",
        Skip("frontend.lower.flow.merging", "_is_remote_call", "True"),
    ),
    "0.13.0: a client that waits for a message has terminated": Fault(
        "language/processes/test_thread_steps.py::test_a_corrected_verdict[client_awaits_message]",
        Edit("frontend.lower.processes", "number or edge.receive or", "number or"),
    ),
    "0.13.0: a client that cannot start has terminated": Fault(
        "language/processes/test_thread_steps.py::test_a_corrected_verdict[client_awaits_start]",
        Skip("frontend.lower.processes", "_Lowered._started", "()"),
    ),
    "0.13.0: a timeout with part of a quorum is idle": Fault(
        "language/processes/test_thread_steps.py::test_a_corrected_verdict[timeout_in_quorum]",
        Edit("frontend.lower.flow.build", "point.labels or point.fresh", "point.labels"),
    ),
    "0.13.0: a hidden procedure skips an argument": Fault(
        "language/processes/test_thread_steps.py::test_a_corrected_verdict[skipped_argument]",
        Skip("frontend.lower.procs", "_Inliner._check_arguments", "()"),
    ),
    "0.13.0: an evident test does not commit to its branch": Fault(
        "language/processes/test_thread_steps.py::test_a_corrected_verdict[evident_branch]",
        Skip("frontend.lower.flow.commitment", "Commitments.find_needed", "set()"),
    ),
    "0.13.0: a match on the thread's number leaves its label": Fault(
        "language/processes/test_thread_steps.py::test_a_corrected_verdict[match_at_label]",
        Edit("frontend.lower.flow.build", "if self._is_fixed_test(first):", "if False:"),
    ),
    "0.13.0: a later evident test hides a loop": Fault(
        "language/processes/test_thread_steps.py::test_an_evident_test_takes_a_step_that_a_property_notices",
        Edit("frontend.lower.flow.commitment", "self._pass_tests(target)[0]", "target"),
    ),
    "0.13.0: a fault in the handler of a merged copy is not recorded": Fault(
        "components/calls/test_timeouts_after_a_fault.py::test_a_backlog_survives_a_fault_in_its_handler",
        Edit(
            "frontend.lower.faults.occurred",
            "    body = insert_after(action.body, _marks_fault, (_SET,))",
            "    body = action.body if origin.copy_of else insert_after(action.body, _marks_fault, (_SET,))",
        ),
    ),
    "0.13.0: an unlimited duplicate is no fault until it arrives": Fault(
        "components/calls/test_timeouts_after_a_fault.py"
        "::test_an_unlimited_duplicate_occurs_before_its_message_arrives",
        Skip("frontend.lower.faults.occurred", "_copy_early", "None"),
    ),
    "0.13.0: a loss takes a whole backlog": Fault(
        "components/calls/test_timeouts_after_a_fault.py::test_a_backlog_survives_the_loss_of_one_copy",
        Skip("frontend.lower.faults.copies", "spare_copy", "None"),
    ),
    "0.13.0: a literal set shows no call number": Fault(
        "components/calls/test_call_numbers.py::test_each_use_of_a_number_is_found[literal set]",
        Edit("frontend.call_numbers", "case x.Make(t.Set()):", "case x.Make(t.Bool()):"),
    ),
    "0.13.0: peers that call each other wait in a circle": Fault(
        f"{_CALL_WAITS}only_a_circle_frees_a_timeout_without_a_fault[a second worker]",
        Skip("frontend.lower.slow_calls", "_SlownessTests._needs_one_of", "x.TRUE"),
    ),
    "0.13.0: the reply of any server counts": Fault(
        f"{_CALL_WAITS}a_corrected_verdict[wrong_server]",
        Edit(
            "frontend.lower.slow_calls",
            "call.client), call.can_take(server, number))",
            "call.client), self._waits.exists(server.type, x.whole(server.type),"
            " lambda anyone: call.can_take(anyone, number)))",
        ),
    ),
    "0.13.0: `corrupt` alters no call number": Fault(
        "components/calls/test_call_numbers.py::test_the_early_answer_to_a_corrupted_request_is_found",
        Edit("frontend.call_numbers", "all(fault.message in others for", "all(True for"),
    ),
    "0.12.0: a server that cannot start is only slow": Fault(
        f"{_NEXT_STEP}[require in `on start`]",
        Skip("frontend.lower.slow_calls", "_SlownessTests._cannot_start", "x.FALSE"),
    ),
    "0.12.0: a deadlock of `serve` is only slow": Fault(
        f"{_NEXT_STEP}[one lock twice]",
        Skip("frontend.lower.slow_calls", "_SlownessTests._is_serve_blocked", "x.FALSE"),
    ),
    "0.12.0: a quorum from a set of nodes counts every role": Fault(
        "language/messages/test_quorums.py::test_a_quorum_counts_only_the_roles_in_its_set[self.members-2]",
        Edit(
            "frontend.typecheck.statements.messages",
            "among == x.whole(of)",
            "not isinstance(among, x.Lit)",
        ),
    ),
    "0.12.0: a further partition removes the kept links": Fault(
        "faults/partitions/test_kept_links.py::test_a_further_kind_of_partition_takes_no_run_away",
        Edit(
            "frontend.lower.faults.partition", "any(map(_splits_servers", "all(map(_splits_servers"
        ),
    ),
    "0.12.0: a lasting partition cannot turn into one that heals": Fault(
        "faults/partitions/test_kept_links.py::test_a_partition_that_heals_replaces_an_equal_one_that_lasts",
        Skip("frontend.lower.faults.partition", "_Traits.list_changes", "[]"),
    ),
    "0.12.0: a thread receives over the link of another": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_beside_long_poll]",
        Skip("frontend.lower.faults.kept_links", "KeptLinks._restrict_receipt", "step"),
    ),
    "0.12.0: an operation waits for the answer that another thread gets": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_shared_answer]",
        Skip("frontend.lower.analyses.shared_answers", "SharedAnswers.pass_within_client", "False"),
    ),
    "0.12.0: a handler relays an answer from the link of another operation": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_relay_beside_long_poll]",
        Skip("frontend.lower.analyses.shared_answers", "SharedAnswers.pass_over_links", "False"),
    ),
    "0.12.0: an operation waits for the answers that earlier ones have left": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_second_answers]",
        Edit("frontend.lower.analyses.contacts", "self.leaves_answer = True", "pass"),
    ),
    "0.12.0: an operation waits for the answer that another client gets": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_through_other_client]",
        Skip("frontend.lower.analyses.shared_answers", "SharedAnswers.come_from", "False"),
    ),
    "0.12.0: the report omits that a client keeps links across a partition": Fault(
        "faults/partitions/test_kept_links.py::test_the_report_names_the_clients_that_keep_links",
        Skip("frontend.unpartitioned", "describe_kept_links", "''"),
    ),
    "0.12.0: an operation polls a copy of the answer that another thread gets": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_polled_copy]",
        Edit("frontend.lower.analyses.shared_answers", "if changed & deciding:", "if False:"),
    ),
    "0.12.0: a transaction waits for another session of its thread": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_nested_sessions]",
        Skip(
            "frontend.lower.analyses.shared_answers", "SharedAnswers._interleaves_sessions", "False"
        ),
    ),
    "0.13.0: `time_format` drops the zone": Fault(
        "log/test_time_formats.py::test_a_format_gives_the_same_instant_as_the_shape[UTC]",
        Edit("base.timestamps", "leap_seconds - offset", "leap_seconds"),
    ),
    "0.13.0: the exit code of a library is a verdict": Fault(
        "cli/test_worker_failures.py::test_only_an_announced_exit_code_counts",
        Edit("cli.process.supervisor", "report_sudden_exit(status, facts)", "status"),
    ),
    "0.13.0: one expected unknown excuses all": Fault(
        "large_models/test_unknown_results.py::test_another_unknown_property_fails[all hold]",
        Edit(
            "checker.expectations",
            "if result.name in named or isinstance(result.prop, _IMPLICIT):",
            "if True:",
        ),
    ),
    "0.13.0: the role of a standby is guessed": Fault(
        "faults/partitions/test_declared_servers.py"
        "::test_a_role_without_operations_is_not_taken_for_a_client",
        Skip("frontend.lower.analyses.topology", "_Roles.list_unclear_sends", "[]"),
    ),
    "0.13.0: a check with a checkpoint does not start again": Fault(
        "checker/saved_work/test_endless_checkpoints.py::test_a_check_with_a_checkpoint_starts_again",
        Edit("checker.api", "known.inspect = partial(restart_if_exceeded, job)", "pass"),
    ),
    "0.12.0: a proof on the unordered network ends the search for range errors": Fault(
        "checker/proofs/test_fifo_as_unordered.py"
        "::test_the_observer_of_a_violated_guarantee_can_fail[a proof]",
        Edit("checker.plan.variants", "if not combined.may_hide_range_error():", "if True:"),
    ),
    "0.11.0: all nodes meet a goal at once": Fault(
        "properties/stuck/test_never_stuck.py::test_the_definition[nodes in turn]",
        Skip("ir.goals", "_find_body", "None"),
    ),
    "0.11.0: only fair steps contest the last copy": Fault(
        "properties/liveness/test_fairness_under_duplicates.py::test_a_duplicate_keeps_a_violation[restart]",
        Edit("frontend.lower.backlogs", "len(fair) < len(takers) or ", ""),
    ),
    "0.11.0: two processes do not contest the last copy": Fault(
        "properties/liveness/test_fairness_under_duplicates.py"
        "::test_a_duplicate_keeps_a_violation[two processes]",
        Edit("frontend.lower.backlogs", "len(alternatives) > 1", "False"),
    ),
    "0.11.0: every wait of `serve` is only slow": Fault(
        "components/calls/test_slow_timeouts.py::test_a_fault_may_hold_up_any_wait[receive]",
        Skip("frontend.lower.slow_calls", "_SlownessTests._is_held_up", "x.FALSE"),
    ),
    "0.11.0: the `serve` of a call without a budget never waits": Fault(
        "components/calls/test_slow_timeouts.py"
        "::test_a_fault_may_hold_up_the_handler_of_a_call_without_a_budget[lose Copied at most 1]",
        Edit(
            "frontend.lower.serve_waits",
            "serve_waits=waits)",
            "serve_waits=waits) if instance.slow_timeouts is not None else instance",
        ),
    ),
    "0.11.0: a fault condition reads no call number": Fault(
        "components/calls/test_call_numbers.py::test_the_loss_of_the_second_reply_is_found",
        Edit("frontend.call_numbers", "if part.message in self._kinds:", "if False:"),
    ),
    "0.10.0: the values of a pick are counted in 32 bits": Fault(
        "backends/generated_code/test_loops_and_picks.py::test_a_count_beyond_32_bits_skips_no_value",
        Skip("backends.choices", "may_exceed_32_bits", "False"),
    ),
    "0.9.0: a scan does not read an absent row": Fault(
        "guarantees/transactions/test_database_scans.py::test_a_lost_insert_is_explained",
        Edit("histories.observing.database", "RULES | SEARCH_RULES if", "RULES if"),
    ),
    "0.9.0: every client reaches both sides": Fault(
        "faults/partitions/test_reachable_servers.py::test_a_client_that_needs_both_replicas_is_unavailable",
        Skip("frontend.lower.analyses.contacts", "ContactProof.uses_one_server"),
    ),
    "0.8.0: deadlines stop time unnoticed": Fault(
        "faults/time/test_deadline_cycles.py::test_a_cycle_is_a_violation",
        Edit(
            "frontend.lower.standstill",
            "find_deadline_cycles(program) if program.watches_deadlines else None",
            "None",
        ),
    ),
    "0.8.0: a shared step stops with a node that it mentions": Fault(
        "language/processes/test_shared_steps.py::test_functions_and_faults_do_not_tie_the_step_to_a_node",
        Skip("frontend.lower.shared_steps", "_needs_node", "_mentions_node(step)"),
    ),
    "0.8.0: properties miss a shared step without a node": Fault(
        "language/processes/test_shared_steps.py::test_properties_and_scenarios_see_the_step",
        Edit("frontend.lower.shared_steps", "hosts=hosts)", "hosts=())"),
    ),
    "0.8.0: the end of any operation is a response": Fault(
        "guarantees/availability/test_availability.py::test_the_end_of_another_operation_is_no_response",
        Edit("frontend.lower.available", "len(self._methods) > 1", "False"),
    ),
    "0.7.0: a constant removes a role from its group": Fault(
        "language/syntax/test_equivalent_designs.py::test_a_constant_removes_no_role_from_a_group",
        Skip("frontend.lower.recorders", "note_recorders", "program"),
    ),
    "0.7.0: a server stops with its clients": Fault(
        "language/syntax/test_equivalent_designs.py::test_a_delivery_times_out_while_its_consumer_is_paused",
        Edit("frontend.lower.roles", "is_shared=action.is_shared,", "is_shared=False,"),
    ),
    "0.7.0: nested appends never survive": Fault(
        "language/syntax/test_equivalent_designs.py::test_appends_may_survive_at_any_depth",
        Skip("frontend.lower.faults.disk", "has_log", "isinstance(of, t.Seq)"),
    ),
    "0.7.0: a name from alternatives changes its value": Fault(
        "language/syntax/test_equivalent_designs.py::test_a_name_from_alternatives_keeps_its_value",
        Skip("frontend.typecheck.expressions.field_patterns", "FieldChecker._can_change", "False"),
    ),
    "0.6.0: C accepts any integer": Fault(
        "backends/generated_code/test_large_integers.py::test_one_large_number_is_enough",
        Skip("backends.c.codegen.support", "find_large_integer", "None"),
    ),
    "0.6.0: the bound of a choice overflows": Fault(
        "backends/generated_code/test_large_integers.py"
        "::test_the_bound_that_a_guard_gives_a_choice_does_not_overflow",
        Skip("ir.signatures", "fits_word"),
    ),
    "0.6.0: a sum wraps": Fault(
        "backends/generated_code/test_large_integers.py::test_a_sum_beyond_the_limit_is_a_range_error",
        Edit("backends.c.codegen.emitter", "return _saturating_sum(emit, e)", "pass"),
    ),
    "0.6.0: literals are computed in 32 bits": Fault(
        "backends/generated_code/test_large_integers.py::test_arithmetic_reaches_each_power",
        Skip("backends.c.codegen.access", "is_large", "False"),
    ),
    "0.6.0: a set has the order of a bag": Fault(
        "backends/generated_code/test_collection_order.py::test_every_engine_takes_the_same_element",
        Skip("ir.types", "sort_set", "sort_bag(of, elements)"),
    ),
    "0.13.0: a design has a class although time stops": Fault(
        "analyses/test_cap_expectations.py::test_there_is_no_class_if_a_partition_stops_time",
        Skip("checker.verdicts", "doubt_if_time_stops", "result"),
    ),
    "0.13.0: a limit leaves the other faults out of a class": Fault(
        "analyses/test_cap_expectations.py::test_a_limit_does_not_leave_the_other_faults_out_of_the_class",
        Edit("checker.comparison.cap.classes", " and self._may_need_other_faults", " and False"),
    ),
    "0.13.0: a strict check ignores tolerated faults at rest": Fault(
        "guarantees/test_parts_at_rest.py::test_a_check_covers_the_part_under_the_tolerated_faults",
        Skip("checker.comparison.tolerance.pins", "_demand_parts", "()"),
    ),
    "0.13.0: a strict check ignores excuses with tolerated faults": Fault(
        "analyses/test_tolerated_excuses.py::test_a_run_that_is_excused_with_the_tolerated_faults_fails",
        Skip("checker.comparison.tolerance.pins", "list_tolerated_readings", "()"),
    ),
    "0.13.0: another violation excuses the part of a tolerant guarantee": Fault(
        "guarantees/test_parts_at_rest.py"
        "::test_another_violation_does_not_excuse_the_part_of_a_tolerant_guarantee",
        Edit("checker.expectations", "pinned = list_pinned_names(job)", "pinned = []"),
    ),
    "0.13.0: times within a microsecond are equal": Fault(
        f"{_RECORDED}a_nanosecond_orders_two_events",
        Edit("base.timestamps", " * 1000 + nanoseconds", " * 1000"),
    ),
    "0.13.0: a log without merged copies has no guarantees": Fault(
        "log/test_guarantees.py::test_a_run_that_keeps_copies_apart_is_judged_too",
        Edit("log.whole", "self._source._replace(program=", "Lowered(program="),
    ),
    "0.13.0: a common step skips the ids without further lines": Fault(
        "log/test_ids.py::test_a_common_step_must_be_possible_for_an_id_without_further_lines",
        Skip("log.ids.merging", "Merger._spread_to_retired"),
    ),
    "0.13.0: a restart for one id hides that the node is up": Fault(
        f"{_RECORDED}a_restart_for_one_id_does_not_excuse_the_node_in_others",
        Edit("histories.formats.events", "self._add_failure(None, event)", "pass"),
    ),
    "0.16.0: a mapping drops the entries of further keys": Fault(
        _LOST_ENTRY,
        Edit(
            "frontend.typecheck.expressions.abstract_values",
            "if has_counterpart == x.TRUE:",
            "if True:",
        ),
    ),
    "0.16.0: a mapping merges the elements of a set": Fault(
        _LOST_ENTRY,
        Edit(
            "frontend.typecheck.expressions.abstract_values", "and body.drops_fields", "and False"
        ),
    ),
    "0.16.0: a fault may leave the bound": Fault(
        _BOUNDED_FAULT, Skip("checker.coverage.bounded_faults", "_await_expansion", "system")
    ),
    "0.16.0: a node may come back beyond the bound": Fault(
        _BOUNDED_FAULT, Skip("checker.coverage.bounded_faults", "_await_recovery", "system")
    ),
    "0.14.0: a `forall` that the goal does not use stays in the trigger": Fault(
        "properties/liveness/test_temporal_forms.py::test_a_forall_that_the_goal_does_not_use_is_refused",
        Skip("frontend.syntax.grouping", "_Finder._check_leads_to", "()"),
    ),
    "0.14.0: `always` covers only the left side of `or`": Fault(
        "properties/liveness/test_temporal_forms.py"
        "::test_a_formula_that_says_less_than_it_seems_to_is_refused",
        Skip("frontend.syntax.grouping", "_Finder._check_temporal_operand", "()"),
    ),
    "0.13.0: the veto of an unnamed node is ignored": Fault(
        f"{_RECORDED}a_veto_counts_although_its_node_is_not_named",
        Edit("histories.events.commits", ", *_list_voters(events)]", "]"),
    ),
    "0.13.0: the time of an event may lack its year": Fault(
        f"{_RECORDED}a_bad_line_is_named",
        Skip("histories.formats.fields", "_lacks_year", "False"),
    ),
    "0.6.0: failed calls stay counted": Fault(
        "backends/generated_code/test_failed_calls.py::test_a_later_call_succeeds[many_successors]",
        Edit("backends.c.codegen.deciders", "in forget_calls(self._system))", "in ())"),
    ),
    "0.6.0: `mutate` skips an action that is turned off": Fault(
        "components/test_emitted_faults.py::test_mutate_runs_an_action_that_constants_turn_off",
        Skip("frontend.typecheck.declarations.faults", "list_mutated", "frozenset()"),
    ),
    "0.5.0: a read after an own write is never dirty": Fault(
        "guarantees/transactions/test_definitions_of_transactions.py::test_recordings",
        Edit("histories.isolation.reading", "if seen not in own:", "if not own:"),
    ),
    "0.5.0: a mapping may be undefined at the start": Fault(
        "properties/refinement/test_refinement.py"
        "::test_a_mapping_that_is_undefined_at_the_start_cuts_off_no_run",
        Skip("backends.assertions", "is_initial_check", "False"),
    ),
    "0.5.0: time waits for a fault": Fault(
        "faults/time/test_time_and_faults.py::test_time_waits_only_for_a_path_without_a_fault",
        Skip("frontend.lower.deadlines", "may_need_fault", "False"),
    ),
}
