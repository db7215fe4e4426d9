/* Strongly connected components (Tarjan, "Depth-first search and linear graph algorithms", 1972).
 *
 * The depth-first search keeps its path in an array, since a path may have millions of nodes. A node is on
 * the path and on the stack at most once, so neither can overflow.
 *
 * Fairness makes it necessary to decompose parts of a component again. Each such subgraph gets a new number,
 * which is stamped on its nodes, and an edge to a node with another stamp is ignored. So a decomposition
 * takes time linear in its subgraph. At first, all nodes are in subgraph 0.
 *
 * Data: the *index* of a node is its number in the order of the visits, from 1, and 0 until it is visited.
 * The *stack* has the visited nodes whose `component` is still 0. The *lowlink* of a node is the least index
 * on the stack that it is known to reach. To *report* a component is to pass it to the callback
 * `on_component`, if there is one. The edges of node `n` are those from `first_edge[n]` up to
 * `first_edge[n + 1]`.
 *
 * A function that fails if memory runs out also fails once the graph is cancelled (`dsmc_graph_cancel`).
 */
#include "liveness/components.h"

/* Prepare a zeroed finder for a graph. Return false if memory runs out. It must be closed in either case. */
int open_component_finder(component_finder *finder, const graph *g)
{
	finder->graph = g;
	finder->nodes = allocate_in_large_pages(g->node_count + 1, sizeof(tarjan_node));
	finder->path = allocate_in_large_pages(g->node_count + 1, sizeof(tarjan_frame));
	finder->stack = allocate_in_large_pages(g->node_count + 1, sizeof(u32));
	return finder->nodes && finder->path && finder->stack;
}

/* Free the arrays of a finder. */
void close_component_finder(component_finder *finder)
{
	deallocate(finder->nodes);
	deallocate(finder->path);
	deallocate(finder->stack);
}

/* Visit a new node: give it the next index, and push it on the stack and on the path. */
static void visit_node(component_finder *finder, u32 node)
{
	u32 index = ++finder->visited_count;
	finder->nodes[node].index = index;
	finder->nodes[node].lowlink = index;
	finder->stack[finder->stack_size++] = node;

	tarjan_frame *frame = &finder->path[finder->path_length++];
	frame->node = node;
	frame->edges_followed = 0;

	/* Its successors are read next. */
	const graph *g = finder->graph;
	for (u64 edge = g->first_edge[node]; edge < g->first_edge[node + 1]; edge++) {
		PREFETCH(&finder->nodes[g->targets[edge]]);
		PREFETCH(&g->first_edge[g->targets[edge]]);
	}
}

/* Follow the remaining edges of a node on the path, and return the first unvisited target, or NO_NODE.
 * The edges to nodes on the stack lower its lowlink on the way. */
static u32 find_unvisited_successor(component_finder *finder, tarjan_frame *frame)
{
	const graph *g = finder->graph;
	tarjan_node *source = &finder->nodes[frame->node];
	u64 end = g->first_edge[frame->node + 1];

	for (u64 edge = g->first_edge[frame->node] + frame->edges_followed; edge < end; edge++) {
		frame->edges_followed++;
		const tarjan_node *target = &finder->nodes[g->targets[edge]];
		if (target->subgraph != finder->subgraph)
			continue;
		if (finder->is_removed && finder->is_removed[edge])
			continue;
		if (!target->index)
			return g->targets[edge];

		int is_on_stack = !target->component;
		if (is_on_stack && target->index < source->lowlink)
			source->lowlink = target->index;
	}
	return NO_NODE;
}

/* Pop the nodes down to `root` off the stack, and report them as a component.
 * Return false if memory runs out. */
static int pop_component(component_finder *finder, u32 root)
{
	component found;
	found.number = ++finder->component_count;
	if (!found.number)
		return 0; /* the counter has wrapped around, so components could be confused */

	u32 old_size = finder->stack_size;
	u32 node;
	do {
		node = finder->stack[--finder->stack_size];
		finder->nodes[node].component = found.number;
	} while (node != root);

	if (!finder->on_component)
		return 1;
	found.nodes = finder->stack + finder->stack_size;
	found.size = old_size - finder->stack_size;
	return finder->on_component(finder->context, &found);
}

/* Report the new components that an unvisited node reaches. Return false if memory runs out. */
static int find_components_from(component_finder *finder, u32 start)
{
	visit_node(finder, start);
	while (finder->path_length) {
		if (LOAD(&finder->graph->is_cancelled))
			return 0;
		tarjan_frame *frame = &finder->path[finder->path_length - 1];
		u32 successor = find_unvisited_successor(finder, frame);
		if (successor != NO_NODE) {
			visit_node(finder, successor);
			continue;
		}

		/* Backtrack. The node is the root of a component, or else in that of its parent. */
		finder->path_length--;
		const tarjan_node *finished = &finder->nodes[frame->node];
		if (finished->lowlink == finished->index) {
			if (!pop_component(finder, frame->node))
				return 0;
		} else {
			tarjan_node *parent = &finder->nodes[finder->path[finder->path_length - 1].node];
			if (finished->lowlink < parent->lowlink)
				parent->lowlink = finished->lowlink;
		}
	}
	return 1;
}

/* Report the components of the subgraph whose nodes are in a list, from position `start` up to `end`.
 * The callback may append to that list. Return false if memory runs out. */
int decompose_subgraph(component_finder *finder, const list *nodes, u64 start, u64 end)
{
	finder->subgraph++;
	finder->visited_count = 0;
	for (u64 i = start; i < end; i++) {
		tarjan_node *member = &finder->nodes[nodes->items[i]];
		member->subgraph = finder->subgraph;
		member->index = 0;
		member->component = 0;
	}

	for (u64 i = start; i < end; i++) {
		u32 node = (u32)nodes->items[i];
		if (!finder->nodes[node].index && !find_components_from(finder, node))
			return 0;
	}
	return 1;
}

/* Return a new array with the number of each node's component in the whole graph, or NULL if memory
 * runs out. */
u32 *number_components(const graph *g)
{
	component_finder finder = {0};
	u32 *numbers = NULL;
	if (open_component_finder(&finder, g))
		numbers = allocate_in_large_pages(g->node_count + 1, sizeof(u32));

	for (u32 node = 0; numbers && node < g->node_count; node++) {
		if (finder.nodes[node].index || find_components_from(&finder, node)) {
			numbers[node] = finder.nodes[node].component;
		} else {
			deallocate(numbers);
			numbers = NULL;
		}
	}
	close_component_finder(&finder);
	return numbers;
}
