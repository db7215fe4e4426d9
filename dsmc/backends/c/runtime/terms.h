/* The operations on handles, which generated code calls in place of those on wide integers.
 *
 * A handle from LOW up to SMALL is that number. A higher one is an index into the terms of the current path
 * through a step. The first terms are those of the state's store, and the step adds others. So equal handles
 * have equal values, but nothing else follows from their bits.
 *
 * A path keeps its constraints in a zone while it can, and its terms are then differences. Otherwise it has
 * the numbers of a condition and of terms in Python, which executes each operation once for those numbers
 * (`search/handles/oracle.py`). A comparison with two feasible outcomes is a choice like any other.
 *
 * Generated code defines the constants of `backends/handles/interface.py` before this.
 */

/* The words of a store that is not a zone. The first is 0, and the numbers of its terms come last. */
enum { STORE_RANK = 1, STORE_CONDITION, STORE_TERMS };
enum { MOST_SLOTS = 4096 };
/* Each move is a level of recursion or a word of a question, and both are limited. */
enum { MOST_MOVES = 4096 };

typedef struct path {
	const box *store;        /* of the state from which it starts */
	u32 forks;               /* on unknowns. Without any, all values of the state take this path. */
	u32 is_loaded;           /* have the fields below been set from the store? */
	u32 condition;           /* 0 while the constraints are in the zone */
	u32 terms;
	zone zone;
	difference differences[MOST_TERMS];
	u32 numbers[MOST_TERMS];
	i64 bounds[MOST_NODES * MOST_NODES];
} path;

/* A row of the generated table `properties`, which ends with one of kind 0. */
typedef struct property {
	u32 kind, number;
	int (*evaluate)(ctx *, const u64 *before, const u64 *state); /* 0, 1 or UNDEFINED */
} property;

/* What one thread needs besides its `ctx`. */
typedef struct workspace {
	path path;
	u32 slots;               /* the handles of a state, in order */
	i64 slot[MOST_SLOTS];
	i64 renamed[MOST_TERMS]; /* for each term of the path, its handle in the next state */
	u32 resting;             /* the kinds of rest in which the expanded state may still be */
	box *moves;              /* pairs: the store of a step that needs certain values, and the kinds it prevents */
	box *collected;          /* the successors that wait for `include_delays`; NULL: they go to `out` at once */
	u32 is_delaying;         /* is that taking the delay step? */
} workspace;

#define WORKSPACE(c) ((workspace *)(c)->workspace)

/* ---- questions to Python. The runtime remembers their answers. */

static inline u32 ask_about(ctx *c, u32 question, const u64 *words, u32 count)
{
	return c->observe(c, ORACLE, question, words, count);
}

static inline u32 ask(ctx *c, u32 question, u64 first, u64 second, u64 third, u64 fourth)
{
	u64 words[4];
	words[0] = first, words[1] = second, words[2] = third, words[3] = fourth;
	return ask_about(c, question, words, 4);
}

/* Return the words of an answer that is the number of a table. */
static const u64 *find_table(ctx *c, u32 table)
{
	u64 low = ask(c, ASK_ADDRESS, table, 0, 0, 0), high = ask(c, ASK_ADDRESS, table, 32, 0, 0);
	return (const u64 *)(address)(high << 32 | low);
}

/* Leave the search to Python. This does not return. */
static i64 refuse(ctx *c)
{
	return ask(c, ASK_REFUSE, 0, 0, 0, 0);
}

/* ---- the current path */

static inline int is_zone(const u64 *store)
{
	return store[0] != 0;
}

static inline u32 count_terms(const box *store)
{
	return is_zone(store->item) ? (u32)store->item[0] - 1 : store->count - STORE_TERMS;
}

static inline void begin_path(ctx *c, const u64 *state)
{
	path *p = &WORKSPACE(c)->path;
	p->store = BOX(state[STORE_AT]);
	p->forks = p->is_loaded = c->at = 0;
}

static void load_store(path *p)
{
	const u64 *store = p->store->item;
	p->is_loaded = 1;
	p->terms = count_terms(p->store);
	p->condition = is_zone(store) ? 0 : (u32)store[STORE_CONDITION];
	if (p->condition) {
		for (u32 i = 0; i < p->terms; i++)
			p->numbers[i] = (u32)store[STORE_TERMS + i];
		return;
	}
	u32 nodes = p->zone.nodes = p->terms + 1;
	p->zone.stride = MOST_NODES, p->zone.bounds = p->bounds;
	for (u32 i = 0; i < nodes; i++)
		copy((u64 *)&BOUND(&p->zone, i, 0), store + 1 + i * nodes, nodes);
	for (u32 i = 0; i < p->terms; i++)
		p->differences[i] = make_difference(i + 1, 0, 0);
}

/* Return the current path. Most steps never ask for it. */
static inline path *get_path(ctx *c)
{
	path *p = &WORKSPACE(c)->path;
	if (!p->is_loaded)
		load_store(p);
	return p;
}

/* Return which of some feasible outcomes the current path takes. */
static u32 fork_path(ctx *c, u64 outcomes)
{
	if (outcomes == 1)
		return 0;
	if (++WORKSPACE(c)->path.forks > MOST_FORKS)
		refuse(c);
	return choose(c, (u32)outcomes);
}

static inline int is_small(i64 value)
{
	return LOW <= value && value < SMALL;
}

static inline int is_number(difference d)
{
	return !d.plus && !d.minus;
}

static inline difference get_difference(const path *p, i64 handle)
{
	return handle < SMALL ? make_difference(0, 0, handle) : simplify(&p->zone, p->differences[handle - SMALL]);
}

/* Return the handle of a difference. */
static i64 name_difference(ctx *c, path *p, difference d)
{
	if (is_number(d) && is_small(d.offset))
		return d.offset;
	for (u32 i = 0; i < p->terms; i++) {
		const difference *known = &p->differences[i];
		if (known->plus == d.plus && known->minus == d.minus && known->offset == d.offset)
			return SMALL + i;
	}
	if (p->terms == MOST_TERMS)
		refuse(c);
	p->differences[p->terms] = d;
	return SMALL + p->terms++;
}

/* Return Python's number for the term of a handle. The small integers have the first numbers. */
static inline u32 get_number(const path *p, i64 handle)
{
	return handle < SMALL ? (u32)(handle - LOW) : p->numbers[handle - SMALL];
}

/* Return the handle of a term in Python. */
static i64 name_number(ctx *c, path *p, u32 number)
{
	if (number < SMALL - LOW)
		return (i64)number + LOW;
	for (u32 i = 0; i < p->terms; i++)
		if (p->numbers[i] == number)
			return SMALL + i;
	if (p->terms == MOST_TERMS)
		refuse(c);
	p->numbers[p->terms] = number;
	return SMALL + p->terms++;
}

/* Return the current path, with its constraints and terms in Python. */
static path *leave_zone(ctx *c)
{
	path *p = get_path(c);
	if (p->condition)
		return p;
	for (u32 i = 0; i < p->terms; i++) {
		difference d = get_difference(p, SMALL + i);
		p->numbers[i] = ask(c, ASK_TERM, d.plus, d.minus, (u64)d.offset, 0);
	}
	const box *packed = pack_zone(c, &p->zone, p->zone.nodes);
	p->condition = ask_about(c, ASK_CONDITION, packed->item, packed->count);
	return p;
}

/* Let Python execute an operation. An odd answer has the result of its only path. An even one has a table: the
 * number of paths, and then the result and the condition of each. */
static i64 apply_operation(ctx *c, u64 operation, i64 a, i64 b)
{
	path *p = leave_zone(c);
	u32 condition = operation == DO_ADD || operation == DO_SUBTRACT ? 0 : p->condition;
	u32 answer = ask(c, ASK_APPLY, operation, condition, get_number(p, a), get_number(p, b)), result = answer >> 1;
	if (!(answer & 1)) {
		const u64 *table = find_table(c, answer >> 1), *taken = table + 1 + 2 * fork_path(c, table[0]);
		result = (u32)taken[0], p->condition = (u32)taken[1];
	}
	c->broken |= result == NO_RESULT;
	return c->broken ? 0 : name_number(c, p, result);
}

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

/* Let the node of a new choice stand for its sum with another node, so that `now + ms` is a difference.
 * Return false if the choice is related to another unknown, or a term would cease to be a difference.
 */
static int shift_choice(path *p, difference choice, u32 origin)
{
	zone *z = &p->zone;
	u32 node = choice.plus;
	i64 low = -BOUND(z, 0, node), high = BOUND(z, node, 0);
	if (choice.minus || node <= count_terms(p->store) || node == origin)
		return 0;
	if (!fits(high + BOUND(z, origin, 0)) || !fits(low - BOUND(z, 0, origin)))
		return 0;
	for (u32 other = 1; other < z->nodes; other++)
		if (other != node && !are_independent(z, node, other))
			return 0;
	difference *first = p->differences, *end = first + p->terms;
	for (const difference *d = first; d < end; d++)
		if ((d->plus == node && d->minus) || (d->minus == node && d->plus))
			return 0;
	for (difference *d = first; d < end; d++)
		if (d->plus == node)
			d->minus = origin;
		else if (d->minus == node)
			d->plus = origin;
	place_node(z, node, origin, low, high);
	return 1;
}

static i64 add_terms(ctx *c, i64 a, i64 b)
{
	if (a < SMALL && b < SMALL)
		return hold_integer(c, a + b);
	path *p = get_path(c);
	if (!p->condition) {
		difference left = get_difference(p, a), right = get_difference(p, b), sum;
		if (left.plus && right.plus && !left.minus && !right.minus)
			if (shift_choice(p, right, left.plus) || shift_choice(p, left, right.plus))
				left = get_difference(p, a), right = get_difference(p, b);
		if (add_differences(left, right, &sum))
			return name_difference(c, p, sum);
	}
	return apply_operation(c, DO_ADD, a, b);
}

/* Return whether the path is in a zone in which `a - b` is a difference. */
static inline int find_gap(const path *p, i64 a, i64 b, difference *gap)
{
	return !p->condition && add_differences(get_difference(p, a), negate(get_difference(p, b)), gap);
}

static i64 subtract_terms(ctx *c, i64 a, i64 b)
{
	if (a < SMALL && b < SMALL)
		return hold_integer(c, a - b);
	path *p = get_path(c);
	difference gap;
	return find_gap(p, a, b, &gap) ? name_difference(c, p, gap) : apply_operation(c, DO_SUBTRACT, a, b);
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

static i64 divide_terms(ctx *c, i64 operation, i64 is_remainder, i64 a, i64 b)
{
	i64 left, right;
	if (read_number(c, a, &left) && read_number(c, b, &right) && right)
		return hold_integer(c, is_remainder ? modulo(left, right) : quotient(left, right));
	return apply_operation(c, (u64)operation, a, b);
}

/* ---- comparisons */

static u64 is_at_most(ctx *c, i64 a, i64 b)
{
	if (a == b || (a < SMALL && b < SMALL))
		return a <= b;
	path *p = get_path(c);
	zone *z = &p->zone;
	difference gap;
	if (!find_gap(p, a, b, &gap))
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

/* A zone has no disequality, so it forks on the order. Among many unknowns there would be too many orders. */
static u64 is_equal(ctx *c, i64 a, i64 b)
{
	if (a == b || (a < SMALL && b < SMALL))
		return a == b;
	path *p = get_path(c);
	difference gap;
	if (find_gap(p, a, b, &gap)) {
		int has_both_signs = find_lowest(&p->zone, gap) < 0 && find_highest(&p->zone, gap) > 0;
		if (!(has_both_signs && gap.plus && gap.minus))
			return is_at_most(c, a, b) && is_at_most(c, b, a);
	}
	return (u64)apply_operation(c, DO_EQUAL, a, b);
}

/* Return whether one handle is the least of two. A tie needs no fork, because either will do. */
static u64 is_least(ctx *c, i64 a, i64 b)
{
	path *p = get_path(c);
	difference gap;
	if (find_gap(p, a, b, &gap) && find_lowest(&p->zone, gap) >= 0)
		return 0;
	return is_at_most(c, a, b);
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
		if (!from.minus && !to.minus && fits(least) && fits(most)) {
			u32 node = z->nodes++;
			place_node(z, node, 0, least, most);
			restrict_zone(z, make_difference(from.plus, node, from.offset));
			restrict_zone(z, make_difference(node, to.plus, -to.offset));
			return name_difference(c, p, make_difference(node, 0, 0));
		}
	}
	return apply_operation(c, DO_CHOOSE, low, high);
}

/* Return the value of a handle, by forking on each that it can have. */
static i64 settle_term(ctx *c, i64 handle)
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
