/* Zones: bounds on the differences of unknowns, as a difference-bound matrix (Dill, "Timing Assumptions and
 * Verification of Finite-State Concurrent Systems", 1989). Clocks, timers and most comparisons need no more.
 *
 * A *node* stands for an unknown integer, and node 0 for zero. A *point* gives each node a value. For example,
 * `2 <= a <= 9` with `a` as node 1 has BOUND(z, 1, 0) = 9 and BOUND(z, 0, 1) = -2.
 *
 * `BOUND(z, i, j)` is the largest value of node `i` minus node `j`, so its smallest is `-BOUND(z, j, i)`. The
 * *spread* of two nodes is the largest minus the smallest. A *difference* is `plus - minus + offset`, for two
 * nodes and a constant. A *stored* zone is an array of words: its number of nodes, its matrix, and for each
 * node but 0 a *link*, which only says what term the node stands for (`term_trees.h`).
 *
 * Every function relies on these invariants, and keeps them:
 *
 * 1. A zone is not empty, and each bound is the tightest possible. So a difference takes every integer between
 *    its bounds, and leaving out a node projects its unknown out exactly.
 * 2. Each node stays within ZONE_LIMIT of zero. So a bound is below 2^60, and a sum of eight cannot overflow.
 *    An operation that would exceed the limit fails, and its caller asks Python instead.
 */

enum { MOST_NODES = 32 }; /* a set of nodes is a `u32` */
#define ZONE_LIMIT (1ll << 59)

/* A view of a matrix, which belongs to a path or to a box. */
typedef struct zone {
	u32 nodes;
	u32 stride; /* the distance between two rows */
	i64 *bounds;
} zone;

/* The largest value of node `i` minus node `j`. */
#define BOUND(z, i, j) ((z)->bounds[(i) * (z)->stride + (j)])

/* The value of node `plus`, minus that of node `minus`, plus a constant. */
typedef struct difference {
	u32 plus, minus;
	i64 offset;
} difference;

/* Return whether a number is small enough to be the value of a node, or an offset. */
static inline int fits_zone(i64 value)
{
	return -ZONE_LIMIT < value && value < ZONE_LIMIT;
}

/* ---- Differences */

/* Return the difference `plus - minus + offset`. TinyCC would call `memset` for an initialiser. */
static inline difference make_difference(u32 plus, u32 minus, i64 offset)
{
	difference result;
	result.plus = plus;
	result.minus = minus;
	result.offset = offset;
	return result;
}

#define MAKE_CONSTANT(value) make_difference(0, 0, value)

/* Return whether a difference mentions no unknown. Its value is then its offset. */
static inline int is_constant(difference d)
{
	return d.plus == 0 && d.minus == 0;
}

/* Return `-d`. */
static inline difference negate(difference d)
{
	return make_difference(d.minus, d.plus, -d.offset);
}

/* Return the largest value of a difference in a zone. */
static inline i64 find_highest(const zone *z, difference d)
{
	return d.offset + BOUND(z, d.plus, d.minus);
}

/* Return the smallest value of a difference in a zone. */
static inline i64 find_lowest(const zone *z, difference d)
{
	return d.offset - BOUND(z, d.minus, d.plus);
}

/* Return a difference that has only one value as that constant, and any other unchanged. */
static inline difference simplify(const zone *z, difference d)
{
	i64 highest = find_highest(z, d);
	return highest == find_lowest(z, d) ? MAKE_CONSTANT(highest) : d;
}

/* Return the largest value of `a - b`.
 *
 * That adds two nodes and subtracts two. Each of the two ways to pair them gives an upper bound, and in a tight
 * matrix the lesser of those is reached.
 */
static inline i64 bound_gap(const zone *z, difference a, difference b)
{
	i64 crosswise = BOUND(z, a.plus, b.plus) + BOUND(z, b.minus, a.minus);
	i64 separately = BOUND(z, a.plus, a.minus) + BOUND(z, b.minus, b.plus);
	return (crosswise < separately ? crosswise : separately) + a.offset - b.offset;
}

/* Return by how much the distance between two nodes can vary. */
static inline i64 measure_spread(const zone *z, u32 i, u32 j)
{
	return BOUND(z, i, j) + BOUND(z, j, i);
}

/* Return whether two nodes have the same distance at every point of a zone. */
static inline int have_fixed_distance(const zone *z, u32 i, u32 j)
{
	return measure_spread(z, i, j) == 0;
}

/* Return whether the bounds between two nodes follow from the distance of each to a third.
 * The route through `third` limits both bounds, so the spreads add up only if neither bound is any tighter. */
static inline int are_independent(const zone *z, u32 third, u32 i, u32 j)
{
	return measure_spread(z, i, j) == measure_spread(z, i, third) + measure_spread(z, third, j);
}

/* Regroup the four nodes of the sum `a + b`, so that `b` varies as little as possible and has no offset.
 * The sum stays the same. For example, `(x - y) + (y - z)` becomes `(x - z) + (y - y)`. */
static void regroup_sum(const zone *z, difference *a, difference *b)
{
	/* There are four groupings, since `a` and `b` may exchange either kind of node. */
	enum { SWAP_PLUS = 1, SWAP_MINUS = 2 };
	u32 best_swaps = 0;
	i64 least_spread = measure_spread(z, b->plus, b->minus);
	for (u32 swaps = SWAP_PLUS | SWAP_MINUS; swaps > 0 && least_spread > 0; swaps--) {
		u32 plus = swaps & SWAP_PLUS ? a->plus : b->plus;
		u32 minus = swaps & SWAP_MINUS ? a->minus : b->minus;
		i64 spread = measure_spread(z, plus, minus);
		if (spread < least_spread) {
			least_spread = spread;
			best_swaps = swaps;
		}
	}

	if (best_swaps & SWAP_PLUS) {
		u32 saved = a->plus;
		a->plus = b->plus;
		b->plus = saved;
	}
	if (best_swaps & SWAP_MINUS) {
		u32 saved = a->minus;
		a->minus = b->minus;
		b->minus = saved;
	}
	a->offset += b->offset;
	b->offset = 0;
}

/* Write `a + b` as one difference. That is possible if two of the four nodes cancel, up to a constant.
 * Otherwise, or if the offset gets too large, return false and leave `sum` unchanged. */
static inline int add_differences(const zone *z, difference a, difference b, difference *sum)
{
	if (!is_constant(b))
		regroup_sum(z, &a, &b); /* if two nodes cancel, this puts them into `b` */
	if (!have_fixed_distance(z, b.plus, b.minus))
		return 0;

	a.offset += find_highest(z, b); /* its only value */
	if (!fits_zone(a.offset))
		return 0;
	*sum = simplify(z, a);
	return 1;
}

/* ---- Changing a zone */

/* Add the constraint `d <= 0`, which some point must satisfy.
 *
 * Tight bounds are shortest paths, and the constraint is a new edge from `d.plus` to `d.minus`. So it is enough
 * to try the route through that edge for each pair of nodes.
 */
static void restrict_zone(zone *z, difference d)
{
	if (find_highest(z, d) <= 0)
		return;
	for (u32 i = 0; i < z->nodes; i++) {
		i64 via_edge = BOUND(z, i, d.plus) - d.offset; /* from `i` to `d.minus` */
		if (via_edge >= BOUND(z, i, d.minus))
			continue;
		for (u32 j = 0; j < z->nodes; j++)
			if (via_edge + BOUND(z, d.minus, j) < BOUND(z, i, j))
				BOUND(z, i, j) = via_edge + BOUND(z, d.minus, j);
	}
}

/* Add the constraint `d > 0`, which some point must satisfy. For integers it means `1 - d <= 0`. */
static void restrict_to_positive(zone *z, difference d)
{
	restrict_zone(z, make_difference(d.minus, d.plus, 1 - d.offset));
}

/* Return whether `add_node` with these arguments stays within the limits of a zone. */
static inline int can_add_node(const zone *z, u32 origin, i64 low, i64 high)
{
	return z->nodes < MOST_NODES && fits_zone(high + BOUND(z, origin, 0)) && fits_zone(low - BOUND(z, 0, origin));
}

/* Add a node whose only constraint is `low <= node - origin <= high` to the zone of a path, and return it. */
static u32 add_node(zone *z, u32 origin, i64 low, i64 high)
{
	u32 node = z->nodes++;
	for (u32 other = 0; other < node; other++) {
		BOUND(z, node, other) = high + BOUND(z, origin, other);
		BOUND(z, other, node) = BOUND(z, other, origin) - low;
	}
	BOUND(z, node, node) = 0;
	return node;
}

/* ---- Stored zones. `search/handles/oracle.py` reads and writes the same words. */

enum { ZONE_NODES, ZONE_MATRIX };

/* Return a view of the words of a stored zone. Nothing is copied. */
static inline zone view_zone(const u64 *words)
{
	zone z;
	z.nodes = z.stride = (u32)words[ZONE_NODES];
	z.bounds = (i64 *)words + ZONE_MATRIX;
	return z;
}

/* Return the links that follow the matrix of a stored zone, indexed by node. Node 0 has no link, so the result
 * points one word before the first, and index 0 must not be used. */
static inline u64 *get_links(const zone *z)
{
	return (u64 *)z->bounds + z->nodes * z->nodes - 1;
}

/* Allocate a stored zone whose links are all 0. The caller fills in the matrix. */
static box *allocate_zone(ctx *c, u32 nodes)
{
	u32 links_at = ZONE_MATRIX + nodes * nodes;
	u32 link_count = nodes - 1;
	box *store = box_new(c, links_at + link_count, 1);
	store->count = store->room;
	store->item[ZONE_NODES] = nodes;
	clear(store->item + links_at, link_count);
	return store;
}

/* Return a stored copy of a zone, projected onto its first `nodes` nodes. */
static box *pack_zone(ctx *c, const zone *z, u32 nodes)
{
	box *store = allocate_zone(c, nodes);
	for (u32 row = 0; row < nodes; row++)
		copy(store->item + ZONE_MATRIX + row * nodes, (const u64 *)&BOUND(z, row, 0), nodes);
	return store;
}

/* ---- Several zones with the same nodes */

/* Return one bound of the *hull* of two zones, which is the smallest zone that contains both. */
static inline i64 bound_hull(const zone *a, const zone *b, u32 i, u32 j)
{
	return BOUND(a, i, j) > BOUND(b, i, j) ? BOUND(a, i, j) : BOUND(b, i, j);
}

/* Return whether, for each difference of nodes, its ranges in two zones overlap or touch. */
static int are_adjacent(const zone *a, const zone *b)
{
	for (u32 i = 0; i < a->nodes; i++)
		for (u32 j = 0; j < a->nodes; j++) {
			i64 lowest_in_b = -BOUND(b, j, i);
			if (BOUND(a, i, j) + 1 < lowest_in_b)
				return 0;
		}
	return 1;
}

/* Return whether the hull of two zones has a point that is in neither (Bagnara, Hill and Zaffanella, "Exact
 * Join Detection for Convex Polyhedra and Other Numerical Abstractions", 2010).
 *
 * Such a point exceeds a bound of `a` on some `i - j`, and a bound of `b` on some `k - l`, each by at least 1.
 * The sum of the two is `(i - l) + (k - j)`, so the point exists if the hull lets that be large enough.
 */
static int hull_adds_points(const zone *a, const zone *b)
{
	for (u32 i = 0; i < a->nodes; i++)
		for (u32 j = 0; j < a->nodes; j++) {
			if (BOUND(a, i, j) >= BOUND(b, i, j))
				continue; /* the hull has this bound too */
			for (u32 k = 0; k < a->nodes; k++)
				for (u32 l = 0; l < a->nodes; l++) {
					if (BOUND(b, k, l) >= BOUND(a, k, l))
						continue;
					i64 needed = BOUND(a, i, j) + BOUND(b, k, l) + 2;
					if (needed <= bound_hull(a, b, i, l) + bound_hull(a, b, k, j))
						return 1;
				}
		}
	return 0;
}

/* Return whether a zone has a point that is in none of `count` others, which are pointers to stored zones.
 *
 * This subtracts the first of the others, one bound at a time. Each piece that a bound cuts off is outside that
 * zone, and is tested against the remaining ones.
 */
static int has_point_outside(ctx *c, const zone *z, const u64 *others, u32 count)
{
	if (count == 0)
		return 1;
	CANCEL_POINT(c);

	zone first = view_zone(BOX(others[0])->item);
	zone uncut = view_zone(pack_zone(c, z, first.nodes)->item); /* a copy, which shrinks */
	for (u32 i = 0; i < first.nodes; i++)
		for (u32 j = 0; j < first.nodes; j++) {
			difference excess = make_difference(i, j, -BOUND(&first, i, j)); /* positive outside it */
			if (find_lowest(&uncut, excess) > 0) /* the bound cuts off everything */
				return has_point_outside(c, &uncut, others + 1, count - 1);
			if (find_highest(&uncut, excess) <= 0) /* it cuts off nothing */
				continue;

			zone piece = view_zone(pack_zone(c, &uncut, uncut.nodes)->item);
			restrict_to_positive(&piece, excess);
			if (has_point_outside(c, &piece, others + 1, count - 1))
				return 1;
			restrict_zone(&uncut, excess);
		}
	return 0; /* what is left lies within the first zone */
}
