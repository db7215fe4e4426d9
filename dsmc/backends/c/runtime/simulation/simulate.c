/* The main loop of a walk: it takes the steps of random runs, and records witnesses.
 *
 * The *path* is the current run without its loops. Its length counts states, so it has one step fewer. A
 * property is *decided* by a violation or by reaching its goal, and its *witness* is the shortest path so far
 * that does so. That is stored as *choices*: the index of an initial state, and then that of a successor for
 * each step. Each state is followed by a *tag*, which has the action that led to it, and whether
 * `explore while` excludes it.
 *
 * Each step generates all successors of the current state, and evaluates the properties in all of them,
 * although the run moves to only one. A witness therefore ends at the current state, and Python finds the
 * deciding step when it replays the choices. Python also evaluates the initial states.
 *
 * Generated code evaluates the properties whose bits are set in `wanted`, and reports the decided ones in
 * `flags`. All state of a run is in the walk, so the ends of time slices do not affect the runs.
 */
#include "simulation/simulate.h"

#define STEPS_PER_CLOCK_CHECK 16

/* ---- Witnesses */

/* Evaluate only the properties for which the current path could be a shorter witness. */
static void select_wanted_properties(walk *w)
{
	ctx *c = &w->expansion.ctx;
	u32 property_count = w->model->properties;
	clear(c->wanted, BITSET_WORDS(property_count));
	clear(c->flags, BITSET_WORDS(property_count));

	u64 path_steps = w->path.length - 1;
	for (u32 property = 0; property < property_count; property++)
		if (path_steps < w->witnesses[property].steps)
			BITSET_ADD(c->wanted, property);
}

/* Replace a witness by the current path, which decides its property after `steps` steps. */
static void replace_witness(walk *w, witness *best, u64 steps)
{
	u64 count = w->path.length;
	best->choices = resize_or_fail(w, best->choices, count, sizeof(u32));
	memcpy(best->choices, w->path.choices, count * sizeof(u32));
	best->choice_count = count;
	best->steps = steps;
}

/* Record the path for each flagged property whose witness has more than `steps` steps, and clear
 * the flags. */
static void record_witnesses(walk *w, u64 steps)
{
	u64 *flags = w->expansion.ctx.flags;
	u32 property_count = w->model->properties;
	for (u32 property = 0; property < property_count; property++) {
		int is_decided = BITSET_HAS(flags, property);
		if (is_decided && steps < w->witnesses[property].steps)
			replace_witness(w, &w->witnesses[property], steps);
	}
	clear(flags, BITSET_WORDS(property_count));
}

/* Record what the steps from the current state decide, and the `count` successors to which they lead. */
static void evaluate_successors(walk *w, u64 count)
{
	const model *m = w->model;
	ctx *c = &w->expansion.ctx;
	if (m->decides) { /* there are properties of single states */
		for (u64 i = 0; i < count; i++)
			m->look(c, SUCCESSOR(w, i));
	}
	if (c->failed) /* some step had a range error */
		BITSET_ADD(c->flags, m->error);

	u64 steps_to_successor = w->path.length;
	record_witnesses(w, steps_to_successor);
}

/* Record what the current state, which has just been expanded, decides by being quiescent or deadlocked. */
static void evaluate_quiescence(walk *w, const u64 *state)
{
	ctx *c = &w->expansion.ctx;
	if (c->failed)
		return; /* the step with the range error might have changed the state */
	/* `moved` has the kinds of steps that change the state. A quiescent state may still take new requests. */
	if (!(c->moved & MOVED_BY_WORK))
		w->model->rest(c, state); /* the properties of quiescence */
	if (!(c->moved & (MOVED_BY_WORK | MOVED_BY_REQUEST)))
		w->model->stuck(c, state); /* those of deadlock */
	record_witnesses(w, w->path.length - 1);
}

/* ---- Runs */

/* Discard the successors and their boxes, so that generated code can write new ones. */
void clear_successors(walk *w)
{
	ctx *c = &w->expansion.ctx;
	reset_arena(&w->expansion);
	c->out = w->successors;
	c->end = SUCCESSOR(w, w->successor_capacity - 1);
	c->moved = 0;
	c->failed = 0;
}

/* Generate the successors of a state, count its enabled actions, and return the number of successors. */
static u64 generate_successors(walk *w, const u64 *state)
{
	ctx *c = &w->expansion.ctx;
	clear_successors(w);
	select_wanted_properties(w);
	w->model->expand(c, state);
	u64 count = (u64)(c->out - w->successors) / w->stride;

	u32 previous_action = ~0u; /* the successors of an action are adjacent */
	for (u64 i = 0; i < count; i++) {
		u32 action = TAG_ACTION(SUCCESSOR_TAG(w, i));
		if (action != previous_action)
			w->times_enabled[action]++;
		previous_action = action;
	}
	return count;
}

/* Begin the next run in a random initial state. */
static void begin_run(walk *w)
{
	w->is_in_run = 1;
	w->run_steps = 0;
	clear_path(w);
	u32 chosen = start_scheduler(w);
	enter_state(w, w->initial_states + chosen * w->stride, chosen);
}

/* Take the next step of the current run. Return false if the run ends instead. */
static int take_step(walk *w)
{
	const u64 *state = PATH_STATE(w, w->path.length - 1);
	u64 tag = state[w->model->words];
	if (w->run_steps == w->plan.depth || TAG_IS_OUT_OF_BOUND(tag))
		return 0;

	u64 count = generate_successors(w, state);
	evaluate_successors(w, count);
	if (w->model->ends) /* there are properties of quiescence or deadlock */
		evaluate_quiescence(w, state);
	if (!w->expansion.ctx.moved)
		return 0; /* no step changes the state */

	u32 chosen = choose_successor(w, count);
	w->times_taken[TAG_ACTION(SUCCESSOR_TAG(w, chosen))]++;
	w->total_steps++;
	w->run_steps++;
	if (w->run_steps > w->longest_run)
		w->longest_run = w->run_steps;
	enter_state(w, SUCCESSOR(w, chosen), chosen);
	return 1;
}

/* Take runs until the plan is finished. Pause when the clock passes the `deadline`, or when all runs together
 * have taken `w->milestone` steps, unless that is 0. */
NOINLINE static int take_runs(walk *w, double deadline)
{
	for (u64 iteration = 1;; iteration++) {
		if (!w->is_in_run) {
			if (w->finished_runs >= w->plan.runs || !w->initial_count)
				return WALK_FINISHED;
			begin_run(w);
		}
		if (!take_step(w)) {
			w->is_in_run = 0;
			w->finished_runs++;
		}

		if (w->milestone && w->total_steps >= w->milestone)
			return WALK_PAUSED;
		if (iteration % STEPS_PER_CLOCK_CHECK == 0 && seconds_now() > deadline)
			return WALK_PAUSED;
	}
}

/* Continue a walk for a time slice, and return why that has ended. */
int dsmc_walk_run(walk *w, double seconds)
{
	if (w->is_out_of_memory)
		return WALK_NO_MEMORY;
	if (SET_JUMP(&w->recovery)) /* a step was abandoned */
		return w->is_out_of_memory ? WALK_NO_MEMORY : WALK_PAUSED;
	return take_runs(w, seconds_now() + seconds);
}
