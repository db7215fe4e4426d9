"""The conditions under which the values of symbolic states have a way out."""

from tests.planted.edits import Edit, Fault, Skip

_TESTS = "properties/stuck/test_wide_ranges.py::"
_ALONE = f"{_TESTS}test_the_method_alone"
_IN_C = f"{_TESTS}test_c_proves_only_what_holds"
_UNITS = "symbolic/test_escapes.py::"
_STAYS_TRUE = f"{_UNITS}test_a_condition_that_must_stay_true"
_BACKWARD = "search.symbolic.escapes.backward"
_EDGES = "search.symbolic.escapes.edges"
_RANKS = "search.symbolic.escapes.solving"
_SETTLED = "search.symbolic.escapes.solving"
_GRAPHS = "checker.strategies.stuck.region_graphs"

FAULTS = {
    "escapes: only work is a way out": Fault(
        f"{_ALONE}[only a plain action pays]",
        Edit(_GRAPHS, " if get_label(action) in self.work_names]", "]"),
    ),
    "escapes: the goal is true for all values of a piece": Fault(
        f"{_ALONE}[a payment of nothing]",
        Edit(_EDGES, "if paths and len(true_paths) == len(paths):", "if true_paths:"),
    ),
    "escapes: an edge helps only the values that take it": Fault(
        f"{_ALONE}[one amount is refused]",
        Edit(_BACKWARD, "if condition is place.region.condition:", "if True:"),
    ),
    "escapes: a whole edge leads only to good values": Fault(
        f"{_ALONE}[a payment of nothing]",
        Skip(_EDGES, "WorkEdges.leads_into", "bool(regions)"),
    ),
    "escapes: an aimed edge meets its target": Fault(
        f"{_ALONE}[a payment of nothing]",
        Edit(_EDGES, "facts.append(constrain(slot.plus(moved, -1), EQUAL))", "pass"),
    ),
    "escapes: good values cover a closed state": Fault(
        f"{_ALONE}[one amount is refused]",
        Edit(_BACKWARD, "if sets.is_covered(place.region, [*good, *new_pieces]):", "if True:"),
    ),
    "escapes: hidden unknowns cover only their own values": Fault(
        f"{_ALONE}[odd amounts are refused]",
        Edit("search.symbolic.escapes.edges", "return not has_rest(", "return True or has_rest("),
    ),
    "escapes: a rank really falls": Fault(
        f"{_ALONE}[a payment of nothing]", Edit(_RANKS, "AT_MOST, -1)", "AT_MOST, 0)")
    ),
    "escapes: no rank rises on the way": Fault(
        f"{_ALONE}[the debt jumps back]", Edit(_RANKS, "EQUAL, 0)", "AT_LEAST, 0)")
    ),
    "escapes: a second rank keeps the first": Fault(
        f"{_ALONE}[two amounts take turns]",
        Edit(
            _RANKS,
            "    values.spread()\n",
            "    values.spread()\n    values._edges = known._edges\n",
        ),
        Edit("search.symbolic.escapes.solving", "if not descent.may_rise:", "if True:"),
    ),
    "escapes: a range error leaves the graph incomplete": Fault(
        f"{_TESTS}test_a_range_error_leaves_no_proof",
        Edit(_GRAPHS, "request.machine.error in found.hit or ", ""),
    ),
    "escapes: no work leaves a settled piece": Fault(
        f"{_STAYS_TRUE}[billed forever]", Skip(_SETTLED, "_stays_inside")
    ),
    "escapes: a settled piece leads only to others": Fault(
        f"{_STAYS_TRUE}[billed two steps later]",
        Edit(_SETTLED, "waiting += sources[piece.shape]", "pass"),
        Edit(_SETTLED, "waiting.pop()", "waiting.pop(0)"),
    ),
    "escapes: a blocked path dissolves its group": Fault(
        f"{_IN_C}[one amount is refused]",
        Edit("backends.c.runtime.symbolic.edges.h", "->has_gap = 1;", "->has_gap = 0;"),
    ),
    "escapes: the forked paths form one group": Fault(
        f"{_IN_C}[one branch pays]",
        Edit("backends.c.runtime.symbolic.edges.h", "tag = w->forked_group;", ""),
    ),
    "escapes: a fault is no edge of work": Fault(
        f"{_IN_C}[only a fault pays]",
        Edit("backends.c.runtime.symbolic.edges.h", "if (!is_work) {", "if (0) {"),
    ),
    "escapes: all edges of a group lead to good states": Fault(
        f"{_IN_C}[one branch pays]",
        Edit("backends.c.runtime.liveness.reachability", "needs_groups */ 1", "needs_groups */ 0"),
    ),
    "escapes: a node covers the successor that it stands for": Fault(
        f"{_TESTS}test_c_follows_a_successor_that_only_several_states_cover",
        Edit(
            "backends.c.runtime.symbolic.work_graph",
            "if (regions->covers(",
            "if (1 || regions->covers(",
        ),
    ),
    "escapes: partial work can unsettle a state in C": Fault(
        f"{_TESTS}test_a_condition_that_turns_false_again_for_one_price[777-False-c]",
        Edit(
            "search.handles.escapes", "(EdgeKind.GROUP, EdgeKind.PARTIAL_WORK)", "[EdgeKind.GROUP]"
        ),
    ),
    "escapes: a stuck state has no way out by any wide choice": Fault(
        f"{_TESTS}test_the_validator_considers_every_value_of_a_wide_choice[a wide choice in work-False]",
        Skip("search.symbolic.escapes.confirming", "is_out_of_reach"),
    ),
    "escapes: a proof is audited": Fault(
        f"{_TESTS}test_the_audit_finds_a_wrong_proof[whole]",
        Skip("checker.strategies.stuck.driver", "Driver._test_proof", "outcome"),
    ),
}

UNCAUGHT = {
    "escapes: a settled piece has all its edges": "a path that fails there also leaves the graph incomplete",
}
