"""The planted faults. Each is one or more replacements in the source of a function of dsmc."""

from __future__ import annotations

from tests.planted.conditions import collect_conditions
from tests.planted.corrected import CORRECTED, CORRECTED_CONDITIONS
from tests.planted.edits import Edit, Fault, Skip

#: Faults that an earlier release had.
HISTORICAL = {
    "a client that gets unsolicited messages reaches both sides": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_write_all_on_hello]",
        Edit("frontend.lower.analyses.topology", "self._list_unsolicited(client, servers)", "[]"),
    ),
    "a nested operation may choose another server": Fault(
        "faults/partitions/test_kept_links.py::test_availability[bad_nested_operations]",
        Edit(
            "frontend.lower.analyses.contacts",
            "self._joins_operations or others:",
            "self._joins_operations:",
        ),
    ),
    "only the first worker keeps self-loops": Fault(
        "search/test_machines.py::test_hidden_loops",
        Edit(
            "backends.c.runtime.search.worker",
            "= &s->settings;",
            "= w == s->workers ? &s->settings : allocate_zeroed(1, sizeof(settings));",
        ),
    ),
    "a widened `none` is lost in SMT sets": Fault(
        "checker/proofs/test_audit.py::test_the_encoding_adds_a_widened_none_to_a_set",
        Edit(
            "smt.operators",
            " and key in v.places(type):\n        return [(v.places(type)[key], True)]",
            ":\n        return [(v.places(type)[key], True)] if key in v.places(type) else []",
        ),
    ),
    "only the last copy of a backlog satisfies fairness": Fault(
        "large_models/retries/test_endless_retries.py::test_any_copy_satisfies_fairness",
        Skip("frontend.lower.backlogs", "_list_fair_copies", "[]"),
    ),
    "a declared duplicate hides the last copy of a backlog": Fault(
        "large_models/retries/test_endless_retries.py::test_a_declared_duplicate_hides_no_copy",
        Skip("frontend.lower.backlogs", "may_miss_receipts", "False"),
    ),
    "a merged send is no step": Fault(
        "traces/runs/test_validation.py::test_a_merged_send_is_a_step",
        Edit("frontend.lower.merged_sends", "for action in stuttering", "for action in ()"),
    ),
    "local steps cross `explore while`": Fault(
        "reduce/test_failed_reductions.py::test_one_reduced_search_decides",
        Skip("reduce.protocol.fusion", "Fusion._may_leave_constraint", "False"),
        Edit("traces.lifting.expand", "if is_within(self._source, state) else", "if True else"),
        Edit("traces.runs.validate", "machine.is_within is None or", "True or"),
    ),
    "a later conjunct protects a dead value": Fault(
        "reduce/test_range_errors.py::test_a_reduction_keeps_range_errors",
        Edit("reduce.dead", "enumerate(parts) if part.can_fail]", "enumerate(parts) if False]"),
    ),
    "a quorum drops a `let` that can fail": Fault(
        "reduce/test_range_errors.py::test_a_reduction_keeps_range_errors",
        Edit(
            "reduce.protocol.quorums",
            ".are_impossible_in(lets, known)",
            ".are_impossible_in((), known)",
        ),
    ),
    "the proof of `no deadlock` ignores range errors": Fault(
        "reduce/liveness/test_nonblocking.py::test_the_proof_is_not_used_if_a_range_error_blocks_a_process",
        Edit("reduce.passes", "if needs_no_range_error else", "if False else"),
    ),
    "a stored first node is taken for a reset": Fault(
        "reduce/symmetry/test_symmetry.py::test_a_stored_first_node_is_no_reset",
        Edit("reduce.symmetry.resets", "point not in self._variable.live_at", "True"),
    ),
    "postponed crashes read a renamed local": Fault(
        "reduce/test_failed_reductions.py::test_one_reduced_search_decides",
        Edit(
            "reduce.symmetry.local_names", "self._rewrite_reads(system.expanded)", "system.expanded"
        ),
    ),
    "replay ignores a variable that is sometimes dead": Fault(
        "reduce/test_failed_reductions.py::test_one_reduced_search_decides",
        Edit("traces.lifting.expand", "[v for v in shown if v.name in forgotten]", "[]"),
    ),
    "a quorum that updates its guard fires once": Fault(
        "reduce/test_range_errors.py::test_a_quorum_that_keeps_its_messages_fires_only_once",
        Edit("reduce.protocol.postponement", "not _has_large_updates(network)", "True"),
    ),
    "a synchronous receipt is explained as one in flight": Fault(
        "traces/runs/test_validation.py::test_a_synchronous_receipt_does_not_explain_a_message_in_flight",
        Edit(
            "traces.wording.untaken",
            "if not all(is_bound(part, names) for part in receipt.args):",
            "if False:",
        ),
        Edit("ir.marks", "if action.origin.is_forgery else", "if True else"),
    ),
}

#: Faults of release 246d402c. Each gave a false "holds" with default options.
FALSE_PROOFS = {
    "false proof: a condition on a bag is stable": Fault(
        "smt/test_unencoded.py::test_a_step_that_writes_only_a_collection_can_falsify_a_condition",
        Edit(
            "smt.abstraction",
            "return self._encoder.value(e, world), self._encoder.taken()",
            "found = self._encoder.value(e, world), self._encoder.taken(); "
            "return vars(self).setdefault('_seen', {}).setdefault((e, id(state), id(names)), found)",
        ),
    ),
    "false proof: a loop's condition is read only on entry": Fault(
        "smt/test_unencoded.py::test_a_claim_at_a_loop_covers_every_test_of_its_condition",
        Edit("smt.havoc", "[statement, *inner]", "inner"),
    ),
    "false proof: a refusal reports a tally": Fault(
        "reduce/test_composition.py::test_a_counter_that_bounds_an_unsent_rejection_is_no_tally",
        Edit(
            "reduce.protocol.rewrite", "find_tallies(network,", "find_tallies(self._exact_network,"
        ),
    ),
    "false proof: an old grant becomes a refusal": Fault(
        "reduce/test_composition.py::test_an_old_grant_does_not_become_a_rejection",
        Edit("reduce.rounds.blanks", "field.name in discard_inputs", "False"),
    ),
    "false proof: an assertion sees a clock that is raised for a moment": Fault(
        "reduce/test_composition.py::test_an_assertion_counts_in_the_round_in_which_its_step_ends",
        Edit("reduce.rounds.closure", "may_follow(step.body, may_fail, sets_clock)", "False"),
    ),
    "false proof: the budget of a postponed loss is dead": Fault(
        "reduce/test_composition.py::test_a_budget_that_selects_the_states_to_expand_is_no_dead_value",
        Edit(
            "reduce.dead",
            "list_conditions(system)",
            "list_conditions(replace(system, expanded=x.TRUE))",
        ),
    ),
    "false proof: an early read overtakes a server's write": Fault(
        "reduce/steps/test_dependency_monitor.py::test_a_read_does_not_overtake_the_write_of_another_thread_in_its_session",
        Edit("reduce.monitors.dependencies", "early=self.is_sequential and", "early="),
    ),
}

#: A side condition removed from each of the other reductions.
SIDE_CONDITIONS = {
    "symmetry: the order of a loop": Fault(
        "reduce/symmetry/test_symmetry.py::test_not_symmetric",
        Edit("reduce.symmetry.detect", "if found is not None:", "if False:"),
    ),
    "slices: removed code cannot fail": Fault(
        "reduce/state/test_slices.py::test_left_out",
        Edit(
            "reduce.slice",
            "isinstance(st, s.While | s.Assert) or not is_total",
            "isinstance(st, s.While | s.Assert)",
        ),
    ),
    "loss as delay: no property notices": Fault(
        "reduce/messages/test_loss_as_delay.py::test_who_notices",
        Edit("reduce.late", "if isinstance(prop, NOTICE):", "if False:"),
    ),
    "safe states: the condition is stable": Fault(
        "reduce/state/test_unobserved_faults.py::test_a_state_is_not_safe_if_a_loop_leads_back_to_the_violation",
        Edit("reduce.safe_states", "blocks(self._network.writers(*predicates))", "blocks([])"),
    ),
    "abandoned requests: the server only copies the number": Fault(
        "reduce/messages/test_abandoned_requests.py::test_a_number_that_matters_is_kept",
        Edit("reduce.protocol.echoes", "if flow.objections:", "if False:"),
    ),
    "dead messages: the condition survives crashes": Fault(
        "reduce/steps/test_protocol_reductions.py::test_stale_messages",
        Edit(
            "reduce.protocol.dead",
            "if step not in ignored)",
            "if step not in ignored and not step.crashes)",
        ),
    ),
    "rejections: the counter never decreases": Fault(
        "reduce/test_composition.py::test_a_rejection_is_stored_if_the_counter_that_it_reports_can_decrease",
        Edit("reduce.protocol.rejections", "_never_decreases(network, prover, counter)", "True"),
    ),
    "notifications: no violation is undone": Fault(
        "reduce/steps/test_protocol_reductions.py::test_notifications",
        Edit(
            "reduce.protocol.notifications",
            "if handler.writes.isdisjoint(network.reads(*of_property(prop))):",
            "if True:",
        ),
    ),
    "partial order: no step disables an independent one": Fault(
        "reduce/steps/test_partial_order.py::test_a_blocked_step_depends_on_one_that_falsifies_its_guard",
        Edit("smt.independence", "[disables, *", "[*"),
    ),
    "partial order: a key is finite": Fault(
        "reduce/steps/test_partial_order.py::test_a_cycle_does_not_postpone_a_stable_violation",
        Edit("reduce.partial_order.analysis", "self._relations.list_finite(", "list("),
    ),
    "monitors: a node delivers a message once": Fault(
        "guarantees/observers/test_monitors.py::test_random_events_violate_no_guarantee_without_an_alarm"
        "[no_duplication]",
        Edit("reduce.monitors.broadcast", "alarm_if(is_duplicate)", "alarm_if(x.FALSE)"),
    ),
}

#: Side conditions that were chosen without sight of the generator.
CHOSEN_BLIND = {
    "dead messages: an assertion is an effect": Fault(
        "reduce/steps/test_protocol_reductions.py::test_stale_messages",
        Edit("reduce.protocol.inert", "return conj(condition, rest)", "return rest"),
    ),
    "local steps: no other step writes what is read": Fault(
        "reduce/steps/test_movers.py::test_an_action_of_the_node_can_write_just_before_its_process_reads",
        Edit("reduce.protocol.local", " | changed_from_outside", ""),
    ),
    "quorums: no surplus vote is collected": Fault(
        "reduce/steps/test_protocol_reductions.py::test_quorum_transitions_are_replayed",
        Edit(
            "reduce.protocol.quorums",
            "return self._is_inductive(below, self._invariant)",
            "return True",
        ),
    ),
    "rounds: a clock never decreases": Fault(
        "reduce/steps/test_rounds.py::test_it_is_declined_with_a_line",
        Skip("reduce.rounds.closure", "_Proof._find_lowering_step", "None"),
    ),
    "saturation: the receipt of a fact is no work": Fault(
        "reduce/state/test_saturation.py::test_only_a_message_that_is_sent_again_prevents_rest",
        Edit("reduce.saturation.rewrite", "elif reads_facts or", "elif"),
    ),
    "symmetry: no jump leaves a loop": Fault(
        "reduce/symmetry/test_symmetry.py::test_not_symmetric",
        Edit("reduce.symmetry.commute", "if jump is not None:", "if False:"),
    ),
    "dead values: a test precedes the change of control": Fault(
        "reduce/state/test_dead_values.py::test_a_test_of_the_control_sees_its_new_value",
        Edit("reduce.dead", "if path.end in allowed", "if path.start in allowed"),
    ),
    "slices: a removed action cannot fail": Fault(
        "reduce/state/test_slices.py::test_left_out",
        Edit("reduce.slice", " or any(map(self._can_fail, statements))", ""),
    ),
    "subsystems: a property concerns one at a time": Fault(
        "reduce/state/test_subsystems.py::test_side_conditions",
        Skip("reduce.subsystems", "_Focus._is_separable"),
    ),
    "loss as delay: nothing inspects the channel": Fault(
        "reduce/messages/test_loss_as_delay.py::test_a_loss_stays_if_a_property_counts_the_messages",
        Edit(
            "reduce.late",
            "bags.intersection(system.channels) - noticed",
            "bags.intersection(system.channels)",
        ),
    ),
    "Byzantine nodes: a further turn undoes no violation": Fault(
        "reduce/state/test_byzantine_start.py::test_correct_runs_are_left_out_only_if_a_spare_node_can_turn",
        Edit("reduce.byzantine", "self._survives_turn(prop)", "True"),
    ),
    "smaller instances: their verdicts carry over": Fault(
        "project/test_generator.py::test_checks_beside_the_search_keep_the_verdicts",
        Edit(
            "checker.explanations.smaller.trials",
            "self.confirmed.add(instance)",
            "list(map(self._known.add, instance.results))",
        ),
    ),
    "capped messages: a full entry may stay full": Fault(
        "laws/test_capping.py::test_the_capped_program_has_every_step[crash-fifo]",
        Edit("frontend.lower.network.capping", "((removal,), stays)", "((removal,),)"),
    ),
    "safe states: no range error follows": Fault(
        "reduce/state/test_unobserved_faults.py::test_safe_states_hide_no_later_error",
        Edit("reduce.safe_states", "and errors.are_impossible()", ""),
    ),
    "monitors: a refused write was not read": Fault(
        "guarantees/observers/test_monitors.py::test_refusing_a_write_that_was_read_rings_the_alarm",
        Edit(
            "reduce.monitors.sessions",
            "code.append(self.alarm_if(has(read(self._exposed), write)))",
            "pass",
        ),
    ),
    "quiescence: a trigger lasts until its goal": Fault(
        "reduce/liveness/test_quiescence.py::test_verdicts_and_lassos",
        Edit(
            "reduce.quiescence",
            "return is_defined and self._prover.proves_after(before, steps, after)",
            "return is_defined",
        ),
    ),
}


def _name_case(case: str) -> str:
    return f"symbolic/test_against_reference.py::test_case[{case}]"


_PROJECTION_TEST = "symbolic/test_regions.py::test_projection_keeps_exactly_the_values"
_COVER_TEST = "symbolic/test_regions.py::test_a_covered_region_has_no_value_of_its_own"

#: Faults of the symbolic engine.
SYMBOLIC = {
    "projection: a rational solution is enough": Fault(
        _PROJECTION_TEST,
        Edit("smt.linear.projection", "if a > 1 and b > 1:", "if False:"),
    ),
    "projection: a disequality excludes nothing": Fault(
        _name_case("disequalities"),
        Edit(
            "smt.linear.projection",
            "chosen.disequalities and not _can_avoid_disequalities(chosen)",
            "False",
        ),
    ),
    "projection: a split loses its upper side": Fault(
        _PROJECTION_TEST,
        Edit("smt.linear.projection", ", [*rest, above]", ""),
    ),
    "projection: a lower bound is rounded down": Fault(
        _PROJECTION_TEST,
        Edit("smt.linear.constraints", "quotient += 1", "pass"),
    ),
    "subsumption: excluded values are ignored": Fault(
        _name_case("growing_regions"),
        Edit("search.symbolic.regions", "holes <= excluded", "True"),
    ),
    "subsumption: upper bounds are ignored": Fault(
        _COVER_TEST,
        Edit("search.symbolic.regions", " and high <= allowed.high", ""),
    ),
    "subsumption: overlapping regions cover": Fault(
        _name_case("overlapping_regions"),
        Edit(
            "search.symbolic.regions", "overlap is _Overlap.INSIDE", "overlap is not _Overlap.APART"
        ),
    ),
    "subsumption: a region covers itself": Fault(
        _name_case("regions_apart"),
        Edit("search.symbolic.store", " if region is not node.region", ""),
    ),
    "symbolic rest: a step anywhere is a step everywhere": Fault(
        _name_case("partial_rest"),
        Edit("search.symbolic.rest", "if outcome.condition is condition:", "if True:"),
    ),
    "symbolic rest: a step that changes nothing counts": Fault(
        _name_case("steps_that_change_nothing"),
        Edit("search.symbolic.rest", "if is_unchanged:", "if False:"),
    ),
    "symbolic rest: one choice stands for all": Fault(
        _name_case("products_at_rest"),
        Edit("smt.linear.exclusions", "(described, quantified, ", "(described, (), "),
    ),
    "symbolic rest: a lower bound is rounded down": Fault(
        _name_case("own_choices_at_rest"),
        Edit("smt.linear.exclusions", "value.plus(Linear((), margin))", "value"),
    ),
    "products: related constraints are dropped": Fault(
        _name_case("hidden_factors"),
        Edit("search.symbolic.regions", "summands += term.form", "pass"),
    ),
    "products: a remainder may equal its divisor": Fault(
        _name_case("unknown_divisors"),
        Edit("backends.symbolic.paths", ".plus(Linear((), 1)), AT_MOST", ", AT_MOST"),
    ),
    "symbolic rest: a fault is work": Fault(
        _name_case("faults_at_rest"),
        Edit("search.symbolic.properties", "kind.is_work if is_quiescent else kind.is_own", "True"),
    ),
    "tokens: all values share one": Fault(
        _name_case("stale_reads"),
        Edit(
            "backends.symbolic.tokens",
            "return table.tokens[len(earlier)]",
            "return table.tokens[0]",
        ),
    ),
    "tokens: one may equal the initial value": Fault(
        _name_case("initial_values"),
        Edit("backends.symbolic.tokens", " if value not in fixed", ""),
    ),
    "tokens: a counter only compares": Fault(
        _name_case("counters"),
        Edit("backends.symbolic.tokens", ' or history.object == "counter"', ""),
    ),
}
_DEADLINES = "reduce/steps/test_delay_step.py::test_no_deadline_is_skipped"
_ENDLESS = "reduce/liveness/test_timed_termination.py::test_an_endless_run_prevents_the_proof"
DELAYS = {
    "delay step: it passes an expiry": Fault(
        f"{_DEADLINES}[expiry]",
        Skip("reduce.delays.step", "_Delay._limit_by_timers", "x.TRUE"),
    ),
    "delay step: an equation is compared only at the ends": Fault(
        f"{_DEADLINES}[equality]",
        Edit("reduce.delays.steady", "else (Op.LE, Op.GE)", "else (op,)"),
    ),
    "delay step: `min` is linear": Fault(
        f"{_DEADLINES}[minimum]",
        Edit("reduce.delays.steady", "self._keep_comparison(Op.LE, *operation.args)", "x.TRUE"),
    ),
    "delay step: `mod` never wraps": Fault(
        f"{_DEADLINES}[remainder]",
        Edit("reduce.delays.steady", "if divisor == ONE:", "if True:"),
    ),
    "delay step: `div` is linear": Fault(
        f"{_DEADLINES}[quotient and timer]",
        Edit("reduce.delays.steady", " and monotonic_suffices:", ":"),
    ),
    "termination: time never stops": Fault(
        f"{_ENDLESS}[no wait]",
        Edit("reduce.termination", "return self._assume(timer_runs).finish()", "return expired"),
    ),
    "termination: a clock never reaches its end": Fault(
        f"{_ENDLESS}[stopped clock]",
        Edit("reduce.termination", "if expired.changing:", "if False:"),
    ),
    "delay step: it leaves `explore while`": Fault(
        "reduce/steps/test_delay_step.py::test_other_declarations[constraint]",
        Edit("reduce.delays.step", "self._steadiness.keep(self._system.within)", "x.TRUE"),
    ),
    "delay step: timers run while their node is down": Fault(
        "reduce/steps/test_delay_step.py::test_a_timer_stands_still_while_its_node_is_down",
        Edit("reduce.delays.steady", "if part.is_running == x.TRUE:", "if True:"),
    ),
}
_INSTANTS = "reduce/steps/test_punctual_movers.py::test_only_states_within_an_instant_are_skipped"
_PUNCTUAL = "reduce.protocol.punctual"
#: Faults in the movers of punctual threads.
MERGING = {
    "merged steps: time waits for any step": Fault(
        f"{_INSTANTS}[late timeout]",
        Edit(_PUNCTUAL, "return origin.holds_time and", "return"),
    ),
    "merged steps: a send moves past a crash": Fault(
        f"{_INSTANTS}[crash before a send]",
        Edit("reduce.protocol.local", "if self.can_crash else", "if False else"),
    ),
    "merged steps: a restart undoes a receipt": Fault(
        f"{_INSTANTS}[restart after a receipt]",
        Skip(_PUNCTUAL, "_PunctualProcess._is_every_crash_final"),
    ),
    "merged steps: a timer stands still in a pause": Fault(
        f"{_INSTANTS}[pause before a read]",
        Edit(_PUNCTUAL, "s.assigned(tick).isdisjoint(used_by_step)", "True"),
    ),
    "merged steps: a node is always quiet": Fault(
        f"{_INSTANTS}[late reply]",
        Skip(_PUNCTUAL, "_PunctualProcess._build_quiet_test", "x.TRUE"),
    ),
    "merged steps: a request in flight leaves a node quiet": Fault(
        f"{_INSTANTS}[late reply]",
        Edit(_PUNCTUAL, "conj(no_request, no_reply)", "no_reply"),
    ),
    "merged steps: joined branches are swapped": Fault(
        f"{_INSTANTS}[branches]",
        Edit("reduce.protocol.punctual", "then, orelse)", "orelse, then)"),
    ),
}
_LEARNT, _CONFIRMATION = "search/test_invariants.py::", "search.invariants.rounds"
#: Faults in the parts that a proof by a learnt invariant relies on.
INVARIANTS = {
    "invariants: no sequence exceeds its bound": Fault(
        f"{_LEARNT}test_the_bound_of_a_sequence_is_proved",
        Edit("search.invariants.narrowing", "sc.less(longest, length)", "False"),
    ),
    "invariants: no loop exceeds its bound": Fault(
        f"{_LEARNT}test_the_bound_of_a_loop_is_proved",
        Edit("smt.steps", "error=sc.either((looked.error, path))", "error=looked.error"),
    ),
    "invariants: a request is work": Fault(
        f"{_LEARNT}test_a_request_does_not_prevent_rest",
        Edit("search.invariants.encoding", "action.origin.kind.is_work", "True"),
    ),
    "invariants: every role is symmetric": Fault(
        f"{_LEARNT}test_a_node_that_the_steps_single_out_is_not_renamed",
        Edit("search.invariants.preparation", "find_step_symmetry(system).group", "system.roles"),
    ),
    "invariants: a stored name is not renamed": Fault(
        f"{_LEARNT}test_renamed_lemmas_hold",
        Edit("search.invariants.atoms", "atoms[permuted(of, name, permutation)]", "atoms[name]"),
    ),
    "invariants: the lemmas hold initially": Fault(
        f"{_LEARNT}test_z3_rejects_lemmas_that_exclude_every_state",
        Edit(_CONFIRMATION, "solver = self._base_solver", "solver = self._step_solver"),
    ),
    "invariants: only an initial state breaks a lemma": Fault(
        f"{_LEARNT}test_z3_rejects_a_lemma_that_a_step_breaks",
        Edit(_CONFIRMATION, "or self._is_affected(", "and self._is_affected("),
    ),
    "invariants: a received message was never sent": Fault(
        f"{_LEARNT}test_z3_remembers_a_message_after_its_receipt",
        Edit(_CONFIRMATION, "if has_past and", "if False and"),
    ),
    "invariants: the lemmas imply the properties": Fault(
        f"{_LEARNT}test_z3_rejects_lemmas_that_imply_too_little",
        Edit(_CONFIRMATION, "in sorted(properties)", "in ()"),
    ),
}

#: The faults that are also left to generated specs, which takes far longer than a named test.
SAMPLE = HISTORICAL | FALSE_PROOFS | SIDE_CONDITIONS | CHOSEN_BLIND | SYMBOLIC | DELAYS | INVARIANTS
SAMPLE |= MERGING
FAULTS = SAMPLE | CORRECTED | collect_conditions()
#: The faults that a release had. CI plants each of them for every commit.
RELEASED = HISTORICAL | FALSE_PROOFS | CORRECTED
RELEASED |= {name: FAULTS[name] for name in CORRECTED_CONDITIONS}
