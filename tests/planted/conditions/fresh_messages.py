"""The conditions of the proof of `never stuck` by fresh messages."""

from tests.planted.edits import Edit, Fault

_TESTS = "properties/stuck/test_fresh_messages.py::"
_STUCK = f"{_TESTS}test_a_stuck_design_is_not_proved"
_HIDDEN = f"{_TESTS}test_a_graph_with_hidden_states_proves_nothing"
_PHASES = "reduce.saturation.fresh"
_PROOF = "checker.strategies.stuck.fresh"

FAULTS = {
    "fresh messages: old messages change nothing": Fault(
        f"{_STUCK}[the goal reads the network]",
        Edit("reduce.saturation.choice", "= list_monotone(system)", "= list_unbounded(system)"),
    ),
    "fresh messages: the first phase has faults": Fault(
        f"{_STUCK}[a crash]",
        Edit(
            _PHASES,
            "(*saturated.actions, start)",
            "(*(a for a in saturated.actions if a.origin.kind.is_own), start)",
        ),
    ),
    "fresh messages: the first phase keeps old messages": Fault(
        f"{_STUCK}[an old message does harm]",
        Edit(_PHASES, "= _join_phases(saturated,", "= _join_phases(fresh,"),
    ),
    "fresh messages: the second phase begins without facts": Fault(
        f"{_STUCK}[the only message is lost]",
        Edit(_PHASES, "_build_start(forget),", "_build_start(()),"),
    ),
    "fresh messages: the second phase has only work": Fault(
        f"{_STUCK}[only a plain action helps]",
        Edit(_PHASES, "if action.origin.kind.is_work:", "if action.origin.kind.is_own:"),
    ),
    "fresh messages: a receipt consumes its message": Fault(
        f"{_TESTS}test_gossip_is_proved_and_passes_the_audit[in Python]",
        Edit(_PHASES, "return forget", "return ()"),
    ),
    "fresh messages: every goal has a way out": Fault(
        f"{_STUCK}[one node has no way out]",
        Edit(_PROOF, "if not any(trapped):", "if not all(trapped):"),
    ),
    "fresh messages: old messages let the condition settle": Fault(
        f"{_TESTS}test_old_messages_must_not_keep_a_condition_turning_false[echo-in Python]",
        Edit(_PROOF, "return not can_alternate(", "return True or can_alternate("),
    ),
    "fresh messages: the graph is complete": Fault(
        f"{_HIDDEN}[a range error]",
        Edit(_PROOF, "stopped = graphs.explain_stop(built.paths.graph)", 'stopped = ""'),
    ),
    "fresh messages: the reductions keep range errors": Fault(
        f"{_HIDDEN}[a range error]",
        Edit(_PROOF, "keeps_errors=True", "keeps_errors=False"),
    ),
    "fresh messages: there is no bound": Fault(
        f"{_HIDDEN}[a bound]",
        Edit(
            "checker.strategies.stuck.methods",
            "if method.needs(Condition.NO_BOUND) and",
            "if False and",
        ),
    ),
    "fresh messages: a proof without a search at rest has no failed assertion": Fault(
        f"{_TESTS}test_it_does_not_stand_alone[an assertion]",
        Edit("checker.strategies.stuck.verdicts", "proof.fails_assertion or ", ""),
    ),
    "fresh messages: a proof without a search at rest has no observer": Fault(
        f"{_TESTS}test_it_does_not_stand_alone[an observer]",
        Edit("checker.strategies.stuck.verdicts", " or combined.evidence.system.observers", ""),
    ),
}
