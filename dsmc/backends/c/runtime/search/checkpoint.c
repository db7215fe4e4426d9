/* What a search knows, as three arrays that only grow: the states in order, where each level begins,
 * the nodes. The tables are made of these again. Only whole levels count: what was found of the next
 * one is found again.
 */
#include "search/search.h"
#include "model/values.h"

/* The key under which a stored state is in the set. */
static u64 key_of_kept(worker *w, u64 handle)
{
	u64 orbit;
	if (!w->search->model->canonical)
		return handle;
	reset_buffers(w);
	load_state(w, handle);
	return compute_canonical_key(w, w->state, &orbit);
}

/* The level is whole: this is where another process can go on. */
void record_checkpoint(search *s, int event)
{
	if (s->is_out_of_memory)
		return;
	extent m = {s->states.count, s->level_starts.count, s->node_count, s->transitions, s->initial_count,
	    (u64)event, s->load_limit, s->unbounded_since, 0, s->unreduced_count};
	s->checkpoint = m;
}

void dsmc_mark(const search *s, extent *m)
{
	*m = s->checkpoint;
}

/* Where the arrays are, with room for so much. False: no memory. */
int dsmc_arrays(search *s, const extent *m, u64 **states, u64 **levels, u64 **nodes)
{
	if (!list_reserve(&s->states, m->states) || !list_reserve(&s->level_starts, m->levels)
	    || !commit_pairs(s, m->nodes) || m->nodes >= s->pair_capacity)
		return 0;
	*states = s->states.items;
	*levels = s->level_starts.items;
	*nodes = s->pairs + 1;
	return 1;
}

/* ---- going on */

/* Another version may have chosen other canonical forms: compute them again when restoring. */
void dsmc_renew_forms(search *s)
{
	s->renews_forms = 1;
}

static int fill_nodes(search *s)
{
	for (u64 node = 1; node <= s->node_count; node++)
		if (!table_add(&s->nodes, s->pairs[node], (u32)node))
			return 0;
	return commit_pairs_for_table(s);
}

/* Under symmetry the set holds canonical forms. The first `concrete` states are not stored as such. */
OWN_FRAME static int add_states(search *s, u64 concrete)
{
	for (u64 i = 0; i < s->states.count; i++) {
		if (i >= concrete && s->renews_forms)
			s->states.items[i] = key_of_kept(s->workers, s->states.items[i]);
		u64 key = i < concrete ? key_of_kept(s->workers, s->states.items[i]) : s->states.items[i];
		if (!table_add(&s->visited, key, (u32)(i + 1)))
			return 0;
	}
	reset_buffers(s->workers);
	return 1;
}

OWN_FRAME static int fill_set(search *s)
{
	return !AGAIN(&s->workers[0].abort_point) && add_states(s, s->stores_forms ? s->initial_count : s->states.count);
}

static void decide_again(search *s, const u32 *level, const u32 *kind)
{
	for (u32 p = 0; p < s->model->properties; p++) {
		s->hit_levels[p] = level[p];
		s->hit_kinds[p] = kind[p];
		if (kind[p] != HIT_NONE)
			s->wanted[p >> 6] &= ~(1ull << (p & 63));
	}
}

/* Be as far as another search was, now that the arrays have been filled. False: no memory, or these are not
 * the arrays of a search. */
int dsmc_restore(search *s, const extent *m, const u32 *level, const u32 *kind)
{
	s->states.count = s->found_count = s->stored_count = m->states;
	s->level_starts.count = m->levels;
	s->count_before_frontier = s->level_starts.items[m->levels - 1];
	s->node_count = m->nodes;
	s->transitions = m->transitions;
	s->initial_count = m->initial;
	s->load_limit = m->load_limit;
	s->unbounded_since = m->grows;
	s->unreduced_count = m->unreduced;
	s->stores_forms = s->model->expands_forms && m->levels > 1;
	divide_frontier(s);
	lend_state_storage(s);
	if (!fill_nodes(s) || !fill_set(s) || !find_overloaded(s))
		return 0;
	decide_again(s, level, kind);
	s->checkpoint = *m; /* last: until now there is nothing to save */
	return 1;
}

OWN_FRAME static int find_value(search *s, u64 offset, u32 width, u64 value)
{
	worker *w = s->workers;
	for (u64 i = 0; i < s->states.count; i++) {
		reset_buffers(w);
		load_state(w, s->states.items[i]);
		if (bits(w->state, offset, width) == value)
			return 1;
	}
	return 0;
}

/* Return whether some restored state has a value in a bit field, or -1 if memory runs out. */
int dsmc_has_value(search *s, u64 offset, u32 width, u64 value)
{
	if (AGAIN(&s->workers[0].abort_point))
		return -1;
	return find_value(s, offset, width, value);
}
