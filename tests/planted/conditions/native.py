"""The search in C, its checkpoints, and its partition among the workers of a cluster."""

from tests.planted.edits import Edit, Fault, Skip

_NATIVE = "search/test_native.py::test_"
_LOOP = "search/test_loop.py::test_"
_PAUSES = "search/test_lookahead.py::test_"
_PARTITIONS = "search/test_partitions.py::test_"
_RESUMED = "checker/saved_work/test_search_checkpoints.py::test_"
_OMITTED = "backends/generated_code/test_unused_variables.py::test_"

_UNUSED = "backends.c.codegen.unused"
_SPACE = "search.native.space"
_COMPILED = "search.native.compiled"
_LOOKAHEAD = "search.native.lookahead"
_LIBRARY = "search.native.binding.library"
_CHECKPOINTER = "search.native.checkpoint.checkpointer"
_MANIFEST = "search.native.checkpoint.manifest"
_MATCHING = "search.native.checkpoint.matching"
_SYSTEMS = "search.native.checkpoint.systems"
_COORDINATOR = "search.cluster.space"


def _ignore_identity_field(field: str) -> Fault:
    return Fault(
        f"{_NATIVE}states_with_another_identity_are_not_loaded[{field}]",
        Edit(
            "search.native.checkpoint.identity",
            "in _KEY_FIELDS",
            f"in _KEY_FIELDS if name != {field!r}",
        ),
    )


FAULTS = {
    "checkpoints: a saved liveness proof had all self-loops": Fault(
        "releases/test_lost_self_loops.py::test_a_false_proof_is_not_resumed[0.9.0]",
        Skip("checker.checkpoints.corrections.detectors.lost_self_loops", "may_affect", "False"),
    ),
    "omitted variables: nothing reads them": Fault(
        f"{_OMITTED}a_used_variable_is_stored[property]", Skip(_UNUSED, "_list_expressions", "()")
    ),
    "omitted variables: no action writes them": Fault(
        f"{_OMITTED}a_used_variable_is_stored[write]",
        Edit(_UNUSED, "unused -= s.assigned(action.body)", "pass"),
    ),
    "omitted variables: they start with the default": Fault(
        f"{_OMITTED}a_used_variable_is_stored[initial-value]", Skip(_UNUSED, "_assigns_default")
    ),
    "C search: nothing is left to expand after a hit": Fault(
        f"{_NATIVE}a_search_goes_on_after_a_hit",
        Edit(_SPACE, "self.counts().frontier == 0", "True"),
    ),
    "C search: the state limit was not reached": Fault(
        f"{_NATIVE}the_state_limit_proves_nothing",
        Edit(_SPACE, "event is binding.Event.FINISHED", "event is not binding.Event.PAUSED"),
    ),
    "C search: memory did not run out": Fault(
        f"{_NATIVE}a_lack_of_memory_proves_nothing",
        Edit(_SPACE, "raise MemoryError", "return Event.EXHAUSTED"),
    ),
    "C search: the loop knows of an abandoned state": Fault(
        f"{_NATIVE}the_loop_remembers_that_c_was_told_to_abandon_a_state",
        Edit(_SPACE, "(control.must_stop)", "(lambda: control.seconds_left <= 0)"),
    ),
    "C search: no observer has failed": Fault(
        f"{_NATIVE}an_error_in_an_observer_is_raised",
        Skip(_LIBRARY, "ObserverCallback.raise_error", "None"),
    ),
    "C search: states are compared exactly": Fault(
        f"{_LOOP}the_certificate_says_if_states_were_fingerprints",
        Skip(_SPACE, "NativeSpace.store", "Store.EXACT"),
    ),
    "C search: there is no state constraint": Fault(
        f"{_LOOP}the_certificate_says_what_was_evaluated_and_within_which_bound",
        Edit(_COMPILED, "machine.system.within != TRUE", "False"),
    ),
    "C search: the liveness graph has exact states": Fault(
        f"{_NATIVE}which_searches_have_a_liveness_graph[fingerprints]",
        Edit(_SPACE, "self.store is not Store.EXACT or ", ""),
    ),
    "C search: the liveness graph is breadth-first": Fault(
        f"{_NATIVE}which_searches_have_a_liveness_graph[depth]",
        Edit(_SPACE, "Store.EXACT or self.is_depth_first", "Store.EXACT"),
    ),
    "C search: the generated code supports liveness": Fault(
        f"{_NATIVE}which_searches_have_a_liveness_graph[constraint]",
        Edit(_SPACE, "supports_liveness(self.machine.system)", "True"),
    ),
    "spurious hits: symmetry was used": Fault(
        f"{_NATIVE}when_a_hit_without_a_run_is_spurious[asymmetric]",
        Edit(_COMPILED, "if self.symmetric and is_exhausted", "if is_exhausted"),
    ),
    "spurious hits: the second search was exhaustive": Fault(
        f"{_NATIVE}when_a_hit_without_a_run_is_spurious[unfinished]",
        Edit(_COMPILED, " and is_exhausted", ""),
    ),
    "spurious hits: the second search has no such hit": Fault(
        f"{_NATIVE}when_a_hit_without_a_run_is_spurious[hit]",
        Edit(_COMPILED, "lost - second_search.hit", "lost"),
    ),
    "spurious hits: there is a range error": Fault(
        f"{_LOOP}symmetry_explains_no_lost_trace_without_a_range_error",
        Edit(_COMPILED, " and has_range_error", ""),
    ),
    "lookahead: an event comes with its own counts and hits": Fault(
        f"{_PAUSES}an_abandoned_search_reports_nothing_of_what_lay_ahead",
        Skip(_LOOKAHEAD, "Lookahead.position", "self._read_position()"),
    ),
    "lookahead: C stops at a hit": Fault(
        f"{_PAUSES}it_does_not_go_past_a_hit_that_the_loop_has_not_seen",
        Edit(_LOOKAHEAD, "if event is not Event.PAUSED:", "if event is Event.FINISHED:"),
    ),
    "lookahead: C stays at a hit in later pauses": Fault(
        f"{_PAUSES}it_does_not_go_past_a_hit_that_the_loop_has_not_seen",
        Skip(_LOOKAHEAD, "Lookahead._is_waiting_for_loop", "False"),
    ),
    "checkpoints: hits are saved with their levels": Fault(
        f"{_NATIVE}a_hit_among_the_saved_states_is_kept",
        Edit(_CHECKPOINTER, "self._search.list_decisions()", "{}"),
    ),
    "checkpoints: no level is completed after an observer has failed": Fault(
        f"{_NATIVE}an_error_in_an_observer_spoils_no_checkpoint",
        # 2 is the state of an observer that has given up.
        Edit(
            _LIBRARY,
            "if errors:\n                return _NO_ANSWER",
            "if errors:\n                return 2",
        ),
        Edit(
            _LIBRARY,
            "(error)\n                return _NO_ANSWER",
            "(error)\n                return 2",
        ),
    ),
    "checkpoints: the manifest is undamaged": Fault(
        f"{_NATIVE}an_edited_manifest_is_rejected",
        Edit(_MANIFEST, "stored_hash != hash_text(body) or ", ""),
    ),
    "checkpoints: the format is known": Fault(
        f"{_NATIVE}a_newer_format_is_rejected", Skip(_MANIFEST, "check_format", "None")
    ),
    "checkpoints: the manifest is consistent": Fault(
        f"{_NATIVE}a_hit_beyond_the_saved_levels_is_rejected", Skip(_MANIFEST, "_is_consistent")
    ),
    "checkpoints: the files are undamaged": Fault(
        f"{_NATIVE}an_edited_state_is_rejected",
        Edit("search.native.checkpoint.folder", "!= manifest.files.get(name)", "is None"),
    ),
    "checkpoints: the system is the same": _ignore_identity_field("model"),
    "checkpoints: the properties are the same": _ignore_identity_field("question"),
    "checkpoints: the encoding is the same": _ignore_identity_field("encoding"),
    "checkpoints: the layout is the same": _ignore_identity_field("layout"),
    "checkpoints: an older format has the same properties": Fault(
        f"{_NATIVE}an_older_format_needs_the_same_question_and_code[question]",
        Skip(_MATCHING, "Matcher._is_equal_in"),
    ),
    "checkpoints: an older format has the same code": Fault(
        f"{_NATIVE}an_older_format_needs_the_same_question_and_code[code]",
        Edit(_MATCHING, "recognise(folder, manifest, self._searched)", "True"),
    ),
    "checkpoints: the writer had the required corrections": Fault(
        f"{_NATIVE}states_from_before_a_required_correction_are_not_loaded",
        Skip(_MATCHING, "Matcher._has_required_corrections"),
    ),
    "checkpoints: another version's observers agree": Fault(
        f"{_NATIVE}a_log_that_leads_to_other_observer_states_is_rejected",
        Skip(_MATCHING, "Matcher._observers_agree"),
    ),
    "checkpoints: the log of observer queries is replayed": Fault(
        f"{_NATIVE}a_log_that_leads_to_other_observer_states_is_rejected",
        Skip("search.native.checkpoint.numbering", "Numbering.replay"),
    ),
    "checkpoints: no state has a placeholder for a failed observer": Fault(
        f"{_NATIVE}work_that_a_release_has_spoiled_is_rejected[tree-states]",
        Skip(_CHECKPOINTER, "Checkpointer._reject_placeholders"),
    ),
    "checkpoints: the canonical forms are this version's": Fault(
        f"{_RESUMED}other_canonical_forms_are_translated[-change0]",
        Skip(_MATCHING, "Matcher.is_from_this_version"),
    ),
    "checkpoints: old canonical forms stay marked as old": Fault(
        f"{_RESUMED}other_canonical_forms_are_translated[-change0]",
        Edit(_CHECKPOINTER, 'self._identity["forms"] = ""', "pass"),
    ),
    "system hash: an omitted field is descriptive": Fault(
        f"{_NATIVE}systems_with_another_meaning_have_another_hash[optional field]",
        Edit(_SYSTEMS, "name in DESCRIPTIVE", "True"),
    ),
    "system hash: distinct names stay distinct": Fault(
        f"{_NATIVE}systems_with_another_meaning_have_another_hash[name]",
        Edit(_SYSTEMS, "#{len(placeholders)}", "#"),
    ),
    "system hash: a keyword is no name": Fault(
        f"{_NATIVE}systems_with_another_meaning_have_another_hash[keyword]",
        Edit(_SYSTEMS, "name in _KEYWORD_FIELDS", "False"),
    ),
    "cluster: every worker has expanded its frontier": Fault(
        f"{_PARTITIONS}all_states_and_hits_are_found",
        Skip(_COORDINATOR, "Coordinator._is_level_expanded"),
    ),
    "cluster: the batches of each round are stored": Fault(
        f"{_PARTITIONS}all_states_and_hits_are_found",
        Edit(_COORDINATOR, "self.load_limit, *inbox)", "self.load_limit)"),
    ),
    "cluster: the batches of the last round are stored": Fault(
        f"{_PARTITIONS}all_states_and_hits_are_found",
        Edit(_COORDINATOR, '"seal", inboxes', '"seal", [() for _ in inboxes]'),
    ),
    "cluster: all frontiers are empty": Fault(
        f"{_PARTITIONS}all_states_and_hits_are_found",
        Edit(_COORDINATOR, "sum(status.counts.frontier", "min(status.counts.frontier"),
    ),
    "cluster: the hits of all workers count": Fault(
        f"{_PARTITIONS}all_states_and_hits_are_found",
        Edit(_COORDINATOR, "hits.extend(", "hits = list("),
    ),
    "cluster: a rollback restores the sealed levels": Fault(
        f"{_PARTITIONS}a_lost_worker_loses_no_state",
        Edit(_COORDINATOR, "in self._sealed_levels:", "in self._sealed_levels[:1]:"),
    ),
    "cluster: no worker ran out of memory": Fault(
        f"{_PARTITIONS}a_worker_without_memory_stops_the_search",
        Edit("search.native.binding.partition", "event is Event.NO_MEMORY", "False"),
    ),
    "cluster: only a dry run gets placeholders": Fault(
        f"{_PARTITIONS}only_a_dry_run_gets_placeholders",
        Edit("search.cluster.observers", "if self._is_prefetching:", "if True:"),
    ),
    "cluster: states are compared exactly": Fault(
        f"{_PARTITIONS}the_certificate_says_if_states_were_fingerprints",
        Skip("search.cluster.space", "ClusterSpace.store", "Store.EXACT"),
    ),
}

UNCAUGHT: dict[str, str] = {
    "C search: an interrupt is raised after C returns": (
        "C does not report `FINISHED` after an interrupt has made it abandon a state, so a lost"
        " interrupt gives no proof."
    ),
}
