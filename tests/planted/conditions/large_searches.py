"""The parts of the search and its storage in C that only large state spaces reach."""

from tests.planted.edits import Edit, Fault

_TEST = "backends/runtime/test_large_searches.py::test_"
_GROWTH = f"{_TEST}a_growing_table_keeps_each_state_once"
_KEYS = f"{_TEST}states_of_several_words_have_their_own_keys"
_WORKERS = f"{_TEST}the_states_of_every_worker_are_collected"
_RESUME = f"{_TEST}a_search_resumes_with_other_workers"
_POSTPONED = f"{_TEST}boxes_with_postponed_leaves_have_their_own_keys[narrow-partly cached]"
_RACE = "backends/runtime/test_interleavings.py::test_interleaving"

_SEARCH = "backends.c.runtime.search"
_STORAGE = "backends.c.runtime.storage"

FAULTS = {
    "table growth: no line is full": Fault(
        f"{_GROWTH}[wide-batched]",
        Edit(f"{_STORAGE}.table", "i < line_entries &&", "i < line_entries - 1 &&"),
    ),
    "table growth: no key has all bits set": Fault(
        f"{_TEST}a_word_of_ones_survives_growth",
        Edit(f"{_STORAGE}.table", "if (*extra_line)", "if (0)"),
    ),
    "table growth: a narrow entry is in its home line": Fault(
        f"{_GROWTH}[narrow-batched]",
        Edit(f"{_STORAGE}.table", "NARROW_LINE_ENTRIES - distance", "NARROW_LINE_ENTRIES"),
    ),
    "table growth: pending probes need no new lines": Fault(
        f"{_GROWTH}[wide-batched]",
        Edit(f"{_STORAGE}.growth", "relocate_probes(&s->workers[i]);", ";"),
        Edit(f"{_STORAGE}.table", "unmap_pages(pages->start, pages->bytes);", ";"),
    ),
    "table growth: a batch sees one layout": Fault(
        f"{_GROWTH}[wide-batched]",
        Edit(f"{_SEARCH}.expand", "visited->generation != generation", "0"),
    ),
    "table growth: restoring adds no nodes": Fault(
        f"{_TEST}tables_grow_while_canonical_forms_are_renewed",
        Edit(
            f"{_SEARCH}.checkpoint",
            "restore_counts(s, saved);",
            "restore_counts(s, saved); s->task_threads = 0;",
        ),
    ),
    "table growth: there is always memory": Fault(
        f"{_TEST}a_table_that_cannot_grow_ends_the_search",
        Edit(f"{_STORAGE}.growth", "grow_together(s);", "grow_together(s); return;"),
    ),
    "tree compression: a cached node is of the same pair": Fault(
        f"{_KEYS}[tree]", Edit(f"{_STORAGE}.compression", "(cached->pair != pair) | ", "")
    ),
    "tree compression: a cached leaf overtakes a postponed one": Fault(
        _POSTPONED, Edit(f"{_STORAGE}.boxes", "!is_behind_postponed && ", "")
    ),
    "tree compression: a box has one postponed leaf": Fault(
        _POSTPONED, Edit(f"{_STORAGE}.compression", "members = unfinished;", "members = 0;")
    ),
    "tree compression: postponed leaves change no slot": Fault(
        f"{_TEST}a_box_that_extends_its_parents_has_its_own_key",
        Edit(f"{_STORAGE}.compression", "return changed | unfinished;", "return changed;"),
    ),
    "fingerprints: the last words do not matter": Fault(
        f"{_KEYS}[fingerprints]",
        Edit(
            f"{_STORAGE}.fingerprints",
            "hash_words(state, m->packed)",
            "hash_words(state, m->packed - 2)",
        ),
    ),
    "workers: each one finishes its own share": Fault(
        _WORKERS, Edit(f"{_SEARCH}.level", "i < s->share_count", "i < 1")
    ),
    "workers: a pause ends a level": Fault(
        _WORKERS, Edit(f"{_SEARCH}.search", "s->is_pausing || s->is_out", "s->is_out")
    ),
    "workers: only the first finds states": Fault(
        _WORKERS, Edit(f"{_SEARCH}.level", "if (!pool_new_states(s))", "if (0)")
    ),
    "workers: only the first finds hits": Fault(
        f"{_TEST}the_hits_of_every_worker_are_collected",
        Edit(f"{_SEARCH}.level", "s->workers[i].hits[kind]", "s->workers[0].hits[kind]"),
    ),
    "early storing: the step has no choices left": Fault(
        f"{_TEST}successors_are_stored_in_the_middle_of_a_step",
        Edit(
            f"{_SEARCH}.expand",
            "c->made = interrupted.made;",
            "c->made = c->at = interrupted.at = 0;",
        ),
    ),
    "early storing: no successor is outside the search": Fault(
        f"{_TEST}successors_are_stored_in_the_middle_of_a_step",
        Edit(
            f"{_SEARCH}.expand",
            "check_outside_states(w);\n\tif (is_depth",
            "w->outside.count = 0;\n\tif (is_depth",
        ),
    ),
    "depth-first: a state is checked when it is stored early": Fault(
        f"{_TEST}a_depth_first_path_ends_at_its_hit",
        Edit(f"{_SEARCH}.expand", "if (is_depth_first(w->search))", "if (0)"),
    ),
    "spilling: the unfinished level is empty": Fault(
        f"{_TEST}spilled_states_are_still_read[1-tree]",
        Edit(f"{_STORAGE}.spill", "new_states.count = new_words;", "new_count = 0;"),
    ),
    "traces: the nearest state is a predecessor": Fault(
        f"{_TEST}a_quick_trace_is_a_shortest_run[nearest]",
        Edit(f"{_SEARCH}.trace", "targets &= find_reached_targets(trace, handle);", ""),
    ),
    "traces: no two predecessors are equally near": Fault(
        f"{_TEST}the_nearest_predecessors_do_not_depend_on_the_workers",
        Edit(f"{_SEARCH}.trace", "own_fingerprint < best->fingerprint", "0"),
    ),
    "traces: a hurried scan needs no mark": Fault(
        f"{_TEST}a_quick_trace_is_a_shortest_run[hurried]",
        Edit(f"{_SEARCH}.trace", "is_hurried && reached == trace->all_targets", "is_hurried"),
    ),
    "resuming: the visited set starts empty": Fault(
        _RESUME, Edit(f"{_SEARCH}.checkpoint", "!rebuild_visited_set(&s->workers[0])", "0")
    ),
    "table growth: a full node table grows within its level": Fault(
        f"{_TEST}the_node_table_grows_if_each_level_adds_at_most_one_node",
        Edit(
            f"{_SEARCH}.tasks",
            "w->unreduced_count = 0;",
            "w->unreduced_count = w->needs_growth = 0;",
        ),
    ),
    "compare-and-swap: an entry stays empty after the scan": Fault(
        f"{_RACE}[a_wide_entry_has_one_winner]",
        Edit(f"{_STORAGE}.table.h", "(is_shared) ? SWAP_IF", "0 ? SWAP_IF"),
    ),
    "compare-and-swap: the winner has another key": Fault(
        f"{_RACE}[a_narrow_entry_has_one_winner]",
        Edit(f"{_STORAGE}.table.h", "if (found == wanted)", "if (0)"),
    ),
    "compare-and-swap: the winner has the same key": Fault(
        f"{_RACE}[a_narrow_entry_has_one_winner]",
        Edit(f"{_STORAGE}.table.h", "if (found == wanted)", "if (1)"),
    ),
    "growth barrier: one waiting worker is enough": Fault(
        f"{_RACE}[a_worker_joins_a_growth_after_its_batch]",
        Edit(f"{_STORAGE}.growth", " && barrier->waiting == barrier->active", ""),
    ),
    "growth barrier: nobody waits at the end of a batch": Fault(
        f"{_RACE}[a_worker_joins_a_growth_after_its_batch]",
        Edit(f"{_SEARCH}.expand", "LOAD(&w->search->barrier.waiting)", "0"),
    ),
    "growth barrier: nobody waits for a worker that leaves": Fault(
        f"{_RACE}[a_worker_that_leaves_starts_a_growth]",
        Edit(f"{_STORAGE}.growth", "offer_growth_jobs(w->search);", ";"),
    ),
    "hand-over: new workers need no shared answers": Fault(
        f"{_RACE}[late_workers_share_the_answers_of_observers]",
        Edit(f"{_SEARCH}.search", "share_answers(s);", ";"),
    ),
    "hand-over: the first worker has no results yet": Fault(
        f"{_TEST}workers_join_in_the_middle_of_a_level",
        Edit(
            f"{_SEARCH}.search",
            "s->workers = workers;",
            "s->workers = workers; workers->new_count = workers->new_states.count = 0;",
        ),
    ),
    "checkpoints: a pause ends a level": Fault(
        _RESUME,
        Edit(
            f"{_SEARCH}.checkpoint",
            "*size = s->checkpoint;",
            "record_checkpoint((search *)s, PAUSED); *size = s->checkpoint;",
        ),
    ),
}

UNCAUGHT = {
    "threads: loads acquire, stores release, and waiting workers are woken": (
        "Only real threads need this, so no repeatable test does. `test_machines.py` runs them under the"
        " thread sanitizer."
    ),
    "spilling: no block is mapped again while threads read it": (
        "Only macOS both has threads and evicts pages in that way."
    ),
}
