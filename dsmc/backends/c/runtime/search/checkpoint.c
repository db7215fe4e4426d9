/* Lets Python save an exact breadth-first search, and restore it in another process.
 *
 * Terms:
 *
 *   extent  the lengths of the saved arrays, and the counters of the search
 *   node    a number from 1 that stands for a word, its *pair*; states are compressed into these
 *   key     a compressed state; under symmetry, the visited set has the keys of canonical *forms*
 *   hit     a violation or a witness of a property
 *
 * Data: a checkpoint is an `extent` and three arrays: the stored states, the start of each level, and the
 * pairs of the nodes. Python reads and fills the arrays in place. The hash tables are rebuilt from them.
 *
 * Correctness: the arrays only grow, so their prefixes at the end of a level stay valid while the search goes
 * on. The restored visited set has only the states of those levels. The last of them is expanded from its
 * start, so whatever the unfinished level had found is found again.
 */
#include "search/search.h"

/* ---- Saving */

/* Note the end of a level as the point from which another process can continue. `event` is what
 * `finish_level` reports for it, such as DECIDED. */
void record_checkpoint(search *s, int event)
{
	if (s->is_out_of_memory)
		return; /* the level may lack states */
	s->checkpoint = (extent){
		.states = s->states.count,
		.levels = s->level_starts.count,
		.nodes = s->node_count,
		.transitions = s->transitions,
		.initial = s->initial_count,
		.event = (u64)event,
		.load_limit = s->load_limit,
		.grows = s->unbounded_since,     /* the level at which a channel was found to grow forever, or 0 */
		.unreduced = s->unreduced_count, /* the states that the stored ones stand for under symmetry */
	};
}

/* Write the size that the search had at the end of its last finished level. */
void dsmc_read_extent(const search *s, extent *size)
{
	*size = s->checkpoint;
}

/* Write the addresses of the three arrays of a checkpoint, for Python to read or fill. They get room for the
 * lengths in `size` first. Return false if memory runs out. */
int dsmc_expose_arrays(search *s, const extent *size, u64 **states, u64 **levels, u64 **nodes)
{
	if (!list_reserve(&s->states, size->states) || !list_reserve(&s->level_starts, size->levels))
		return 0;
	/* `commit_pairs` stops at the end of the reserved addresses, so it may succeed with too little room. */
	if (!commit_pairs(s, size->nodes) || size->nodes >= s->pair_capacity)
		return 0;
	*states = s->states.items;
	*levels = s->level_starts.items;
	*nodes = s->pairs + 1; /* nodes count from 1 */
	return 1;
}

/* ---- Restoring */

/* Make `dsmc_restore` compute the canonical forms again, since another version may have chosen other ones. */
void dsmc_renew_forms(search *s)
{
	s->renews_forms = 1;
}

/* Give a search the counts of a saved one. The array of levels must have been filled. */
static void restore_counts(search *s, const extent *saved)
{
	s->states.count = saved->states;
	s->stored_count = saved->states;
	s->found_count = saved->states;
	s->level_starts.count = saved->levels;
	s->count_before_frontier = get_frontier_start(s); /* each state takes one word */
	s->node_count = saved->nodes;
	s->transitions = saved->transitions;
	s->initial_count = saved->initial;
	s->unreduced_count = saved->unreduced;
	s->load_limit = saved->load_limit;
	s->unbounded_since = saved->grows;
}

/* Fill the node table from the restored pairs. Return false if memory runs out, or a pair occurs twice. */
static int rebuild_node_table(search *s)
{
	for (u64 node = 1; node <= s->node_count; node++)
		if (!table_add(&s->nodes, s->pairs[node], (u32)node))
			return 0;
	return commit_pairs_for_table(s); /* the table may have grown, and its future nodes need memory */
}

/* Return the key under which the restored state `s->states.items[position]` belongs in the visited set.
 *
 * That is the saved key, unless there is symmetry and the state was saved as it was found, or as a form that
 * must be renewed. Its canonical form is then computed, and a renewed form also replaces the saved one. */
static u64 restore_key(worker *w, u64 position)
{
	search *s = w->search;
	u64 saved_key = s->states.items[position];
	if (!s->model->canonical)
		return saved_key; /* there is no symmetry */
	int is_form = s->stores_forms && position >= s->initial_count; /* initial states are stored as found */
	if (is_form && !s->renews_forms)
		return saved_key;

	u64 orbit_size;
	reset_buffers(w);
	load_state(w, saved_key);
	u64 key = compute_canonical_key(w, w->state, &orbit_size);
	if (is_form)
		s->states.items[position] = key;
	return key;
}

/* Fill the visited set from the restored states. Return false if memory runs out, or a state occurs twice. */
NOINLINE static int rebuild_visited_set(worker *w)
{
	search *s = w->search;
	for (u64 position = 0; position < s->states.count; position++)
		if (!table_add(&s->visited, restore_key(w, position), /* value */ 0))
			return 0;
	reset_buffers(w);
	return 1;
}

/* Record the hits of a saved search, given by a level and a kind for each property. */
NOINLINE static void restore_hits(search *s, const u32 *hit_levels, const u32 *hit_kinds)
{
	for (u32 property = 0; property < s->model->properties; property++)
		if (hit_kinds[property] != HIT_NONE)
			record_hit(s, property, hit_kinds[property], hit_levels[property]);
}

/* Continue a saved search in place of `dsmc_begin`, once Python has filled the arrays. Return false if memory
 * runs out, or if the arrays have duplicates. `hit_levels` and `hit_kinds` are what `dsmc_read_hits` gave for
 * the saved search. */
int dsmc_restore(search *s, const extent *saved, const u32 *hit_levels, const u32 *hit_kinds)
{
	restore_counts(s, saved);
	s->has_parents = 1; /* all further states are successors, and not initial */
	/* The first level holds states as they were found; only later ones can hold canonical forms. */
	s->stores_forms = s->model->expands_forms && saved->levels > 1;
	divide_frontier(s);
	lend_state_storage(s);

	if (SET_JUMP(&s->workers[0].abort_point))
		return 0; /* the worker has jumped back here, because it could not load or compress a state */
	if (!rebuild_node_table(s) || !rebuild_visited_set(&s->workers[0]) || !find_overloaded(s))
		return 0;
	restore_hits(s, hit_levels, hit_kinds);
	s->checkpoint = *saved; /* comes last, so that a half-restored search is never saved */
	return 1;
}
