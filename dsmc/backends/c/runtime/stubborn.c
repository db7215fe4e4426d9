/* Which steps are enough in a state: what reduce/stubborn.py says, in the same order. */
#include "search.h"
#include "values.h"

/* What is known of a state: the conditions that are true, and the steps that are possible. */
typedef struct here {
	const order *o;
	const u64 *truths, *possible;
} here;

/* ---- sets of steps */

static u32 news(const order *o, const u64 *set, const u64 *known)
{
	u32 count = 0;
	for (u32 w = 0; w < o->words; w++)
		count += (u32)ones(set[w] & ~known[w]);
	return count;
}

static int shares(const order *o, const u64 *a, const u64 *b)
{
	for (u32 w = 0; w < o->words; w++)
		if (a[w] & b[w])
			return 1;
	return 0;
}

static void add_all(const order *o, u64 *set, const u64 *more)
{
	for (u32 w = 0; w < o->words; w++)
		set[w] |= more[w];
}

static int is_in(const u64 *set, u32 member)
{
	return (int)(set[member >> 6] >> (member & 63) & 1);
}

static void add_one(u64 *set, u32 member)
{
	set[member >> 6] |= 1ull << (member & 63);
}

static const u64 *depends_on(const order *o, u32 step)
{
	return o->depends + step * o->words;
}

static const u64 *makers_of(const order *o, u32 condition)
{
	return o->makers + condition * o->words;
}

/* ---- which come before what */

/* What it costs to add steps to those that are known: for how many that are possible; then for how many. */
static u32 cost(const here *h, const u64 *steps, const u64 *known)
{
	u32 going = 0, all = 0;
	for (u32 w = 0; w < h->o->words; w++) {
		u64 new = steps[w] & ~known[w];
		going += (u32)ones(new & h->possible[w]);
		all += (u32)ones(new);
	}
	return going * (h->o->steps + 1) + all;
}

/* The makers of the condition of a list that is false and whose makers cost least; none: all are true. */
static const u64 *easiest(const here *h, const u32 *list, const u64 *known)
{
	const u64 *found = NULL;
	for (u32 least = ~0u; *list != ~0u; list++) {
		const u64 *makers = makers_of(h->o, *list);
		u32 this = is_in(h->truths, *list) ? ~0u : cost(h, makers, known);
		if (this < least) {
			least = this;
			found = makers;
		}
	}
	return found;
}

/* The step of some that depends on the fewest that are not known yet; ~0: there is none. */
static u32 loosest(const order *o, const u64 *going, const u64 *known)
{
	u32 found = ~0u, fewest = ~0u;
	for (u64 n = next_member(going, 0, o->words); n != ~0ull; n = next_member(going, n + 1, o->words)) {
		u32 count = news(o, depends_on(o, (u32)n), known);
		if (count < fewest) {
			fewest = count;
			found = (u32)n;
		}
	}
	return found;
}

/* One of the steps that would have to end; or where there is none, what makes rest matter. All, if it is
 * not known that one that is possible changes anything. */
static void unrest(const here *h, const rest_goal *r, u64 *found)
{
	const order *o = h->o;
	u64 going[MOST_STEP_WORDS], makers[MOST_STEP_WORDS] = {0};
	u32 matters = 0, step;
	for (u32 w = 0; w < o->words; w++)
		going[w] = h->possible[w] & r->steps[w] & r->move[w];
	if (shares(o, going, found))
		return;
	for (u32 n = 0; n < r->count; n++) {
		const u64 *before = easiest(h, r->alternatives[n], found);
		if (before)
			add_all(o, makers, before);
		else
			matters = 1;
	}
	step = loosest(o, going, found);
	if (step != ~0u && (matters || news(o, makers, found)))
		add_one(found, step);
	else if (step == ~0u && !matters)
		add_all(o, found, makers);
	else if (step == ~0u && shares(o, h->possible, r->steps))
		for (u32 n = 0; n < o->steps; n++)
			add_one(found, n);
}

/* The steps of which one comes before each goal. */
static void add_seeds(const here *h, u64 *found)
{
	const order *o = h->o;
	for (u32 n = 0; n < o->goal_count; n++) {
		const u64 *before = easiest(h, o->goals[n], found);
		if (before)
			add_all(o, found, before);
	}
	for (u32 n = 0; n < o->forced_count; n++) {
		add_one(found, o->forced[n].step);
		if (is_in(h->possible, o->forced[n].step))
			add_all(o, found, o->forced[n].makers);
	}
	for (u32 n = 0; n < o->rest_count; n++)
		unrest(h, &o->rests[n], found);
}

/* All that matters to what is in a set. */
static void close_set(const here *h, u64 *found)
{
	const order *o = h->o;
	u64 waiting[MOST_STEP_WORDS];
	copy(waiting, found, o->words);
	for (u32 w = 0; w < o->words;) {
		if (!waiting[w]) {
			w++;
			continue;
		}
		u32 step = w * 64 + (u32)lowest(waiting[w]), first = w;
		waiting[w] &= waiting[w] - 1;
		const u64 *more = is_in(h->possible, step) ? depends_on(o, step) : easiest(h, o->guards[step], found);
		for (u32 i = 0; i < o->words; i++) {
			u64 new = more[i] & ~found[i];
			waiting[i] |= new;
			found[i] |= new;
			if (new && i < first)
				first = i;
		}
		w = first;
	}
}

/* The steps whose conditions are all true. */
static void find_possible(const order *o, const u64 *truths, u64 *possible)
{
	memset(possible, 0, o->words * sizeof(u64));
	for (u32 n = 0; n < o->steps; n++) {
		const u32 *guard = o->guards[n];
		while (*guard != ~0u && is_in(truths, *guard))
			guard++;
		if (*guard == ~0u)
			add_one(possible, n);
	}
}

/* ---- the successors of a state */

/* Do some steps matter to whether the state is at rest, or stuck? It is, if no step leads elsewhere. */
static int may_end(const ctx *c, const order *o, const u64 *others)
{
	return (o->work && !(c->moved & 1) && shares(o, others, o->work))
	    || (o->own && !(c->moved & 3) && shares(o, others, o->own));
}

void take_enough(ctx *c, const order *o, const u64 *s, const u64 *truths)
{
	u64 possible[MOST_STEP_WORDS], chosen[MOST_STEP_WORDS], others[MOST_STEP_WORDS];
	here h = {o, truths, possible};
	memset(possible, ~0, sizeof possible);
	memset(chosen, truths ? 0 : ~0, sizeof chosen);
	if (truths) {
		find_possible(o, truths, possible);
		add_seeds(&h, chosen);
		close_set(&h, chosen);
	}
	for (u32 w = 0; w < o->words; w++) {
		others[w] = possible[w] & ~chosen[w];
		chosen[w] &= possible[w];
	}
	o->take(c, s, chosen);
	if (may_end(c, o, others))
		o->take(c, s, others);
}
