/* States that have been expanded are read again only for a counterexample: they can wait in a file,
 * and give their memory back. The file is mapped as the start of `states`, so that nobody needs to know.
 *
 * Records are many times as large as keys, so those of the last two levels go there too.
 */
#include "search/search.h"

static int write_words(i64 file, const u64 *from, u64 count, u64 place)
{
	const char *at = (const char *)from;
	u64 left = count * sizeof(u64), offset = place * sizeof(u64);
	while (left) {
		u64 done = write_file(file, at, left, offset);
		if (!done)
			return 0;
		at += done;
		offset += done;
		left -= done;
	}
	return 1;
}

u64 count_spillable(const search *s)
{
	if (!s->uses_fingerprints)
		return s->level_starts.count ? s->level_starts.items[s->level_starts.count - 1] : 0;
	u64 count = s->states.count;
	for (u32 i = 0; i < s->worker_count; i++)
		count += s->workers[i].new_states.count;
	return count;
}

/* Give the first worker the records that the others have found: its list lies behind `states`. */
static int pool_records(search *s)
{
	worker *first = s->workers;
	for (worker *w = first + 1; w < first + s->worker_count; w++) {
		if (!list_reserve(&first->new_states, first->new_states.count + w->new_states.count))
			return 0;
		if (w->new_states.count)
			memcpy(first->new_states.items + first->new_states.count, w->new_states.items, w->new_states.count * sizeof(u64));
		first->new_states.count += w->new_states.count;
		first->new_count += w->new_count;
		w->new_states.count = w->new_count = 0;
	}
	return 1;
}

/* Put what may go there into a file. False: that is not possible, and the states stay in memory. */
int dsmc_cool(search *s, i64 file)
{
	if (s->uses_fingerprints && !pool_records(s))
		return 0;
	u64 end = count_spillable(s) / SPILL_PAGE_WORDS * SPILL_PAGE_WORDS;
	if (end <= s->spilled_words)
		return 1;
	u64 found = s->workers->new_states.count, used = s->states.count + found;
	if (!write_words(file, s->states.items + s->spilled_words, end - s->spilled_words, s->spilled_words)
	    || !map_file(&s->state_addresses, file, end * sizeof(u64), used * sizeof(u64)))
		return 0;
	s->states.items = s->state_addresses.at;
	s->states.capacity = used;
	lend_state_storage(s);
	s->workers->new_states.count = found;
	s->spilled_words = end;
	return 1;
}

void release_block(const search *s, u64 block)
{
	if ((block + 1) * SPILL_BLOCK_WORDS <= s->spilled_words)
		evict_pages(&s->state_addresses, block * SPILL_BLOCK_WORDS * sizeof(u64), SPILL_BLOCK_WORDS * sizeof(u64));
}
