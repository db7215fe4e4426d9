/* What generated code and the search agree on.
 *
 * This file stands at the head of every generated model, and is included by the search. It includes
 * nothing and calls nothing, so that the smallest of compilers can read it in no time.
 *
 * A state is an array of words: `packed` words of bits, then a pointer to a box for each variable
 * that has no fixed width (a bag, a sequence without a bound, and what contains them).
 *
 * Checkpoints do not hash this file, so it must hold nothing that decides successors or stored states.
 */
#ifndef DSMC_MODEL_H
#define DSMC_MODEL_H

typedef unsigned long long u64;
typedef long long i64;
typedef unsigned int u32;
typedef __SIZE_TYPE__ address; /* not `long`, which has 32 bits on Windows */

/* A value without a fixed width. `count` elements (of a variant: words), each of so many words as
 * its type says. Never changed once somebody else can see it. */
typedef struct box {
	u32 count;
	u32 room; /* elements that fit: only of use to who makes it */
	u64 item[];
} box;

/* How to read a box. */
typedef struct shape shape;

/* A field of a variant's case: its first word, its width, and how to read it if it is a box. */
typedef struct part {
	u32 at, bits;
	const shape *of;
} part;

struct shape {
	u32 cases;               /* of a variant; 0: an array of elements */
	u32 bits;                /* of an element */
	const shape *of;         /* of an element that is a box */
	const u32 *counts;       /* fields of each case */
	const part *const *parts; /* of each case */
	u32 keys;                /* of a map; otherwise 0 */
	u32 is_whole;            /* is it an array of words that is stored in one piece? */
};

/* A cached answer of `model/ranking.h`. */
typedef struct ranking {
	u64 question, candidates, least;
} ranking;
enum { RANKING_BITS = 13 };

/* Ask an observer of histories for the number of its state after an event; ~0 if the event is impossible. */
typedef u32 (*asked)(u32 which, u32 event, const u64 *words, u32 count);

/* The settings that generated code depends on. A search has one copy, to which all its workers point, so a
 * worker cannot miss a change. They are written only while no worker runs, apart from `is_cancelled`. */
typedef struct settings {
	/* Any thread may set it, to make generated code leave at its next CANCEL_POINT. It publishes no other
	 * data, so a late read only delays that. */
	volatile u32 is_cancelled;
	u32 keeps_self_loops; /* whether liveness graphs keep the steps that change nothing */
	u32 precision;        /* of a model with a `subsumption`: EXACT, COARSE or FEW_ZONES */
	asked ask_observer;
} settings;

typedef struct ctx ctx;
typedef struct memory memory;

/* A worker: where successors go, and what the steps that are looked at decide. */
struct ctx {
	u64 *out, *end;          /* where the next successor is written; the end of the room */
	void (*full)(ctx *);     /* makes room */
	char *heap, *heap_end;   /* room for boxes */
	void *(*more)(ctx *, u64 bytes);
	u64 count;               /* successors so far */
	u64 *flags;              /* bits of the properties that were decided */
	u64 *wanted;             /* bits of the properties that are still looked for */
	u32 moved;               /* bits: did a step of work, a request, a fault change the state? */
	u32 phase;               /* which of these is looked at */
	u32 failed;              /* did a step have no result? */
	u32 broken;              /* did a function have none? */
	u32 probing;             /* count successors only */
	u32 made, at, room;      /* choices of the way that is looked at */
	u32 *choice;             /* for each: which, of how many */
	void (*longer)(ctx *);   /* makes room for choices */
	u32 *depth;              /* for each function: calls that are not over */
	void (*beyond)(ctx *, const u64 *state); /* a state outside of the bound */
	/* The number of what an observer of a history remembers after an event, from that of what it
	 * remembered before and what the event is about; ~0: the event cannot be. */
	u32 (*observe)(ctx *, u32 which, u32 event, const u64 *words, u32 count);
	memory *memory;          /* of what observers answered */
	const settings *settings;
	void (*abandon)(ctx *);  /* leaves the generated code; does not return */
	u32 is_tracing;          /* does `expand` ignore stubborn sets? They differ between symmetric states. */
	ranking *rankings;       /* 1 << RANKING_BITS of them */
	void *workspace;         /* of a model with a `subsumption` */
};

/* A coarse search has more states than the model, and one with few zones has fewer (`Precision` in Python). */
enum { EXACT, COARSE, FEW_ZONES };

/* Stands in every loop and recursion that can make a single state expensive. */
#define CANCEL_POINT(c) ((c)->settings->is_cancelled ? (c)->abandon(c) : (void)0)

/* What a model offers if each of its states stands for many (`symbolic/regions.h`). */
typedef struct subsumption {
	u64 workspace;           /* the bytes that each thread needs */
	/* A state without its wide integers. */
	void (*find_shape)(ctx *, const u64 *state, u64 *shape);
	/* The values that those may have. The first word orders regions in the same way in every run. */
	const box *(*find_region)(ctx *, const u64 *state);
	int (*covers)(ctx *, const box *outer, const box *inner);
	/* The region with the values of two others, and in a coarse search more; NULL if none is found. */
	const box *(*unite)(ctx *, const box *first, const box *second);
	/* A shape without the variables that differ from those of a concrete run. */
	void (*find_outline)(ctx *, const u64 *state, u64 *outline);
	/* Gives a shape the values of a united region. */
	void (*set_region)(ctx *, u64 *shape, const box *region);
	/* Whether a search with few zones may drop one region because it has the other. */
	int (*are_similar)(const box *first, const box *second);
} subsumption;

/* What a generated model offers. */
typedef struct model {
	u32 abi, words, packed, bits, boxes, properties, functions, error;
	u32 ends;                /* bits: are there properties of states at rest, and stuck? */
	u32 decides;             /* are there properties of states? */
	u32 unused;              /* generated code sets it, and checkpoints hash that code */
	u32 expands_forms;       /* may a canonical form be expanded in place of the state that was found? */
	const shape *const *shapes;
	void (*initial)(ctx *);
	void (*expand)(ctx *, const u64 *state);
	void (*look)(ctx *, const u64 *state);
	void (*rest)(ctx *, const u64 *state);
	void (*stuck)(ctx *, const u64 *state);
	u64 (*load)(const u64 *state); /* messages in flight; none: they have a bound */
	/* The canonical form of a state, and for how many states it stands (0: too many to count); none:
	 * every state stands for itself. */
	u64 (*canonical)(ctx *, const u64 *state, u64 *form);
	/* Of whole runs, if anything is asked of them: the successors, with a word behind each that says to
	 * whom the step is owed (~0: to nobody); and what is true of a state. */
	void (*owing)(ctx *, const u64 *state);
	u64 (*facts)(ctx *, const u64 *state);
	const subsumption *subsumption; /* none: each state stands for itself */
} model;

#endif
