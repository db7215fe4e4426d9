/* Canonical forms for small symmetry groups: the renaming under which a state is lexicographically least.
 *
 * The state is compared part by part, and most states are decided by their first parts. A part is a few
 * variables in one word. It has few values, so each worker caches which renamings make a value least. Unlike
 * the order of signatures, this one seldom changes in a step, so most successors are not renamed at all.
 *
 * Renamings that tie on all parts are compared on whole states, unless the rest of the state is *blank*: no
 * renaming changes it, as when all channels are empty. With many ties, `model/canonical.h` is faster than that. The
 * number of ties and blankness are the same throughout an orbit, so all of its states are treated alike.
 *
 * Generated code precedes this with the ALL `renamings`, the identity first; with EACH_PART, which gives the
 * number and value of each part; with a function `rename_part_N` for each; and with IS_REST_BLANK and COPY_STATE.
 */
#define MOST_TIES 2 /* renamings that are compared on whole states */

typedef u64 (*renamer)(u64 value, const u16 *to);

/* The `candidates` under which a value is least. Sets of renamings are bit sets. */
static u64 find_least_renamings(renamer rename_part, u64 value, u64 candidates)
{
	u64 least = ~0ull;
	u64 found = 0;
	for (u64 left = candidates; left; left &= left - 1) {
		u64 renamed = rename_part(value, renamings[lowest(left)]);
		if (renamed < least)
			least = renamed, found = 0;
		found |= (u64)(renamed == least) << lowest(left);
	}
	return found;
}

#define SLOT_OF(question, candidates) \
	(((question) * 0x9E3779B97F4A7C15ull + (candidates) * 0xD6E8FEB86659FD93ull) >> (64 - RANKING_BITS))

/* Keep those of the renamings `left` under which a part is least. It is a macro, since TinyCC inlines nothing. */
#define NARROW(part, value) \
	question = (u64)(part) << 32 | (value); \
	cached = c->rankings + SLOT_OF(question, left); \
	if (cached->question != question || cached->candidates != left) { \
		cached->question = question; \
		cached->candidates = left; \
		cached->least = find_least_renamings(rename_part_##part, (u32)question, left); \
	} \
	left = cached->least; \
	if (!(left & (left - 1))) \
		return left;

/* The renamings that tie on all parts. */
static u64 find_candidates(ctx *c, const u64 *s)
{
	u64 left = ~0ull >> (64 - ALL), question;
	ranking *cached;
	EACH_PART(NARROW)
	return left;
}

/* Replace `out` by any lesser renaming of a state among the `others`. Returns how many give the result. */
static u32 break_ties(ctx *c, const u64 *s, u64 *out, u64 others)
{
	u64 other[STATE_WORDS];
	u32 hits = 1;
	for (; others; others &= others - 1) {
		rename_all(c, s, other, renamings[lowest(others)]);
		int order = state_compare(other, out);
		hits = order < 0 ? 1 : hits + !order;
		if (order < 0)
			copy(out, other, STATE_WORDS);
	}
	return hits;
}

/* The canonical form of a state, and the size of its orbit. */
static u64 ranked_canonical(ctx *c, const u64 *s, u64 *out)
{
	u64 tied = find_candidates(c, s), others = tied & (tied - 1);
	int must_compare = others && !IS_REST_BLANK(s);
	if (!tied || (must_compare && ones(tied) > MOST_TIES))
		return canonical(c, s, out);

	if (tied & 1) /* the boxes stay those of the parent, whose nodes are known */
		COPY_STATE(out, s);
	else
		rename_all(c, s, out, renamings[lowest(tied)]);
	if (!others)
		return ALL;
	return (u32)ALL / (must_compare ? break_ties(c, s, out, others) : (u32)ones(tied));
}

#define canonical ranked_canonical
