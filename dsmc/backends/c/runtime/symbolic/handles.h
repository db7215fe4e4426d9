/* Steps and properties for states with handles (`symbolic/paths.h`).
 *
 * A stored state numbers its distinct terms in the order in which it has them, and its store describes their
 * values. So it does not depend on the way to it, nor on the order in which threads have asked questions.
 *
 * Generated code stands before this. It defines `properties` and the functions that go through a state.
 */

static inline int is_wanted(const ctx *c, u32 number)
{
	return c->wanted[number >> 6] >> (number & 63) & 1;
}

static inline void record_hit(ctx *c, u32 number)
{
	c->flags[number >> 6] |= 1ull << (number & 63);
}

/* Return the result of generated code. After a range error, no call of a function is in progress. */
static inline int recover(ctx *c, int result)
{
	for (u32 i = 0; result == UNDEFINED && i < FUNCTIONS; i++)
		c->depth[i] = 0;
	return result;
}

/* ---- the end of a step */

/* Return the store for some live handles and set their new names, or return NULL if it is not a zone. */
static const box *project_in_zone(ctx *c, path *p, const i64 *live, u32 count)
{
	difference terms[MOST_NODES];
	u32 nodes = 1;
	terms[0] = make_difference(0, 0, 0);
	for (u32 i = 0; i < count; i++) {
		difference d = get_difference(p, live[i]);
		i64 *name = &WORKSPACE(c)->renamed[live[i] - SMALL];
		if (is_number(d) && is_small(d.offset)) {
			*name = d.offset;
			continue;
		}
		u32 node = 1;
		for (; node < nodes; node++)
			if (!bound_gap(&p->zone, d, terms[node]) && !bound_gap(&p->zone, terms[node], d))
				break;
		if (node == MOST_NODES)
			return 0;
		if (node == nodes)
			terms[nodes++] = d;
		*name = SMALL + node - 1;
	}
	term_tree tree;
	if (!build_tree(&p->zone, &tree, terms, nodes))
		return 0;
	if (c->settings->precision == FEW_ZONES && !tree.is_exact && !are_tied(&p->zone, tree.lost.plus, tree.lost.minus)) {
		pin_difference(c, p, tree.lost);
		return project_in_zone(c, p, live, count);
	}
	if (c->settings->precision == COARSE && !HAS_DEADLINES)
		build_flat_tree(&tree, terms, nodes);
	int may_link = HAS_DEADLINES || c->settings->precision == FEW_ZONES;
	int is_usable = c->settings->precision == COARSE || (tree.is_exact && (may_link || is_flat(tree.links, nodes)));
	return is_usable && fits_tree(&p->zone, &tree) ? project_tree(c, &p->zone, &tree) : 0;
}

/* The same in Python, whose table has the number of stores, and then each with the new names. */
static const box *project_in_python(ctx *c, const i64 *live, u32 count)
{
	const path *p = leave_zone(c);
	u64 words[1 + MOST_TERMS];
	words[0] = p->condition;
	for (u32 i = 0; i < count; i++)
		words[1 + i] = get_number(p, live[i]);
	const u64 *table = find_table(c, ask_about(c, ASK_PROJECT, words, 1 + count));
	const u64 *taken = table + 1 + (1 + count) * fork_path(c, table[0]);
	for (u32 i = 0; i < count; i++)
		WORKSPACE(c)->renamed[live[i] - SMALL] = (i64)taken[1 + i];
	return BOX(taken[0]);
}

/* Give the result of a step its own store, without the unknowns that it no longer needs. */
static void close_state(ctx *c, u64 *state)
{
	workspace *w = WORKSPACE(c);
	i64 live[MOST_TERMS];
	u64 seen[MOST_TERMS / 64];
	u32 count = 0, is_in_order = 1, is_renamed = 0;
	clear(seen, MOST_TERMS / 64);
	w->slots = 0;
	list_slots(c, state, state);
	for (u32 i = 0; i < w->slots; i++) {
		i64 term = w->slot[i] - SMALL;
		if (term < 0 || seen[term >> 6] >> (term & 63) & 1)
			continue;
		seen[term >> 6] |= 1ull << (term & 63);
		is_in_order &= term == count;
		live[count++] = w->slot[i];
	}
	if (is_in_order && !w->path.forks && count == count_terms(w->path.store))
		return;
	path *p = get_path(c);
	const box *store = p->condition ? 0 : project_in_zone(c, p, live, count);
	state[STORE_AT] = WORD(store ? store : project_in_python(c, live, count));
	for (u32 i = 0; i < count; i++)
		is_renamed |= rename_handle(c, live[i]) != live[i];
	if (is_renamed)
		rename_handles(c, state, state);
}

static inline void keep_successor(ctx *c)
{
	c->out += WORDS;
	if (c->out >= c->end)
		c->full(c);
}

/* Add the state at `c->out` to the successors. As in the other engines, the part of it that is outside the
 * state constraint is only evaluated. */
static void add_successor(ctx *c, const u64 *s)
{
	workspace *w = WORKSPACE(c);
	u64 *next = c->out;
	int is_inside = recover(c, is_within(c, s, next)) == 1;
	arrange_names(c, next);
	close_state(c, next);
	if (is_inside && w->collected)
		w->collected = box_push(c, w->collected, next, WORDS);
	else if (is_inside)
		keep_successor(c);
	else if (!w->is_delaying)
		c->beyond(c, next);
}

/* Return the constraints of the current path as a store. A zone is projected onto the state's unknowns. */
static const box *pack_path(ctx *c)
{
	path *p = get_path(c);
	if (!p->condition && !p->is_moved)
		return pack_zone(c, &p->zone, count_terms(p->store) + 1);
	if (!p->condition) {
		term_tree stored;
		find_stored_nodes(c, p, &stored);
		if (can_project(&p->zone, stored.nodes, stored.count))
			return project_tree(c, &p->zone, &stored);
	}
	box *made = box_new(c, STORE_TERMS, 1);
	made->count = STORE_TERMS;
	clear(made->item, STORE_TERMS);
	made->item[STORE_CONDITION] = p->condition ? p->condition : number_zone(c, p);
	return made;
}

static void add_move(ctx *c, u64 store, u32 prevented)
{
	u64 move[2];
	move[0] = store, move[1] = prevented;
	WORKSPACE(c)->moves = box_push(c, WORKSPACE(c)->moves, move, 2);
}

/* Record that the values of the current path are not in some kinds of rest. */
static void record_move(ctx *c, u32 prevented)
{
	workspace *w = WORKSPACE(c);
	if (!w->path.forks)
		w->resting &= ~prevented;
	if (!(w->resting & prevented))
		return;
	u64 store = WORD(pack_path(c));
	if (!w->path.is_relaxed)
		add_move(c, store, prevented);
	else if (w->relaxed_moves)
		w->relaxed_moves = box_push(c, w->relaxed_moves, &store, 1);
}

/* Record that the current path is blocked, or changes nothing. */
static inline void record_no_move(ctx *c)
{
	if (WORKSPACE(c)->path.is_relaxed)
		WORKSPACE(c)->relaxed_moves = 0;
}

static inline void begin_action(ctx *c)
{
	restart(c);
	WORKSPACE(c)->relaxed_moves = c->settings->precision == COARSE ? box_new(c, 0, 1) : 0;
}

/* A value of a relaxed path may really take another relaxed path. So it surely moves only if they all do. */
static inline void end_action(ctx *c, u32 prevents)
{
	const box *stores = WORKSPACE(c)->relaxed_moves;
	for (u32 i = 0; stores && i < stores->count; i++)
		add_move(c, stores->item[i], prevents);
}

static void record_error(ctx *c)
{
	recover(c, UNDEFINED);
	c->broken = 0;
	record_hit(c, ERROR);
	record_move(c, AT_REST | DEADLOCKED);
}

static int decides(ctx *c, const property *one, const u64 *before, const u64 *state)
{
	return (recover(c, one->evaluate(c, before, state)) == 1) == (one->kind == WITNESS);
}

/* End a path through an action, whose result is at `c->out`. It `prevents` some kinds of rest if it is a move.
 *
 * A test of the step may fork, which must not split its result. So the path is taken again for each test.
 */
static void end_step(ctx *c, const u64 *s, int result, u32 prevents)
{
	if (result == UNDEFINED)
		record_error(c);
	if (!result)
		record_no_move(c);
	if (result != 1)
		return;
	const u64 *next = c->out;
	int may_stay = (WORKSPACE(c)->resting & prevents) && has_same_shape(c, s, next);
	u32 test = choose(c, may_stay || TRANSITIONS ? 2 + TRANSITIONS : 1);
	if (test == 0) {
		c->count++;
		if (!may_stay)
			record_move(c, prevents);
		add_successor(c, s);
	} else if (test == 1) {
		if (may_stay && has_same_values(c, s, next))
			record_no_move(c);
		else if (may_stay)
			record_move(c, prevents);
	} else {
		const property *one = &properties[test - 2];
		if (is_wanted(c, one->number) && decides(c, one, s, next))
			record_hit(c, one->number);
	}
}

static inline u64 *begin_step(ctx *c, const u64 *s)
{
	begin_path(c, s);
	copy(c->out, s, WORDS);
	return c->out;
}

/* ---- properties of states */

/* Return whether some values of the current path take none of the recorded steps that prevent a kind of rest. */
static int may_rest(ctx *c, u32 kind)
{
	const workspace *w = WORKSPACE(c);
	box *stores = box_new(c, 2 + w->moves->count, 1);
	stores->item[stores->count++] = WORD(w->path.store);
	stores->item[stores->count++] = WORD(pack_path(c));
	for (u32 i = 0; i < w->moves->count; i++)
		if (w->moves->item[2 * i + 1] & kind)
			stores->item[stores->count++] = w->moves->item[2 * i];
	if (stores->count > MOST_MOVES)
		refuse(c);
	u32 zones = 0;
	for (u32 i = 0; i < stores->count; i++)
		zones += is_zone(BOX(stores->item[i])->item);
	if (zones == stores->count) {
		zone own = view_zone(BOX(stores->item[1])->item);
		return has_point_outside(c, &own, stores->item + 2, stores->count - 2);
	}
	for (u32 i = 0; i < stores->count; i++)
		stores->item[i] = number_store(c, BOX(stores->item[i])->item, BOX(stores->item[i])->count);
	return (int)ask_about(c, ASK_REST, stores->item, stores->count);
}

/* Evaluate the wanted properties of some kinds along each path through their conditions. */
static void judge_state(ctx *c, const u64 *s, u32 kinds)
{
	for (const property *one = properties; one->kind; one++) {
		if (!(one->kind & kinds) || !is_wanted(c, one->number))
			continue;
		restart(c);
		do {
			begin_path(c, s);
			if (decides(c, one, s, s) && (!(one->kind & (AT_REST | DEADLOCKED)) || may_rest(c, one->kind))) {
				record_hit(c, one->number);
				break;
			}
		} while (again(c));
	}
}

/* A search with few zones may still drop a new state, so it judges only those that it expands. */
static void look(ctx *c, const u64 *s)
{
	if (c->settings->precision != FEW_ZONES)
		judge_state(c, s, INVARIANT | WITNESS);
}

/* ---- what the search calls */

static void take_actions(ctx *c, const u64 *s);
static void take_delay(ctx *c, const u64 *s);

/* Write a state to `c->out`, enlarged by the results of its delay step as far as their union is a zone.
 *
 * Otherwise each step would be taken both at once and after a delay, and every combination would have its own
 * zone. What the delay step decides is ignored here, because it is taken again when the state is expanded.
 */
static void include_delays(ctx *c, const u64 *s)
{
	workspace *w = WORKSPACE(c);
	u64 *flags = c->flags, ignored[FLAG_WORDS], count = c->count, shape[WORDS], other[WORDS];
	c->flags = ignored;
	w->collected = box_new(c, 0, WORDS), w->is_delaying = 1, w->resting = 0;
	take_delay(c, s);
	c->flags = flags, c->count = count;
	const box *united = 0;
	for (u32 i = 0; i < w->collected->count; i++) {
		const u64 *later = w->collected->item + i * WORDS;
		find_shape(c, s, shape);
		find_shape(c, later, other);
		if (has_same_shape(c, shape, other)) {
			const box *own = united ? united : find_region(c, s), *larger = unite(c, own, find_region(c, later), 0);
			united = larger ? larger : united;
		}
	}
	copy(c->out, united ? shape : s, WORDS);
	if (united)
		set_region(c, c->out, united);
}

static void expand(ctx *c, const u64 *s)
{
	workspace *w = WORKSPACE(c);
	w->resting = 0;
	for (const property *one = properties; one->kind; one++)
		if (is_wanted(c, one->number))
			w->resting |= one->kind & (AT_REST | DEADLOCKED);
	w->moves = box_new(c, 0, 2);
	w->collected = HAS_DELAYS ? box_new(c, 0, WORDS) : 0;
	w->is_delaying = 0;
	take_actions(c, s);
	judge_state(c, s, w->resting | (c->settings->precision == FEW_ZONES ? INVARIANT | WITNESS : 0));
	const box *collected = w->collected;
	for (u32 i = 0; collected && i < collected->count; i++) {
		include_delays(c, collected->item + i * WORDS);
		keep_successor(c);
	}
}

static void initial(ctx *c)
{
	u64 s[WORDS];
	box *empty = allocate_zone(c, 1);
	workspace *w = WORKSPACE(c);
	empty->item[1] = w->resting = w->is_delaying = 0;
	w->collected = 0;
	write_defaults(s);
	s[STORE_AT] = WORD(empty);
	restart(c);
	do {
		int result = initialise(c, s, begin_step(c, s));
		if (result == UNDEFINED)
			record_error(c);
		if (result == 1)
			add_successor(c, s);
	} while (again(c));
}

static const subsumption regions = {sizeof(workspace), find_shape, find_region, covers, join, find_outline, set_region, are_similar};
