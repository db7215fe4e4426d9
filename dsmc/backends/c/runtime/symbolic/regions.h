/* Compares and unites the values of states with handles (`symbolic/paths.h`), for subsumption (`symbolic/subsumption.c`).
 *
 * A state's *shape* is what remains when its handles are erased, and its *region* has their values.
 * Generated code stands before this. It defines the functions that go through a state.
 */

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

/* Return a number below 2^32 that grows with the size of a zone. */
static u64 measure_zone(zone z)
{
	u64 size = 0;
	for (u32 i = 0; i < z.nodes; i++)
		for (u32 j = 0; j < i; j++)
			size += measure_spread(&z, i, j) < 1 << 22 ? measure_spread(&z, i, j) : 1 << 22;
	return size;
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
	if (c->settings->precision == COARSE && is_zone(store->item)) /* a large zone may spare the work on smaller ones */
		rank = ~measure_zone(view_zone(store->item)) << 32 | rank >> 32;
	made->item[REGION_RANK] = rank;
	return made;
}

/* Return the difference that a handle names in a stored zone. */
static inline difference read_handle(const zone *z, i64 handle)
{
	return handle < SMALL ? make_difference(0, 0, handle) : read_term(get_links(z), (u32)(handle - SMALL) + 1);
}

/* Return whether a stored zone contains the values of some handles of another. */
static int zone_covers(ctx *c, zone outer, zone inner, const i64 *handles)
{
	term_tree tree;
	difference *nodes = tree.nodes;
	tree.count = outer.nodes, nodes[0] = make_difference(0, 0, 0);
	for (u32 i = 1; i < outer.nodes; i++) {
		difference wanted = read_term(get_links(&outer), i), given = read_handle(&inner, handles[i - 1]);
		if (find_lowest(&inner, given) < find_lowest(&outer, wanted))
			return 0;
		nodes[i] = simplify(&inner, given), tree.links[i] = get_links(&outer)[i];
	}
	if (!follow_links(&inner, &tree, WORKSPACE(c)->spare))
		return 0;
	for (u32 i = 1; i < outer.nodes; i++)
		for (u32 j = 0; j < i; j++)
			if (bound_gap(&inner, nodes[i], nodes[j]) > BOUND(&outer, i, j)
			    || bound_gap(&inner, nodes[j], nodes[i]) > BOUND(&outer, j, i))
				return 0;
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
	if (is_zone(outer_store) && is_zone(inner_store))
		return zone_covers(c, view_zone(outer_store), view_zone(inner_store), matched);
	words[0] = number_store(c, outer_store, outer->count - head);
	words[1] = number_store(c, inner_store, inner->count - head);
	return (int)ask_about(c, ASK_COVERS, words, 2 + terms);
}

static inline int are_zones(const box *first, const box *second)
{
	return is_zone(get_store(first)) && is_zone(get_store(second));
}

/* Return whether some integer lies between the values that two zones give one slot. */
static int are_apart(const box *first, const box *second)
{
	zone left = view_zone(get_store(first)), right = view_zone(get_store(second));
	for (u32 i = REGION_SLOTS; i < REGION_SLOTS + first->item[REGION_COUNT]; i++) {
		difference a = read_handle(&left, (i64)first->item[i]), b = read_handle(&right, (i64)second->item[i]);
		if (find_highest(&left, a) + 1 < find_lowest(&right, b) || find_highest(&right, b) + 1 < find_lowest(&left, a))
			return 1;
	}
	return 0;
}

/* Return whether a hunt may take one region for the other. They must agree in their small numbers, such as
 * counters, and in which timers have expired. Zones must also meet, so that a clock can still advance. */
static int are_similar(const box *first, const box *second)
{
	for (u32 i = REGION_SLOTS; i < REGION_SLOTS + first->item[REGION_COUNT]; i++) {
		i64 a = (i64)first->item[i], b = (i64)second->item[i];
		if (a != b && (!a || !b || (a < SMALL && b < SMALL)))
			return 0;
	}
	return !are_zones(first, second) || !are_apart(first, second);
}

/* The distinct pairs of handles that two regions have in one slot. Each is a term of their union. */
typedef struct pairing {
	u32 count;
	zone zones[2];
	i64 handles[2][MOST_NODES];
} pairing;

/* Return one side of a pairing as a store with the links of the `leading` side, or NULL if it is no such zone. */
static box *project_side(ctx *c, const pairing *pairs, u32 side, u32 leading)
{
	term_tree tree;
	zone own = pairs->zones[side];
	const i64 *led = pairs->handles[leading];
	tree.count = pairs->count;
	for (u32 i = 0; i < tree.count; i++) {
		u64 link = led[i] < SMALL ? 0 : get_links(&pairs->zones[leading])[led[i] - SMALL + 1];
		u32 parent = 0;
		while (PARENT(link) && led[parent] != SMALL + PARENT(link) - 1)
			parent++;
		tree.links[i] = MAKE_LINK(parent, IS_REVERSED(link));
		tree.nodes[i] = simplify(&own, read_handle(&own, pairs->handles[side][i]));
	}
	int is_exact = follow_links(&own, &tree, WORKSPACE(c)->spare) && can_project(&own, tree.nodes, tree.count);
	return is_exact ? project_tree(c, &own, &tree) : 0;
}

/* Return the smallest zone around two regions, or NULL if none is found. Unless it `may_add` values, it has
 * exactly theirs. */
static const box *unite(ctx *c, const box *first, const box *second, int may_add)
{
	if (!are_zones(first, second) || are_apart(first, second))
		return 0;
	pairing pairs;
	u32 slots = (u32)first->item[REGION_COUNT];
	i64 *left = pairs.handles[0], *right = pairs.handles[1], *united = WORKSPACE(c)->slot;
	pairs.zones[0] = view_zone(get_store(first)), pairs.zones[1] = view_zone(get_store(second));
	pairs.count = 1, left[0] = right[0] = 0;
	for (u32 i = 0; i < slots; i++) {
		i64 a = (i64)first->item[REGION_SLOTS + i], b = (i64)second->item[REGION_SLOTS + i];
		united[i] = a;
		if (a == b && a < SMALL)
			continue;
		u32 node = 1;
		while (node < pairs.count && (left[node] != a || right[node] != b))
			node++;
		if (node == MOST_NODES)
			return 0;
		pairs.count += node == pairs.count;
		left[node] = a, right[node] = b, united[i] = SMALL + node - 1;
	}
	for (u32 leading = 2; leading--;) {
		box *other = project_side(c, &pairs, !leading, leading), *own;
		if (!other || !(own = project_side(c, &pairs, leading, leading)))
			continue;
		zone hull = view_zone(own->item), added = view_zone(other->item);
		if (!are_adjacent(&hull, &added) || (!may_add && has_gap(&hull, &added)))
			return 0;
		for (u32 i = 0; i < hull.nodes; i++)
			for (u32 j = 0; j < hull.nodes; j++)
				BOUND(&hull, i, j) = bound_hull(&hull, &added, i, j);
		return make_region(c, united, slots, own);
	}
	return 0;
}

/* Unite two stored regions of a shape. A coarse search takes their hull if they have the same handles, and so
 * the same equal values. It never unites two small numbers, because a hull of counters would lose too much. */
static const box *join(ctx *c, const box *first, const box *second)
{
	int may_add = c->settings->precision == COARSE && are_zones(first, second);
	for (u32 i = REGION_SLOTS, end = may_add ? i + (u32)first->item[REGION_COUNT] : 0; i < end; i++) {
		i64 a = (i64)first->item[i], b = (i64)second->item[i];
		if (a != b && a < SMALL && b < SMALL)
			return 0;
		may_add &= a == b;
	}
	return unite(c, first, second, may_add);
}

/* Give a shape the values of a region that is a zone. */
static void set_region(ctx *c, u64 *shape, const box *region)
{
	workspace *w = WORKSPACE(c);
	box *store = allocate_zone(c, (u32)get_store(region)[0]);
	copy(store->item, get_store(region), store->count);
	copy((u64 *)w->slot, region->item + REGION_SLOTS, (u32)region->item[REGION_COUNT]);
	w->slots = 0;
	fill_slots(c, shape, shape);
	shape[STORE_AT] = WORD(store);
}
