/* A level: workers expand its states; what they find is the next. */
#include "search/search.h"
#include "model/values.h"

int must_stop(search *s)
{
	if (LOAD(&s->is_pausing) || LOAD(&s->is_out_of_memory) || LOAD(&s->is_abandoned))
		return 1;
	if (LOAD(&s->found_count) >= s->max_states || LOAD(&s->transitions) >= LOAD(&s->milestone)
	    || seconds_now() > s->deadline)
		STORE(&s->is_pausing, 1);
	return (int)LOAD(&s->is_pausing);
}

/* Is the last level worth several threads? Canonical forms make each state more expensive. */
static int is_parallel(const search *s)
{
	return count_frontier(s) >= (s->stores_forms ? 2 * UNIT_STATES : MIN_PARALLEL_STATES);
}

/* Each worker has a share of the last level. */
void divide_frontier(search *s)
{
	s->share_count = is_parallel(s) ? s->worker_count : 1;
	memset(s->units_taken, 0, sizeof s->units_taken);
}

static u64 units(const search *s)
{
	return (count_frontier(s) + UNIT_STATES - 1) / UNIT_STATES;
}

/* The next unit, at first of the worker's own share, then of those of others. States that are close to each
 * other have successors in common: workers side by side would wait for each other's lines. */
static u64 next_unit(const worker *w)
{
	search *s = w->search;
	u32 own = (u32)(w - s->workers);
	for (u32 i = 0; i < s->share_count; i++) {
		u32 share = (own + i) % s->share_count;
		u64 number = units(s) * share / s->share_count + ADD(&s->units_taken[share], 1);
		if (number < units(s) * (share + 1) / s->share_count)
			return number;
	}
	return units(s);
}

/* Where the states of a unit are; how many they are. */
static u64 unit_of(const search *s, u64 number, u64 *count)
{
	u64 first = number * UNIT_STATES, states = count_frontier(s);
	*count = first >= states ? 0 : states - first < UNIT_STATES ? states - first : UNIT_STATES;
	if (s->uses_fingerprints)
		return *count ? s->unit_starts.items[number] : 0;
	return s->level_starts.items[s->level_starts.count - 1] + first;
}

static void expand_unit(worker *w, u64 at, u64 count)
{
	search *s = w->search;
	for (u64 i = 0; i < count; i++, at = next_position(s, at)) {
		if (i + PREFETCH_DISTANCE < count)
			prefetch_children(s, s->states.items[at + PREFETCH_DISTANCE]);
		if (i + PREFETCH_DISTANCE / 2 < count)
			prefetch_grandchildren(s, s->states.items[at + PREFETCH_DISTANCE / 2]);
		expand_state(w, get_handle(s, at));
		store_full_batch(w);
	}
	store_successors(w);
}

static void expand_units(worker *w)
{
	search *s = w->search;
	while (!must_stop(s)) {
		u64 count, at = unit_of(s, next_unit(w), &count);
		if (!count)
			break;
		u64 before = w->ctx.count;
		expand_unit(w, at, count);
		(void)ADD(&s->transitions, w->ctx.count - before);
		report_found_states(w);
	}
}

static void work(worker *w, void *unused)
{
	(void)unused;
	w->ctx.wanted = w->search->wanted;
	if (AGAIN(&w->abort_point))
		return;
	w->may_store_early = 1;
	expand_units(w);
	w->may_store_early = 0;
}

static void *work_in_thread(void *arg)
{
	worker *w = arg;
	w->search->task(w, w->search->task_argument);
	leave_barrier(w);
	return NULL;
}

static void work_together(search *s)
{
	os_thread others[MAX_THREADS];
	u32 started = 1;
	s->barrier.active = s->worker_count;
	s->task_threads = s->idle_threads < s->worker_count ? s->worker_count - s->idle_threads : 1;
	for (u32 i = 1; i + s->idle_threads < s->worker_count; i++) {
		if (!start_thread(&others[i], work_in_thread, &s->workers[i], s->stack_bytes))
			break;
		started++;
	}
	for (u32 i = started; i < s->worker_count; i++)
		leave_barrier(&s->workers[i]);
	work_in_thread(s->workers);
	wait_for_workers(s);
	for (u32 i = 1; i < started; i++)
		join_thread(&others[i]);
	s->task_threads = 1;
}

void run_workers(search *s, void (*task)(worker *, void *), void *argument, int parallel)
{
	s->task = task;
	s->task_argument = argument;
	if (s->worker_count > 1 && parallel)
		work_together(s);
	else
		task(s->workers, argument);
	gather_counts(s);
}

void expand_level(search *s)
{
	run_workers(s, work, NULL, is_parallel(s));
}

void gather_counts(search *s)
{
	s->barrier.active = 1;
	for (u32 i = 0; i < s->worker_count; i++) {
		worker *w = &s->workers[i];
		report_table_usage(w);
		s->unreduced_count += w->unreduced_count;
		w->unreduced_count = 0;
	}
}

/* Merge what workers found of the properties; is there anything new? */
static int merge(search *s, u32 which, u32 level)
{
	int any = 0;
	for (u32 p = 0; p < s->model->properties; p++) {
		u32 found = 0;
		for (u32 i = 0; i < s->worker_count; i++)
			found |= s->workers[i].hits[which][p >> 6] >> (p & 63) & 1;
		if (!found || s->hit_kinds[p] != HIT_NONE)
			continue;
		s->hit_levels[p] = level;
		s->hit_kinds[p] = which;
		s->wanted[p >> 6] &= ~(1ull << (p & 63));
		any = 1;
	}
	for (u32 i = 0; i < s->worker_count; i++)
		clear(s->workers[i].hits[which], s->model->properties / 64 + 1);
	return any;
}

static int take_over(search *s, worker *w)
{
	list *next = &w->new_states;
	if (!list_reserve(&s->states, s->states.count + next->count))
		return 0;
	if (next->count && !next->is_borrowed)
		memcpy(s->states.items + s->states.count, next->items, next->count * sizeof(u64));
	s->states.count += next->count;
	s->stored_count += w->new_count;
	next->count = w->new_count = 0;
	return 1;
}

void lend_state_storage(search *s)
{
	const list *all = &s->states;
	s->workers[0].new_states = (list){all->items + all->count, 0, all->capacity - all->count, 1, all->reserved - all->count};
}

/* What the first has found stands where it is to be. */
int append_new_states(search *s)
{
	for (u32 i = 0; i < s->worker_count; i++)
		if (!take_over(s, &s->workers[i]))
			return 0;
	lend_state_storage(s);
	return 1;
}

static int find_units(search *s)
{
	u64 number = 0;
	s->unit_starts.count = 0;
	for (u64 at = s->level_starts.items[s->level_starts.count - 1]; at < s->states.count; at = next_position(s, at))
		if (number++ % UNIT_STATES == 0 && !list_add(&s->unit_starts, at))
			return 0;
	return 1;
}

OWN_FRAME static int add_loaded(search *s, worker *w)
{
	u64 at = s->level_starts.items[s->level_starts.count - 1];
	for (; s->model->load && at < s->states.count; at = next_position(s, at)) {
		reset_buffers(w);
		load_state(w, get_handle(s, at));
		if (s->model->load(w->state) > s->load_limit && !list_add(&s->overloaded, get_handle(s, at)))
			return 0;
	}
	reset_buffers(w);
	return 1;
}

int find_overloaded(search *s)
{
	return !AGAIN(&s->workers[0].abort_point) && add_loaded(s, &s->workers[0]);
}

/* The level is whole: what was found is the next. */
int finish_level(search *s)
{
	u32 level = (u32)s->level_starts.count, overloaded = 0;
	int decided = merge(s, HIT_STEP, level) | merge(s, HIT_OUTSIDE, level);
	if (!list_add(&s->level_starts, s->states.count))
		return NO_MEMORY;
	s->count_before_frontier = s->stored_count;
	s->observer_calls = (s->workers->ctx.memory->shared ? &s->answers : s->workers->ctx.memory)->count;
	if (!append_new_states(s))
		return NO_MEMORY;
	if (s->model->subsumption && !drop_covered(s)) {
		merge(s, HIT_STATE, level + 1); /* the level counts as evaluated */
		return get_stop_reason(s);
	}
	for (u32 i = 0; i < s->worker_count; i++) {
		overloaded |= s->workers[i].has_overloaded;
		s->workers[i].has_overloaded = 0;
	}
	divide_frontier(s);
	if ((s->uses_fingerprints && !find_units(s)) || (overloaded && !find_overloaded(s)))
		return NO_MEMORY;
	decided |= merge(s, HIT_STATE, level + 1);
	/* The work of Python in a level is the same in every run, but not that in a part of it. */
	int event = s->overloaded.count ? OVERLOADED : decided || s->model->subsumption ? DECIDED : PAUSED;
	record_checkpoint(s, event);
	return event;
}

