/* Breadth-first search, level by level, by one or many threads. */
#include "search/search.h"
#include "model/values.h"

int get_stop_reason(const search *s)
{
	if (s->is_out_of_memory)
		return NO_MEMORY;
	return s->found_count >= s->max_states ? STATE_LIMIT : PAUSED;
}

/* Go on until the deadline, or until something is known. */
int dsmc_run(search *s, double seconds)
{
	s->deadline = seconds_now() + seconds;
	s->is_pausing = 0;
	s->stores_forms = s->model->expands_forms; /* not for the initial states, from which traces are rebuilt */
	while (count_frontier(s)) {
		s->overloaded.count = 0;
		if (s->transitions >= LOAD(&s->milestone))
			return get_stop_reason(s);
		expand_level(s);
		if (s->is_pausing || s->is_out_of_memory || s->is_abandoned)
			return get_stop_reason(s);
		int event = finish_level(s);
		if (event != PAUSED)
			return event;
	}
	return FINISHED;
}

/* ---- beginning and end */

/* Addresses for so many words, or for fewer if there are not as many. */
static u64 *reserve(reservation *r, u64 words)
{
	u64 wanted = words * sizeof(u64), bytes = wanted;
	while (!reserve_addresses(r, bytes) && bytes > 8 << 20)
		bytes /= 2;
	if (r->at && bytes < wanted) { /* the process has little room for addresses: others need some, too */
		release_addresses(r);
		reserve_addresses(r, bytes / 4);
	}
	return r->at;
}

int commit_pairs(search *s, u64 nodes)
{
	u64 reserved = s->pair_addresses.bytes / sizeof(u64), room = nodes < reserved ? nodes + 1 : reserved;
	if (room <= s->pair_capacity)
		return 1;
	if (!commit_pages(s->pairs + s->pair_capacity, (room - s->pair_capacity) * sizeof(u64)))
		return 0;
	s->pair_capacity = room;
	return 1;
}

int commit_pairs_for_table(search *s)
{
	return commit_pairs(s, SHARDS * (s->nodes.lines * VALUED_LINE + 1));
}

void dsmc_close(search *s);

static int open_workers(search *s, u32 threads)
{
	u32 before = s->worker_count;
	worker *all = reallocate(s->workers, threads * sizeof(worker));
	if (!all)
		return 0;
	s->workers = all;
	for (u32 i = before; i < threads; i++) {
		memset(&all[i], 0, sizeof(worker));
		s->worker_count = i + 1;
		if (!open_worker(&all[i], s))
			return 0;
	}
	return 1;
}

/* What the first worker was told is now known to all. */
static void share_answers(search *s)
{
	s->answers = *s->workers->ctx.memory;
	for (u32 i = 0; i < s->worker_count; i++)
		*s->workers[i].ctx.memory = (memory){.shared = &s->answers, .lock = &s->answers_lock};
}

/* Go on with a search that perhaps another compiler's code began, with so many threads. */
int dsmc_adopt(search *s, u32 threads)
{
	threads = THREADS ? (threads > MAX_THREADS ? MAX_THREADS : threads) : 1;
	for (u32 i = 0; i < s->worker_count; i++)
		install_callbacks(&s->workers[i]);
	init_mutex(&s->barrier.lock);
	init_mutex(&s->answers_lock);
	init_mutex(&s->interning_lock);
	init_condition(&s->barrier.changed);
	s->barrier.active = 1;
	table_set_headroom(&s->visited, BATCH_STATES * threads);
	table_set_headroom(&s->nodes, BATCH_STATES * threads);
	if (threads > s->worker_count && !open_workers(s, threads))
		return 0;
	if (s->worker_count > 1 && !s->workers->ctx.memory->shared)
		share_answers(s);
	return 1;
}

/* Whether the keys of states are fingerprints, if they are not smaller anyhow. */
search *dsmc_open(const model *m, u32 threads, const u64 *wanted, u64 most_states, u32 hashed)
{
	search *s = allocate_zeroed(1, sizeof *s);
	if (!s)
		return NULL;
	s->model = m;
	s->task_threads = 1;
	s->batch_words = BATCH_STATES * m->words;
	s->max_states = most_states;
	s->milestone = ~0ull;
	s->is_single_word = m->packed <= 1 && !m->boxes;
	s->uses_fingerprints = hashed && !s->is_single_word;
	u32 words = m->properties / 64 + 1, spare = BATCH_STATES * threads;
	s->wanted = allocate(words * sizeof(u64));
	copy(s->wanted, wanted, words);
	s->hit_levels = allocate_zeroed(m->properties + 1, sizeof(u32));
	s->hit_kinds = allocate_zeroed(m->properties + 1, sizeof(u32));
	for (u32 p = 0; p < m->properties; p++)
		s->hit_kinds[p] = HIT_NONE;
	s->stack_bytes = DEFAULT_STACK_BYTES;
	s->pairs = reserve(&s->pair_addresses, INLINE_LEAF);
	in_large_pages(s->pairs, s->pair_addresses.bytes); /* unlike the states, they are read at random */
	s->states.items = reserve(&s->state_addresses, 1ull << 32);
	s->states.is_borrowed = 1;
	s->states.reserved = s->state_addresses.bytes / sizeof(u64);
	u32 bits = !s->is_single_word ? 64 : m->bits < 8 ? 8 : m->bits;
	if (plan_tree(s) && s->pairs && s->states.items && table_open(&s->visited, FIRST_STATES, bits, 0, spare)
	    && table_open(&s->nodes, FIRST_NODES, 64, 1, spare) && commit_pairs_for_table(s)
	    && dsmc_adopt(s, threads))
		return s;
	dsmc_close(s);
	return NULL;
}

/* Who answers for the observers of histories. */
void dsmc_observers(search *s, asked ask)
{
	s->settings.ask_observer = ask;
}

/* How many distinct questions the complete levels have put to observers. */
u64 dsmc_questions(const search *s)
{
	return s->observer_calls;
}

/* Whom to ask, where one state takes longer than the deadline, whether the search is over. */
void dsmc_ask(search *s, over is_over)
{
	s->should_abandon = is_over;
}

/* The size of the stack of each thread that the search starts, in whole MiB. */
void dsmc_thread_stack(search *s, u64 bytes)
{
	s->stack_bytes = bytes;
}

/* Leave so many cores to other work. The calling thread always searches. */
void dsmc_leave_cores(search *s, u32 count)
{
	s->idle_threads = count;
}

/* Pause once there are so many transitions. Any thread may call this, to end a time slice. */
void dsmc_milestone(search *s, u64 transitions)
{
	STORE(&s->milestone, transitions);
}

/* Make generated code leave at its next CANCEL_POINT, or withdraw that. Any thread may call this. */
void dsmc_cancel(search *s, u32 cancelled)
{
	STORE(&s->settings.is_cancelled, cancelled);
}

static void find_initial(worker *w)
{
	const model *m = w->search->model;
	m->initial(&w->ctx);
	begin_successor_keys(w);
	if (w->ctx.failed)
		w->hits[HIT_STEP][m->error >> 6] |= 1ull << (m->error & 63);
	check_outside_states(w);
	store_successors(w);
}

/* The states that the search starts from. If these are not all, no level is begun. */
int dsmc_begin(search *s)
{
	worker *w = &s->workers[0];
	w->may_store_early = 1;
	lend_state_storage(s);
	if (AGAIN(&w->abort_point))
		return get_stop_reason(s);
	find_initial(w);
	w->may_store_early = 0;
	gather_counts(s);
	report_found_states(w);
	s->initial_count = s->found_count;
	return s->is_out_of_memory ? NO_MEMORY : finish_level(s);
}

void dsmc_close(search *s)
{
	for (u32 i = 0; s->workers && i < s->worker_count; i++)
		if (s->workers[i].search)
			close_worker(&s->workers[i]);
	table_close(&s->visited);
	table_close(&s->nodes);
	release_addresses(&s->pair_addresses);
	release_addresses(&s->state_addresses);
	list_free(&s->level_starts);
	list_free(&s->unit_starts);
	list_free(&s->trace_records);
	list_free(&s->overloaded);
	list_free(&s->dfs.stack);
	for (u32 p = 0; s->dfs.paths && p < s->model->properties; p++)
		list_free(&s->dfs.paths[p]);
	deallocate(s->dfs.paths);
	deallocate(s->dfs.no_properties);
	forget_answers(&s->answers);
	close_covering(s);
	free_interned_boxes(s);
	deallocate(s->tree.shapes);
	deallocate(s->tree.slot_of);
	deallocate(s->tree.height_of);
	deallocate(s->tree.by_height);
	deallocate(s->wanted);
	deallocate(s->hit_levels);
	deallocate(s->hit_kinds);
	deallocate(s->workers);
	deallocate(s);
}
