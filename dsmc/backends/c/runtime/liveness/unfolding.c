/* Undoes symmetry reduction on the cycles of a graph, so that their fairness can be judged.
 *
 * Each node of the reduced graph, the *quotient*, stands for an *orbit* of symmetric states. An edge may
 * rename the processes, so two that act in turn can look like one that acts forever. *Unfolding* replaces
 * each strongly connected component of the quotient by the concrete states that one of its states reaches
 * within it.
 *
 * Data: a new graph, in which each node has a concrete state and an orbit. The first node of an orbit is its
 * *entry*, to which the edges from other components lead. A graph's initial nodes must come first, so they
 * are extra copies, to which no edge leads.
 *
 * Nodes are *linked*, that is, given their edges, in order. An entry may not exist yet when an edge needs it,
 * so the target is `orbit | ORBIT_MARK` until the end. A *key* is a compressed state. `node_by_key` finds a
 * new node by its concrete state, and in the quotient an orbit by its canonical form. The *label* of an edge
 * is the index in `tags` of its fairness constraint. Both graphs use the labels of the quotient.
 *
 * Correctness: the concrete states form a component of the unreduced graph, and all its other components over
 * the same orbits are isomorphic to that. A run ends in one component, so fairness is exact. The stem may
 * jump between symmetric states, which have the same facts.
 */
#include "liveness/liveness.h"

/* Marks a target that is still the number of an orbit, because the entry may not exist yet. */
#define ORBIT_MARK (1u << 31)

typedef struct unfolding {
	graph *quotient; /* it numbers the labels of both graphs, until the new one is finished */
	list orbits;     /* for each new node */
	u32 *entries;    /* for each orbit; 0 until it has one, since node 0 is an initial copy */
	u64 next_orbit;  /* all before this one have an entry */
} unfolding;

/* Return an empty graph into which a complete quotient will be unfolded, and which then owns it.
 * `dsmc_graph_has_cycle` must have numbered the quotient's components. Return NULL if memory runs out or the
 * quotient is too large. The caller then still owns it. */
graph *dsmc_unfolding_open(graph *quotient)
{
	if (quotient->node_count >= ORBIT_MARK)
		return NULL;
	graph *g = open_partial_graph(/* node_capacity */ 0, quotient->has_fairness);
	if (!g)
		return NULL;

	unfolding *progress = allocate_zeroed(1, sizeof *progress);
	u32 *entries = allocate_in_large_pages(quotient->node_count, sizeof(u32));
	if (!progress || !entries) {
		deallocate(progress);
		deallocate(entries);
		dsmc_graph_close(g);
		return NULL;
	}
	progress->quotient = quotient;
	progress->entries = entries;
	g->unfolding = progress;
	g->initial_count = quotient->initial_count;
	return g;
}

/* Free the quotient and the tables of a graph's unfolding, if it has one. */
void close_unfolding(graph *g)
{
	unfolding *progress = g->unfolding;
	if (!progress)
		return;
	dsmc_graph_close(progress->quotient);
	list_free(&progress->orbits);
	deallocate(progress->entries);
	deallocate(progress);
	g->unfolding = NULL;
}

/* ---- Nodes */

/* Return an array with a new size. If memory runs out, set `has_failed` and return the old array. */
static void *resize_or_keep(void *array, u64 bytes, int *has_failed)
{
	void *resized = reallocate(array, bytes);
	if (resized)
		return resized;
	*has_failed = 1;
	return array;
}

/* Make room for more nodes: first for one in each orbit, then for twice as many as before.
 * Return false if memory runs out. */
static int grow_node_arrays(graph *g)
{
	u64 capacity = 2 * g->node_capacity;
	if (!capacity)
		capacity = g->initial_count + g->unfolding->quotient->node_count;

	int has_failed = 0;
	g->first_edge = resize_or_keep(g->first_edge, (capacity + 1) * sizeof(u64), &has_failed);
	g->facts = resize_or_keep(g->facts, capacity * sizeof(u64), &has_failed);
	g->keys = resize_or_keep(g->keys, capacity * sizeof(u64), &has_failed);
	g->is_unexpanded = resize_or_keep(g->is_unexpanded, capacity, &has_failed);
	if (has_failed)
		return 0;
	g->node_capacity = capacity;
	return 1;
}

/* Append a node for a concrete state of an orbit. Return false if there is no room. */
static int add_concrete_node(graph *g, u64 key, u64 orbit)
{
	unfolding *progress = g->unfolding;
	u64 node = g->node_count;
	if (node >= ORBIT_MARK)
		return 0; /* its number would be taken for that of an orbit */
	if (node == g->node_capacity && !grow_node_arrays(g))
		return 0;
	if (!list_add(&progress->orbits, orbit))
		return 0;

	g->keys[node] = key;
	g->facts[node] = progress->quotient->facts[orbit];
	g->is_unexpanded[node] = progress->quotient->is_unexpanded[orbit];
	g->node_count++;

	int is_initial_copy = node < g->initial_count;
	if (!is_initial_copy && !progress->entries[orbit]) /* 0 means none, since node 0 is an initial copy */
		progress->entries[orbit] = (u32)node;
	return 1;
}

/* ---- Edges */

/* Give the node that is being linked the edges of its orbit. Return false if memory runs out. */
static int copy_quotient_edges(graph *g, u64 orbit)
{
	const graph *quotient = g->unfolding->quotient;
	for (u64 edge = quotient->first_edge[orbit]; edge < quotient->first_edge[orbit + 1]; edge++)
		if (!append_edge(g, quotient->targets[edge] | ORBIT_MARK, quotient->labels[edge]))
			return 0;
	return 1;
}

/* Give `source` an edge to a concrete successor. A new successor becomes a node only if it is in the same
 * component of the quotient. Return false if memory runs out. */
static int add_concrete_edge(worker *w, graph *g, u64 source, const u64 *successor, u32 label)
{
	u64 key = compute_key(w, successor);
	const u32 *known = table_find(&g->node_by_key, key);
	if (known)
		return append_edge(g, *known, label);

	const graph *quotient = g->unfolding->quotient;
	u64 orbit_size;
	u64 orbit_key = compute_canonical_key(w, successor, &orbit_size);
	const u32 *orbit = table_find(&quotient->node_by_key, orbit_key);
	if (!orbit) {
		g->is_unexpanded[source] = 1; /* the search has not stored this orbit */
		return 1;
	}

	u64 source_orbit = g->unfolding->orbits.items[source];
	if (quotient->components[*orbit] != quotient->components[source_orbit])
		return append_edge(g, *orbit | ORBIT_MARK, label);

	u32 target = (u32)g->node_count;
	if (!add_concrete_node(g, key, *orbit) || !table_add(&g->node_by_key, key, target))
		return 0;
	return append_edge(g, target, label);
}

/* Expand the concrete state of a node, and give it its edges. Return false if memory runs out. */
static int expand_concrete_node(worker *w, graph *g, u64 node)
{
	/* The first node of a component is not in the table yet, but its cycles must return to it. */
	u64 key = g->keys[node];
	if (!table_find(&g->node_by_key, key) && !table_add(&g->node_by_key, key, (u32)node))
		return 0;

	reset_buffers(w);
	load_state(w, key);
	u64 count = append_tagged_successors(w, g, node);
	for (u64 i = 0; i < count; i++) {
		u32 label = find_or_add_label(g->unfolding->quotient, TAG_OF_SUCCESSOR(w, i));
		if (!add_concrete_edge(w, g, node, TAGGED_SUCCESSOR(w, i), label))
			return 0;
	}
	return 1;
}

/* Give the next node its edges. Fairness matters only on cycles, so only there is its concrete state
 * expanded. Elsewhere the edges of its orbit will do. Return false if memory runs out. */
static int link_unfolded_node(worker *w, graph *g)
{
	u64 node = g->linked_count;
	u64 orbit = g->unfolding->orbits.items[node];
	int is_initial_copy = node < g->initial_count;

	int has_edges;
	if (!is_initial_copy && is_on_cycle(g->unfolding->quotient, orbit))
		has_edges = expand_concrete_node(w, g, node);
	else
		has_edges = copy_quotient_edges(g, orbit);

	g->first_edge[node + 1] = g->edge_count;
	g->linked_count++;
	return has_edges;
}

/* ---- The job */

/* Replace each target that is still an orbit by its entry, take over the labels, and free the quotient. */
static void finish_unfolding(graph *g)
{
	unfolding *progress = g->unfolding;
	for (u64 edge = 0; edge < g->edge_count; edge++) {
		u32 target = g->targets[edge];
		if (target & ORBIT_MARK)
			g->targets[edge] = progress->entries[target & ~ORBIT_MARK];
	}

	g->tags = progress->quotient->tags;
	memset(&progress->quotient->tags, 0, sizeof(list)); /* so that they are not freed with the quotient */
	close_unfolding(g);
}

/* Do the next piece of work: copy an initial node, link a node, begin another component, or finish.
 * The number of an orbit is also the position of its stored state. */
static job_status advance_unfolding(search *s, void *job)
{
	graph *g = job;
	unfolding *progress = g->unfolding;
	int has_memory = 1;

	if (g->node_count < g->initial_count) {
		u64 orbit = g->node_count;
		has_memory = add_concrete_node(g, s->states.items[orbit], orbit);
	} else if (g->linked_count < g->node_count) {
		has_memory = link_unfolded_node(&s->workers[0], g);
	} else if (progress->next_orbit < progress->quotient->node_count) {
		u64 orbit = progress->next_orbit++;
		if (!progress->entries[orbit])
			has_memory = add_concrete_node(g, s->states.items[orbit], orbit);
	} else {
		finish_unfolding(g);
		return JOB_FINISHED;
	}
	return has_memory ? JOB_UNFINISHED : JOB_NO_MEMORY;
}

/* Continue an unfinished unfolding for a time slice. */
job_status dsmc_unfolding_grow(search *s, graph *g, double seconds)
{
	return run_time_slice(s, seconds, advance_unfolding, g);
}
