/* Gives the result of a step its own store, by projecting the path's constraints onto the terms that it holds.
 *
 * Those are the *live* terms. The new store numbers them in the order in which the state has them, and has no
 * others. So a state depends neither on the steps that led to it, nor on the order of the questions to Python.
 *
 * An exact search uses a zone only if the projection is exact (`term_trees.h`), and otherwise asks Python.
 * A coarse search accepts a zone with more values. A search with few zones drops values until it is exact.
 *
 * A *path* is one way through a step (`paths.h`), and a *store* has a state's terms and the constraints on
 * their unknowns. Each *slot* of a state holds a *handle*: a small number (a *literal*), or the name of a term.
 * For each live term of the path, `new_handles` gets its handle in the new store. A store that is a *zone* has
 * a *node* for each term, and a `term_tree` says from which other node each is measured. In a *flat* one, that
 * is node 0.
 */

/* Collect the distinct values of some live handles in `terms`, after a first term that is zero, and set their
 * `new_handles`. Return the number of terms, or 0 if they are too many for a zone. */
static u32 collect_terms(ctx *c, const path *p, const i64 *live, u32 live_count, difference *terms)
{
	u32 count = 1;
	terms[0] = MAKE_CONSTANT(0);
	for (u32 i = 0; i < live_count; i++) {
		difference d = get_difference(p, live[i]);
		i64 *new_handle = &WORKSPACE(c)->new_handles[TERM_INDEX(live[i])];
		if (is_constant(d) && is_small(d.offset)) {
			*new_handle = d.offset;
			continue;
		}

		/* Look for an earlier term that is always equal: neither can exceed the other. */
		u32 node = 1;
		for (; node < count; node++)
			if (bound_gap(&p->zone, d, terms[node]) == 0 && bound_gap(&p->zone, terms[node], d) == 0)
				break;
		if (node == MOST_NODES)
			return 0;
		if (node == count)
			terms[count++] = d;
		*new_handle = NODE_HANDLE(node);
	}
	return count;
}

/* Return a stored zone for some live handles, and set their `new_handles`. Return NULL if it needs Python. */
static const box *project_in_zone(ctx *c, path *p, const i64 *live, u32 live_count)
{
	zone *z = &p->zone;
	difference terms[MOST_NODES];
	term_tree tree;
	u32 count = collect_terms(c, p, live, live_count, terms);
	if (!count || !build_tree(z, &tree, terms, count))
		return 0;

	/* In a system without a delay step, the exact and the coarse search store only flat zones. */
	switch (c->settings->precision) {
	case EXACT:
		if (!tree.is_exact || (!HAS_DEADLINES && !is_flat(&tree)))
			return 0;
		break;
	case COARSE:
		if (!HAS_DEADLINES)
			build_flat_tree(&tree, terms, count);
		break;
	case FEW_ZONES:
		if (tree.is_exact)
			break;
		/* `lost` is a distance that the tree cannot express. Fork on its two extremes, and try again. */
		if (have_fixed_distance(z, tree.lost.plus, tree.lost.minus))
			return 0; /* it has only one value already, so that would change nothing */
		pin_difference(c, p, tree.lost);
		return project_in_zone(c, p, live, live_count);
	}
	return fits_tree(z, &tree) ? project_tree(c, z, &tree) : 0;
}

/* Let Python compute the store for some live handles, and set their `new_handles`.
 * The path forks if their values need several stores. */
static const box *project_in_python(ctx *c, const i64 *live, u32 live_count)
{
	const path *p = leave_zone(c);
	u64 question[1 + MOST_TERMS];
	question[0] = p->condition;
	for (u32 i = 0; i < live_count; i++)
		question[1 + i] = get_term_id(p, live[i]);
	u32 table_id = ask_about(c, ASK_PROJECT, question, 1 + live_count);

	/* The answer has a row for each outcome: the address of its store, and then the new handles. */
	enum { ROW_STORE, ROW_HANDLES };
	const u64 *row = fork_on_table(c, table_id, ROW_HANDLES + live_count);
	for (u32 i = 0; i < live_count; i++)
		WORKSPACE(c)->new_handles[TERM_INDEX(live[i])] = (i64)row[ROW_HANDLES + i];
	return BOX(row[ROW_STORE]);
}

/* Write the distinct handles of terms in a state to `live`, in the order of their first slots. Return how many. */
static u32 list_live_handles(ctx *c, u64 *state, i64 *live)
{
	workspace *w = WORKSPACE(c);
	w->slot_count = 0;
	list_slots(c, state, state); /* fills `w->slots` */

	enum { LISTED_WORDS = (MOST_TERMS + 63) / 64 };
	u64 listed[LISTED_WORDS]; /* a bit for each term */
	clear(listed, LISTED_WORDS);
	u32 count = 0;
	for (u32 i = 0; i < w->slot_count; i++) {
		i64 handle = w->slots[i];
		if (IS_LITERAL(handle))
			continue;
		i64 term = TERM_INDEX(handle);
		u64 bit = 1ull << (term & 63);
		if (!(listed[term >> 6] & bit)) {
			listed[term >> 6] |= bit;
			live[count++] = handle;
		}
	}
	return count;
}

/* Return whether a successor can keep the store of its parent: the path has not constrained the unknowns, and
 * the live handles are exactly the store's terms, in the same order. */
static int can_keep_store(const path *p, const i64 *live, u32 live_count)
{
	if (p->forks || live_count != count_terms(p->store))
		return 0;
	for (u32 i = 0; i < live_count; i++)
		if (live[i] != TERM_HANDLE(i))
			return 0;
	return 1;
}

/* Give the result of a step its own store, and renumber its handles, so that it no longer refers to the path. */
static void detach_state(ctx *c, u64 *state)
{
	i64 live[MOST_TERMS];
	u32 live_count = list_live_handles(c, state, live);
	if (can_keep_store(&WORKSPACE(c)->path, live, live_count))
		return;

	path *p = get_path(c);
	const box *store = IS_IN_ZONE(p) ? project_in_zone(c, p, live, live_count) : 0;
	if (!store)
		store = project_in_python(c, live, live_count);
	state[STORE_AT] = WORD(store);

	int is_renamed = 0;
	for (u32 i = 0; i < live_count; i++)
		is_renamed |= rename_handle(c, live[i]) != live[i];
	if (is_renamed)
		rename_handles(c, state, state);
}
