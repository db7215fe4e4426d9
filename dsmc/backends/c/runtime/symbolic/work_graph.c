/* Builds the graph of a complete symbolic search, in which stuck states are sought.
 *
 * Node `n` is the search's state `n`. Its facts have a bit for each invariant that some of its values violate,
 * and its edges have the tags of `edges.h`. A state's *shape* is all but its wide integers, whose values are its
 * *region* (`regions.h`). A *key* is the word that identifies a state or a shape.
 *
 * A successor need not be a node, because the search drops a state whose values others have. Its edge then goes
 * to a node that covers it. If only several do so together, it gets an edge to every node of its shape.
 *
 * Correctness: each value of a successor is in one of the nodes to which it has edges, and all those edges have
 * its tag. A node with a successor whose shape no node has is marked as unexpanded.
 *
 * Only the calling thread runs this file, with the first worker.
 */
#include "liveness/liveness.h"

/* The words of an entry in `graph.successors`. */
enum { SUCCESSOR_KEY, SUCCESSOR_TAG, SUCCESSOR_WORDS };

/* Load a state as the worker's current one, and return the key of its shape. */
static u64 load_shape_key(worker *w, u64 key)
{
	reset_buffers(w);
	load_state(w, key);
	w->search->model->subsumption->find_shape(&w->ctx, w->state, w->form);
	return compute_key(w, w->form);
}

/* Enter the next state in `node_by_key`, and at the front of the chain of the nodes with its shape. */
static job_status index_next_node(search *s, void *job)
{
	graph *g = job;
	u64 node = g->scanned_count;
	if (node == g->node_count)
		return JOB_FINISHED;

	u64 key = s->states.items[node];
	u64 *chain = insert_key(&g->chain_by_shape, load_shape_key(&s->workers[0], key));
	if (!chain || !list_add(&g->chain_links, *chain) || !table_add(&g->node_by_key, key, (u32)node))
		return JOB_NO_MEMORY;
	*chain = node + 1;
	g->scanned_count++;
	return JOB_UNFINISHED;
}

/* Return a node of a chain that covers the worker's current state, or NO_NODE. */
static u32 find_covering_node(worker *w, const graph *g, u64 chain)
{
	const subsumption *regions = w->search->model->subsumption;
	const box *inner = regions->find_region(&w->ctx, w->state);
	for (u64 link = chain; link; link = g->chain_links.items[link - 1]) {
		load_state(w, w->search->states.items[link - 1]);
		if (regions->covers(&w->ctx, regions->find_region(&w->ctx, w->state), inner))
			return (u32)(link - 1);
	}
	return NO_NODE;
}

/* Give `source` the edges for one successor. Return false if memory runs out. */
static int link_successor(worker *w, graph *g, u32 source, u64 key, u32 label)
{
	const u32 *known = table_find(&g->node_by_key, key);
	if (known)
		return add_edge(g, source, *known, label);

	u64 chain = look_up_key(&g->chain_by_shape, load_shape_key(w, key));
	if (!chain)
		g->is_unexpanded[source] = 1;
	u32 cover = find_covering_node(w, g, chain);
	if (cover != NO_NODE) /* remember it for the next edge to this successor */
		return table_add(&g->node_by_key, key, cover) && add_edge(g, source, cover, label);

	for (u64 link = chain; link; link = g->chain_links.items[link - 1])
		if (!add_edge(g, source, (u32)(link - 1), label))
			return 0;
	return 1;
}

/* Evaluate the facts of a node, and fill `g->successors`. Return false if memory runs out. */
static int expand_symbolic_node(worker *w, graph *g, u32 node)
{
	const model *m = w->search->model;
	reset_buffers(w);
	load_state(w, w->search->states.items[node]);
	g->facts[node] = m->subsumption->find_violations(&w->ctx, w->state);

	const box *edges = m->subsumption->list_edges(&w->ctx, w->state);
	g->successors.count = 0;
	for (u32 i = 0; i < edges->count; i++) {
		const u64 *successor = edges->item + i * (m->words + 1);
		u64 entry[SUCCESSOR_WORDS];
		entry[SUCCESSOR_KEY] = compute_key(w, successor);
		entry[SUCCESSOR_TAG] = successor[m->words];
		if (!list_extend(&g->successors, entry, SUCCESSOR_WORDS))
			return 0;
	}
	return 1;
}

/* Give the next node its facts and its edges. */
static job_status link_next_symbolic_node(search *s, void *job)
{
	graph *g = job;
	if (g->linked_count == g->node_count)
		return JOB_FINISHED;

	worker *w = &s->workers[0];
	u32 source = (u32)g->linked_count;
	if (!expand_symbolic_node(w, g, source))
		return JOB_NO_MEMORY;
	for (u64 i = 0; i < g->successors.count; i += SUCCESSOR_WORDS) {
		const u64 *entry = g->successors.items + i;
		u32 label = find_or_add_label(g, entry[SUCCESSOR_TAG]);
		if (!link_successor(w, g, source, entry[SUCCESSOR_KEY], label))
			return JOB_NO_MEMORY;
	}
	g->first_edge[source + 1] = g->edge_count;
	g->linked_count++;
	return JOB_UNFINISHED;
}

/* Continue building a graph from `dsmc_full_graph_open` for a time slice. */
job_status dsmc_work_graph_grow(search *s, graph *g, double seconds)
{
	job_status status = run_time_slice(s, seconds, index_next_node, g);
	if (status != JOB_FINISHED)
		return status;
	return run_time_slice(s, seconds, link_next_symbolic_node, g);
}
