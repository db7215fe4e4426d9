/* Builds a prefix: the part of a large graph near some initial states, in which most violations already show.
 *
 * Data: a partial graph (`expansion.c`), whose roots are `scan_limit` of the initial states. Only its first
 * `max_expanded` nodes get edges. The nodes have the same numbers as in `engine/liveness/prefixes.py`.
 * So far, `scanned_count` roots have been added, and the first `linked_count` nodes have their edges.
 *
 * Correctness: an expanded node has all its edges, so it enables the same fairness constraints as in the full
 * graph. A fair cycle among such nodes is therefore real. A prefix without one proves nothing.
 */
#include "liveness/liveness.h"

/* Return an empty prefix of a complete search's graph, or NULL if memory runs out. It will start from
 * `root_count` initial states, and give edges to at most `max_expanded` nodes. */
graph *dsmc_prefix_open(const search *s, u32 has_fairness, u64 root_count, u64 max_expanded)
{
	graph *g = open_partial_graph(s->stored_count, has_fairness);
	if (!g)
		return NULL;
	g->scan_limit = root_count;
	g->max_expanded = max_expanded;
	return g;
}

/* Add the next root. The roots are spread evenly over the initial states, since adjacent ones are similar. */
static job_status add_prefix_root(search *s, graph *g)
{
	u64 position = g->scanned_count * s->initial_count / g->scan_limit;
	u64 key = s->states.items[position];               /* the search stores its initial states first */
	u64 facts = load_state_facts(&s->workers[0], key); /* the values of the properties' predicates there */
	if (find_or_add_node(g, key, facts) == NO_NODE)
		return JOB_NO_MEMORY;

	g->scanned_count++;
	g->initial_count++;
	return JOB_UNFINISHED;
}

/* Do the next piece of work on a prefix: add a root, expand a few nodes, or finish it. */
static job_status advance_prefix(search *s, void *job)
{
	graph *g = job;
	if (g->scanned_count < g->scan_limit)
		return add_prefix_root(s, g);

	u64 limit = g->node_count < g->max_expanded ? g->node_count : g->max_expanded;
	if (g->linked_count < limit)
		return grow_partial_graph(s, g, limit);

	leave_rest_unexpanded(g);
	return JOB_FINISHED;
}

/* Continue building a prefix for a time slice. */
job_status dsmc_prefix_grow(search *s, graph *g, double seconds)
{
	return run_time_slice(s, seconds, advance_prefix, g);
}
