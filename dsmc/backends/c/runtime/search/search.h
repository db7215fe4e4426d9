/* The search: what its parts share. */
#ifndef DSMC_SEARCH_H
#define DSMC_SEARCH_H

#include "model/model.h"
#include "search/observe.h"
#include "platform/platform.h"
#include "storage/table.h"

#define MOST_THREADS 64
#define SOON 0.1          /* seconds until it is asked again whether all is over */
#define LEAF_BITS 28      /* of narrow elements in one leaf of a box */
#define INLINE (7u << 29) /* the number of every node is less */
#define STACK (8ull << 20) /* bytes of a thread's stack, until `dsmc_thread_stack` is called */

/* Nobody outside calls what this declares, so that the compiler may put it where it is called. */
#ifndef __TINYC__
#pragma GCC visibility push(hidden)
#endif

#define APART 128 /* bytes between what two processors write: they would wait for each other's line */

typedef struct search search;

/* A growing array of numbers. If it is `lent` a part of a reservation, it grows in place up to `reserved`
 * words, of which `room` are committed. */
typedef struct list {
	u64 *at;
	u64 count, room, lent, reserved;
} list;

int list_add(list *l, u64 v);
int list_reserve(list *l, u64 count);
void list_free(list *l);

/* A successor whose place in the set is on its way from memory. */
typedef struct flight {
	u64 hash;
	u64 *line;
} flight;

/* While tables grow: which of the set's and of the nodes' do; the job that comes next, and how many have not
 * ended. */
typedef struct growth {
	table larger[2];
	u32 grows[2], next, left;
} growth;

typedef struct cached_node {
	u64 pair;
	u32 node; /* 0: the entry is empty */
} cached_node;

/* A pair whose number is to be written into a tree. */
typedef struct request {
	u64 pair, hash;
	u32 *node;
} request;

typedef struct worker {
	ctx c; /* first: generated code knows only this */
	search *s;
	u64 *state;              /* what is expanded */
	u64 *cells, *spread;     /* its cells; room for those of a successor */
	u32 *references;         /* of the cells that are boxes */
	u32 has_boxes;           /* do these boxes still exist? They last until `reset_room` */
	u32 *here, *there;       /* its tree; that of a successor */
	u32 *trees;              /* of the group of successors from `folded` to `begun` */
	u64 *words, *changed;    /* their cells; for each slot, which of them differ from `here` */
	u64 *differing;          /* the same for each cell, before boxes are folded */
	request *requests;       /* their nodes of one height that are not cached */
	u64 *out;                /* the successors' words */
	u64 room, batch;         /* how many fit; so many words are to be put into the set */
	u64 begun, folded;       /* how many have the beginning of a key, a key, … */
	u64 located, looked_up;  /* … places in the set, were put there */
	u64 *keys;               /* those of their canonical forms, if there are such; … */
	u64 *orbit;              /* … and for how many states these stand */
	u64 *form;               /* room for the words of one */
	flight flying[FLIGHT];
	list next, outside, large;
	u64 kept;                /* states in `next` */
	u32 overloaded;          /* has one of them more messages than the limit? */
	cached_node known[1 << CACHE_BITS];
	u64 *flags[3];           /* STEP, STATE, OUTSIDE */
	char **chunk;            /* rooms for boxes */
	u32 chunks, chunk_at;
	u64 fresh[SUBS], fresh_nodes[SUBS]; /* put into each table since the last pause */
	u64 found, told, unreduced; /* … states; of these the search knows so many; … */
	u32 puts;                /* are successors put into the set before there are all of a state? */
	place back;              /* where to go back to when a state cannot be expanded to its end */
	u32 crowded, others;     /* is a table too full? how many put into them? */
	char apart[APART];
} worker;

/* How far a search was when its last whole level ended, and how that level ended. Of the arrays that
 * only grow: how much of them. */
typedef struct extent {
	u64 states, levels, nodes, transitions, initial, event, load_limit, grows, unused, unreduced;
} extent;

/* A hash table of pairs: a key, and a value that is not 0. */
typedef struct key_map {
	u64 *slot;
	u64 size, count;
} key_map;

/* What `symbolic/subsumption.c` knows of the stored states. */
typedef struct covering {
	key_map shapes;          /* the latest entry of each shape */
	list entries;
	list shared, sorted;     /* of the last level: the shapes with several entries; the new entries of one */
	u64 comparisons, unions, most;
	u32 most_similar;          /* the regions that a search with few zones keeps of those that are similar */
	key_map outlines;        /* for `dsmc_match` */
	list alike;
} covering;

enum { STEP, STATE, OUTSIDE, NOT, KEY }; /* how a property was decided */
enum { FINISHED, PAUSED, DECIDED, LOADED, NO_MEMORY, TOO_MANY };
/* The result of reconstructing a trace. It can be lost under symmetry after a range error, because the
 * successors of such a state depend on the names in it. */
enum { NO_SPACE, FOUND, LOST };

struct search {
	const model *m;
	u32 threads;
	u32 idle;                /* so many of the threads are not started */
	u32 alone;               /* is a state one word, which is its key? */
	u32 hashed;              /* are keys fingerprints, and states kept as records? */
	u32 stores_forms;        /* is the canonical form stored in place of the state that was found? */
	u32 renews_forms;        /* may the forms that are about to be restored be other ones? */
	u32 self_loops;          /* do liveness graphs keep the steps that change nothing? */
	u32 word_nodes;          /* words of a state that are nodes */
	u32 cells, slots;        /* of the tree of a state */
	u32 *slot_of;            /* each cell, then each inner node */
	u32 *height_of, *by_height; /* of each inner node; these nodes, the lowest first */
	const shape **shapes;    /* of each cell that is a box */
	table set, nodes;
	u64 *pairs;              /* of each node: its two parts */
	u64 nodes_room;          /* so many of them are committed */
	char before_count[APART];
	u64 node_count;          /* every worker writes it often */
	char after_count[APART];
	list states, level_at;   /* all states in order; where each level begins */
	u64 kept, kept_before;   /* states; those before the last level */
	list unit_at;            /* of the last level: where the records of each unit begin */
	list told;               /* records of states that are not among them */
	u64 cold;                /* so many words of `states` are in a file: they are read only */
	u32 shares;              /* of the last level; of each: units that were given to workers */
	u64 taken[MOST_THREADS];
	u64 transitions, initial, found;
	u64 unreduced;           /* for how many states those stand that were kept */
	u64 *wanted;             /* bits: the properties that are looked for */
	u32 *level, *kind;       /* of each property: at which level (from 1; 0: the start), and how */
	u64 most_states, load_limit;
	u64 milestone;           /* pause after so many transitions, before their level is closed */
	u64 grows;               /* at which level it was found that messages grow for ever; 0: not yet */
	memory answers;          /* of the observers of histories, for all threads */
	u64 questions;           /* so many had gone to observers when the last level began */
	over is_over;            /* whom to ask after the deadline */
	double deadline, ask_again;
	u32 stop, no_memory, ended; /* stop soon; with what is under way left as it is, and for ever */
	u32 active, parked, generation;
	growth growth;
	covering covering;
	worker *workers;
	void (*task)(worker *, void *), *argument; /* of `run_workers` */
	list loaded;             /* states with more messages than the limit; depth first: the way to one */
	list stack;              /* depth first: places of states, those that are expanded marked */
	list *way;               /* of each property that was decided: the states to it */
	u64 *nothing;            /* bits: no property is looked for */
	u64 depth, deepest;      /* states marked; the most that ever were */
	extent whole;            /* no more is in a checkpoint */
	reservation state_addresses, pair_addresses;
	u64 stack_bytes;         /* of each thread that is started */
	mutex lock, asking;      /* for the growth of the tables; for `answers` */
	condition turn;
	key_map copies;          /* of the boxes that are stored whole, by their hashes */
	mutex copying;
};

/* Rows of trees and cells are copied and compared four words at a time. */
#define PADDED(count, unit) (((count) + (unit) - 1) & ~((unit) - 1))

#include "storage/box_layouts.h"

/* tree.c */
/* Choose the tree for the states of the model. False: no memory. */
int plan_tree(search *s);

/* store.c: between states, handles and keys. A handle is what a state is found again by: its key, or
 * where its record is. */
u32 cache_node(worker *w, u64 pair);
#define CACHED(w, pair) (&(w)->known[(pair) * 0x9E3779B97F4A7C15ull >> (64 - CACHE_BITS)])

/* The number of a pair. */
static inline u32 node_of(worker *w, u64 pair)
{
	const cached_node *known = CACHED(w, pair);
	return LIKELY(known->pair == pair && known->node) ? known->node : cache_node(w, pair);
}

void unfold(worker *w, u64 handle);
u64 key_of(worker *w, const u64 *words);
/* Begin the key of the next successor. It is in `keys` after `end_keys`; its boxes must last until then. */
void begin_key(worker *w, const u64 *words);
void end_keys(worker *w);
void ask_for_parts(search *s, u64 handle);
void ask_for_subparts(search *s, u64 handle);
/* The key of the canonical form of a state, or of the state itself if there is none. */
u64 form_key(worker *w, const u64 *words, u64 *orbit);
/* Put the handle of a state, or its record, behind others. False: no memory. */
int put_state(worker *w, const u64 *words, u64 key, list *to);
/* The handle of a state, which is a successor with this key; 0 and no memory if there is none. */
u64 handle_of(worker *w, const u64 *words, u64 key);
/* Of the state at a place in `states`: its handle; where the next one is. */
u64 state_at(const search *s, u64 at);
u64 next_at(const search *s, u64 at);

/* boxes.c */
u32 fold_box(worker *w, const box *b, const shape *s);
const box *unfold_box(worker *w, u32 reference, const shape *s);
u32 box_leaves(search *s, u32 reference, u32 *found);

/* records.c */
u64 fingerprint(const model *m, const u64 *words);
int write_record(const model *m, const u64 *words, list *to);
void read_record(worker *w, const u64 *record);

/* cold.c */
/* The words of `states` that may go to a file. */
u64 count_spillable(const search *s);
/* Give back the memory of a block that was read from the file. It can be read again. */
void release_block(const search *s, u64 block);

/* put.c */
void expand_state(worker *w, u64 handle);
/* The keys of the successors of a state. */
const u64 *successors_of(worker *w, u64 handle, u64 *count);
void look_at(worker *w, const u64 *state, u32 which);
void look_outside(worker *w);
/* `begin_key` for any kind of key. */
void begin_any_key(worker *w, const u64 *words);
/* The same for the canonical form if there is one. */
void begin_form_key(worker *w, const u64 *words);
/* The keys of the successors that have none yet, as far as nothing is waited for. */
void find_keys(worker *w);
/* Put the successors that were collected into the set; their room is used again. */
void flush(worker *w);
/* The same if they are many. */
void flush_batch(worker *w);
/* Put those that were collected of a state into the set, before there are all. */
void put_so_far(worker *w);

/* grow.c */
/* Wait until nobody puts anything into the tables, and let those grow that are full. */
void pause_all(worker *w);
/* What a worker counted of the tables is theirs. */
void collect(worker *w);
/* One less works. */
void leave(worker *w);
/* The first worker waits for the others. */
void wait_for_others(search *s);

/* worker.c */
/* The functions that generated code calls, which another compiler may have made as well. */
void adopt_worker(worker *w);
/* False: no memory. What there is, is closed in any case. */
int open_worker(worker *w, search *s);
void close_worker(worker *w);
void reset_room(worker *w);
/* There is no memory: back to the place. */
void no_more(worker *w);
/* The first worker asks from time to time, after the deadline; what it is told holds for all. */
void ask_whether_over(search *s);
/* What the worker has found is known to the search. */
static inline void tell_found(worker *w)
{
	ADD(&w->s->found, w->found - w->told);
	w->told = w->found;
}

/* level.c */
static inline u64 frontier(const search *s)
{
	return s->kept - s->kept_before;
}

int must_stop(search *s);
/* Run a task on every worker at once, or on the first alone, and gather their counts. */
void run_workers(search *s, void (*task)(worker *, void *), void *argument, int parallel);
/* Expand the states of the last level that were not. */
void expand_level(search *s);
/* What workers counted. */
void gather(search *s);
/* What they found is the next level. */
int next_level(search *s);
/* What they found goes behind the other states. False: no memory. */
int take_all_over(search *s);
/* What the first of them finds comes there at once. */
void lend_room(search *s);
/* Each worker has a share of the level. */
void share_level(search *s);
/* The states of the last level with more messages than the limit. False: no memory. */
int find_loaded(search *s);

/* cover.c */
/* Remove the states of the last level that others cover. False: the search cannot go on. */
int drop_covered(search *s);
void close_covering(search *s);
/* Return the value of a key, which the caller must set if it is 0. NULL: no memory. */
u64 *insert_key(key_map *map, u64 key);

/* whole.c */
u32 fold_whole(worker *w, const box *b);
void close_copies(search *s);

/* search.c */
/* Give each worker the settings of the search. Call it when they change, and when workers are added. */
void configure_workers(search *s);
/* Why the search has stopped. */
int why(search *s);
/* Commit the pairs of so many nodes, or of as many as can be numbered. False: no memory. */
int commit_pairs(search *s, u64 nodes);
/* The same for all that fit in the table of nodes, so that adding one never has to. */
int fit_pairs(search *s);

/* checkpoint.c */
void mark_level(search *s, int event);

#ifndef __TINYC__
#pragma GCC visibility pop
#endif

#endif
