/* Expands a state, and stores those of its successors that are new.
 *
 * A lookup in a large table mostly waits for memory. So a worker buffers the successors of many states, and
 * takes them through four stages, in which those waits overlap:
 *
 *   1. `begin_successor_keys` computes canonical forms, and compares each with its parent;
 *   2. `finish_keys` completes their keys, a group at a time;
 *   3. `prefetch_and_probe` prefetches the line of the visited set for each key;
 *   4. `probe_successor` inserts the key, PROBE_WINDOW successors later. A new state is stored and checked.
 *
 * Terms:
 *
 *   loaded state  the parent that is being expanded, in `w->state`; `load_state` rebuilds it from a *handle*
 *   buffer        the successors from `w->successors` up to `w->ctx.out`, each of `model.words` words
 *   key           64 bits that stand for a state in the visited set
 *   form          under symmetry, the canonical one among symmetric states; the *orbit size* is their number
 *   hit           a violation or a witness of a property, noted as a bit in `w->hits`
 *   home line     the cache line where a lookup starts, in one of the *shards* (parts) of the visited set
 *   narrow        said of a visited set that stores only some bits of each hash, the *remainder*; a *wide*
 *                 one stores whole keys
 *
 * Data: `worker.successors` and `worker.keys`, and a count for each stage.
 *
 * Correctness: `insert_buffered` takes every successor through all stages before it empties the buffer.
 * Exactly one worker finds a key new (`storage/table.h`), and it both checks the state and keeps it for the
 * next level.
 */
#include "search/search.h"

/* ---- Checking properties */

/* Evaluate the properties of single states, such as invariants, that are still looked for. Their hits go to
 * `w->hits[hit_kind]`: HIT_STATE for a stored state, or HIT_OUTSIDE for one that `explore while` excludes. */
void check_state(worker *w, const u64 *state, u32 hit_kind)
{
	w->ctx.flags = w->hits[hit_kind]; /* where generated code notes its hits */
	w->search->model->look(&w->ctx, state);
	w->ctx.flags = w->hits[HIT_STEP]; /* at all other times, it evaluates steps */
}

/* Check the successors that `explore while` excludes from the search, and forget them. */
void check_outside_states(worker *w)
{
	u64 state_words = w->search->model->words;
	for (u64 offset = 0; offset < w->outside.count; offset += state_words)
		check_state(w, w->outside.items + offset, HIT_OUTSIDE);
	w->outside.count = 0;
}

/* Check what the expansion of the loaded state has shown: a range error, quiescence or a deadlock.
 * `ctx.moved` says which kinds of action could change the state: the system's own work, or a request from
 * outside. */
static void check_expansion(worker *w)
{
	const model *m = w->search->model;
	ctx *c = &w->ctx;
	if (c->failed) {
		BITSET_ADD(w->hits[HIT_STEP], m->error); /* the property that a range error violates */
		return;
	}
	if (!m->ends)
		return; /* no property is about quiescence or deadlock */

	if (!(c->moved & MOVED_BY_WORK))
		m->rest(c, w->state); /* it is quiescent, so check the properties of such states */
	if (!(c->moved & (MOVED_BY_WORK | MOVED_BY_REQUEST)))
		m->stuck(c, w->state); /* it is deadlocked too */
}

/* ---- Keys */

/* Return whether each successor is its own key, so that `worker.keys` is not used. */
static inline int are_states_keys(const search *s)
{
	return s->is_single_word && !s->model->canonical;
}

/* Begin the next entry of `w->keys`, as the key of exactly this state, in whichever way the search stores
 * states. It is complete after `finish_keys`. */
void begin_any_key(worker *w, const u64 *state)
{
	if (w->search->uses_fingerprints || w->search->is_single_word) {
		/* Such a key needs no lookup, so it is finished at once. */
		w->keys[w->keys_begun] = compute_key(w, state);
		w->keys_finished = ++w->keys_begun;
	} else
		begin_tree_key(w, state); /* it is compressed later, together with others */
}

/* Begin the next entry of `w->keys`, as the key of a state or, under symmetry, of its canonical form. */
void begin_canonical_key(worker *w, const u64 *state)
{
	const model *m = w->search->model;
	if (m->canonical) {
		w->orbit_sizes[w->keys_begun] = m->canonical(&w->ctx, state, w->form); /* writes `w->form` */
		state = w->form;
	}
	begin_any_key(w, state);
}

/* Begin the keys of the buffered successors that have none. Their parent must still be loaded. */
void begin_successor_keys(worker *w)
{
	const model *m = w->search->model;
	if (are_states_keys(w->search))
		return;

	const u64 *first = w->successors + w->keys_begun * m->words;
	for (const u64 *state = first; state < w->ctx.out; state += m->words) {
		/* A choice, such as that of a quorum, often gives the same successor as the one before. Its
		 * canonical form is then still in `w->form`. */
		if (m->canonical && state > first && same(state, state - m->words, m->words)) {
			w->orbit_sizes[w->keys_begun] = w->orbit_sizes[w->keys_begun - 1];
			begin_any_key(w, w->form);
		} else
			begin_canonical_key(w, state);
	}
}

/* Finish the keys of all buffered successors. Return them, and write their number. */
static const u64 *finish_buffered_keys(worker *w, u64 *count)
{
	finish_keys(w);
	*count = (u64)(w->ctx.out - w->successors) / w->search->model->words;
	return are_states_keys(w->search) ? w->successors : w->keys;
}

/* ---- Expanding */

/* Load a state, add its successors to the buffer, and check the properties of its steps. */
void expand_state(worker *w, u64 handle)
{
	load_state(w, handle);
	w->ctx.moved = 0;  /* `expand` notes here which kinds of action change the state, */
	w->ctx.failed = 0; /* and here whether a step has a range error */
	w->search->model->expand(&w->ctx, w->state);

	begin_successor_keys(w);
	check_expansion(w);
	if (w->outside.count)
		check_outside_states(w);
}

/* Expand a state into an emptied buffer, and store nothing. Return the keys of its successors, and write
 * their number. */
const u64 *list_successor_keys(worker *w, u64 handle, u64 *count)
{
	reset_buffers(w);
	expand_state(w, handle);
	return finish_buffered_keys(w, count);
}

/* ---- Storing */

/* Keep the successor at an index of the buffer for the next level, and check it. Its key was new. */
static void keep_successor(worker *w, u64 index, u64 key)
{
	search *s = w->search;
	const model *m = s->model;
	const u64 *state = w->successors + index * m->words;
	if (!append_state(w, state, key, &w->new_states))
		STORE(&s->is_out_of_memory, 1);
	w->new_count++;
	w->found_count++;
	w->unreduced_count += m->canonical ? w->orbit_sizes[index] : 1;

	if (m->decides) /* whether there are properties of single states */
		check_state(w, state, HIT_STATE);
	if (m->load && m->load(state) > s->load_limit)
		w->has_overloaded = 1; /* too many messages are in flight, which the end of the level reports */
}

/* Count an insertion into the visited set, and let the tables grow if its shard may be full.
 *
 * Each worker counts for itself, so that threads do not compete for a counter. It estimates the total by
 * assuming that every thread has added as many keys as it has. */
static inline void count_added_key(worker *w, u64 hash)
{
	const search *s = w->search;
	u64 shard_index = hash >> SHARD_SHIFT;
	w->added_keys[shard_index]++;
	if (is_shard_full(&s->visited, shard_index, w->added_keys[shard_index] * s->task_threads))
		grow_tables(w);
}

/* Insert a key into the visited set, which grows until the key finds a place. Return whether it is new. */
static inline int insert_visited(worker *w, u64 hash, u64 key)
{
	search *s = w->search;
	for (;;) {
		int result = table_insert(&s->visited, hash, key, /* is_shared */ s->task_threads > 1);
		if (result != KEY_NOT_PLACED)
			return result == KEY_ADDED;
		grow_tables(w);
	}
}

/* Insert `keys[index]`, whose home line has been prefetched, and keep that successor if it is new. `field`
 * says which bits of a hash are the remainder. Its mask is 0 if the visited set is wide. */
static inline void probe_successor(worker *w, const u64 *keys, u64 index, remainder_field field)
{
	const pending_probe *probe = &w->probes[index % PROBE_WINDOW];
	int is_shared = w->search->task_threads > 1;
	int result;
	if (field.mask)
		result = try_narrow_home((u32 *)probe->line, get_remainder(field, probe->hash), is_shared);
	else
		result = try_wide_home(probe->line, keys[index], is_shared);
	if (LIKELY(result == KEY_PRESENT))
		return;

	/* If the home line alone did not settle it, the full insertion does. */
	if (result == KEY_ADDED || insert_visited(w, probe->hash, keys[index])) {
		keep_successor(w, index, keys[index]);
		count_added_key(w, probe->hash);
	}
}

/* Prefetch the home lines of the keys from `w->prefetched_count` up to `count`. Whenever PROBE_WINDOW of them
 * are pending in the ring `w->probes`, insert the oldest.
 *
 * Return early if the visited set grows, since that outdates `line_count` and `field`, which says where a
 * hash has its remainder. */
static inline void prefetch_and_probe(worker *w, const u64 *keys, u64 count, remainder_field field)
{
	const table *visited = &w->search->visited;
	u32 generation = visited->generation; /* how often it has grown */
	u32 key_bits = visited->key_bits;
	u64 line_count = visited->line_count;

	u64 next = w->prefetched_count;
	u64 oldest = w->probed_count;
	for (; next < count; next++) {
		if (next - oldest == PROBE_WINDOW)
			probe_successor(w, keys, oldest++, field);
		if (visited->generation != generation)
			break;

		u64 hash = hash_key(keys[next], key_bits);
		u64 *line = visited->shards[hash >> SHARD_SHIFT].words + get_home_offset(line_count, hash);
		PREFETCH(line);
		pending_probe *probe = &w->probes[next % PROBE_WINDOW];
		probe->hash = hash;
		probe->line = line;
	}
	w->prefetched_count = next;
	w->probed_count = oldest;
}

/* Insert all buffered successors into the visited set, and empty the buffer. Unlike `store_successors`, this
 * does not free the values that they point to, such as bags. */
static void insert_buffered(worker *w)
{
	const table *visited = &w->search->visited;
	u64 count;
	const u64 *keys = finish_buffered_keys(w, &count);
	resolve_work_records(w, keys);

	/* Stages 3 and 4. The loop repeats only if the visited set grows, which may change its layout. */
	w->prefetched_count = 0;
	w->probed_count = 0;
	while (w->prefetched_count < count) {
		/* The constant argument lets the compiler specialise the loop for wide tables. */
		if (visited->remainder_bits)
			prefetch_and_probe(w, keys, count, get_remainder_field(visited));
		else
			prefetch_and_probe(w, keys, count, (remainder_field){0, 0});
	}
	while (w->probed_count < count) /* the last window is still pending */
		probe_successor(w, keys, w->probed_count++, get_remainder_field(visited));

	w->keys_begun = 0;
	w->keys_finished = 0;
	w->ctx.out = w->successors;
	if (LOAD(&w->search->barrier.waiting))
		grow_tables(w); /* another worker is waiting for this one */
}

/* Store the buffered successors, and free their memory. Call it between two states. */
void store_successors(worker *w)
{
	insert_buffered(w);
	reset_buffers(w);
}

/* Store the buffered successors if they fill a batch. Call it between two states. */
void store_full_batch(worker *w)
{
	u64 buffered_words = (u64)(w->ctx.out - w->successors);
	if (buffered_words >= w->search->batch_words)
		store_successors(w);
}

/* Store the buffered successors in the middle of a step, because one state has very many.
 *
 * Checking them runs generated code, which may make nondeterministic choices of its own. So it gets a new
 * stack of choices, and that of the interrupted step is set aside meanwhile. `reset_buffers` is not called,
 * since it would free values that this step still uses. */
void store_successors_early(worker *w)
{
	ctx *c = &w->ctx;
	ctx interrupted = *c;
	if (w->search->has_parents)
		give_up_work_records(w->search); /* a record needs all successors of its state in the buffer */
	u64 *own_choices = allocate(c->room * CHOICE_BYTES);
	if (!own_choices)
		abort_out_of_memory(w);
	w->suspended_choices = c->choice; /* so that an abort can free them */
	c->choice = own_choices;

	begin_successor_keys(w);
	check_outside_states(w);
	if (is_depth_first(w->search))
		c->wanted = w->search->dfs.no_properties; /* it checks a state only when it expands it */
	insert_buffered(w);
	report_found_states(w);

	/* Give the step its stack back, with the capacity, the height and its place in it. */
	deallocate(c->choice);
	w->suspended_choices = NULL;
	c->choice = interrupted.choice;
	c->room = interrupted.room;
	c->made = interrupted.made;
	c->at = interrupted.at;
	c->wanted = interrupted.wanted;
}

/* Generate, store and check the initial states, like the successors of a state. */
void store_initial_states(worker *w)
{
	const model *m = w->search->model;
	w->may_store_early = 1; /* there may be too many to buffer them all */
	m->initial(&w->ctx);
	begin_successor_keys(w);
	if (w->ctx.failed)
		BITSET_ADD(w->hits[HIT_STEP], m->error); /* the property that a range error violates */
	check_outside_states(w);
	store_successors(w);
	w->may_store_early = 0;
}
