/* Breadth-first trees, which give the shortest paths of a lasso.
 *
 * The array `nodes` of a tree is also the queue of its search. A node enters it at most once, so it cannot
 * overflow. Nodes are visited in the same order as in `engine/liveness/paths.py`, so that both engines
 * find the same paths.
 *
 * `depths` is indexed like `nodes`, but `parents` and `parent_labels` by the nodes of the graph. A root is its
 * own parent, with the label UNFAIR, and a node outside the tree has the parent NO_NODE.
 *
 * Terms:
 *
 *   lasso    a counterexample: a path from an initial node, the *stem*, and then a cycle
 *   fact     a bit which says that a predicate of a property may be true in a node, or may be false
 *   pattern  the violating runs: from a node with the *trigger* facts on, the *pending* facts stay true
 */
#include "liveness/liveness.h"

/* Prepare an empty tree for a graph. Return false if memory runs out. It must be closed in either case. */
int open_bfs_tree(bfs_tree *tree, const graph *g)
{
	u64 capacity = g->node_count + 1;
	tree->count = 0;
	tree->nodes = allocate_in_large_pages(capacity, sizeof(u32));
	tree->depths = allocate_in_large_pages(capacity, sizeof(u32));
	tree->parents = allocate_in_large_pages(capacity, sizeof(u32));
	tree->parent_labels = allocate_in_large_pages(capacity, sizeof(u32));
	if (!tree->nodes || !tree->depths || !tree->parents || !tree->parent_labels)
		return 0;

	memset(tree->parents, 0xff, capacity * sizeof(u32)); /* each becomes NO_NODE */
	return 1;
}

/* Free the arrays of a tree. */
void close_bfs_tree(bfs_tree *tree)
{
	deallocate(tree->nodes);
	deallocate(tree->depths);
	deallocate(tree->parents);
	deallocate(tree->parent_labels);
}

/* Free a tree that `create_bfs_tree` has allocated. */
void dsmc_tree_close(bfs_tree *tree)
{
	close_bfs_tree(tree);
	deallocate(tree);
}

/* Allocate an empty tree for a graph. Return NULL if memory runs out. */
bfs_tree *create_bfs_tree(const graph *g)
{
	bfs_tree *tree = allocate(sizeof *tree);
	if (tree && !open_bfs_tree(tree, g)) {
		dsmc_tree_close(tree);
		return NULL;
	}
	return tree;
}

/* Add a node with the edge that leads to it, unless the tree has that node. A root is its own parent. */
void add_to_bfs_tree(bfs_tree *tree, u32 node, u32 parent, u32 label, u32 depth)
{
	if (tree->parents[node] != NO_NODE)
		return;
	tree->parents[node] = parent;
	tree->parent_labels[node] = label;
	tree->nodes[tree->count] = node;
	tree->depths[tree->count] = depth;
	tree->count++;
}

/* Add the next level to a tree whose last level begins at `level_start`. Only nodes with all required facts
 * are added. Return the position at which the new level begins. */
static u64 add_bfs_level(bfs_tree *tree, const graph *g, u64 level_start, u64 required_facts)
{
	u64 level_end = tree->count;
	for (u64 i = level_start; i < level_end; i++) {
		u32 node = tree->nodes[i];
		u32 next_depth = tree->depths[i] + 1;
		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
			u32 target = g->targets[edge];
			if (!required_facts || HAS_ALL_FACTS(g->facts[target], required_facts))
				add_to_bfs_tree(tree, target, node, g->labels[edge], next_depth);
		}
	}
	return level_end;
}

/* Return the tree of all nodes that the initial nodes reach, or NULL if memory runs out. */
bfs_tree *dsmc_tree_from_initial(const graph *g)
{
	bfs_tree *tree = create_bfs_tree(g);
	if (!tree)
		return NULL;
	for (u32 node = 0; node < g->initial_count; node++)
		add_to_bfs_tree(tree, node, /* parent */ node, UNFAIR, /* depth */ 0);

	u64 level_start = 0;
	while (level_start < tree->count)
		level_start = add_bfs_level(tree, g, level_start, /* required_facts */ 0);
	return tree;
}

/* Fill an empty tree with the nodes that a run reaches from a trigger while the pending facts stay true.
 *
 * `reachable` is the tree from the initial nodes. Each trigger becomes a root at the depth that it has there.
 * So a depth in the new tree is the length of a whole stem, from an initial node through a trigger. */
void find_pending_nodes(bfs_tree *tree, const graph *g, const bfs_tree *reachable,
			const violation_pattern *pattern)
{
	u64 root_facts = pattern->trigger | pattern->pending;
	u64 candidate = 0; /* the next position in `reachable`, which is sorted by depth */
	u64 level_start = 0;

	/* Each turn adds the triggers of one depth to the last level, and then expands that level. */
	for (u32 depth = 0; candidate < reachable->count || level_start < tree->count; depth++) {
		for (; candidate < reachable->count && reachable->depths[candidate] == depth; candidate++) {
			u32 node = reachable->nodes[candidate];
			if (HAS_ALL_FACTS(g->facts[node], root_facts))
				add_to_bfs_tree(tree, node, node, UNFAIR, depth);
		}
		if (pattern->starts_initially)
			candidate = reachable->count; /* there are no roots beyond depth 0 */
		level_start = add_bfs_level(tree, g, level_start, pattern->pending);
	}
}

/* Return the number of edges on the path from a root to a node of a tree. */
u64 dsmc_tree_path_length(const bfs_tree *tree, u32 last)
{
	u64 length = 0;
	for (u32 node = last; tree->parents[node] != node; node = tree->parents[node])
		length++;
	return length;
}

/* Write the path from a root to a node of a tree, and return its number of edges.
 * `labels[i]` belongs to the edge from `nodes[i]` to `nodes[i + 1]`. */
u64 dsmc_tree_path(const bfs_tree *tree, u32 last, u32 *nodes, u32 *labels)
{
	u64 length = dsmc_tree_path_length(tree, last);
	nodes[length] = last;
	for (u64 i = length; i > 0; i--) {
		nodes[i - 1] = tree->parents[nodes[i]];
		labels[i - 1] = tree->parent_labels[nodes[i]];
	}
	return length;
}
