/* The current path through a step: its terms, its constraints, and its questions to Python.
 *
 * A handle from LOW up to SMALL is that number. A higher one is an index into the terms of the current path
 * through a step. The first terms are those of the state's store, and the step adds others. So equal handles
 * have equal values, but nothing else follows from their bits.
 *
 * A path keeps its constraints in a zone while it can, and its terms are then differences. Otherwise it has
 * the numbers of a condition and of terms in Python, which executes each operation once for those numbers
 * (`search/handles/oracle.py`). A comparison with two feasible outcomes is a choice like any other.
 *
 * Generated code defines the constants of `backends/handles/interface.py` before this.
 */

/* The words of a store that is not a zone. The first is 0, and the numbers of its terms come last. */
enum { STORE_RANK = 1, STORE_CONDITION, STORE_TERMS };
enum { MOST_SLOTS = 4096 };
/* Each move is a level of recursion or a word of a question, and both are limited. */
enum { MOST_MOVES = 4096 };

static const shape store_shape = {.bits = 64, .is_whole = 1};

/* A sum whose narrower part has been replaced by its range, and the node that then stands for its end. */
typedef struct relaxed_sum {
	u32 origin, plus, minus, node;
} relaxed_sum;

typedef struct path {
	const u64 *state;        /* from which it starts */
	const box *store;        /* of that state */
	u32 is_relaxed;          /* may it have values that do not take it? */
	u32 forks;               /* on unknowns. Without any, all values of the state take this path. */
	u32 is_loaded;           /* have the fields below been set from the store? */
	u32 condition;           /* 0 while the constraints are in the zone */
	u32 is_moved;            /* have the store's nodes been moved (`move_part`)? */
	u32 terms, sums;
	relaxed_sum sum[MOST_NODES];
	zone zone;
	difference differences[MOST_TERMS];
	u32 numbers[MOST_TERMS];
	i64 bounds[MOST_NODES * MOST_NODES];
} path;

/* A row of the generated table `properties`, which ends with one of kind 0. */
typedef struct property {
	u32 kind, number;
	int (*evaluate)(ctx *, const u64 *before, const u64 *state); /* 0, 1 or UNDEFINED */
} property;

/* What one thread needs besides its `ctx`. */
typedef struct workspace {
	path path;
	u32 slots;               /* the handles of a state, in order */
	i64 slot[MOST_SLOTS];
	i64 renamed[MOST_TERMS]; /* for each term of the path, its handle in the next state */
	i64 spare[MOST_NODES * MOST_NODES]; /* for a copy of a stored zone */
	u32 resting;             /* the kinds of rest in which the expanded state may still be */
	box *moves;              /* pairs: the store of a step that needs certain values, and the kinds it prevents */
	box *relaxed_moves;      /* the stores of the relaxed moves of this action; NULL: they cannot be trusted */
	box *collected;          /* the successors that wait for `include_delays`; NULL: they go to `out` at once */
	u32 is_delaying;         /* is that taking the delay step? */
} workspace;

#define WORKSPACE(c) ((workspace *)(c)->workspace)

/* ---- questions to Python. The runtime remembers their answers. */

static inline u32 ask_about(ctx *c, u32 question, const u64 *words, u32 count)
{
	return c->observe(c, ORACLE, question, words, count);
}

static inline u32 ask(ctx *c, u32 question, u64 first, u64 second, u64 third, u64 fourth)
{
	u64 words[4];
	words[0] = first, words[1] = second, words[2] = third, words[3] = fourth;
	return ask_about(c, question, words, 4);
}

/* Return the words of an answer that is the number of a table. */
static const u64 *find_table(ctx *c, u32 table)
{
	u64 low = ask(c, ASK_ADDRESS, table, 0, 0, 0), high = ask(c, ASK_ADDRESS, table, 32, 0, 0);
	return (const u64 *)(address)(high << 32 | low);
}

static u32 number_store(ctx *c, const u64 *store, u32 words)
{
	return ask_about(c, ASK_STORE, store, words);
}

/* Leave the search to Python. This does not return. */
static i64 refuse(ctx *c)
{
	return ask(c, ASK_REFUSE, 0, 0, 0, 0);
}

/* ---- the current path */

static inline int is_zone(const u64 *store)
{
	return store[0] != 0;
}

static inline u32 count_terms(const box *store)
{
	return is_zone(store->item) ? (u32)store->item[0] - 1 : store->count - STORE_TERMS;
}

static inline void begin_path(ctx *c, const u64 *state)
{
	path *p = &WORKSPACE(c)->path;
	p->state = state, p->store = BOX(state[STORE_AT]);
	p->forks = p->is_relaxed = p->is_loaded = c->at = 0;
}

static void load_store(path *p)
{
	const u64 *store = p->store->item;
	p->is_loaded = 1, p->is_moved = p->sums = 0;
	p->terms = count_terms(p->store);
	p->condition = is_zone(store) ? 0 : (u32)store[STORE_CONDITION];
	if (p->condition) {
		for (u32 i = 0; i < p->terms; i++)
			p->numbers[i] = (u32)store[STORE_TERMS + i];
		return;
	}
	zone stored = view_zone(store);
	u32 nodes = p->zone.nodes = stored.nodes;
	p->zone.stride = MOST_NODES, p->zone.bounds = p->bounds;
	for (u32 i = 0; i < nodes; i++)
		copy((u64 *)&BOUND(&p->zone, i, 0), store + 1 + i * nodes, nodes);
	for (u32 i = 0; i < p->terms; i++)
		p->differences[i] = read_term(get_links(&stored), i + 1);
}

/* Return the current path. Most steps never ask for it. */
static inline path *get_path(ctx *c)
{
	path *p = &WORKSPACE(c)->path;
	if (!p->is_loaded)
		load_store(p);
	return p;
}

/* Return which of some feasible outcomes the current path takes. */
static u32 fork_path(ctx *c, u64 outcomes)
{
	if (outcomes == 1)
		return 0;
	if (++WORKSPACE(c)->path.forks > MOST_FORKS)
		refuse(c);
	return choose(c, (u32)outcomes);
}

static inline int is_small(i64 value)
{
	return LOW <= value && value < SMALL;
}

static inline difference get_term(const path *p, i64 handle)
{
	return handle < SMALL ? make_difference(0, 0, handle) : p->differences[handle - SMALL];
}

/* The same, but a term that has only one value is that number. */
static inline difference get_difference(const path *p, i64 handle)
{
	return simplify(&p->zone, get_term(p, handle));
}

/* Return the handle of a difference. */
static i64 name_difference(ctx *c, path *p, difference d)
{
	if (is_number(d) && is_small(d.offset))
		return d.offset;
	for (u32 i = 0; i < p->terms; i++) {
		const difference *known = &p->differences[i];
		if (known->plus == d.plus && known->minus == d.minus && known->offset == d.offset)
			return SMALL + i;
	}
	if (p->terms == MOST_TERMS)
		refuse(c);
	p->differences[p->terms] = d;
	return SMALL + p->terms++;
}

/* Return Python's number for the term of a handle. The small integers have the first numbers. */
static inline u32 get_number(const path *p, i64 handle)
{
	return handle < SMALL ? (u32)(handle - LOW) : p->numbers[handle - SMALL];
}

/* Return the handle of a term in Python. */
static i64 name_number(ctx *c, path *p, u32 number)
{
	if (number < SMALL - LOW)
		return (i64)number + LOW;
	for (u32 i = 0; i < p->terms; i++)
		if (p->numbers[i] == number)
			return SMALL + i;
	if (p->terms == MOST_TERMS)
		refuse(c);
	p->numbers[p->terms] = number;
	return SMALL + p->terms++;
}

/* Find the nodes of the state's store in the zone of a path that has moved them. */
static void find_stored_nodes(ctx *c, path *p, term_tree *tree)
{
	zone stored = view_zone(p->store->item);
	tree->count = stored.nodes, tree->nodes[0] = make_difference(0, 0, 0);
	for (u32 i = 1; i < stored.nodes; i++)
		tree->nodes[i] = get_difference(p, SMALL + i - 1), tree->links[i] = get_links(&stored)[i];
	if (!follow_links(&p->zone, tree, 0))
		refuse(c);
}

/* Return how many unknowns in Python come before those for the nodes of a path.
 *
 * The first unknowns must be the nodes of the store. If those have been moved, they need their own.
 */
static inline u32 count_skipped(const path *p)
{
	return p->is_moved ? count_terms(p->store) : 0;
}

/* Return Python's number for the zone of a path. The question ends with the value of each skipped unknown. */
static u32 number_zone(ctx *c, path *p)
{
	u32 skipped = count_skipped(p);
	box *words = pack_zone(c, &p->zone, p->zone.nodes);
	term_tree stored;
	if (skipped)
		find_stored_nodes(c, p, &stored);
	for (u32 i = 1; i <= skipped; i++) {
		u64 node[3];
		node[0] = stored.nodes[i].plus, node[1] = stored.nodes[i].minus, node[2] = (u64)stored.nodes[i].offset;
		for (u32 word = 0; word < 3; word++)
			words = box_push(c, words, &node[word], 1);
	}
	return ask_about(c, ASK_CONDITION, words->item, words->count);
}

/* Return the current path, with its constraints and terms in Python. */
static path *leave_zone(ctx *c)
{
	path *p = get_path(c);
	if (p->condition)
		return p;
	for (u32 i = 0; i < p->terms; i++) {
		difference d = get_difference(p, SMALL + i);
		p->numbers[i] = ask(c, ASK_TERM, d.plus, d.minus, (u64)d.offset, count_skipped(p));
	}
	p->condition = number_zone(c, p);
	return p;
}

/* Let Python execute an operation. An odd answer has the result of its only path. An even one has a table: the
 * number of paths, and then the result and the condition of each. */
static i64 apply_operation(ctx *c, u64 operation, i64 a, i64 b)
{
	path *p = leave_zone(c);
	u32 condition = operation == DO_ADD || operation == DO_SUBTRACT ? 0 : p->condition;
	u32 answer = ask(c, ASK_APPLY, operation, condition, get_number(p, a), get_number(p, b)), result = answer >> 1;
	if (!(answer & 1)) {
		const u64 *table = find_table(c, answer >> 1), *taken = table + 1 + 2 * fork_path(c, table[0]);
		result = (u32)taken[0], p->condition = (u32)taken[1];
	}
	c->broken |= result == NO_RESULT;
	return c->broken ? 0 : name_number(c, p, result);
}
