/* Adapts fairness to the graph of a reduced system (docs/design/liveness-reductions.md).
 *
 * Data: the *label* of an edge names its fairness constraint, and is UNFAIR if it has none.
 * `graph.components` has the number of each node's strongly connected component, once `dsmc_graph_has_cycle`
 * has computed them.
 *
 * Correctness: each fair run of the original system must remain fair. A reduction may hide what a step
 * changes, so self-loops must count as steps. It may also discard messages whose delivery would satisfy a
 * constraint. Only a cycle can supply such messages forever, so those constraints are dropped in the nodes on
 * cycles.
 */
#include "liveness/components.h"

/* Give later graphs an edge for each step that changes nothing. No worker may be running. */
void dsmc_keep_self_loops(search *s)
{
	s->settings.keeps_self_loops = 1;
}

/* Return whether a node lies on a cycle or has a self-loop. `dsmc_graph_has_cycle` must come first. */
int is_on_cycle(const graph *g, u64 node)
{
	for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++)
		if (g->components[g->targets[edge]] == g->components[node])
			return 1;
	return 0;
}

/* Number the strongly connected components of a complete graph, and return whether it has a cycle or a
 * self-loop. Return -1 if memory runs out. */
int dsmc_graph_has_cycle(graph *g)
{
	if (!g->components)
		g->components = number_components(g);
	if (!g->components)
		return -1;

	for (u64 node = 0; node < g->node_count; node++)
		if (is_on_cycle(g, node))
			return 1;
	return 0;
}

/* Remove some labels from all edges that leave a node on a cycle. `is_dropped` has a flag for each label.
 * `dsmc_graph_has_cycle` must come first. */
void dsmc_graph_drop_fairness(graph *g, const unsigned char *is_dropped)
{
	for (u64 node = 0; node < g->node_count; node++) {
		if (!is_on_cycle(g, node))
			continue;
		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++)
			if (g->labels[edge] != UNFAIR && is_dropped[g->labels[edge]])
				g->labels[edge] = UNFAIR;
	}
}
