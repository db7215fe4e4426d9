/* The operations on sets of states. They always compute their whole result, even during a pause. */
#include "diagrams/diagrams.h"

/* Return the union of two sets, or of two relations. */
node unite(diagrams *d, node a, node b)
{
	if (!a || a == b)
		return b;
	if (!b)
		return a;
	if (a > b)
		return unite(d, b, a);
	node result;
	if (recall(d, UNION, a, b, &result))
		return result;

	u32 depth = DEPTH(d, a) < DEPTH(d, b) ? DEPTH(d, a) : DEPTH(d, b);
	u32 width_a = WIDTH_AT(d, a, depth);
	u32 width_b = WIDTH_AT(d, b, depth);
	u64 base = d->stack.count;
	u32 i = 0;
	u32 j = 0;
	while (i < width_a || j < width_b) {
		/* No label is as high as that of the word with all bits set. */
		u64 from_a = i < width_a ? EDGE_AT(d, a, depth, i) : ~0ull;
		u64 from_b = j < width_b ? EDGE_AT(d, b, depth, j) : ~0ull;
		if (LABEL(from_a) == LABEL(from_b))
			PUSH_EDGE(d, LABEL(from_a), unite(d, CHILD(from_a), CHILD(from_b)));
		else
			append_word(d, &d->stack, from_a < from_b ? from_a : from_b);
		i += LABEL(from_a) <= LABEL(from_b);
		j += LABEL(from_b) <= LABEL(from_a);
	}
	d->mail->work += (width_a + width_b) / 8;
	return remember(d, UNION, a, b, finish_node(d, depth, base));
}

/* Return the states of `a` that `b` lacks. */
node subtract(diagrams *d, node a, node b)
{
	if (!a || a == b)
		return EMPTY;
	if (!b)
		return a;
	node result;
	if (recall(d, DIFFERENCE, a, b, &result))
		return result;

	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, a); i++) {
		u64 edge = EDGE(d, a, i);
		PUSH_EDGE(d, LABEL(edge), subtract(d, CHILD(edge), find_child(d, b, LABEL(edge))));
	}
	return remember(d, DIFFERENCE, a, b, finish_node(d, DEPTH(d, a), base));
}

/* Return the states that are in both sets. */
node intersect(diagrams *d, node a, node b)
{
	if (a == b)
		return a;
	if (!a || !b)
		return EMPTY;
	if (a > b)
		return intersect(d, b, a);
	node result;
	if (recall(d, INTERSECTION, a, b, &result))
		return result;

	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, a); i++) {
		u64 edge = EDGE(d, a, i);
		PUSH_EDGE(d, LABEL(edge), intersect(d, CHILD(edge), find_child(d, b, LABEL(edge))));
	}
	return remember(d, INTERSECTION, a, b, finish_node(d, DEPTH(d, a), base));
}

/* Return the values that the states of a set have at some depths. `onto` is a chain with a node at each of
 * those, whose label is the least value of interest. States with a lower one are left out. */
node project(diagrams *d, node set, node onto)
{
	if (onto == END)
		return END;
	node result;
	if (recall(d, PROJECTION, set, onto, &result))
		return result;

	if (DEPTH(d, set) < DEPTH(d, onto)) {
		result = EMPTY;
		for (u32 i = 0; i < WIDTH(d, set); i++)
			result = unite(d, result, project(d, CHILD(EDGE(d, set, i)), onto));
		return remember(d, PROJECTION, set, onto, result);
	}

	u64 link = EDGE(d, onto, 0);
	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, set); i++) {
		u64 edge = EDGE(d, set, i);
		if (LABEL(edge) >= LABEL(link))
			PUSH_EDGE(d, LABEL(edge), project(d, CHILD(edge), CHILD(link)));
	}
	return remember(d, PROJECTION, set, onto, finish_node(d, DEPTH(d, set), base));
}
