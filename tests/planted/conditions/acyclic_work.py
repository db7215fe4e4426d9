"""The conditions under which the search at rest shows that every run of work ends."""

from tests.planted.edits import Edit, Fault, Skip

_TESTS = "properties/stuck/test_acyclic_work.py::"
_CYCLE = f"{_TESTS}test_a_cycle_is_recorded_and_left_to_the_other_methods"
_HIDDEN = f"{_TESTS}test_no_reduction_hides_a_loop"
_UNCLAIMED = f"{_TESTS}test_a_reduction_without_the_claim_records_nothing"
_MISSING = f"{_TESTS}test_missing_steps_leave_the_question_open"
_EDGES = "backends.c.runtime.search.work_edges"
_REWRITE = "reduce.protocol.rewrite"

FAULTS = {
    "acyclic work: an edge into the path is a cycle": Fault(
        _CYCLE, Edit(_EDGES, "return WORK_CYCLIC; /* it is on the path */", "continue;")
    ),
    "acyclic work: a request may lead to the cycle": Fault(
        _CYCLE, Edit(_EDGES, "if (result != WORK_ACYCLIC)\n", "if (1)\n")
    ),
    "acyclic work: every action of work has edges": Fault(
        _CYCLE,
        Edit(
            "backends.c.codegen.steps",
            "end_of_work = len(calls)",
            "end_of_work = end_of_work or len(calls)",
        ),
    ),
    "acyclic work: a dropped step may hide a loop": Fault(
        f"{_TESTS}test_a_step_that_changes_nothing_leaves_the_question_open",
        Edit(_EDGES, "has_dropped_step || ", ""),
    ),
    "acyclic work: a step to a symmetric state may be a loop": Fault(
        f"{_HIDDEN}[symmetry]",
        Edit(_EDGES, "if (record->targets[i] == record->key)", "if (0)"),
        Edit(
            _EDGES,
            "if (target->mark == FINISHED_RECORD)",
            "if (target == record || target->mark == FINISHED_RECORD)",
        ),
    ),
    "acyclic work: keys are no fingerprints": Fault(
        f"{_TESTS}test_other_searches_leave_the_question_open[fingerprints]",
        Edit(_EDGES, "s->records_work = !s->uses_fingerprints;", "s->records_work = 1;"),
        Edit(_EDGES, "= find_loaded_key(w, handle);", "= compute_key(w, w->state);"),
    ),
    "acyclic work: a range error hides steps": Fault(
        f"{_MISSING}[range error]",
        Edit("search.native.space", " and self.error not in self.list_hits()", ""),
    ),
    "acyclic work: no messages are merged": Fault(
        f"{_MISSING}[merged messages]",
        Edit("checker.strategies.queries", " and not merges_messages", ""),
    ),
    "acyclic work: every reduction keeps endless work": Fault(
        f"{_UNCLAIMED}[subsystems]", Skip("reduce.interface", "Reduced.keeps_endless_work")
    ),
    "acyclic work: no rejection is received as a fault": Fault(
        f"{_UNCLAIMED}[rejections]",
        Edit(_REWRITE, "if self._rejections or self._tallies or self.order:", "if False:"),
    ),
    "acyclic work: a quorum transition remains work": Fault(
        f"{_TESTS}test_a_quorum_transition_must_remain_work",
        Edit(_REWRITE, "return not result.has_work_as_fault", "return True"),
    ),
    "acyclic work: a slice keeps all work": Fault(
        f"{_TESTS}test_a_slice_must_keep_all_work", Skip("reduce.passes", "_list_work", "set()")
    ),
    "acyclic work: the search counts as complete": Fault(
        f"{_TESTS}test_a_withdrawn_search_proves_nothing",
        Edit("checker.strategies.stuck.acyclic", "at_rest.complete and ", ""),
    ),
    "acyclic work: the audit looks for a loop": Fault(
        f"{_TESTS}test_the_audit_finds_a_hidden_loop",
        Skip("checker.audit.endless_work", "find_endless_work", '""'),
    ),
}

UNCAUGHT = {
    "acyclic work: a receipt that is work consumes its message": (
        "only merged messages stay in flight, and their systems record no edges"
    ),
    "acyclic work: the reported search has all properties": (
        "no spec is known in which leaving out a property removes a step of work"
    ),
}
