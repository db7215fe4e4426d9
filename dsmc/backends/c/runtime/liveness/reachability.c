/* Reachability along the edges with certain labels: the twin of `dsmc/engine/stuck/reachability.py`.
 *
 * A set of nodes, or of labels, has one byte for each. Every function takes linear time. */
#include "liveness/liveness.h"

typedef unsigned char flag;

/* The edges of a graph by their targets: those into node `n` are at `first[n]` up to `first[n + 1]`. */
typedef struct reachability {
	const graph *g;
	u64 *first;
	u32 *source, *label;
	u32 *queue, *scratch; /* one entry for each node */
} reachability;

void dsmc_reach_close(reachability *r)
{
	deallocate(r->first);
	deallocate(r->source);
	deallocate(r->label);
	deallocate(r->queue);
	deallocate(r->scratch);
	deallocate(r);
}

/* A counting sort. Each `first[n]` starts at the end of its range, and moves down as that is filled. */
static void reverse_edges(reachability *r)
{
	const graph *g = r->g;
	for (u64 edge = 0; edge < g->first[g->states]; edge++)
		r->first[g->target[edge]]++;
	for (u64 node = 0; node < g->states; node++)
		r->first[node + 1] += r->first[node];

	for (u64 node = 0; node < g->states; node++)
		for (u64 edge = g->first[node]; edge < g->first[node + 1]; edge++) {
			u64 place = --r->first[g->target[edge]];
			r->source[place] = (u32)node;
			r->label[place] = g->label[edge];
		}
}

/* NULL: no memory. */
reachability *dsmc_reach_open(const graph *g)
{
	reachability *r = allocate_zeroed(1, sizeof *r);
	if (!r)
		return NULL;
	r->g = g;
	r->first = zeroed(g->states + 1, sizeof(u64));
	r->source = zeroed(g->steps + 1, sizeof(u32));
	r->label = zeroed(g->steps + 1, sizeof(u32));
	r->queue = zeroed(g->states + 1, sizeof(u32));
	r->scratch = zeroed(g->states + 1, sizeof(u32));
	if (!(r->first && r->source && r->label && r->queue && r->scratch)) {
		dsmc_reach_close(r);
		return NULL;
	}
	reverse_edges(r);
	return r;
}

static int is_allowed(const flag *labels, u32 label)
{
	return label != NOBODY && labels[label];
}

/* Set `nodes` to those that have a fact. */
void dsmc_reach_select(const reachability *r, u64 fact, flag *nodes)
{
	for (u64 node = 0; node < r->g->states; node++)
		nodes[node] = (r->g->facts[node] & fact) != 0;
}

/* Add to `nodes` all from which a path leads to one of them. */
void dsmc_reach_backward(reachability *r, const flag *labels, flag *nodes)
{
	u64 count = 0;
	for (u64 node = 0; node < r->g->states; node++)
		if (nodes[node])
			r->queue[count++] = (u32)node;

	for (u64 next = 0; next < count; next++) {
		u32 node = r->queue[next];
		for (u64 edge = r->first[node]; edge < r->first[node + 1]; edge++) {
			u32 source = r->source[edge];
			if (!nodes[source] && is_allowed(labels, r->label[edge])) {
				nodes[source] = 1;
				r->queue[count++] = source;
			}
		}
	}
}

/* Keep those of `nodes` from which a path can stay among them forever. */
void dsmc_reach_endless(reachability *r, const flag *labels, flag *nodes)
{
	const graph *g = r->g;
	u32 *edges_left = r->scratch;
	u64 count = 0;
	for (u64 node = 0; node < g->states; node++) {
		if (!nodes[node])
			continue;
		edges_left[node] = 0;
		for (u64 edge = g->first[node]; edge < g->first[node + 1]; edge++)
			if (nodes[g->target[edge]] && is_allowed(labels, g->label[edge]))
				edges_left[node]++;
		if (!edges_left[node])
			r->queue[count++] = (u32)node;
	}

	for (u64 next = 0; next < count; next++) {
		u32 dead_end = r->queue[next];
		nodes[dead_end] = 0;
		for (u64 edge = r->first[dead_end]; edge < r->first[dead_end + 1]; edge++) {
			u32 source = r->source[edge];
			if (nodes[source] && is_allowed(labels, r->label[edge]) && !--edges_left[source])
				r->queue[count++] = source;
		}
	}
}

/* Search breadth-first, and record each node's parent in `scratch`. NONE: no goal is reached. */
static u32 find_nearest_goal(reachability *r, const flag *labels, const flag *goals)
{
	const graph *g = r->g;
	u32 *parent = r->scratch;
	u64 count = 0;
	for (u64 node = 0; node < g->states; node++)
		parent[node] = NONE;
	for (u32 node = 0; node < g->initial; node++)
		r->queue[count++] = parent[node] = node;

	for (u64 next = 0; next < count; next++) {
		u32 node = r->queue[next];
		if (goals[node])
			return node;
		for (u64 edge = g->first[node]; edge < g->first[node + 1]; edge++) {
			u32 target = g->target[edge];
			if (parent[target] == NONE && is_allowed(labels, g->label[edge])) {
				parent[target] = node;
				r->queue[count++] = target;
			}
		}
	}
	return NONE;
}

/* Find a shortest path from an initial node to a goal, and return its number of nodes, or 0. `path` then
 * points to these nodes, from the last to the first, until the next call. */
u64 dsmc_reach_path(reachability *r, const flag *labels, const flag *goals, const u32 **path)
{
	const u32 *parent = r->scratch;
	u32 node = find_nearest_goal(r, labels, goals);
	if (node == NONE)
		return 0;

	u64 count = 0;
	for (; parent[node] != node; node = parent[node])
		r->queue[count++] = node;
	r->queue[count++] = node;
	*path = r->queue;
	return count;
}
