/* One state for all that differ in names only, for generated code: see `reduce/symmetry/canonical.py`.
 *
 * Before this stand NAMES, the number of all names that are renamed, KINDS, that of their types,
 * `first_name`, where the names of each type begin, of each name `kind_of`, its type's number, and
 * `ordinal_of`, STATE_WORDS, COMPLETE (are names that see the same alike?) and ALL, in how many ways
 * names can be exchanged (0: too many to count). A type is `separable` if its names with equal signatures
 * are interchangeable whenever the names of the other types all have distinct colours.
 */

/* ---- hashes of what a name sees: the same on all machines and by all compilers */

/* A part of what is seen in no order: such parts are added. */
static inline u64 apart(u64 v)
{
	v = (v + 0x632BE59BD9B4E019ull) * 0xD6E8FEB86659FD93ull;
	v = (v ^ v >> 32) * 0xD6E8FEB86659FD93ull;
	return v ^ v >> 29;
}

/* The next part of what is seen in order. */
static inline u64 stir(u64 hash, u64 v)
{
	return (hash ^ hash >> 32) * 0x9E3779B97F4A7C15ull + apart(v);
}

UNUSED static u64 words_seen(const u64 *v, u32 n)
{
	u64 hash = n;
	for (u32 i = 0; i < n; i++)
		hash = stir(hash, v[i]);
	return hash;
}

UNUSED static u64 box_seen(const box *b, const shape *s);

UNUSED static u64 item_seen(const u64 *item, u32 width, const shape *of)
{
	return of ? box_seen(BOX(item[0]), of) : words_seen(item, words_of(width));
}

UNUSED static u64 box_seen(const box *b, const shape *s)
{
	u64 hash = s->cases ? b->item[0] : b->count;
	if (s->cases) {
		const part *p = s->parts[b->item[0]];
		for (u32 i = 0; i < s->counts[b->item[0]]; i++)
			hash = stir(hash, item_seen(b->item + p[i].at, p[i].bits, p[i].of));
		return hash;
	}
	for (u32 i = 0, words = words_of(s->bits); i < b->count; i++)
		hash = stir(hash, item_seen(b->item + i * words, s->bits, s->of));
	return hash;
}

/* ---- what is generated for each system */

/* Add the facts of the unary variables to the signatures; those of the relational ones: see `seeing.py`. */
static void add_unary_facts(const u64 *s, u64 *seen);
static void refine(const u64 *s, const u64 *colour, u64 *seen);
/* Does an exchange leave the state unchanged? The names' signatures must be equal. */
static int is_automorphism(ctx *c, const u64 *s, const u16 *to);
/* The state with its names replaced: `to` is the new ordinal of each. */
static void rename_all(ctx *c, const u64 *s, u64 *out, const u16 *to);
static int state_compare(const u64 *a, const u64 *b);

/* ---- orders of names: which stands at each place */

/* Sort the names by signature, without branches on the data. `tied` counts, for each type, the pairs
 * with equal signatures; the result is their total. */
static u32 sort_names(const u64 *seen, u16 *order, u16 *to, u32 *tied)
{
	u32 total = 0;
	UNROLLED for (u32 k = 0; k < KINDS; k++) {
		u32 begin = first_name[k], end = first_name[k + 1], equal = 0, rank[NAMES];
		UNROLLED for (u32 i = begin; i < end; i++) {
			u64 own = seen[i];
			u32 above = 0;
			UNROLLED for (u32 j = begin; j < i; j++) {
				u32 is_above = seen[j] > own;
				equal += seen[j] == own;
				rank[j] += is_above;
				above += is_above;
			}
			rank[i] = i - begin - above;
		}
		UNROLLED for (u32 i = begin; i < end; i++)
			order[begin + (to[i] = (u16)rank[i])] = (u16)i;
		total += tied[k] = equal;
	}
	return total;
}

/* Where the names end that see the same as the one at a place. */
static u32 end_of_tie(const u64 *seen, const u16 *order, u32 at)
{
	u32 end = at + 1, last = first_name[kind_of[at] + 1];
	while (end < last && seen[order[end]] == seen[order[at]])
		end++;
	return end;
}

/* How many states differ from one in names only, where names that see the same are alike. */
static u64 all_but_ties(const u64 *seen, const u16 *order)
{
	u64 ways = 1, run = 1;
	UNROLLED for (u32 at = 1; at < NAMES; at++) {
		run = run * (ordinal_of[at] && seen[order[at]] == seen[order[at - 1]]) + 1;
		ways *= run;
	}
	return ALL ? ALL / ways : 0;
}

/* ---- ties in every way that makes a difference */

UNUSED static void swap(u16 *v, u32 a, u32 b)
{
	u16 before = v[a];
	v[a] = v[b];
	v[b] = before;
}

/* The state of an observer with the names of one type replaced. The permutation is split into exchanges,
 * so that there are few different questions to cache. `event` stands for an exchange in that type. */
UNUSED static u64 rename_observer(ctx *c, u32 which, u32 event, u64 state, const u16 *to, u32 size)
{
	u16 left[NAMES];
	for (u32 a = 0; a < size; a++)
		left[a] = to[a];
	for (u32 a = 0; a < size; a++)
		while (left[a] != a) {
			u64 words[3] = {state, a, left[a]};
			state = c->observe(c, which, event, words, 3);
			swap(left, a, left[a]);
		}
	return state;
}

/* Does it change nothing to exchange two names? */
UNUSED static int are_alike(ctx *c, const u64 *s, u16 a, u16 b)
{
	u16 to[NAMES];
	char *heap = c->heap, *end = c->heap_end;
	for (u32 i = 0; i < NAMES; i++)
		to[i] = ordinal_of[i];
	swap(to, a, b);
	int same = is_automorphism(c, s, to);
	if (c->heap_end == end)
		c->heap = heap;
	return same;
}

/* Group the names of a tie: those of a group are alike, stand side by side, and have its number. How
 * many ways there are to put groups in order that change nothing. */
UNUSED static u64 group(ctx *c, const u64 *s, u16 *order, u16 *number, u32 begin, u32 end)
{
	u64 ways = 1;
	u16 groups = 0;
	for (u32 at = begin; at < end; groups++) {
		u32 first = at++;
		number[first] = groups;
		for (u32 i = at; i < end; i++)
			if (are_alike(c, s, order[first], order[i])) {
				swap(order, at, i);
				number[at++] = groups;
				ways *= at - first;
			}
	}
	return ways;
}

/* The next of the ways to put numbers in a row; the first again, and 0, after the last. */
UNUSED static int next_row(u16 *number, u32 n)
{
	u32 at = n, with = n;
	while (--at && number[at - 1] >= number[at])
		;
	int more = at != 0;
	if (more) {
		while (number[--with] <= number[at - 1])
			;
		swap(number, at - 1, with);
	}
	for (u32 last = n; at + 1 < last; at++)
		swap(number, at, --last);
	return more;
}

/* Where each name goes: the groups' members come as their numbers do. */
UNUSED static void arrange(const u16 *order, const u16 *number, u32 begin, u32 end, u16 *to)
{
	for (u32 i = begin; i < end; i++) {
		u32 at = begin;
		for (u32 k = begin; k < end; k++)
			at += number[k] < number[i] || (k < i && number[k] == number[i]);
		to[order[at]] = ordinal_of[i];
	}
}

/* The ties of a state. */
typedef struct ties {
	u32 count, begin[NAMES], end[NAMES];
	u16 order[NAMES], number[NAMES];
} ties;

UNUSED static int next_rows(ties *t, u16 *to)
{
	for (u32 i = 0; i < t->count; i++) {
		int more = next_row(t->number + t->begin[i], t->end[i] - t->begin[i]);
		arrange(t->order, t->number, t->begin[i], t->end[i], to);
		if (more)
			return 1;
	}
	return 0;
}

/* The least of the states in which the names are in order; how many states differ in names only. */
UNUSED static u64 least(ctx *c, const u64 *s, u64 *out, ties *t, u16 *to, u64 ways)
{
	u64 other[STATE_WORDS], hits = 1;
	rename_all(c, s, out, to);
	while (next_rows(t, to)) {
		char *heap = c->heap, *end = c->heap_end;
		rename_all(c, s, other, to);
		int order = state_compare(other, out);
		if (order < 0) {
			copy(out, other, STATE_WORDS);
			hits = 1;
			continue;
		}
		hits += !order;
		if (c->heap_end == end)
			c->heap = heap;
	}
	return ALL ? ALL / (hits * ways) : 0;
}

/* Collect the ties whose order matters. Returns the number of orders within groups. */
UNUSED static u64 find_ties(ctx *c, const u64 *s, const u64 *seen, ties *t, u16 *to)
{
	u64 ways = 1;
	t->count = 0;
	for (u32 at = 0, end; at < NAMES; at = end) {
		end = end_of_tie(seen, t->order, at);
		if (end - at == 1)
			continue;
		ways *= group(c, s, t->order, t->number, at, end);
		if (!t->number[end - 1])
			continue;
		t->begin[t->count] = at;
		t->end[t->count++] = end;
		arrange(t->order, t->number, at, end, to);
	}
	return ways;
}

/* Are all ties within one separable type? */
static int is_separable(const u32 *tied, u32 total)
{
	int found = 0;
	for (u32 k = 0; k < KINDS; k++)
		found |= separable[k] && tied[k] == total;
	return found;
}

/* The canonical form of a state; for how many states it stands (0: too many to count). Signatures are
 * refined only while there are ties whose order matters. No decision here depends on the names. */
static u64 canonical(ctx *c, const u64 *s, u64 *out)
{
	u64 seen[NAMES + 1], colour[NAMES + 1];
	u32 tied[KINDS];
	u16 to[NAMES];
	ties t;
	UNROLLED for (u32 i = 0; i <= NAMES; i++)
		seen[i] = 0;
	add_unary_facts(s, seen);
	u32 total = sort_names(seen, t.order, to, tied);
	while (total && !COMPLETE) {
		u32 before = total, is_last = is_separable(tied, total);
		UNROLLED for (u32 i = 0; i <= NAMES; i++)
			colour[i] = seen[i];
		refine(s, colour, seen);
		total = sort_names(seen, t.order, to, tied);
		if (is_last || !total)
			break;
		if (is_separable(tied, total))
			continue;
		u64 ways = find_ties(c, s, seen, &t, to);
		if (!t.count || total >= before)
			return least(c, s, out, &t, to, ways);
	}
	u32 moved = 0;
	UNROLLED for (u32 i = 0; i < NAMES; i++)
		moved |= to[i] ^ ordinal_of[i];
	if (moved)
		rename_all(c, s, out, to);
	else /* the boxes stay those of the parent, whose nodes are known */
		copy(out, s, STATE_WORDS);
	return total ? all_but_ties(seen, t.order) : ALL;
}
