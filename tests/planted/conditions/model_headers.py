"""The parts of symmetry, stubborn sets and symbolic states in C that only large searches reach."""

from tests.planted.edits import Edit, Fault

_HEADERS = "backends/generated_code/test_model_headers.py::test_"
_ARENA = f"{_HEADERS}symmetry[ties_free_boxes_only_within_a_chunk]"
_CACHE = f"{_HEADERS}symmetry[collisions_in_the_cache_change_no_ranking]"
_WIDE_SETS = f"{_HEADERS}stubborn_sets_of_several_words_are_those_of_python"
_FORMS = "reduce/symmetry/test_symmetry_c.py::test_faster_code_keeps_the_forms_of_format3"
_CAPACITIES = "symbolic/test_capacities.py::test_"

_MODEL = "backends.c.runtime.model"
_SYMBOLIC = "backends.c.runtime.symbolic"

FAULTS = {
    "picks in C: a requirement keeps the earlier conditions of its pick": Fault(
        "backends/generated_code/test_picks.py::test_a_filtered_pick_has_the_same_successors[two]",
        Edit("backends.c.codegen.steps", "previous.where, statement", "statement"),
    ),
    "symmetry in C: ties have few orders": Fault(
        f"{_HEADERS}symmetry[ties_can_be_cancelled]", Edit(f"{_MODEL}.ties", "CANCEL_POINT(c);", "")
    ),
    "symmetry in C: a swap stays in one chunk of the arena": Fault(
        _ARENA,
        Edit(f"{_MODEL}.ties", "renaming);\n\tif (c->heap_end == chunk_end)", "renaming);"),
    ),
    "symmetry in C: a candidate stays in one chunk of the arena": Fault(
        _ARENA, Edit(f"{_MODEL}.ties", "\t\tif (c->heap_end == chunk_end)", "")
    ),
    "symmetry in C: a cached ranking is of the same value": Fault(
        _CACHE, Edit(f"{_MODEL}.ranking", "cached->question != question || ", "")
    ),
    "symmetry in C: a cached ranking is of the same candidates": Fault(
        _CACHE, Edit(f"{_MODEL}.ranking", " || cached->candidates != remaining", "")
    ),
    "symmetry in C: the rank of an element of a small set is only its names": Fault(
        f"{_FORMS}[(bool, Side)]",
        Edit("backends.c.codegen.renaming", "[str(start), *shares]", '["0", *shares]'),
    ),
    "symmetry in C: the elements of a set have one hash": Fault(
        f"{_FORMS}[(bool, Side)]",
        Edit(
            "backends.c.codegen.canonical",
            "all(entry == first for entry in entries)",
            'kind == "u64"',
        ),
    ),
    "stubborn sets in C: all members are in the first word": Fault(
        _WIDE_SETS, Edit(f"{_MODEL}.stubborn", "if (word == SET_WORDS)", "if (word > 0)")
    ),
    "stubborn sets in C: all keys are in the first word": Fault(
        _WIDE_SETS, Edit(f"{_MODEL}.stubborn", "only_key.w[key >> 6]", "only_key.w[0]")
    ),
    "zones: the terms of a state have enough nodes": Fault(
        f"{_CAPACITIES}python_takes_what_a_zone_cannot_hold[nodes]",
        Edit(f"{_SYMBOLIC}.stores", "MOST_NODES)\n\t\t\treturn 0;", "MOST_NODES) node--;"),
    ),
    "zones: no value overflows": Fault(
        f"{_CAPACITIES}python_takes_what_a_zone_cannot_hold[values]",
        Edit(f"{_SYMBOLIC}.zones", "-ZONE_LIMIT < value && value < ZONE_LIMIT", "1"),
    ),
    "zones: a path has room for its terms": Fault(
        f"{_CAPACITIES}a_path_beyond_a_limit_is_declined[terms]",
        Edit(f"{_SYMBOLIC}.paths", "MOST_TERMS)\n\t\trefuse(c);", "MOST_TERMS) p->term_count--;"),
    ),
    "zones: a fork has few outcomes": Fault(
        f"{_CAPACITIES}a_path_beyond_a_limit_is_declined[outcomes]",
        Edit(f"{_SYMBOLIC}.terms", "MOST_VALUES)\n\t\trefuse(c);", "MOST_VALUES) count = 2;"),
    ),
    "subsumption in C: new states come in a fixed order": Fault(
        f"{_CAPACITIES}subsumption_ignores_the_order_in_which_states_are_found",
        Edit(f"{_SYMBOLIC}.subsumption", "RANK_OF(get_region(w, hole[-1])) > rank", "0"),
    ),
    "zones: a path has room for its nodes": Fault(
        f"{_CAPACITIES}python_takes_what_a_zone_cannot_hold[picks]",
        Edit(f"{_SYMBOLIC}.zones", "z->nodes < MOST_NODES && ", ""),
        Edit(
            f"{_SYMBOLIC}.zones",
            "= z->nodes++;",
            "= z->nodes < MOST_NODES ? z->nodes++ : MOST_NODES - 1;",
        ),
    ),
    "zones: a union has enough nodes": Fault(
        f"{_CAPACITIES}python_takes_what_a_zone_cannot_hold[union]",
        Edit(f"{_SYMBOLIC}.unions", "MOST_NODES)\n\t\t\treturn 0;", "MOST_NODES) node--;"),
    ),
    "handles: a path has room for its terms in Python": Fault(
        f"{_CAPACITIES}a_path_beyond_a_limit_is_declined[terms in Python]",
        Edit(f"{_SYMBOLIC}.oracle", "MOST_TERMS)\n\t\trefuse(c);", "MOST_TERMS) p->term_count--;"),
    ),
    "handles: a state has few slots": Fault(
        f"{_CAPACITIES}a_path_beyond_a_limit_is_declined[slots]",
        Edit(f"{_SYMBOLIC}.terms", "MOST_SLOTS)\n\t\trefuse(c);", "MOST_SLOTS) w->slot_count--;"),
    ),
    "handles: a path has few forks": Fault(
        f"{_CAPACITIES}a_path_beyond_a_limit_is_declined[forks]",
        Edit(f"{_SYMBOLIC}.paths", "MOST_FORKS)\n\t\trefuse(c);", "MOST_FORKS) return 0;"),
    ),
}

UNCAUGHT = {
    "handles: a state has few moves": (
        "`MOST_MOVES` bounds no array, but only the depth of a recursion. Without it, a result is still"
        " right unless the stack overflows."
    ),
    "subsumption in C: a level is filtered quickly": (
        "`poll_limits` only makes a search stop sooner at a limit, and no test is timed."
    ),
}
