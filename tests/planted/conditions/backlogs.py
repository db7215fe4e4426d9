"""The rule that a backlog is finite, in both engines, and the series of variants that uses it."""

from tests.planted.edits import Edit, Fault, Skip

_RULE = "search/test_backlogs.py::test_"
_STAYS = f"{_RULE}a_real_cycle_stays"
_RETRIES = "large_models/retries/test_endless_retries.py::test_"
_BLOCKS = "checker/proofs/test_queues_at_rest.py::test_a_blocked_queue_gets_no_proof"
_QUEUES = "reduce.protocol.blocked_queues"
_FLOWS = "backends.flows"
_LOWERING = "frontend.lower.backlogs"
_VARIANTS = "checker.plan.variants"

FAULTS = {
    "backlogs: a declared duplicate drains nothing": Fault(
        f"{_STAYS}[declared duplicates-python]",
        Edit(_LOWERING, "action.origin.copy_of is None", 'action.origin.fault != "duplicate"'),
    ),
    "backlogs: only budgeted losses are finite": Fault(
        f"{_STAYS}[unlimited losses-python]",
        Edit("frontend.lower.faults.channel", "FINITE in fault.flags", 'fault.name == "lose"'),
    ),
    "backlogs: no formula has `next`": Fault(
        f"{_RULE}next_counts_a_merged_send",
        Edit(_LOWERING, "any(map(has_next, formulas))", "False"),
    ),
    "backlogs: a merged send feeds": Fault(
        f"{_STAYS}[merged sends-python]",
        Edit(_FLOWS, "isinstance(write, Send)", "isinstance(write, Send) and not write.merges"),
        Edit(_FLOWS, "is_merge(statement) or ", ""),
    ),
    "backlogs: an unknown write feeds all": Fault(
        f"{_RULE}a_write_of_unknown_form_feeds_every_backlog[python]", Skip(_FLOWS, "_only_removes")
    ),
    "backlogs: an unknown write feeds all, in C": Fault(
        f"{_RULE}a_write_of_unknown_form_feeds_every_backlog[c]",
        Edit(
            "backends.c.runtime.liveness.fair_components",
            " && check->fed_in[SUPPLY_ALL_BACKLOGS] != scc->number",
            "",
        ),
    ),
    "backlogs: a new head of a queue has new copies": Fault(
        f"{_STAYS}[later entries-python]", Edit(_FLOWS, "write and is_queued(write)", "False")
    ),
    "backlogs: each send of a step feeds": Fault(
        f"{_STAYS}[last of several sends-python]",
        Edit("search.temporal.labels", "in fed or", "in fed[:1] or"),
    ),
    "backlogs: a self-loop that sends is an edge": Fault(
        f"{_STAYS}[merged sends-python]", Edit("search.temporal.python_graph", " or label.fed", "")
    ),
    "backlogs: a self-loop that sends is an edge, in C": Fault(
        f"{_STAYS}[merged sends-c]", Edit("backends.c.codegen.ends", " || f->fed", "")
    ),
    "backlogs: a fed one may be drained": Fault(
        f"{_STAYS}[pairs-python]", Edit("engine.liveness.fairness", "drained - fed", "drained")
    ),
    "backlogs: a fed one may be drained, in C": Fault(
        f"{_STAYS}[pairs-c]",
        Edit(
            "backends.c.runtime.liveness.fair_components",
            "check->fed_in[supply] != scc->number && ",
            "",
        ),
    ),
    "backlogs: the rest of a component is searched": Fault(
        f"{_STAYS}[beside a backlog-python]",
        Edit("engine.liveness.fairness", "(rest, removed", "([] if exhausted else rest, removed"),
    ),
    "backlogs: the rest of a component is searched, in C": Fault(
        f"{_STAYS}[beside a backlog-c]",
        Edit(
            "backends.c.runtime.liveness.fair_components",
            "remove_draining_edges(check, scc))\n\t\treturn",
            "remove_draining_edges(check, scc))\n\t\treturn 1 ||",
        ),
    ),
    "backlogs: a waiver erases no feed": Fault(
        f"{_RULE}a_waived_constraint_still_feeds",
        Edit("search.temporal.native_builder", "self.hints and self.hints.relaxed", "False"),
    ),
    "backlogs: a throw is still counted": Fault(
        f"{_RULE}a_throw_still_counts_as_a_step",
        Skip("frontend.lower.merged_sends", "_throws_freely", "False"),
    ),
    "approximations: a further loss is spurious": Fault(
        f"{_RETRIES}a_design_may_rely_on_its_budget_of_losses",
        Edit(f"{_VARIANTS}.decisions", "loses and self.loses_more", "False"),
    ),
    "approximations: an observer stays until range errors are decided": Fault(
        f"{_RETRIES}the_observer_of_a_decided_guarantee_can_still_fail",
        Skip(f"{_VARIANTS}.decisions", "CombinedEvidence.may_hide_range_error", "False"),
    ),
    "approximations: a range error replaces a skipped search": Fault(
        f"{_RETRIES}a_finer_program_reports_its_range_error",
        Edit("checker.ledger", " | (skipped & other.decided)", ""),
    ),
    "approximations: a run of the unordered network is dropped": Fault(
        f"{_RETRIES}a_growing_queue_is_tried_as_unordered",
        Edit(_VARIANTS, " - other.ledger.with_run", ""),
    ),
    "approximations: the unordered network needs all observers to exclude range errors": Fault(
        "checker/proofs/test_fifo_as_unordered.py::test_an_observer_that_the_unordered_network_lacks_can_fail[deep]",
        Edit(_VARIANTS, " and not has_all_observers", " and False"),
    ),
    "approximations: FIFO links keep the observer of a violated guarantee": Fault(
        "checker/proofs/test_fifo_as_unordered.py::test_the_observer_of_a_violated_guarantee_can_fail[model]",
        Edit(_VARIANTS, "violated.intersection(observer.properties)", "()"),
    ),
    "approximations: FIFO links keep the observers for a selected `no_range_error`": Fault(
        "checker/proofs/test_fifo_as_unordered.py::test_the_observer_of_a_violated_guarantee_can_fail[flag]",
        Edit(_VARIANTS, "names.append(program.error_name)", "pass"),
    ),
    "queues: the guard of the head is the weakest": Fault(
        f"{_BLOCKS}[guard]", Edit(_QUEUES, "is_weakest and ", "")
    ),
    "queues: the head may have any content": Fault(
        f"{_BLOCKS}[content]", Edit(_QUEUES, "reads_fields or ", "")
    ),
    "queues: the body cannot refuse the head": Fault(
        f"{_BLOCKS}[require]", Edit(_QUEUES, " or may_block(step.body)", "")
    ),
}

UNCAUGHT = {
    "backlogs: liveness is not restated as quiescence": (
        "the proof of termination already fails for a step that can send or receive forever"
    ),
}
