/* Computes the reachable states by saturation (Ciardo, Lüttgen and Siminiceanu, 2001), and learns on the way.
 *
 * A node is *saturated* if it is closed under the transitions that fire at its place and below. Nodes are
 * saturated from the bottom up, so a local step is exhausted in a small diagram before a global one fires.
 *
 * Unlike in the textbook, an image is first united with the states that are known, and saturated afterwards.
 * Saturating it alone would rebuild, step by step, subsets of the messages in flight that the union has already.
 *
 * Correctness: a transition that is learnt late leaves earlier nodes unsaturated, and saturation often skips
 * learning. So `find_reachable` repeats its pass until one has examined every node, and changed nothing.
 */
#include "diagrams/diagrams.h"

/* Marks an edge on the stack whose states have yet to take the transitions of its place. */
#define WAITING (1ull << 31)
/* After each four visits in vain, learning at a place skips one more visit, but at most this many. */
#define MOST_SKIPPED_VISITS 100

/* The results of a pass are cached for that pass alone, because a later one knows more transitions. */
#define IN_THIS_PASS(d, operation) ((operation) | (d)->pass << OPERATION_BITS)

static node saturate_from_below(diagrams *d, node set);

/* Add states with a value to the node that is on the stack from `base` on.
 * Return the position of its edge if that has gained some, and otherwise the end of the stack. */
static u64 add_to_open_node(diagrams *d, u64 base, u32 value, node below)
{
	u64 at = base + find_label(d->stack.items + base, d->stack.count - base, value);
	if (at == d->stack.count || LABEL(STACK(d, at)) != value) {
		append_word(d, &d->stack, 0);
		for (u64 i = d->stack.count - 1; i > at; i--)
			STACK(d, i) = STACK(d, i - 1);
		STACK(d, at) = PAIR(value, EMPTY);
		d->mail->work += (d->stack.count - at) / 16;
	}

	node known = CHILD(STACK(d, at) & ~WAITING);
	node more = unite(d, known, below);
	if (more == known)
		return d->stack.count;
	STACK(d, at) = PAIR(value, more) | WAITING;
	return at;
}

/* Fire the transitions of a place from the edge at a position of the open node.
 * Return a position before which no edge waits, provided that none did before this one. */
static u64 fire_from_edge(diagrams *d, u32 depth, u64 base, u64 at)
{
	u32 value = LABEL(STACK(d, at));
	node below = saturate_from_below(d, CHILD(STACK(d, at) & ~WAITING));
	STACK(d, at) = PAIR(value, below);

	u64 first_waiting = at;
	node updates = restrict_relation(d, d->places[depth / 2].relation, depth, value);
	for (u32 i = 0; updates && i < WIDTH_AT(d, updates, depth + 1); i++) {
		u64 update = EDGE_AT(d, updates, depth + 1, i);
		node image = compute_image(d, below, CHILD(update));
		u32 target = image ? take_update(d, LABEL(update), value) : NO_VALUE;
		if (target == NO_VALUE)
			continue;
		u64 changed = add_to_open_node(d, base, target, image);
		if (changed < first_waiting)
			first_waiting = changed;
	}
	count_work(d, 1);
	return first_waiting;
}

/* Learn from the states of the open node, unless learning at its place has long been in vain. */
static void learn_if_promising(diagrams *d, u32 depth, u64 base)
{
	place *here = d->places + depth / 2;
	if (!d->is_learning || !here->groups.count)
		return;
	u32 skipped = here->vain_visits / 4 < MOST_SKIPPED_VISITS ? here->vain_visits / 4 : MOST_SKIPPED_VISITS;
	if (++here->visits % (1 + skipped))
		return;

	u64 news = d->news;
	for (u64 at = base; at < d->stack.count; at++)
		learn_steps(d, depth / 2, LABEL(STACK(d, at)), CHILD(STACK(d, at)));
	here->vain_visits = d->news == news ? here->vain_visits + 1 : here->vain_visits / 2;
}

/* Fire the transitions of a place until no edge of the open node waits. Low values come first, since they
 * were found first and tend to lead to the others. */
static void fire_until_closed(diagrams *d, u32 depth, u64 base)
{
	for (u64 at = base; at < d->stack.count; at++)
		STACK(d, at) |= WAITING;

	u64 at = base;
	while (at < d->stack.count && !d->mail->is_paused)
		at = STACK(d, at) & WAITING ? fire_from_edge(d, depth, base, at) : at + 1;

	for (; at < d->stack.count; at++)
		STACK(d, at) &= ~WAITING;
}

/* Saturate a node whose children are saturated. */
static node saturate_node(diagrams *d, node set)
{
	u32 depth = DEPTH(d, set);
	const place *here = d->places + depth / 2;
	if (d->mail->is_paused || !(here->relation || here->groups.count))
		return set;
	node result;
	if (recall(d, IN_THIS_PASS(d, SATURATED), set, 0, &result))
		return result;

	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, set); i++)
		append_word(d, &d->stack, EDGE(d, set, i));
	node fired;
	do {
		fired = here->relation;
		fire_until_closed(d, depth, base);
		learn_if_promising(d, depth, base);
	} while (here->relation != fired && !d->mail->is_paused);

	result = finish_node(d, depth, base);
	remember_if_complete(d, IN_THIS_PASS(d, SATURATED), result, 0, result);
	return remember_if_complete(d, IN_THIS_PASS(d, SATURATED), set, 0, result);
}

/* Saturate any node. */
static node saturate_from_below(diagrams *d, node set)
{
	if (set == END || d->mail->is_paused)
		return set;
	node result;
	if (recall(d, IN_THIS_PASS(d, SATURATED_BELOW), set, 0, &result))
		return result;

	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, set); i++) {
		u64 edge = EDGE(d, set, i);
		PUSH_EDGE(d, LABEL(edge), saturate_from_below(d, CHILD(edge)));
	}
	result = saturate_node(d, finish_node(d, DEPTH(d, set), base));
	remember_if_complete(d, IN_THIS_PASS(d, SATURATED_BELOW), result, 0, result);
	return remember_if_complete(d, IN_THIS_PASS(d, SATURATED_BELOW), set, 0, result);
}

/* Make one pass: learn the steps from every node of a set without skipping any, and saturate it. */
static node learn_and_saturate(diagrams *d, node set)
{
	if (set == END || d->mail->is_paused)
		return set;
	node result;
	if (recall(d, IN_THIS_PASS(d, VERIFIED), set, 0, &result))
		return result;

	u32 depth = DEPTH(d, set);
	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, set); i++) {
		u64 edge = EDGE(d, set, i);
		PUSH_EDGE(d, LABEL(edge), learn_and_saturate(d, CHILD(edge)));
	}
	result = finish_node(d, depth, base);

	int has_steps_to_learn = d->is_learning && d->places[depth / 2].groups.count;
	for (u32 i = 0; has_steps_to_learn && i < WIDTH(d, result); i++)
		learn_steps(d, depth / 2, LABEL(EDGE(d, result, i)), CHILD(EDGE(d, result, i)));
	return remember_if_complete(d, IN_THIS_PASS(d, VERIFIED), set, 0, saturate_node(d, result));
}

/* Return the states that are reachable from a set, or after a pause some of them, along with that set.
 * Unless it `learns`, it takes only the transitions that are known. */
node find_reachable(diagrams *d, node set, int learns)
{
	d->is_learning = (u32)learns;
	while (set) {
		u64 news = d->news;
		node before = set;
		d->pass++;
		set = learn_and_saturate(d, set);
		if (d->mail->is_paused || !learns || (d->news == news && set == before))
			break;
	}
	return set;
}
