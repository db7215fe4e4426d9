/* Finds the paths within a fair component from which `engine/liveness/lasso.py` assembles a fair cycle.
 *
 * Python lists the *requirements* that its cycle does not meet yet, and extends it by a shortest path that
 * meets one. The cycle through all of a fair component meets every requirement, so such a path exists.
 * This file affects which counterexample is shown, but never proves a property.
 *
 * Terms:
 *
 *   fair component  a strongly connected set of nodes in which a fair run can stay, and violate the property
 *   label           gives the fairness *constraint* of an edge; a stuttering step has the label UNFAIR
 *   fact            a bit for a predicate of the property in a node
 *   backlog         the copies of a message in flight; a cycle that uses them up must also *feed* it, by
 *                   sending
 */
#include "liveness/liveness.h"

/* The conditions on a step, as `Target` in `binding/graph.py`. The step must:
 *
 * - VISIT a node with a fact;
 * - FULFIL a strong constraint, by taking it;
 * - AVOID starving a weak constraint, by taking it or by entering a node that does not enable it;
 * - RETURN to a node;
 * - FEED a backlog. */
enum { MUST_VISIT, MUST_FULFIL, MUST_AVOID, MUST_RETURN, MUST_FEED };

typedef struct requirement {
	u64 kind;
	u64 subject; /* the fact, constraint, node or backlog */
} requirement;

/* An edge of the graph, or a stuttering step. */
typedef struct cycle_step {
	u32 source, target, label;
} cycle_step;

/* Return whether a node has an edge with this fairness constraint. */
static int enables_constraint(const graph *g, u32 node, u64 constraint)
{
	for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++)
		if (get_constraint(g, g->labels[edge]) == constraint)
			return 1;
	return 0;
}

/* Return whether a step meets a requirement. Depending on the kind, its subject is a fact to visit, a strong
 * constraint to take, a weak constraint not to starve, a backlog to feed, or a node to return to. */
static int meets_requirement(const graph *g, const cycle_step *step, const requirement *required)
{
	u64 subject = required->subject;
	switch (required->kind) {
	case MUST_VISIT:
		return (g->facts[step->target] & subject) != 0;
	case MUST_FULFIL:
		return get_constraint(g, step->label) == subject;
	case MUST_AVOID: /* a weak constraint is satisfied if it is taken or disabled */
		return get_constraint(g, step->label) == subject || !enables_constraint(g, step->target, subject);
	case MUST_FEED:
		if (step->label == UNFAIR)
			return 0;
		return g->flows[step->label].fed == subject || g->flows[step->label].fed == SUPPLY_ALL_BACKLOGS;
	default: /* MUST_RETURN */
		return step->target == subject;
	}
}

/* Return whether a step meets at least one of `count` requirements. */
static int meets_any_requirement(const graph *g, const cycle_step *step, const requirement *required, u32 count)
{
	for (u32 i = 0; i < count; i++)
		if (meets_requirement(g, step, &required[i]))
			return 1;
	return 0;
}

/* Grow a tree breadth-first within the fair component of its root, until a step meets one of `count`
 * requirements. Return whether there is such a step. It is then in `step`, and its source is in the tree. */
static int find_required_step(const pattern_search *result, bfs_tree *tree, const requirement *required,
			      u32 count, cycle_step *step)
{
	const graph *g = result->graph;
	for (u64 i = 0; i < tree->count; i++) {
		u32 node = tree->nodes[i];
		step->source = node;

		for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
			step->target = g->targets[edge];
			step->label = g->labels[edge];
			if (result->fair_components[step->target] != result->fair_components[node])
				continue;
			if (result->is_removed && result->is_removed[edge])
				continue; /* it uses something up that the component never replaces */
			if (meets_any_requirement(g, step, required, count))
				return 1;
			add_to_bfs_tree(tree, step->target, node, step->label, tree->depths[i] + 1);
		}

		/* A run may also stutter. */
		step->target = node;
		step->label = UNFAIR;
		if (meets_any_requirement(g, step, required, count))
			return 1;
	}
	return 0;
}

/* Write a shortest path from `start`, within its fair component, whose last step meets one of `count`
 * requirements. `nodes` and `labels` need one entry more than the graph has nodes. Return the number of
 * steps, or -1 if memory runs out or there is no such path. Step `i` leads from `nodes[i]` to `nodes[i + 1]`,
 * and has `labels[i]`. */
i64 dsmc_cycle_path(const pattern_search *result, u32 start, const requirement *required, u32 count,
		    u32 *nodes, u32 *labels)
{
	i64 length = -1;
	bfs_tree tree;
	if (open_bfs_tree(&tree, result->graph)) {
		add_to_bfs_tree(&tree, start, /* parent */ start, UNFAIR, /* depth */ 0);
		cycle_step last;
		if (find_required_step(result, &tree, required, count, &last)) {
			u64 steps_before = dsmc_tree_path(&tree, last.source, nodes, labels);
			labels[steps_before] = last.label;
			nodes[steps_before + 1] = last.target;
			length = (i64)steps_before + 1;
		}
	}
	close_bfs_tree(&tree);
	return length;
}
