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
	if (!w->s->m->canonical)
		return handle;
	reset_room(w);
	unfold(w, handle);
	return form_key(w, w->state, &orbit);
}

/* The level is whole: this is where another process can go on. */
void mark_level(search *s, int event)
{
	if (s->no_memory)
		return;
	extent m = {s->states.count, s->level_at.count, s->node_count, s->transitions, s->initial,
	    (u64)event, s->load_limit, s->grows, 0, s->unreduced};
	s->whole = m;
}

void dsmc_mark(const search *s, extent *m)
{
	*m = s->whole;
}

/* Where the arrays are, with room for so much. False: no memory. */
int dsmc_arrays(search *s, const extent *m, u64 **states, u64 **levels, u64 **nodes)
{
	if (!list_reserve(&s->states, m->states) || !list_reserve(&s->level_at, m->levels)
	    || !commit_pairs(s, m->nodes) || m->nodes >= s->nodes_room)
		return 0;
	*states = s->states.at;
	*levels = s->level_at.at;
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
	return fit_pairs(s);
}

/* Under symmetry the set holds canonical forms. The first `concrete` states are not stored as such. */
OWN_FRAME static int add_states(search *s, u64 concrete)
{
	for (u64 i = 0; i < s->states.count; i++) {
		if (i >= concrete && s->renews_forms)
			s->states.at[i] = key_of_kept(s->workers, s->states.at[i]);
		u64 key = i < concrete ? key_of_kept(s->workers, s->states.at[i]) : s->states.at[i];
		if (!table_add(&s->set, key, (u32)(i + 1)))
			return 0;
	}
	reset_room(s->workers);
	return 1;
}

OWN_FRAME static int fill_set(search *s)
{
	return !AGAIN(&s->workers[0].back) && add_states(s, s->stores_forms ? s->initial : s->states.count);
}

static void decide_again(search *s, const u32 *level, const u32 *kind)
{
	for (u32 p = 0; p < s->m->properties; p++) {
		s->level[p] = level[p];
		s->kind[p] = kind[p];
		if (kind[p] != NOT)
			s->wanted[p >> 6] &= ~(1ull << (p & 63));
	}
}

/* Be as far as another search was, now that the arrays have been filled. False: no memory, or these are not
 * the arrays of a search. */
int dsmc_restore(search *s, const extent *m, const u32 *level, const u32 *kind)
{
	s->states.count = s->found = s->kept = m->states;
	s->level_at.count = m->levels;
	s->kept_before = s->level_at.at[m->levels - 1];
	s->node_count = m->nodes;
	s->transitions = m->transitions;
	s->initial = m->initial;
	s->load_limit = m->load_limit;
	s->grows = m->grows;
	s->unreduced = m->unreduced;
	s->stores_forms = s->m->expands_forms && m->levels > 1;
	share_level(s);
	lend_room(s);
	if (!fill_nodes(s) || !fill_set(s) || !find_loaded(s))
		return 0;
	decide_again(s, level, kind);
	s->whole = *m; /* last: until now there is nothing to save */
	return 1;
}

OWN_FRAME static int find_value(search *s, u64 offset, u32 width, u64 value)
{
	worker *w = s->workers;
	for (u64 i = 0; i < s->states.count; i++) {
		reset_room(w);
		unfold(w, s->states.at[i]);
		if (bits(w->state, offset, width) == value)
			return 1;
	}
	return 0;
}

/* Return whether some restored state has a value in a bit field, or -1 if memory runs out. */
int dsmc_has_value(search *s, u64 offset, u32 width, u64 value)
{
	if (AGAIN(&s->workers[0].back))
		return -1;
	return find_value(s, offset, width, value);
}
