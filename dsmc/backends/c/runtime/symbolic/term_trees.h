/* Projects a zone onto some terms, which gives the stored zone of a state.
 *
 * A *zone* bounds the distances between unknown integers, its *nodes* (`zones.h`). A *term* is a difference
 * `plus - minus + offset` of two nodes, and is measured from its *origin* `minus`. A *block* is a set of terms
 * whose values are independent of all others. Sets are bit masks.
 *
 * A `term_tree` plans the new zone: `nodes[i]` is the value of its node `i`, as a difference in the source zone
 * `z`.
 *
 * A term is an edge between two nodes (`deadlines.h`). A stored zone has one node for each term, and a *link*
 * to the term's other end, its *parent*. The links form a tree whose root is node 0. In a *flat* tree every
 * link is 0, so the nodes are simply the terms.
 *
 * Example: for a clock `now - start` and a timer `deadline - now`, the root is `start`. Node 1 is `now - start`
 * with the parent 0, and node 2 is `deadline - start` with the parent 1.
 *
 * The projection never loses a value, since each of its bounds holds in the source zone. It adds none if all
 * nodes of each independent block are measured from one origin: it then only leaves out rows and columns of a
 * tight matrix. `term_tree.is_exact` says whether that is so.
 */

/* A term is its node minus the parent, or the parent minus its node if the link is reversed. */
#define MAKE_LINK(parent, is_reversed) (2 * (parent) + (is_reversed))
#define PARENT(link) ((u32)(link) >> 1)
#define IS_REVERSED(link) ((link) & 1)

/* The plan for a new stored zone. */
typedef struct term_tree {
	u32 count;
	difference nodes[MOST_NODES]; /* the value of each new node, in the source zone */
	u64 links[MOST_NODES];
	/* False if two terms depend on each other, but no chain of terms connects them, as with a timer and an
	 * earlier round trip. Only `build_tree` sets these two fields. */
	int is_exact;
	difference lost;              /* if so, the distance between two such terms, which the tree lacks */
} term_tree;

/* Return the term that a node of a stored zone stands for: the edge between it and its parent.
 * That is `node - parent`, or `parent - node` if the link is reversed. */
static inline difference read_term(const u64 *links, u32 node)
{
	u32 parent = PARENT(links[node]);
	if (IS_REVERSED(links[node]))
		return make_difference(parent, node, 0);
	return make_difference(node, parent, 0);
}

/* Return whether each term of a tree is simply its node. */
static inline int is_flat(const term_tree *tree)
{
	for (u32 node = 1; node < tree->count; node++)
		if (tree->links[node])
			return 0;
	return 1;
}

/* Return whether the values of all nodes of a tree are small enough for a zone. */
static int fits_tree(const zone *z, const term_tree *tree)
{
	for (const difference *node = tree->nodes; node < tree->nodes + tree->count; node++)
		if (!fits_zone(find_highest(z, *node)) || !fits_zone(find_lowest(z, *node)))
			return 0;
	return 1;
}

/* ---- Choosing the links */

/* Return an equal difference, in which each node is replaced by the first one at a fixed distance from it.
 * Terms that meet up to a constant then share a node: if `b` is always `a + 3`, then `b - c` becomes `a - c + 3`.
 * Each loop ends at the node itself at the latest. */
static difference normalise(const zone *z, difference d)
{
	u32 plus = 0;
	while (!have_fixed_distance(z, d.plus, plus))
		plus++;
	u32 minus = 0;
	while (!have_fixed_distance(z, d.minus, minus))
		minus++;
	i64 offset = d.offset + BOUND(z, d.plus, plus) - BOUND(z, d.minus, minus);
	return simplify(z, make_difference(plus, minus, offset));
}

/* Try to add a term to a tree as `node`, below one of the set of `attached` nodes. Return whether it did.
 * A parent `x - origin` fits the term `y - x`, or reversed the term `x - y`. The node is then `y - origin`. */
static int attach_term(term_tree *tree, u32 attached, u32 node, difference term)
{
	for (u32 is_reversed = 0; is_reversed <= 1; is_reversed++) {
		if (is_reversed)
			term = negate(term);
		for (u32 parent = 0; parent < tree->count; parent++) {
			const difference *base = &tree->nodes[parent];
			if (!(attached & BIT(parent)) || base->plus != term.minus)
				continue;
			i64 offset = base->offset + term.offset;
			if (!fits_zone(offset))
				continue;
			tree->nodes[node] = make_difference(term.plus, base->minus, offset);
			tree->links[node] = MAKE_LINK(parent, is_reversed);
			return 1;
		}
	}
	return 0;
}

/* Attach the term `first` to the root of a tree, and then all later `candidates` that a chain of terms connects
 * with it. Return the set of the attached nodes, including the root. */
static u32 attach_connected(term_tree *tree, const difference *terms, u32 first, u32 candidates)
{
	/* The root is zero. Written as `origin - origin`, it fits the first term. */
	u32 origin = terms[first].minus;
	tree->nodes[0] = make_difference(origin, origin, 0);

	u32 attached = BIT(0);
	u32 before;
	do {
		before = attached;
		for (u32 i = first; i < tree->count; i++)
			if ((candidates & ~attached & BIT(i)) && attach_term(tree, attached, i, terms[i]))
				attached |= BIT(i);
	} while (attached != before);
	return attached;
}

/* Build the tree in which each term is a node. Its zone may have more points than the terms have values. */
static void build_flat_tree(term_tree *tree, const difference *terms, u32 count)
{
	tree->count = count;
	for (u32 i = 0; i < count; i++) {
		tree->nodes[i] = terms[i];
		tree->links[i] = 0;
	}
}

/* Build the tree for some terms, of which the first is zero. Return false if their values are too large. */
static int build_tree(const zone *z, term_tree *tree, const difference *terms, u32 count)
{
	/* The flat tree is exact if all terms are measured from the same node. */
	build_flat_tree(tree, terms, count);
	tree->is_exact = 1;
	u32 origins = 0;
	for (u32 i = 0; i < count; i++)
		if (!is_constant(terms[i]))
			origins |= BIT(terms[i].minus);
	int has_one_origin = (origins & (origins - 1)) == 0; /* at most one bit is set */
	if (has_one_origin)
		return fits_tree(z, tree);

	difference edges[MOST_NODES];
	for (u32 i = 0; i < count; i++) {
		edges[i] = normalise(z, terms[i]);
		if (!fits_zone(edges[i].offset))
			return 0;
	}

	/* Each independent block starts at the root, so the result does not depend on where a step has moved it. */
	u32 blocks[MOST_NODES];
	find_blocks(z, edges, count, blocks);
	u32 attached = 0;
	for (u32 i = 1; i < count; i++) {
		if (attached & BIT(i))
			continue;
		if (attached & blocks[i]) { /* its block has been started, but no chain has led to this term */
			u32 first_of_block = (u32)lowest(blocks[i]);
			tree->is_exact = 0;
			tree->lost = make_difference(edges[i].minus, edges[first_of_block].minus, 0);
		}
		attached |= attach_connected(tree, edges, i, blocks[i] & ~attached);
	}
	return fits_tree(z, tree);
}

/* ---- Following given links */

/* Compute the nodes of a tree whose links are given. On entry `tree->nodes` has the terms, and each is replaced
 * by its parent's node plus or minus that term. Return false if such a sum is no difference.
 *
 * If `scratch` is not NULL, independent parts are moved to make the sums differences. The matrix is copied there
 * first, and `z` then refers to the copy, since a stored zone must not change.
 */
static int follow_links(zone *z, term_tree *tree, i64 *scratch)
{
	difference *nodes = tree->nodes;
	u32 done = BIT(0);
	while (done != BITS_BELOW(tree->count)) /* a parent may come after its child, so this can take several passes */
		for (u32 i = 1; i < tree->count; i++) {
			u32 parent = PARENT(tree->links[i]);
			if ((done & BIT(i)) || !(done & BIT(parent)))
				continue;
			done |= BIT(i);
			if (IS_REVERSED(tree->links[i]))
				nodes[i] = negate(nodes[i]);
			if (parent == 0 || add_differences(z, nodes[parent], nodes[i], &nodes[i]))
				continue;

			/* No node cancels. Move the term so that it begins where its parent ends, and try again. */
			if (!scratch)
				return 0;
			u32 part = find_movable(z, nodes, tree->count, nodes[i], nodes[parent]);
			if (!part)
				return 0;
			if (z->bounds != scratch) {
				copy((u64 *)scratch, (const u64 *)z->bounds, z->nodes * z->stride);
				z->bounds = scratch;
			}
			if (!move_part(z, nodes, tree->count, part, nodes[i].minus, nodes[parent].plus))
				return 0;
			if (!add_differences(z, nodes[parent], nodes[i], &nodes[i]))
				return 0;
		}
	return 1;
}

/* ---- Projecting */

/* Return whether the values of a tree's nodes form a zone, so that `project_tree` adds no point.
 * They do if those nodes, taken as terms, have an exact tree without links. */
static int can_project(const zone *z, const term_tree *tree)
{
	term_tree trial;
	return build_tree(z, &trial, tree->nodes, tree->count) && trial.is_exact && is_flat(&trial);
}

/* Return the smallest stored zone that has all values of a tree's nodes, with the links of that tree. */
static box *project_tree(ctx *c, const zone *z, const term_tree *tree)
{
	box *store = allocate_zone(c, tree->count);
	zone projected = view_zone(store->item);
	for (u32 i = 0; i < tree->count; i++)
		for (u32 j = 0; j < tree->count; j++)
			BOUND(&projected, i, j) = bound_gap(z, tree->nodes[i], tree->nodes[j]);
	copy(get_links(&projected) + 1, tree->links + 1, tree->count - 1); /* node 0 has no link */
	return store;
}
