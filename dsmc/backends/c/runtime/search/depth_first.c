/* Depth-first search by one thread, for spaces that are too large to be seen level by level: it finds
 * some counterexample soon, though not the shortest.
 *
 * A state is in the set from when it is found, and on the stack until all that was found through it has
 * been expanded: what is marked on the stack is the way to what is expanded now.
 */
#include "search/search.h"
#include "model/values.h"

#define EXPANDED (1ull << 63)

/* The states that lead to what is expanded, and that itself. False: no memory. */
static int add_way(const search *s, list *way)
{
	for (u64 i = 0; i < s->dfs.stack.count; i++)
		if (s->dfs.stack.items[i] & EXPANDED && !list_add(way, get_handle(s, s->dfs.stack.items[i] & ~EXPANDED)))
			return 0;
	return 1;
}

/* What is decided by the state that is expanded, or by its steps, has the way to it. False: no memory. */
static int note_decided(search *s, u32 kind, int *any)
{
	u64 *flags = s->workers[0].hits[kind];
	for (u32 p = 0; p < s->model->properties; p++) {
		if (!(flags[p >> 6] >> (p & 63) & 1) || s->hit_kinds[p] != HIT_NONE)
			continue;
		if (!add_way(s, &s->dfs.paths[p]))
			return 0;
		s->hit_levels[p] = (u32)s->dfs.paths[p].count;
		s->hit_kinds[p] = kind;
		s->wanted[p >> 6] &= ~(1ull << (p & 63));
		*any = 1;
	}
	clear(flags, s->model->properties / 64 + 1);
	return 1;
}

/* New states come on the stack, the first on top. */
static int push_new(search *s)
{
	worker *w = &s->workers[0];
	u64 from = s->states.count, count = w->new_count, bottom = s->dfs.stack.count;
	if (!append_new_states(s) || !list_reserve(&s->dfs.stack, bottom + count))
		return 0;
	s->dfs.stack.count += count;
	for (u64 at = from, i = s->dfs.stack.count; at < s->states.count; at = next_position(s, at))
		s->dfs.stack.items[--i] = at;
	return 1;
}

/* Expand the state on top of the stack. */
static int dive(search *s, int *any)
{
	worker *w = &s->workers[0];
	u64 *top = &s->dfs.stack.items[s->dfs.stack.count - 1], handle = get_handle(s, *top), before = w->ctx.count;
	*top |= EXPANDED;
	s->dfs.max_depth += ++s->dfs.depth > s->dfs.max_depth;
	w->ctx.wanted = s->wanted;
	reset_buffers(w);
	load_state(w, handle);
	if (s->model->load && s->model->load(w->state) > s->load_limit && !add_way(s, &s->overloaded))
		return 0;
	check_state(w, w->state, HIT_STATE);
	expand_state(w, handle);
	if (!note_decided(s, HIT_STATE, any) || !note_decided(s, HIT_STEP, any) || !note_decided(s, HIT_OUTSIDE, any))
		return 0;
	w->ctx.wanted = s->dfs.no_properties; /* what is found is looked at when it is expanded */
	store_successors(w);
	s->transitions += w->ctx.count - before;
	report_found_states(w);
	return !s->is_out_of_memory && push_new(s);
}

static int dive_on(search *s)
{
	int any = 0;
	for (u32 steps = 1; s->dfs.stack.count; steps++) {
		if (s->dfs.stack.items[s->dfs.stack.count - 1] & EXPANDED) {
			s->dfs.stack.count--;
			s->dfs.depth--;
			continue;
		}
		if (!dive(s, &any))
			return NO_MEMORY;
		if (s->overloaded.count)
			return OVERLOADED;
		if (any)
			return DECIDED;
		int is_due = s->found_count >= s->max_states || s->transitions >= LOAD(&s->milestone);
		if ((steps % UNIT_STATES == 0 || is_due) && must_stop(s))
			return get_stop_reason(s);
	}
	return FINISHED;
}

/* Go on until the deadline, or until something is known. The search has begun as any other. */
int dsmc_dive(search *s, double seconds)
{
	worker *w = &s->workers[0];
	s->deadline = seconds_now() + seconds;
	s->is_pausing = 0;
	s->overloaded.count = 0;
	if (AGAIN(&w->abort_point))
		return get_stop_reason(s);
	w->may_store_early = 1;
	int event = dive_on(s);
	w->may_store_early = 0;
	return event;
}

/* The initial states come on the stack; what decides properties is found out when they are expanded. */
int dsmc_first_dive(search *s)
{
	u32 properties = s->model->properties;
	s->overloaded.count = 0;
	s->dfs.no_properties = allocate_zeroed(properties / 64 + 1, sizeof(u64));
	s->dfs.paths = allocate_zeroed(properties + 1, sizeof(list));
	if (!s->dfs.no_properties || !s->dfs.paths || !list_reserve(&s->dfs.stack, s->stored_count)
	    || !list_add(&s->level_starts, s->states.count))
		return 0;
	s->dfs.stack.count = s->stored_count;
	for (u64 at = 0, i = s->stored_count; at < s->states.count; at = next_position(s, at))
		s->dfs.stack.items[--i] = at;
	return 1;
}

void dsmc_way(const search *s, u32 property, u64 *path)
{
	memcpy(path, s->dfs.paths[property].items, s->dfs.paths[property].count * sizeof(u64));
}
