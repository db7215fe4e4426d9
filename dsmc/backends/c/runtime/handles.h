/* Steps, properties and subsumption for states with handles (`terms.h`).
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

/* Exchange symmetric names by their signatures in the shape. Ties that remain only cost states. */
static void arrange_names(ctx *c, u64 *state)
{
#ifdef IS_SYMMETRIC
	u64 shape[WORDS], seen[NAMES + 1], colour[NAMES + 1];
	u32 tied[KINDS], moved = 0;
	u16 order[NAMES], to[NAMES];
	copy(shape, state, WORDS);
	erase_handles(c, shape, shape);
	clear(seen, NAMES + 1);
	add_unary_facts(shape, seen);
	u32 ties = sort_names(seen, order, to, tied);
	for (u32 before = ~0u; ties && ties < before && !COMPLETE; ties = sort_names(seen, order, to, tied)) {
		before = ties;
		copy(colour, seen, NAMES + 1);
		refine(shape, colour, seen);
	}
	for (u32 i = 0; i < NAMES; i++)
		moved |= to[i] ^ ordinal_of[i];
	if (moved) {
		rename_all(c, state, shape, to);
		copy(state, shape, WORDS);
	}
#endif
}

/* Return the store for some live handles and set their new names, or return NULL if it is not a zone. */
static const box *project_in_zone(ctx *c, const path *p, const i64 *live, u32 count)
{
	difference terms[MOST_NODES], gap;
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
			if (add_differences(d, negate(terms[node]), &gap) && !find_highest(&p->zone, gap)
			    && !find_lowest(&p->zone, gap))
				break;
		if (node == MOST_NODES)
			return 0;
		if (node == nodes)
			terms[nodes++] = d;
		*name = SMALL + node - 1;
	}
	return can_project(&p->zone, terms, nodes) ? project_zone(c, &p->zone, terms, nodes) : 0;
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
	const path *p = get_path(c);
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
	const path *p = get_path(c);
	if (!p->condition)
		return pack_zone(c, &p->zone, count_terms(p->store) + 1);
	box *made = box_new(c, STORE_TERMS, 1);
	made->count = STORE_TERMS;
	clear(made->item, STORE_TERMS);
	made->item[STORE_CONDITION] = p->condition;
	return made;
}

/* Record that the values of the current path are not in some kinds of rest. */
static void record_move(ctx *c, u32 prevented)
{
	workspace *w = WORKSPACE(c);
	if (!w->path.forks)
		w->resting &= ~prevented;
	if (w->resting & prevented) {
		u64 move[2];
		move[0] = WORD(pack_path(c)), move[1] = prevented;
		w->moves = box_push(c, w->moves, move, 2);
	}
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
		if (may_stay && !has_same_values(c, s, next))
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

static u32 number_store(ctx *c, const u64 *store, u32 words)
{
	return ask_about(c, ASK_STORE, store, words);
}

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

static void look(ctx *c, const u64 *s)
{
	judge_state(c, s, INVARIANT | WITNESS);
}

/* ---- subsumption */

static void find_shape(ctx *c, const u64 *s, u64 *shape)
{
	copy(shape, s, WORDS);
	erase_handles(c, s, shape);
}

static void find_outline(ctx *c, const u64 *s, u64 *outline)
{
	find_shape(c, s, outline);
	erase_hidden(c, s, outline);
	arrange_names(c, outline);
}

/* The words of a region. The slots are followed by the store. */
enum { REGION_RANK, REGION_COUNT, REGION_SLOTS };

static box *make_region(ctx *c, const i64 *slot, u32 slots, const box *store)
{
	box *made = box_new(c, REGION_SLOTS + slots + store->count, 1);
	made->count = made->room;
	made->item[REGION_COUNT] = slots;
	copy(made->item + REGION_SLOTS, (const u64 *)slot, slots);
	copy(made->item + REGION_SLOTS + slots, store->item, store->count);
	return made;
}

static inline const u64 *get_store(const box *region)
{
	return region->item + REGION_SLOTS + region->item[REGION_COUNT];
}

static const box *find_region(ctx *c, const u64 *s)
{
	workspace *w = WORKSPACE(c);
	const box *store = BOX(s[STORE_AT]);
	w->slots = 0;
	list_slots(c, s, (u64 *)s);
	box *made = make_region(c, w->slot, w->slots, store);
	/* The numbers that Python has given depend on the threads. */
	u32 repeatable = is_zone(store->item) ? made->count : REGION_SLOTS + w->slots + STORE_RANK + 1;
	u64 rank = 0;
	for (u32 i = REGION_SLOTS; i < repeatable; i++) {
		rank = (rank ^ made->item[i]) * 0x9E3779B97F4A7C15ull;
		rank ^= rank >> 29;
	}
	made->item[REGION_RANK] = rank;
	return made;
}

/* Return the difference that a handle names in a stored zone. */
static inline difference read_handle(i64 handle)
{
	return handle < SMALL ? make_difference(0, 0, handle) : make_difference((u32)(handle - SMALL) + 1, 0, 0);
}

/* Return whether a zone contains the values of some handles of another. */
static int zone_covers(const zone *outer, const zone *inner, const i64 *handles)
{
	difference terms[MOST_NODES];
	terms[0] = read_handle(0);
	for (u32 i = 1; i < outer->nodes; i++) {
		terms[i] = read_handle(handles[i - 1]);
		for (u32 j = 0; j < i; j++)
			if (bound_gap(inner, terms[i], terms[j]) > BOUND(outer, i, j)
			    || bound_gap(inner, terms[j], terms[i]) > BOUND(outer, j, i))
				return 0;
	}
	return 1;
}

/* Return true only if each value of the `inner` region is in the `outer` one. Both have the same shape. */
static int covers(ctx *c, const box *outer, const box *inner)
{
	u32 head = REGION_SLOTS + (u32)outer->item[REGION_COUNT];
	const u64 *outer_store = get_store(outer), *inner_store = get_store(inner);
	u32 terms = is_zone(outer_store) ? (u32)outer_store[0] - 1 : outer->count - head - STORE_TERMS;
	u64 words[2 + MOST_TERMS];
	i64 *matched = (i64 *)words + 2; /* for each outer term, the inner handle in its slots */
	for (u32 i = 0; i < terms; i++)
		matched[i] = LOW - 1;
	for (u32 i = REGION_SLOTS; i < head; i++) {
		i64 wanted = (i64)outer->item[i], given = (i64)inner->item[i];
		if (wanted >= SMALL && matched[wanted - SMALL] < LOW)
			matched[wanted - SMALL] = given;
		if (given != (wanted < SMALL ? wanted : matched[wanted - SMALL]))
			return 0;
	}
	if (is_zone(outer_store) && is_zone(inner_store)) {
		zone outer_zone = view_zone(outer_store), inner_zone = view_zone(inner_store);
		return zone_covers(&outer_zone, &inner_zone, matched);
	}
	words[0] = number_store(c, outer_store, outer->count - head);
	words[1] = number_store(c, inner_store, inner->count - head);
	return (int)ask_about(c, ASK_COVERS, words, 2 + terms);
}

/* Return the region that has exactly the values of two others, or NULL unless they are zones with such a union. */
static const box *unite(ctx *c, const box *first, const box *second)
{
	if (!is_zone(get_store(first)) || !is_zone(get_store(second)))
		return 0;
	u32 slots = (u32)first->item[REGION_COUNT], nodes = 1;
	i64 left[MOST_NODES], right[MOST_NODES], *united = WORKSPACE(c)->slot;
	for (u32 i = 0; i < slots; i++) { /* each distinct pair of handles gets a node */
		i64 a = (i64)first->item[REGION_SLOTS + i], b = (i64)second->item[REGION_SLOTS + i];
		united[i] = a;
		if (a == b && a < SMALL)
			continue;
		u32 node = 1;
		while (node < nodes && (left[node] != a || right[node] != b))
			node++;
		if (node == MOST_NODES)
			return 0;
		nodes += node == nodes;
		left[node] = a, right[node] = b, united[i] = SMALL + node - 1;
	}
	box *stores[2];
	zone zones[2];
	for (u32 side = 0; side < 2; side++) {
		difference terms[MOST_NODES];
		zone own = view_zone(get_store(side ? second : first));
		for (u32 node = 0; node < nodes; node++)
			terms[node] = read_handle(!node ? 0 : side ? right[node] : left[node]);
		zones[side] = view_zone((stores[side] = project_zone(c, &own, terms, nodes))->item);
	}
	if (has_gap(&zones[0], &zones[1]))
		return 0;
	for (u32 i = 0; i < nodes; i++)
		for (u32 j = 0; j < nodes; j++)
			BOUND(&zones[0], i, j) = bound_hull(&zones[0], &zones[1], i, j);
	return make_region(c, united, slots, stores[0]);
}

/* Give a shape the values of a region that is a zone. */
static void set_region(ctx *c, u64 *shape, const box *region)
{
	workspace *w = WORKSPACE(c);
	zone values = view_zone(get_store(region));
	copy((u64 *)w->slot, region->item + REGION_SLOTS, (u32)region->item[REGION_COUNT]);
	w->slots = 0;
	fill_slots(c, shape, shape);
	shape[STORE_AT] = WORD(pack_zone(c, &values, values.nodes));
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
			const box *own = united ? united : find_region(c, s), *larger = unite(c, own, find_region(c, later));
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
	judge_state(c, s, w->resting);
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

static const subsumption regions = {sizeof(workspace), find_shape, find_region, covers, unite, find_outline};
