/* The functions that a symbolic model offers to the search: initial states, successors and properties.
 * `paths.h` explains symbolic states, and is the file to read first.
 *
 * `backends/handles/generate.py` writes this loop for each action:
 *
 *	begin_action(c);
 *	do {
 *		int result = path_N(c, state, begin_step(c, state));
 *		end_step(c, state, result, prevents);
 *	} while (again(c));
 *	end_action(c, prevents);
 *
 * Each concrete step lies on one of these paths, so the successors have all concrete successors. A property is
 * evaluated along each path through its condition. It is *hit* if one of them violates it, or is its witness.
 *
 * Handing a successor to the search may make that evaluate new states, which overwrites the current path.
 * So it is always the last thing that a path does.
 *
 * A symbolic state stands for many concrete ones, its *values*. A *path* through some code *forks* at each test
 * on which they differ. The state's *region* has its wide integers, usually as a *zone* of bounds on
 * differences, and its *shape* is all the rest. The two kinds of *rest* are quiescence and deadlock, and
 * `possible_rest` has those that are wanted and not yet ruled out. The *delay* step lets time pass. A search
 * with *few zones* drops states that are merely similar to others.
 */

/* The results of a path through generated code, besides UNDEFINED for a range error. */
enum { PATH_BLOCKED, PATH_COMPLETED };

/* Generated after this file: run the loop above for all actions, or only for the delay step. */
static void take_actions(ctx *c, const u64 *state);
static void take_delay(ctx *c, const u64 *state);

/* ---- Properties */

/* Return whether the search still looks for a hit of the property with some number. */
static inline int is_wanted(const ctx *c, u32 number)
{
	return (c->wanted[number >> 6] >> (number & 63)) & 1;
}

/* Tell the search that the property with some number is violated, or has its witness. */
static inline void record_hit(ctx *c, u32 number)
{
	c->flags[number >> 6] |= 1ull << (number & 63);
}

/* Reset the recursion depths of the spec's functions, which a range error leaves without counting down. */
static void reset_call_depths(ctx *c)
{
	for (u32 i = 0; i < FUNCTIONS; i++)
		c->depth[i] = 0;
}

/* Return whether the result of a generated condition is true. A range error counts as false. */
static inline int is_true(ctx *c, int result)
{
	if (result == UNDEFINED)
		reset_call_depths(c);
	return result == 1;
}

/* Record that the current path ends in a range error. Its values count as neither quiescent nor deadlocked. */
static void record_error(ctx *c)
{
	reset_call_depths(c);
	c->broken = 0;
	record_hit(c, ERROR);
	record_move(c, ANY_REST);
}

/* Evaluate a property on the current path, and return whether that finds a witness or a violation.
 * Only a property of transitions reads `before`, the state before the step. */
static int is_hit(ctx *c, const property *prop, const u64 *before, const u64 *state)
{
	int holds = is_true(c, prop->evaluate(c, before, state));
	return prop->kind == WITNESS ? holds : !holds;
}

/* Record each wanted property, of a set of `kinds`, that some values of a state hit. */
static void check_state(ctx *c, const u64 *state, u32 kinds)
{
	for (const property *prop = properties; prop->kind; prop++) {
		if (!(prop->kind & kinds) || !is_wanted(c, prop->number))
			continue;

		/* Try each path through its condition. */
		int applies_only_at_rest = prop->kind & ANY_REST;
		restart(c);
		do {
			begin_path(c, state);
			if (is_hit(c, prop, state, state) && (!applies_only_at_rest || may_rest(c, prop->kind))) {
				record_hit(c, prop->number);
				break;
			}
		} while (again(c));
	}
}

/* ---- Steps */

/* Hand the state at `c->out` to the search, and make room for the next one. */
static inline void emit_successor(ctx *c)
{
	c->out += WORDS;
	if (c->out >= c->end)
		c->full(c);
}

/* Turn the result of a step, which is at `c->out`, into a successor of a state.
 * As in the other engines, values outside the state constraint are evaluated, but not stored. */
static void add_successor(ctx *c, const u64 *state)
{
	workspace *w = WORKSPACE(c);
	u64 *next = c->out;
	int meets_constraint = is_true(c, is_within(c, state, next)); /* this may fork, so it comes first */
	arrange_names(c, next); /* symmetry reduction */
	detach_state(c, next); /* give it its own copy of the constraints */

	if (!meets_constraint) {
		if (!w->is_delaying) /* the results of `list_delayed_states` are not reported */
			c->beyond(c, next);
	} else if (w->deferred) { /* the caller collects the successors, for `include_delays` */
		w->deferred = box_push(c, w->deferred, next, WORDS);
	} else {
		emit_successor(c);
	}
}

/* Start a path through an action. Return a copy of the state, at `c->out`, for the action to change. */
static inline u64 *begin_step(ctx *c, const u64 *state)
{
	begin_path(c, state);
	copy(c->out, state, WORDS);
	return c->out;
}

/* Finish a path through an action for `list_edges`. Only work prevents quiescence, and a fault prevents nothing. */
static void end_step_of_graph(ctx *c, int result, u32 prevents)
{
	if (result == UNDEFINED)
		record_error(c);
	if (result != PATH_COMPLETED) {
		record_dead_end(c);
		return;
	}
	int is_work = prevents & AT_REST;
	if (prevents && !is_work)
		return; /* a plain action */
	arrange_names(c, c->out);
	detach_state(c, c->out); /* this may fork, so it comes first */
	add_edge_to(c, c->out, is_work);
}

/* Finish a path through an action, whose new state is at `c->out`. If that differs from the old one, the path
 * `prevents` some kinds of rest (`rest.h`).
 *
 * A completed path has several tasks: to add the successor, to test whether anything changed, and to check each
 * property of transitions. A test may fork, which must not split the successor. So the task is one more choice,
 * and the path is run again for each.
 */
static void end_step(ctx *c, const u64 *state, int result, u32 prevents)
{
	if (WORKSPACE(c)->edges) {
		end_step_of_graph(c, result, prevents);
		return;
	}
	if (result == UNDEFINED) {
		record_error(c);
		return;
	}
	if (result == PATH_BLOCKED) {
		record_no_move(c);
		return;
	}

	enum { ADD_SUCCESSOR, TEST_CHANGE, FIRST_PROPERTY };
	const u64 *next = c->out;
	/* A state with another shape has surely changed. */
	int must_test_change = (WORKSPACE(c)->possible_rest & prevents) && has_same_shape(c, state, next);
	/* The first TRANSITIONS entries of `properties` are those of transitions. */
	u32 task_count = must_test_change || TRANSITIONS ? FIRST_PROPERTY + TRANSITIONS : 1;
	u32 task = choose(c, task_count);

	if (task == ADD_SUCCESSOR) {
		c->count++;
		if (!must_test_change)
			record_move(c, prevents);
		add_successor(c, state);
	} else if (task == TEST_CHANGE) {
		if (!must_test_change)
			return;
		if (has_same_values(c, state, next))
			record_no_move(c);
		else
			record_move(c, prevents);
	} else {
		const property *prop = &properties[task - FIRST_PROPERTY];
		if (is_wanted(c, prop->number) && is_hit(c, prop, state, next))
			record_hit(c, prop->number);
	}
}

/* ---- Delays */

/* Return the successors of a state by the delay step. Their hits and their number are discarded, because the step
 * is taken again when the state is expanded. */
static const box *list_delayed_states(ctx *c, const u64 *state)
{
	workspace *w = WORKSPACE(c);
	w->deferred = box_new(c, 0, WORDS); /* `add_successor` collects them here */
	w->is_delaying = 1;
	w->possible_rest = 0;

	u64 discarded_hits[FLAG_WORDS];
	u64 *saved_hits = c->flags;
	u64 saved_count = c->count;
	c->flags = discarded_hits; /* if the step is abandoned, the worker resets this pointer */
	take_delay(c, state);
	c->flags = saved_hits;
	c->count = saved_count;
	return w->deferred;
}

/* Write a state to `c->out`, enlarged by the values that a delay leads to, as far as the union is exactly a zone.
 *
 * All those values are reachable. Without this, each step would be taken both at once and after a delay, and
 * every combination would have its own zone.
 */
static void include_delays(ctx *c, const u64 *state)
{
	const box *delayed_states = list_delayed_states(c, state);
	const box *enlarged = 0; /* the union so far, if there is one */
	u64 shape[WORDS];
	for (u32 i = 0; i < delayed_states->count; i++) {
		const u64 *delayed = delayed_states->item + i * WORDS;
		u64 delayed_shape[WORDS];
		find_shape(c, state, shape);
		find_shape(c, delayed, delayed_shape);
		if (!has_same_shape(c, shape, delayed_shape))
			continue;

		const box *region = enlarged ? enlarged : find_region(c, state);
		const box *united = unite(c, region, find_region(c, delayed), 0); /* 0: add no other values */
		if (united)
			enlarged = united;
	}

	if (enlarged) {
		copy(c->out, shape, WORDS);
		set_region(c, c->out, enlarged);
	} else {
		copy(c->out, state, WORDS);
	}
}

/* ---- What the search calls */

/* Check the invariants and reachability goals in a new state.
 * A search with few zones may still drop that state, so it does this in `expand` instead. */
static void look(ctx *c, const u64 *state)
{
	if (c->settings->precision != FEW_ZONES)
		check_state(c, state, INVARIANT | WITNESS);
}

/* Emit the successors of a state, and check the properties of its steps, of quiescence and of deadlock. */
static void expand(ctx *c, const u64 *state)
{
	workspace *w = WORKSPACE(c);
	/* Each wanted kind of rest is possible, until the moves of the actions rule it out (`rest.h`). */
	w->possible_rest = 0;
	for (const property *prop = properties; prop->kind; prop++)
		if (is_wanted(c, prop->number))
			w->possible_rest |= prop->kind & ANY_REST;
	w->moves = box_new(c, 0, MOVE_WORDS);
	/* A delay cannot be taken in the middle of another step, so with delays the successors wait until the end. */
	w->deferred = HAS_DELAYS ? box_new(c, 0, WORDS) : 0;
	w->is_delaying = 0;
	w->edges = 0;

	take_actions(c, state);

	u32 kinds = w->possible_rest;
	if (c->settings->precision == FEW_ZONES)
		kinds |= INVARIANT | WITNESS; /* see `look` */
	check_state(c, state, kinds);

	const box *successors = w->deferred;
	if (!successors)
		return;
	for (u32 i = 0; i < successors->count; i++) {
		include_delays(c, successors->item + i * WORDS);
		emit_successor(c);
	}
}

/* Emit the initial states: one for each path through the initialisation. */
static void initial(ctx *c)
{
	workspace *w = WORKSPACE(c);
	w->possible_rest = 0;
	w->deferred = 0;
	w->is_delaying = 0;

	/* It starts from the default values, and a zone that has only node 0. */
	box *store = allocate_zone(c, 1);
	store->item[ZONE_MATRIX] = 0;
	u64 defaults[WORDS];
	write_defaults(defaults);
	defaults[STORE_AT] = WORD(store);

	restart(c);
	do {
		int result = initialise(c, defaults, begin_step(c, defaults));
		if (result == UNDEFINED)
			record_error(c);
		else if (result == PATH_COMPLETED)
			add_successor(c, defaults);
	} while (again(c));
}

/* See `subsumption`. */
static u64 find_violations(ctx *c, const u64 *state)
{
	u64 violations = 0;
	for (const property *prop = properties; prop->kind; prop++) {
		if (prop->kind != INVARIANT || prop->number >= 64)
			continue;
		restart(c);
		do {
			begin_path(c, state);
			if (is_hit(c, prop, state, state))
				violations |= 1ull << prop->number;
		} while (again(c));
	}
	return violations;
}

/* See `subsumption`. The system must have neither a state constraint nor a delay step. */
static const box *list_edges(ctx *c, const u64 *state)
{
	workspace *w = WORKSPACE(c);
	w->possible_rest = 0;
	w->edges = box_new(c, 0, WORDS + 1);
	take_actions(c, state);
	return w->edges;
}

static const subsumption regions = {
	.workspace = sizeof(workspace),
	.find_shape = find_shape,
	.find_region = find_region,
	.covers = covers,
	.unite = join_regions,
	.find_outline = find_outline,
	.set_region = set_region,
	.are_similar = are_similar,
	.find_violations = find_violations,
	.list_edges = list_edges,
};
