/* Opens, controls and closes a walk for `binding/walk.py`, and supplies the callbacks of generated code.
 *
 * A *walk* is a series of random runs (`simulate.h`). A property's *witness* is the shortest run so far that
 * decides it, as a list of the successors that were chosen. A state takes `stride` words.
 *
 * The context `c` of generated code is at the start of the walk, so a callback can convert one to the other. If
 * memory or time runs out, control jumps to the latest SET_JUMP on `recovery`, which then returns true.
 *
 * Between two time slices, Python may replace TinyCC's code by an optimising compiler's. The data stays, and
 * `dsmc_walk_adopt` replaces each function pointer in it.
 */
#include "simulation/simulate.h"

#define FIRST_WALK_SUCCESSORS 64

/* ---- Callbacks of generated code */

/* Leave generated code in the middle of a step. This does not return. */
static void abandon_walk_step(ctx *c)
{
	walk *w = (walk *)c;
	LONG_JUMP(&w->recovery);
}

/* Resize the arrays that have an entry for each successor. */
static void resize_successor_arrays(walk *w, u64 capacity)
{
	w->successors = resize_or_fail(w, w->successors, capacity * w->stride, sizeof(u64));
	w->scheduler.candidates = resize_or_fail(w, w->scheduler.candidates, capacity, sizeof(u32));
	w->successor_capacity = capacity;
}

/* Double the room for successors. If there are very many, first ask whether the time limit has passed. */
static void grow_walk_successors(ctx *c)
{
	walk *w = (walk *)c;
	if (w->successor_capacity >= WALK_POLL_SUCCESSORS && w->should_stop && w->should_stop())
		abandon_walk_step(c);

	u64 used_words = (u64)(c->out - w->successors);
	resize_successor_arrays(w, 2 * w->successor_capacity);
	c->out = w->successors + used_words;
	c->end = SUCCESSOR(w, w->successor_capacity - 1);
}

/* Double the room for the choice points within one step. */
static void grow_walk_choices(ctx *c)
{
	c->choice = resize_or_fail((walk *)c, c->choice, 2 * c->room, CHOICE_BYTES);
	c->room *= 2;
}

/* Continue a walk with this build of the runtime, and with a build of the same model.
 * The callbacks are set again, since the old pointers lead into the previous build. */
void dsmc_walk_adopt(walk *w, const model *m)
{
	ctx *c = &w->expansion.ctx;
	w->model = m;
	c->full = grow_walk_successors;
	c->longer = grow_walk_choices;
	c->abandon = abandon_walk_step;
	c->observe = observe;
	c->more = allocate_in_new_chunk;
	w->initial_boxes.ctx.more = allocate_in_new_chunk;
	w->path.boxes.ctx.more = allocate_in_new_chunk;
}

/* ---- Opening and closing */

/* Allocate the arrays and arenas of a new walk. Return false if memory runs out. */
static int allocate_walk_arrays(walk *w)
{
	if (SET_JUMP(&w->recovery))
		return 0;
	const model *m = w->model;
	open_arena(&w->expansion, w);
	open_arena(&w->initial_boxes, w);
	open_arena(&w->path.boxes, w);
	resize_successor_arrays(w, FIRST_WALK_SUCCESSORS);

	ctx *c = &w->expansion.ctx;
	c->room = FIRST_CHOICES;
	c->choice = allocate_or_fail(w, c->room, CHOICE_BYTES);
	c->depth = allocate_or_fail(w, m->functions, sizeof(u32));
	c->flags = allocate_or_fail(w, BITSET_WORDS(m->properties), sizeof(u64));
	c->wanted = allocate_or_fail(w, BITSET_WORDS(m->properties), sizeof(u64));

	w->scheduler.priorities = allocate_or_fail(w, count_actors(&w->plan), sizeof(i64));
	w->times_taken = allocate_or_fail(w, w->plan.action_count, sizeof(u64));
	w->times_enabled = allocate_or_fail(w, w->plan.action_count, sizeof(u64));
	w->witnesses = allocate_or_fail(w, m->properties, sizeof(witness));
	return 1;
}

/* Generate the initial states, and store each once, so that they have the same indices as in Python. */
NOINLINE static void store_initial_states(walk *w)
{
	ctx *c = &w->expansion.ctx;
	clear_successors(w);
	w->model->initial(c);
	u64 count = (u64)(c->out - w->successors) / w->stride;
	w->initial_states = allocate_or_fail(w, count * w->stride, sizeof(u64));

	for (u64 i = 0; i < count; i++) {
		const u64 *state = SUCCESSOR(w, i);
		if (!add_hash(&w->visited, hash_state(w->model, state)))
			fail_walk(w);
		int is_new = w->visited.count > w->initial_count;
		if (is_new) {
			u64 *stored = w->initial_states + w->initial_count * w->stride;
			copy_state(w->model, &w->initial_boxes, stored, state, NULL);
			w->initial_count++;
		}
	}
}

/* Find the initial states. If a limit or a lack of memory prevents that, `dsmc_walk_run` takes no run. */
static void find_initial_states(walk *w)
{
	if (!SET_JUMP(&w->recovery))
		store_initial_states(w);
	clear_hash_set(&w->visited); /* it served to find duplicates, but no run has visited a state yet */
}

/* Free a walk, even if only some of its arrays were allocated. */
void dsmc_walk_close(walk *w)
{
	ctx *c = &w->expansion.ctx;
	deallocate(c->choice);
	deallocate(c->depth);
	deallocate(c->flags);
	deallocate(c->wanted);
	forget_answers(&w->answers);
	close_arena(&w->expansion);

	deallocate(w->initial_states);
	close_arena(&w->initial_boxes);
	close_path(&w->path);
	deallocate(w->scheduler.priorities);
	deallocate(w->scheduler.candidates);
	deallocate(w->successors);

	deallocate(w->times_taken);
	deallocate(w->times_enabled);
	clear_hash_set(&w->visited);
	if (w->witnesses) {
		for (u32 property = 0; property < w->model->properties; property++)
			deallocate(w->witnesses[property].choices);
	}
	deallocate(w->witnesses);
	deallocate(w);
}

/* Return a walk that is ready for its first run, or NULL if memory runs out. A witness for a property is
 * recorded only if it has fewer steps than that property's entry in `step_bounds`. */
walk *dsmc_walk_open(const model *m, const walk_plan *plan, const u64 *step_bounds,
		     observer_callback ask_observer, stop_check should_stop)
{
	walk *w = allocate_zeroed(1, sizeof *w);
	if (!w)
		return NULL;
	w->plan = *plan;
	w->stride = m->words + 1;
	w->should_stop = should_stop;
	w->settings.ask_observer = ask_observer;
	w->expansion.ctx.settings = &w->settings;
	w->expansion.ctx.memory = &w->answers;
	dsmc_walk_adopt(w, m);
	if (!allocate_walk_arrays(w)) {
		dsmc_walk_close(w);
		return NULL;
	}

	for (u32 property = 0; property < m->properties; property++)
		w->witnesses[property].steps = step_bounds[property];
	find_initial_states(w);
	return w;
}

/* ---- Control */

/* Make `dsmc_walk_run` pause when all runs together have taken this number of steps. 0 means never. */
void dsmc_walk_milestone(walk *w, u64 steps)
{
	w->milestone = steps;
}

/* Make generated code abandon its step at the next CANCEL_POINT. Any thread may call this. */
void dsmc_walk_cancel(walk *w)
{
	STORE(&w->settings.is_cancelled, 1);
}

/* ---- Results */

/* `binding/walk.py` reads the fields in this order. */
typedef struct walk_totals {
	u64 runs, steps, distinct_states, initial_states, longest_run;
} walk_totals;

/* Report the size of a walk so far, and how often each action was taken and enabled. */
void dsmc_walk_stats(const walk *w, walk_totals *totals, u64 *times_taken, u64 *times_enabled)
{
	totals->runs = w->finished_runs;
	totals->steps = w->total_steps;
	totals->distinct_states = w->visited.count;
	totals->initial_states = w->initial_count;
	totals->longest_run = w->longest_run;
	copy(times_taken, w->times_taken, (u32)w->plan.action_count);
	copy(times_enabled, w->times_enabled, (u32)w->plan.action_count);
}

/* Return the number of choices in a property's witness, or 0 if it has none. Copy them unless `choices`
 * is NULL. */
u64 dsmc_walk_witness(const walk *w, u32 property, u32 *choices)
{
	const witness *best = &w->witnesses[property];
	if (choices && best->choice_count)
		memcpy(choices, best->choices, best->choice_count * sizeof(u32));
	return best->choice_count;
}

/* Write the hash of each distinct state that a run has visited. */
void dsmc_walk_hashes(const walk *w, u64 *hashes)
{
	for (u64 slot = 0; slot < w->visited.capacity; slot++)
		if (w->visited.slots[slot])
			*hashes++ = w->visited.slots[slot];
}
