/* Symbolic execution: the terms and constraints of the current path through a step.
 *
 * A symbolic state has a *handle* in place of each wide integer, and such a place is a *slot*. A handle from LOW
 * up to SMALL is simply that number. A higher one is an index into the *terms* of the current path, which are
 * expressions over unknowns. So equal handles have equal values, but nothing else follows from their bits.
 *
 * The state's *store* is a box with its terms and the constraints on their unknowns. A path starts from there,
 * and the step adds terms and constraints. A comparison with two feasible outcomes *forks* the path, which is a
 * choice like any other (`model/choices.h`). So each concrete step lies on some path.
 *
 * A path keeps its constraints in a zone while it can, and its terms are then differences. Otherwise it has the
 * ids of a condition and of terms in Python (`oracle.h`). When a fixed capacity is exhausted, the path leaves
 * the zone or calls `refuse`. Nothing is cut off.
 *
 * Each worker has its own `workspace`, and stores never change, so nothing here needs a lock.
 * Generated code defines the constants of `backends/handles/interface.py` before this file.
 *
 * A *zone* bounds the distances between unknowns, which are its *nodes* (`zones.h`). A *difference* is
 * `plus - minus + offset`, for two nodes and a constant. Node 0 is zero.
 */

/* Whether a handle is simply a number; and the conversions between any other and the index of its term. */
#define IS_LITERAL(handle) ((handle) < SMALL)
#define TERM_INDEX(handle) ((handle) - SMALL)
#define TERM_HANDLE(index) (SMALL + (index))
/* In a stored zone, term `i` has the node `i + 1`. */
#define NODE_OF(handle) (TERM_INDEX(handle) + 1)
#define NODE_HANDLE(node) TERM_HANDLE((node) - 1)

/* The words of a store that is not a zone. Word 0 is 0, where a zone has its number of nodes. */
enum {
	STORE_RANK = 1,  /* a hash of the contents; unlike the ids, it is the same in every run */
	STORE_CONDITION, /* the id of the condition */
	STORE_TERMS      /* from here on, the id of each term */
};
enum { MOST_SLOTS = 4096 };

static const shape store_shape = {.bits = 64, .is_whole = 1};

/* Records that `node` approximates `origin + (plus - minus)`, all of which are nodes (`relax_sum`). */
typedef struct relaxed_sum {
	u32 origin, plus, minus, node;
} relaxed_sum;

typedef struct path {
	const u64 *state;  /* from which it starts */
	const box *store;  /* of that state */
	u32 is_relaxed;    /* whether it has approximated a sum, so that some of its values may not really take it */
	u32 forks;         /* on unknowns; without any, all values of the state take this path */
	u32 is_loaded;     /* whether `load_store` has set the fields below */

	u32 condition;     /* Python's id for the constraints, or 0 while they are in the zone */
	u32 is_moved;      /* whether `move_part` has changed the meaning of the store's nodes */
	u32 term_count;
	u32 relaxed_count;
	relaxed_sum relaxed[MOST_NODES];     /* each has its own node, so they fit */
	zone zone;
	difference differences[MOST_TERMS];  /* the terms, while the path is in the zone */
	u32 term_ids[MOST_TERMS];            /* the terms, after it has left */
	i64 bounds[MOST_NODES * MOST_NODES]; /* the matrix of the zone */
} path;

#define IS_IN_ZONE(p) ((p)->condition == 0)

/* A row of the generated table `properties`. Those of transitions come first, and a kind of 0 ends it. */
typedef struct property {
	u32 kind;   /* one of the bits TRANSITION, INVARIANT, WITNESS, AT_REST and DEADLOCKED */
	u32 number; /* among all properties of the system */
	int (*evaluate)(ctx *, const u64 *before, const u64 *state); /* returns 0, 1 or UNDEFINED */
} property;

/* What one worker needs besides its `ctx`. */
typedef struct workspace {
	path path;

	/* Scratch space, which any function may overwrite. */
	u32 slot_count;
	i64 slots[MOST_SLOTS];       /* the handles of a state, in order */
	i64 new_handles[MOST_TERMS]; /* for each term of the path, its handle in the successor */
	i64 scratch_matrix[MOST_NODES * MOST_NODES];

	/* For quiescence and deadlock of the state that is being expanded (`rest.h`). */
	u32 possible_rest;           /* those of AT_REST and DEADLOCKED that are wanted, and not yet ruled out */
	box *moves;                  /* the moves that only some values can take */
	box *relaxed_moves;          /* the stores of this action's relaxed moves; NULL if they cannot be trusted */

	/* For `include_delays`. */
	box *deferred;               /* unless it is NULL, successors are collected here instead of in `c->out` */
	u32 is_delaying;             /* whether the current step is the extra delay of a successor */

	/* For the graph of stuck states (`edges.h`). */
	box *edges;                  /* unless it is NULL, successors are collected here, each with its tag */
	u64 forked_group;            /* the tag of the current action's forked paths, or 0 if it has none so far */
	u32 has_gap;                 /* whether one of its forked paths has no successor */
} workspace;

#define WORKSPACE(c) ((workspace *)(c)->workspace)

/* End this search without a result (`oracle.h`). */
static i64 refuse(ctx *c);

/* ---- Stores */

/* Return whether the words of a store are a zone, and not ids of Python.
 * The first word of a zone is its number of nodes, which is at least 1. That of any other store is 0. */
static inline int is_zone(const u64 *store)
{
	return store[ZONE_NODES] != 0;
}

/* Count the terms of a store. A zone has one for each node but 0. */
static inline u32 count_terms(const box *store)
{
	if (is_zone(store->item))
		return (u32)store->item[ZONE_NODES] - 1;
	return store->count - STORE_TERMS; /* a header, and then one id for each term */
}

/* ---- The current path */

/* Start a path from a state. Its store is loaded only on demand, since most steps never need it. */
static inline void begin_path(ctx *c, const u64 *state)
{
	path *p = &WORKSPACE(c)->path;
	p->state = state;
	p->store = BOX(state[STORE_AT]);
	p->forks = 0;
	p->is_relaxed = 0;
	p->is_loaded = 0;
	c->at = 0; /* replay the choices from the first one on */
}

/* Copy the terms and constraints of a path's store into the path, where the step can change them. */
static void load_store(path *p)
{
	const u64 *store = p->store->item;
	p->is_loaded = 1;
	p->is_moved = 0;
	p->relaxed_count = 0;
	p->term_count = count_terms(p->store);

	if (!is_zone(store)) {
		p->condition = (u32)store[STORE_CONDITION];
		for (u32 i = 0; i < p->term_count; i++)
			p->term_ids[i] = (u32)store[STORE_TERMS + i];
		return;
	}

	zone stored = view_zone(store);
	p->condition = 0;
	p->zone.nodes = stored.nodes;
	p->zone.stride = MOST_NODES; /* which leaves room for new nodes */
	p->zone.bounds = p->bounds;
	for (u32 row = 0; row < stored.nodes; row++)
		copy((u64 *)&BOUND(&p->zone, row, 0), (const u64 *)&BOUND(&stored, row, 0), stored.nodes);

	/* Term `i` is the distance between node `i + 1` and the node that it is linked to (`term_trees.h`). */
	const u64 *links = get_links(&stored);
	for (u32 i = 0; i < p->term_count; i++)
		p->differences[i] = read_term(links, i + 1);
}

/* Return the current path, with its store loaded. */
static inline path *get_path(ctx *c)
{
	path *p = &WORKSPACE(c)->path;
	if (!p->is_loaded)
		load_store(p);
	return p;
}

/* Return which of some feasible outcomes the current path takes. The caller then adds its constraint. */
static u32 fork_path(ctx *c, u64 outcomes)
{
	if (outcomes == 1)
		return 0;
	if (++WORKSPACE(c)->path.forks > MOST_FORKS)
		refuse(c);
	return (u32)choose(c, outcomes);
}

/* ---- The terms of a path that is in its zone */

/* Return whether a number is its own handle. */
static inline int is_small(i64 value)
{
	return LOW <= value && value < SMALL;
}

/* Return the difference that a handle stands for. */
static inline difference get_term(const path *p, i64 handle)
{
	return IS_LITERAL(handle) ? MAKE_CONSTANT(handle) : p->differences[TERM_INDEX(handle)];
}

/* Return the difference that a handle stands for, as a constant if the zone leaves it only one value. */
static inline difference get_difference(const path *p, i64 handle)
{
	return simplify(&p->zone, get_term(p, handle));
}

/* Return the handle of a difference, and add it to the path's terms if it is new. */
static i64 intern_difference(ctx *c, path *p, difference d)
{
	if (is_constant(d) && is_small(d.offset))
		return d.offset;
	for (u32 i = 0; i < p->term_count; i++) {
		const difference *known = &p->differences[i];
		if (known->plus == d.plus && known->minus == d.minus && known->offset == d.offset)
			return TERM_HANDLE(i);
	}

	if (p->term_count == MOST_TERMS)
		refuse(c);
	p->differences[p->term_count] = d;
	return TERM_HANDLE(p->term_count++);
}

/* Set `tree->nodes[i]` to the value of node `i` of the state's store, as a difference in the path's zone.
 *
 * That is needed after a sum has shifted some nodes (`move_part`), which changes their meaning, but not the
 * values of terms. Each stored node is its parent plus or minus its term (`term_trees.h`), so `follow_links`
 * can rebuild it.
 */
static void find_stored_nodes(ctx *c, path *p, term_tree *tree)
{
	zone stored = view_zone(p->store->item);
	tree->count = stored.nodes;
	tree->nodes[0] = MAKE_CONSTANT(0);
	for (u32 node = 1; node < stored.nodes; node++) {
		tree->nodes[node] = get_difference(p, NODE_HANDLE(node));
		tree->links[node] = get_links(&stored)[node];
	}
	if (!follow_links(&p->zone, tree, 0))
		refuse(c);
}
