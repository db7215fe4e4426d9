/* Canonical forms for small symmetry groups: the renaming under which a state is lexicographically least.
 *
 * The state is compared part by part, and most states are decided by their first parts. A part is a few
 * variables in one word. It has few values, so each worker caches which renamings make a value least. Unlike
 * the order of signatures, this one seldom changes in a step, so most successors are not renamed at all.
 *
 * The number of renamings that tie on all parts is the same throughout an orbit. So each orbit is always
 * decided here, or always left to `canonical.h`.
 *
 * Generated code precedes this with the ALL `renamings`, the identity first; with EACH_PART, which gives the
 * number and value of each part; and with a function `rename_part_N` for each.
 */
#define MOST_TIES 2 /* renamings that are compared on whole states */

typedef u64 (*renamer)(u64 value, const u16 *to);

/* The `candidates` under which a value is least. Sets of renamings are bit sets. */
static u32 find_least_renamings(renamer rename_part, u64 value, u32 candidates)
{
	u64 least = ~0ull;
	u32 found = 0;
	for (u64 left = candidates; left; left &= left - 1) {
		u64 renamed = rename_part(value, renamings[lowest(left)]);
		if (renamed < least)
			least = renamed, found = 0;
		found |= (u32)(renamed == least) << lowest(left);
	}
	return found;
}

static INLINED u32 narrow_renamings(ctx *c, u64 part, renamer rename_part, u64 value, u32 candidates)
{
	u64 question = (part << 24 | candidates) << 32 | value;
	ranking *cached = c->rankings + (question * 0x9E3779B97F4A7C15ull >> (64 - RANKING_BITS));
	if (cached->question != question) {
		cached->least = find_least_renamings(rename_part, value, candidates);
		cached->question = question;
	}
	return (u32)cached->least;
}

#define NARROW(part, value) \
	left = narrow_renamings(c, part, rename_part_##part, value, left); \
	if (!(left & (left - 1))) \
		return left;

/* The renamings that tie on all parts. */
static u32 find_candidates(ctx *c, const u64 *s)
{
	u32 left = (1u << ALL) - 1;
	EACH_PART(NARROW)
	return left;
}

static void rename_or_copy(ctx *c, const u64 *s, u64 *out, u32 renaming)
{
	if (renaming)
		rename_all(c, s, out, renamings[renaming]);
	else /* the boxes stay those of the parent, whose nodes are known */
		copy(out, s, STATE_WORDS);
}

/* The canonical form of a state, and the size of its orbit. */
static u64 ranked_canonical(ctx *c, const u64 *s, u64 *out)
{
	u64 left = find_candidates(c, s), other[STATE_WORDS];
	u32 hits = 1;
	if (!left || ones(left) > MOST_TIES)
		return canonical(c, s, out);
	rename_or_copy(c, s, out, (u32)lowest(left));
	while (left &= left - 1) {
		rename_all(c, s, other, renamings[lowest(left)]);
		int order = state_compare(other, out);
		hits = order < 0 ? 1 : hits + !order;
		if (order < 0)
			copy(out, other, STATE_WORDS);
	}
	return hits == 1 ? ALL : ALL / hits;
}

#define canonical ranked_canonical
