/* Finds the states of a set that are at rest, and those from which some steps lead to a goal.
 *
 * Both use only known transitions, so they are exact only once `find_reachable` has ended.
 * `classes` selects the steps by the bits of their tags.
 */
#include "diagrams/diagrams.h"

#define KEY_DEPTH (1u << 29)

/* ---- States at rest */

/* Return the states that no transition changes. Those of the relation `keeping` have changed nothing above this
 * set, and those of `changing` have. */
static node remove_changed(diagrams *d, node set, node keeping, node changing)
{
	if (changing == END || d->mail->is_paused)
		return EMPTY;
	if (keeping <= END && !changing)
		return set;

	/* The cache has room for two operands, so a node stands for the two relations. */
	u64 base = d->stack.count;
	append_word(d, &d->stack, PAIR(keeping, changing));
	node key = finish_node(d, KEY_DEPTH, base);
	node result;
	if (recall(d, RESTING, set, key, &result))
		return result;

	u32 depth = DEPTH(d, set);
	for (u32 i = 0; i < WIDTH(d, set); i++) {
		u32 value = LABEL(EDGE(d, set, i));
		node keeping_below = EMPTY;
		node changing_below = EMPTY;

		node updates = restrict_relation(d, changing, depth, value);
		for (u32 j = 0; updates && j < WIDTH_AT(d, updates, depth + 1); j++)
			changing_below = unite(d, changing_below, CHILD(EDGE_AT(d, updates, depth + 1, j)));

		updates = restrict_relation(d, keeping, depth, value);
		for (u32 j = 0; updates && j < WIDTH_AT(d, updates, depth + 1); j++) {
			u64 update = EDGE_AT(d, updates, depth + 1, j);
			if (compute_update(d, LABEL(update), value) == value)
				keeping_below = unite(d, keeping_below, CHILD(update));
			else
				changing_below = unite(d, changing_below, CHILD(update));
		}
		PUSH_EDGE(d, value, remove_changed(d, CHILD(EDGE(d, set, i)), keeping_below, changing_below));
	}
	return remember_if_complete(d, RESTING, set, key, finish_node(d, depth, base));
}

/* Return the states of a set that no step changes. After a pause the result means nothing. */
node find_resting(diagrams *d, node set, u32 classes)
{
	choose_relations(d, classes);
	for (u32 p = d->level_count; p-- && set;)
		set = remove_changed(d, set, (node)d->chosen_relations.items[p], EMPTY);
	return set;
}

/* ---- Ancestors, by saturating backwards within the reachable states (Zhao and Ciardo, 2009)
 *
 * An update has no inverse. So each edge of `all` is followed forwards, and its target is looked up. */

/* Return the states of `all` from which a relation leads into a set. */
static node compute_preimage(diagrams *d, node all, node set, node relation)
{
	if (!set || d->mail->is_paused)
		return EMPTY;
	if (relation == END)
		return intersect(d, all, set);
	node result;
	if (recall(d, PREIMAGE | relation, all, set, &result))
		return result;

	u32 depth = DEPTH(d, all);
	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, all); i++) {
		u64 edge = EDGE(d, all, i);
		node updates = restrict_relation(d, relation, depth, LABEL(edge));
		node found = EMPTY;
		for (u32 j = 0; updates && j < WIDTH_AT(d, updates, depth + 1) && found != CHILD(edge); j++) {
			u64 update = EDGE_AT(d, updates, depth + 1, j);
			node target = find_child(d, set, compute_update(d, LABEL(update), LABEL(edge)));
			found = unite(d, found, compute_preimage(d, CHILD(edge), target, CHILD(update)));
		}
		PUSH_EDGE(d, LABEL(edge), found);
	}
	d->mail->work += WIDTH(d, all) / 4;
	return remember_if_complete(d, PREIMAGE | relation, all, set, finish_node(d, depth, base));
}

static node close_backwards(diagrams *d, node all, node set, u32 classes);

/* Push two words for each transition between two edges of `all`, given by their positions. The first words
 * are PAIR(target, number) and come sorted. Then follows PAIR(source, rest of the relation) for each number.
 * Edges that `set` has in full need no transitions. Return how many there are. */
static u64 push_arrows(diagrams *d, node all, node set)
{
	u32 depth = DEPTH(d, all);
	u32 width = WIDTH(d, all);
	u64 base = d->stack.count;
	for (u32 source = 0; source < width; source++) {
		u64 edge = EDGE(d, all, source);
		if (find_child(d, set, LABEL(edge)) == CHILD(edge))
			continue;
		node updates = restrict_relation(d, (node)d->chosen_relations.items[depth / 2], depth, LABEL(edge));
		for (u32 j = 0; updates && j < WIDTH_AT(d, updates, depth + 1); j++) {
			u64 update = EDGE_AT(d, updates, depth + 1, j);
			u32 value = compute_update(d, LABEL(update), LABEL(edge));
			u64 target = find_label(&EDGE(d, all, 0), width, value);
			if (target < width && LABEL(EDGE(d, all, target)) == value) {
				append_word(d, &d->stack, target);
				append_word(d, &d->stack, PAIR(source, CHILD(update)));
			}
		}
	}

	/* The targets and sources alternate so far. */
	u64 count = (d->stack.count - base) / 2;
	for (u64 number = 0; number < count; number++)
		append_word(d, &d->stack, STACK(d, base + 2 * number + 1));
	for (u64 number = 0; number < count; number++)
		STACK(d, base + number) = PAIR(STACK(d, base + 2 * number), number);
	for (u64 number = 0; number < count; number++)
		STACK(d, base + count + number) = STACK(d, base + 2 * count + number);
	d->stack.count = base + 2 * count;
	sort_ascending(d->stack.items + base, count);
	count_work(d, width + count);
	return count;
}

/* Add to a subset of `all` the ancestors by the transitions of its place. Its children are closed already. */
static node close_node_backwards(diagrams *d, node all, node set, u32 classes)
{
	if (set == all || d->mail->is_paused || !d->chosen_relations.items[DEPTH(d, set) / 2])
		return set;
	u32 operation = ANCESTORS | classes << OPERATION_BITS;
	node result;
	if (recall(d, operation, all, set, &result))
		return result;

	/* The stack gets the arrows, then PAIR(is queued, states found) for each edge of `all`, then a queue. */
	u32 width = WIDTH(d, all);
	u64 arrows = d->stack.count;
	u64 arrow_count = push_arrows(d, all, set);
	u64 found = d->stack.count;
	for (u32 i = 0; i < width; i++) {
		node known = find_child(d, set, LABEL(EDGE(d, all, i)));
		append_word(d, &d->stack, PAIR(known != EMPTY, known));
	}
	u64 queue = d->stack.count;
	for (u32 i = 0; i < width; i++) {
		if (STACK(d, found + i))
			append_word(d, &d->stack, i);
	}

	for (; queue < d->stack.count && !d->mail->is_paused; queue++) {
		u32 target = (u32)STACK(d, queue);
		node goal = close_backwards(d, CHILD(EDGE(d, all, target)), CHILD(STACK(d, found + target)), classes);
		STACK(d, found + target) = goal;

		u64 at = find_label(d->stack.items + arrows, arrow_count, target);
		for (; at < arrow_count && LABEL(STACK(d, arrows + at)) == target; at++) {
			u64 arrow = STACK(d, arrows + arrow_count + CHILD(STACK(d, arrows + at)));
			u32 source = LABEL(arrow);
			u64 before = STACK(d, found + source);
			node everything = CHILD(EDGE(d, all, source));
			if (CHILD(before) == everything)
				continue;
			node more = unite(d, CHILD(before), compute_preimage(d, everything, goal, CHILD(arrow)));
			if (more == CHILD(before))
				continue;
			STACK(d, found + source) = PAIR(1, more);
			if (!LABEL(before))
				append_word(d, &d->stack, source);
		}
	}

	u64 base = d->stack.count;
	for (u32 i = 0; i < width; i++)
		PUSH_EDGE(d, LABEL(EDGE(d, all, i)), CHILD(STACK(d, found + i)));
	result = finish_node(d, DEPTH(d, all), base);
	d->stack.count = arrows;
	remember_if_complete(d, operation, all, result, result);
	return remember_if_complete(d, operation, all, set, result);
}

/* Add to a subset of `all` the ancestors by the transitions of its place and of those below. */
static node close_backwards(diagrams *d, node all, node set, u32 classes)
{
	if (!set || set == all || d->mail->is_paused)
		return set;
	u32 operation = ANCESTORS_BELOW | classes << OPERATION_BITS;
	node result;
	if (recall(d, operation, all, set, &result))
		return result;

	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, set); i++) {
		u64 edge = EDGE(d, set, i);
		PUSH_EDGE(d, LABEL(edge), close_backwards(d, find_child(d, all, LABEL(edge)), CHILD(edge), classes));
	}
	result = close_node_backwards(d, all, finish_node(d, DEPTH(d, set), base), classes);
	remember_if_complete(d, operation, all, result, result);
	return remember_if_complete(d, operation, all, set, result);
}

/* Return a subset of `all`, and the states of `all` from which steps lead to it; after a pause some of them. */
node find_ancestors(diagrams *d, node all, node goal, u32 classes)
{
	choose_relations(d, classes);
	return close_backwards(d, all, goal, classes);
}
