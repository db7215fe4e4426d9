/* Unites two regions of one shape (`regions.h`) into a single zone, so that a shape keeps few regions.
 *
 * A *region* has the wide integers of a symbolic state: a *handle* in each *slot*, which is a small number (a
 * *literal*) or names a term, and a store that constrains the terms. In a store that is a *zone*, each term is
 * the distance between its own *node* and a parent, which its *link* names (`term_trees.h`). The *hull* of two
 * zones is the smallest zone that contains both.
 *
 * The two may have different terms and links, so both are first projected onto common nodes. For example, the
 * slots `(a, a, 3)` and `(b, c, 3)` need one node for the pair `(a, b)`, and one for `(a, c)`. The result is the
 * hull of the two projections.
 *
 * The hull always contains both regions. It contains nothing else if the projections are exact (`can_project`)
 * and `hull_adds_points` is false. Only a coarse search omits that last test. Finding no union is always safe.
 *
 * The two regions are the *sides* 0 and 1 of a `pairing`, which has each side's handle for each common node.
 */

/* The common nodes of two regions, which are its *sides* 0 and 1. */
typedef struct pairing {
	u32 count;
	zone zones[2];              /* the stored zone of each side */
	i64 handles[2][MOST_NODES]; /* for each side, its handle for each common node */
} pairing;

/* Give a common node to each distinct pair of handles that two regions have in one slot, and write the slots of
 * their union to `united`. Return false if that takes too many nodes. */
static int pair_slots(const box *first, const box *second, pairing *pairs, i64 *united)
{
	i64 *first_handles = pairs->handles[0];
	i64 *second_handles = pairs->handles[1];
	pairs->zones[0] = view_zone(get_store(first));
	pairs->zones[1] = view_zone(get_store(second));
	first_handles[0] = second_handles[0] = 0; /* node 0 is zero on both sides */
	pairs->count = 1;

	for (u32 i = 0; i < SLOT_COUNT(first); i++) {
		i64 a = SLOTS(first)[i];
		i64 b = SLOTS(second)[i];
		if (a == b && IS_LITERAL(a)) {
			united[i] = a;
			continue;
		}

		u32 node = 1;
		while (node < pairs->count && (first_handles[node] != a || second_handles[node] != b))
			node++;
		if (node == MOST_NODES)
			return 0;
		if (node == pairs->count) {
			first_handles[node] = a;
			second_handles[node] = b;
			pairs->count++;
		}
		united[i] = NODE_HANDLE(node);
	}
	return 1;
}

/* Return the link that a common node has in the stored zone of one side. That zone has its own numbers for
 * nodes, so the parent is translated to the first common node that stands for it. */
static u64 translate_link(const pairing *pairs, u32 side, u32 node)
{
	const i64 *handles = pairs->handles[side];
	if (IS_LITERAL(handles[node]))
		return 0; /* a number is measured from the root */
	u64 link = get_links(&pairs->zones[side])[NODE_OF(handles[node])];
	if (PARENT(link) == 0)
		return link;

	/* Each term of a store is in some slot, so the parent has a common node too. */
	u32 parent = 1;
	while (handles[parent] != NODE_HANDLE(PARENT(link)))
		parent++;
	return MAKE_LINK(parent, IS_REVERSED(link));
}

/* Return one side of a pairing as a stored zone over the common nodes, with the links of `linking_side`.
 * Return NULL if no such zone has exactly its values. */
static box *project_side(ctx *c, const pairing *pairs, u32 side, u32 linking_side)
{
	zone z = pairs->zones[side];
	term_tree tree;
	tree.count = pairs->count;
	for (u32 node = 0; node < tree.count; node++) {
		tree.links[node] = translate_link(pairs, linking_side, node);
		tree.nodes[node] = simplify(&z, read_handle(&z, pairs->handles[side][node]));
	}
	/* So far `tree.nodes` has the terms. Adding them up along the links gives the values of the nodes. */
	if (!follow_links(&z, &tree, WORKSPACE(c)->scratch_matrix) || !can_project(&z, &tree))
		return 0;
	return project_tree(c, &z, &tree);
}

/* Enlarge the zone `hull` so that it contains `added` too. Return false, and change nothing, if the two do not
 * touch, or if that would add other points and `may_add` is false. */
static int extend_hull(zone hull, zone added, int may_add)
{
	if (!are_adjacent(&hull, &added))
		return 0;
	if (!may_add && hull_adds_points(&hull, &added))
		return 0;
	for (u32 i = 0; i < hull.nodes; i++)
		for (u32 j = 0; j < hull.nodes; j++)
			BOUND(&hull, i, j) = bound_hull(&hull, &added, i, j);
	return 1;
}

/* Return a region with the values of two others, or NULL if none is found.
 * Unless it `may_add` values, it has exactly theirs. */
static const box *unite(ctx *c, const box *first, const box *second, int may_add)
{
	if (!are_zones(first, second) || are_apart(first, second))
		return 0;
	pairing pairs;
	i64 *united_slots = WORKSPACE(c)->slots;
	if (!pair_slots(first, second, &pairs, united_slots))
		return 0;

	/* Both sides need the same links. Try those of the second region, and then those of the first. */
	for (int side = 1; side >= 0; side--) {
		box *other = project_side(c, &pairs, 1 - side, side);
		if (!other)
			continue;
		box *store = project_side(c, &pairs, side, side);
		if (!store)
			continue;
		if (!extend_hull(view_zone(store->item), view_zone(other->item), may_add))
			return 0;
		return make_region(c, united_slots, SLOT_COUNT(first), store);
	}
	return 0;
}

/* Unite two regions for subsumption, as precisely as the search requires. Return NULL if they stay separate. */
static const box *join_regions(ctx *c, const box *first, const box *second)
{
	/* A coarse search may over-approximate, but only if both regions have the same handle in each slot.
	 * The hull then still knows which slots are equal. */
	int may_add = c->settings->precision == COARSE;
	if (may_add) {
		for (u32 i = 0; i < SLOT_COUNT(first); i++) {
			i64 a = SLOTS(first)[i];
			i64 b = SLOTS(second)[i];
			if (a == b)
				continue;
			if (IS_LITERAL(a) && IS_LITERAL(b))
				return 0; /* likely a counter, of which later hulls would lose too much */
			may_add = 0;
		}
	}
	return unite(c, first, second, may_add);
}
