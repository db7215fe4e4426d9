/* Searches a graph for the fair runs that match a violation pattern, as `engine/liveness/patterns.py` does.
 *
 * Such a run reaches a trigger, continues through pending nodes, and stays in a fair component of those
 * nodes. So there is none if both of these are true:
 *
 * 1. the pending nodes that a trigger reaches have no fair component;
 * 2. no run that may still match the pattern reaches an unexpanded node (`reaches_unexpanded`).
 *
 * If there is a fair component, Python builds a lasso from the two breadth-first trees and `cycle_paths.c`.
 *
 * Terms:
 *
 *   pattern         the violating runs: from a *trigger* node on, they stay among *pending* nodes, and make
 *                   each *recurring fact* true infinitely often; for `p leads to q`, `p` triggers and `not q`
 *                   is pending
 *   fair component  a strongly connected set of pending nodes in which such a run can stay and be fair
 *   unexpanded      said of a node that may have more successors than the graph shows
 *   lasso           a counterexample: a path from an initial node, and then a cycle
 *   the two trees   `reachable` has the shortest paths from the initial nodes, and `pending` those from the
 *                   triggers through pending nodes
 */
#include "liveness/liveness.h"

/* Free the result of `dsmc_pattern_search`. */
void dsmc_pattern_close(pattern_search *result)
{
	close_bfs_tree(&result->pending);
	deallocate(result->fair_components);
	deallocate(result->is_removed);
	deallocate(result);
}

/* Allocate the arrays of a result. Return false if memory runs out. */
static int allocate_pattern_arrays(pattern_search *result)
{
	const graph *g = result->graph;
	if (g->flows) { /* only then can an edge use up something finite, and so be removed from cycles */
		result->is_removed = allocate_in_large_pages(g->edge_count + 1, 1);
		if (!result->is_removed)
			return 0;
	}
	result->fair_components = allocate_in_large_pages(g->node_count + 1, sizeof(u32));
	return result->fair_components && open_bfs_tree(&result->pending, g);
}

/* Find the fair components of a finished graph in which a run can match a pattern. Return NULL if memory
 * runs out. The graph, the tree and the recurring facts must outlive the result. */
pattern_search *dsmc_pattern_search(const graph *g, const bfs_tree *reachable, const violation_pattern *pattern)
{
	pattern_search *result = allocate_zeroed(1, sizeof *result);
	if (!result)
		return NULL;
	result->graph = g;
	result->reachable = reachable;
	result->pattern = *pattern;

	if (allocate_pattern_arrays(result)) {
		find_pending_nodes(&result->pending, g, reachable, pattern);
		if (find_fair_components(result))
			return result;
	}
	dsmc_pattern_close(result);
	return NULL;
}

/* Return whether staying in a pending node forever is fair, and matches the pattern. */
static int can_stutter(const pattern_search *result, u32 node)
{
	const graph *g = result->graph;
	for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++)
		if (get_constraint(g, g->labels[edge]) != UNFAIR)
			return 0; /* a step with a fairness constraint would be enabled forever, and never taken */
	return has_recurring_facts(&result->pattern, g->facts[node]);
}

/* Return whether a run that may still match the pattern reaches a node with unknown successors. */
static int reaches_unexpanded(const pattern_search *result)
{
	/* Unless a trigger must be initial, one may lie beyond any unexpanded node, pending or not. */
	const bfs_tree *relevant = result->pattern.starts_initially ? &result->pending : result->reachable;
	for (u64 i = 0; i < relevant->count; i++)
		if (result->graph->is_unexpanded[relevant->nodes[i]])
			return 1;
	return 0;
}

/* Report where the cycle of a short lasso may begin: the nearest node of a fair component, and the nearest in
 * which a run can simply stay forever. Each is NO_NODE if there is none. Also report whether a violation may
 * lie beyond an unexpanded node. */
void dsmc_pattern_summary(const pattern_search *result, pattern_summary *summary)
{
	summary->reaches_unexpanded = (u32)reaches_unexpanded(result);
	summary->nearest = NO_NODE;
	summary->nearest_stuttering = NO_NODE;

	for (u64 i = 0; i < result->pending.count; i++) { /* nearest first */
		u32 node = result->pending.nodes[i];
		if (!result->fair_components[node])
			continue;
		if (summary->nearest == NO_NODE)
			summary->nearest = node;
		if (can_stutter(result, node)) {
			summary->nearest_stuttering = node;
			return;
		}
	}
}

/* Return the tree of shortest paths from the triggers, which is freed with the result. */
const bfs_tree *dsmc_pattern_pending_tree(const pattern_search *result)
{
	return &result->pending;
}
