/* Compares the values of symbolic states (`paths.h`), for subsumption (`subsumption.c`).
 *
 * A *slot* is the place of a wide integer in a state. It holds a *handle*: a small number (a *literal*), or the
 * name of a *term* over unknowns. The state's *store* has those terms and their constraints, as ids of Python
 * or as a *zone* (`zones.h`). There, term `i` is the distance between node `i + 1` and the node that its *link*
 * names.
 *
 * A state's *shape* is what remains when its handles and its store are erased. Its *region* is the erased part:
 * the handle in each slot, and the store. States of one shape have the same slots, so one includes another if
 * its region has every combination of values that the other has.
 *
 * `covers` may miss an inclusion, which only costs states. It must never report a false one.
 *
 * Generated code before this file defines the functions that visit the slots of a state, such as `list_slots`
 * and `erase_handles`. Like a step, each takes the state before, and a copy that it may change.
 *
 * A *coarse* search over-approximates the values of states, and one with *few zones* under-approximates them.
 */

/* ---- Shapes */

/* Reduce a state by symmetry, in place. Its *names*, the values of symmetric types, are sorted by *signatures*,
 * which hash their roles in its shape (`model/canonical.h`). Any renaming is sound, so ties only cost states. */
static void arrange_names(ctx *c, u64 *state)
{
#ifdef IS_SYMMETRIC
	u64 shape[WORDS];
	copy(shape, state, WORDS);
	erase_handles(c, shape, shape);

	u64 signatures[NAMES + 1];
	u32 pairs_by_type[KINDS];
	u16 order[NAMES];
	u16 renaming[NAMES];
	clear(signatures, NAMES + 1);
	add_unary_facts(shape, signatures);
	u32 tied_pairs = sort_names(signatures, order, renaming, pairs_by_type);

	/* Refine the signatures as long as that breaks ties. With COMPLETE, the order of tied names is irrelevant. */
	u32 pairs_before = ~0u;
	while (!COMPLETE && tied_pairs > 0 && tied_pairs < pairs_before) {
		u64 previous[NAMES + 1];
		copy(previous, signatures, NAMES + 1);
		refine(shape, previous, signatures);
		pairs_before = tied_pairs;
		tied_pairs = sort_names(signatures, order, renaming, pairs_by_type);
	}

	u32 is_renamed = 0;
	for (u32 name = 0; name < NAMES; name++)
		is_renamed |= renaming[name] != ordinal_of[name];
	if (is_renamed) {
		u64 renamed[WORDS];
		rename_all(c, state, renamed, renaming);
		copy(state, renamed, WORDS);
	}
#endif
}

/* Write the shape of a state: a copy without its handles and its store. */
static void find_shape(ctx *c, const u64 *state, u64 *shape)
{
	copy(shape, state, WORDS);
	erase_handles(c, state, shape);
}

/* Write the *outline* of a state: its shape without the hidden variables, which have other values in a concrete
 * run. The audit, which tests that the search has covered random concrete runs, looks their states up by this. */
static void find_outline(ctx *c, const u64 *state, u64 *outline)
{
	find_shape(c, state, outline);
	erase_hidden(c, state, outline);
	arrange_names(c, outline);
}

/* ---- Regions */

/* The words of a region. The handles of the slots are followed by the words of the store. */
enum { REGION_RANK, REGION_SLOT_COUNT, REGION_SLOTS };
#define SLOT_COUNT(region) ((u32)(region)->item[REGION_SLOT_COUNT])
#define SLOTS(region) ((const i64 *)(region)->item + REGION_SLOTS)
#define STORE_WORDS(region) ((region)->count - REGION_SLOTS - SLOT_COUNT(region))

/* Return a region with copies of some handles and their store. Its words are a sort key (the *rank*, which is
 * not set here), the number of handles, the handles and the store. */
static box *make_region(ctx *c, const i64 *slots, u32 slot_count, const box *store)
{
	box *region = box_new(c, REGION_SLOTS + slot_count + store->count, 1);
	region->count = region->room;
	region->item[REGION_SLOT_COUNT] = slot_count;
	copy(region->item + REGION_SLOTS, (const u64 *)slots, slot_count);
	copy(region->item + REGION_SLOTS + slot_count, store->item, store->count);
	return region;
}

/* Return the words of a region's store, which follow its slots. */
static inline const u64 *get_store(const box *region)
{
	return region->item + REGION_SLOTS + SLOT_COUNT(region);
}

/* Return a number below 2^32 that grows with the size of a zone. For each pair of nodes, it adds their
 * *spread*: by how much their distance can vary. */
static u64 measure_zone(zone z)
{
	enum { MOST_SPREAD = 1 << 22 }; /* there are fewer than 2^10 pairs */
	u64 size = 0;
	for (u32 i = 0; i < z.nodes; i++)
		for (u32 j = 0; j < i; j++) {
			i64 spread = measure_spread(&z, i, j);
			size += spread < MOST_SPREAD ? spread : MOST_SPREAD;
		}
	return size;
}

/* Return the sort key of a region. It is a hash of the contents, and is the same in every run. */
static u64 rank_region(const ctx *c, const box *region)
{
	/* Python's ids depend on the threads, so a store with ids is hashed only up to STORE_RANK,
	 * where Python has put a hash of what they mean. */
	const u64 *store = get_store(region);
	const u64 *end = is_zone(store) ? store + STORE_WORDS(region) : store + STORE_RANK + 1;
	u64 hash = 0;
	for (const u64 *word = region->item + REGION_SLOTS; word < end; word++) {
		hash = (hash ^ *word) * 0x9E3779B97F4A7C15ull;
		hash ^= hash >> 29;
	}

	/* A coarse search puts large zones first, since they may spare the work on smaller ones.
	 * So the high half of its key is the inverted size. */
	if (c->settings->precision == COARSE && is_zone(store))
		return (~measure_zone(view_zone(store)) << 32) | (hash >> 32);
	return hash;
}

/* Return the region of a state, with its sort key. */
static const box *find_region(ctx *c, const u64 *state)
{
	workspace *w = WORKSPACE(c);
	w->slot_count = 0;
	list_slots(c, state, (u64 *)state); /* fills `w->slots` */
	box *region = make_region(c, w->slots, w->slot_count, BOX(state[STORE_AT]));
	region->item[REGION_RANK] = rank_region(c, region);
	return region;
}

/* Turn a shape into a state, by filling in the handles and the store of a region. */
static void set_region(ctx *c, u64 *shape, const box *region)
{
	workspace *w = WORKSPACE(c);
	copy((u64 *)w->slots, (const u64 *)SLOTS(region), SLOT_COUNT(region));
	w->slot_count = 0;
	fill_slots(c, shape, shape); /* reads `w->slots` */

	u32 store_begin = REGION_SLOTS + SLOT_COUNT(region);
	shape[STORE_AT] = WORD(box_slice(c, region, store_begin, region->count, 1));
}

/* ---- Inclusion */

/* Return the difference that a handle stands for in a stored zone. */
static inline difference read_handle(const zone *z, i64 handle)
{
	return IS_LITERAL(handle) ? MAKE_CONSTANT(handle) : read_term(get_links(z), (u32)NODE_OF(handle));
}

/* Return true only if the terms of the stored zone `outer` can take all values of some handles of `inner`.
 * `inner_handles` has one for each outer term. */
static int zone_covers(ctx *c, zone outer, zone inner, const i64 *inner_handles)
{
	/* Express the outer nodes in the inner zone, so that the bounds can be compared. An outer node is the
	 * signed sum of the terms along its links to node 0, and `follow_links` adds the inner terms in that way. */
	const u64 *outer_links = get_links(&outer);
	term_tree tree;
	difference *nodes = tree.nodes;
	tree.count = outer.nodes;
	nodes[0] = MAKE_CONSTANT(0);
	for (u32 i = 1; i < outer.nodes; i++) {
		difference outer_term = read_term(outer_links, i);
		difference inner_term = read_handle(&inner, inner_handles[i - 1]);
		if (find_lowest(&inner, inner_term) < find_lowest(&outer, outer_term))
			return 0; /* a cheap early exit */
		nodes[i] = simplify(&inner, inner_term);
		tree.links[i] = outer_links[i];
	}
	if (!follow_links(&inner, &tree, WORKSPACE(c)->scratch_matrix))
		return 0;

	/* Each outer bound must hold throughout the inner zone. */
	for (u32 i = 1; i < outer.nodes; i++)
		for (u32 j = 0; j < i; j++) {
			if (bound_gap(&inner, nodes[i], nodes[j]) > BOUND(&outer, i, j))
				return 0;
			if (bound_gap(&inner, nodes[j], nodes[i]) > BOUND(&outer, j, i))
				return 0;
		}
	return 1;
}

/* Return true only if each value of the `inner` region is in the `outer` one. Both have the same shape.
 *
 * The outer slots are a pattern that the inner ones must match. For example, `(a, a, 5)` matches `(3, 3, 5)`, but
 * not `(3, 4, 5)`. The stores then decide whether the outer terms can take the values of their matches.
 */
static int covers(ctx *c, const box *outer, const box *inner)
{
	enum { UNMATCHED = LOW - 1 };          /* no handle */
	enum { OUTER_ID, INNER_ID, MATCHES }; /* the words of the question to Python */
	u64 question[MATCHES + MOST_TERMS];
	i64 *matches = (i64 *)question + MATCHES; /* for each outer term, the inner handle in its slots */

	const u64 *outer_store = get_store(outer);
	const u64 *inner_store = get_store(inner);
	u32 term_count = is_zone(outer_store) ? (u32)outer_store[ZONE_NODES] - 1 : STORE_WORDS(outer) - STORE_TERMS;
	for (u32 i = 0; i < term_count; i++)
		matches[i] = UNMATCHED;

	/* A number matches only itself. A term matches any handle, but the same one in all its slots. */
	u32 slot_count = SLOT_COUNT(outer);
	for (u32 i = 0; i < slot_count; i++) {
		i64 pattern = SLOTS(outer)[i];
		i64 handle = SLOTS(inner)[i];
		if (IS_LITERAL(pattern)) {
			if (handle != pattern)
				return 0;
		} else if (matches[TERM_INDEX(pattern)] == UNMATCHED) {
			matches[TERM_INDEX(pattern)] = handle;
		} else if (matches[TERM_INDEX(pattern)] != handle) {
			return 0;
		}
	}

	if (is_zone(outer_store) && is_zone(inner_store))
		return zone_covers(c, view_zone(outer_store), view_zone(inner_store), matches);
	question[OUTER_ID] = find_store_id(c, outer_store, STORE_WORDS(outer));
	question[INNER_ID] = find_store_id(c, inner_store, STORE_WORDS(inner));
	return (int)ask_about(c, ASK_COVERS, question, MATCHES + term_count);
}

/* ---- Similarity */

/* Return whether the stores of both regions are zones. */
static inline int are_zones(const box *first, const box *second)
{
	return is_zone(get_store(first)) && is_zone(get_store(second));
}

/* Return whether the ranges of some slot in two regions neither overlap nor touch. Both must be zones. */
static int are_apart(const box *first, const box *second)
{
	zone first_zone = view_zone(get_store(first));
	zone second_zone = view_zone(get_store(second));
	for (u32 i = 0; i < SLOT_COUNT(first); i++) {
		difference a = read_handle(&first_zone, SLOTS(first)[i]);
		difference b = read_handle(&second_zone, SLOTS(second)[i]);
		if (find_highest(&first_zone, a) + 1 < find_lowest(&second_zone, b))
			return 1;
		if (find_highest(&second_zone, b) + 1 < find_lowest(&first_zone, a))
			return 1;
	}
	return 0;
}

/* Return whether a search with few zones may drop one region because it has the other.
 * That search proves nothing, so this is only a heuristic. */
static int are_similar(const box *first, const box *second)
{
	for (u32 i = 0; i < SLOT_COUNT(first); i++) {
		i64 a = SLOTS(first)[i];
		i64 b = SLOTS(second)[i];
		if (a == b)
			continue;
		if (a == 0 || b == 0)
			return 0; /* likely a timer that has expired in only one of them */
		if (IS_LITERAL(a) && IS_LITERAL(b))
			return 0; /* likely different values of a counter */
	}
	/* Zones must also meet, so that a clock can still advance. */
	return !are_zones(first, second) || !are_apart(first, second);
}
