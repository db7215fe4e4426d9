/* Zones: bounds on the differences of unknowns, as a matrix (Dill, "Timing Assumptions and Verification of
 * Finite-State Concurrent Systems", 1989). Clocks, timers and most comparisons need no other constraints.
 *
 * A node stands for an unknown, and node 0 for the number zero. Every bound is the tightest possible. So a
 * difference takes each integer between its bounds, and leaving out a node projects its unknown out exactly.
 */

enum { MOST_NODES = 32 };
/* The values of nodes and the offsets of differences stay below this, so that no sum overflows. */
#define LARGEST (1ll << 59)

typedef struct zone {
	u32 nodes, stride;
	i64 *bounds;
} zone;

/* The largest value of node `i` minus node `j`. */
#define BOUND(z, i, j) ((z)->bounds[(i) * (z)->stride + (j)])

/* One node minus another, plus a number. */
typedef struct difference {
	u32 plus, minus;
	i64 offset;
} difference;

static inline int fits(i64 value)
{
	return -LARGEST < value && value < LARGEST;
}

static inline difference make_difference(u32 plus, u32 minus, i64 offset)
{
	difference made;
	made.plus = plus, made.minus = minus, made.offset = offset;
	return made;
}

static inline difference negate(difference d)
{
	return make_difference(d.minus, d.plus, -d.offset);
}

static inline i64 find_highest(const zone *z, difference d)
{
	return d.offset + BOUND(z, d.plus, d.minus);
}

static inline i64 find_lowest(const zone *z, difference d)
{
	return d.offset - BOUND(z, d.minus, d.plus);
}

/* Return a difference that has only one value as that number, and any other unchanged. */
static inline difference simplify(const zone *z, difference d)
{
	i64 highest = find_highest(z, d);
	return highest == find_lowest(z, d) ? make_difference(0, 0, highest) : d;
}

static inline int is_number(difference d)
{
	return !d.plus && !d.minus;
}

/* Return by how much the distance between two nodes can vary. */
static inline i64 measure_spread(const zone *z, u32 i, u32 j)
{
	return BOUND(z, i, j) + BOUND(z, j, i);
}

static inline int are_tied(const zone *z, u32 i, u32 j)
{
	return !measure_spread(z, i, j);
}

/* Pair the nodes of a sum anew, so that the second difference varies least. It has no offset. */
static void split_sum(const zone *z, difference *a, difference *b)
{
	u32 plus[2], minus[2], best = 0;
	plus[0] = b->plus, plus[1] = a->plus, minus[0] = b->minus, minus[1] = a->minus;
	i64 least = measure_spread(z, b->plus, b->minus);
	for (u32 pair = 3; pair && least; pair--) {
		i64 spread = measure_spread(z, plus[pair & 1], minus[pair >> 1]);
		if (spread < least)
			least = spread, best = pair;
	}
	*a = make_difference(plus[!(best & 1)], minus[!(best >> 1)], a->offset + b->offset);
	*b = make_difference(plus[best & 1], minus[best >> 1], 0);
}

/* Add two differences. Return false, and leave the `sum` alone, if it is not a difference. */
static inline int add_differences(const zone *z, difference a, difference b, difference *sum)
{
	if (!is_number(b))
		split_sum(z, &a, &b);
	a.offset += find_highest(z, b);
	if (!are_tied(z, b.plus, b.minus) || !fits(a.offset))
		return 0;
	*sum = simplify(z, a);
	return 1;
}

/* Keep the points at which a difference is at most zero. There must be one. */
static void restrict_zone(zone *z, difference d)
{
	if (find_highest(z, d) <= 0)
		return;
	for (u32 i = 0; i < z->nodes; i++) {
		i64 through = BOUND(z, i, d.plus) - d.offset;
		if (through >= BOUND(z, i, d.minus))
			continue;
		for (u32 j = 0; j < z->nodes; j++)
			if (through + BOUND(z, d.minus, j) < BOUND(z, i, j))
				BOUND(z, i, j) = through + BOUND(z, d.minus, j);
	}
}

/* Keep the other points, at which it is positive. */
static void restrict_to_positive(zone *z, difference d)
{
	restrict_zone(z, make_difference(d.minus, d.plus, 1 - d.offset));
}

static inline int can_place(const zone *z, u32 origin, i64 low, i64 high)
{
	return fits(high + BOUND(z, origin, 0)) && fits(low - BOUND(z, 0, origin));
}

/* Let a node exceed the node `origin` by any number of a range, and forget its other bounds. */
static void place_node(zone *z, u32 node, u32 origin, i64 low, i64 high)
{
	for (u32 other = 0; other < z->nodes; other++)
		if (other != node) {
			BOUND(z, node, other) = high + BOUND(z, origin, other);
			BOUND(z, other, node) = BOUND(z, other, origin) - low;
		}
	BOUND(z, node, node) = 0;
}

/* Return whether the bounds between two nodes follow from the distance of each to a third. */
static inline int are_independent(const zone *z, u32 third, u32 i, u32 j)
{
	return measure_spread(z, i, j) == measure_spread(z, i, third) + measure_spread(z, third, j);
}

/* ---- zones in boxes: the number of nodes, the matrix, and a link for each node but 0 (`symbolic/deadlines.h`) */

static inline zone view_zone(const u64 *words)
{
	zone z;
	z.nodes = z.stride = (u32)words[0], z.bounds = (i64 *)words + 1;
	return z;
}

/* Return the links of a zone in a box, by node. There is none at index 0. */
static inline u64 *get_links(const zone *z)
{
	return (u64 *)z->bounds + z->nodes * z->nodes - 1;
}

static box *allocate_zone(ctx *c, u32 nodes)
{
	box *made = box_new(c, nodes * nodes + nodes, 1);
	made->count = made->room;
	made->item[0] = nodes;
	clear(made->item + 1 + nodes * nodes, nodes - 1);
	return made;
}

/* Return the projection of a zone onto its first nodes. */
static box *pack_zone(ctx *c, const zone *z, u32 nodes)
{
	box *made = allocate_zone(c, nodes);
	for (u32 i = 0; i < nodes; i++)
		copy(made->item + 1 + i * nodes, (const u64 *)&BOUND(z, i, 0), nodes);
	return made;
}

/* Return the largest value of `a` minus `b`. One way to pair the added nodes with the subtracted ones gives it. */
static inline i64 bound_gap(const zone *z, difference a, difference b)
{
	i64 across = BOUND(z, a.plus, b.plus) + BOUND(z, b.minus, a.minus);
	i64 along = BOUND(z, a.plus, a.minus) + BOUND(z, b.minus, b.plus);
	return (across < along ? across : along) + a.offset - b.offset;
}

static inline i64 bound_hull(const zone *a, const zone *b, u32 i, u32 j)
{
	return BOUND(a, i, j) > BOUND(b, i, j) ? BOUND(a, i, j) : BOUND(b, i, j);
}

/* Return whether no integer lies between the values that two zones give any one difference. */
static int are_adjacent(const zone *a, const zone *b)
{
	for (u32 i = 0; i < a->nodes; i++)
		for (u32 j = 0; j < a->nodes; j++)
			if (BOUND(a, i, j) + BOUND(b, j, i) < -1)
				return 0;
	return 1;
}

/* Return whether the smallest zone around two others has a point that exceeds a bound of each (Bagnara, Hill
 * and Zaffanella, "Exact Join Detection for Convex Polyhedra and Other Numerical Abstractions", 2010). */
static int has_gap(const zone *a, const zone *b)
{
	for (u32 i = 0; i < a->nodes; i++)
		for (u32 j = 0; j < a->nodes; j++)
			for (u32 k = 0; k < a->nodes && BOUND(a, i, j) < BOUND(b, i, j); k++)
				for (u32 l = 0; l < a->nodes; l++)
					if (BOUND(b, k, l) < BOUND(a, k, l)
					    && BOUND(a, i, j) + BOUND(b, k, l) + 2 <= bound_hull(a, b, i, l) + bound_hull(a, b, k, j))
						return 1;
	return 0;
}

/* Return whether a zone has a point outside some others, which are in boxes and have the same nodes. */
static int has_point_outside(ctx *c, const zone *z, const u64 *others, u32 count)
{
	if (!count)
		return 1;
	CANCEL_POINT(c);
	zone other = view_zone(BOX(others[0])->item), inside = view_zone(pack_zone(c, z, other.nodes)->item);
	for (u32 i = 0; i < other.nodes; i++)
		for (u32 j = 0; j < other.nodes; j++) {
			difference excess = make_difference(i, j, -BOUND(&other, i, j));
			if (find_lowest(&inside, excess) > 0)
				return has_point_outside(c, &inside, others + 1, count - 1);
			if (find_highest(&inside, excess) <= 0)
				continue;
			zone outside = view_zone(pack_zone(c, &inside, inside.nodes)->item);
			restrict_to_positive(&outside, excess);
			if (has_point_outside(c, &outside, others + 1, count - 1))
				return 1;
			restrict_zone(&inside, excess);
		}
	return 0;
}
