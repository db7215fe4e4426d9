/* Builds the graph of all states that a breadth-first search has stored, with several threads.
 *
 * Terms:
 *
 *   key         a compressed state; `begin_canonical_key` queues a state, or under symmetry its canonical
 *               form, and `finish_keys` leaves the keys of all queued ones in `w->keys`
 *   fact        a bit which says that a predicate of a property may be true in a state, or may be false
 *   tag         the word that names the fairness constraint of a step; an edge has its number, the *label*
 *   link        to give a node its edges in the graph; `linked_count` is the next node to get them
 *   unexpanded  said of a node that may have more successors than the graph shows
 *
 * Data: node `n` is the search's state `n`. The first phase enters all states in `node_by_key`. The second
 * has *rounds*, in which each worker expands a *share* of consecutive nodes and lists their edges. The
 * calling thread then links the shares in order, so the graph does not depend on the number of threads.
 * For each node, the list of a share has its number of edges, and then the target and the tag of each.
 *
 * Correctness: a search may have stopped early. The nodes of its last level are then unexpanded, and so is
 * any node with a successor that was not stored.
 *
 * Threads: during a round, a worker writes its own `graph_share`, and `facts` and `is_unexpanded` of its own
 * nodes. Any worker may set `has_range_error`, atomically. The rest of the graph is only read. `run_workers`
 * starts and joins the threads, which orders these accesses with those of the caller between rounds.
 */
#include "liveness/liveness.h"

/* The result of one worker in a round. */
typedef struct graph_share {
	list edges; /* for each node: its number of edges, and then the target and the tag of each */
	u32 is_complete;
	char padding[FALSE_SHARING_BYTES]; /* so that two workers write to different cache lines */
} graph_share;

typedef struct graph_round {
	graph *graph;
	graph_share shares[MAX_THREADS];
} graph_round;

/* Return a graph with a node for each stored state but no edges yet, or NULL if memory runs out. */
graph *dsmc_full_graph_open(const search *s, u32 has_fairness)
{
	graph *g = open_graph(s->stored_count, has_fairness);
	if (!g)
		return NULL;
	g->node_count = s->stored_count;
	g->initial_count = s->initial_count;
	if (!open_numbering(&g->node_by_key, g->node_count)) {
		dsmc_graph_close(g);
		return NULL;
	}

	/* This is the frontier, which is empty if the search is complete. */
	for (u64 node = s->count_before_frontier; node < g->node_count; node++)
		g->is_unexpanded[node] = 1;
	return g;
}

/* ---- The first phase */

/* Return the keys of the canonical forms of at most KEY_GROUP_SIZE stored states, in the worker's buffer. */
static const u64 *compute_canonical_keys(worker *w, const u64 *stored_keys, u64 count)
{
	reset_buffers(w);
	for (u64 i = 0; i < count; i++) {
		load_state(w, stored_keys[i]);
		begin_canonical_key(w, w->state);
	}
	finish_keys(w);
	return w->keys;
}

/* Enter the next few states in `node_by_key`. Under symmetry, a node is found by its canonical form. */
static job_status index_next_states(search *s, void *job)
{
	graph *g = job;
	u64 first = g->scanned_count;
	u64 count = g->node_count - first;
	if (count > KEY_GROUP_SIZE)
		count = KEY_GROUP_SIZE;

	const u64 *keys = s->states.items + first;
	if (s->model->canonical)
		keys = compute_canonical_keys(&s->workers[0], keys, count);

	for (u64 i = 0; i < count; i++)
		PREFETCH_NODE_OF_KEY(g, keys[i]);
	for (u64 i = 0; i < count; i++)
		if (!table_add(&g->node_by_key, keys[i], (u32)(first + i)))
			return JOB_NO_MEMORY;

	g->scanned_count += count;
	return g->scanned_count == g->node_count ? JOB_FINISHED : JOB_UNFINISHED;
}

/* ---- The second phase: the part of each worker */

/* Evaluate the facts of a node, append its successors to the worker's buffer, and begin their keys. The
 * buffer already has `start` successors. Return how many it then has. */
static u64 expand_full_node(worker *w, graph *g, u64 node, u64 start)
{
	const search *s = w->search;
	load_state(w, s->states.items[node]);
	g->facts[node] = s->model->facts(&w->ctx, w->state);
	if (g->is_unexpanded[node])
		return start; /* the search has not expanded it either */

	u64 end = append_tagged_successors(w, g, node);
	for (u64 i = start; i < end; i++)
		begin_canonical_key(w, TAGGED_SUCCESSOR(w, i));
	return end;
}

/* Append the edges of one node to a share's list. They lead to the worker's successors from `start` up to
 * `end`. The target is NO_NODE if the search has not stored that successor. */
static void list_node_edges(worker *w, const graph *g, u64 start, u64 end, list *edges)
{
	u64 degree = end - start;
	if (!list_reserve(edges, edges->count + 1 + 2 * degree))
		abort_out_of_memory(w);

	edges->items[edges->count++] = degree;
	for (u64 i = start; i < end; i++) {
		const u32 *target = table_find(&g->node_by_key, w->keys[i]);
		edges->items[edges->count++] = target ? *target : NO_NODE;
		edges->items[edges->count++] = TAG_OF_SUCCESSOR(w, i);
	}
}

/* List the edges of a few consecutive nodes. Their targets are looked up together, so that the cache
 * misses overlap. */
static void expand_node_group(worker *w, graph *g, u64 first_node, u64 count, list *edges)
{
	u64 first_successor[NODE_GROUP_SIZE + 1]; /* of each of these nodes, in the worker's buffer */
	u64 successor_count = 0;
	reset_buffers(w);
	for (u64 i = 0; i < count; i++) {
		first_successor[i] = successor_count;
		successor_count = expand_full_node(w, g, first_node + i, successor_count);
	}
	first_successor[count] = successor_count;
	finish_keys(w);

	for (u64 i = 0; i < successor_count; i++)
		PREFETCH_NODE_OF_KEY(g, w->keys[i]);
	for (u64 i = 0; i < count; i++)
		list_node_edges(w, g, first_successor[i], first_successor[i + 1], edges);
}

/* List the edges of a worker's share of the nodes, which is empty at the end of the graph. */
NOINLINE static void expand_graph_share(worker *w, graph_round *round)
{
	graph *g = round->graph;
	u64 thread = (u64)(w - w->search->workers);
	graph_share *share = &round->shares[thread];

	u64 start = g->linked_count + thread * GRAPH_SHARE_NODES;
	u64 end = start + GRAPH_SHARE_NODES;
	if (end > g->node_count)
		end = g->node_count;

	for (u64 node = start; node < end; node += NODE_GROUP_SIZE) {
		u64 count = end - node < NODE_GROUP_SIZE ? end - node : NODE_GROUP_SIZE;
		expand_node_group(w, g, node, count, &share->edges);
	}
	share->is_complete = 1;
}

/* Do a worker's part of a round. If it runs out of memory or is cancelled, it jumps back here, and its share
 * stays incomplete. */
static void run_graph_task(worker *w, void *round)
{
	if (!SET_JUMP(&w->abort_point))
		expand_graph_share(w, round);
	reset_buffers(w);
}

/* ---- The second phase: the part of the calling thread */

/* Give the next nodes the edges that a worker has listed. Return false if memory runs out. */
static int link_graph_share(graph *g, const list *edges)
{
	u64 position = 0;
	while (position < edges->count) {
		u32 source = (u32)g->linked_count;
		u64 degree = edges->items[position++];
		for (u64 i = 0; i < degree; i++) {
			u32 target = (u32)edges->items[position++];
			u64 tag = edges->items[position++];
			if (target == NO_NODE)
				g->is_unexpanded[source] = 1; /* the search has not stored this successor */
			else if (!add_edge(g, source, target, find_or_add_label(g, tag)))
				return 0;
		}
		g->first_edge[source + 1] = g->edge_count;
		g->linked_count++;
	}
	return 1;
}

/* Expand and link the next share of each worker, and return the status of the whole graph. */
static job_status run_graph_round(search *s, graph_round *round)
{
	graph *g = round->graph;
	for (u32 i = 0; i < s->worker_count; i++) {
		round->shares[i].edges.count = 0;
		round->shares[i].is_complete = 0;
	}

	int has_several_shares = g->node_count - g->linked_count > GRAPH_SHARE_NODES;
	run_workers(s, run_graph_task, round, has_several_shares);
	/* The first worker always runs, so its share is incomplete only if it had to give up. */
	if (s->is_out_of_memory || !round->shares[0].is_complete)
		return JOB_NO_MEMORY;

	/* A share is missing if its thread was not started. The next round begins with those nodes. */
	for (u32 i = 0; i < s->worker_count && round->shares[i].is_complete; i++)
		if (!link_graph_share(g, &round->shares[i].edges))
			return JOB_NO_MEMORY;
	return g->linked_count == g->node_count ? JOB_FINISHED : JOB_UNFINISHED;
}

/* Continue building a full graph for a time slice. */
job_status dsmc_full_graph_grow(search *s, graph *g, double seconds)
{
	double deadline = seconds_now() + seconds;
	/* The first phase. It returns at once if an earlier time slice has finished it. */
	job_status status = run_time_slice(s, seconds, index_next_states, g);
	if (status != JOB_FINISHED)
		return status;

	graph_round round = {0};
	round.graph = g;
	do {
		status = run_graph_round(s, &round);
	} while (status == JOB_UNFINISHED && seconds_now() <= deadline);

	for (u32 i = 0; i < s->worker_count; i++)
		list_free(&round.shares[i].edges);
	return status;
}
