/* Random simulation: the data and functions that the files of this folder share.
 *
 * A *walk* takes the random runs of a plan, and records the shortest run that decides each property. Such a
 * *witness* is a list of choices: the index of an initial state, and then that of a successor for each step.
 * Python replays it. A simulation can find a violation, but proves nothing.
 *
 * The runs equal those of `engine/simulate.py`, because the same random numbers are drawn in the same order.
 *
 * A walk has one thread. Others only set `settings.is_cancelled`, which needs no ordering: no data depends
 * on that flag. If memory runs out, `fail_walk` jumps back to the function that Python has called. The counts
 * and witnesses can then still be read, but the walk cannot continue.
 */
#ifndef DSMC_SIMULATE_H
#define DSMC_SIMULATE_H

#include "model/model.h"
#include "model/values.h"
#include "platform/platform.h"
#include "search/observe.h"
#include "storage/containers.h"

/* Generated code follows each state with a *tag*, a word that describes the step to it. From the lowest bit,
 * it has the number of the action, whether the state is outside the `explore while` bound, and the actor.
 * The actor is a node's number, or negative for faults and for each action that belongs to no node. */
#define TAG_ACTION(tag) ((u32)(tag) & 0x7fffffffu)
#define TAG_IS_OUT_OF_BOUND(tag) ((tag) >> 31 & 1)
#define TAG_ACTOR(tag) ((int)((tag) >> 32))

/* The successor with an index, and its tag. They are macros because TinyCC inlines nothing. */
#define SUCCESSOR(w, index) ((w)->successors + (index) * (w)->stride)
#define SUCCESSOR_TAG(w, index) (SUCCESSOR(w, index)[(w)->stride - 1])
/* The state at a position of the current run's path. */
#define PATH_STATE(w, position) ((w)->path.states + (position) * (w)->stride)

/* The steps of a run at which the PCT scheduler lowers a priority. */
#define PCT_CHANGE_POINTS 3
/* The `first_fault` of a plan that postpones no action. */
#define NO_FAULTS (~0ull)

/* In the order of `SCHEDULERS` in `engine/simulate.py`. */
enum { SCHEDULER_UNIFORM, SCHEDULER_PCT, SCHEDULER_SWARM };
/* Why `dsmc_walk_run` has returned. */
enum { WALK_FINISHED, WALK_PAUSED, WALK_NO_MEMORY };

/* The settings of a walk, which never change. `binding/walk.py` writes the fields in this order. */
typedef struct walk_plan {
	u64 runs;
	u64 depth; /* the most steps of a run */
	u64 seed;
	u64 scheduler;
	u64 action_count, node_count;
	u64 first_run;   /* the seed and a run's number determine its random numbers */
	u64 first_fault; /* the actions from this number on are postponed for random times */
} walk_plan;

typedef struct walk walk;

typedef struct arena_chunk {
	struct arena_chunk *previous;
	u64 words[];
} arena_chunk;

/* Memory for boxes that are freed together. */
typedef struct arena {
	ctx ctx; /* comes first, so that a callback can convert its context to the arena */
	walk *owner;
	arena_chunk *newest;
} arena;

/* A set of 64-bit hashes. */
typedef struct hash_set {
	u64 *slots;   /* 0 is an empty slot */
	u64 capacity; /* a power of two */
	u64 count;
} hash_set;

/* The current run without its loops (`path.c`). */
typedef struct run_path {
	u64 length, capacity; /* in states */
	u64 *states;          /* each with its tag */
	u64 *hashes;
	u32 *choices;         /* for each state: its index among the successors, or among the initial states */
	u32 *index;           /* a hash table of positions plus one; 0 is an empty slot */
	u64 index_size, index_used;
	arena boxes;
	arena old_boxes;      /* open only while the boxes are compacted */
} run_path;

/* The state of the scheduler in the current run (`schedulers.c`). */
typedef struct run_scheduler {
	u64 random;       /* the state of the random number generator */
	u64 faults_from;  /* the step until which faults are postponed */
	u64 weight_salt;  /* swarm: determines the weight of each action */
	u64 change_points[PCT_CHANGE_POINTS];
	i64 *priorities;  /* PCT: for each actor */
	u32 *candidates;  /* the indices of the successors among which it chooses */
} run_scheduler;

/* The shortest run so far that decides a property. */
typedef struct witness {
	u64 steps;        /* only a run with fewer replaces it; the caller sets the first value */
	u32 *choices;
	u64 choice_count; /* 0 until a run is recorded */
} witness;

struct walk {
	/* The context of generated code, and the boxes of the successors. It comes first, so that a callback can
	 * convert its context to the walk. */
	arena expansion;
	const model *model;
	walk_plan plan;
	settings settings; /* those that generated code reads */
	u64 stride;        /* the words of a state and its tag */
	u64 milestone;     /* pause when `total_steps` reaches this; 0: never */
	stop_check should_stop;  /* polled while a state with many successors is expanded */
	memory answers;    /* of the observers */
	jump_buffer recovery;    /* where an abandoned step jumps to */
	u32 is_out_of_memory;

	u64 *initial_states;
	u64 initial_count;
	arena initial_boxes;

	/* The current run */
	u32 is_in_run;
	u64 run_steps;
	run_path path;
	run_scheduler scheduler;
	u64 *successors; /* of the last state of the path, in the order of their actions */
	u64 successor_capacity;

	/* Results */
	u64 finished_runs, total_steps, longest_run;
	u64 *times_taken, *times_enabled; /* for each action */
	hash_set visited;                 /* the states of all runs */
	witness *witnesses;               /* for each property */
};

/* The increment of SplitMix64 (Steele, Lea and Flood, OOPSLA 2014), as in `engine/splitmix.py`. */
#define SPLITMIX_GAMMA 0x9E3779B97F4A7C15ull

/* Mix the bits of a word, with the constants of SplitMix64. This is a permutation that maps 0 to 0. */
static inline u64 scramble(u64 word)
{
	word = (word ^ word >> 30) * 0xBF58476D1CE4E5B9ull;
	word = (word ^ word >> 27) * 0x94D049BB133111EBull;
	return word ^ word >> 31;
}

/* Each function is described at its definition. */

#ifndef __TINYC__
#pragma GCC visibility push(hidden)
#endif

/* memory.c */
void fail_walk(walk *w);
void *allocate_or_fail(walk *w, u64 count, u64 size);
void *resize_or_fail(walk *w, void *array, u64 count, u64 size);
void *allocate_in_new_chunk(ctx *c, u64 bytes);
void open_arena(arena *a, walk *owner);
void reset_arena(arena *a);
void close_arena(arena *a);

/* states.c */
const box *copy_box_deeply(arena *to, const box *original, const shape *layout);
void copy_state(const model *m, arena *boxes, u64 *to, const u64 *state, const u64 *parent);
int are_states_equal(const model *m, const u64 *a, const u64 *b);
u64 hash_state(const model *m, const u64 *state);

/* hash_set.c */
int add_hash(hash_set *set, u64 hash);
void clear_hash_set(hash_set *set);

/* path.c */
void clear_path(walk *w);
void enter_state(walk *w, const u64 *state, u32 choice);
void close_path(run_path *path);

/* schedulers.c */
u64 count_actors(const walk_plan *plan);
u32 start_scheduler(walk *w);
u32 choose_successor(walk *w, u64 count);

/* simulate.c */
void clear_successors(walk *w);

#ifndef __TINYC__
#pragma GCC visibility pop
#endif

#endif
