/* Liveness checking: the data and functions that the files of this folder share.
 *
 * A temporal property is violated by a *lasso*: a path from an initial state (the stem) to a fair cycle.
 * A search stores no edges, so its states are first expanded again to build a graph. The cycle is then
 * sought in the strongly connected components of that graph. `engine/liveness/` has the same algorithms
 * in Python, and `search/temporal/` decides what their results prove.
 *
 * Terms:
 *
 * - A *fact* is a bit which says that a predicate of a property may be true in a state, or may be false.
 * - A *constraint* is a weak or strong fairness constraint. It is *enabled* in a node that has an edge
 *   with it, and a run *takes* it by following such an edge.
 * - A *tag* is the 64-bit word by which generated code names the constraint of a step. A graph numbers
 *   the tags that occur in it, and those numbers are the *labels* of its edges.
 * - A node is *unexpanded* if it may have more successors than the graph shows. No cycle goes through such
 *   a node, and no property is proved if a run that may still violate it reaches one.
 * - A run may *stutter*, that is, stay in its state. No edge is stored for that.
 *
 * Only `full_graph.c` uses threads. All other code runs on the calling thread, with the first worker.
 */
#ifndef DSMC_LIVENESS_H
#define DSMC_LIVENESS_H

#include "search/search.h"

#define NO_NODE (~0u)
/* The tag and the label of a step that has no fairness constraint. */
#define UNFAIR_TAG (~0ull)
#define UNFAIR (~0u)
/* Stands for a label that could not be stored. Adding an edge with it fails. */
#define LABEL_NO_MEMORY (~0u - 1)
/* The node of a pending subgraph that stands for all states outside it. */
#define SINK_NODE 0

/* These run for each edge. They are macros because TinyCC inlines nothing. */
#define HAS_ALL_FACTS(facts, wanted) (((facts) & (wanted)) == (wanted))
#define TAGGED_SUCCESSOR(w, index) ((w)->successors + (index) * ((w)->search->model->words + 1))
#define TAG_OF_SUCCESSOR(w, index) (TAGGED_SUCCESSOR(w, index)[(w)->search->model->words])
#define PREFETCH_NODE_OF_KEY(g, key) table_prefetch(&(g)->node_by_key, hash_key(key, 64))

/* The progress of a job that Python runs in time slices. `binding/graph.py` has the same numbers. */
typedef enum job_status {
	JOB_NO_MEMORY = -1,
	JOB_UNFINISHED,
	JOB_FINISHED,
	JOB_GAVE_UP, /* the job is a shortcut that does not apply */
} job_status;

/* Does a small piece of a job, and returns the status of the whole. */
typedef job_status (*job_step)(search *s, void *job);

/* The runs that violate a property: from a state with the trigger on, the pending facts stay true, and each
 * recurring fact is true infinitely often. For `p leads to q`, the trigger is `p`, and `not q` is pending. */
typedef struct violation_pattern {
	u64 trigger, pending;
	const u64 *recurring; /* owned by the caller */
	u32 recurring_count;
	u32 starts_initially; /* whether only an initial state can trigger the pattern */
} violation_pattern;

/* A *supply* is something finite that steps use up: the budget of losses, or the *backlog* of copies of one
 * message (docs/design/backlogs.md). A step that feeds SUPPLY_ALL_BACKLOGS may send any message. */
enum { SUPPLY_NONE, SUPPLY_LOSSES, SUPPLY_ALL_BACKLOGS, SUPPLY_FIRST_BACKLOG };

/* The meaning of a label in a system with backlogs, as `Flow` in `engine/liveness/state_graph.py`. */
typedef struct label_flow {
	u32 constraint; /* the one label that stands for all with the same constraint, or UNFAIR */
	u32 drained;    /* the supply that the step uses up */
	u32 fed;        /* the supply to which it adds */
} label_flow;

/* A state graph in compressed sparse row form: the edges of node `n` are at the positions from
 * `first_edge[n]` up to `first_edge[n + 1]` of `targets` and `labels`.
 *
 * A step that changes nothing has no edge, unless the search keeps self-loops or the step has a flow. */
typedef struct graph {
	u64 node_count;
	u64 node_capacity;
	u64 edge_count;
	u64 edge_capacity;
	u64 initial_count;   /* the initial states are the first nodes */
	u32 has_fairness;    /* otherwise every edge is UNFAIR */
	u32 has_range_error; /* whether some step has no successor for that reason */
	u32 is_cancelled;    /* set by another thread, to end a search for components (`dsmc_graph_cancel`) */

	/* For each node */
	u64 *first_edge;
	u64 *facts;
	unsigned char *is_unexpanded;
	u64 *keys;       /* NULL in a full graph, whose nodes are numbered like the states of the search */
	u32 *components; /* NULL until `dsmc_graph_has_cycle` has numbered them */

	/* For each edge */
	u32 *targets;
	u32 *labels;

	/* For each label */
	list tags;
	unsigned char *is_strong; /* Python fills this after `dsmc_graph_finish` */
	label_flow *flows;        /* NULL without backlogs; a label is then just a constraint */

	/* Only while the graph is built */
	u64 linked_count;  /* the nodes before this one have their edges */
	u64 scanned_count; /* the stored states that the first phase of the construction has read */
	u64 scan_limit;    /* the number of states that a partial graph must read */
	table node_by_key, label_by_tag;
	u32 recent_labels[LABEL_CACHE_SIZE]; /* a direct-mapped cache of `label_by_tag` */
	u32 *last_source;        /* for each node; see `add_edge` */
	u64 max_expanded;        /* the nodes of a prefix that get edges */
	u64 trigger, pending;    /* the facts that define a pending subgraph; 0 in other graphs */
	struct unfolding *unfolding; /* see `unfolding.c` */

	/* Only while `symbolic/work_graph.c` builds it. A link is a node plus 1, or 0 at the end of a chain. */
	key_map chain_by_shape; /* for the key of each shape: the link to its latest node */
	list chain_links;       /* for each node: the link to the one before it with the same shape */
	list successors;        /* of the node that is being linked */
} graph;

/* The shortest paths from some roots to all nodes that they reach. */
typedef struct bfs_tree {
	u64 count;
	u32 *nodes;         /* the `count` reached nodes, nearest first */
	u32 *depths;        /* for each entry of `nodes` */
	u32 *parents;       /* for each node of the graph: itself if it is a root, NO_NODE if it is not reached */
	u32 *parent_labels; /* for each reached node: the label of the edge from its parent */
} bfs_tree;

/* The places in a graph where a fair run can match a pattern. */
typedef struct pattern_search {
	const graph *graph;
	violation_pattern pattern;
	const bfs_tree *reachable; /* from the initial nodes; owned by the caller */
	bfs_tree pending;          /* from the triggers, through pending nodes */
	u32 *fair_components;      /* for each node: the number of its fair component, or 0 if it is in none */
	unsigned char *is_removed; /* for each edge: whether it drains a supply that runs out; NULL without flows */
} pattern_search;

/* The outcome of a `pattern_search`. `binding/graph.py` reads the fields in this order. */
typedef struct pattern_summary {
	u32 nearest;            /* the nearest node of a fair component, or NO_NODE */
	u32 nearest_stuttering; /* the nearest of those in which a fair run can stutter forever, or NO_NODE */
	u32 reaches_unexpanded; /* whether a run may match the pattern beyond the known part of the graph */
} pattern_summary;

/* Return the label that stands for the fairness constraint of a label, or UNFAIR if it has none. That is the
 * label itself, unless the graph has `flows`: labels then also say which messages a step uses up or sends, so
 * several can share a constraint. */
static inline u32 get_constraint(const graph *g, u32 label)
{
	return g->flows && label != UNFAIR ? g->flows[label].constraint : label;
}

/* Return whether the facts of a state include each one that a violating run must make true infinitely
 * often. */
static inline int has_recurring_facts(const violation_pattern *pattern, u64 facts)
{
	for (u32 i = 0; i < pattern->recurring_count; i++)
		if (!(facts & pattern->recurring[i]))
			return 0;
	return 1;
}

/* Each function is described at its definition. Hiding them lets the compiler inline them. */

#ifndef __TINYC__
#pragma GCC visibility push(hidden)
#endif

/* graph.c */
int open_numbering(table *numbers, u64 expected);
graph *open_graph(u64 node_capacity, u32 has_fairness);
graph *open_partial_graph(u64 node_capacity, u32 has_fairness);
u32 find_or_add_node(graph *g, u64 key, u64 facts);
u32 find_or_add_label(graph *g, u64 tag);
int append_edge(graph *g, u32 target, u32 label);
int add_edge(graph *g, u32 source, u32 target, u32 label);
void leave_rest_unexpanded(graph *g);

/* expansion.c */
job_status run_time_slice(search *s, double seconds, job_step advance, void *job);
u64 load_state_facts(worker *w, u64 key);
u64 append_tagged_successors(worker *w, graph *g, u64 node);
job_status grow_partial_graph(search *s, graph *g, u64 limit);

/* reduced.c */
int is_on_cycle(const graph *g, u64 node);

/* unfolding.c */
void close_unfolding(graph *g);

/* shortest_paths.c */
int open_bfs_tree(bfs_tree *tree, const graph *g);
void close_bfs_tree(bfs_tree *tree);
void add_to_bfs_tree(bfs_tree *tree, u32 node, u32 parent, u32 label, u32 depth);
void find_pending_nodes(bfs_tree *tree, const graph *g, const bfs_tree *reachable,
			const violation_pattern *pattern);
bfs_tree *create_bfs_tree(const graph *g);

/* fair_components.c */
int find_fair_components(pattern_search *result);

#ifndef __TINYC__
#pragma GCC visibility pop
#endif

/* Exported, since Python is a caller too. */
void dsmc_graph_close(graph *g);
u64 dsmc_tree_path(const bfs_tree *tree, u32 last, u32 *nodes, u32 *labels);

#endif
