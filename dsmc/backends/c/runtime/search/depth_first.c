/* Depth-first search on one thread, for state spaces that are too large to search level by level. It may find
 * a deep counterexample soon, though not the shortest.
 *
 * Terms:
 *
 *   position  where a state is in `search.states`
 *   handle    64 bits from which `load_state` rebuilds a state in `w->state`
 *   hit       a violation or a witness of a property; its *kind* says whether it is in a state, in a step, or
 *             in a successor that `explore while` excludes
 *   event     the result for Python: DECIDED after a new hit, OVERLOADED at a state with too many messages in
 *             flight, FINISHED if no state is left, or else why the search has stopped
 *
 * Data: a state enters the visited set and the stack when it is found. It is flagged when it is expanded, and
 * popped once all states above it are gone. So the flagged states are a path from an initial state to the
 * current one.
 *
 * Correctness: every new state is pushed, and only expanded states are popped. So an empty stack means that
 * all reachable states were expanded. A state is checked when it is expanded, and not when it is found,
 * because only then is the path to it on the stack.
 */
#include "search/search.h"

/* Marks an expanded state on the stack. The other bits are its position. */
#define EXPANDED_FLAG (1ull << 63)

/* Append the handles of the path to the current state, including that state. Return false if memory runs
 * out. */
static int copy_stack_path(const search *s, list *handles)
{
	const list *stack = &s->dfs.stack;
	for (u64 i = 0; i < stack->count; i++) {
		if (!(stack->items[i] & EXPANDED_FLAG))
			continue;
		u64 position = stack->items[i] & ~EXPANDED_FLAG;
		if (!list_add(handles, get_handle(s, position)))
			return 0;
	}
	return 1;
}

/* Take the worker's hits of one kind, and save the current path for each that is the first of its property.
 * Return whether there is such a hit. */
static int save_paths_to_hits(worker *w, u32 kind)
{
	search *s = w->search;
	u64 *hits = w->hits[kind];
	int has_new_hit = 0;
	for (u32 property = 0; property < s->model->properties; property++) {
		if (!BITSET_HAS(hits, property) || s->hit_kinds[property] != HIT_NONE)
			continue;
		list *handles = &s->dfs.paths[property];
		if (!copy_stack_path(s, handles))
			abort_out_of_memory(w);
		record_hit(s, property, kind, (u32)handles->count);
		has_new_hit = 1;
	}
	clear(hits, BITSET_WORDS(s->model->properties));
	return has_new_hit;
}

/* Push the `count` consecutive stored states from a position, so that the first is on top. Return false if
 * memory runs out. */
static int push_stored_states(search *s, u64 position, u64 count)
{
	list *stack = &s->dfs.stack;
	if (!list_reserve(stack, stack->count + count))
		return 0;
	stack->count += count;
	for (u64 i = 1; i <= count; i++) {
		stack->items[stack->count - i] = position;
		position = next_position(s, position);
	}
	return 1;
}

/* Store the buffered successors without checking them, and push the new ones. Return false if memory runs
 * out. */
static int push_successors(worker *w)
{
	search *s = w->search;
	w->ctx.wanted = s->dfs.no_properties; /* storing checks only the wanted properties */
	store_successors(w);
	w->ctx.wanted = s->wanted;
	report_found_states(w);
	if (s->is_out_of_memory)
		return 0;

	/* The new states are still in the worker's own list. They go to the end of `s->states`. */
	u64 first_position = s->states.count;
	u64 count = w->new_count;
	return append_new_states(s) && push_stored_states(s, first_position, count);
}

/* Check and expand the state at the end of the current path, and push its new successors. Return an event,
 * which is PAUSED if there is nothing to report. */
static int visit_depth_first(worker *w, u64 handle)
{
	search *s = w->search;
	u64 transitions_before = w->ctx.count;
	reset_buffers(w);
	load_state(w, handle);
	/* `model->load` counts the messages in flight. It is NULL if all channels are bounded. */
	int is_overloaded = s->model->load && s->model->load(w->state) > s->load_limit;
	if (is_overloaded && !copy_stack_path(s, &s->overloaded))
		return NO_MEMORY;

	check_state(w, w->state, HIT_STATE);
	expand_state(w, handle);
	int has_new_hit = save_paths_to_hits(w, HIT_STATE);
	has_new_hit |= save_paths_to_hits(w, HIT_STEP);
	has_new_hit |= save_paths_to_hits(w, HIT_OUTSIDE);

	if (!push_successors(w))
		return NO_MEMORY;
	s->transitions += w->ctx.count - transitions_before;
	if (is_overloaded)
		return OVERLOADED;
	return has_new_hit ? DECIDED : PAUSED;
}

/* Work on the top of the stack until it is empty, there is something to report, or the search must stop.
 * Return that event. */
NOINLINE static int explore_stack(search *s)
{
	depth_first *dfs = &s->dfs;
	u32 visits = 0;
	while (dfs->stack.count) {
		u64 *top = &dfs->stack.items[dfs->stack.count - 1];
		if (*top & EXPANDED_FLAG) {
			/* All its successors are done, so backtrack. */
			dfs->stack.count--;
			dfs->depth--;
			continue;
		}

		u64 handle = get_handle(s, *top);
		*top |= EXPANDED_FLAG;
		dfs->depth++;
		if (dfs->depth > dfs->max_depth)
			dfs->max_depth = dfs->depth;

		int event = visit_depth_first(&s->workers[0], handle);
		if (event != PAUSED)
			return event;

		visits++;
		int is_clock_due = visits % UNIT_STATES == 0; /* reading it for every state would be slow */
		if ((is_clock_due || has_reached_count(s)) && must_stop(s))
			return get_stop_reason(s);
	}
	return FINISHED;
}

/* Search depth-first until the time is up or there is something to report, and return that event. */
int dsmc_run_depth_first(search *s, double seconds)
{
	worker *w = &s->workers[0];
	begin_time_slice(s, seconds);
	s->overloaded.count = 0;
	if (s->is_abandoned || s->is_out_of_memory)
		return get_stop_reason(s); /* a flagged state may have lost successors */
	if (SET_JUMP(&w->abort_point))
		return get_stop_reason(s); /* the worker has given up in the middle of a state */

	w->may_store_early = 1; /* so that a state with very many successors need not buffer them all */
	int event = explore_stack(s);
	w->may_store_early = 0;
	return event;
}

/* Make a search depth-first, just after `dsmc_begin`. Return false if memory runs out. */
int dsmc_switch_to_depth_first(search *s)
{
	u32 property_count = s->model->properties;
	s->overloaded.count = 0; /* an overloaded initial state is reported when it is visited */
	s->dfs.no_properties = allocate_zeroed(BITSET_WORDS(property_count), sizeof(u64));
	s->dfs.paths = allocate_zeroed(property_count + 1, sizeof(list));
	if (!s->dfs.no_properties || !s->dfs.paths)
		return 0;

	/* Close the level of the initial states, in which `dsmc_trace` looks for the hits of `dsmc_begin`. */
	if (!list_add(&s->level_starts, s->states.count))
		return 0;
	return push_stored_states(s, 0, s->stored_count);
}

/* Write the handles of the path on which a depth-first search has hit a property. */
void dsmc_read_saved_path(const search *s, u32 property, u64 *handles)
{
	const list *saved = &s->dfs.paths[property];
	memcpy(handles, saved->items, saved->count * sizeof(u64));
}

/* Free the stack and the saved paths, if the search has any. */
void close_depth_first(search *s)
{
	if (s->dfs.paths)
		for (u32 property = 0; property < s->model->properties; property++)
			list_free(&s->dfs.paths[property]);
	deallocate(s->dfs.paths);
	deallocate(s->dfs.no_properties);
	list_free(&s->dfs.stack);
}
