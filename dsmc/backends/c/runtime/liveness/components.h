/* The interface of `components.c`, which finds the strongly connected components of parts of a graph. */
#ifndef DSMC_COMPONENTS_H
#define DSMC_COMPONENTS_H

#include "liveness/liveness.h"

/* A strongly connected component. Its nodes are valid only during the call that receives it. */
typedef struct component {
	u32 number; /* from 1; a finder never uses a number twice */
	u32 size;
	const u32 *nodes;
} component;

/* The state of a node in Tarjan's algorithm. The fields share a cache line, since each edge reads several. */
typedef struct tarjan_node {
	u32 subgraph;  /* the number of the latest subgraph that contained the node */
	u32 index;     /* its position in depth-first order, from 1; 0 until it is visited */
	u32 lowlink;   /* the least index on the stack that it is known to reach */
	u32 component; /* 0 until its component is complete */
} tarjan_node;

/* A node on the path of the depth-first search. */
typedef struct tarjan_frame {
	u32 node;
	u32 edges_followed;
} tarjan_frame;

typedef struct component_finder {
	/* The caller may set these after `open_component_finder`. */
	const unsigned char *is_removed;                      /* for each edge: whether to ignore it */
	int (*on_component)(void *context, const component *); /* false if memory runs out */
	void *context;

	const graph *graph;
	tarjan_node *nodes;
	tarjan_frame *path;
	u32 *stack; /* the visited nodes that have no component yet */
	u32 path_length, stack_size;
	u32 subgraph; /* the number of the one that is being searched */
	u32 visited_count, component_count;
} component_finder;

#ifndef __TINYC__
#pragma GCC visibility push(hidden)
#endif

int open_component_finder(component_finder *finder, const graph *g);
void close_component_finder(component_finder *finder);
int decompose_subgraph(component_finder *finder, const list *nodes, u64 start, u64 end);
u32 *number_components(const graph *g);

#ifndef __TINYC__
#pragma GCC visibility pop
#endif

#endif
