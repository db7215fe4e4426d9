"""The proofs by a learnt invariant. `INVARIANTS` in faults.py covers their other conditions."""

from tests.planted.edits import Edit, Fault, Skip

_LEARNT = "search/test_invariants.py::test_"
_SOUNDNESS = "search/test_invariant_soundness.py::test_"
_CONDITIONS = "search/test_invariant_conditions.py::test_"
_VIOLATED = f"{_CONDITIONS}z3_rejects_a_violated_property"
_WIDE = f"{_CONDITIONS}a_wide_integer_is_bounded_in_every_place"

_ATOMS = "search.invariants.atoms"
_CONFIRMATION = "search.invariants.rounds"
_ENCODING = "search.invariants.encoding"
_NARROWING = "search.invariants.narrowing"
_PREPARATION = "search.invariants.preparation"
_ROUNDS = "search.invariants.rounds"
_STATED = "search.invariants.stated"
_TASK = "search.invariants.task"

FAULTS = {
    "invariants: the learner is right": Fault(
        f"{_VIOLATED}[two nodes]",
        Skip(_CONFIRMATION, "confirm", "None"),
    ),
    "invariants: range errors are excluded": Fault(
        f"{_LEARNT}the_bound_of_a_loop_is_proved[9-False]",
        Skip(_ROUNDS, "Round._require_no_range_error", "None"),
    ),
    "invariants: no property reads an observer": Fault(
        f"{_CONDITIONS}a_guarantee_is_dropped_with_its_observer",
        Skip(_PREPARATION, "_is_provable"),
    ),
    "invariants: no step reads an observer": Fault(
        f"{_CONDITIONS}an_observer_that_restricts_the_runs_is_not_removed",
        Skip(_PREPARATION, "_require_unread", "None"),
    ),
    "invariants: no observer was removed": Fault(
        f"{_CONDITIONS}a_removed_observer_may_have_a_range_error",
        Skip(_PREPARATION, "Prepared.lacks_observers", "False"),
    ),
    "invariants: every confirmed property carries over": Fault(
        f"{_CONDITIONS}a_removed_observer_may_have_a_range_error",
        Edit(_ROUNDS, "confirmed.difference(attempt.reasons)", "confirmed"),
    ),
    "invariants: no monitor raises an alarm": Fault(
        f"{_CONDITIONS}a_possible_alarm_voids_the_proofs_that_need_the_monitor",
        Skip(_PREPARATION, "Prepared.list_void", "frozenset()"),
    ),
    "invariants: a known guarantee has no false alarm": Fault(
        f"{_CONDITIONS}a_known_guarantee_is_not_assumed",
        Edit(_TASK, "not reads_observer(prop, self.original)", "True"),
    ),
    "invariants: no integer exceeds its bound": Fault(
        f"{_WIDE}[above]",
        Edit(_NARROWING, "sc.less(narrow.high, value)", "False"),
    ),
    "invariants: no integer falls below its bound": Fault(
        f"{_WIDE}[below]",
        Edit(_NARROWING, "sc.less(value, narrow.low)", "False"),
    ),
    "invariants: no field exceeds its bound": Fault(
        f"{_WIDE}[option]",
        Edit(_NARROWING, "sc.same(actual_case, case)", "False"),
    ),
    "invariants: no element exceeds its bound": Fault(
        f"{_WIDE}[sequence]",
        Edit(_NARROWING, "sc.less(position, length)", "False"),
    ),
    "invariants: no entry of a map exceeds its bound": Fault(
        f"{_WIDE}[map]",
        Edit(_NARROWING, "for entry in value:", "for entry in ():"),
    ),
    "invariants: only selected messages are sent": Fault(
        f"{_SOUNDNESS}z3_rejects_a_bound_that_a_step_exceeds[text3]",
        Skip("smt.operators", "is_unselected", "False"),
    ),
    "invariants: a property is defined": Fault(
        f"{_VIOLATED}[undefined]",
        Edit(_ENCODING, "sc.negated(is_undefined)", "True"),
    ),
    "invariants: the initialisation has no range error": Fault(
        f"{_CONDITIONS}the_initialisation_stays_within_the_bounds",
        Edit(_ENCODING, "True if is_initialisation", "False if is_initialisation"),
    ),
    "invariants: a transition property holds initially": Fault(
        f"{_CONDITIONS}the_initial_condition_of_a_transition_property_is_checked",
        Edit(_ENCODING, "self.good(prop.initial, way.state)", "True"),
    ),
    "invariants: a fault prevents a deadlock": Fault(
        f"{_CONDITIONS}a_fault_does_not_prevent_a_deadlock",
        Edit(_ENCODING, "action.origin.kind.is_own", "True"),
    ),
    "invariants: every step changes the state": Fault(
        f"{_VIOLATED}[idle step]",
        Skip(_ENCODING, "Encoding._encode_change"),
    ),
    "invariants: a disabled step prevents quiescence": Fault(
        f"{_VIOLATED}[disabled step]",
        Edit(_ENCODING, "(way.taken, self._encode_change(", "(True, self._encode_change("),
    ),
    "invariants: a stated invariant stays defined": Fault(
        f"{_VIOLATED}[early exit]",
        Edit(_STATED, "(is_undefined, True)", "(False, True)"),
    ),
    "invariants: being defined is symmetric": Fault(
        f"{_VIOLATED}[early exit]",
        Edit(_STATED, "(is_undefined, True)", "(is_undefined, has_first_names)"),
    ),
    "invariants: a constant invariant holds initially": Fault(
        f"{_SOUNDNESS}z3_rejects_a_false_invariant[false]",
        Edit(_STATED, "move.action != INITIALISATION and ", ""),
    ),
    "invariants: no step affects a stated invariant": Fault(
        f"{_VIOLATED}[two nodes]",
        Edit(_STATED, "fails_after is fails_before", "True"),
    ),
    "invariants: a stated invariant has another proof": Fault(
        f"{_VIOLATED}[two nodes]",
        Edit(_STATED, "if is_known:", "if True:"),
    ),
    "invariants: a stated invariant is symmetric": Fault(
        f"{_VIOLATED}[named node]",
        Skip(_STATED, "StatedInvariants._find_group", "tuple(self._group)"),
    ),
    "invariants: all parameters are the first name": Fault(
        f"{_VIOLATED}[two nodes]",
        Edit(_STATED, "pinned[of] + earlier[of]", "pinned[of]"),
    ),
    "invariants: no name is pinned": Fault(
        f"{_VIOLATED}[pinned node]",
        Edit(_STATED, "pinned[of] + earlier[of]", "earlier[of]"),
    ),
    "invariants: an unused value is in range": Fault(
        f"{_CONDITIONS}an_unused_value_is_substituted_within_its_range",
        Skip(_STATED, "_clip", "number"),
    ),
    "invariants: an answer of Z3 needs no premise": Fault(
        f"{_SOUNDNESS}an_answer_of_z3_counts_only_with_its_premises",
        Edit(_STATED, "self._refuted[condition].issubset(assumed)", "True"),
    ),
    "invariants: an unproved invariant is assumed": Fault(
        f"{_SOUNDNESS}an_answer_of_z3_counts_only_with_its_premises",
        Edit(_CONFIRMATION, "if number in properties", "if True"),
    ),
    "invariants: an assumed invariant implies itself": Fault(
        f"{_VIOLATED}[two nodes]",
        Edit(_CONFIRMATION, "if number in self._assumed:", "if False:"),
    ),
    "invariants: one renaming is enough initially": Fault(
        f"{_CONDITIONS}every_cube_of_an_orbit_is_checked_initially",
        Edit(_CONFIRMATION, "(move, self._all_cubes)", "(move, self._representatives)"),
    ),
    "invariants: the source of a step has no past": Fault(
        f"{_CONDITIONS}a_message_may_have_been_sent_before_a_step",
        Edit(_CONFIRMATION, "(was_sent_earlier, is_true_now)", "(is_true_now,)"),
    ),
    "invariants: a key is not renamed": Fault(
        f"{_LEARNT}renamed_lemmas_hold",
        Edit(_ATOMS, "permuted(key_type, key, permutation)", "key"),
    ),
    "invariants: a pattern is not renamed": Fault(
        f"{_SOUNDNESS}an_unread_field_adds_no_lemma",
        Edit(_ATOMS, "pattern_of[renamed_members]", "atom"),
    ),
}

UNCAUGHT: dict[str, str] = {
    "invariants: the reductions preserve every property": (
        "No known spec needs the test of `rewritten.proves` in `_is_provable`. "
        "It is removed only together with the rest of that function."
    ),
    "invariants: no confirmed proof is void": (
        "`Prepared.list_void` is tested directly, but no known spec needs its call in "
        "`Round._build_proof`."
    ),
}
