/* Fairness in the graph of a reduced system. docs/design/liveness-reductions.md has the arguments. */
#include "liveness/liveness.h"
#include "model/values.h"

#define EXIT (1u << 31) /* of a target: it is still the number of an orbit */

void dsmc_keep_self_loops(search *s)
{
	s->settings.keeps_self_loops = 1;
}

static int is_on_cycle(const graph *g, const u32 *component, u64 node)
{
	for (u64 e = g->first[node]; e < g->first[node + 1]; e++)
		if (component[g->target[e]] == component[node])
			return 1;
	return 0;
}

/* Whether there is a cycle, self-loops included; -1: no memory. */
int dsmc_find_cycles(graph *g)
{
	if (!g->component && !(g->component = number_components(g)))
		return -1;
	for (u64 node = 0; node < g->states; node++)
		if (is_on_cycle(g, g->component, node))
			return 1;
	return 0;
}

/* Drop some fairness constraints in the states that lie on cycles. Needs `dsmc_find_cycles`. */
void dsmc_relax(graph *g, const unsigned char *dropped)
{
	for (u64 node = 0; node < g->states; node++)
		if (is_on_cycle(g, g->component, node))
			for (u64 e = g->first[node]; e < g->first[node + 1]; e++)
				if (g->label[e] != NOBODY && dropped[g->label[e]])
					g->label[e] = NOBODY;
}

/* ---- A label names a node, so it means something else after each step of a quotient graph. Unfolding
 * replaces each component of the quotient by one component of real states above it. */

typedef struct unfolding {
	graph *quotient, *g; /* the labels are those of the quotient until the end */
	u64 room, next;      /* for nodes; the next orbit that may have none */
	list orbit;          /* of each node */
	u32 *entry;          /* of each orbit: the node to which steps from other components lead, or 0 */
} unfolding;

static void *resized(void *array, u64 bytes, int *good)
{
	void *larger = reallocate(array, bytes);
	*good &= larger != NULL;
	return larger ? larger : array;
}

/* False: no memory. */
static int add_node(unfolding *u, u64 key, u64 orbit)
{
	graph *g = u->g;
	int good = g->states < EXIT && list_add(&u->orbit, orbit);
	if (g->states + 1 >= u->room) {
		u->room = u->room ? 2 * u->room : u->quotient->states + 2;
		g->first = resized(g->first, u->room * sizeof(u64), &good);
		g->facts = resized(g->facts, u->room * sizeof(u64), &good);
		g->key = resized(g->key, u->room * sizeof(u64), &good);
		g->unexpanded = resized(g->unexpanded, u->room, &good);
	}
	if (!good)
		return 0;
	g->key[g->states] = key;
	g->facts[g->states] = u->quotient->facts[orbit];
	g->unexpanded[g->states] = u->quotient->unexpanded[orbit];
	if (g->states >= g->initial && !u->entry[orbit])
		u->entry[orbit] = (u32)g->states;
	g->states++;
	return 1;
}

static int copy_steps(unfolding *u, u64 orbit)
{
	const graph *q = u->quotient;
	for (u64 e = q->first[orbit]; e < q->first[orbit + 1]; e++)
		if (!append_step(u->g, q->target[e] | EXIT, q->label[e]))
			return 0;
	return 1;
}

/* `to` is a successor of the node that is being expanded, followed by its tag. */
static int unfold_step(worker *w, unfolding *u, const u64 *to)
{
	graph *q = u->quotient, *g = u->g;
	u32 label = label_of(q, to[w->search->model->words]), node = (u32)g->states;
	u64 key = compute_key(w, to), size;
	const u32 *known = table_find(&g->numbers, key);
	if (known)
		return append_step(g, *known, label);
	const u32 *orbit = table_find(&q->numbers, compute_canonical_key(w, to, &size));
	if (!orbit)
		return g->unexpanded[g->done] = 1;
	if (q->component[*orbit] != q->component[u->orbit.items[g->done]])
		return append_step(g, *orbit | EXIT, label);
	return add_node(u, key, *orbit) && table_add(&g->numbers, key, node) && append_step(g, node, label);
}

static int unfold_steps(search *s, unfolding *u)
{
	worker *w = &s->workers[0];
	graph *g = u->g;
	u64 key = g->key[g->done];
	if (!table_find(&g->numbers, key) && !table_add(&g->numbers, key, (u32)g->done))
		return 0;
	reset_buffers(w);
	load_state(w, key);
	w->ctx.failed = 0;
	s->model->owing(&w->ctx, w->state);
	g->unexpanded[g->done] |= w->ctx.failed != 0;
	for (const u64 *to = w->successors; to < w->ctx.out; to += s->model->words + 1)
		if (!unfold_step(w, u, to))
			return 0;
	return !s->is_out_of_memory;
}

/* The initial nodes must come first. They are copies, to which no step leads. */
static int unfold_next(search *s, graph *g)
{
	unfolding *u = g->unfolding;
	const graph *q = u->quotient;
	if (g->states < g->initial)
		return add_node(u, s->states.items[g->states], g->states);
	if (g->done == g->states) {
		u64 orbit = u->next++;
		return u->entry[orbit] || add_node(u, s->states.items[orbit], orbit);
	}
	u64 orbit = u->orbit.items[g->done];
	int is_cyclic = g->done >= g->initial && is_on_cycle(q, q->component, orbit);
	int good = is_cyclic ? unfold_steps(s, u) : copy_steps(u, orbit);
	g->first[++g->done] = g->steps;
	return good;
}

static int is_unfolded(const search *s, const graph *g)
{
	(void)s;
	return g->done == g->states && g->unfolding->next == g->unfolding->quotient->states;
}

void close_unfolding(graph *g)
{
	unfolding *u = g->unfolding;
	if (!u)
		return;
	dsmc_graph_close(u->quotient);
	list_free(&u->orbit);
	deallocate(u->entry);
	deallocate(u);
	g->unfolding = NULL;
}

/* Takes over a complete quotient graph after `dsmc_find_cycles`. NULL: no memory, and it is not taken. */
graph *dsmc_unfolded_open(graph *quotient)
{
	graph *g = open_graph(0);
	unfolding *u = allocate_zeroed(1, sizeof *u);
	u32 *entry = zeroed(quotient->states, sizeof(u32));
	if (g && u && entry && quotient->states < EXIT && table_open(&g->numbers, 64, 64, 1, 0)) {
		u->quotient = quotient;
		u->g = g;
		u->entry = entry;
		g->unfolding = u;
		g->initial = quotient->initial;
		return g;
	}
	deallocate(entry);
	deallocate(u);
	if (g)
		dsmc_graph_close(g);
	return NULL;
}

/* Go on until the deadline: 1 if it is complete, 0 if not; -1: no memory. */
int dsmc_unfolded_go(search *s, graph *g, double seconds)
{
	unfolding *u = g->unfolding;
	if (!grow_graph(s, g, seconds, is_unfolded, unfold_next))
		return -1;
	if (!is_unfolded(s, g))
		return 0;
	for (u64 e = 0; e < g->steps; e++)
		if (g->target[e] & EXIT)
			g->target[e] = u->entry[g->target[e] - EXIT];
	g->tag = u->quotient->tag;
	memset(&u->quotient->tag, 0, sizeof(list));
	close_unfolding(g);
	return 1;
}
