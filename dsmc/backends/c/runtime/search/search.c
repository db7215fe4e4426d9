/* The life of a search: opening it, its settings, its breadth-first main loop, and closing it.
 *
 * Python calls `dsmc_open`, then `dsmc_begin` or `dsmc_restore`, and then `dsmc_run` for one time slice after
 * another. Between two slices, code from a better compiler may take over the same data.
 *
 * Terms:
 *
 *   build      the runtime or the model as one compiler has compiled it: first TinyCC, and later gcc or Clang
 *   event      why a time slice has ended, such as FINISHED, PAUSED, or DECIDED after a new hit
 *   hit        a violation or a witness of a property
 *   milestone  the number of transitions at which the search pauses
 *   driver     the thread that Python has called, which acts as the first worker
 *   observer   Python code that follows the history of a run; its answers are cached (`observe.c`)
 *   node       a number that stands for a word, its *pair*; states are compressed into these
 *   headroom   the entries that each part of a hash table keeps free for insertions that are under way
 *
 * Correctness: FINISHED means that every reachable state was checked and expanded. It is returned only when
 * the frontier is empty, and the frontier is replaced only after an expansion in which nobody asked to stop.
 * Workers take states in small *units*, and pause only between those, so a later slice can continue the level.
 * A worker that gives up inside a unit leaves `is_abandoned` or `is_out_of_memory` set, and then the level is
 * never finished.
 */
#include "search/search.h"

#define DEFAULT_STACK_BYTES (8ull << 20)
#define MAX_STATE_WORDS (1ull << 32) /* the addresses that are reserved for `search.states` */
#define MIN_RESERVED_BYTES (8ull << 20)
#define MIN_KEY_BITS 8 /* the least that `table_open` accepts */
#define NO_MILESTONE (~0ull)

/* ---- Stopping */

/* Start a time slice, which ends the pause after the previous one. */
void begin_time_slice(search *s, double seconds)
{
	s->deadline = seconds_now() + seconds;
	s->is_pausing = 0;
}

/* Return whether the search has reached its limit of states, or its milestone of transitions. */
int has_reached_count(const search *s)
{
	return LOAD(&s->found_count) >= s->max_states || LOAD(&s->transitions) >= LOAD(&s->milestone);
}

/* Return whether a worker must take no more work. The first one to notice a limit tells the others. */
int must_stop(search *s)
{
	if (LOAD(&s->is_pausing) || LOAD(&s->is_out_of_memory) || LOAD(&s->is_abandoned))
		return 1;
	if (has_reached_count(s) || seconds_now() > s->deadline) {
		STORE(&s->is_pausing, 1);
		return 1;
	}
	return 0;
}

/* Return the event for a time slice that has ended before its work was done. */
int get_stop_reason(const search *s)
{
	if (s->is_out_of_memory)
		return NO_MEMORY;
	return s->found_count >= s->max_states ? STATE_LIMIT : PAUSED;
}

/* Once the time slice is overdue, ask Python now and then whether to abandon the search. Only the driver may
 * call this. */
void poll_should_abandon(search *s)
{
	double now = seconds_now();
	if (!s->should_abandon || now <= s->deadline || now <= s->next_poll)
		return;
	if (s->should_abandon())
		STORE(&s->is_abandoned, 1);
	s->next_poll = seconds_now() + POLL_SECONDS;
}

/* ---- Searching */

/* Store and check the initial states, and return an event. They become the first level only if all are
 * stored. */
int dsmc_begin(search *s)
{
	worker *w = &s->workers[0];
	lend_state_storage(s); /* the worker writes its new states straight to the end of `s->states` */
	if (SET_JUMP(&w->abort_point))
		return get_stop_reason(s); /* the worker has given up, and jumped back here */

	store_initial_states(w);
	gather_counts(s);
	report_found_states(w);
	s->initial_count = s->found_count;
	s->has_parents = 1; /* all further states are successors, whose keys can reuse parts of their parent's */
	return s->is_out_of_memory ? NO_MEMORY : finish_level(s);
}

/* Search breadth-first until the time is up or there is something to report, and return that event. */
int dsmc_run(search *s, double seconds)
{
	begin_time_slice(s, seconds);
	/* Under symmetry, store canonical forms in place of the states that are found, if the model allows it.
	 * This was off for the initial states, because a trace must start in a real one. */
	s->stores_forms = s->model->expands_forms;

	while (count_frontier(s)) {
		s->overloaded.count = 0; /* forget the previous level's states with too many messages */
		if (s->transitions >= LOAD(&s->milestone))
			return get_stop_reason(s);

		expand_level(s);
		if (s->is_pausing || s->is_out_of_memory || s->is_abandoned)
			return get_stop_reason(s);

		int event = finish_level(s);
		if (event != PAUSED) /* from `finish_level`, that means that there is nothing to report */
			return event;
	}
	return FINISHED;
}

/* ---- Changing the compiler */

/* Add workers until there are `count`. The existing ones may move. Return false if memory runs out. */
static int add_workers(search *s, u32 count)
{
	worker *workers = reallocate(s->workers, count * sizeof(worker));
	if (!workers)
		return 0;
	s->workers = workers;

	while (s->worker_count < count) {
		worker *added = &workers[s->worker_count++]; /* counted first, so that it is closed if it fails */
		if (!open_worker(added, s))
			return 0;
	}
	return 1;
}

/* Connect each worker's cache of the observers' answers to the shared one. That starts with the answers which
 * the first worker got while it was alone. */
static void share_answers(search *s)
{
	memory *first_cache = s->workers[0].ctx.memory;
	if (!first_cache->shared) {
		s->answers = *first_cache;
		memset(first_cache, 0, sizeof *first_cache);
	}
	for (u32 i = 0; i < s->worker_count; i++) {
		memory *cache = s->workers[i].ctx.memory;
		cache->shared = &s->answers;
		cache->lock = &s->answers_lock;
	}
}

/* Let this build of the runtime continue a search, which another compiler's build may have begun. It uses as
 * many of the `threads` as it can. Return false if memory runs out. */
int dsmc_adopt(search *s, u32 threads)
{
	u32 supported_threads = THREADS ? MAX_THREADS : 1;
	if (threads > supported_threads)
		threads = supported_threads;

	/* A build without threads has not initialised these. */
	init_mutex(&s->barrier.lock);
	init_mutex(&s->answers_lock);
	init_mutex(&s->interning_lock);
	init_condition(&s->barrier.changed);

	table_set_headroom(&s->visited, BATCH_STATES * threads);
	table_set_headroom(&s->nodes, BATCH_STATES * threads);

	for (u32 i = 0; i < s->worker_count; i++)
		install_callbacks(&s->workers[i]); /* they still point into the previous build */
	if (threads > s->worker_count && !add_workers(s, threads))
		return 0;
	if (s->worker_count > 1)
		share_answers(s);
	return 1;
}

/* Continue with another compiler's build of the same model. The first build must stay loaded, because
 * `s->tree` points to its descriptions of types. */
void dsmc_replace_model(search *s, const model *m)
{
	s->model = m;
}

/* ---- Opening and closing */

/* Reserve addresses for an array of `words`, or for a smaller one if the process is short of addresses.
 * Return its start, or NULL. */
static u64 *reserve_array(reservation *addresses, u64 words)
{
	u64 wanted_bytes = words * sizeof(u64);
	u64 bytes = wanted_bytes;
	while (!reserve_addresses(addresses, bytes) && bytes > MIN_RESERVED_BYTES)
		bytes /= 2;

	if (addresses->at && bytes < wanted_bytes) {
		/* That took most of the free addresses, but the tables and Python need some too. */
		release_addresses(addresses);
		reserve_addresses(addresses, bytes / 4);
	}
	return addresses->at;
}

/* Note which properties are wanted, and that none has a hit. Return false if memory runs out. */
static int open_properties(search *s, const u64 *wanted)
{
	u32 count = s->model->properties;
	s->wanted = allocate(BITSET_WORDS(count) * sizeof(u64));
	s->hit_levels = allocate_zeroed(count + 1, sizeof(u32));
	s->hit_kinds = allocate_zeroed(count + 1, sizeof(u32));
	if (!s->wanted || !s->hit_levels || !s->hit_kinds)
		return 0;

	copy(s->wanted, wanted, BITSET_WORDS(count));
	for (u32 property = 0; property < count; property++)
		s->hit_kinds[property] = HIT_NONE;
	return 1;
}

/* Reserve the arrays of pairs and of states, which grow in place. Return false if that fails. */
static int reserve_storage(search *s)
{
	/* `pairs` is indexed by nodes. The numbers from INLINE_LEAF on have another meaning, so no node has one. */
	s->pairs = reserve_array(&s->pair_addresses, INLINE_LEAF);
	in_large_pages(s->pairs, s->pair_addresses.bytes); /* they are read at random */

	s->states.items = reserve_array(&s->state_addresses, MAX_STATE_WORDS);
	s->states.is_borrowed = 1; /* the list must never reallocate or free these addresses */
	s->states.reserved = s->state_addresses.bytes / sizeof(u64);
	return s->pairs && s->states.items;
}

/* Create the visited set, and the table from pairs to nodes with the memory for its pairs. Return false if
 * memory runs out. */
static int open_tables(search *s, u32 threads)
{
	u32 key_bits = s->is_single_word ? s->model->bits : 64; /* a state of one word is its own key */
	if (key_bits < MIN_KEY_BITS)
		key_bits = MIN_KEY_BITS;
	u32 headroom = BATCH_STATES * threads;

	return table_open(&s->visited, FIRST_STATES, key_bits, /* has_values */ 0, headroom)
	    && table_open(&s->nodes, FIRST_NODES, /* key_bits */ 64, /* has_values */ 1, headroom)
	    && commit_pairs_for_table(s);
}

/* Free a search, which may be only partly opened. */
void dsmc_close(search *s)
{
	for (u32 i = 0; i < s->worker_count; i++)
		close_worker(&s->workers[i]);
	deallocate(s->workers);

	table_close(&s->visited);
	table_close(&s->nodes);
	release_addresses(&s->pair_addresses);
	release_addresses(&s->state_addresses);
	free_interned_boxes(s);
	free_tree_plan(&s->tree);
	list_free(&s->level_starts);
	list_free(&s->unit_starts);
	list_free(&s->trace_records);
	list_free(&s->overloaded);

	close_depth_first(s);
	close_covering(s);
	forget_answers(&s->answers);
	deallocate(s->wanted);
	deallocate(s->hit_levels);
	deallocate(s->hit_kinds);
	deallocate(s);
}

/* Create an empty search for the properties in the bit set `wanted`. `wants_fingerprints` asks for a visited
 * set of 64-bit hashes, in place of exact keys. Return NULL if memory runs out. */
search *dsmc_open(const model *m, u32 threads, const u64 *wanted, u64 max_states, u32 wants_fingerprints)
{
	search *s = allocate_zeroed(1, sizeof *s);
	if (!s)
		return NULL;
	s->model = m;
	s->is_single_word = m->packed <= 1 && !m->boxes; /* boxes are the variables without a fixed width */
	s->uses_fingerprints = wants_fingerprints && !s->is_single_word; /* a hash would be no smaller */
	s->batch_words = BATCH_STATES * m->words;
	s->stack_bytes = DEFAULT_STACK_BYTES;
	s->max_states = max_states;
	s->milestone = NO_MILESTONE;
	s->task_threads = 1;
	s->barrier.active = 1;

	int is_open = open_properties(s, wanted)
	    && reserve_storage(s)
	    && plan_tree(s)
	    && open_tables(s, threads)
	    && dsmc_adopt(s, threads);
	if (!is_open) {
		dsmc_close(s);
		return NULL;
	}
	return s;
}

/* ---- Settings */

/* Set the Python function that answers for the observers of histories. */
void dsmc_set_observers(search *s, observer_callback ask_observer)
{
	s->settings.ask_observer = ask_observer;
}

/* Set the Python function that decides whether to give up, if one state outlasts a time slice. */
void dsmc_set_stop_check(search *s, stop_check should_abandon)
{
	s->should_abandon = should_abandon;
}

/* Set the size of the stack of each thread that the search starts. It must be a whole number of MiB. */
void dsmc_set_stack_size(search *s, u64 bytes)
{
	s->stack_bytes = bytes;
}

/* Report states with more than `limit` messages in flight. `unbounded_since` is the level at which a channel
 * was found to grow forever, or 0. It is only kept for checkpoints. */
void dsmc_set_load_limit(search *s, u64 limit, u64 unbounded_since)
{
	s->load_limit = limit;
	s->unbounded_since = unbounded_since;
}

/* Start `count` threads fewer, to leave cores to other work. The calling thread always searches. */
void dsmc_leave_cores(search *s, u32 count)
{
	s->idle_threads = count;
}

/* Pause once there are so many transitions in all. Any thread may call this, to end a time slice. */
void dsmc_set_milestone(search *s, u64 transitions)
{
	STORE(&s->milestone, transitions);
}

/* Make generated code leave at its next CANCEL_POINT, or withdraw that. Any thread may call this. */
void dsmc_cancel(search *s, u32 is_cancelled)
{
	STORE(&s->settings.is_cancelled, is_cancelled);
}
