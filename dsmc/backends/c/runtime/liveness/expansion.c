/* Expands stored states again for the jobs of this folder, and grows the partial graphs.
 *
 * Terms:
 *
 *   job               work that Python runs in time slices; its status is JOB_UNFINISHED as long as it can go
 *                     on
 *   key               a compressed state, which `load_state` makes the worker's *current* one, `w->state`
 *   fact              a bit which says that a predicate of a property may be true in a state, or may be false
 *   tag               the word that names the fairness constraint of a step; an edge has its number, the
 *                     *label*
 *   link              to give a node its edges; that is done in order, so `linked_count` is the next node
 *   unexpanded        said of a node that may have more successors than the graph shows
 *   prefix            the part of a graph near the initial states; its `pending` is 0
 *   pending subgraph  a graph of states with all the facts in `pending`; SINK_NODE stands for all other
 *                     states
 *
 * Data: the model's `owing` function appends the successors of a state to the worker's buffer, each followed
 * by its tag. A *partial* graph (a prefix or a pending subgraph) numbers its nodes as it discovers them, so
 * the nodes that are not yet linked are its breadth-first queue.
 *
 * Correctness: each successor gets an edge, or the job fails. A step with a range error has no successor,
 * so its node is marked as unexpanded.
 */
#include "liveness/liveness.h"

/* Call `advance` until it ends the job or the deadline passes, and return the status of the job. */
NOINLINE static job_status advance_until(search *s, double deadline, job_step advance, void *job)
{
	for (u32 calls = 1;; calls++) {
		job_status status = advance(s, job);
		if (s->is_out_of_memory)
			return JOB_NO_MEMORY; /* compression then gives wrong keys, so `status` cannot be trusted */
		if (status != JOB_UNFINISHED)
			return status;
		if (calls % JOB_POLL_STEPS == 0 && seconds_now() > deadline)
			return JOB_UNFINISHED;
	}
}

/* Call `advance(s, job)` until the job ends or `seconds` have passed, and return its status.
 *
 * The job uses the first worker, which jumps back here if it runs out of memory or is cancelled, as by
 * Ctrl-C. That leaves the job inconsistent. Both count as JOB_NO_MEMORY, and Python raises the actual
 * cause. */
job_status run_time_slice(search *s, double seconds, job_step advance, void *job)
{
	if (SET_JUMP(&s->workers[0].abort_point))
		return JOB_NO_MEMORY;
	job_status status = advance_until(s, seconds_now() + seconds, advance, job);
	reset_buffers(&s->workers[0]);
	return status;
}

/* Discard a worker's successors, load a stored state as its current one, and return the facts of that. */
u64 load_state_facts(worker *w, u64 key)
{
	reset_buffers(w);
	load_state(w, key);
	return w->search->model->facts(&w->ctx, w->state);
}

/* Append the tagged successors of the worker's current state, which is that of `node`, to its buffer.
 * Return how many successors the buffer then has. Threads may call this for different nodes. */
u64 append_tagged_successors(worker *w, graph *g, u64 node)
{
	const model *m = w->search->model;
	w->ctx.failed = 0;
	m->owing(&w->ctx, w->state);
	if (w->ctx.failed) { /* some step had a range error */
		g->is_unexpanded[node] = 1;
		STORE(&g->has_range_error, 1);
	}
	return (u64)(w->ctx.out - w->successors) / (m->words + 1);
}

/* ---- Partial graphs */

/* The facts of each successor. Partial graphs have no symmetry, so they borrow the array of orbit sizes. */
#define SUCCESSOR_FACTS(w) ((w)->orbit_sizes)

/* Append the successors of a node to the worker's buffer, which already has `start` successors, and return
 * how many it then has. Evaluate their facts, and compute the keys of those that belong to the graph. */
static u64 expand_partial_node(worker *w, graph *g, u64 node, u64 start)
{
	load_state(w, g->keys[node]);
	u64 end = append_tagged_successors(w, g, node);

	for (u64 i = start; i < end; i++) {
		const u64 *successor = TAGGED_SUCCESSOR(w, i);
		u64 facts = w->search->model->facts(&w->ctx, successor);
		SUCCESSOR_FACTS(w)[i] = facts;
		if (HAS_ALL_FACTS(facts, g->pending)) {
			w->keys[i] = compute_key(w, successor);
			PREFETCH_NODE_OF_KEY(g, w->keys[i]);
		}
	}
	return end;
}

/* Give the next node an edge to each of the worker's successors from `start` up to `end`, and add the new
 * ones as nodes. Return false if memory runs out. */
static int link_partial_node(const worker *w, graph *g, u64 start, u64 end)
{
	u32 source = (u32)g->linked_count;
	for (u64 i = start; i < end; i++) {
		u64 facts = SUCCESSOR_FACTS(w)[i];
		u32 target = SINK_NODE;
		if (HAS_ALL_FACTS(facts, g->pending)) /* always true in a prefix */
			target = find_or_add_node(g, w->keys[i], facts);
		if (target == NO_NODE)
			return 0;

		u32 label = find_or_add_label(g, TAG_OF_SUCCESSOR(w, i));
		if (!add_edge(g, source, target, label))
			return 0;
	}
	g->first_edge[source + 1] = g->edge_count;
	g->linked_count++;
	return 1;
}

/* Expand and link the next few nodes of a partial graph, but none from `limit` on.
 * All are expanded before any is linked, so that the prefetches of their successors have time to finish. */
job_status grow_partial_graph(search *s, graph *g, u64 limit)
{
	worker *w = &s->workers[0];
	u64 count = limit - g->linked_count;
	if (count > NODE_GROUP_SIZE)
		count = NODE_GROUP_SIZE;

	u64 first_successor[NODE_GROUP_SIZE + 1]; /* of each of these nodes, in the worker's buffer */
	first_successor[0] = 0;
	reset_buffers(w);
	for (u64 i = 0; i < count; i++)
		first_successor[i + 1] = expand_partial_node(w, g, g->linked_count + i, first_successor[i]);

	for (u64 i = 0; i < count; i++)
		if (!link_partial_node(w, g, first_successor[i], first_successor[i + 1]))
			return JOB_NO_MEMORY;
	return JOB_UNFINISHED;
}
