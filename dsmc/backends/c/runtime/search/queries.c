/* Lets Python read the counts, the hits and the states of a search (`search/native/binding/search.py`).
 *
 * Terms:
 *
 *   hit        a violation or a witness of a property
 *   handle     64 bits from which `load_state` rebuilds a state in `w->state`
 *   box        a value without a fixed width; a state is `packed` words of bits, and then pointers to boxes
 *   reference  32 bits that stand for a box, as a chain of 32-bit *leaves* (`storage/boxes.c`)
 *   abort      a jump back to SET_JUMP, which then gives true; a worker does that if memory runs out
 *
 * Correctness: these functions run between tasks, when no worker has buffered successors. They may use the
 * first worker's buffers and add nodes, but they change neither the stored states nor the hits.
 */
#include "search/search.h"

/* The fields of `Counts` in Python, which explains them, and one flag. */
typedef struct search_counts {
	u64 states, transitions, initial, levels, frontier, nodes, overloaded, unreduced, spillable_words;
	u64 uses_fingerprints;
} search_counts;

/* ---- Counts and hits */

/* Write the size of the search so far, including the unfinished level, as the words of a `search_counts`. */
void dsmc_read_counts(const search *s, u64 *words)
{
	search_counts counts = {
		.states = s->stored_count,
		.transitions = s->transitions,
		.initial = s->initial_count,
		.levels = is_depth_first(s) ? s->dfs.max_depth : s->level_starts.count,
		.frontier = is_depth_first(s) ? s->dfs.stack.count : count_frontier(s),
		.nodes = s->node_count,
		.overloaded = s->overloaded.count,
		.unreduced = s->unreduced_count,
		.spillable_words = count_spillable(s),
		.uses_fingerprints = s->uses_fingerprints,
	};
	for (u32 i = 0; i < s->worker_count; i++) {
		counts.states += s->workers[i].new_count;
		counts.unreduced += s->workers[i].unreduced_count;
	}
	memcpy(words, &counts, sizeof counts);
}

/* Return how many distinct questions the finished levels have put to the observers of histories in Python. */
u64 dsmc_count_observer_calls(const search *s)
{
	return s->observer_calls;
}

/* Return the number of states before a level, but at most `limit`. The first level is 0. */
u64 dsmc_count_states_before(const search *s, u32 level, u64 limit)
{
	u64 end = level ? get_level_end(s, level - 1) : 0;
	u64 count = 0;
	for (u64 position = 0; position < end && count < limit; position = next_position(s, position))
		count++;
	return count;
}

/* Write the level and the kind of each property's hit. The kind is HIT_NONE if it has none. */
void dsmc_read_hits(const search *s, u32 *levels, u32 *kinds)
{
	memcpy(levels, s->hit_levels, s->model->properties * sizeof(u32));
	memcpy(kinds, s->hit_kinds, s->model->properties * sizeof(u32));
}

/* Write the handles of the states with too many messages in flight, after a time slice has reported
 * OVERLOADED. A depth-first search gives the path to one. `search_counts.overloaded` is their number. */
void dsmc_read_overloaded(const search *s, u64 *handles)
{
	memcpy(handles, s->overloaded.items, s->overloaded.count * sizeof(u64));
}

/* ---- States */

/* Return the key of a state by its index in the order of discovery. The search must not use fingerprints. */
u64 dsmc_get_key(const search *s, u64 index)
{
	return s->states.items[index];
}

/* Write the packed words of a state, and then a reference to each of its boxes for `dsmc_read_box`. Return
 * false if memory runs out. */
int dsmc_read_state(search *s, u64 handle, u64 *words)
{
	worker *w = &s->workers[0];
	const model *m = s->model;
	if (SET_JUMP(&w->abort_point))
		return 0;
	reset_buffers(w);
	load_state(w, handle);

	copy(words, w->state, m->packed);
	for (u32 i = 0; i < m->boxes; i++) {
		/* Python reads only chains of leaves, even for a box that the search stores in one piece. */
		shape as_chain = *m->shapes[i];
		as_chain.is_whole = 0;
		words[m->packed + i] = compress_box(w, BOX(w->state[m->packed + i]), &as_chain, /* postponed */ NULL);
	}
	return 1;
}

/* Return the number of leaves of a compressed box, and write them unless `leaves` is NULL. */
u32 dsmc_read_box(const search *s, u32 reference, u32 *leaves)
{
	u32 count = count_chain_leaves(s, reference);
	if (leaves)
		read_chain_leaves(s, reference, count, leaves);
	return count;
}

/* Return whether some stored state has `value` in the `width` bits from bit `offset`. The worker may
 * abort. */
NOINLINE static int scan_for_value(worker *w, u64 offset, u32 width, u64 value)
{
	const search *s = w->search;
	for (u64 position = 0; position < s->states.count; position = next_position(s, position)) {
		reset_buffers(w);
		load_state(w, get_handle(s, position));
		if (bits(w->state, offset, width) == value)
			return 1;
	}
	return 0;
}

/* Return whether some stored state has `value` in the `width` bits from bit `offset`, or -1 if memory runs
 * out. */
int dsmc_has_value(search *s, u64 offset, u32 width, u64 value)
{
	if (SET_JUMP(&s->workers[0].abort_point))
		return -1;
	return scan_for_value(&s->workers[0], offset, width, value);
}
