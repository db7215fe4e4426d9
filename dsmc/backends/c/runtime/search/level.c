/* One level of a breadth-first search: workers expand the frontier, and their new states become the next one.
 *
 * Terms:
 *
 *   frontier  the last level of `search.states`, which holds all stored states in order
 *   position  an index into that list; a state takes one word there, or with fingerprints a longer *record*
 *   hit       a violation or a witness of a property; its *kind* says whether it is in a state, in a step, or
 *             in a successor outside `explore while`
 *   load      the number of messages in flight; an *overloaded* state has more than `search.load_limit`
 *   event     the result for Python, such as DECIDED after a new hit
 *   abort     a jump back to SET_JUMP, which then gives true; a worker does that if it cannot go on
 *
 * Data: the frontier is cut into *units* of UNIT_STATES states, and the units into one *share* for each
 * worker. Neighbouring states have successors in common, so workers that are far apart compete less for cache
 * lines. A worker that has finished its share takes units from the others.
 *
 * Correctness:
 *
 * 1. Each unit is expanded exactly once. An atomic counter for each share hands the units out, and keeps its
 *    value during a pause. A worker tries every share, so it does not matter which workers run.
 * 2. `finish_level` collects the new states and the hits of every worker.
 * 3. Hits take effect only there. So their levels, and the counts at the end of a level, do not depend on the
 *    timing of the threads. The order of the states within a level does.
 */
#include "search/search.h"

#define NO_UNIT (~0ull)

/* ---- Dividing the frontier */

/* Return whether the frontier is worth several threads. Canonical forms make each state more expensive. */
static int is_frontier_large(const search *s)
{
	u64 min_states = s->stores_forms ? 2 * UNIT_STATES : MIN_PARALLEL_STATES;
	return count_frontier(s) >= min_states;
}

/* Divide a new frontier into shares, from which no unit has been taken. */
void divide_frontier(search *s)
{
	s->share_count = is_frontier_large(s) ? s->worker_count : 1;
	memset(s->units_taken, 0, sizeof s->units_taken);
}

/* Note where each unit of a frontier of records begins, since records vary in length. Return false if memory
 * runs out. */
static int index_record_units(search *s)
{
	s->unit_starts.count = 0;
	u64 position = get_frontier_start(s);
	for (u64 i = 0; position < s->states.count; i++) {
		if (i % UNIT_STATES == 0 && !list_add(&s->unit_starts, position))
			return 0;
		position = next_position(s, position);
	}
	return 1;
}

/* Take the next unit of the worker's own share, or else of another. Return its number, or NO_UNIT. */
static u64 take_unit(const worker *w)
{
	search *s = w->search;
	u64 unit_count = (count_frontier(s) + UNIT_STATES - 1) / UNIT_STATES;
	u32 worker_index = (u32)(w - s->workers);

	for (u32 i = 0; i < s->share_count; i++) {
		u32 share = (worker_index + i) % s->share_count;
		u64 share_begin = unit_count * share / s->share_count;
		u64 share_end = unit_count * (share + 1) / s->share_count;
		u64 unit = share_begin + ADD(&s->units_taken[share], 1); /* ADD gives the count before the addition */
		if (unit < share_end)
			return unit;
	}
	return NO_UNIT;
}

/* ---- Expanding the frontier */

/* Expand `count` consecutive states from a position, and store all their successors. */
static void expand_states(worker *w, u64 position, u64 count)
{
	search *s = w->search;
	int are_compressed = !s->is_single_word && !s->uses_fingerprints;
	for (u64 remaining = count; remaining > 0; remaining--) {
		/* A compressed state is a tree, whose second layer can be located only through its first. So the
		 * states ahead are prefetched in two stages. */
		if (are_compressed && remaining > PREFETCH_DISTANCE)
			prefetch_children(s, s->states.items[position + PREFETCH_DISTANCE]);
		if (are_compressed && remaining > PREFETCH_DISTANCE / 2)
			prefetch_grandchildren(s, s->states.items[position + PREFETCH_DISTANCE / 2]);

		u64 handle = get_handle(s, position);
		u64 words_before = (u64)(w->ctx.out - w->successors);
		u64 steps_before = w->ctx.count;
		expand_state(w, handle);
		if (LOAD(&s->records_work))
			add_work_record(w, handle, words_before, steps_before);
		store_full_batch(w);
		position = next_position(s, position);
	}
	store_successors(w);
}

/* Expand one unit of the frontier, and add its transitions and new states to the counts of the search. */
static void expand_unit(worker *w, u64 unit)
{
	search *s = w->search;
	u64 states_before = unit * UNIT_STATES;
	u64 position = s->uses_fingerprints ? s->unit_starts.items[unit] : get_frontier_start(s) + states_before;
	u64 count = count_frontier(s) - states_before;
	if (count > UNIT_STATES)
		count = UNIT_STATES;

	u64 transitions_before = w->ctx.count;
	expand_states(w, position, count);
	(void)ADD(&s->transitions, w->ctx.count - transitions_before);
	report_found_states(w);
}

/* Expand units until none is left, or the search must stop. */
NOINLINE static void expand_units(worker *w)
{
	while (!must_stop(w->search)) {
		u64 unit = take_unit(w);
		if (unit == NO_UNIT)
			return;
		expand_unit(w, unit);
	}
}

/* The task of each worker in `expand_level`. If it aborts, a flag of the search says why. */
static void run_expansion_task(worker *w, void *unused)
{
	(void)unused;
	if (SET_JUMP(&w->abort_point))
		return;
	w->may_store_early = 1; /* so that a state with very many successors need not buffer them all */
	expand_units(w);
	w->may_store_early = 0;
}

/* Expand the rest of the frontier, or as much of it as is possible before the search must stop. */
void expand_level(search *s)
{
	run_workers(s, run_expansion_task, NULL, is_frontier_large(s));
}

/* ---- Collecting the hits */

/* Note where a property was hit, and stop looking for it. `level` counts from 1, so it is the number of
 * stored states on the path to the hit. */
void record_hit(search *s, u32 property, u32 kind, u32 level)
{
	s->hit_levels[property] = level;
	s->hit_kinds[property] = kind;
	BITSET_REMOVE(s->wanted, property);
}

/* Take the hits of one kind from all workers, and record them at a level. Return whether any is the first of
 * its property. */
static int collect_hits(search *s, u32 kind, u32 level)
{
	u32 property_count = s->model->properties;
	int has_new_hit = 0;
	for (u32 i = 0; i < s->worker_count; i++) {
		u64 *hits = s->workers[i].hits[kind];
		for (u32 property = 0; property < property_count; property++) {
			if (BITSET_HAS(hits, property) && s->hit_kinds[property] == HIT_NONE) {
				record_hit(s, property, kind, level);
				has_new_hit = 1;
			}
		}
		clear(hits, BITSET_WORDS(property_count));
	}
	return has_new_hit;
}

/* ---- Collecting the new states */

/* Make the free end of `s->states` the first worker's empty list of new states, so that they need no
 * copying. */
void lend_state_storage(search *s)
{
	const list *states = &s->states;
	s->workers[0].new_states = (list){
		.items = states->items + states->count,
		.count = 0,
		.capacity = states->capacity - states->count,
		.is_borrowed = 1, /* it is never moved or freed, but grows in place up to `reserved` words */
		.reserved = states->reserved - states->count,
	};
}

/* Move the new states of all workers to the first one, whose list directly follows `s->states` in memory.
 * Return false if memory runs out. */
int pool_new_states(search *s)
{
	worker *first = &s->workers[0];
	for (u32 i = 1; i < s->worker_count; i++) {
		worker *other = &s->workers[i];
		if (!list_extend(&first->new_states, other->new_states.items, other->new_states.count))
			return 0;
		first->new_count += other->new_count;
		other->new_states.count = 0;
		other->new_count = 0;
	}
	return 1;
}

/* Move the new states of all workers to the end of `s->states`. Return false if memory runs out. */
int append_new_states(search *s)
{
	if (!pool_new_states(s))
		return 0;

	/* The first worker's list is already in the right place, so `s->states` only extends over it. */
	worker *first = &s->workers[0];
	s->states.capacity = s->states.count + first->new_states.capacity;
	s->states.count += first->new_states.count;
	s->stored_count += first->new_count;

	first->new_count = 0;
	lend_state_storage(s);
	return 1;
}

/* ---- Overloaded states */

/* Add the states of the frontier that exceed the load limit to `s->overloaded`. The worker may abort. */
NOINLINE static void scan_for_overloaded(worker *w)
{
	search *s = w->search;
	u64 end = s->states.count;
	for (u64 position = get_frontier_start(s); position < end; position = next_position(s, position)) {
		u64 handle = get_handle(s, position);
		reset_buffers(w);
		load_state(w, handle);
		if (s->model->load(w->state) > s->load_limit && !list_add(&s->overloaded, handle))
			abort_out_of_memory(w);
	}
	reset_buffers(w);
}

/* List the states of the frontier with too many messages in flight. Return false if memory runs out. */
int find_overloaded(search *s)
{
	if (!s->model->load)
		return 1; /* every channel is bounded */
	if (SET_JUMP(&s->workers[0].abort_point))
		return 0;
	scan_for_overloaded(&s->workers[0]);
	return 1;
}

/* Return whether some worker has found an overloaded state, and reset their flags. */
static int collect_overload_flags(search *s)
{
	u32 has_overloaded = 0;
	for (u32 i = 0; i < s->worker_count; i++) {
		has_overloaded |= s->workers[i].has_overloaded;
		s->workers[i].has_overloaded = 0;
	}
	return (int)has_overloaded;
}

/* ---- The end of a level */

/* Return how many distinct questions the workers have put to the observers of histories in Python. Each has
 * an entry in the cache of answers: the shared one if there are several workers, or else the first
 * worker's. */
static u64 count_observer_answers(const search *s)
{
	const memory *cache = s->workers[0].ctx.memory;
	return cache->shared ? cache->shared->count : cache->count;
}

/* Make the workers' new states the frontier. Return false if memory runs out. */
static int advance_frontier(search *s)
{
	if (!list_add(&s->level_starts, s->states.count))
		return 0;
	s->count_before_frontier = s->stored_count;
	s->observer_calls = count_observer_answers(s);
	return append_new_states(s);
}

/* Return the event for a finished level. PAUSED means that there is nothing to report. */
static int choose_level_event(const search *s, int has_new_hit)
{
	if (s->overloaded.count)
		return OVERLOADED;
	/* A symbolic search, whose model has a `subsumption`, returns to Python after every level. Python's
	 * work for a whole level is the same in every run, but that for a part of one is not. */
	if (has_new_hit || s->model->subsumption)
		return DECIDED;
	return PAUSED;
}

/* Once the whole frontier is expanded, record the hits, and make the new states the frontier. Return an
 * event, which is PAUSED if there is nothing to report. */
int finish_level(search *s)
{
	/* Hits in steps belong to the expanded level, and hits in new states to the next. */
	u32 expanded_level = (u32)s->level_starts.count;
	int has_new_hit = collect_hits(s, HIT_STEP, expanded_level);
	has_new_hit |= collect_hits(s, HIT_OUTSIDE, expanded_level);

	if (!advance_frontier(s))
		return NO_MEMORY;
	/* A symbolic search drops the new states that others subsume. A limit may interrupt that. */
	int is_interrupted = s->model->subsumption && !drop_covered(s);
	has_new_hit |= collect_hits(s, HIT_STATE, expanded_level + 1);
	if (is_interrupted)
		return get_stop_reason(s);

	divide_frontier(s);
	if (s->uses_fingerprints && !index_record_units(s))
		return NO_MEMORY;
	if (collect_overload_flags(s) && !find_overloaded(s))
		return NO_MEMORY;

	int event = choose_level_event(s, has_new_hit);
	record_checkpoint(s, event);
	return event;
}
