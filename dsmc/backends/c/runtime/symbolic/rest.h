/* Finds out whether some values of a symbolic state are quiescent or deadlocked.
 *
 * These are the two *kinds of rest*, with the bits AT_REST and DEADLOCKED. A *move* is a path through an action
 * that changes the state. Depending on the action, it prevents one or both kinds for the values that take it.
 *
 * Example: a state has `0 <= x <= 9`, and its only move needs `x > 3`. Then `0 <= x <= 3` is at rest.
 *
 * The moves are recorded while a state is expanded, and `may_rest` subtracts them. A move that was recorded with
 * too many values would hide a violation. So the relaxed paths of a coarse search count only under the condition
 * of `end_action`. A search with few zones misses moves, and looks for no rest in a state where it did.
 *
 * A *store* has constraints on the state's unknowns: a *zone*, whose *nodes* they are, or the id of a condition
 * in Python (`paths.h`). A *coarse* search over-approximates some sums. A path with such a sum is *relaxed*,
 * and may have values that do not really take it. `possible_rest` has the kinds of rest that are not yet ruled
 * out, and `relaxed_moves` collects the relaxed moves of the current action, or is NULL if they do not count.
 */

#define ANY_REST (AT_REST | DEADLOCKED)

/* The words of an element of `workspace.moves`: its constraints, and the kinds of rest that it prevents. */
enum { MOVE_STORE, MOVE_PREVENTS, MOVE_WORDS };
/* Each move is a level of recursion in `has_point_outside`, and the stack is limited. */
enum { MOST_MOVES = 4096 };

/* Return a store that says which values of the state take the current path. Only its constraints matter. */
static const box *pack_path(ctx *c)
{
	/* If possible, project the zone onto the nodes of the state's store. */
	path *p = get_path(c);
	if (IS_IN_ZONE(p)) {
		if (!p->is_moved) /* they are its first nodes: node 0, and one for each term */
			return pack_zone(c, &p->zone, count_terms(p->store) + 1);
		/* A sum has shifted them, so they must first be expressed by the present nodes. */
		term_tree original;
		find_stored_nodes(c, p, &original);
		if (can_project(&p->zone, &original))
			return project_tree(c, &p->zone, &original);
	}

	/* Otherwise make a store with a condition in Python, and no terms. */
	box *store = box_new(c, STORE_TERMS, 1);
	store->count = STORE_TERMS;
	clear(store->item, STORE_TERMS);
	store->item[STORE_CONDITION] = IS_IN_ZONE(p) ? find_condition_id(c, p) : p->condition;
	return store;
}

/* Record that the values in a store have a move that `prevents` some kinds of rest. */
static void add_move(ctx *c, u64 store, u32 prevents)
{
	workspace *w = WORKSPACE(c);
	u64 move[MOVE_WORDS];
	move[MOVE_STORE] = store;
	move[MOVE_PREVENTS] = prevents;
	w->moves = box_push(c, w->moves, move, MOVE_WORDS);
}

/* Record that the current path changes the state, which `prevents` some kinds of rest for its values. */
static void record_move(ctx *c, u32 prevents)
{
	workspace *w = WORKSPACE(c);
	if (!w->path.forks)
		w->possible_rest &= ~prevents; /* all values of the state take this path */
	if (!(w->possible_rest & prevents))
		return; /* nothing is left for this move to rule out */

	u64 store = WORD(pack_path(c));
	if (!w->path.is_relaxed)
		add_move(c, store, prevents);
	else if (w->relaxed_moves) /* `end_action` decides whether it counts */
		w->relaxed_moves = box_push(c, w->relaxed_moves, &store, 1);
}

/* Record that the current path is blocked, or changes nothing. If it is relaxed, the values of the action's other
 * relaxed paths may really take this one, so none of those counts as a move. */
static inline void record_no_move(ctx *c)
{
	if (WORKSPACE(c)->path.is_relaxed)
		WORKSPACE(c)->relaxed_moves = 0;
}

/* Prepare to enumerate the paths through an action. Only a coarse search has relaxed ones. */
static inline void begin_action(ctx *c)
{
	restart(c);
	begin_edges(c);
	WORKSPACE(c)->relaxed_moves = c->settings->precision == COARSE ? box_new(c, 0, 1) : 0;
}

/* After the last path through an action, record its relaxed paths as moves if all of them change the state.
 * A value of one relaxed path may really take another, so only then is it sure to move. */
static inline void end_action(ctx *c, u32 prevents)
{
	end_edges(c);
	const box *stores = WORKSPACE(c)->relaxed_moves;
	if (!stores)
		return;
	for (u32 i = 0; i < stores->count; i++)
		add_move(c, stores->item[i], prevents);
}

/* Return whether some values of the current path take none of the recorded moves that prevent a kind of rest. */
static int may_rest(ctx *c, u32 kind)
{
	/* List the stores of the state, of the path, and of each such move. */
	enum { OF_STATE, OF_PATH, OF_MOVES };
	const workspace *w = WORKSPACE(c);
	u64 *stores = box_new(c, OF_MOVES + w->moves->count, 1)->item;
	stores[OF_STATE] = WORD(w->path.store);
	stores[OF_PATH] = WORD(pack_path(c));
	u32 count = OF_MOVES;
	for (u32 i = 0; i < w->moves->count; i++) {
		const u64 *move = w->moves->item + i * MOVE_WORDS;
		if (move[MOVE_PREVENTS] & kind)
			stores[count++] = move[MOVE_STORE];
	}
	if (count > MOST_MOVES)
		refuse(c);

	int are_all_zones = 1;
	for (u32 i = 0; i < count; i++)
		are_all_zones &= is_zone(BOX(stores[i])->item);
	if (are_all_zones) {
		zone path_zone = view_zone(BOX(stores[OF_PATH])->item);
		return has_point_outside(c, &path_zone, stores + OF_MOVES, count - OF_MOVES);
	}

	/* Replace each store by its id, and ask Python. */
	for (u32 i = 0; i < count; i++) {
		const box *store = BOX(stores[i]);
		stores[i] = find_store_id(c, store->item, store->count);
	}
	return (int)ask_about(c, ASK_REST, stores, count);
}
