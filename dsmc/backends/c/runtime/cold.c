/* States that have been expanded are read again only for a counterexample: they can wait in a file,
 * and give their memory back. The file is mapped where they were, so that nobody needs to know.
 *
 * Records are many times as large as keys, so those of the last two levels go there too.
 */
#include "search.h"
#ifndef __TINYC__
#include <unistd.h>
#endif
#define READ_FILE PROT_READ, MAP_PRIVATE | MAP_FIXED

static int write_words(int file, const u64 *from, u64 count, u64 place)
{
	const char *at = (const char *)from;
	u64 left = count * sizeof(u64), offset = place * sizeof(u64);
	while (left) {
		long done = pwrite(file, at, left, (long)offset);
		if (done <= 0)
			return 0;
		at += done;
		offset += (u64)done;
		left -= (u64)done;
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
int dsmc_cool(search *s, int file)
{
	if (s->hashed && !pool_records(s))
		return 0;
	u64 end = count_spillable(s) / PAGE * PAGE, count = end - s->cold;
	if (end <= s->cold)
		return 1;
	u64 *from = s->states.at + s->cold;
	if (!write_words(file, from, count, s->cold))
		return 0;
	if (mmap(from, count * sizeof(u64), READ_FILE, file, (long)(s->cold * sizeof(u64))) != from)
		return 0;
	madvise(s->states.at, s->cold * sizeof(u64), MADV_DONTNEED); /* what was read, but not in order */
	s->cold = end;
	return 1;
}

void release_block(const search *s, u64 block)
{
	if ((block + 1) * BLOCK <= s->cold)
		madvise(s->states.at + block * BLOCK, BLOCK * sizeof(u64), MADV_DONTNEED);
}
