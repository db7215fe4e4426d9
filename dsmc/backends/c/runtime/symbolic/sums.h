/* Keeps the sum or the difference of two terms in the zone of a path (`paths.h`).
 *
 * A *difference* is `x - y + constant`, where `x` and `y` are *nodes*: the unknowns of the zone (`zones.h`).
 * It *begins* at `y`, and *ends* at `x`. In the sum `(x - y) + (z - x)`, the node `x` *cancels*.
 *
 * Two differences add up to one if a node cancels. If they are unrelated, one can be moved so that it does
 * (`deadlines.h`). Both are exact. Otherwise it depends on the precision of the search:
 *
 *	EXACT      asks Python.
 *	COARSE     *relaxes* the sum, which only adds values. So its proofs are valid.
 *	FEW_ZONES  *pins* one operand to its extremes, which only removes values. So its violations are real.
 *
 * A *path* is one way through a step, and a *handle* names one of its terms or a small number. Its first nodes
 * come from the state's *store*: node 0, and one for each stored term. Sets of nodes are bit masks.
 * HAS_DEADLINES says that the system has a delay step, so that nodes are likely instants on a time line.
 */

/* Generated: calls `add_slot` for the handles in the variables that only the initialisation writes. */
static int list_parameters(ctx *c, const u64 *before, u64 *state);

/* Return the set of the nodes that a path has from its store, including node 0. */
static inline u32 get_stored_nodes(const path *p)
{
	return BITS_BELOW(count_terms(p->store) + 1);
}

/* Return whether a difference has a node that this step has added, such as the length of a delay. */
static inline int has_new_node(const path *p, difference d)
{
	return (get_ends(d) & ~get_stored_nodes(p)) != 0;
}

/* Try to move one of two differences, so that the second begins where the first ends. That node then cancels
 * in their sum. A move rewrites the path's terms, so the caller must read them again. */
static void chain_differences(path *p, difference first, difference second)
{
	if (first.plus == second.minus)
		return;

	/* Prefer to move new nodes. Negating both differences exchanges their roles. */
	difference moved = second;
	difference fixed = first;
	if (has_new_node(p, first) && !has_new_node(p, second)) {
		moved = negate(first);
		fixed = negate(second);
	}

	u32 part = find_movable(&p->zone, p->differences, p->term_count, moved, fixed);
	if (!part)
		return; /* they depend on each other */
	int moves_stored_nodes = (part & get_stored_nodes(p)) != 0;
	if (moves_stored_nodes && !HAS_DEADLINES)
		return; /* only systems with deadlines move the nodes of a state */
	if (move_part(&p->zone, p->differences, p->term_count, part, moved.minus, fixed.plus)) {
		p->is_moved |= moves_stored_nodes;
		p->relaxed_count = 0; /* those records refer to the old nodes */
	}
}

/* Return whether a difference has the nodes of a *parameter*: a variable that only the initialisation writes. */
static int is_parameter(ctx *c, const path *p, difference d)
{
	workspace *w = WORKSPACE(c);
	w->slot_count = 0;
	list_parameters(c, p->state, (u64 *)p->state); /* fills `w->slots` */
	for (u32 i = 0; i < w->slot_count; i++)
		if (get_ends(get_difference(p, w->slots[i])) == get_ends(d))
			return 1;
	return 0;
}

/* Guess whether `a` should come before `b` on the time line, when they are chained for a sum.
 * Either order is exact, but a good one lets later sums stay in the zone too. */
static int comes_first(ctx *c, const path *p, difference a, difference b)
{
	/* A value that this step has chosen is likely a duration from now on. */
	if (has_new_node(p, a) != has_new_node(p, b))
		return has_new_node(p, b);
	/* The offset of a clock goes before its start, because it will be added again when the clock has advanced. */
	if (is_parameter(c, p, a) != is_parameter(c, p, b))
		return is_parameter(c, p, a);
	/* Otherwise the one that varies less is taken for the duration. */
	return measure_spread(&p->zone, a.plus, a.minus) >= measure_spread(&p->zone, b.plus, b.minus);
}

/* Add `narrow`, which has no offset, to `*sum`, as if it could be any number of its range. This
 * over-approximation takes a new node. Return false if the zone has no room for it.
 *
 * For example, if `narrow` ranges from 1 to 3, the sum `x - y` becomes `n - y`, with `1 <= n - x <= 3`.
 * `p->relaxed` records the node `n`, its origin `x`, and the nodes of `narrow`.
 */
static int relax_sum(path *p, difference *sum, difference narrow)
{
	/* Equal sums share a node, so that `if a + b > x { x := a + b }` still raises `x`. */
	for (u32 i = 0; i < p->relaxed_count; i++) {
		const relaxed_sum *known = &p->relaxed[i];
		if (known->origin == sum->plus && known->plus == narrow.plus && known->minus == narrow.minus) {
			sum->plus = known->node;
			return 1;
		}
		if (known->origin == sum->minus && known->plus == narrow.minus && known->minus == narrow.plus) {
			sum->minus = known->node; /* the known sum is subtracted here */
			return 1;
		}
	}

	zone *z = &p->zone;
	i64 low = find_lowest(z, narrow);
	i64 high = find_highest(z, narrow);
	if (!can_add_node(z, sum->plus, low, high))
		return 0;

	relaxed_sum *added = &p->relaxed[p->relaxed_count++];
	added->origin = sum->plus;
	added->plus = narrow.plus;
	added->minus = narrow.minus;
	added->node = add_node(z, added->origin, low, high);
	sum->plus = added->node;
	p->is_relaxed = 1;
	return 1;
}

/* Fork into one path on which a difference has its lowest value, and one on which it has its highest.
 * This under-approximation drops all values between them. */
static void pin_difference(ctx *c, path *p, difference d)
{
	int takes_highest = fork_path(c, 2);
	if (takes_highest)
		d = negate(d);
	/* Require `d - lowest <= 0`. The lowest value of `-d` is where `d` is highest. */
	d.offset -= find_lowest(&p->zone, d);
	restrict_zone(&p->zone, d);

	/* The dropped values may have steps too, so they must not be reported as quiescent or deadlocked. */
	WORKSPACE(c)->possible_rest = 0;
}

/* Write `a + b` as one difference, approximately if the search allows that. Return false if it needs Python. */
static int add_in_zone(ctx *c, path *p, difference a, difference b, difference *sum)
{
	if (add_differences(&p->zone, a, b, sum))
		return 1;
	if (c->settings->precision == EXACT)
		return 0;

	regroup_sum(&p->zone, &a, &b); /* `b` is approximated, so it should vary least */
	if (!fits_zone(a.offset))
		return 0;
	if (c->settings->precision == FEW_ZONES) {
		pin_difference(c, p, b);
		return add_differences(&p->zone, a, b, sum);
	}
	*sum = a;
	return relax_sum(p, sum, b);
}

/* Write the sum of two handles as a difference in the path's zone. Return false if it needs Python. */
static int find_sum(ctx *c, path *p, i64 a, i64 b, difference *sum)
{
	if (!IS_IN_ZONE(p))
		return 0;

	difference left = get_difference(p, a);
	difference right = get_difference(p, b);
	if (is_constant(left) || is_constant(right))
		return add_in_zone(c, p, left, right, sum);
	/* With deadlines, the operands are put in order on the time line even if a node already cancels. */
	if (!HAS_DEADLINES && add_differences(&p->zone, left, right, sum))
		return 1;

	if (comes_first(c, p, left, right))
		chain_differences(p, left, right);
	else
		chain_differences(p, right, left);
	return add_in_zone(c, p, get_difference(p, a), get_difference(p, b), sum);
}

/* Write `a - b`, for two handles, as a difference in the path's zone. Return false if it needs Python. */
static int find_gap(ctx *c, path *p, i64 a, i64 b, difference *gap)
{
	if (!IS_IN_ZONE(p))
		return 0;

	difference left = get_difference(p, a);
	difference negated_right = negate(get_difference(p, b));
	if (add_differences(&p->zone, left, negated_right, gap))
		return 1;

	/* Move one term so that both begin at the same node, which cancels: `(x - o) - (y - o)` is `x - y`.
	 * That rewrites the terms, so they are read again. */
	chain_differences(p, negated_right, left);
	return add_in_zone(c, p, get_difference(p, a), negate(get_difference(p, b)), gap);
}
