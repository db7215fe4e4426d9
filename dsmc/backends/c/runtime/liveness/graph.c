/* The storage of a state graph: its nodes, labels and edges, and the views that Python gets of them.
 *
 * `full_graph.c`, `prefix.c`, `subgraph.c` and `unfolding.c` each build one kind of graph. All of them *link*
 * the nodes in order: they append the edges of node `linked_count`, and then record where those end.
 *
 * A missing edge could hide a cycle. So a failed allocation fails the whole construction, and each node that
 * a limit leaves without its edges is marked as unexpanded.
 *
 * Terms:
 *
 *   key         64 bits that stand for the state of a node
 *   fact        a bit which says that a predicate of a property may be true in a state, or may be false
 *   tag         the word by which generated code names the fairness constraint of a step, or UNFAIR_TAG
 *   label       the index of a tag in `tags`, or UNFAIR for no constraint; without `has_fairness`, always
 *               UNFAIR
 *   partial     said of a graph of only some stored states, which therefore has its own array of `keys`
 *   unexpanded  said of a node that may have more successors than the graph shows
 *
 * Data: the edges of node `n` are at the positions from `first_edge[n]` up to `first_edge[n + 1]` of
 * `targets` and `labels`.
 */
#include "liveness/liveness.h"

/* The entries for which a graph has room beyond its estimate, so that none of its arrays starts empty. */
#define SPARE_ENTRIES 16

/* ---- Opening and closing */

/* Open a table from 64-bit keys to numbers, for one writer. Return false if memory runs out. */
int open_numbering(table *numbers, u64 expected)
{
	const u32 key_bits = 64;
	const int has_values = 1;
	const u32 headroom = 0; /* only concurrent insertions need any */
	return table_open(numbers, expected + SPARE_ENTRIES, key_bits, has_values, headroom);
}

/* Return an empty graph, whose `node_by_key` the caller must open. Return NULL if memory runs out, or if the
 * nodes cannot be numbered in 32 bits. A large capacity is cheap, since untouched pages take no memory. */
graph *open_graph(u64 node_capacity, u32 has_fairness)
{
	if (node_capacity >= NO_NODE)
		return NULL;
	graph *g = allocate_zeroed(1, sizeof *g);
	if (!g)
		return NULL;
	g->has_fairness = has_fairness;

	g->node_capacity = node_capacity;
	g->first_edge = allocate_in_large_pages(node_capacity + 1, sizeof(u64));
	g->facts = allocate_in_large_pages(node_capacity + 1, sizeof(u64));
	g->is_unexpanded = allocate_in_large_pages(node_capacity + 1, 1);
	g->last_source = allocate_in_large_pages(node_capacity + 1, sizeof(u32));

	g->edge_capacity = FIRST_EDGES_PER_NODE * node_capacity + SPARE_ENTRIES;
	g->targets = allocate_in_large_pages(g->edge_capacity, sizeof(u32));
	g->labels = allocate_in_large_pages(g->edge_capacity, sizeof(u32));

	int has_arrays = g->first_edge && g->facts && g->is_unexpanded && g->last_source && g->targets && g->labels;
	if (!has_arrays || !open_numbering(&g->label_by_tag, /* expected */ 0)) {
		dsmc_graph_close(g);
		return NULL;
	}
	return g;
}

/* Return an empty graph that numbers its nodes as it discovers them, or NULL if memory runs out. */
graph *open_partial_graph(u64 node_capacity, u32 has_fairness)
{
	graph *g = open_graph(node_capacity, has_fairness);
	if (!g)
		return NULL;
	g->keys = allocate((node_capacity + 1) * sizeof(u64));
	if (!g->keys || !open_numbering(&g->node_by_key, /* expected */ 0)) {
		dsmc_graph_close(g);
		return NULL;
	}
	return g;
}

/* Free a graph, at any stage of its construction. */
void dsmc_graph_close(graph *g)
{
	deallocate(g->first_edge);
	deallocate(g->facts);
	deallocate(g->is_unexpanded);
	deallocate(g->keys);
	deallocate(g->components);
	deallocate(g->targets);
	deallocate(g->labels);
	list_free(&g->tags);
	deallocate(g->is_strong);
	deallocate(g->flows);
	table_close(&g->node_by_key);
	table_close(&g->label_by_tag);
	deallocate(g->last_source);
	close_unfolding(g);
	free_key_map(&g->chain_by_shape);
	list_free(&g->chain_links);
	list_free(&g->successors);
	deallocate(g);
}

/* ---- Nodes and labels */

/* Return the node of a state in a partial graph, adding it if it is new. Return NO_NODE if there is
 * no room. */
u32 find_or_add_node(graph *g, u64 key, u64 facts)
{
	const u32 *known = table_find(&g->node_by_key, key);
	if (known)
		return *known;

	u32 node = (u32)g->node_count;
	if (node == g->node_capacity || !table_add(&g->node_by_key, key, node))
		return NO_NODE;
	g->keys[node] = key;
	g->facts[node] = facts;
	g->node_count++;
	return node;
}

/* Return the label of a tag, adding it if it is new. Return LABEL_NO_MEMORY if that fails. */
u32 find_or_add_label(graph *g, u64 tag)
{
	if (!g->has_fairness || tag == UNFAIR_TAG)
		return UNFAIR;

	/* Try a small cache before the table. Its entry may be unused, or be the label of another tag. */
	u32 *cached = &g->recent_labels[tag % LABEL_CACHE_SIZE];
	if (*cached < g->tags.count && g->tags.items[*cached] == tag)
		return *cached;

	const u32 *known = table_find(&g->label_by_tag, tag);
	if (known) {
		*cached = *known;
		return *known;
	}

	u32 label = (u32)g->tags.count;
	if (!table_add(&g->label_by_tag, tag, label) || !list_add(&g->tags, tag))
		return LABEL_NO_MEMORY;
	*cached = label;
	return label;
}

/* ---- Edges */

/* Double the capacity for edges. Return false if memory runs out; the graph can then still be closed. */
static int grow_edge_arrays(graph *g)
{
	u64 capacity = 2 * g->edge_capacity;
	u64 bytes = capacity * sizeof(u32);

	u32 *targets = reallocate(g->targets, bytes);
	if (!targets)
		return 0;
	g->targets = in_large_pages(targets, bytes);

	u32 *labels = reallocate(g->labels, bytes);
	if (!labels)
		return 0;
	g->labels = in_large_pages(labels, bytes);

	g->edge_capacity = capacity;
	return 1;
}

/* Give the node that is being linked an edge, even if it has an equal one.
 * Return false if memory runs out. */
int append_edge(graph *g, u32 target, u32 label)
{
	if (label == LABEL_NO_MEMORY)
		return 0; /* `find_or_add_label` has failed, which its callers leave to this test */
	if (g->edge_count == g->edge_capacity && !grow_edge_arrays(g))
		return 0;
	g->targets[g->edge_count] = target;
	g->labels[g->edge_count] = label;
	g->edge_count++;
	return 1;
}

/* Give `source`, the node that is being linked, an edge unless it has an equal one.
 * Return false if memory runs out.
 *
 * Duplicates are found by a linear scan. To avoid quadratic time, a node with many edges stamps their targets
 * in `last_source`. An edge to a target without the stamp is new, and needs no scan. */
int add_edge(graph *g, u32 source, u32 target, u32 label)
{
	u64 first = g->first_edge[source];
	u64 old_degree = g->edge_count - first;
	u32 stamp = source + 1; /* 0 means that there is none */
	int uses_stamps = old_degree > MAX_SCANNED_EDGES;

	if (!uses_stamps || g->last_source[target] == stamp) {
		for (u64 edge = first; edge < g->edge_count; edge++)
			if (g->targets[edge] == target && g->labels[edge] == label)
				return 1;
	}
	if (!append_edge(g, target, label))
		return 0;

	if (uses_stamps) {
		g->last_source[target] = stamp;
	} else if (old_degree == MAX_SCANNED_EDGES) {
		/* The next call will rely on stamps, so all targets so far need one. */
		for (u64 edge = first; edge < g->edge_count; edge++)
			g->last_source[g->targets[edge]] = stamp;
	}
	return 1;
}

/* ---- Ending the construction */

/* Give the nodes that are not yet linked no edges, and mark them as unexpanded. */
void leave_rest_unexpanded(graph *g)
{
	for (u64 node = g->linked_count; node < g->node_count; node++) {
		g->is_unexpanded[node] = 1;
		g->first_edge[node + 1] = g->edge_count;
	}
	g->linked_count = g->node_count;
}

/* Stop building a graph because of a limit. The facts of the remaining nodes may not have been evaluated,
 * so all count as possible. Otherwise a violating run would seem unable to enter those nodes. */
void dsmc_graph_truncate(graph *g)
{
	for (u64 node = g->linked_count; node < g->node_count; node++)
		g->facts[node] = ~0ull;
	leave_rest_unexpanded(g);
}

/* Make each search for components of a graph fail at its next node, or let them run again. Any thread may call
 * this. The failure looks like a lack of memory, so the caller must remember that it has cancelled. */
void dsmc_graph_cancel(graph *g, u32 is_cancelled)
{
	STORE(&g->is_cancelled, is_cancelled);
}

/* Free the large tables of the construction. Allocate `is_strong`, in which Python then flags the labels of
 * strong fairness constraints. Return false if memory runs out. */
int dsmc_graph_finish(graph *g)
{
	table_close(&g->node_by_key);
	deallocate(g->last_source);
	g->last_source = NULL;

	g->is_strong = allocate_zeroed(g->tags.count + 1, 1);
	return g->is_strong != NULL;
}

/* Give a graph a copy of `flows`. For each label, that has its fairness constraint, and what its steps use up
 * and add to, such as the copies of a message (docs/design/backlogs.md). Return false if memory runs out. */
int dsmc_graph_set_flows(graph *g, const label_flow *flows)
{
	u64 bytes = g->tags.count * sizeof *flows;
	g->flows = allocate(bytes);
	if (!g->flows)
		return 0;
	memcpy(g->flows, flows, bytes);
	return 1;
}

/* ---- Views for `binding/graph.py`, which reads the fields in this order */

typedef struct graph_counts {
	u64 nodes, edges, labels, initial, has_range_error;
} graph_counts;

typedef struct graph_arrays {
	const void *first_edge, *targets, *labels, *facts, *tags, *is_strong, *is_unexpanded;
} graph_arrays;

/* Report the size of a graph so far. */
void dsmc_graph_counts(const graph *g, graph_counts *counts)
{
	counts->nodes = g->node_count;
	counts->edges = g->edge_count;
	counts->labels = g->tags.count;
	counts->initial = g->initial_count;
	counts->has_range_error = g->has_range_error;
}

/* Report the addresses of a finished graph's arrays, which are valid until it is closed. */
void dsmc_graph_arrays(const graph *g, graph_arrays *arrays)
{
	arrays->first_edge = g->first_edge;
	arrays->targets = g->targets;
	arrays->labels = g->labels;
	arrays->facts = g->facts;
	arrays->tags = g->tags.items;
	arrays->is_strong = g->is_strong;
	arrays->is_unexpanded = g->is_unexpanded;
}

/* Return the key of a node's state. For a full graph, ask the search instead. */
u64 dsmc_graph_key(const graph *g, u64 node)
{
	return g->keys[node];
}
