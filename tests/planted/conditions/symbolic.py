"""The symbolic search, in Python and in C. `faults.py` has more on subsumption and on states at rest."""

from tests.planted.edits import Edit, Fault, Skip

_TEST = "symbolic/test_soundness.py::test_"
_IN_PYTHON = f"{_TEST}python_agrees_with_the_reference"
_BY_ORACLE = f"{_TEST}the_oracle_agrees_with_the_reference"
_NO_ZONE = f"{_TEST}no_zone_is_written_for"
_CASE = "symbolic/test_against_reference.py::test_case"
_IN_C = "symbolic/test_handles.py::test_"
_IN_TURNS = "symbolic/test_python_and_c_turns.py::test_"

_SPACE = "search.symbolic.space"
_STORE = "search.symbolic.store"
_REGIONS = "search.symbolic.regions"
_PROPERTIES = "search.symbolic.properties"
_REST = "search.symbolic.rest"
_WIDENING = "search.symbolic.widening"
_AUDIT = "search.symbolic.audit"
_C_SPACE = "search.handles.space"
_ORACLE = "search.handles.oracle"
_ZONES = "search.handles.oracle"
_TURNS = "search.handles.turns"

FAULTS = {
    "symbolic search: every step is supported": Fault(
        f"{_TEST}an_unsupported_step_leaves_no_proof",
        Skip(_SPACE, "SymbolicSpace._note_unsupported", "None"),
    ),
    "symbolic search: every projection succeeds": Fault(
        f"{_TEST}an_open_projection_leaves_no_proof",
        Edit(_SPACE, "self._note_unsupported(UnsupportedError(OPEN_QUERY), action)", "pass"),
    ),
    "symbolic search: no step has a range error": Fault(
        f"{_IN_PYTHON}[range_error]",
        Edit(_SPACE, "self._judge.record(self.error, Hit(node, path, in_step=True))", "pass"),
    ),
    "symbolic search: no assertion fails": Fault(
        f"{_IN_PYTHON}[assertion]", Edit(_SPACE, "in failed_assertions:", "in ():")
    ),
    "symbolic search: states outside the constraint need no evaluation": Fault(
        f"{_IN_PYTHON}[outside]",
        Edit(
            _SPACE,
            "self._judge.judge_state(node, self.states.load(node.shape, node.region))",
            "pass",
        ),
    ),
    "symbolic store: a projection has one part": Fault(
        f"{_IN_PYTHON}[split]",
        Edit(_STORE, "project(slots, path.condition)", "project(slots, path.condition)[:1]"),
    ),
    "symbolic store: a permutation leaves the slots in place": Fault(
        f"{_IN_PYTHON}[symmetry]", Edit(_STORE, "return best, ", "return slots, ")
    ),
    "symbolic store: a dropped state still covers others": Fault(
        f"{_IN_PYTHON}[mutual_cover]", Edit(_STORE, "del stored_regions[node.region]", "pass")
    ),
    "symbolic regions: every relation is redundant": Fault(
        f"{_IN_PYTHON}[split]",
        Edit(
            _REGIONS,
            "self._solver.drop_implied(constraints)",
            "tuple(c for c in constraints if len(c.form) == 1)",
        ),
    ),
    "symbolic regions: lower bounds are ignored": Fault(
        f"{_IN_PYTHON}[falling]", Edit(_REGIONS, "allowed.low <= low and ", "")
    ),
    "symbolic regions: no value is uncovered": Fault(
        f"{_CASE}[overlapping_regions]", Skip(_REGIONS, "Regions._has_uncovered_value", "False")
    ),
    "symbolic regions: an open query shows a cover": Fault(
        f"{_TEST}an_open_query_shows_no_cover",
        Edit(_REGIONS, "return False  # keeping", "return True  # keeping"),
    ),
    "symbolic properties: one path stands for all": Fault(
        f"{_IN_PYTHON}[transition]",
        Edit(_PROPERTIES, "for path in paths:", "for path in paths[:1]:"),
    ),
    "symbolic properties: an undefined condition is true": Fault(
        f"{_IN_PYTHON}[undefined]",
        Edit(_PROPERTIES, "not isinstance(path.result, RangeError) and ", ""),
    ),
    "symbolic properties: every condition is supported": Fault(
        "symbolic/test_limits.py::test_an_unsupported_property_leaves_the_others_decided",
        Skip(_PROPERTIES, "Judge._refuse", "None"),
    ),
    "symbolic rest: a failed comparison shows a change": Fault(
        f"{_TEST}a_step_that_may_change_nothing_leaves_quiescence_open",
        Edit(_REST, "raise outcome.result", "pass"),
    ),
    "symbolic rest: a move constrains no value": Fault(
        f"{_CASE}[partial_rest]", Edit(_REST, "not exclusion.constraints", "True")
    ),
    "symbolic rest: the state determines every quotient": Fault(
        f"{_IN_PYTHON}[chosen_quotient]", Skip(_REST, "_is_determined")
    ),
    "symbolic rest: quantified exclusions always hold": Fault(
        f"{_IN_PYTHON}[quantified]", Edit(_REST, "len(unquantified) == len(exclusions)", "True")
    ),
    "widening: every constraint is implied": Fault(
        "symbolic/test_against_reference.py::test_widening_proves_only_what_holds",
        Skip(_WIDENING, "WideningStore._implies"),
    ),
    "widening: a product has only its least value": Fault(
        f"{_TEST}a_widened_product_keeps_its_values",
        Edit(_WIDENING, "+= bounds.", "+= bounds._replace(high=bounds.low)."),
    ),
    "widening: its search has ended": Fault(
        f"{_TEST}unfinished_widening_proves_nothing",
        Edit(_SPACE, "last_event is not Event.EXHAUSTED", "False"),
    ),
    "widening: its search has no range error": Fault(
        f"{_TEST}widening_does_not_hide_a_range_error",
        Edit(_SPACE, "if self.error in self._judge.hits:", "if False:"),
    ),
    "widening: it proves every property": Fault(
        f"{_TEST}a_hit_of_widening_stays_unknown_if_the_exact_search_gives_up",
        Skip(_SPACE, "SymbolicSpace._refuse_unproved", "None"),
    ),
    "widening: every history is judged": Fault(
        f"{_TEST}widening_proves_no_guarantee_with_an_inconclusive_history",
        Skip("search.symbolic.properties", "Judge.list_dependent", "[]"),
    ),
    "symbolic: a guarantee is refused with its probe": Fault(
        f"{_TEST}a_guarantee_is_unknown_if_z3_leaves_its_probe_open",
        Skip("search.symbolic.properties", "Judge.list_refused", "self.refused"),
    ),
    "widening: no alarm stays open": Fault(
        f"{_TEST}an_alarm_that_widening_leaves_open_voids_proofs_at_rest",
        Edit("checker.ledger", "if not open_alarms:", "if True:"),
    ),
    "symbolic audit: every state is in its region": Fault(
        f"{_TEST}the_audit_finds_a_lost_state", Skip(_AUDIT, "is_in_region")
    ),
    "symbolic audit: no run decides a claim": Fault(
        f"{_TEST}the_audit_finds_a_lost_hit", Edit(_AUDIT, "if number in claims", "if False")
    ),
    "symbolic audit: C has stored every state": Fault(
        f"{_IN_C}the_audit_finds_a_lost_state", Skip("search.handles.space", "Lookup._is_among")
    ),
    "handles: every question has an answer": Fault(
        f"{_IN_C}a_level_keeps_its_hits_if_subsumption_is_stopped",
        Edit(_C_SPACE, "self.error = error", "return 1"),
    ),
    "handles: no state is left to expand": Fault(
        f"{_BY_ORACLE}[range_error]", Edit(_C_SPACE, "if not counts.frontier:", "if True:")
    ),
    "handles: an operation has one path": Fault(
        f"{_BY_ORACLE}[split]",
        Edit(_ORACLE, "table = [len(paths)]", "table = [min(1, len(paths))]"),
    ),
    "handles: a range error is a value": Fault(
        f"{_BY_ORACLE}[undefined]", Edit(_ORACLE, "return NO_RESULT", "result = 0")
    ),
    "handles: an unsupported operation gives a value": Fault(
        f"{_TEST}the_oracle_has_no_answer_for_an_unsupported_operation",
        Edit(_ORACLE, "raise result", "result = 0"),
    ),
    "handles: a projection has one part": Fault(
        f"{_BY_ORACLE}[split]", Edit(_ORACLE, "table = [len(regions)]", "table = [1]")
    ),
    "handles: every store is covered": Fault(
        f"{_IN_C}case[a_longer_range]", Skip(_ORACLE, "Oracle._covers")
    ),
    "handles: no value is at rest": Fault(
        f"{_IN_C}case[partial_rest]", Skip(_ORACLE, "Oracle._may_rest", "False")
    ),
    "zone translation: ranges imply every bound": Fault(
        f"{_TEST}a_zone_keeps_its_values[whole]", Skip(_ZONES, "_is_tighter_than_ranges", "False")
    ),
    "zone translation: moved nodes need no equations": Fault(
        "symbolic/test_zones.py::test_case[a_guard_on_a_sum]",
        Edit(_ZONES, "condition = condition.extend(equation)", "pass"),
    ),
    "zone translation: every term is a node": Fault(
        f"{_NO_ZONE}[multiple]", Skip(_ZONES, "_is_node_plus_constant")
    ),
    "zone translation: every constraint is a difference": Fault(
        f"{_NO_ZONE}[bounded_sum]", Edit(_ZONES, "is_difference(constraint.form) and ", "")
    ),
    "zone translation: no constraint is a disequality": Fault(
        f"{_NO_ZONE}[hole]", Edit(_ZONES, " and constraint.relation is not DIFFERENT", "")
    ),
    "zone translation: the stated bounds are tight": Fault(
        f"{_TEST}a_zone_keeps_its_values[projected]", Skip(_ZONES, "_tighten", "None")
    ),
    "zone translation: every bound fits": Fault(
        f"{_NO_ZONE}[large]", Edit(_ZONES, "abs(bound) >= _LARGEST", "False")
    ),
    "zone translation: the nodes are few enough": Fault(
        f"{_NO_ZONE}[many]", Edit(_ZONES, "len(terms) >= _MOST_NODES", "False")
    ),
    "symbolic turns: Python has every hit": Fault(
        f"{_IN_TURNS}c_takes_over_and_gives_the_counterexample_of_python",
        Skip(_TURNS, "TurnSpace.list_hits", "self._python.list_hits()"),
    ),
    "symbolic turns: no property is refused": Fault(
        f"{_IN_TURNS}python_says_what_neither_can_do", Skip(_TURNS, "TurnSpace.list_refused", "{}")
    ),
    "symbolic turns: giving up exhausts the search": Fault(
        f"{_TEST}nothing_is_proved_if_both_engines_give_up",
        Edit(_TURNS, "raise self._python_end", "return Event.EXHAUSTED"),
    ),
}

UNCAUGHT: dict[str, str] = {
    "symbolic search: an unsupported step stops the search": (
        "Without `_stop_if_unsupported` the search never ends, so it proves nothing."
    ),
    "handles: the error of an unanswered question is raised": (
        "`_Resolver.raise_error` has no fault of its own. The fault for unanswered questions makes up"
        " an answer instead."
    ),
}
