"""What only large inputs reach in the C code for liveness, partitions, observers and simulation."""

from tests.planted.edits import Edit, Fault

_GRAPHS = "search/test_large_graphs.py::test_"
_FOUND = f"{_GRAPHS}a_violation_is_found"
_PARTITIONS = "search/test_partitions.py::test_"
_WIDE_STATE = f"{_PARTITIONS}a_state_with_very_many_successors"
_QUERIES = "backends/runtime/test_observer_calls.py::test_each_query_is_asked_once"
_ALLOCATIONS = "backends/runtime/test_failed_allocations.py::test_"
_LONG_RUN = "backends/test_simulate_c.py::test_a_loop_is_erased_after_the_tables_have_grown"


def _edit(test: str, file: str, old: str, new: str) -> Fault:
    return Fault(test, Edit(f"backends.c.runtime.{file}", old, new))


FAULTS = {
    "C graphs: a stamped target may have another label": _edit(
        f"{_FOUND}[many edges]",
        "liveness.graph",
        "== target && g->labels[edge] == label",
        "== target && (uses_stamps || g->labels[edge] == label)",
    ),
    "C graphs: the first targets are stamped too": _edit(
        f"{_FOUND}[many edges]", "liveness.graph", "old_degree == MAX_SCANNED_EDGES", "0"
    ),
    "C graphs: growth keeps the labels": _edit(
        f"{_FOUND}[many edges]",
        "liveness.graph",
        "reallocate(g->labels, bytes)",
        "allocate_zeroed(1, bytes)",
    ),
    "C graphs: a cached label has the same tag": _edit(
        f"{_FOUND}[many labels]",
        "liveness.graph",
        "g->tags.items[*cached] == tag",
        "(g->tags.items[*cached] - tag) % LABEL_CACHE_SIZE == 0",
    ),
    "C graphs: a truncated node may have any fact": _edit(
        f"{_GRAPHS}a_graph_that_is_stopped_before_it_has_facts",
        "liveness.graph",
        "g->facts[node] = ~0ull;",
        ";",
    ),
    "C graphs: the rest of a prefix is unexpanded": _edit(
        f"{_GRAPHS}the_last_nodes_of_a_prefix_cannot_stutter",
        "liveness.graph",
        "= 1;\n\t\tg->first_edge[node + 1]",
        "= 0;\n\t\tg->first_edge[node + 1]",
    ),
    "C graphs: a trigger may follow any unexpanded node": _edit(
        f"{_GRAPHS}a_trigger_beyond_the_limit_of_states",
        "liveness.patterns",
        "result->pattern.starts_initially ?",
        "1 ?",
    ),
    "C graphs: each thread expands its own nodes": _edit(
        "search/test_machines.py::test_hidden_loops",
        "liveness.full_graph",
        "load_state(w, s->states.items[node])",
        "load_state(w, s->states.items[node - (w != s->workers)])",
    ),
    "C graphs: a deadline does not finish a job": _edit(
        f"{_GRAPHS}the_end_of_a_time_slice_proves_nothing",
        "liveness.expansion",
        "deadline)\n\t\t\treturn JOB_UNFINISHED",
        "deadline)\n\t\t\treturn JOB_FINISHED",
    ),
    "C graphs: strong fairness has no early test": _edit(
        f"{_GRAPHS}strong_fairness_depends_on_all_nodes",
        "liveness.fair_components",
        " && !check->has_strong_constraints",
        "",
    ),
    "C graphs: a lack of memory discards no component": _edit(
        f"{_ALLOCATIONS}a_liveness_check_gives_unknown",
        "liveness.fair_components",
        "return FAIRNESS_NO_MEMORY",
        "return FAIRNESS_VIOLATES_WEAK",
    ),
    "C graphs: an unfolding keeps its facts when it grows": _edit(
        "search/test_withheld_proofs.py::test_an_unfolding_that_outgrows_its_quotient",
        "liveness.unfolding",
        "resize_or_keep(g->facts, capacity * sizeof(u64), &has_failed)",
        "allocate_zeroed(capacity, sizeof(u64))",
    ),
    "C acyclicity: no effect is left out": _edit(
        f"{_GRAPHS}a_cycle_after_too_many_effects",
        "liveness.effects",
        "MAX_EFFECTS)\n\t\treturn JOB_GAVE_UP",
        "MAX_EFFECTS)\n\t\treturn JOB_UNFINISHED",
    ),
    "C acyclicity: the last effects are tested": _edit(
        f"{_FOUND}[late cycle]",
        "liveness.acyclicity",
        "cyclic_effects > 0",
        "cyclic_effects > 0 && !has_scanned_all",
    ),
    "cluster: a cached flat state is compared": _edit(
        f"{_WIDE_STATE}[flat]", "cluster.routing", "entry[j] ^ state[j]", "!entry[j]"
    ),
    "cluster: each group of successors is routed": _edit(
        f"{_WIDE_STATE}[flat]",
        "cluster.routing",
        "done += FLAT_GROUP_SIZE",
        "done += FLAT_GROUP_SIZE + 1",
    ),
    "cluster: a cached record is compared": _edit(
        f"{_WIDE_STATE}[boxed]",
        "cluster.routing",
        "are_encodings_equal(earlier,",
        "1 || are_encodings_equal(earlier,",
    ),
    "cluster: a full outbox does not end the level": _edit(
        f"{_PARTITIONS}all_states_and_hits_are_found",
        "cluster.partition",
        "if (s->is_pausing || s->is_abandoned)\n\t\treturn PAUSED;",
        "",
    ),
    "cluster: the answers of a dry run are discarded": _edit(
        f"{_PARTITIONS}a_dry_run_leaves_nothing_behind",
        "cluster.partition",
        "w->ctx.memory = &local->trial_answers;",
        "",
    ),
    "cluster: the hits of a dry run are discarded": _edit(
        f"{_PARTITIONS}a_dry_run_leaves_nothing_behind",
        "cluster.partition",
        "trial_answers);\n\tdiscard_regenerated(w);",
        "trial_answers);",
    ),
    "observer cache: the event is compared": _edit(
        f"{_QUERIES}[many]", "search.observe", " || entry->event != query->event", ""
    ),
    "observer cache: growth keeps the entries": _edit(
        f"{_QUERIES}[many]", "search.observe", "offset < cache->used_words", "0"
    ),
    "observer cache: the shared one evicts nothing": _edit(
        f"{_QUERIES}[many]", "search.observe", "cache->shared && cache->count", "cache->count"
    ),
    "observer cache: a length has more than 16 bits": _edit(
        f"{_QUERIES}[long]",
        "search.observe",
        "entry->word_count = query->word_count",
        "entry->word_count = query->word_count & 0xffff",
    ),
    "simulation: a new index has the whole path": _edit(
        _LONG_RUN, "simulation.path", "\t\tadd_to_index(path, position);", ";"
    ),
    "simulation: compaction keeps each box": _edit(
        _LONG_RUN, "simulation.path", "BOX(*word) != original", "!original"
    ),
    "simulation: growth keeps the hashes": _edit(
        _LONG_RUN, "simulation.hash_set", "if (hash)", "if (0)"
    ),
}
