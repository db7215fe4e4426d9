"""The conditions under which a search issues a certificate, or a proof of a temporal property."""

from tests.planted.edits import Edit, Fault, Skip

_LOOP = "search/test_loop.py::"
_SHORTCUTS = "search/test_shortcuts.py::"
_WITHHELD = "search/test_withheld_proofs.py::"

FAULTS = {
    "certificate: the space is exhausted": Fault(
        f"{_LOOP}test_an_early_exit_proves_nothing",
        Edit(
            "search.loop",
            "self._find_early_exit(event)",
            "self._find_early_exit(event) and self._certify()",
        ),
    ),
    "certificate: the store was never full": Fault(
        f"{_WITHHELD}test_a_full_store", Edit("search.loop", "event is Event.FULL", "False")
    ),
    "certificate: the engine was not told to stop": Fault(
        f"{_LOOP}test_an_engine_that_gave_up_on_a_state_gets_no_certificate[python]",
        Skip("search.loop", "_Loop._find_limit", '""'),
    ),
    "certificate: the search was not interrupted": Fault(
        f"{_LOOP}test_a_stop_in_the_last_level_gives_unknown[MemoryError-python]",
        Edit("search.loop", "Unfinished(caught.reason, is_aborted=True)", "loop._certify()"),
    ),
    "certificate: no under-approximation": Fault(
        f"{_WITHHELD}test_an_under_approximation", Skip("search.loop", "_Loop._covers_all_states")
    ),
    "certificate: an over-approximation has no range error": Fault(
        f"{_WITHHELD}test_an_over_approximation_with_a_range_error",
        Skip("search.loop", "_Loop._is_too_coarse", "False"),
    ),
    "certificate: each hit has its run": Fault(
        f"{_WITHHELD}test_a_lost_run", Skip("search.loop", "_Loop._lacks_run", "False")
    ),
    "certificate: no refused property is listed": Fault(
        f"{_WITHHELD}test_a_refused_property",
        Edit("search.loop", ".difference(self._space.list_refused())", ""),
    ),
    "certificate: fingerprints are declared": Fault(
        f"{_LOOP}test_the_certificate_says_if_states_were_fingerprints",
        Edit("search.loop", "self._space.store", "Store.EXACT"),
    ),
    "certificate: a state constraint is declared": Fault(
        f"{_LOOP}test_the_certificate_says_what_was_evaluated_and_within_which_bound",
        Edit("search.loop", "self._space.is_bounded", "False"),
    ),
    "Python search: stored states are evaluated": Fault(
        f"{_WITHHELD}test_a_violation[state]",
        Edit("search.python", "self._frontier, self._is_open", "[], self._is_open"),
    ),
    "Python search: excluded states are evaluated": Fault(
        f"{_WITHHELD}test_a_violation[outside]",
        Skip("search.python", "PythonSpace._evaluate_outside", "None"),
    ),
    "Python search: failed steps are recorded": Fault(
        f"{_WITHHELD}test_a_violation[assertion]",
        Skip("search.python", "PythonSpace._record_failures", "None"),
    ),
    "Python search: a failed initialisation is recorded": Fault(
        f"{_WITHHELD}test_a_violation[start]",
        Edit("search.python", "violated, source=None", "(), source=None"),
    ),
    "Python search: steps are evaluated": Fault(
        f"{_WITHHELD}test_a_violation[step]",
        Skip("search.python", "PythonSpace._evaluate_steps", "None"),
    ),
    "Python search: quiescent states are evaluated": Fault(
        f"{_WITHHELD}test_a_violation[end]",
        Edit("search.python", "steps.judge_end(self._is_open)", "()"),
    ),
    "fair cycles: all initial states are stored": Fault(
        f"{_WITHHELD}test_a_limit_among_the_initial_states",
        Skip("search.temporal.api", "_is_usable"),
    ),
    "fair cycles: the search was not aborted": Fault(
        f"{_WITHHELD}test_an_aborted_search",
        Edit("search.temporal.api", "search.end.is_aborted", "False"),
    ),
    "fair cycles: the initialisation has no range error": Fault(
        f"{_WITHHELD}test_a_range_error_in_the_initialisation",
        Skip("search.temporal.api", "_withdraw_proof", "result"),
    ),
    "fair cycles: no unexpanded state matters": Fault(
        f"{_WITHHELD}test_an_unexpanded_state[limit]",
        Skip("search.temporal.api", "_may_hide_lasso", "False"),
    ),
    "fair cycles: no limit ends the check": Fault(
        f"{_WITHHELD}test_a_truncated_reduced_graph",
        Edit(
            "search.temporal.api",
            "return TemporalResult(Verdict.UNKNOWN, note=limit.args[0])",
            "result = CycleResult()",
        ),
    ),
    "fair cycles: a reduced search is complete": Fault(
        f"{_WITHHELD}test_a_reduced_system_with_a_range_error",
        Skip("search.temporal.api", "_preserves_lassos"),
    ),
    "fair cycles: an excluded state is unexpanded": Fault(
        f"{_WITHHELD}test_an_unexpanded_state[constraint]",
        Edit("search.temporal.python_graph", "self._unexpanded.add(node)\n", "pass\n"),
    ),
    "fair cycles: a state with a range error is unexpanded": Fault(
        f"{_WITHHELD}test_an_unexpanded_state[error]",
        Edit("search.temporal.python_graph", "if has_range_error:", "if False:"),
    ),
    "fair cycles: a queued state is unexpanded": Fault(
        f"{_WITHHELD}test_an_unexpanded_state[limit]",
        Edit("search.temporal.python_graph", ".union(waiting)", ""),
    ),
    "fair cycles: a reduced graph is not truncated": Fault(
        f"{_WITHHELD}test_a_truncated_reduced_graph",
        Skip("search.temporal.native_builder", "GraphBuilder._require_complete", "None"),
    ),
    "fair cycles: symmetry is unfolded": Fault(
        f"{_WITHHELD}test_a_cycle_that_symmetry_hides",
        Skip("search.temporal.native_builder", "GraphBuilder._unfold_symmetry", "None"),
    ),
    "fair cycles: fairness is relaxed": Fault(
        f"{_WITHHELD}test_a_cycle_with_relaxed_fairness",
        Skip("search.temporal.native_builder", "_relax_fairness", "None"),
    ),
    "fair cycles: hidden changes are kept": Fault(
        f"{_WITHHELD}test_a_cycle_of_hidden_changes",
        Skip("search.temporal.native_builder", "GraphBuilder.keep_hidden_changes", "None"),
    ),
    "shortcuts: all successors are stored": Fault(
        f"{_SHORTCUTS}test_a_stopped_search_proves_only_what_its_frontier_cannot_affect",
        Skip("search.temporal.native_builder", "GraphBuilder.has_all_successors"),
    ),
    "shortcuts: no reduction distorts fairness": Fault(
        f"{_WITHHELD}test_a_cycle_with_relaxed_fairness",
        Skip("search.temporal.native_graph", "NativeGraph._distorts_fairness", "False"),
    ),
    "shortcuts: a prefix proves nothing": Fault(
        f"{_WITHHELD}test_a_cycle_among_many_pending_states",
        Edit("search.temporal.native_graph", "result.lasso is not None", "True"),
    ),
    "shortcuts: the scan sees no reduced system": Fault(
        f"{_WITHHELD}test_a_system_that_the_scan_does_not_cover",
        Edit("search.temporal.shortcuts", "builder.hints is not None", "False"),
    ),
    "shortcuts: the scan sees no unbounded value": Fault(
        f"{_WITHHELD}test_a_system_that_the_scan_does_not_cover",
        Skip("search.temporal.shortcuts", "_fields_show_every_change"),
    ),
    "shortcuts: the scan is finished": Fault(
        f"{_WITHHELD}test_a_stopped_shortcut",
        Edit("search.temporal.shortcuts", "stopped or not scan", "not scan"),
    ),
    "shortcuts: the scan excludes cycles": Fault(
        f"{_WITHHELD}test_a_cycle_among_many_pending_states",
        Edit("search.temporal.shortcuts", "not scan.is_proved", "False"),
    ),
    "shortcuts: the subgraph is finished": Fault(
        f"{_WITHHELD}test_a_stopped_shortcut",
        Edit("search.temporal.shortcuts", "stopped or subgraph", "subgraph"),
    ),
    "shortcuts: the subgraph has all pending states": Fault(
        f"{_WITHHELD}test_an_abandoned_subgraph",
        Edit("search.temporal.shortcuts", "subgraph.is_too_large", "False"),
    ),
    "shortcuts: the subgraph has no range error": Fault(
        f"{_WITHHELD}test_a_range_error_in_the_pending_subgraph",
        Edit("search.temporal.shortcuts", "counts.has_cut_steps", "False"),
    ),
    "shortcuts: the subgraph has no fair component": Fault(
        f"{_WITHHELD}test_a_cycle_in_an_unbounded_variable",
        Edit("search.temporal.shortcuts", "subgraph.has_fair_component()", "False"),
    ),
}
