/* Keeps timers, clocks and timestamps together in one zone (`symbolic/zones.h`).
 *
 * A delay lowers timers, raises clocks and leaves timestamps alone, so their values form no zone. But the
 * instants behind them do. A timer is its deadline minus the present, a clock is the present minus its start,
 * and a delay moves only the present. So each term is an edge between two nodes, and only the distances
 * between nodes matter. Nothing here knows which term is a timer: the edges arise from the arithmetic.
 *
 * A store has one node for each term, and a *link* that gives the term's other end. The links form a tree
 * whose root is node 0. If they are all 0, the nodes are simply the terms.
 */

/* A set of nodes or of terms has one bit for each. */
#define BIT(number) (1u << (number))

/* A term is its node minus the parent, or the parent minus its node if the link is reversed. */
#define MAKE_LINK(parent, is_reversed) (2 * (parent) + (is_reversed))
#define PARENT(link) ((u32)(link) >> 1)
#define IS_REVERSED(link) ((link) & 1)

/* Return the term of a node in a store. */
static inline difference read_term(const u64 *links, u32 node)
{
	u32 parent = PARENT(links[node]);
	return IS_REVERSED(links[node]) ? make_difference(parent, node, 0) : make_difference(node, parent, 0);
}

static inline u32 get_ends(difference d)
{
	return BIT(d.plus) | BIT(d.minus);
}

static inline int is_flat(const u64 *links, u32 nodes)
{
	while (--nodes)
		if (links[nodes])
			return 0;
	return 1;
}

/* ---- independent parts */

/* Return the *part* around some nodes: those `among` others that a term or a bound ties to them, other than
 * through the node `cut`. Seen from the cut, the part is independent of all the others. */
static u32 find_part(const zone *z, const difference *terms, u32 count, u32 cut, u32 around, u32 among)
{
	among &= ~BIT(cut);
	u32 part = around & among;
	for (u32 done = 0; done != part && part != among;) {
		u32 added = part & ~done;
		done = part;
		for (u32 i = 0; i < z->nodes; i++)
			for (u32 j = 0; added & BIT(i) && j < z->nodes; j++)
				if (among & ~part & BIT(j) && !are_independent(z, cut, i, j))
					part |= BIT(j);
		for (u32 i = 0; i < count; i++)
			if (get_ends(terms[i]) & part)
				part |= get_ends(terms[i]) & among;
	}
	return part;
}

/* Return the part of a term that can be moved without another term, or 0 if they are related. */
static u32 find_movable(const zone *z, const difference *terms, u32 count, difference moved, difference fixed)
{
	u32 part = find_part(z, terms, count, 0, get_ends(moved), ~0u >> (32 - z->nodes));
	return part & get_ends(fixed) ? 0 : part;
}

/* Move a movable part, with its own copy of node 0, so that its node `from` lies on the node `to` outside.
 * No term changes its values. Return false, and change nothing, if a distance would become too large. */
static int move_part(zone *z, difference *terms, u32 count, u32 part, u32 from, u32 to)
{
	i64 above[MOST_NODES], below[MOST_NODES];
	for (u32 i = 1; i < z->nodes; i++) {
		u32 old = i == from ? 0 : i; /* the copy takes the number that becomes free */
		above[i] = BOUND(z, old, from), below[i] = BOUND(z, from, old);
		if (part & BIT(i) && !(fits(above[i] + BOUND(z, to, 0)) && fits(below[i] + BOUND(z, 0, to))))
			return 0;
	}
	for (u32 i = 1; i < z->nodes; i++) {
		if (!(part & BIT(i)))
			continue;
		if (i != from)
			BOUND(z, i, from) = BOUND(z, i, 0), BOUND(z, from, i) = BOUND(z, 0, i);
		for (u32 j = 0; j < z->nodes; j++)
			if (!(part & BIT(j)))
				BOUND(z, i, j) = above[i] + BOUND(z, to, j), BOUND(z, j, i) = BOUND(z, j, to) + below[i];
	}
	for (difference *d = terms; d < terms + count; d++)
		if (get_ends(*d) & part) {
			d->plus = d->plus == from ? to : d->plus ? d->plus : from;
			d->minus = d->minus == from ? to : d->minus ? d->minus : from;
		}
	return 1;
}

/* Divide terms into *blocks* that take their values independently of each other. Give each term its block. */
static void find_blocks(const zone *z, const difference *terms, u32 count, u32 *blocks)
{
	u32 used = 0, unknown = 0;
	for (u32 i = 0; i < count; i++)
		if (!is_number(terms[i]))
			used |= get_ends(terms[i]), unknown |= BIT(i);
	for (u32 i = 0; i < count; i++)
		blocks[i] = unknown & BIT(i) ? unknown : BIT(i);
	for (u32 cut = 0; cut < z->nodes; cut++)
		for (u32 left = used & ~BIT(cut); left;) {
			u32 part = find_part(z, terms, count, cut, left & -left, left), members = 0;
			for (u32 i = 0; i < count; i++)
				members |= get_ends(terms[i]) & part ? BIT(i) : 0;
			for (u32 i = 0; i < count; i++)
				blocks[i] &= members & BIT(i) ? members : ~0u;
			left &= ~part;
		}
}

/* ---- from terms to a store */

/* The nodes of a new store, as differences in the zone from which it is projected, and their links. */
typedef struct term_tree {
	u32 count;
	difference nodes[MOST_NODES];
	u64 links[MOST_NODES];
	/* No chain of terms may connect two that depend on each other, such as a timer and an earlier round trip.
	 * The tree has then lost the distance between them, and its zone has more points than they have values. */
	int is_exact;
	difference lost;
} term_tree;

/* Return the same difference between the first of the nodes that are tied to its own. */
static difference normalise(const zone *z, difference d)
{
	u32 plus = 0, minus = 0;
	while (!are_tied(z, d.plus, plus))
		plus++;
	while (!are_tied(z, d.minus, minus))
		minus++;
	return simplify(z, make_difference(plus, minus, d.offset + BOUND(z, d.plus, plus) - BOUND(z, d.minus, minus)));
}

/* Add a term to a tree, if one of the `placed` nodes is at an end of it. */
static int place_term(term_tree *tree, u32 placed, u32 node, difference term)
{
	for (u32 is_reversed = 0; is_reversed < 2; is_reversed++, term = negate(term))
		for (u32 parent = 0; parent < tree->count; parent++) {
			difference from = tree->nodes[parent];
			if (placed & BIT(parent) && from.plus == term.minus && fits(from.offset + term.offset)) {
				tree->nodes[node] = make_difference(term.plus, from.minus, from.offset + term.offset);
				tree->links[node] = MAKE_LINK(parent, is_reversed);
				return 1;
			}
		}
	return 0;
}

/* Add the terms that a chain of others connects with one, which starts at the root. Return the set of them. */
static u32 place_connected(term_tree *tree, const difference *terms, u32 first, u32 among)
{
	u32 placed = BIT(0);
	tree->nodes[0] = make_difference(terms[first].minus, terms[first].minus, 0);
	for (u32 before = 0; before != placed;) {
		before = placed;
		for (u32 i = first; i < tree->count; i++)
			if (among & ~placed & BIT(i) && place_term(tree, placed, i, terms[i]))
				placed |= BIT(i);
	}
	return placed;
}

/* Make the tree in which each term is a node. Its zone may have more points than the terms have values. */
static void build_flat_tree(term_tree *tree, const difference *terms, u32 count)
{
	tree->count = count;
	for (u32 i = 0; i < count; i++)
		tree->nodes[i] = terms[i], tree->links[i] = 0;
}

static int fits_tree(const zone *z, const term_tree *tree)
{
	for (const difference *d = tree->nodes; d < tree->nodes + tree->count; d++)
		if (!fits(find_highest(z, *d)) || !fits(find_lowest(z, *d)))
			return 0;
	return 1;
}

/* Make the tree for some terms, of which the first is zero. Return false if they are too large.
 *
 * Each block starts at the root, so that a store does not depend on where the step has left its parts.
 */
static int build_tree(const zone *z, term_tree *tree, const difference *given, u32 count)
{
	difference terms[MOST_NODES];
	u32 blocks[MOST_NODES], starts = 0;
	build_flat_tree(tree, given, count);
	tree->is_exact = 1;
	for (u32 i = 0; i < count; i++)
		starts |= is_number(given[i]) ? 0 : BIT(given[i].minus);
	if (!(starts & (starts - 1)))
		return fits_tree(z, tree);
	for (u32 i = 0; i < count; i++)
		if (!fits((terms[i] = normalise(z, given[i])).offset))
			return 0;
	find_blocks(z, terms, count, blocks);
	for (u32 i = 1, done = 0; i < count; i++) {
		if (done & BIT(i))
			continue;
		if (done & blocks[i])
			tree->is_exact = 0, tree->lost = make_difference(terms[i].minus, terms[lowest(blocks[i])].minus, 0);
		done |= place_connected(tree, terms, i, blocks[i] & ~done);
	}
	return fits_tree(z, tree);
}

/* Return whether the values of some differences form a zone. The first is zero. */
static int can_project(const zone *z, const difference *nodes, u32 count)
{
	term_tree tree;
	return build_tree(z, &tree, nodes, count) && tree.is_exact && is_flat(tree.links, tree.count);
}

/* Return the store with the smallest zone around the nodes of a tree. */
static box *project_tree(ctx *c, const zone *z, const term_tree *tree)
{
	box *made = allocate_zone(c, tree->count);
	zone projected = view_zone(made->item);
	for (u32 i = 0; i < tree->count; i++)
		for (u32 j = 0; j < tree->count; j++)
			BOUND(&projected, i, j) = bound_gap(z, tree->nodes[i], tree->nodes[j]);
	copy(get_links(&projected) + 1, tree->links + 1, tree->count - 1);
	return made;
}

/* ---- from the links of one store to the terms of another */

/* Replace the terms in a tree by the nodes that its links give. Return false if one is no difference.
 *
 * With some `room` for a copy of the zone, which then replaces it, parts are moved as needed.
 */
static int follow_links(zone *z, term_tree *tree, i64 *room)
{
	difference *nodes = tree->nodes;
	for (u32 done = 1; done != ~0u >> (32 - tree->count);)
		for (u32 i = 1; i < tree->count; i++) {
			u32 parent = PARENT(tree->links[i]);
			if (done & BIT(i) || !(done & BIT(parent)))
				continue;
			done |= BIT(i);
			nodes[i] = IS_REVERSED(tree->links[i]) ? negate(nodes[i]) : nodes[i];
			if (!parent || add_differences(z, nodes[parent], nodes[i], &nodes[i]))
				continue;
			u32 part = room ? find_movable(z, nodes, tree->count, nodes[i], nodes[parent]) : 0;
			if (!part)
				return 0;
			if (z->bounds != room)
				copy((u64 *)room, (const u64 *)z->bounds, z->nodes * z->stride), z->bounds = room;
			move_part(z, nodes, tree->count, part, nodes[i].minus, nodes[parent].plus);
			if (!add_differences(z, nodes[parent], nodes[i], &nodes[i]))
				return 0;
		}
	return 1;
}
