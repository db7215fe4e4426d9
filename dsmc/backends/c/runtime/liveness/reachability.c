/* Reachability along the edges with certain labels: the twin of `dsmc/engine/stuck.py`.
 *
 * Data: a set of nodes, or of labels, has one byte for each. Paths use only edges with `allowed` labels.
 * The edges out of node `n` of a graph are those from `first_edge[n]` up to `first_edge[n + 1]`. A
 * `reverse_graph` lists the edges into each node in the same way, and has the working memory of the queries.
 *
 * Correctness: each query puts a node in its queue at most once. So the queue cannot overflow, and a query
 * takes linear time. The caller must take account of nodes whose successors are not all in the graph.
 */
#include "liveness/liveness.h"

typedef unsigned char flag;

/* The edges of a graph by their targets: those into node `n` are at the positions from `first_edge[n]` up to
 * `first_edge[n + 1]`. */
typedef struct reverse_graph {
	const graph *graph;
	u64 *first_edge;
	u32 *sources;
	u32 *labels;
	/* Working memory of the queries, with an entry for each node */
	u32 *queue;
	u32 *scratch;
} reverse_graph;

/* Free the reversed edges, but not their graph. */
void dsmc_reach_close(reverse_graph *reverse)
{
	deallocate(reverse->first_edge);
	deallocate(reverse->sources);
	deallocate(reverse->labels);
	deallocate(reverse->queue);
	deallocate(reverse->scratch);
	deallocate(reverse);
}

/* Sort the edges by target, with a counting sort. Each `first_edge[n]` starts at the end of its range, and
 * moves down as that is filled. */
static void reverse_edges(reverse_graph *reverse)
{
	const graph *g = reverse->graph;
	for (u64 edge = 0; edge < g->first_edge[g->node_count]; edge++)
		reverse->first_edge[g->targets[edge]]++;
	for (u64 node = 0; node < g->node_count; node++)
		reverse->first_edge[node + 1] += reverse->first_edge[node];

	for (u64 node = 0; node < g->node_count; node++)
		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
			u64 position = --reverse->first_edge[g->targets[edge]];
			reverse->sources[position] = (u32)node;
			reverse->labels[position] = g->labels[edge];
		}
}

/* Return the reverse of a finished graph, which must outlive it. Return NULL if memory runs out. */
reverse_graph *dsmc_reach_open(const graph *g)
{
	reverse_graph *reverse = allocate_zeroed(1, sizeof *reverse);
	if (!reverse)
		return NULL;
	reverse->graph = g;
	reverse->first_edge = allocate_in_large_pages(g->node_count + 1, sizeof(u64));
	reverse->sources = allocate_in_large_pages(g->edge_count + 1, sizeof(u32));
	reverse->labels = allocate_in_large_pages(g->edge_count + 1, sizeof(u32));
	reverse->queue = allocate_in_large_pages(g->node_count + 1, sizeof(u32));
	reverse->scratch = allocate_in_large_pages(g->node_count + 1, sizeof(u32));
	if (!(reverse->first_edge && reverse->sources && reverse->labels && reverse->queue && reverse->scratch)) {
		dsmc_reach_close(reverse);
		return NULL;
	}
	reverse_edges(reverse);
	return reverse;
}

/* Return whether a path may use an edge with this label. UNFAIR stands for no label, and is no index. */
static int is_allowed(const flag *allowed, u32 label)
{
	return label != UNFAIR && allowed[label];
}

/* Set `nodes` to those that have a fact, which is the bit of a predicate in `graph.facts`. */
void dsmc_reach_select(const reverse_graph *reverse, u64 fact, flag *nodes)
{
	for (u64 node = 0; node < reverse->graph->node_count; node++)
		nodes[node] = (reverse->graph->facts[node] & fact) != 0;
}

/* Return whether all edges from a node that have some label lead to `nodes`. */
static int leads_only_to(const graph *g, u32 source, u32 label, const flag *nodes)
{
	for (u64 edge = g->first_edge[source]; edge < g->first_edge[source + 1]; edge++)
		if (g->labels[edge] == label && !nodes[g->targets[edge]])
			return 0;
	return 1;
}

/* Add to `nodes` each source of an edge into them. If it `needs_groups`, so must all its edges with that label. */
static void search_backward(reverse_graph *reverse, const flag *allowed, flag *nodes, int needs_groups)
{
	u64 queued = 0;
	for (u64 node = 0; node < reverse->graph->node_count; node++)
		if (nodes[node])
			reverse->queue[queued++] = (u32)node;

	for (u64 next = 0; next < queued; next++) {
		u32 node = reverse->queue[next];
		for (u64 edge = reverse->first_edge[node]; edge < reverse->first_edge[node + 1]; edge++) {
			u32 source = reverse->sources[edge];
			u32 label = reverse->labels[edge];
			if (nodes[source] || !is_allowed(allowed, label))
				continue;
			if (needs_groups && !leads_only_to(reverse->graph, source, label, nodes))
				continue;
			nodes[source] = 1;
			reverse->queue[queued++] = source;
		}
	}
}

/* Add to `nodes` all from which a path leads to one of them. */
void dsmc_reach_backward(reverse_graph *reverse, const flag *allowed, flag *nodes)
{
	search_backward(reverse, allowed, nodes, /* needs_groups */ 0);
}

/* The same for symbolic states, whose values are spread over the edges with one label (`symbolic/edges.h`).
 * It has no twin in Python. For each edge, it may scan the others of the same source. */
void dsmc_reach_backward_by_groups(reverse_graph *reverse, const flag *allowed, flag *nodes)
{
	search_backward(reverse, allowed, nodes, /* needs_groups */ 1);
}

/* Keep those of `nodes` from which a path can stay among them forever. A node without an edge to the
 * remaining ones is a dead end. Removing it may turn its predecessors into dead ends. */
void dsmc_reach_endless(reverse_graph *reverse, const flag *allowed, flag *nodes)
{
	const graph *g = reverse->graph;
	u32 *edges_left = reverse->scratch; /* for each node: its allowed edges to remaining nodes */
	u64 queued = 0;
	for (u64 node = 0; node < g->node_count; node++) {
		if (!nodes[node])
			continue;
		edges_left[node] = 0;
		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++)
			if (nodes[g->targets[edge]] && is_allowed(allowed, g->labels[edge]))
				edges_left[node]++;
		if (!edges_left[node])
			reverse->queue[queued++] = (u32)node;
	}

	for (u64 next = 0; next < queued; next++) {
		u32 dead_end = reverse->queue[next];
		nodes[dead_end] = 0;
		for (u64 edge = reverse->first_edge[dead_end]; edge < reverse->first_edge[dead_end + 1]; edge++) {
			u32 source = reverse->sources[edge];
			if (!nodes[source] || !is_allowed(allowed, reverse->labels[edge]))
				continue;
			edges_left[source]--;
			if (!edges_left[source])
				reverse->queue[queued++] = source;
		}
	}
}

/* Return the goal that is nearest to an initial node, or NO_NODE. Leave the parents of the breadth-first
 * search in `scratch`, where an initial node is its own parent. */
static u32 find_nearest_goal(reverse_graph *reverse, const flag *allowed, const flag *goals)
{
	const graph *g = reverse->graph;
	u32 *parent = reverse->scratch;
	u64 queued = 0;
	for (u64 node = 0; node < g->node_count; node++)
		parent[node] = NO_NODE;
	for (u32 node = 0; node < g->initial_count; node++) {
		parent[node] = node;
		reverse->queue[queued++] = node;
	}

	for (u64 next = 0; next < queued; next++) {
		u32 node = reverse->queue[next];
		if (goals[node])
			return node;
		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
			u32 target = g->targets[edge];
			if (parent[target] == NO_NODE && is_allowed(allowed, g->labels[edge])) {
				parent[target] = node;
				reverse->queue[queued++] = target;
			}
		}
	}
	return NO_NODE;
}

/* Find a shortest path from an initial node to a goal, and return its number of nodes, or 0. `path` then
 * points to these nodes, from the last to the first, until the next call. */
u64 dsmc_reach_path(reverse_graph *reverse, const flag *allowed, const flag *goals, const u32 **path)
{
	const u32 *parent = reverse->scratch; /* filled by the next call; an initial node is its own parent */
	u32 node = find_nearest_goal(reverse, allowed, goals);
	if (node == NO_NODE)
		return 0;

	/* The search is over, so its queue can hold the path. */
	u64 count = 0;
	for (; parent[node] != node; node = parent[node])
		reverse->queue[count++] = node;
	reverse->queue[count++] = node;
	*path = reverse->queue;
	return count;
}
