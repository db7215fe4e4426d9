/* Opens a partition, and expands and seals its levels, for `binding/partition.py`.
 *
 * Terms:
 *
 *   partition  the part of a distributed search that stores the states of one *owner*, which their hash
 *              selects
 *   round      a partition expands some of its frontier, and *routes* the successors: those of other owners
 *              go to *outboxes*, which Python delivers, and which the owners *absorb*
 *   sender     the outboxes of one thread
 *   seal       to end a level, after its last round
 *   observer   Python code that follows the history of a run, and that generated code queries
 *   trial      an expansion whose only purpose is to learn those queries in advance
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

	/* The padding keeps the outboxes of different threads in different cache lines. */
	u64 padded_bytes = local->owner_count * sizeof(list) + FALSE_SHARING_BYTES;
	while (local->sender_count < threads) {
		list *outboxes = allocate_zeroed(1, padded_bytes);
		if (!outboxes)
			return 0;
		local->senders[local->sender_count++].outboxes = outboxes;
	}
	return 1;
}

/* Return partition `index` of `owner_count`, for a search with at most `threads` workers. Return NULL if
 * memory runs out. A round will end once some worker has `round_words` words to send. */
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
 * not deliver the outboxes. Return the event of `dsmc_begin`, which is PAUSED if there is nothing to
 * report. */
int dsmc_part_begin(search *s, partition *local)
{
	begin_routing(s, local);
	int event = dsmc_begin(s);
	end_routing(s, local);
	return event;
}

/* Run a round: expand the frontier until all of it is done, the outboxes are full or the time is over. The
 * caller must deliver the outboxes before the next round, which empties them. Return FINISHED if the frontier
 * is done, and otherwise PAUSED or NO_MEMORY. */
int dsmc_part_expand(search *s, partition *local, double seconds)
{
	begin_time_slice(s, seconds);
	s->has_parents = 1; /* compressing a successor may reuse the unchanged parts of its parent */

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

/* End a level, and make the new states the frontier. All states for this partition must be absorbed. Return
 * the event of `finish_level`, which is PAUSED if there is nothing to report. */
int dsmc_part_seal(search *s)
{
	s->overloaded.count = 0; /* Python has read the previous level's states with too many messages */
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
	w->may_store_early = 0; /* a full buffer must grow, instead of being stored */
	w->ctx.moved = 0;       /* `expand` notes here which kinds of action change the state, */
	w->ctx.failed = 0;      /* and here whether a step has a range error */
	w->search->model->expand(&w->ctx, w->state);
	w->outside.count = 0; /* forget the successors that `explore while` excludes */
}

/* Forget the results of `regenerate_successors`, including the properties that their steps have decided. */
void discard_regenerated(worker *w)
{
	clear(w->hits[HIT_STEP], BITSET_WORDS(w->search->model->properties));
	reset_buffers(w);
}

/* Run the parts of a stored state's expansion that may query observers: its steps, the canonical forms of its
 * successors, and the properties of quiescent states. */
static void expand_on_trial(worker *w, u64 handle)
{
	const model *m = w->search->model;
	ctx *c = &w->ctx;
	regenerate_successors(w, handle);

	if (m->canonical) { /* it renames the states of observers too */
		for (const u64 *successor = w->successors; successor < c->out; successor += m->words)
			m->canonical(c, successor, w->form);
	}
	int is_quiescent = !c->failed && !(c->moved & MOVED_BY_WORK); /* no range error, and no work to do */
	if (m->ends && is_quiescent)
		m->rest(c, w->state); /* checks those properties; `ends` is 0 only if there are none */
}

/* Expand up to `count` stored states on trial, from `*position` in `s->states`, and move that past them. */
NOINLINE static void expand_states_on_trial(worker *w, u64 *position, u64 count)
{
	const search *s = w->search;
	for (u64 i = 0; i < count && *position < s->states.count; i++) {
		expand_on_trial(w, get_handle(s, *position));
		*position = next_position(s, *position);
	}
}

/* Expand `count` frontier states on trial, so that Python can collect their observer queries and fetch the
 * answers together. `position` is 0 for the start of the frontier, and is advanced. Return the status, as for
 * a round. */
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
		expand_states_on_trial(w, position, count);

	w->ctx.memory = real_answers;
	forget_answers(&local->trial_answers);
	discard_regenerated(w);
	return get_round_status(s);
}
