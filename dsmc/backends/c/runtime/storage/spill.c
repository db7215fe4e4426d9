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
	if (!s->hashed)
		return s->level_at.count ? s->level_at.at[s->level_at.count - 1] : 0;
	u64 count = s->states.count;
	for (u32 i = 0; i < s->threads; i++)
		count += s->workers[i].next.count;
	return count;
}

/* Give the first worker the records that the others have found: its list lies behind `states`. */
static int pool_records(search *s)
{
	worker *first = s->workers;
	for (worker *w = first + 1; w < first + s->threads; w++) {
		if (!list_reserve(&first->next, first->next.count + w->next.count))
			return 0;
		if (w->next.count)
			memcpy(first->next.at + first->next.count, w->next.at, w->next.count * sizeof(u64));
		first->next.count += w->next.count;
		first->kept += w->kept;
		w->next.count = w->kept = 0;
	}
	return 1;
}

/* Put what may go there into a file. False: that is not possible, and the states stay in memory. */
int dsmc_cool(search *s, i64 file)
{
	if (s->hashed && !pool_records(s))
		return 0;
	u64 end = count_spillable(s) / PAGE * PAGE;
	if (end <= s->cold)
		return 1;
	u64 found = s->workers->next.count, used = s->states.count + found;
	if (!write_words(file, s->states.at + s->cold, end - s->cold, s->cold)
	    || !map_file(&s->state_addresses, file, end * sizeof(u64), used * sizeof(u64)))
		return 0;
	s->states.at = s->state_addresses.at;
	s->states.room = used;
	lend_room(s);
	s->workers->next.count = found;
	s->cold = end;
	return 1;
}

void release_block(const search *s, u64 block)
{
	if ((block + 1) * BLOCK <= s->cold)
		evict_pages(&s->state_addresses, block * BLOCK * sizeof(u64), BLOCK * sizeof(u64));
}
