/* Keeps the sum or the difference of two terms in the zone of a path (`symbolic/paths.h`).
 *
 * Two differences add up to one if a node cancels. If they are unrelated, one can be moved so that it does
 * (`symbolic/deadlines.h`). Otherwise an exact search asks Python, and the other two approximate the sum.
 */

static int list_parameters(ctx *c, const u64 *s, u64 *p);

static inline u32 get_stored_nodes(const path *p)
{
	return ~0u >> (31 - count_terms(p->store));
}

static inline int has_choice(const path *p, difference d)
{
	return (get_ends(d) & ~get_stored_nodes(p)) != 0;
}

/* Let the second difference begin where the first ends, if they are unrelated. */
static void chain_differences(path *p, difference first, difference second)
{
	if (first.plus == second.minus)
		return;
	int moves_first = has_choice(p, first) && !has_choice(p, second);
	difference moved = moves_first ? negate(first) : second, fixed = moves_first ? negate(second) : first;
	u32 part = find_movable(&p->zone, p->differences, p->terms, moved, fixed);
	int is_stored = (part & get_stored_nodes(p)) != 0;
	if (!part || (is_stored && !HAS_DEADLINES))
		return;
	if (move_part(&p->zone, p->differences, p->terms, part, moved.minus, fixed.plus))
		p->is_moved |= is_stored, p->sums = 0;
}

/* Return whether a difference is the value of a variable that only the initialisation writes, plus a number. */
static int is_parameter(ctx *c, const path *p, difference d)
{
	workspace *w = WORKSPACE(c);
	w->slots = 0;
	list_parameters(c, p->state, (u64 *)p->state);
	for (u32 i = 0; i < w->slots; i++)
		if (get_ends(get_difference(p, w->slot[i])) == get_ends(d))
			return 1;
	return 0;
}

/* Return whether one operand of a sum should come before the other in time. Either order is exact.
 *
 * The offset of a clock goes before its start, because it will be added again when the clock has advanced.
 * Anything else is likely a duration from now on.
 */
static int comes_first(ctx *c, const path *p, difference a, difference b)
{
	if (has_choice(p, a) != has_choice(p, b))
		return has_choice(p, b);
	if (is_parameter(c, p, a) != is_parameter(c, p, b))
		return is_parameter(c, p, a);
	return measure_spread(&p->zone, a.plus, a.minus) >= measure_spread(&p->zone, b.plus, b.minus);
}

/* Give a sum more values: its `narrow` part may be any number of its range. Return false if there is no room.
 *
 * Until a part is moved, equal sums share a node, so that `if a + b > x { x := a + b }` still raises `x`.
 */
static int relax_sum(path *p, difference *wide, difference narrow)
{
	zone *z = &p->zone;
	for (const relaxed_sum *known = p->sum; known < p->sum + p->sums; known++) {
		if (known->origin == wide->plus && known->plus == narrow.plus && known->minus == narrow.minus)
			return wide->plus = known->node, 1;
		if (known->origin == wide->minus && known->plus == narrow.minus && known->minus == narrow.plus)
			return wide->minus = known->node, 1;
	}
	i64 low = find_lowest(z, narrow), high = find_highest(z, narrow);
	if (z->nodes == MOST_NODES || !can_place(z, wide->plus, low, high))
		return 0;
	relaxed_sum *added = &p->sum[p->sums++];
	added->origin = wide->plus, added->plus = narrow.plus, added->minus = narrow.minus;
	wide->plus = added->node = z->nodes++;
	place_node(z, added->node, added->origin, low, high);
	return p->is_relaxed = 1;
}

/* Keep only the paths on which a difference has its lowest or its highest value. */
static void pin_difference(ctx *c, path *p, difference d)
{
	d = fork_path(c, 2) ? negate(d) : d;
	d.offset -= find_lowest(&p->zone, d);
	restrict_zone(&p->zone, d);
	WORKSPACE(c)->resting = 0; /* the other values may move too */
}

/* Add two differences as precisely as the search must. Return false if that needs Python. */
static int add_in_zone(ctx *c, path *p, difference a, difference b, difference *sum)
{
	if (add_differences(&p->zone, a, b, sum))
		return 1;
	split_sum(&p->zone, &a, &b);
	if (c->settings->precision == EXACT || !fits(a.offset))
		return 0;
	if (c->settings->precision == FEW_ZONES) {
		pin_difference(c, p, b);
		return add_differences(&p->zone, a, b, sum);
	}
	*sum = a;
	return relax_sum(p, sum, b);
}

/* Return whether the path is in a zone in which `a + b` is a difference. */
static int find_sum(ctx *c, path *p, i64 a, i64 b, difference *sum)
{
	if (p->condition)
		return 0;
	difference left = get_difference(p, a), right = get_difference(p, b);
	if (!is_number(left) && !is_number(right) && (HAS_DEADLINES || !add_differences(&p->zone, left, right, sum))) {
		int is_in_order = comes_first(c, p, left, right);
		chain_differences(p, is_in_order ? left : right, is_in_order ? right : left);
	}
	return add_in_zone(c, p, get_difference(p, a), get_difference(p, b), sum);
}

/* The same for `a - b`. */
static int find_gap(ctx *c, path *p, i64 a, i64 b, difference *gap)
{
	if (p->condition)
		return 0;
	difference left = get_difference(p, a), right = negate(get_difference(p, b));
	if (add_differences(&p->zone, left, right, gap))
		return 1;
	chain_differences(p, right, left);
	return add_in_zone(c, p, get_difference(p, a), negate(get_difference(p, b)), gap);
}
