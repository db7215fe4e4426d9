/* Opens a partition, and expands and seals its levels, for `binding/partition.py`.
 *
 * Correctness: a round that is paused or lacks memory never reports FINISHED, so its level is not sealed.
 * A trial expansion may get wrong answers from observers, so it leaves no state, decision or answer behind.
 */
#include "cluster/partition.h"

/* ---- Opening and closing */

/* Free a partition with its outboxes, but not its search. */
void dsmc_part_close(partition *local)
{
	for (u32 thread = 0; thread < local->sender_count; thread++) {
		list *outboxes = local->senders[thread].outboxes;
		for (u32 owner = 0; owner < local->owner_count; owner++)
			list_free(&outboxes[owner]);
		deallocate(outboxes);
	}
	deallocate(local->senders);
	list_free(&local->encoded);
	deallocate(local);
}

/* Give each thread an empty outbox for each owner. Return false if memory runs out. */
static int open_senders(partition *local, u32 threads)
{
	local->senders = allocate_zeroed(threads, sizeof(sender));
	if (!local->senders)
		return 0;

	u64 padded_bytes = local->owner_count * sizeof(list) + FALSE_SHARING_BYTES;
	while (local->sender_count < threads) {
		list *outboxes = allocate_zeroed(1, padded_bytes);
		if (!outboxes)
			return 0;
		local->senders[local->sender_count++].outboxes = outboxes;
	}
	return 1;
}

/* Return partition `index` of `owner_count`, for a search with at most `threads` workers.
 * Return NULL if memory runs out. */
partition *dsmc_part_open(u32 index, u32 owner_count, u32 threads, u64 round_words)
{
	partition *local = allocate_zeroed(1, sizeof *local);
	if (!local)
		return NULL;
	local->index = index;
	local->owner_count = owner_count;
	local->round_words = round_words;
	if (!open_senders(local, threads)) {
		dsmc_part_close(local);
		return NULL;
	}
	return local;
}

/* ---- Rounds and levels */

/* Return why the workers have stopped: for lack of memory, at a pause, or because no work is left. */
int get_round_status(const search *s)
{
	if (s->is_out_of_memory)
		return NO_MEMORY;
	if (s->is_pausing || s->is_abandoned)
		return PAUSED;
	return FINISHED;
}

/* Store the initial states that a partition owns. Each partition generates all of them, so the caller need
 * not deliver the outboxes. */
int dsmc_part_begin(search *s, partition *local)
{
	begin_routing(s, local);
	int event = dsmc_begin(s);
	end_routing(s, local);
	return event;
}

/* Run a round: expand the frontier until all of it is done, the outboxes are full or the time is over.
 * The caller must deliver the outboxes before the next round, which empties them. */
int dsmc_part_expand(search *s, partition *local, double seconds)
{
	begin_time_slice(s, seconds);
	s->has_parents = 1; /* the key of a successor may reuse the tree nodes of its parent */

	begin_routing(s, local);
	expand_level(s);
	end_routing(s, local);
	return get_round_status(s);
}

/* Point `words` to the states that a thread has found for an owner in this round, and return their length. */
u64 dsmc_part_outbox(const partition *local, u32 thread, u32 owner, const u64 **words)
{
	const list *outbox = &local->senders[thread].outboxes[owner];
	*words = outbox->items;
	return outbox->count;
}

/* End a level, and make the new states the frontier. All states for this partition must be absorbed. */
int dsmc_part_seal(search *s)
{
	s->overloaded.count = 0; /* Python has read those of the previous level */
	return finish_level(s);
}

/* Stop evaluating a property that some partition has decided. No worker may be running. */
void dsmc_part_ignore(search *s, u32 property)
{
	BITSET_REMOVE(s->wanted, property);
}

/* ---- Expansions that store nothing. They may run only between a seal and the next round. */

/* Fill a worker's buffer with the successors of a stored state, without routing or storing any. */
void regenerate_successors(worker *w, u64 handle)
{
	reset_buffers(w);
	load_state(w, handle);
	w->may_store_early = 0;
	w->ctx.moved = 0;
	w->ctx.failed = 0;
	w->search->model->expand(&w->ctx, w->state);
	w->outside.count = 0; /* forget the successors that `explore while` excludes */
}

/* Forget the results of `regenerate_successors`, including the properties that their steps have decided. */
void discard_regenerated(worker *w)
{
	clear(w->hits[HIT_STEP], BITSET_WORDS(w->search->model->properties));
	reset_buffers(w);
}

/* Run the code of a state's expansion that may query observers. */
static void try_state(worker *w, u64 handle)
{
	const model *m = w->search->model;
	ctx *c = &w->ctx;
	regenerate_successors(w, handle);

	if (m->canonical) { /* it renames the states of observers too */
		for (const u64 *successor = w->successors; successor < c->out; successor += m->words)
			m->canonical(c, successor, w->form);
	}
	int is_quiescent = !c->failed && !(c->moved & MOVED_BY_WORK);
	if (m->ends && is_quiescent)
		m->rest(c, w->state);
}

/* Try up to `count` stored states from a position, and advance that. */
NOINLINE static void try_states(worker *w, u64 *position, u64 count)
{
	const search *s = w->search;
	for (u64 i = 0; i < count && *position < s->states.count; i++) {
		try_state(w, get_handle(s, *position));
		*position = next_position(s, *position);
	}
}

/* Expand `count` frontier states on trial, so that Python can collect their observer queries and fetch the
 * answers together. `position` is 0 for the start of the frontier, and is advanced. */
int dsmc_part_try(search *s, partition *local, u64 *position, u64 count)
{
	worker *w = &s->workers[0];
	if (*position == 0)
		*position = get_frontier_start(s);

	/* Python answers with placeholders, which must not enter the real cache. */
	memory *real_answers = w->ctx.memory;
	memset(&local->trial_answers, 0, sizeof local->trial_answers);
	w->ctx.memory = &local->trial_answers;

	if (!SET_JUMP(&w->abort_point))
		try_states(w, position, count);

	w->ctx.memory = real_answers;
	forget_answers(&local->trial_answers);
	discard_regenerated(w);
	return get_round_status(s);
}
