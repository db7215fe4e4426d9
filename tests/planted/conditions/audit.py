"""The checks of `dsmc/checker/audit`. Each fault switches one off, so that a wrong proof passes it."""

from tests.planted.edits import Edit, Fault, Skip

_AUDIT = "checker/proofs/test_audit.py::"
_CHECKS = "checker/proofs/test_audit_checks.py::"
_REDUCTIONS = "checker/proofs/test_audit_of_reductions.py::"
_INVARIANTS = "search/test_invariant_soundness.py::"
_TABLES = "reduce/steps/test_partial_order.py::test_the_audit_finds_wrong_tables"

FAULTS = {
    "audit: random runs are judged": Fault(
        f"{_AUDIT}test_runs_are_real_and_respect_the_constraint",
        Edit("checker.audit.runs", "self._lookout.look(path)", "pass"),
    ),
    "audit: a contradicted verdict fails": Fault(
        f"{_INVARIANTS}test_the_audit_tests_a_property_with_many_rounds[invariant]",
        Edit("checker.audit", "if refuted and not mismatch:", "if False:"),
    ),
    "audit: the encoding admits initial states": Fault(
        f"{_CHECKS}test_an_excluded_initial_state",
        Skip("checker.audit.encoding", "Comparison._compare_starts", "None"),
    ),
    "audit: the encoding admits steps": Fault(
        f"{_AUDIT}test_a_step_that_the_encoding_excludes_is_found",
        Skip("checker.audit.encoding", "Comparison._compare_steps", "None"),
    ),
    "audit: the encoding agrees on guards": Fault(
        f"{_AUDIT}test_a_condition_that_is_encoded_as_true_is_found",
        Edit("checker.audit.encoding", "if has_guard:", "if False:"),
    ),
    "audit: the encoding agrees on properties": Fault(
        f"{_AUDIT}test_a_condition_that_is_encoded_as_true_is_found",
        Skip("checker.audit.encoding", "Comparison._compare_property", "None"),
    ),
    "audit: no run decides a settled property": Fault(
        f"{_CHECKS}test_a_wrongly_settled_property",
        Skip("checker.audit.following", "Follower._check_settled", "None"),
    ),
    "audit: the target reaches the last values": Fault(
        f"{_CHECKS}test_a_lost_step[slices]",
        Skip("checker.audit.following", "_Search._has_last_values"),
    ),
    "audit: the target decides what a state does": Fault(
        f"{_CHECKS}test_a_lost_verdict[slices-invariant]",
        Skip("checker.audit.following", "Follower.decide", "set()"),
    ),
    "audit: the target decides what a step does": Fault(
        f"{_CHECKS}test_a_lost_verdict[slices-assertion]",
        Edit("checker.audit.following", "if by_step:", "if False:"),
    ),
    "audit: transition properties are evaluated": Fault(
        f"{_CHECKS}test_a_lost_verdict[slices-transition]",
        Edit("checker.audit.stepping", "decided.append(number)", "pass"),
    ),
    "audit: quiescence is evaluated": Fault(
        f"{_CHECKS}test_a_lost_verdict[slices-quiescent]",
        Edit("checker.audit.stepping", "number in machine.rest_deciders", "False"),
    ),
    "audit: deadlock is evaluated": Fault(
        f"{_CHECKS}test_a_lost_verdict[slices-deadlock]",
        Edit("checker.audit.stepping", "number in machine.stuck_deciders", "False"),
    ),
    "audit: goals about actions are evaluated": Fault(
        f"{_CHECKS}test_a_lost_verdict[slices-action]",
        Edit(
            "checker.audit.stepping",
            "named = (index for index, action in actions",
            "named = (index for index, action in ()",
        ),
    ),
    "audit: runs begin in random states": Fault(
        f"{_REDUCTIONS}test_a_fault_is_found_where_no_real_run_goes",
        Skip("checker.audit.stepping", "Stepper.scramble", "state"),
    ),
    "audit: no run has a cycle": Fault(
        f"{_REDUCTIONS}test_a_wrong_proof_of_termination_is_found",
        Skip("checker.audit.reductions", "_check_acyclic", "None"),
    ),
    "audit: a restatement keeps violations": Fault(
        f"{_REDUCTIONS}test_a_wrong_restatement_is_found",
        Skip("checker.audit.reductions", "EndingFollower._list_violated_formulas", "set()"),
    ),
    "audit: a cover decides the same": Fault(
        f"{_CHECKS}test_a_lost_verdict[saturation-invariant]",
        Skip("checker.audit.covering", "Coverer._check_verdicts", "None"),
    ),
    "audit: a cover follows each step": Fault(
        f"{_CHECKS}test_a_lost_step[saturation]", Skip("checker.audit.covering", "Coverer._covers")
    ),
    "audit: a permutation keeps verdicts": Fault(
        f"{_CHECKS}test_an_asymmetry[invariant]",
        Skip("checker.audit.reductions", "_check_verdicts", "None"),
    ),
    "audit: a permutation keeps conditions": Fault(
        f"{_CHECKS}test_an_asymmetry[formula]",
        Skip("checker.audit.reductions", "Permuter._check_conditions", "None"),
    ),
    "audit: a permutation commutes with steps": Fault(
        f"{_CHECKS}test_an_asymmetry[step]",
        Skip("checker.audit.reductions", "Permuter._check_successors", "None"),
    ),
    "audit: no key lies on a cycle": Fault(
        _TABLES, Skip("checker.audit.commuting", "Commuter._check_keys", "None")
    ),
    "audit: transitions have the steps of actions": Fault(
        _TABLES, Skip("checker.audit.commuting", "Commuter._check_split", "None")
    ),
    "audit: a stubborn set commutes": Fault(
        _TABLES, Skip("checker.audit.commuting", "Commuter._check_commutes", "None")
    ),
    "audit: a skipped run decides nothing": Fault(
        _TABLES, Skip("checker.audit.commuting", "Commuter._check_verdicts", "None")
    ),
    "audit: claims about all states": Fault(
        f"{_CHECKS}test_a_false_claim[always]", Skip("checker.audit.claims", "_holds")
    ),
    "audit: claims about the end of a step": Fault(
        f"{_CHECKS}test_a_false_claim[after]", Skip("checker.audit.claims", "_fails_after", "False")
    ),
    "audit: claims within a step": Fault(
        f"{_CHECKS}test_a_false_claim[within]",
        Skip("checker.audit.claims", "_fails_within", "False"),
    ),
    "audit: equivalent steps end alike": Fault(
        f"{_CHECKS}test_a_false_claim[order]", Skip("checker.audit.trial", "Trial.is_same")
    ),
    "audit: equivalent steps have no range error": Fault(
        f"{_CHECKS}test_a_false_claim[error]",
        Edit("checker.audit.claims", "return True  # this kind", "return False  # this kind"),
    ),
    "audit: trials are steered": Fault(
        "checker/proofs/test_audit_of_claims.py::test_rare_premises_are_met",
        Skip("checker.audit.claims", "steer", "None"),
    ),
    "audit: a law is true": Fault(
        f"{_AUDIT}test_a_proved_law_is_audited", Skip("checker.audit.laws", "audit_law", "None")
    ),
    "audit: a law is defined": Fault(
        f"{_CHECKS}test_an_undefined_law",
        Edit("checker.audit.laws", "return values\n    return None", "pass\n    return None"),
    ),
    "audit: the shortest delay is a tick": Fault(
        f"{_CHECKS}test_a_delay_step_that_is_no_tick",
        Skip("checker.audit.delays", "has_every_tick"),
    ),
    "audit: runs stay within an invariant's bounds": Fault(
        f"{_INVARIANTS}test_the_audit_finds_a_bound_that_was_not_proved",
        Edit("checker.audit.lemmas", '"a random run exceeds a bound of the proof"', '""'),
    ),
    "audit: runs satisfy the lemmas": Fault(
        f"{_CHECKS}test_a_wrong_invariant[lemma]", Skip("checker.audit.lemmas", "_satisfy_lemmas")
    ),
    "audit: runs satisfy what the lemmas imply": Fault(
        f"{_CHECKS}test_a_wrong_invariant[property]",
        Edit("checker.audit.lemmas", '"a random run decides a proved property"', '""'),
    ),
    "audit: lemmas are renamed correctly": Fault(
        f"{_INVARIANTS}test_the_audit_finds_a_pattern_that_is_not_renamed",
        Skip("checker.audit.lemmas", "_are_renamed_correctly"),
    ),
    "audit: an invariant's encoding is tested": Fault(
        f"{_CHECKS}test_a_wrong_invariant[encoding]",
        Skip("checker.audit.lemmas", "_test_encoding", '""'),
    ),
    "audit: an invariant's reductions are tested": Fault(
        f"{_CHECKS}test_a_wrong_invariant[reduction]",
        Edit("checker.audit.lemmas", "invariant.prepared.parts", "()"),
    ),
    "audit: an invariant is tested on the original": Fault(
        f"{_INVARIANTS}test_the_audit_tests_a_property_with_many_rounds[invariant]",
        Edit("checker.audit.lemmas", "claims, steps // 2", "frozenset(), steps // 2"),
    ),
}
