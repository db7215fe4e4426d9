/* The operations on handles (`symbolic/paths.h`), which generated code calls in place of those on wide integers. */

/* ---- arithmetic */

static i64 hold_integer(ctx *c, i64 value)
{
	if (is_small(value))
		return value;
	path *p = get_path(c);
	if (!p->condition && fits(value))
		return name_difference(c, p, make_difference(0, 0, value));
	return name_number(c, leave_zone(c), ask(c, ASK_TERM, 0, 0, (u64)value, 0));
}

static i64 add_terms(ctx *c, i64 a, i64 b)
{
	if (a < SMALL && b < SMALL)
		return hold_integer(c, a + b);
	path *p = get_path(c);
	difference sum;
	return find_sum(c, p, a, b, &sum) ? name_difference(c, p, sum) : apply_operation(c, DO_ADD, a, b);
}

static i64 subtract_terms(ctx *c, i64 a, i64 b)
{
	if (a < SMALL && b < SMALL)
		return hold_integer(c, a - b);
	path *p = get_path(c);
	difference gap;
	return find_gap(c, p, a, b, &gap) ? name_difference(c, p, gap) : apply_operation(c, DO_SUBTRACT, a, b);
}

/* Return whether a handle is plainly a number of less than 31 bits. */
static int read_number(ctx *c, i64 handle, i64 *value)
{
	path *p = get_path(c);
	if (handle >= SMALL && p->condition)
		return 0;
	difference d = get_difference(p, handle);
	*value = d.offset;
	return is_number(d) && -(1 << 30) < d.offset && d.offset < 1 << 30;
}

static i64 multiply_terms(ctx *c, i64 operation, i64 a, i64 b)
{
	i64 left, right;
	if (read_number(c, a, &left) && read_number(c, b, &right))
		return hold_integer(c, left * right);
	return apply_operation(c, (u64)operation, a, b);
}

/* Divide by a positive number by forking on the quotient. Return false if the zone leaves too many. A search
 * with few zones tries only the first few. */
static int divide_in_zone(ctx *c, i64 a, i64 b, i64 *whole, i64 *remainder)
{
	path *p = get_path(c);
	if (p->condition)
		return 0;
	difference rest = get_difference(p, a), divisor = get_difference(p, b);
	if (!is_number(divisor) || divisor.offset <= 0)
		return 0;
	i64 least = quotient(find_lowest(&p->zone, rest), divisor.offset);
	i64 count = quotient(find_highest(&p->zone, rest), divisor.offset) - least + 1;
	if (!fits(rest.offset - least * divisor.offset) || !fits(rest.offset - (least + count) * divisor.offset))
		return 0;
	if (c->settings->precision == FEW_ZONES && count > FEW_QUOTIENTS)
		count = FEW_QUOTIENTS, WORKSPACE(c)->resting = 0;
	if (count > MOST_VALUES)
		return 0;
	i64 taken = least + fork_path(c, (u64)count);
	rest.offset -= taken * divisor.offset;
	restrict_zone(&p->zone, negate(rest));
	restrict_zone(&p->zone, make_difference(rest.plus, rest.minus, rest.offset - divisor.offset + 1));
	*whole = hold_integer(c, taken), *remainder = name_difference(c, p, simplify(&p->zone, rest));
	return 1;
}

static i64 divide_terms(ctx *c, i64 operation, i64 is_remainder, i64 a, i64 b)
{
	i64 left, right;
	if (read_number(c, a, &left) && read_number(c, b, &right) && right)
		return hold_integer(c, is_remainder ? modulo(left, right) : quotient(left, right));
	i64 whole, remainder;
	if (HAS_DEADLINES && divide_in_zone(c, a, b, &whole, &remainder))
		return is_remainder ? remainder : whole;
	return apply_operation(c, (u64)operation, a, b);
}

/* ---- comparisons */

/* Return whether the zone of a path shows that `a - b` is at most some number. */
static inline int is_within_gap(const path *p, i64 a, i64 b, i64 most)
{
	return !p->condition && bound_gap(&p->zone, get_term(p, a), get_term(p, b)) <= most;
}

static u64 is_at_most(ctx *c, i64 a, i64 b)
{
	if (a == b || (a < SMALL && b < SMALL))
		return a <= b;
	path *p = get_path(c);
	zone *z = &p->zone;
	difference gap;
	if (is_within_gap(p, a, b, 0))
		return 1;
	if (is_within_gap(p, b, a, -1))
		return 0;
	if (!find_gap(c, p, a, b, &gap))
		return (u64)apply_operation(c, DO_AT_MOST, a, b);
	if (find_highest(z, gap) <= 0 || find_lowest(z, gap) > 0)
		return find_highest(z, gap) <= 0;
	if (fork_path(c, 2)) {
		restrict_to_positive(z, gap);
		return 0;
	}
	restrict_zone(z, gap);
	return 1;
}

/* A zone has no disequality, so it forks on the order. Among many unknowns there would be too many orders, so
 * Python keeps the disequality, unless the search depends on staying in zones. */
static u64 is_equal(ctx *c, i64 a, i64 b)
{
	if (a == b || (a < SMALL && b < SMALL))
		return a == b;
	path *p = get_path(c);
	difference gap;
	if (is_within_gap(p, a, b, -1) || is_within_gap(p, b, a, -1))
		return 0;
	if (find_gap(c, p, a, b, &gap)) {
		int has_both_signs = find_lowest(&p->zone, gap) < 0 && find_highest(&p->zone, gap) > 0;
		if (HAS_DEADLINES || c->settings->precision != EXACT || !(has_both_signs && gap.plus && gap.minus))
			return is_at_most(c, a, b) && is_at_most(c, b, a);
	}
	return (u64)apply_operation(c, DO_EQUAL, a, b);
}

/* Return whether one handle is the least of two. A tie needs no fork, because either will do. */
static u64 is_least(ctx *c, i64 a, i64 b)
{
	return !is_within_gap(get_path(c), b, a, 0) && is_at_most(c, a, b);
}

static i64 take_least(ctx *c, i64 a, i64 b)
{
	return is_least(c, a, b) ? a : b;
}

static i64 take_greatest(ctx *c, i64 a, i64 b)
{
	return is_least(c, b, a) ? a : b;
}

/* Return a handle, or fail with a range error if it is below another. */
static i64 check_low(ctx *c, i64 handle, i64 low)
{
	c->broken |= !is_at_most(c, low, handle);
	return handle;
}

static i64 check_high(ctx *c, i64 handle, i64 high)
{
	c->broken |= !is_at_most(c, handle, high);
	return handle;
}

/* Combine a sequence of handles. It is a range error if there are none. */
static i64 combine_terms(ctx *c, const box *handles, i64 (*combine)(ctx *, i64, i64))
{
	c->broken |= !handles->count;
	i64 result = handles->count ? (i64)handles->item[0] + LOW : 0;
	for (u32 i = 1; i < handles->count; i++)
		result = combine(c, result, (i64)handles->item[i] + LOW);
	return result;
}

static i64 sum_terms(ctx *c, const box *handles)
{
	return handles->count ? combine_terms(c, handles, add_terms) : 0;
}

static i64 find_minimum(ctx *c, const box *handles)
{
	return combine_terms(c, handles, take_least);
}

static i64 find_maximum(ctx *c, const box *handles)
{
	return combine_terms(c, handles, take_greatest);
}

/* ---- between numbers and unknowns */

/* Return an unknown that stands for every integer of a range, which must not be empty. */
static i64 choose_term(ctx *c, i64 low, i64 high)
{
	if (low == high)
		return low;
	path *p = get_path(c);
	zone *z = &p->zone;
	if (USES_ZONES && !p->condition && z->nodes < MOST_NODES) {
		difference from = get_difference(p, low), to = get_difference(p, high);
		i64 least = find_lowest(z, from), most = find_highest(z, to);
		u32 origin = is_number(from) ? to.minus : from.minus;
		if ((is_number(to) || to.minus == origin) && can_place(z, origin, least, most)) {
			u32 node = z->nodes++;
			place_node(z, node, origin, least, most);
			if (!is_number(from))
				restrict_zone(z, make_difference(from.plus, node, from.offset));
			if (!is_number(to))
				restrict_zone(z, make_difference(node, to.plus, -to.offset));
			return name_difference(c, p, make_difference(node, origin, 0));
		}
	}
	return apply_operation(c, DO_CHOOSE, low, high);
}

/* Return the value of a handle, by forking on each that it can have. */
static i64 fork_on_values(ctx *c, i64 handle)
{
	if (handle < SMALL)
		return handle;
	path *p = get_path(c);
	if (p->condition) {
		u32 number = get_number(p, apply_operation(c, DO_SETTLE, handle, 0));
		return (i64)find_table(c, ask(c, ASK_VALUE, number, 0, 0, 0))[0];
	}
	difference d = get_difference(p, handle);
	i64 least = find_lowest(&p->zone, d), most = find_highest(&p->zone, d);
	if (most - least >= MOST_VALUES)
		refuse(c);
	i64 value = least + fork_path(c, (u64)(most - least + 1));
	d.offset -= value;
	restrict_zone(&p->zone, d);
	restrict_zone(&p->zone, negate(d));
	return value;
}

/* The same for a type's range. A coarse search may have other values, and code must not index with them. */
static i64 settle_term(ctx *c, i64 handle, i64 low, i64 high)
{
	i64 value = fork_on_values(c, handle);
	c->broken |= c->settings->precision == COARSE && (value < low || value > high);
	return value;
}

/* Return the end of a range that code goes through, unless that is too long for the engine in Python. */
static i64 limit_range(ctx *c, i64 first, i64 last)
{
	return last > first && (u64)last - (u64)first >= MOST_ROUNDS ? refuse(c) : last;
}

/* ---- the handles of a state */

static i64 add_slot(ctx *c, i64 handle)
{
	workspace *w = WORKSPACE(c);
	if (w->slots == MOST_SLOTS)
		refuse(c);
	return w->slot[w->slots++] = handle;
}

static i64 take_slot(ctx *c)
{
	workspace *w = WORKSPACE(c);
	return w->slot[w->slots++];
}

static i64 rename_handle(ctx *c, i64 handle)
{
	return handle < SMALL ? handle : WORKSPACE(c)->renamed[handle - SMALL];
}
