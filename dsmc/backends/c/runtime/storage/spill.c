/* Moves stored states to a file, to give their memory back.
 *
 * Expanded states are read again only for traces and liveness graphs, so the levels before the frontier are
 * spilled. An exact search stores one word for each state, but one with fingerprints stores all of it. So that
 * also spills the frontier and the unfinished level, which is in the workers' `new_states`.
 *
 * Reading a spilled state brings its page back into memory, so scans *release* each block of
 * SPILL_BLOCK_WORDS words behind them. EVICTS_IN_PLACE says whether this system can do that while other
 * threads read the block.
 *
 * Data: the file holds the first `search.spilled_words` words of `search.states`. It is mapped in their
 * place, so readers need not know about it.
 *
 * Correctness: the mapping is read-only, and covers only whole pages of words that never change again. It is
 * made while no worker runs, after the words are written. If either step fails, they stay in memory.
 */
#include "search/search.h"

/* Write `words[begin]` up to `words[end]` at the same offset of a file. Return false if that fails. */
static int write_words(i64 file, const u64 *words, u64 begin, u64 end)
{
	u64 offset = begin * sizeof(u64);
	u64 end_offset = end * sizeof(u64);
	while (offset < end_offset) {
		u64 written = write_file(file, (const char *)words + offset, end_offset - offset, offset);
		if (!written)
			return 0;
		offset += written;
	}
	return 1;
}

/* Return how many words of states may be in the file, including those that already are. */
u64 count_spillable(const search *s)
{
	if (!s->uses_fingerprints)
		return s->level_starts.count ? get_frontier_start(s) : 0;

	u64 words = s->states.count;
	for (u32 i = 0; i < s->worker_count; i++)
		words += s->workers[i].new_states.count;
	return words;
}

/* Move the spillable states to a file, which must be the same in every call. Return false if that fails. */
int dsmc_spill(search *s, i64 file)
{
	/* Gather the unfinished level in the first worker's list, so that all spillable words are consecutive. */
	if (s->uses_fingerprints && !pool_new_states(s))
		return 0;
	u64 end = count_spillable(s) / SPILL_PAGE_WORDS * SPILL_PAGE_WORDS; /* whole pages only */
	if (end <= s->spilled_words)
		return 1;

	/* The first worker's new states lie just after the stored ones, and must survive too. */
	u64 new_words = s->workers[0].new_states.count;
	u64 used_words = s->states.count + new_words;
	if (!write_words(file, s->states.items, s->spilled_words, end))
		return 0;
	if (!map_file(&s->state_addresses, file, end * sizeof(u64), used_words * sizeof(u64)))
		return 0;
	s->spilled_words = end;

	/* On Windows the mapping moves the array, so point both lists at their words again. */
	s->states.items = s->state_addresses.at;
	s->states.capacity = used_words;
	lend_state_storage(s);
	s->workers[0].new_states.count = new_words;
	return 1;
}

/* Give back the memory of a block of `s->states` if all of it is in the file. The system loads the same
 * bytes again on demand. */
void release_block(const search *s, u64 block)
{
	if (!EVICTS_IN_PLACE && s->task_threads > 1)
		return; /* another worker may be reading it, so it is left to `release_postponed_blocks` */

	u64 block_bytes = SPILL_BLOCK_WORDS * sizeof(u64);
	int is_spilled = (block + 1) * SPILL_BLOCK_WORDS <= s->spilled_words;
	if (is_spilled)
		evict_pages(&s->state_addresses, block * block_bytes, block_bytes);
}

/* Once the threads of a task have been joined, give back the memory that `release_block` had to keep. */
void release_postponed_blocks(const search *s)
{
	if (!EVICTS_IN_PLACE && s->spilled_words)
		evict_pages(&s->state_addresses, 0, s->spilled_words * sizeof(u64));
}
