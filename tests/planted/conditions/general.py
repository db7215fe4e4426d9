"""The conditions of the modules directly in `dsmc/reduce`: faults, slices, dead values and liveness."""

from tests.planted.edits import Edit, Fault, Skip

_NEEDED = "reduce/test_needed_conditions.py::"
_TURNS = "reduce/state/test_byzantine_start.py::test_it_is_declined_if_the_time_matters"
_BLOCKS = "reduce/liveness/test_nonblocking.py::test_the_proof_agrees_with_the_search"

FAULTS = {
    "unobserved faults: no property is about steps": Fault(
        f"{_NEEDED}test_faults[crash in a transition]", Skip("reduce.unobserved", "_is_preserved")
    ),
    "unobserved faults: a cut link only disables steps": Fault(
        f"{_NEEDED}test_a_partition_stays_if_an_invariant_reads_the_links",
        Skip("reduce.unobserved", "_cuts_only_disable"),
    ),
    "unobserved faults: a partition heals": Fault(
        f"{_NEEDED}test_faults[lasting partition]", Skip("reduce.unobserved", "_can_always_heal")
    ),
    "unobserved faults: nothing inspects a channel": Fault(
        f"{_NEEDED}test_faults[counted messages]", Skip("reduce.unobserved", "has_plain_channels")
    ),
    "unobserved faults: a restart changes no variable": Fault(
        f"{_NEEDED}test_faults[forgetful restart]",
        Skip("reduce.unobserved", "_Crash._changes_variables", "False"),
    ),
    "unobserved faults: a crash is private": Fault(
        f"{_NEEDED}test_faults[watched node]",
        Skip("reduce.unobserved", "_Crash._find_shared_variables", "set()"),
    ),
    "unobserved faults: a crash is silent": Fault(
        f"{_NEEDED}test_faults[assertion in a crash]",
        Skip("reduce.unobserved", "_Crash._cannot_block_fail_or_send"),
    ),
    "unobserved faults: a crash has no condition": Fault(
        f"{_NEEDED}test_faults[conditional crash]",
        Skip("reduce.unobserved", "_Crash._is_unconditional"),
    ),
    "unobserved faults: a crash violates nothing": Fault(
        f"{_NEEDED}test_faults[violating crash]", Skip("reduce.unobserved", "_Crash._cannot_decide")
    ),
    "unobserved faults: an interrupted step has one write": Fault(
        f"{_NEEDED}test_faults[two writes]",
        Skip("reduce.unobserved", "_Crash._only_sends_after_first_effect"),
    ),
    "unobserved faults: an unsent message looks delayed": Fault(
        f"{_NEEDED}test_faults[restart before a send]",
        Skip("reduce.unobserved", "_Crash._notices_missing_messages", "False"),
    ),
    "unobserved faults: no property names one": Fault(
        f"{_NEEDED}test_a_crash_stays_if_a_property_names_it",
        Edit("reduce.unobserved", "self._omitted_actions & network.fired", "False"),
    ),
    "unobserved faults: an interrupted step could finish": Fault(
        f"{_NEEDED}test_an_interrupted_step_stays_if_the_whole_step_blocks",
        Edit("reduce.unobserved", "all(map(always_completes, whole_bodies))", "True"),
    ),
    "unobserved faults: an interrupted step asserts nothing new": Fault(
        "analyses/test_views.py::test_a_value_that_only_a_crash_exposes_survives_the_reductions",
        Skip("reduce.unobserved", "_Crash._has_own_assertion", "False"),
    ),
    "unobserved faults: a role has one crash": Fault(
        f"{_NEEDED}test_an_interrupted_step_stays_if_it_may_belong_to_another_crash",
        Skip("reduce.unobserved", "_Crash._is_declared_twice", "False"),
    ),
    "unobserved faults: a crash reads nothing": Fault(
        f"{_NEEDED}test_faults[reading hook]",
        Edit("reduce.unobserved", "if self._network.reads(*evaluated(self._effect)):", "if False:"),
    ),
    "unobserved faults: a reset changes nothing": Fault(
        f"{_NEEDED}test_faults[watched node]",
        Skip("reduce.unobserved", "_find_idle_resets", "crash.writes"),
    ),
    "postponed faults: no crash follows an effect": Fault(
        f"{_NEEDED}test_faults[crash before a send]",
        Skip("reduce.unobserved", "_Crash._crashes_before_any_effect"),
    ),
    "postponed faults: nothing else stops a node": Fault(
        "reduce/state/test_unobserved_faults.py::test_crashes_are_not_postponed_if_a_node_can_start_byzantine",
        Skip("reduce.unobserved", "_Crash._is_only_way_down"),
    ),
    "postponed faults: a loss stays enabled": Fault(
        f"{_NEEDED}test_faults[conditional loss]",
        Edit("reduce.postponed", "not inputs.isdisjoint(ever_written)", "False"),
    ),
    "postponed faults: a message can stay in flight": Fault(
        "reduce/state/test_unobserved_faults.py::test_which_faults_are_unobserved[11]",
        Skip("reduce.postponed", "_can_stay_in_flight"),
    ),
    "postponed faults: a delivery is certain": Fault(
        f"{_NEEDED}test_faults[blocked handler]", Skip("reduce.postponed", "_is_sure_delivery")
    ),
    "loss as delay: a loss cannot fail": Fault(
        f"{_NEEDED}test_faults[undefined loss]",
        Edit("reduce.late", "all(total(e, self._functions) for e in head_of(action))", "True"),
    ),
    "loss as delay: the channel is unordered": Fault(
        "reduce/messages/test_loss_as_delay.py::test_in_a_queue_a_message_is_in_the_way",
        Skip("reduce.late", "Unnoticed.is_loss"),
    ),
    "loss as delay: nothing reads the budget": Fault(
        f"{_NEEDED}test_a_loss_stays_if_an_invariant_reads_its_budget",
        Skip("reduce.budgets", "is_only_spent"),
    ),
    "loss as delay: nothing notices a consumed message": Fault(
        f"{_NEEDED}test_a_message_is_consumed_if_an_invariant_reads_its_channel",
        Skip("reduce.late", "Unnoticed.is_consumption"),
    ),
    "Byzantine nodes: no property is about steps": Fault(
        f"{_NEEDED}test_faults[turn in a transition]",
        Skip("reduce.byzantine", "_Turn._list_path_dependencies", "None"),
    ),
    "Byzantine nodes: a turn has no condition": Fault(
        f"{_NEEDED}test_faults[conditional turn]",
        Skip("reduce.byzantine", "_Turn._is_unconditional"),
    ),
    "Byzantine nodes: their variables are private": Fault(
        f"{_NEEDED}test_faults[write before a turn]",
        Skip("reduce.byzantine", "_Turn._find_shared_variables", "set()"),
    ),
    "Byzantine nodes: a turn disables no step": Fault(
        f"{_TURNS}[`signed`]", Skip("reduce.byzantine", "_Turn._tolerates_turn")
    ),
    "Byzantine nodes: no property reads their past": Fault(
        f"{_TURNS}[variables of a Byzantine node]", Skip("reduce.byzantine", "_Turn._ignores_past")
    ),
    "Byzantine nodes: a node is to spare": Fault(
        f"{_NEEDED}test_faults[no spare node]", Skip("reduce.byzantine", "_Turn._has_spare_node")
    ),
    "Byzantine nodes: nothing inspects a channel": Fault(
        f"{_NEEDED}test_a_turn_may_come_late_if_a_step_inspects_a_channel",
        Edit("reduce.byzantine", "has_plain_channels(self._network)", "True"),
    ),
    "Byzantine nodes: there is no constraint": Fault(
        f"{_NEEDED}test_faults[turn at the constraint]",
        Edit("reduce.byzantine", "self._system.within != x.TRUE", "False"),
    ),
    "Byzantine nodes: a turn only resets variables": Fault(
        f"{_NEEDED}test_a_turn_that_runs_other_code_may_come_late",
        Skip("reduce.byzantine", "_Turn._only_resets_node"),
    ),
    "Byzantine nodes: every send can be forged": Fault(
        f"{_NEEDED}test_a_turn_may_come_late_if_a_field_may_be_undefined",
        Skip("reduce.byzantine", "_Turn._list_unforgeable", "None"),
    ),
    "safe states: every property is a claim": Fault(
        f"{_NEEDED}test_safe_states[assertion]",
        Edit(
            "reduce.safe_states", "isinstance(prop, y.Invariant | y.Reachable | y.NoError)", "True"
        ),
    ),
    "safe states: domains are fixed": Fault(
        f"{_NEEDED}test_safe_states[growing set]", Skip("reduce.safe_states", "_has_fixed_domains")
    ),
    "safe states: a count has an upper bound": Fault(
        f"{_NEEDED}test_safe_states[lower bound]",
        Edit("reduce.safe_states", "if is_upper_bound and", "if"),
    ),
    "range errors: a loop ends": Fault(
        f"{_NEEDED}test_range_errors[endless loop]",
        Edit("reduce.errors", "isinstance(statement, s.While)", "False"),
    ),
    "range errors: a guard still holds": Fault(
        f"{_NEEDED}test_range_errors[outdated guard]",
        Skip("reduce.errors", "RangeErrors._keep_unaffected", "list(known)"),
    ),
    "slices: no property is about quiescence": Fault(
        f"{_NEEDED}test_slices[quiescence]",
        Edit("reduce.slice", "(*y.AT_REST, y.Scenario, y.Temporal)", "()"),
    ),
    "slices: no property observes a removed step": Fault(
        f"{_NEEDED}test_slices[transition]", Edit("reduce.slice", "return is_observed or", "return")
    ),
    "slices: removed code asserts nothing": Fault(
        f"{_NEEDED}test_slices[assertion]", Edit("reduce.slice", "s.While | s.Assert", "s.While")
    ),
    "slices: no guard reads a removed variable": Fault(
        f"{_NEEDED}test_slices[guard]", Edit("reduce.slice", "variables_in(head_of(action)) | ", "")
    ),
    "slices: the solver excludes a range error": Fault(
        "reduce/state/test_slices.py::test_a_counter_goes_if_its_guards_exclude_a_range_error",
        Edit("reduce.slice", "safe if is_safe else unsafe", "safe"),
    ),
    "slices: no formula has `next`": Fault(
        f"{_NEEDED}test_liveness[next]",
        Edit("reduce.passes", "tolerates_stuttering(part.system)", "True"),
    ),
    "slices: no removed step shares a fairness constraint": Fault(
        f"{_NEEDED}test_a_slice_keeps_a_step_that_satisfies_the_fairness_of_another",
        Edit("reduce.slice", "if not self._is_fair:", "if True:"),
    ),
    "dead values: no property reads them": Fault(
        f"{_NEEDED}test_dead_values[property]", Edit("reduce.dead", "v.name not in read and ", "")
    ),
    "dead values: no later step reads them": Fault(
        f"{_NEEDED}test_dead_values[later read]", Edit("reduce.dead", "if p.is_old}", "if False}")
    ),
    "dead values: a reset hides no step": Fault(
        f"{_NEEDED}test_dead_values[only change]", Skip("reduce.dead", "Pair._hides_step", "False")
    ),
    "dead values: an update cannot fail": Fault(
        f"{_NEEDED}test_dead_values[failing update]",
        Edit("reduce.dead", "total(statement.value, self._functions)", "True"),
    ),
    "dead values: an excused read cannot fail": Fault(
        f"{_NEEDED}test_dead_values[failing test]",
        Edit("reduce.dead", "take_total(tests, self._functions)", "tests"),
    ),
    "dead values: a write covers the variable": Fault(
        f"{_NEEDED}test_dead_values[one entry]", Skip("reduce.dead", "Flow._covers_data")
    ),
    "dead values: a key denotes the tracked node": Fault(
        "reduce/state/test_dead_values.py::test_overwriting_the_entry_of_another_node_keeps_a_value_alive",
        Skip("reduce.dead", "_split_by_key", "paths, set()"),
    ),
    "dead values: no default names a node": Fault(
        f"{_NEEDED}test_no_dead_value_is_reset_to_a_particular_node",
        Edit("reduce.dead", " and has_symmetric_default(v.type)", ""),
    ),
    "nonblocking: a step jumps away": Fault(
        f"{_BLOCKS}[loop {{ atomic {{ if done {{ done := false }} }} }}-False]",
        Skip("reduce.nonblocking", "_jumps_away"),
    ),
    "nonblocking: a step changes a variable": Fault(
        f"{_BLOCKS}[loop {{ atomic {{ if done {{ done := false }} }} }}-False]",
        Skip("reduce.nonblocking", "BlockingAnalysis._changes_variable"),
    ),
    "nonblocking: a statement completes": Fault(
        f"{_BLOCKS}[atomic {{ if not done {{ require done }} }}-False]",
        Skip("reduce.nonblocking", "BlockingAnalysis._completes"),
    ),
    "nonblocking: the guards cover all states": Fault(
        f"{_BLOCKS}[receive {{ Ack {{ skip }} timeout when done {{ skip }} }}-False]",
        Skip("reduce.nonblocking", "BlockingAnalysis._are_exhaustive"),
    ),
    "nonblocking: another step moves": Fault(
        f"{_BLOCKS}[loop {{ atomic {{ if done {{ done := false }} }} }}-False]",
        Skip("reduce.nonblocking", "_moves_unless"),
    ),
    "nonblocking: only its guard disables that step": Fault(
        f"{_BLOCKS}[atomic {{ if not done {{ require done }} }}-False]",
        Edit("reduce.nonblocking", " and not may_block", ""),
    ),
    "nonblocking: there is no constraint": Fault(
        f"{_NEEDED}test_only_whole_runs_are_judged_without_a_state_graph",
        Edit("reduce.nonblocking", "system.within != x.TRUE or ", ""),
    ),
    "termination: a measure is monotonic": Fault(
        f"{_NEEDED}test_termination[flip]", Skip("reduce.termination", "_Proof._is_monotonic")
    ),
    "termination: its direction depends on a constant": Fault(
        f"{_NEEDED}test_termination[changing direction]",
        Edit("reduce.termination", "used - self.changing", "used"),
    ),
    "termination: an excluded step cannot run": Fault(
        f"{_NEEDED}test_termination[flip]", Skip("reduce.termination", "_Proof._can_run", "False")
    ),
    "termination: the measures determine a variable": Fault(
        f"{_NEEDED}test_termination[same length]",
        Edit("reduce.measures", "yield Measure(keys, part)  #", "#"),
    ),
    "termination: messages run out": Fault(
        f"{_NEEDED}test_termination[echo]", Skip("reduce.termination", "_Proof._runs_out")
    ),
    "termination: a rank advances": Fault(
        f"{_NEEDED}test_termination[echo]",
        Edit("reduce.termination", "x.negation(advances)", "x.FALSE"),
    ),
    "termination: a delivery consumes its message": Fault(
        f"{_NEEDED}test_termination[duplicates]",
        Skip("reduce.termination", "_Proof._needs_message"),
    ),
    "termination: no rank is renumbered": Fault(
        f"{_NEEDED}test_a_number_that_is_reset_in_flight_is_no_rank",
        Edit("reduce.termination", "traffic.channel.name in self._renumbered_channels", "False"),
    ),
    "termination: a timer has stopped or runs for good": Fault(
        f"{_NEEDED}test_termination[restarted timer]",
        Edit("reduce.termination", "variables.isdisjoint(self.changing)", "True"),
    ),
    "termination: a hidden step only delays a message": Fault(
        f"{_NEEDED}test_termination[flip]", Skip("reduce.delays.untimed", "_only_lifts_bound")
    ),
    "quiescence: every run ends": Fault(
        f"{_NEEDED}test_liveness[endless run]", Skip("reduce.termination", "prove_termination")
    ),
    "quiescence: the last state suffices": Fault(
        f"{_NEEDED}test_liveness[earlier state]",
        Edit("reduce.quiescence", "f.Now(condition) if only_at_end:", "f.Now(condition):"),
    ),
    "quiescence: there is no constraint": Fault(
        f"{_NEEDED}test_only_whole_runs_are_judged_without_a_state_graph",
        Edit("reduce.quiescence", "system.within != x.TRUE", "False"),
    ),
    "liveness: a dropped conjunct is symmetric to another": Fault(
        f"{_NEEDED}test_liveness[other conjunct]",
        Edit("reduce.liveness", "f.Both, representatives", "f.Both, conjuncts[:1]"),
    ),
    "liveness: only constants name nodes": Fault(
        f"{_NEEDED}test_liveness[node in a function]", Skip("reduce.liveness", "_is_permutable")
    ),
    "liveness: permutations keep every condition": Fault(
        f"{_NEEDED}test_liveness[named node]",
        Edit("reduce.liveness", "(*system.properties, *observations)", "()"),
    ),
    "liveness: no dead message blocks a queue": Fault(
        "reduce/liveness/test_liveness_reductions.py::test_a_message_that_blocks_its_queue_stays",
        Edit("reduce.liveness", "(*source.properties, no_deadlock)", "source.properties"),
    ),
    "liveness: dead messages satisfy no fairness constraint": Fault(
        f"{_NEEDED}test_liveness[endless dead messages]",
        Skip("reduce.liveness", "_list_waived_constraints", "frozenset()"),
    ),
    "liveness: dead messages run out": Fault(
        f"{_NEEDED}test_dead_messages_stay_if_a_fault_recycles_them",
        Skip("reduce.liveness", "can_recycle_messages", "False"),
    ),
    "liveness: a dead message leaves its queue": Fault(
        f"{_NEEDED}test_dead_messages_stay_if_they_need_never_leave_their_queue",
        Skip("reduce.liveness", "_has_unfair_dequeue", "False"),
    ),
    "symmetry: no default names a node": Fault(
        "reduce/symmetry/test_symmetry.py::test_not_symmetric[var x: S]",
        Skip("reduce.first", "never_given", "False"),
    ),
}

UNCAUGHT = {
    "quiescence: every last state is quiescent": (
        "the only work without fairness is a drifting tick, beside which a fair tick is enabled"
    ),
}
