/* Canonical forms for small symmetry groups: the renaming under which a state is lexicographically least.
 *
 * A *renaming* permutes the values of the symmetric types. A state's *orbit* is the set of its renamed copies.
 * Its size is ALL, divided by the number of renamings that give any one copy.
 *
 * The state is compared part by part, and most states are decided by their first parts. A *part* is a few
 * variables in 32 bits. It has few values, so each worker caches which renamings make a value least. Unlike
 * the order of signatures, this one seldom changes in a step, so most successors are not renamed at all.
 *
 * Renamings that tie on all parts are compared on whole states, unless the rest of the state is *blank*: no
 * renaming changes it, as when all channels are empty. With many ties, `canonical.h` is faster than that. The
 * number of ties and blankness are the same throughout an orbit, so all of its states are treated alike.
 *
 * A set of renamings is one word, with a bit for each. `codegen/ranking.py` defines these before this file:
 *
 *	renamings        the ALL renamings, at most 64, with the identity first
 *	EACH_PART(DO)    expands to DO(number, value) for each part of the state `s`
 *	rename_part_N    applies a renaming to a value of part N
 *	IS_REST_BLANK and COPY_STATE
 */
#define MOST_TIES 2      /* renamings that are compared on whole states */
#define IDENTITY_BIT 1ull /* the identity, in a set of renamings */

/* A bit set without its lowest member. */
#define WITHOUT_LOWEST(set) ((set) & ((set) - 1))

typedef u64 (*renamer)(u64 value, const u16 *renaming);

/* Return the subset of the `candidates`, a bit set of renamings, that make the value of a part least. */
static u64 find_least_renamings(renamer rename_part, u64 value, u64 candidates)
{
	u64 least_value = ~0ull;
	u64 best = 0;
	for (u64 untried = candidates; untried; untried = WITHOUT_LOWEST(untried)) {
		int index = lowest(untried);
		u64 renamed = rename_part(value, renamings[index]);
		if (renamed < least_value) {
			least_value = renamed;
			best = 0;
		}
		best |= (u64)(renamed == least_value) << index;
	}
	return best;
}

/* The cache is direct-mapped, and an entry has its whole key. An empty entry has no candidates, so it matches
 * no lookup. */
#define RANKING_SLOT(question, candidates) \
	(((question) * 0x9E3779B97F4A7C15ull + (candidates) * 0xD6E8FEB86659FD93ull) >> (64 - RANKING_BITS))

/* One stage of `find_candidates`: keep the `remaining` renamings that make a part least, and return if only
 * one is left. It is a macro, since TinyCC inlines nothing. */
#define NARROW_BY_PART(part, value) \
	question = ((u64)(part) << 32) | (value); \
	cached = c->rankings + RANKING_SLOT(question, remaining); \
	if (cached->question != question || cached->candidates != remaining) { \
		cached->question = question; \
		cached->candidates = remaining; \
		cached->least = find_least_renamings(rename_part_##part, (u32)question, remaining); \
	} \
	remaining = cached->least; \
	if (!WITHOUT_LOWEST(remaining)) \
		return remaining;

/* Return the set of renamings that make the parts of the state `s` lexicographically least. It is not empty. */
static u64 find_candidates(ctx *c, const u64 *s)
{
	u64 remaining = ~0ull >> (64 - ALL); /* at first, all renamings */
	u64 question;                        /* the number of a part, and its value */
	ranking *cached;
	EACH_PART(NARROW_BY_PART)
	return remaining;
}

/* `least` is one renaming of a state. Try a bit set of `others` too, and keep the least result there.
 * Return how many of all these renamings give that result. */
static u32 break_ties(ctx *c, const u64 *state, u64 *least, u64 others)
{
	u64 candidate[STATE_WORDS];
	u32 times_found = 1;
	for (; others; others = WITHOUT_LOWEST(others)) {
		rename_all(c, state, candidate, renamings[lowest(others)]);
		int order = state_compare(candidate, least);
		if (order < 0) {
			copy(least, candidate, STATE_WORDS);
			times_found = 1;
		} else if (order == 0) {
			times_found++;
		}
	}
	return times_found;
}

/* Write the canonical form of a state, and return the size of its orbit. */
static u64 ranked_canonical(ctx *c, const u64 *state, u64 *form)
{
	u64 candidates = find_candidates(c, state);
	u64 others = WITHOUT_LOWEST(candidates); /* those that tie with the first */
	int must_compare = others && !IS_REST_BLANK(state);
	if (must_compare && ones(candidates) > MOST_TIES)
		return canonical(c, state, form); /* signatures are faster */

	if (candidates & IDENTITY_BIT)
		COPY_STATE(form, state); /* this keeps the parent's boxes, which are already compressed */
	else
		rename_all(c, state, form, renamings[lowest(candidates)]);
	if (!others)
		return ALL;

	u32 automorphisms = must_compare ? break_ties(c, state, form, others) : (u32)ones(candidates);
	return (u32)ALL / automorphisms;
}

/* The model, which follows this file, offers this function in place of that of `canonical.h`. */
#define canonical ranked_canonical
