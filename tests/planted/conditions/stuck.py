"""The conditions under which a state is, or is not, reported as stuck."""

from tests.planted.edits import Edit, Fault, Skip

_TESTS = "properties/stuck/test_never_stuck.py::"
_DEFINITION = f"{_TESTS}test_the_definition"
_REDUCED = f"{_TESTS}test_with_reductions"
_SUBSYSTEMS = "properties/stuck/test_subsystems.py::"
_ABSTRACTION = "checker.strategies.stuck.abstraction"
_METHODS = "checker.strategies.stuck.methods"
_GRAPH = "checker.strategies.stuck.state_graph"
_MONITORED = "checker.strategies.stuck.monitored"
_MERGING = "reduce.protocol.stuck"
_MERGING_TESTS = "properties/stuck/test_merged_steps.py::"
_COPIES = "properties/stuck/test_merged_copies.py::"
_FOLLOWS = f"{_COPIES}test_a_method_follows_the_copies"
_SAME_WAYS_OUT = f"{_MERGING_TESTS}test_the_graphs_have_the_same_ways_out"

FAULTS = {
    "stuck: a plain action is no way out": Fault(
        f"{_DEFINITION}[plain action]",
        Edit("frontend.lower.work_steps", "if origin.kind.is_work:", "if origin.kind.is_own:"),
    ),
    "stuck: a fault inside a step is no way out": Fault(
        f"{_DEFINITION}[failed call]",
        Skip("frontend.lower.work_steps", "has_inner_fault", "False"),
    ),
    "stuck: every node has a way out": Fault(
        f"{_DEFINITION}[only the last node]",
        Edit("ir.goals", "range(role.size)", "range(1)"),
    ),
    "stuck: a proof needs a way out without copies": Fault(
        f"{_DEFINITION}[only a copy helps]",
        Edit(
            "checker.strategies.stuck.graphs",
            "work=select(StepClass.WORK)",
            "work=select(StepClass.WORK) | select(StepClass.COPY)",
        ),
    ),
    "stuck: further copies can stay in flight": Fault(
        f"{_DEFINITION}[merged in a queue]", Skip(_ABSTRACTION, "Abstraction.can_ignore_copies")
    ),
    "stuck: no copy blocks a queue": Fault(
        f"{_DEFINITION}[merged in a queue]",
        Edit("frontend.lower.faults.merging", "if is_queued else", "if False else"),
    ),
    "stuck: a proof needs the whole graph": Fault(
        f"{_TESTS}test_a_partial_graph_proves_nothing",
        Edit(_METHODS, "if findings.graph.stopped:", "if False:"),
    ),
    "stuck: a state has a way out within the bound": Fault(
        f"{_DEFINITION}[loop at the bound]", Edit(_GRAPH, "if shown.has_hopeless_node", "if False")
    ),
    "stuck: a condition settles within the bound": Fault(
        "properties/stuck/test_properties_at_rest.py::test_leaving_the_bound_does_not_settle_a_condition",
        Edit(_GRAPH, "if must_settle and not (", "if False and not ("),
    ),
    "stuck: a condition stays true while copies arrive": Fault(
        f"{_COPIES}test_a_livelock_of_merged_messages_does_not_pass[storm]",
        Edit(_GRAPH, "and shown.may_alternate", "and False"),
    ),
    "stuck: a subsystem's part stays true while copies arrive": Fault(
        f"{_FOLLOWS}[subsystems]", Edit(_MONITORED, "and shown.may_alternate", "and False")
    ),
    "stuck: wide values stay true while copies arrive": Fault(
        f"{_FOLLOWS}[symbolic state graph]",
        Skip("checker.strategies.stuck.regions", "_Examination._may_alternate", "False"),
    ),
    "stuck: wide values in C stay true while copies arrive": Fault(
        f"{_FOLLOWS}[symbolic state graph in C]",
        Skip("search.handles.escapes", "CompiledEscapes.may_alternate", "False"),
    ),
    "stuck: fresh messages follow the copies that are no facts": Fault(
        f"{_COPIES}test_fresh_messages_follow_the_copies_in_an_exact_channel",
        Edit("checker.strategies.stuck.fresh", "duplicates if is_merged else []", "[]"),
    ),
    "stuck: a restated property stays restated": Fault(
        "properties/stuck/test_restated_properties.py::test_a_premise_that_is_reached[resends]",
        Skip("checker.review.restating", "apply_restatements", "system"),
    ),
    "stuck: a review restates a property that it finds never at rest": Fault(
        "properties/stuck/test_restated_properties.py::test_a_premise_that_is_reached[pings]",
        Edit("checker.review.antecedents", "if not restless:", "if True:"),
    ),
    "stuck: a subsystem keeps its part true": Fault(
        f"{_SUBSYSTEMS}test_a_stuck_state_is_still_found[in turn]",
        Edit(_MONITORED, " and not answer.unsettled_loop", ""),
    ),
    "stuck: a subsystem has a way out": Fault(
        f"{_SUBSYSTEMS}test_a_stuck_state_is_still_found[one idle]",
        Edit(_MONITORED, "answer.can_always_escape and ", ""),
    ),
    "stuck: a subsystem needs its whole graph": Fault(
        f"{_SUBSYSTEMS}test_a_partial_graph_proves_nothing",
        Edit(_METHODS, "if method.needs(Condition.COMPLETE_GRAPH):", "if method.is_general:"),
    ),
    "stuck: a monitor in a graph makes no choices": Fault(
        "properties/stuck/test_monitors.py::test_other_monitors_are_declined",
        Edit(_MONITORED, "observer.history.object not in DETERMINISTIC", "False"),
    ),
    "stuck: a monitor in a graph notices a missing delivery": Fault(
        "properties/stuck/test_monitors.py::test_monitors_hide_no_stuck_state",
        Skip("reduce.monitors.broadcast", "BroadcastMonitor.is_unfinished", "x.FALSE"),
    ),
    "stuck: a passenger's condition has to stay true": Fault(
        "properties/stuck/test_shared_graph.py::test_a_passenger_gets_the_verdict_that_it_gets_alone",
        Skip("checker.strategies.stuck.driver", "StuckAnswer.always_settles", "bool(self.proof)"),
    ),
    "stuck: loops keep their order": Fault(
        f"{_REDUCED}[fixed order]",
        Edit(
            "checker.strategies.stuck.proofs",
            "if name not in PRESERVING",
            "if name not in (*PRESERVING, 'any_order')",
        ),
    ),
    "stuck: the later steps of a transaction are work": Fault(
        f"{_SAME_WAYS_OUT}[fault as a way out]", Skip(_MERGING, "_list_optional_actions", "set()")
    ),
    "stuck: a request that moves cannot be lost": Fault(
        f"{_SAME_WAYS_OUT}[lost request]", Skip(_MERGING, "_build_network", "Network(system)")
    ),
    "stuck: a reply that moves cannot be lost": Fault(
        f"{_SAME_WAYS_OUT}[lost reply]", Skip(_MERGING, "_build_network", "Network(system)")
    ),
    "stuck: the events of operations do not move": Fault(
        f"{_SAME_WAYS_OUT}[operations]",
        Edit(_MERGING, "import Operations", "import find_operations"),
        Edit(_MERGING, "Operations()", "find_operations(network.system, network.system)"),
    ),
    "stuck: no mover changes a condition": Fault(
        f"{_SAME_WAYS_OUT}[brief success]",
        Edit("reduce.protocol.local", "prop, y.AT_REST)", "prop, (*y.AT_REST, y.Temporal))"),
    ),
    "stuck: no steps are merged under a bound": Fault(
        f"{_MERGING_TESTS}test_a_loop_at_the_bound_stays_undecided", Skip(_MERGING, "_may_merge")
    ),
    "stuck: no steps are merged where loops are reported": Fault(
        f"{_MERGING_TESTS}test_the_stricter_reading_still_sees_a_local_loop",
        Edit("checker.strategies.stuck.driver", "if question.reports_loops or ", "if "),
    ),
    "stuck: a counterexample is a run without merging": Fault(
        f"{_DEFINITION}[beyond the budget]", Skip(_ABSTRACTION, "Abstraction.is_real")
    ),
    "stuck: no fault strikes an invented copy": Fault(
        f"{_DEFINITION}[corrupted copy]", Edit(_ABSTRACTION, 'event.kind == "duplicate"', "False")
    ),
    "stuck: the validator looks for a way out": Fault(
        f"{_TESTS}test_the_validator_rejects_a_loop_with_a_way_out",
        Skip("traces.runs.stuck", "WorkExplorer.is_stuck_loop"),
    ),
    "stuck: C follows only work backwards": Fault(
        f"{_REDUCED}[plain action]",
        Edit(
            "backends.c.runtime.liveness.reachability",
            "label != UNFAIR && allowed[label]",
            "allowed && label != UNFAIR",
        ),
    ),
}

UNCAUGHT = {
    "stuck: monitors are deterministic": "no known spec has a sampling monitor and independent subsystems",
    "stuck: a merged send is work that does not end": "the same step can also send, which defeats the proof",
    "stuck: only work is fair": "no construct gives a fault or a plain action a fairness constraint",
}
