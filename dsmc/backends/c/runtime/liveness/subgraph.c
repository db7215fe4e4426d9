/* Builds the pending subgraph of a pattern: the states that a run reaches from a trigger while the pending
 * facts stay true. It is often small, and suffices to prove a property (`search/temporal/shortcuts.py`).
 *
 * A *fact* is a bit for a predicate in a state, and a *pattern* describes the violating runs by facts. For
 * `p leads to q`, the *trigger* is `p`, and `not q` is *pending*. If a pattern `starts_initially`, only an
 * initial state can trigger it.
 *
 * Data: a partial graph (`expansion.c`). Its roots are the triggers, which a scan of the stored states finds.
 * SINK_NODE stands for all states that are not pending. It has no facts and no edges. So far, the scan has
 * read `scanned_count` of `scan_limit` states, and the first `linked_count` nodes have their edges.
 *
 * Correctness: the search must be complete, so that the scan finds every trigger. The cycle of a violating
 * run then lies in the subgraph. The edges to the sink are kept, so each node enables the same constraints as
 * in the full graph, and both graphs have the same fair components among these nodes.
 */
#include "liveness/liveness.h"

/* Return a pending subgraph that has only its sink, or NULL if memory runs out. */
graph *dsmc_subgraph_open(const search *s, u32 has_fairness, const violation_pattern *pattern)
{
	graph *g = open_partial_graph(s->stored_count + 1, has_fairness);
	if (!g)
		return NULL;
	g->trigger = pattern->trigger;
	g->pending = pattern->pending;
	/* The search stores its initial states first. */
	g->scan_limit = pattern->starts_initially ? s->initial_count : s->stored_count;
	g->node_count = SINK_NODE + 1;
	g->linked_count = SINK_NODE + 1;
	return g;
}

/* Add the next stored state as a root, if it triggers the pattern. Give up if more than about half of all
 * states do, since the full graph is then hardly larger. */
static job_status scan_for_trigger(search *s, graph *g)
{
	u64 key = s->states.items[g->scanned_count++];
	u64 facts = load_state_facts(&s->workers[0], key);
	if (!HAS_ALL_FACTS(facts, g->trigger | g->pending))
		return JOB_UNFINISHED;

	if (find_or_add_node(g, key, facts) == NO_NODE)
		return JOB_NO_MEMORY;
	u64 max_roots = s->stored_count / 2 + EXTRA_ROOTS;
	return g->node_count > max_roots ? JOB_GAVE_UP : JOB_UNFINISHED;
}

/* Do the next piece of work on a pending subgraph: scan a state, or else expand a few nodes. */
static job_status advance_subgraph(search *s, void *job)
{
	graph *g = job;
	if (g->scanned_count < g->scan_limit)
		return scan_for_trigger(s, g);
	if (g->linked_count < g->node_count)
		return grow_partial_graph(s, g, g->node_count);
	return JOB_FINISHED;
}

/* Continue building a pending subgraph for a time slice. */
job_status dsmc_subgraph_grow(search *s, graph *g, double seconds)
{
	return run_time_slice(s, seconds, advance_subgraph, g);
}

/* Return a tree in which each node but the sink is a root, or NULL if memory runs out. It stands in for the
 * tree from the initial nodes: all these states are reachable, but the subgraph lacks the paths to them. */
bfs_tree *dsmc_subgraph_tree(const graph *g)
{
	bfs_tree *tree = create_bfs_tree(g);
	if (!tree)
		return NULL;
	for (u32 node = SINK_NODE + 1; node < g->node_count; node++)
		add_to_bfs_tree(tree, node, /* parent */ node, UNFAIR, /* depth */ 0);
	return tree;
}
