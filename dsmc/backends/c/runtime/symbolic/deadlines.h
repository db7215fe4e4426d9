/* Keeps timers, clocks and timestamps together in one zone (`zones.h`), by moving its independent parts.
 *
 * A *zone* bounds the distances between unknown integers, its *nodes*: `BOUND(z, i, j)` is the largest value of
 * `i - j`. Node 0 is zero. A *term* is the value of a variable, as a difference `plus - minus + offset`, whose
 * two nodes are its *ends*. Sets of nodes or terms are bit masks, and `count` is the length of `terms`.
 *
 * A delay lowers timers, raises clocks and leaves timestamps alone, so their values form no zone. But the
 * instants behind them do. A timer is its deadline minus the present, a clock is the present minus its start,
 * and a delay moves only the present. So each term is an edge between two nodes, and only the distances
 * between nodes matter. Nothing here knows which term is a timer: the edges arise from the arithmetic.
 *
 * Example: the sum of a clock `a - 0` and a delay `b - 0` is no difference. But if nothing relates `b` to `a`,
 * it can be measured from `a` instead of 0. The delay is then `b - a`, and the sum is `b - 0`.
 *
 * A *part* is a set of nodes that is related to all others only through one node, the *cut*. Any point of the
 * part then combines with any point of the others. So moving it as a whole changes neither the values of a term
 * nor their combinations.
 */

/* A set of nodes or of terms has one bit for each. */
#define BIT(number) (1u << (number))
/* The set of the numbers below `count`, which is from 1 to 32. */
#define BITS_BELOW(count) (~0u >> (32 - (count)))

/* Return the set of the two nodes of a difference. */
static inline u32 get_ends(difference d)
{
	return BIT(d.plus) | BIT(d.minus);
}

/* Return the set of the `candidates` that are connected to the nodes `seeds`, other than through the node `cut`.
 * Two nodes are connected if they are the ends of a term, or have a bound that the cut does not explain. */
static u32 find_part(const zone *z, const difference *terms, u32 count, u32 cut, u32 seeds, u32 candidates)
{
	candidates &= ~BIT(cut);
	/* A breadth-first search, which ends when it finds no new node or has them all. */
	u32 part = seeds & candidates;
	u32 expanded = 0;
	while (part != expanded && part != candidates) {
		u32 frontier = part & ~expanded;
		expanded = part;

		for (u32 i = 0; i < z->nodes; i++) {
			if (!(frontier & BIT(i)))
				continue;
			for (u32 j = 0; j < z->nodes; j++)
				if ((candidates & ~part & BIT(j)) && !are_independent(z, cut, i, j))
					part |= BIT(j);
		}
		for (u32 i = 0; i < count; i++) {
			u32 ends = get_ends(terms[i]);
			if (ends & part)
				part |= ends & candidates;
		}
	}
	return part;
}

/* Return the set of nodes that must move along with the term `moved`, with node 0 as the cut.
 * Return 0 if that would move the term `fixed` too. */
static u32 find_movable(const zone *z, const difference *terms, u32 count, difference moved, difference fixed)
{
	u32 part = find_part(z, terms, count, 0, get_ends(moved), BITS_BELOW(z->nodes));
	return part & get_ends(fixed) ? 0 : part;
}

/* Return the number that a node of a part has after `move_part` has put the part's node `from` onto `to`.
 * Those two merge, which frees the number `from`. The copy of node 0 that has moved with the part takes it. */
static inline u32 renumber_moved_node(u32 node, u32 from, u32 to)
{
	if (node == from)
		return to;
	return node == 0 ? from : node;
}

/* Shift a part from `find_movable`, so that its node `from` coincides with the node `to` outside it, and update
 * the terms. Return false, and change nothing, if a node would become too large.
 *
 * The part takes a copy of node 0 along, so that no term changes its values. Since `from` merges with `to`, its
 * number is free for that copy. If `from` is 0, the copy itself merges with `to`.
 */
static int move_part(zone *z, difference *terms, u32 count, u32 part, u32 from, u32 to)
{
	/* How far each node can be above and below `from`, by its new number. */
	i64 above[MOST_NODES];
	i64 below[MOST_NODES];
	for (u32 i = 1; i < z->nodes; i++) {
		if (!(part & BIT(i)))
			continue;
		u32 old = i == from ? 0 : i; /* the number `from` goes to the copy of node 0 */
		above[i] = BOUND(z, old, from);
		below[i] = BOUND(z, from, old);
		if (!fits_zone(above[i] + BOUND(z, to, 0)) || !fits_zone(below[i] + BOUND(z, 0, to)))
			return 0;
	}

	for (u32 i = 1; i < z->nodes; i++) {
		if (!(part & BIT(i)))
			continue;
		/* The bounds to node 0 become those to its copy. */
		if (i != from) {
			BOUND(z, i, from) = BOUND(z, i, 0);
			BOUND(z, from, i) = BOUND(z, 0, i);
		}
		/* Each bound to a node outside the part now goes through `to`. */
		for (u32 j = 0; j < z->nodes; j++)
			if (!(part & BIT(j))) {
				BOUND(z, i, j) = above[i] + BOUND(z, to, j);
				BOUND(z, j, i) = BOUND(z, j, to) + below[i];
			}
	}

	for (difference *term = terms; term < terms + count; term++)
		if (get_ends(*term) & part) {
			term->plus = renumber_moved_node(term->plus, from, to);
			term->minus = renumber_moved_node(term->minus, from, to);
		}
	return 1;
}

/* Divide at most 32 terms into *blocks* that take their values independently of each other.
 * `blocks[i]` gets the set of the terms in the block of term `i`. */
static void find_blocks(const zone *z, const difference *terms, u32 count, u32 *blocks)
{
	/* At first each constant is alone, and all other terms share a block. */
	u32 used_nodes = 0;
	u32 varying_terms = 0;
	for (u32 i = 0; i < count; i++)
		if (!is_constant(terms[i])) {
			used_nodes |= get_ends(terms[i]);
			varying_terms |= BIT(i);
		}
	for (u32 i = 0; i < count; i++)
		blocks[i] = varying_terms & BIT(i) ? varying_terms : BIT(i);

	/* Two terms stay together only if no cut puts them into different parts. */
	for (u32 cut = 0; cut < z->nodes; cut++) {
		u32 remaining = used_nodes & ~BIT(cut);
		while (remaining) {
			u32 lowest_bit = remaining & -remaining;
			u32 part = find_part(z, terms, count, cut, lowest_bit, remaining);
			remaining &= ~part;

			/* A term in this part keeps only those members of its block that are in the part too. */
			u32 terms_in_part = 0;
			for (u32 i = 0; i < count; i++)
				terms_in_part |= get_ends(terms[i]) & part ? BIT(i) : 0;
			for (u32 i = 0; i < count; i++)
				blocks[i] &= terms_in_part & BIT(i) ? terms_in_part : ~0u;
		}
	}
}
