/* Stores the states that a partition has not generated: those from other partitions, and saved levels.
 *
 * Terms:
 *
 *   partition  the part of a distributed search that stores the states of one owner
 *   record     a serialised state, which begins with its length; `read_record` rebuilds it in `w->state`
 *   batch      a sequence of *encoded* states: their plain words, or records if the model has *boxes*, which
 *              are values without a fixed width
 *   key        a state that is compressed into a tree of *nodes*; a node is the number of a word, its *pair*
 *   seal       to end a level, so that its new states become the frontier
 *
 * Correctness: such a state is copied to a worker's buffer, and then treated like a successor. So duplicates
 * are dropped, and properties are evaluated, by the same code as in any search.
 *
 * Threads: the workers only read an `inbox`, apart from `next_batch`. They increment that atomically, so each
 * batch goes to exactly one of them.
 */
#include "cluster/partition.h"

/* The outboxes that other partitions have filled for this one. */
typedef struct inbox {
	const u64 *const *batches; /* each is a sequence of encoded states */
	const u64 *lengths;        /* in words */
	u32 batch_count;
	u32 next_batch;
} inbox;

/* Add the new states of a worker's buffer to the visited set and the next level, and empty the buffer. */
static void store_received(worker *w)
{
	begin_successor_keys(w);
	store_successors(w);
}

/* Append a state to a worker's buffer, and store the buffer if it has enough states. */
static inline void receive_state(worker *w, const u64 *state)
{
	u32 words = w->search->model->words;
	copy(w->ctx.out, state, words);
	w->ctx.out += words;

	u64 buffered_words = (u64)(w->ctx.out - w->successors);
	if (buffered_words >= w->search->batch_words)
		store_received(w);
}

/* ---- States from other partitions */

/* Receive each of the encoded states in `length` words, unless memory runs out. */
static void receive_batch(worker *w, const u64 *encoded, u64 length)
{
	const model *m = w->search->model;
	const u64 *end = encoded + length;
	while (encoded < end && !LOAD(&w->search->is_out_of_memory)) {
		if (m->boxes) {
			read_record(w, encoded);
			receive_state(w, w->state);
			encoded += encoded[0]; /* the length of the record */
		} else {
			receive_state(w, encoded);
			encoded += m->words;
		}
	}
}

/* Claim batches and store their states, until none is left. */
NOINLINE static void absorb_batches(worker *w, inbox *incoming)
{
	for (;;) {
		u32 claimed = ADD(&incoming->next_batch, 1);
		if (claimed >= incoming->batch_count)
			break;
		receive_batch(w, incoming->batches[claimed], incoming->lengths[claimed]);
	}
	store_received(w);
}

/* Do a worker's part of `dsmc_part_absorb`. If it runs out of memory or is cancelled, it sets a flag of the
 * search, and jumps back here. */
static void run_absorbing_task(worker *w, void *incoming)
{
	reset_buffers(w);
	if (!SET_JUMP(&w->abort_point))
		absorb_batches(w, incoming);
}

/* Add the new states among `count` batches from other partitions to the next level. `lengths` has the words
 * of each. Return NO_MEMORY, PAUSED if the search has been asked to stop, or else FINISHED. */
int dsmc_part_absorb(search *s, const u64 *const *batches, const u64 *lengths, u32 count)
{
	inbox incoming = {.batches = batches, .lengths = lengths, .batch_count = count, .next_batch = 0};
	u64 total_words = 0;
	for (u32 i = 0; i < count; i++)
		total_words += lengths[i];

	s->has_parents = 0; /* these states have no parent here, whose tree nodes their keys could reuse */
	int is_worth_threads = total_words >= MIN_PARALLEL_STATES;
	run_workers(s, run_absorbing_task, &incoming, is_worth_threads);
	return get_round_status(s);
}

/* ---- Saved levels, from which a new partition replaces a lost one */

/* Add a node for each of `count` saved pairs. Levels are restored in order, so the nodes get their old
 * numbers, and saved keys stay valid. Return false if memory runs out. */
static int append_saved_nodes(search *s, const u64 *pairs, u64 count)
{
	if (!commit_pairs(s, s->node_count + count))
		return 0;
	for (u64 i = 0; i < count; i++) {
		u64 node = ++s->node_count;
		if (node >= s->pair_capacity || !table_add(&s->nodes, pairs[i], (u32)node))
			return 0;
		s->pairs[node] = pairs[i];
	}
	return commit_pairs_for_table(s); /* the table may have grown, and its future nodes need memory */
}

/* Store the saved states in `length` words again. They are records if the search stores fingerprints, and
 * otherwise keys. */
NOINLINE static void receive_saved_states(worker *w, const u64 *saved, u64 length)
{
	const search *s = w->search;
	const u64 *end = saved + length;
	while (saved < end && !s->is_out_of_memory) {
		if (s->uses_fingerprints) {
			read_record(w, saved);
			saved += saved[0]; /* the length of the record */
		} else {
			load_state(w, *saved);
			saved++;
		}
		receive_state(w, w->state);
	}
	store_received(w);
}

/* Append and seal a saved level: `state_words` words of states, and the pairs of the `node_count` nodes that
 * it added. Return NO_MEMORY, or the result of sealing.
 *
 * Storing the states again also rebuilds the keys of their canonical forms, whose nodes are among the saved
 * ones. */
int dsmc_part_restore(search *s, const u64 *states, u64 state_words, const u64 *pairs, u64 node_count)
{
	if (!append_saved_nodes(s, pairs, node_count))
		return NO_MEMORY;

	worker *w = &s->workers[0];
	lend_state_storage(s); /* the worker writes its new states straight to the end of `s->states` */
	if (SET_JUMP(&w->abort_point))
		return NO_MEMORY;
	receive_saved_states(w, states, state_words);
	gather_counts(s);
	return s->is_out_of_memory ? NO_MEMORY : dsmc_part_seal(s);
}
