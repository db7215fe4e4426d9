/* The operations on handles (`paths.h`), which generated code calls in place of those on wide integers.
 * `Primitive` in `backends/handles/interface.py` lists them.
 *
 * A *handle* is a small number (a *literal*), or names a term over unknowns. A *path* is one way through a
 * step, and to *fork* is to continue it once for each outcome. While it can, a path keeps its constraints in a
 * *zone*, whose unknowns are *nodes*. Each term is then a *difference*: `plus - minus + offset`, for two nodes
 * and a constant. `restrict_zone(z, d)` adds the constraint `d <= 0`, and `apply_operation` asks Python.
 *
 * Each tries plain numbers first, then the zone of the path, and then Python, whose integers cannot overflow.
 * Where the result depends on the unknowns, the path forks. Each outcome is feasible, and together they have
 * all values of the path, except in a search with few zones.
 *
 * A range error sets `c->broken`, which generated code tests after the call.
 *
 * A *coarse* search may have more values than the system, and one with *few zones* may have fewer.
 * HAS_DEADLINES says that the system has a delay step. `refuse` ends the search, and does not return.
 */

/* ---- Arithmetic */

/* Return a handle for a plain integer. */
static i64 hold_integer(ctx *c, i64 value)
{
	if (is_small(value))
		return value;
	path *p = get_path(c);
	if (IS_IN_ZONE(p) && fits_zone(value))
		return intern_difference(c, p, MAKE_CONSTANT(value));

	leave_zone(c);
	u32 id = ask(c, ASK_TERM, 0, 0, (u64)value, 0); /* node 0 minus node 0, plus the value */
	return intern_term_id(c, p, id);
}

/* Return the handle of `a + b`. */
static i64 add_terms(ctx *c, i64 a, i64 b)
{
	if (IS_LITERAL(a) && IS_LITERAL(b))
		return hold_integer(c, a + b);
	path *p = get_path(c);
	difference sum;
	if (find_sum(c, p, a, b, &sum))
		return intern_difference(c, p, sum);
	return apply_operation(c, DO_ADD, a, b);
}

/* Return the handle of `a - b`. */
static i64 subtract_terms(ctx *c, i64 a, i64 b)
{
	if (IS_LITERAL(a) && IS_LITERAL(b))
		return hold_integer(c, a - b);
	path *p = get_path(c);
	difference gap;
	if (find_gap(c, p, a, b, &gap))
		return intern_difference(c, p, gap);
	return apply_operation(c, DO_SUBTRACT, a, b);
}

/* Return whether a handle is known to be a constant so small that no product of two overflows.
 * If so, `value` gets that constant. */
static int read_constant(ctx *c, i64 handle, i64 *value)
{
	enum { FACTOR_LIMIT = 1 << 30 };
	if (IS_LITERAL(handle)) {
		*value = handle;
		return 1;
	}
	path *p = get_path(c);
	if (!IS_IN_ZONE(p))
		return 0;
	difference d = get_difference(p, handle);
	*value = d.offset;
	return is_constant(d) && -FACTOR_LIMIT < d.offset && d.offset < FACTOR_LIMIT;
}

/* Return the handle of `a * b`. Unless both are constants, Python computes it with its `operation`. */
static i64 multiply_terms(ctx *c, i64 operation, i64 a, i64 b)
{
	i64 left, right;
	if (read_constant(c, a, &left) && read_constant(c, b, &right))
		return hold_integer(c, left * right);
	return apply_operation(c, (u64)operation, a, b);
}

/* Divide the handle `a` by `b` within the zone, by forking on each possible quotient. Return false, and change
 * nothing, unless `b` is a positive constant and there are few enough quotients. */
static int divide_in_zone(ctx *c, i64 a, i64 b, i64 *quotient_handle, i64 *remainder_handle)
{
	path *p = get_path(c);
	if (!IS_IN_ZONE(p))
		return 0;
	zone *z = &p->zone;
	difference dividend = get_difference(p, a);
	difference divisor_term = get_difference(p, b);
	i64 divisor = divisor_term.offset;
	if (!is_constant(divisor_term) || divisor <= 0)
		return 0;

	i64 least = quotient(find_lowest(z, dividend), divisor);
	i64 greatest = quotient(find_highest(z, dividend), divisor);
	if (!fits_zone(dividend.offset - least * divisor) || !fits_zone(dividend.offset - (greatest + 1) * divisor))
		return 0; /* the offset of some remainder would be too large */
	i64 count = greatest - least + 1;
	if (c->settings->precision == FEW_ZONES && count > FEW_QUOTIENTS) {
		count = FEW_QUOTIENTS;
		WORKSPACE(c)->possible_rest = 0; /* the dropped values may have steps, so report no deadlock or quiescence */
	}
	if (count > MOST_VALUES)
		return 0;

	/* Choose a quotient, and require that `0 <= remainder <= divisor - 1`. */
	i64 chosen = least + fork_path(c, (u64)count);
	difference remainder = dividend;
	remainder.offset -= chosen * divisor;
	restrict_zone(z, negate(remainder));
	restrict_zone(z, make_difference(remainder.plus, remainder.minus, remainder.offset - (divisor - 1)));

	*quotient_handle = hold_integer(c, chosen);
	*remainder_handle = intern_difference(c, p, simplify(z, remainder));
	return 1;
}

/* Return the handle of the quotient of `a` and `b`, rounded down, or of the remainder.
 * Python's `operation` computes the hard cases, and reports a division by zero. */
static i64 divide_terms(ctx *c, i64 operation, i64 is_remainder, i64 a, i64 b)
{
	i64 dividend, divisor;
	if (read_constant(c, a, &dividend) && read_constant(c, b, &divisor) && divisor != 0)
		return hold_integer(c, is_remainder ? modulo(dividend, divisor) : quotient(dividend, divisor));

	i64 quotient_handle, remainder_handle;
	if (HAS_DEADLINES && divide_in_zone(c, a, b, &quotient_handle, &remainder_handle))
		return is_remainder ? remainder_handle : quotient_handle;
	return apply_operation(c, (u64)operation, a, b);
}

/* ---- Comparisons */

/* Return whether a path is in a zone that implies `a - b <= limit`, for two handles. It never forks. */
static inline int implies_gap(const path *p, i64 a, i64 b, i64 limit)
{
	return IS_IN_ZONE(p) && bound_gap(&p->zone, get_term(p, a), get_term(p, b)) <= limit;
}

/* Return whether `a <= b` on the current path, which forks if both outcomes are feasible. */
static u64 is_at_most(ctx *c, i64 a, i64 b)
{
	if (a == b || (IS_LITERAL(a) && IS_LITERAL(b)))
		return a <= b;
	path *p = get_path(c);
	if (implies_gap(p, a, b, 0))
		return 1;
	if (implies_gap(p, b, a, -1)) /* b < a */
		return 0;

	zone *z = &p->zone;
	difference gap; /* a - b */
	if (!find_gap(c, p, a, b, &gap))
		return (u64)apply_operation(c, DO_AT_MOST, a, b);
	/* An approximation of the gap may have decided its sign. */
	if (find_highest(z, gap) <= 0)
		return 1;
	if (find_lowest(z, gap) > 0)
		return 0;

	int is_greater = fork_path(c, 2);
	if (is_greater)
		restrict_to_positive(z, gap);
	else
		restrict_zone(z, gap);
	return !is_greater;
}

/* Return whether `a == b` on the current path, which forks if both outcomes are feasible. */
static u64 is_equal(ctx *c, i64 a, i64 b)
{
	if (a == b || (IS_LITERAL(a) && IS_LITERAL(b)))
		return a == b;
	path *p = get_path(c);
	if (implies_gap(p, a, b, -1) || implies_gap(p, b, a, -1)) /* a < b, or b < a */
		return 0;

	/* A zone cannot say `a != b`, so it forks into `<`, `==` and `>`. Among many unknowns that gives too many
	 * orders. So Python keeps such a disequality, unless the search depends on staying in zones. */
	difference gap;
	if (find_gap(c, p, a, b, &gap)) {
		int has_both_signs = find_lowest(&p->zone, gap) < 0 && find_highest(&p->zone, gap) > 0;
		int would_order_unknowns = has_both_signs && gap.plus != 0 && gap.minus != 0;
		int must_stay_in_zone = HAS_DEADLINES || c->settings->precision != EXACT;
		if (must_stay_in_zone || !would_order_unknowns)
			return is_at_most(c, a, b) && is_at_most(c, b, a);
	}
	return (u64)apply_operation(c, DO_EQUAL, a, b);
}

/* Return true if `a <= b`, and false if `b <= a`. For equal values either will do, which can save a fork. */
static u64 is_least(ctx *c, i64 a, i64 b)
{
	if (implies_gap(get_path(c), b, a, 0))
		return 0;
	return is_at_most(c, a, b);
}

/* Return the handle of `min(a, b)`. */
static i64 take_least(ctx *c, i64 a, i64 b)
{
	return is_least(c, a, b) ? a : b;
}

/* Return the handle of `max(a, b)`. */
static i64 take_greatest(ctx *c, i64 a, i64 b)
{
	return is_least(c, b, a) ? a : b;
}

/* Return a handle unchanged. The path on which it is below the handle `low` gets a range error. */
static i64 check_low(ctx *c, i64 handle, i64 low)
{
	if (!is_at_most(c, low, handle))
		c->broken = 1;
	return handle;
}

/* Return a handle unchanged. The path on which it is above the handle `high` gets a range error. */
static i64 check_high(ctx *c, i64 handle, i64 high)
{
	if (!is_at_most(c, handle, high))
		c->broken = 1;
	return handle;
}

/* ---- Sequences of handles */

/* Fold a sequence of handles from the left. An empty one is a range error. */
static i64 fold_terms(ctx *c, const box *handles, i64 (*combine)(ctx *, i64, i64))
{
	if (handles->count == 0) {
		c->broken = 1;
		return 0;
	}
	/* Like any integer in a box, a handle is stored as its distance from the lowest value of its type. */
	i64 result = (i64)handles->item[0] + LOW;
	for (u32 i = 1; i < handles->count; i++)
		result = combine(c, result, (i64)handles->item[i] + LOW);
	return result;
}

/* Return the handle of the sum of a sequence, which is 0 if that is empty. */
static i64 sum_terms(ctx *c, const box *handles)
{
	return handles->count ? fold_terms(c, handles, add_terms) : 0;
}

/* Return the handle of the least value in a sequence. */
static i64 find_minimum(ctx *c, const box *handles)
{
	return fold_terms(c, handles, take_least);
}

/* Return the handle of the greatest value in a sequence. */
static i64 find_maximum(ctx *c, const box *handles)
{
	return fold_terms(c, handles, take_greatest);
}

/* ---- Between numbers and unknowns */

/* Return a new unknown that stands for every integer between two handles. The path must imply `low <= high`. */
static i64 choose_term(ctx *c, i64 low, i64 high)
{
	if (low == high)
		return low;
	path *p = get_path(c);
	if (!USES_ZONES || !IS_IN_ZONE(p))
		return apply_operation(c, DO_CHOOSE, low, high);

	/* The unknown will be `node - origin`. A zone can compare that with a bound that has the same origin. */
	zone *z = &p->zone;
	difference lower = get_difference(p, low);
	difference upper = get_difference(p, high);
	u32 origin = is_constant(lower) ? upper.minus : lower.minus;
	int has_one_origin = is_constant(upper) || upper.minus == origin;
	i64 least = find_lowest(z, lower);
	i64 greatest = find_highest(z, upper);
	if (!has_one_origin || !can_add_node(z, origin, least, greatest))
		return apply_operation(c, DO_CHOOSE, low, high);

	u32 node = add_node(z, origin, least, greatest);
	if (!is_constant(lower))
		restrict_zone(z, make_difference(lower.plus, node, lower.offset)); /* lower - unknown <= 0 */
	if (!is_constant(upper))
		restrict_zone(z, make_difference(node, upper.plus, -upper.offset)); /* unknown - upper <= 0 */
	return intern_difference(c, p, make_difference(node, origin, 0));
}

/* Return the plain value of a handle, by forking on each that it can have. */
static i64 fork_on_values(ctx *c, i64 handle)
{
	if (IS_LITERAL(handle))
		return handle;
	path *p = get_path(c);
	if (!IS_IN_ZONE(p)) {
		/* Python forks, and gives a constant term. Its value may not fit in an answer, so it comes in a table. */
		i64 constant = apply_operation(c, DO_SETTLE, handle, 0);
		u32 table_id = ask(c, ASK_VALUE, get_term_id(p, constant), 0, 0, 0);
		return (i64)find_table(c, table_id)[0];
	}

	difference d = get_difference(p, handle);
	i64 least = find_lowest(&p->zone, d);
	i64 count = find_highest(&p->zone, d) - least + 1;
	if (count > MOST_VALUES)
		refuse(c);
	i64 value = least + fork_path(c, (u64)count);

	/* Require that `d - value` is both at most and at least 0. */
	d.offset -= value;
	restrict_zone(&p->zone, d);
	restrict_zone(&p->zone, negate(d));
	return value;
}

/* Return the plain value of a handle whose type is `low..high`, by forking on each that it can have. */
static i64 settle_term(ctx *c, i64 handle, i64 low, i64 high)
{
	i64 value = fork_on_values(c, handle);
	/* A coarse search may have values outside the type, and generated code must not index with them. */
	if (c->settings->precision == COARSE && (value < low || value > high))
		c->broken = 1;
	return value;
}

/* Return `last`, the plain upper bound of a loop. Refuse a loop that the engine in Python finds too long,
 * since that engine must be able to follow each trace. */
static i64 limit_range(ctx *c, i64 first, i64 last)
{
	if (last > first && (u64)last - (u64)first >= MOST_ROUNDS)
		refuse(c);
	return last;
}

/* ---- Generated code calls one of these for each slot of a state, and the result is the slot's new handle */

/* Append a handle to `w->slots`, and return it unchanged.
 * The generated `list_slots` calls this for each handle in a state, to collect them. */
static i64 add_slot(ctx *c, i64 handle)
{
	workspace *w = WORKSPACE(c);
	if (w->slot_count == MOST_SLOTS)
		refuse(c);
	w->slots[w->slot_count++] = handle;
	return handle;
}

/* Return the next handle of `w->slots`, with `slot_count` as the cursor.
 * The generated `fill_slots` calls this for each place in a state that holds a handle. */
static i64 take_slot(ctx *c)
{
	workspace *w = WORKSPACE(c);
	return w->slots[w->slot_count++];
}

/* Return what a handle of the path is called in the successor, which numbers its terms afresh (`stores.h`).
 * The generated `rename_handles` calls this for each handle in that state. */
static i64 rename_handle(ctx *c, i64 handle)
{
	return IS_LITERAL(handle) ? handle : WORKSPACE(c)->new_handles[TERM_INDEX(handle)];
}
