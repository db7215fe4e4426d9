/* A partition's part in rebuilding a counterexample, whose states may all have different owners.
 *
 * The coordinator asks all partitions for a state that decides the property, and then for a predecessor in
 * each earlier level. Levels count from 0, and a search for a state returns TRACE_FOUND, TRACE_LOST if this
 * partition has none, or TRACE_NO_MEMORY.
 *
 * Terms:
 *
 *   partition  the part of a distributed search that stores the states of one owner
 *   handle     64 bits from which this partition can load one of its states
 *   encoding   a state as it travels between partitions: its words or, if it has *boxes* (values without a
 *              fixed width), a *record* of its length, its `packed` words of plain bits, and those boxes
 *
 * Correctness: partitions store states as they were generated, and not in canonical form. So some partition
 * has an exact predecessor of each stored state in the level before it.
 */
#include "cluster/partition.h"

/* Find a state of a level that decides a property, and write its handle. `kind` says where the search saw
 * that, such as HIT_STATE for the state itself, or HIT_STEP for one of its steps. */
int dsmc_part_find_goal(search *s, u32 level, u32 property, u32 kind, u64 *handle)
{
	/* Hide the earlier levels, so that `dsmc_trace` starts in this one, and finds a path of one state. */
	list all_levels = s->level_starts;
	s->level_starts.items += level;
	s->level_starts.count -= level;
	int status = dsmc_trace(s, property, kind, /* key_count */ 0, /* level_count */ 1, handle,
				/* seconds */ 0, /* takes_nearest */ 0);
	s->level_starts = all_levels;
	return status;
}

/* Return whether an encoded state is among the successors in a worker's buffer. */
static int has_encoded_successor(worker *w, const u64 *encoded, list *scratch)
{
	const model *m = w->search->model;
	const u64 *packed_words = m->boxes ? encoded + 1 : encoded; /* a record begins with its length */

	for (const u64 *successor = w->successors; successor < w->ctx.out; successor += m->words) {
		if (!same(successor, packed_words, m->packed))
			continue; /* this saves encoding most of them */
		scratch->count = 0;
		encode_state(w, successor, scratch);
		if (are_encodings_equal(encoded, scratch->items, scratch->count))
			return 1;
	}
	return 0;
}

/* Expand the states of a level until one has the encoded `child` as a successor, and write its handle. */
NOINLINE static int scan_for_parent(worker *w, u32 level, const u64 *child, list *scratch, u64 *handle)
{
	const search *s = w->search;
	u64 end = get_level_end(s, level);

	for (u64 position = s->level_starts.items[level]; position < end; position = next_position(s, position)) {
		*handle = get_handle(s, position);
		regenerate_successors(w, *handle);
		if (has_encoded_successor(w, child, scratch))
			return TRACE_FOUND;
	}
	return TRACE_LOST;
}

/* Find a predecessor of an encoded state in this partition's part of a level, and write its handle. */
int dsmc_part_find_parent(search *s, u32 level, partition *local, const u64 *child, u64 *handle)
{
	worker *w = &s->workers[0];
	if (SET_JUMP(&w->abort_point))
		return TRACE_NO_MEMORY; /* the worker has given up, and jumped back here */
	int status = scan_for_parent(w, level, child, &local->encoded, handle);
	discard_regenerated(w);
	return status;
}

/* Point `words` to the encoding of a stored state, which is valid until the next call of this function or of
 * `dsmc_part_find_parent`. Return its length in words, or 0 if memory runs out. */
u64 dsmc_part_encode(search *s, partition *local, u64 handle, const u64 **words)
{
	worker *w = &s->workers[0];
	if (SET_JUMP(&w->abort_point))
		return 0;
	load_state(w, handle);
	local->encoded.count = 0;
	encode_state(w, w->state, &local->encoded);
	*words = local->encoded.items;
	return local->encoded.count;
}
