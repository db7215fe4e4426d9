/* The data of a search, and the functions that its files share. Each function is described where it is
 * defined. docs/design/runtime.md is the map of the runtime.
 *
 * Terms:
 *
 *   key       64 bits that stand for a state in the visited set (`storage/keys.c`)
 *   handle    64 bits from which a state can be loaded: its exact key, or the position of its record
 *   position  an index into `search.states`
 *   level     the states at one distance from the initial states; the last level is the *frontier*
 *   record    a serialised state, which is what a search with fingerprints stores (`storage/records.c`)
 *   box       a value without a fixed width, such as a bag; a state is packed words, then pointers to boxes
 *   node      a number of 32 bits that stands for a word, its *pair*, in compressed states (`storage/nodes.c`)
 *   event     why a time slice has ended: FINISHED, PAUSED, DECIDED (a property was hit), and so on
 *   hit       a violation or a witness of a property
 *   load      the number of messages in flight in a state; an *overloaded* state has more than a limit
 *
 * Threads: Python calls one function of a search at a time, apart from `dsmc_cancel` and
 * `dsmc_set_milestone`. The calling thread is the *driver*, and acts as the first worker. Other threads exist
 * only during a *task*, that is, inside `run_workers`. Starting and joining them orders all that the driver
 * does between tasks with all that workers do. The sections of `struct search` say what else orders their
 * accesses.
 */
#ifndef DSMC_SEARCH_H
#define DSMC_SEARCH_H

#include "model/model.h"
#include "platform/platform.h"
#include "search/observe.h"
#include "storage/box_layouts.h"
#include "storage/containers.h"
#include "storage/table.h"

#define MAX_THREADS 64
#define POLL_SECONDS 0.1        /* between two calls of `search.should_abandon` */
#define FALSE_SHARING_BYTES 128 /* keeps the writes of different threads in different cache lines */
#define VECTOR_WORDS 4          /* cells and trees are copied and compared so many words at a time */

/* A pair is a word of two 32-bit halves (`storage/nodes.c`). */
#define MAKE_PAIR(left, right) ((left) | (u64)(right) << 32)
#define PAIR_LEFT(pair) ((u32)(pair))
#define PAIR_RIGHT(pair) ((u32)((pair) >> 32))

/* The results of calls from Python. Checkpoints store the first two kinds of numbers. */

/* Why a time slice has ended (`Event` in Python). */
enum { FINISHED, PAUSED, DECIDED, OVERLOADED, NO_MEMORY, STATE_LIMIT };
/* Where a hit was found: while expanding a state, in a stored state, or in a successor that `explore while`
 * excludes. HIT_KEY is no hit, but asks for a trace to a given state (`HitKind` in Python). */
enum { HIT_STEP, HIT_STATE, HIT_OUTSIDE, HIT_NONE, HIT_KEY };
enum { HIT_KINDS = HIT_OUTSIDE + 1 };
/* The result of reconstructing a trace. It can be lost under symmetry after a range error, because the
 * successors of such a state depend on the names in it (`TraceStatus` in Python). */
enum { TRACE_NO_MEMORY, TRACE_FOUND, TRACE_LOST };

typedef struct search search;

/* ---- A worker */

/* A lookup in the visited set whose cache line is being prefetched. */
typedef struct pending_probe {
	u64 hash;
	u64 *line;
} pending_probe;

/* An entry of a worker's cache of the node table. */
typedef struct cached_node {
	u64 pair;
	u32 node; /* 0 if the entry is empty */
} cached_node;

/* A postponed lookup in the node table. */
typedef struct node_request {
	u64 pair;
	u64 hash;
	u32 *node; /* the slot that receives the result */
} node_request;

/* The compressed form of the loaded state. Its successors reuse the parts that they leave unchanged. */
typedef struct parent_tree {
	u32 *tree;
	u64 *cells;
	u32 *references; /* for each cell that is a box: the reference from which it was decompressed */
	u32 has_boxes;   /* whether those boxes still exist; `reset_buffers` frees them */
} parent_tree;

/* Up to KEY_GROUP_SIZE successors, the *members*, that are compressed together. A set of them is a word. */
typedef struct key_group {
	u32 *trees;             /* of each member */
	u64 *cells;             /* of each member */
	u64 *changed_cells;     /* for each cell: the members in which it may differ from the parent's */
	u64 *changed_slots;     /* the same for each slot */
	node_request *requests; /* the pairs of one height that the cache lacks */
	u32 request_count;
	/* Of each member: the leaves that the chain of its box in the current cell still lacks (`storage/boxes.c`) */
	list postponed_leaves[KEY_GROUP_SIZE];
} key_group;

/* The state of one thread. It holds no setting: those are read from the search, through a pointer.
 *
 * During a task only its own thread uses a worker. The exception is the growth of the tables, which updates
 * `probes`, `added_keys`, `added_nodes` and `needs_growth` while that thread waits at the barrier or has
 * left it. Between tasks, the driver uses all workers. */
typedef struct worker {
	ctx ctx; /* comes first, so that a callback of generated code can cast it to the worker */
	search *search;
	jump_buffer abort_point; /* where to jump if a state cannot be expanded to its end */

	/* The loaded state, which is being expanded or examined */
	u64 *state;
	parent_tree parent;

	/* The buffer of successors, which generated code fills up to `ctx.out` */
	u64 *successors;
	u64 successor_capacity;
	u64 *keys;              /* of each successor; under symmetry, of its canonical form */
	u64 *orbit_sizes;       /* of each successor: how many states its canonical form stands for */
	u32 may_store_early;    /* whether a full buffer may be stored in the middle of a state */
	u64 *suspended_choices; /* while that happens: `ctx.choice` of the interrupted step */
	list outside;           /* the words of the successors that `explore while` excludes */

	/* How many of the buffered successors have passed each stage of `search/expand.c` */
	u64 keys_begun;
	u64 keys_finished;
	u64 prefetched_count;
	u64 probed_count;
	key_group group;                    /* those between the first two stages */
	pending_probe probes[PROBE_WINDOW]; /* those between the last two, as a ring */

	/* Scratch space for one state */
	u64 *form; /* its canonical form */
	u64 *scratch_cells;
	u32 *scratch_tree;

	/* The arena for boxes, which `reset_buffers` empties */
	list chunks; /* their addresses */
	u32 current_chunk;
	list large_boxes; /* the addresses of the boxes that were allocated separately */

	/* The edges of work from the states that it has expanded (`search/work_edges.c`) */
	list work_records;
	u64 resolved_work_words; /* the start of the records whose successors have no keys yet */

	/* Results, which the driver collects */
	list new_states;      /* for the next level, in the format of `search.states` */
	u64 new_count;        /* the states in that list */
	u32 has_overloaded;   /* whether one of them is overloaded */
	u64 *hits[HIT_KINDS]; /* bit sets of properties */
	u64 found_count;      /* all new states that this worker has found */
	u64 reported_count;   /* those of them that `search.found_count` includes */
	u64 unreduced_count;  /* the sum of the orbit sizes of the new states of this task */

	/* Insertions into each shard of the two tables that `shard.used` does not count yet */
	u64 added_keys[SHARDS];
	u64 added_nodes[SHARDS];
	/* Whether it has used up its part of the free space in a shard of the node table. Only a growth resets
	 * this, since the worker's next lookup may be in a later task. */
	u32 needs_growth;

	cached_node node_cache[1 << NODE_CACHE_BITS];
	char padding[FALSE_SHARING_BYTES];
} worker;

/* ---- A search */

/* The shape of the tree into which every state is compressed (`storage/tree.c`). */
typedef struct tree_plan {
	u32 cell_count;
	u32 slot_count;
	u32 cell_stride;      /* the two counts, rounded up to whole vectors */
	u32 slot_stride;
	u32 root;             /* the last inner node */
	u32 word_nodes;       /* the first so many cells are packed words of more than 32 bits */
	const shape **shapes; /* of each cell; NULL unless it is a box */
	u32 *slot_of;         /* of each cell, and then of each inner node */
	u32 *height_of;       /* of each inner node */
	u32 *by_height;       /* the inner nodes below the root, the lowest first */
} tree_plan;

/* Where the workers of a task meet to let the tables grow (`storage/growth.c`). */
typedef struct growth_barrier {
	mutex lock;
	condition changed;
	u32 active;     /* the workers that have not finished the task; 1 between tasks */
	u32 waiting;    /* those of them that have arrived */
	u32 generation; /* how often the barrier has opened */
} growth_barrier;

enum { VISITED_TABLE, NODE_TABLE, TABLE_COUNT };

/* A growth of the tables that is under way. A *job* moves one shard. */
typedef struct growth {
	table larger[TABLE_COUNT];
	u32 is_growing[TABLE_COUNT];
	u32 next_job;
	u32 unfinished_jobs;
} growth;

/* The state of a depth-first search (`search/depth_first.c`). It is all zero in a breadth-first one. */
typedef struct depth_first {
	list stack;         /* positions of states, with a flag on the expanded ones */
	u64 depth;          /* the number of those flags */
	u64 max_depth;
	list *paths;        /* for each property: the handles of the path to its hit */
	u64 *no_properties; /* an empty bit set */
} depth_first;

/* The size of a search at the end of a level. Checkpoints store it; `Extent` in Python explains the
 * fields. */
typedef struct extent {
	u64 states, levels, nodes, transitions, initial, event, load_limit, grows, unused, unreduced;
} extent;

/* What `symbolic/subsumption.c` knows of the stored states. */
typedef struct covering {
	key_map chains;        /* maps the key of a shape to its latest entry */
	list entries;
	list shapes_to_filter; /* the shapes in which a state of the last level is not alone */
	list sorted_entries;   /* the new entries of one of those */
	u32 most_similar;      /* how many similar regions a search with few zones keeps */
	u64 comparisons;       /* of two regions, so far */
	u64 unions;            /* attempts to unite two regions */
	u64 max_shape_size;    /* the most states that one shape has kept */
	key_map outlines;      /* maps the key of an outline to its number, for `dsmc_match` */
	list matches;          /* the result of that function */
} covering;

struct search {
	/* Settings. The driver writes them between tasks, and workers read them here. */
	const model *model;
	settings settings;     /* those that generated code reads; every `ctx` points to them */
	tree_plan tree;
	u32 is_single_word;    /* whether a state is one word, which is its own key */
	u32 uses_fingerprints; /* whether keys are hashes, and states are stored as records */
	u32 stores_forms;      /* whether the canonical form is stored in place of the state that was found */
	u32 renews_forms;      /* whether restoring a checkpoint computes the canonical forms again */
	u32 idle_threads;      /* so many workers take no part in tasks */
	u64 stack_bytes;       /* of each thread that is started */
	u64 batch_words;       /* the size of BATCH_STATES states */
	u64 max_states;
	u64 load_limit;
	u64 *wanted;           /* the bit set of the properties that are still looked for */
	double deadline;       /* of the time slice */
	stop_check should_abandon;   /* asked if the expansion of a state outlasts the deadline */

	/* The task. The driver writes these before it starts the threads. */
	worker *workers;
	u32 worker_count;
	u32 task_threads; /* at most so many threads insert into the tables at once; 1 between tasks */
	void (*task)(worker *, void *);
	void *task_argument;
	u32 has_parents;  /* whether new states are successors of loaded ones, and not initial or received */

	/* The stored levels. The driver writes these between tasks, and workers read them. */
	list states;               /* the handles of all states in order, or their records */
	reservation state_addresses;
	u64 spilled_words;         /* so many words at the start of `states` are in a file, and read-only */
	list level_starts;         /* the position of each level */
	list unit_starts;          /* with records: the position of each unit of the frontier */
	u32 share_count;           /* the shares into which those units are divided */
	u64 stored_count;          /* the states in `states` */
	u64 count_before_frontier;
	u64 initial_count;

	/* The tables. Workers insert with compare-and-swap (`storage/table.h`). Their sizes and addresses,
	 * and `pair_capacity`, change only while all active workers are at the barrier. */
	table visited;     /* the keys of all states that were found */
	table nodes;       /* maps a pair to its node, which is a number from 1 */
	u64 *pairs;        /* of each node: written once, before a STORE publishes the node in `nodes` */
	u64 pair_capacity; /* so many of them are committed */
	reservation pair_addresses;

	/* Counters. Workers use ADD, which orders nothing else. They are exact between tasks. */
	char padding_before[FALSE_SHARING_BYTES];
	u64 node_count;
	char padding_after[FALSE_SHARING_BYTES];
	u64 transitions;
	u64 found_count;              /* the states in `visited` */
	u64 units_taken[MAX_THREADS]; /* from each share of the frontier */

	/* Requests to stop. Any thread may STORE them, and workers poll them with LOAD. Only the driver
	 * withdraws one, between tasks. */
	u64 milestone;        /* pause at so many transitions */
	u32 is_pausing;       /* take no further unit; the search can continue later */
	u32 is_out_of_memory; /* states may have been lost, so the level must never be finished */
	u32 is_abandoned;     /* a state was left half expanded, with the same consequence */

	/* Whether the edges of work are recorded. Any worker may STORE 0, and nothing sets it again. */
	u32 records_work;

	/* Written under `barrier.lock` while threads run. `active` and `waiting` are also polled with LOAD. */
	growth_barrier barrier;
	growth growth;

	/* Each is used under its lock. */
	memory answers;         /* of the observers of histories, if there are several workers */
	mutex answers_lock;
	key_map interned_boxes; /* maps hashes to the addresses of boxes */
	mutex interning_lock;

	/* Only the driver uses the rest. */
	u32 *hit_levels;     /* for each property: the number of states on the path to its hit */
	u32 *hit_kinds;      /* for each property */
	u64 unreduced_count; /* how many states the stored ones stand for under symmetry */
	u64 observer_calls;  /* of the finished levels */
	u64 unbounded_since; /* the level at which a channel was found to grow forever, or 0 */
	list overloaded;     /* the handles of such states in the frontier; depth-first, of the path to one */
	list trace_records;  /* the records of the states of traces */
	double next_poll;    /* the earliest time to call `should_abandon` again */
	extent checkpoint;   /* the end of the last finished level */
	depth_first dfs;
	covering covering;
};

/* The functions for Python that the files of `cluster/` call too. */
int dsmc_begin(search *s);
int dsmc_trace(search *s, u32 property, u32 hit_kind, u32 key_count, u32 level_count, u64 *paths,
               double seconds, u32 takes_nearest);

/* Python calls none of these functions. Hiding them lets the compiler inline them. */
#ifndef __TINYC__
#pragma GCC visibility push(hidden)
#endif

/* search/search.c */
void begin_time_slice(search *s, double seconds);
int has_reached_count(const search *s);
int must_stop(search *s);
int get_stop_reason(const search *s);
void poll_should_abandon(search *s);

/* search/level.c */
void divide_frontier(search *s);
void expand_level(search *s);
void record_hit(search *s, u32 property, u32 kind, u32 level);
void lend_state_storage(search *s);
int pool_new_states(search *s);
int append_new_states(search *s);
int find_overloaded(search *s);
int finish_level(search *s);

/* search/tasks.c */
void run_workers(search *s, void (*task)(worker *, void *), void *argument, int is_parallel);
void gather_counts(search *s);

/* search/expand.c */
void check_state(worker *w, const u64 *state, u32 hit_kind);
void check_outside_states(worker *w);
void begin_any_key(worker *w, const u64 *state);
void begin_canonical_key(worker *w, const u64 *state);
void begin_successor_keys(worker *w);
void expand_state(worker *w, u64 handle);
const u64 *list_successor_keys(worker *w, u64 handle, u64 *count);
void store_successors(worker *w);
void store_full_batch(worker *w);
void store_successors_early(worker *w);
void store_initial_states(worker *w);

/* search/work_edges.c */
void add_work_record(worker *w, u64 handle, u64 words_before, u64 steps_before);
void resolve_work_records(worker *w, const u64 *keys);
void give_up_work_records(search *s);

/* search/worker.c */
int open_worker(worker *w, search *s);
void close_worker(worker *w);
void install_callbacks(worker *w);
void reset_buffers(worker *w);
void abort_out_of_memory(worker *w);

/* search/depth_first.c */
void close_depth_first(search *s);

/* search/checkpoint.c */
void record_checkpoint(search *s, int event);

/* storage/keys.c */
u64 compute_key(worker *w, const u64 *state);
u64 compute_canonical_key(worker *w, const u64 *state, u64 *orbit_size);
void load_state(worker *w, u64 handle);
int append_state(worker *w, const u64 *state, u64 key, list *states);
u64 make_handle(worker *w, const u64 *state, u64 key);
u64 get_handle(const search *s, u64 position);
u64 next_position(const search *s, u64 position);

/* storage/tree.c */
int plan_tree(search *s);
void free_tree_plan(tree_plan *plan);

/* storage/compression.c */
u64 compress_state(worker *w, const u64 *state);
void decompress_state(worker *w, u64 key);
void begin_tree_key(worker *w, const u64 *state);
void finish_keys(worker *w);
void prefetch_children(const search *s, u64 key);
void prefetch_grandchildren(const search *s, u64 key);

/* storage/nodes.c */
int commit_pairs(search *s, u64 node_count);
int commit_pairs_for_table(search *s);
u32 intern_uncached_pair(worker *w, u64 pair);
void intern_requested_pairs(worker *w);

/* storage/boxes.c */
u32 compress_box(worker *w, const box *value, const shape *type, list *postponed);
const box *decompress_box(worker *w, u32 reference, const shape *type);
u32 count_chain_leaves(const search *s, u32 chain);
void read_chain_leaves(const search *s, u32 chain, u32 count, u32 *leaves);

/* storage/interned_boxes.c */
u32 intern_box(worker *w, const box *value);
void free_interned_boxes(search *s);

/* storage/fingerprints.c */
u64 fingerprint(const model *m, const u64 *state);

/* storage/records.c */
int write_record(const model *m, const u64 *state, list *output);
void read_record(worker *w, const u64 *record);

/* storage/spill.c */
u64 count_spillable(const search *s);
void release_block(const search *s, u64 block);
void release_postponed_blocks(const search *s);

/* storage/growth.c */
void report_table_usage(worker *w);
void grow_tables(worker *w);
void leave_barrier(worker *w);
void wait_for_workers(search *s);

/* symbolic/subsumption.c */
int drop_covered(search *s);
void close_covering(search *s);

#ifndef __TINYC__
#pragma GCC visibility pop
#endif

/* The only entry of a worker's cache in which a pair can be. */
#define NODE_CACHE_ENTRY(w, pair) (&(w)->node_cache[(pair) * GOLDEN_MULTIPLIER >> (64 - NODE_CACHE_BITS)])
/* Whether such an entry has the node of a pair. An empty entry has node 0. */
#define HOLDS_PAIR(cached, wanted) ((cached)->pair == (wanted) && (cached)->node)

/* Return the node that stands for a pair (`storage/nodes.c`). A new pair gets a new node. */
static inline u32 intern_pair(worker *w, u64 pair)
{
	const cached_node *cached = NODE_CACHE_ENTRY(w, pair);
	if (LIKELY(HOLDS_PAIR(cached, pair)))
		return cached->node;
	return intern_uncached_pair(w, pair);
}

/* Add the states that a worker has found since its last report to the count of the search. */
static inline void report_found_states(worker *w)
{
	ADD(&w->search->found_count, w->found_count - w->reported_count);
	w->reported_count = w->found_count;
}

/* Return whether the search has been switched to depth-first order. Only that allocates `dfs.paths`. */
static inline int is_depth_first(const search *s)
{
	return s->dfs.paths != NULL;
}

/* Return the number of states in the last level. */
static inline u64 count_frontier(const search *s)
{
	return s->stored_count - s->count_before_frontier;
}

/* Return the position in `s->states` at which the last level begins. */
static inline u64 get_frontier_start(const search *s)
{
	return s->level_starts.items[s->level_starts.count - 1];
}

/* Return the position in `s->states` just after a level. The first level is 0. */
static inline u64 get_level_end(const search *s, u64 level)
{
	int is_last = level + 1 >= s->level_starts.count;
	return is_last ? s->states.count : s->level_starts.items[level + 1];
}

#endif
