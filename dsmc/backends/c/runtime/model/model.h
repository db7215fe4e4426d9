/* The interface between the search and a *model*, which is the C code that is generated for one system.
 *
 * Every model begins with this file, and the search includes it. It includes nothing, since TinyCC may run on a
 * machine without headers.
 *
 * Data: a state is an array of words. The first `packed` have the bits of the variables with a fixed width.
 * Then comes a pointer to a box for each other variable, such as a bag or an unbounded sequence.
 *
 * Correctness: a model has no mutable global data. It changes only the `ctx` that it is given, and each worker
 * has its own. So threads share a model without locks, and gcc's code can replace TinyCC's between two calls.
 *
 * Checkpoints of formats 1 to 3 hash the generated code. So the fields that it names must keep their names, and
 * those of `part`, `shape` and `model` their order.
 */
#ifndef DSMC_MODEL_H
#define DSMC_MODEL_H

typedef unsigned long long u64;
typedef long long i64;
typedef unsigned int u32;
typedef __SIZE_TYPE__ address; /* not `long`, which has 32 bits on Windows */

/* A value without a fixed width: an array or a variant (`boxes.h`). It is immutable once it has been built. */
typedef struct box {
	u32 count; /* the elements of an array, or the words of a variant */
	u32 room;  /* the capacity, which matters only while the box is being built */
	u64 item[];
} box;

/* The type of a box, as far as it is needed to compare, hash and store it. */
typedef struct shape shape;

/* A field in one case of a variant. */
typedef struct part {
	u32 at;          /* the index of its first word */
	u32 bits;        /* its width */
	const shape *of; /* its type if it is a box; otherwise NULL */
} part;

struct shape {
	u32 cases;                /* the number of cases of a variant; 0 for an array */
	u32 bits;                 /* array: the width of an element */
	const shape *of;          /* array: the type of the elements if they are boxes; otherwise NULL */
	const u32 *counts;        /* variant: the number of fields of each case */
	const part *const *parts; /* variant: the fields of each case */
	u32 keys;                 /* the number of keys if the array is a map; otherwise 0 */
	u32 is_whole;             /* whether it is an array of words that is stored without compression */
};

/* An entry of a worker's cache for `ranking.h`. The first two fields are its key. */
typedef struct ranking {
	u64 question;   /* the number of a part of the state, and its value */
	u64 candidates; /* a bit set of renamings */
	u64 least;      /* those of them that make the value least */
} ranking;
enum { RANKING_BITS = 13 };

/* Ask an observer of histories for the number of its state after an event; ~0 if the event is impossible. */
typedef u32 (*observer_callback)(u32 observer, u32 event, const u64 *words, u32 count);

/* The settings that generated code depends on. A search has one copy, to which all its workers point, so a
 * worker cannot miss a change. They are written only while no worker runs, apart from `is_cancelled`. */
typedef struct settings {
	/* Any thread may STORE it, to make generated code leave at its next CANCEL_POINT. It publishes no other
	 * data, so a late read only delays that. */
	u32 is_cancelled;
	u32 keeps_self_loops; /* whether liveness graphs keep the steps that change nothing */
	u32 precision;        /* of a model with a `subsumption`: EXACT, COARSE or FEW_ZONES */
	observer_callback ask_observer;
} settings;

/* The bits of `ctx.moved`. A state is quiescent without the first, and deadlocked without both. */
enum { MOVED_BY_WORK = 1, MOVED_BY_REQUEST = 2 };

typedef struct ctx ctx;
typedef struct memory memory;

/* The part of a worker that generated code uses. Only that worker's thread reads or writes it during a task.
 * A callback that runs out of memory or time does not return, so generated code checks no results. */
struct ctx {
	/* The buffer of successors */
	u64 *out;            /* where the next one is written */
	u64 *end;
	void (*full)(ctx *); /* called when `out` reaches `end`; it may move or empty the buffer */

	/* The arena for boxes */
	char *heap;                      /* the free part of its current chunk */
	char *heap_end;
	void *(*more)(ctx *, u64 bytes); /* allocates a box that does not fit there */

	/* The results of steps */
	u64 count;   /* the transitions so far */
	u64 *flags;  /* a bit for each property that was hit, by a violation or a witness */
	u64 *wanted; /* a bit for each property that the search still looks for */
	u32 moved;   /* a bit for each phase in which a step has changed the state */
	u32 phase;   /* the kind of the current action: 0 for work, 1 for a request, 2 for a fault */
	u32 failed;  /* whether a step from this state had a range error */
	u32 broken;  /* set by a function with a range error, until its caller has handled that */
	u32 probing; /* whether steps are only counted, to see if an action is enabled */

	/* The stack of choices (`choices.h`) */
	u32 made;              /* its height */
	u32 at;                /* how many of them the current run has passed */
	u32 room;              /* its capacity */
	u64 *choice;           /* for each choice: the alternative that is taken, and how many there are */
	void (*longer)(ctx *); /* increases the capacity */

	u32 *depth;                              /* the recursion depth of each function of the spec */
	void (*beyond)(ctx *, const u64 *state); /* receives a successor that `explore while` excludes */

	/* Return the next state of a history observer, or ~0 if the event is impossible. The words are its
	 * current state and the values of the event. */
	u32 (*observe)(ctx *, u32 observer, u32 event, const u64 *words, u32 count);
	memory *memory; /* caches those answers */

	const settings *settings;
	void (*abandon)(ctx *); /* leaves generated code by a jump, with the state half expanded */
	u32 is_tracing;         /* whether a trace is being rebuilt, for which `expand` ignores stubborn sets */
	ranking *rankings;      /* 1 << RANKING_BITS entries, at first all zero */
	void *workspace;        /* of a symbolic model (`symbolic/paths.h`) */

	/* Where the steps of work end, if `expand` was generated to say so (`search/work_edges.c`) */
	const u64 *buffer; /* the start of the buffer of successors */
	u64 work_words;    /* the words in it after the last action of work */
	u64 work_count;    /* `count` at that point */
};

/* The size of one choice in `ctx.choice`. */
#define CHOICE_BYTES (2 * sizeof(u64))

/* A coarse search has more states than the model, and one with few zones has fewer (`Precision` in Python). */
enum { EXACT, COARSE, FEW_ZONES };

/* Read the flag atomically. TinyCC keeps no variable in a register, so there a plain read does that. */
#ifdef __TINYC__
#define IS_CANCELLED(c) ((c)->settings->is_cancelled)
#else
#define IS_CANCELLED(c) __atomic_load_n(&(c)->settings->is_cancelled, __ATOMIC_RELAXED)
#endif

/* Every loop and recursion that can make a single state expensive must pass this, so that limits apply. */
#define CANCEL_POINT(c) (IS_CANCELLED(c) ? (c)->abandon(c) : (void)0)

/* The tags of the edges between symbolic states (`symbolic/edges.h`, and `EdgeKind` in Python). */
enum { NOT_WORK, PARTIAL_WORK, FIRST_GROUP };

/* The extra functions of a symbolic model, each of whose states stands for many (`symbolic/regions.h`). */
typedef struct subsumption {
	u64 workspace; /* the bytes of `ctx.workspace` */
	/* Write the *shape* of a state, which is the state without its wide integers. */
	void (*find_shape)(ctx *, const u64 *state, u64 *shape);
	/* Return its *region*: the values that those may have. The first word is a reproducible sort key. */
	const box *(*find_region)(ctx *, const u64 *state);
	/* Return true only if `outer` has all values of `inner`. */
	int (*covers)(ctx *, const box *outer, const box *inner);
	/* Return a region with the values of two others, and in a coarse search more; NULL if none is found. */
	const box *(*unite)(ctx *, const box *first, const box *second);
	/* Write the shape of a state without the variables that differ from those of a concrete run. */
	void (*find_outline)(ctx *, const u64 *state, u64 *outline);
	/* Turn a shape into the state with the values of a region. */
	void (*set_region)(ctx *, u64 *shape, const box *region);
	/* Return whether a search with few zones may drop one region because it has the other. */
	int (*are_similar)(const box *first, const box *second);
	/* Return a bit for each of the first 64 properties that is an invariant, and that some values violate. */
	u64 (*find_violations)(ctx *, const u64 *state);
	/* Return the successors by work and by faults, each followed by a word with its tag. */
	const box *(*list_edges)(ctx *, const u64 *state);
} subsumption;

/* The sizes and functions of a model, which exports this as `dsmc_model`. */
typedef struct model {
	u32 abi;           /* not read; it keeps the positions of the other fields */
	u32 words;         /* of a state */
	u32 packed;        /* those of them that have plain bits */
	u32 bits;          /* the bits that are used in those */
	u32 boxes;         /* the words after those, which point to boxes */
	u32 properties;    /* how many the system has */
	u32 functions;     /* the length of `ctx.depth` */
	u32 error;         /* the number of the property that a range error violates */
	u32 ends;          /* bit 0 is set if `rest` checks any property, and bit 1 if `stuck` does */
	u32 decides;       /* whether `look` checks any property */
	u32 unused;        /* like `abi` */
	u32 expands_forms; /* whether a canonical form may be expanded in place of the state that was found */
	const shape *const *shapes; /* the type of each box of a state */

	/* These write states to `ctx.out`. */
	void (*initial)(ctx *);
	void (*expand)(ctx *, const u64 *state);

	/* These check properties, and set `ctx.flags`. */
	void (*look)(ctx *, const u64 *state);  /* in any state: invariants and reachability */
	void (*rest)(ctx *, const u64 *state);  /* in a quiescent state */
	void (*stuck)(ctx *, const u64 *state); /* in a deadlocked state */

	/* Count the messages in flight. It is NULL if all channels are bounded. */
	u64 (*load)(const u64 *state);
	/* Write the canonical form of a state, and return the size of its orbit, or 0 if that is too large to
	 * count. It is NULL without symmetry. */
	u64 (*canonical)(ctx *, const u64 *state, u64 *form);

	/* These two are NULL without temporal properties. The first is like `expand`, but each successor is
	 * followed by a word with the fairness constraint of its step, or ~0 if it has none. */
	void (*owing)(ctx *, const u64 *state);
	/* Return two bits for each temporal predicate: whether it may be true, and whether it may be false. */
	u64 (*facts)(ctx *, const u64 *state);

	const subsumption *subsumption; /* NULL unless the model is symbolic */
} model;

#endif
