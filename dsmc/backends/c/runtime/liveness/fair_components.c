/* Finds the fair components: the sets of nodes among which a fair run can stay forever while it matches a
 * pattern (Emerson and Lei, 1987). The twin in Python is `engine/liveness/fairness.py`.
 *
 * The nodes that a run visits infinitely often lie in one strongly connected component. A single node counts
 * too, since a run may stutter. Consider the cycle through all nodes and inner edges of a component:
 *
 * 1. If it lacks a recurring fact, so does every cycle of the component.
 * 2. If it never takes a weak constraint that is enabled in all nodes, every cycle of the component is
 *    unfair.
 * 3. If it never takes a strong constraint that is enabled in some nodes, a fair cycle must avoid those
 *    nodes. The constraint is *starved*, and the other nodes are decomposed again.
 * 4. If it drains a supply that it never feeds, a real run takes the draining edges only finitely often. They
 *    are removed, though they still enable their constraints, and the component is decomposed again.
 * 5. Otherwise that cycle is fair.
 *
 * So no fair cycle is lost. Each repetition has fewer nodes or edges, so the search ends. It may take one
 * repetition for each strong constraint, so the finder looks at each node whether the graph is cancelled.
 *
 * A field whose name ends in `_in` holds the number of the latest component for which something was true.
 * Numbers are never reused, so such a field needs no reset between components.
 *
 * Terms:
 *
 *   pattern     the violating runs: they stay among the *pending* nodes, and each *recurring fact*, a bit of
 *               `graph.facts`, is true in them infinitely often
 *   constraint  a weak or strong fairness constraint, which the label of an edge gives; UNFAIR means none. A
 *               node *enables* the constraints of its edges, and a run *takes* those of the edges that it
 *               follows
 *   inner edge  an edge between two nodes of one component, unless rule 4 has removed it
 *   supply      something finite that steps use up (*drain*) or add to (*feed*): the budget of losses, or the
 *               *backlog* of copies of one message; `graph.flows` has both for each label, or is NULL
 */
#include "liveness/components.h"

/* The distance in nodes between two stages of `prefetch_edges`. */
#define EDGE_PREFETCH_DISTANCE 8

/* How a fairness constraint is used in the component that is being examined. */
typedef struct constraint_usage {
	u32 enabling_nodes; /* how many nodes enable it */
	u32 last_node;      /* the latest of those, so that a node with several such edges counts once */
	u32 taken_in;
	u32 starved_in;
} constraint_usage;

typedef struct fairness_check {
	pattern_search *result;
	const graph *graph;
	component_finder finder;
	u32 has_strong_constraints;
	list subgraphs;          /* the queue of subgraphs to decompose: the size of each, then its nodes */
	constraint_usage *usage; /* for each constraint */
	list enabled;            /* the constraints whose `enabling_nodes` is not 0 */
	u32 *fed_in;             /* for each supply */
} fairness_check;

/* Return whether a cycle of a component can take an edge that leaves one of its nodes. */
static int is_inner_edge(const fairness_check *check, const component *scc, u64 edge)
{
	const component_finder *finder = &check->finder;
	if (finder->is_removed && finder->is_removed[edge])
		return 0;
	return finder->nodes[check->graph->targets[edge]].component == scc->number;
}

/* Return whether each recurring fact of the pattern is true in some node of a component. */
static int is_accepting(const fairness_check *check, const component *scc)
{
	const violation_pattern *pattern = &check->result->pattern;
	for (u32 fact = 0; fact < pattern->recurring_count; fact++) {
		int is_found = 0;
		for (u32 i = 0; i < scc->size && !is_found; i++)
			is_found = (check->graph->facts[scc->nodes[i]] & pattern->recurring[fact]) != 0;
		if (!is_found)
			return 0;
	}
	return 1;
}

/* ---- Fairness constraints */

/* Prefetch what `count_constraints` will read for the next of `count` nodes. Each address depends on the load
 * before it, so there are three stages: the position of a node's edges, those edges, and their targets. */
static void prefetch_edges(const fairness_check *check, const u32 *nodes, u32 count)
{
	const graph *g = check->graph;
	if (count > 3 * EDGE_PREFETCH_DISTANCE)
		PREFETCH(&g->first_edge[nodes[3 * EDGE_PREFETCH_DISTANCE]]);
	if (count > 2 * EDGE_PREFETCH_DISTANCE) {
		u64 edge = g->first_edge[nodes[2 * EDGE_PREFETCH_DISTANCE]];
		PREFETCH(&g->labels[edge]);
		PREFETCH(&g->targets[edge]);
	}
	if (count > EDGE_PREFETCH_DISTANCE) {
		u32 node = nodes[EDGE_PREFETCH_DISTANCE];
		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++)
			PREFETCH(&check->finder.nodes[g->targets[edge]]);
	}
}

/* Record which constraints a node enables, and which it takes within its component.
 * Return false if memory runs out. */
static int count_constraints(fairness_check *check, const component *scc, u32 node)
{
	const graph *g = check->graph;
	for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
		u32 constraint = get_constraint(g, g->labels[edge]);
		if (constraint == UNFAIR)
			continue;

		constraint_usage *usage = &check->usage[constraint];
		int is_new = usage->enabling_nodes == 0;
		if (is_new && !list_add(&check->enabled, constraint))
			return 0;
		if (is_new || usage->last_node != node)
			usage->enabling_nodes++;
		usage->last_node = node;

		if (is_inner_edge(check, scc, edge))
			usage->taken_in = scc->number;
	}
	return 1;
}

/* Return whether each weak constraint is taken or disabled in one of the first `counted` nodes of a
 * component, which `count_constraints` has seen. If so, the whole component is weakly fair, whatever its
 * other nodes enable. */
static int is_weakly_fair(const fairness_check *check, const component *scc, u32 counted)
{
	for (u64 i = 0; i < check->enabled.count; i++) {
		u64 constraint = check->enabled.items[i];
		if (check->graph->is_strong[constraint])
			continue;
		const constraint_usage *usage = &check->usage[constraint];
		if (usage->enabling_nodes == counted && usage->taken_in != scc->number)
			return 0; /* always enabled, and never taken */
	}
	return 1;
}

/* Mark the strong constraints that a component enables but never takes. Return whether there are any. */
static int mark_starved_constraints(fairness_check *check, const component *scc)
{
	int has_starved = 0;
	for (u64 i = 0; i < check->enabled.count; i++) {
		u64 constraint = check->enabled.items[i];
		constraint_usage *usage = &check->usage[constraint];
		if (check->graph->is_strong[constraint] && usage->taken_in != scc->number) {
			usage->starved_in = scc->number;
			has_starved = 1;
		}
	}
	return has_starved;
}

typedef enum fairness_verdict {
	FAIRNESS_SATISFIED,
	FAIRNESS_VIOLATES_WEAK,
	FAIRNESS_VIOLATES_ONLY_STRONG,
	FAIRNESS_NO_MEMORY,
} fairness_verdict;

/* Decide whether the cycle through all of a component satisfies the fairness constraints. */
static fairness_verdict check_constraints(fairness_check *check, const component *scc)
{
	/* Forget the counts of the previous component. */
	for (u64 i = 0; i < check->enabled.count; i++)
		check->usage[check->enabled.items[i]].enabling_nodes = 0;
	check->enabled.count = 0;

	u64 next_early_test = 1;
	for (u32 counted = 0; counted < scc->size; counted++) {
		/* A few nodes often show weak fairness, but strong fairness depends on all of them. */
		if (counted == next_early_test && !check->has_strong_constraints) {
			if (is_weakly_fair(check, scc, counted))
				return FAIRNESS_SATISFIED;
			next_early_test *= 2;
		}
		prefetch_edges(check, scc->nodes + counted, scc->size - counted);
		if (!count_constraints(check, scc, scc->nodes[counted]))
			return FAIRNESS_NO_MEMORY;
	}

	if (!is_weakly_fair(check, scc, scc->size))
		return FAIRNESS_VIOLATES_WEAK;
	return mark_starved_constraints(check, scc) ? FAIRNESS_VIOLATES_ONLY_STRONG : FAIRNESS_SATISFIED;
}

/* Return whether a node enables a constraint that is starved in its component. */
static int enables_starved_constraint(const fairness_check *check, const component *scc, u32 node)
{
	const graph *g = check->graph;
	for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
		u32 constraint = get_constraint(g, g->labels[edge]);
		if (constraint != UNFAIR && check->usage[constraint].starved_in == scc->number)
			return 1;
	}
	return 0;
}

/* ---- Supplies */

/* Mark the supplies that the inner edges of a component feed. */
static void mark_fed_supplies(fairness_check *check, const component *scc)
{
	const graph *g = check->graph;
	for (u32 i = 0; i < scc->size; i++) {
		u32 node = scc->nodes[i];
		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
			u32 label = g->labels[edge];
			if (label != UNFAIR && is_inner_edge(check, scc, edge))
				check->fed_in[g->flows[label].fed] = scc->number;
		}
	}
}

/* Return whether a supply runs out if a run keeps draining it within a component. A backlog does unless the
 * component feeds it, or has a step that may send any message (SUPPLY_ALL_BACKLOGS). `mark_fed_supplies` must
 * come first. */
static int runs_out(const fairness_check *check, const component *scc, u32 supply)
{
	if (supply < SUPPLY_FIRST_BACKLOG)
		return supply == SUPPLY_LOSSES; /* no step refills the budget of losses */
	return check->fed_in[supply] != scc->number && check->fed_in[SUPPLY_ALL_BACKLOGS] != scc->number;
}

/* Remove the inner edges of a component that drain a supply which runs out. Return whether there were any. */
static int remove_draining_edges(fairness_check *check, const component *scc)
{
	const graph *g = check->graph;
	mark_fed_supplies(check, scc);

	int has_removed = 0;
	for (u32 i = 0; i < scc->size; i++) {
		u32 node = scc->nodes[i];
		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
			u32 label = g->labels[edge];
			if (label == UNFAIR || !is_inner_edge(check, scc, edge))
				continue;
			if (runs_out(check, scc, g->flows[label].drained)) {
				check->result->is_removed[edge] = 1;
				has_removed = 1;
			}
		}
	}
	return has_removed;
}

/* ---- The repeated decomposition */

/* Queue the first subgraph: the pending nodes whose successors are all known.
 * Return false if memory runs out. */
static int queue_pending_nodes(fairness_check *check)
{
	const bfs_tree *pending = &check->result->pending;
	list *queue = &check->subgraphs;
	if (!list_reserve(queue, 1 + pending->count))
		return 0;

	u64 *size = &queue->items[queue->count++]; /* in the queue, a subgraph is its size and then its nodes */
	*size = 0;
	for (u64 i = 0; i < pending->count; i++) {
		if (check->graph->is_unexpanded[pending->nodes[i]])
			continue;
		queue->items[queue->count++] = pending->nodes[i];
		*size += 1;
	}
	return 1;
}

/* Queue a component for another decomposition, without the nodes that enable a starved constraint.
 * Return false if memory runs out. */
static int queue_remainder(fairness_check *check, const component *scc)
{
	list *queue = &check->subgraphs;
	if (!list_reserve(queue, queue->count + 1 + scc->size))
		return 0;

	u64 *size = &queue->items[queue->count++]; /* in the queue, a subgraph is its size and then its nodes */
	*size = 0;
	for (u32 i = 0; i < scc->size; i++) {
		if (enables_starved_constraint(check, scc, scc->nodes[i]))
			continue;
		queue->items[queue->count++] = scc->nodes[i];
		*size += 1;
	}
	return 1;
}

/* Discard a component, queue a part of it, or record it as fair, by the rules at the head of this file.
 * Return false if memory runs out. */
static int examine_component(void *context, const component *scc)
{
	fairness_check *check = context;
	if (!is_accepting(check, scc))
		return 1; /* rule 1 */

	fairness_verdict verdict = check_constraints(check, scc);
	if (verdict == FAIRNESS_NO_MEMORY)
		return 0;
	if (verdict == FAIRNESS_VIOLATES_WEAK)
		return 1; /* rule 2 */
	if (verdict == FAIRNESS_VIOLATES_ONLY_STRONG)
		return queue_remainder(check, scc); /* rule 3 */
	if (check->graph->flows && remove_draining_edges(check, scc))
		return queue_remainder(check, scc); /* rule 4 */

	for (u32 i = 0; i < scc->size; i++)
		check->result->fair_components[scc->nodes[i]] = scc->number;
	return 1;
}

/* Decompose the queued subgraphs. The finder passes each component to `examine_component`, which may queue
 * further ones. Return false if memory runs out. */
static int decompose_queued_subgraphs(fairness_check *check)
{
	const list *queue = &check->subgraphs;
	u64 position = 0;
	while (position < queue->count) {
		u64 size = queue->items[position++]; /* the nodes of the subgraph follow */
		if (!decompose_subgraph(&check->finder, queue, position, position + size))
			return 0;
		position += size;
	}
	return 1;
}

/* Prepare a zeroed check. Return false if memory runs out. It must be closed in either case. */
static int open_fairness_check(fairness_check *check, pattern_search *result)
{
	const graph *g = result->graph;
	u64 label_count = g->tags.count;
	check->result = result;
	check->graph = g;
	for (u64 label = 0; label < label_count; label++)
		check->has_strong_constraints |= g->is_strong[label];

	if (!open_component_finder(&check->finder, g))
		return 0;
	check->finder.is_removed = result->is_removed;
	check->finder.on_component = examine_component;
	check->finder.context = check;

	u64 max_supplies = SUPPLY_FIRST_BACKLOG + 2 * label_count; /* a label drains one, and feeds one */
	check->fed_in = allocate_zeroed(max_supplies, sizeof(u32));
	check->usage = allocate_zeroed(label_count + 1, sizeof(constraint_usage));
	return check->fed_in && check->usage;
}

/* Free the working memory of a check, but not its result. */
static void close_fairness_check(fairness_check *check)
{
	close_component_finder(&check->finder);
	list_free(&check->subgraphs);
	list_free(&check->enabled);
	deallocate(check->usage);
	deallocate(check->fed_in);
}

/* Find the fair components among `result->pending`. Give each of their nodes the number of its component in
 * `result->fair_components`, and flag the edges that rule 4 removes in `result->is_removed`. Return false if
 * memory runs out. */
int find_fair_components(pattern_search *result)
{
	fairness_check check = {0};
	int is_complete = 0;
	if (open_fairness_check(&check, result) && queue_pending_nodes(&check))
		is_complete = decompose_queued_subgraphs(&check);
	close_fairness_check(&check);
	return is_complete;
}
