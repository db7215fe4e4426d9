/* The schedulers, which choose the steps of a random run.
 *
 * Each chooses an action first, and then one of its successors. So an action with many parameters does not
 * crowd out the others.
 *
 * - *Uniform* gives all enabled actions the same weight.
 * - *Swarm* gives each action a random weight for a whole run.
 * - *PCT* gives each actor a random priority, and chooses uniformly among the actions of the highest. At a
 *   few random steps, that actor gets the lowest priority (Burckhardt and others, ASPLOS 2010).
 *
 * The successors are sorted by action, and the faults come last. All random numbers are drawn in this file,
 * in the same order as in `engine/simulate.py`. Any other order would change the runs of a seed.
 *
 * A successor is given by its index, and its *tag* has the action and the *actor* of its step. That is a node,
 * all faults together, or an action that belongs to no node. The *candidates* are the successors that may be
 * chosen now. Faults may be *postponed* for random times, since most runs would otherwise spend their budgets
 * at once.
 */
#include "simulation/simulate.h"

/* A fault is postponed for up to the depth of a run, halved fewer times than this. */
#define DELAY_SCALES 5
/* The priority of an actor that has not been enabled in this run: the least 64-bit integer. */
#define PRIORITY_NOT_DRAWN (-0x7fffffffffffffffll - 1)

/* ---- Random numbers */

/* Return the next random word of the run. */
static u64 draw_word(walk *w)
{
	w->scheduler.random += SPLITMIX_GAMMA;
	return scramble(w->scheduler.random);
}

/* Return a random number below a limit of at most 32 bits, by scaling a 32-bit fraction. */
static u64 draw_below(walk *w, u64 limit)
{
	u64 fraction = draw_word(w) >> 32;
	return (fraction * limit) >> 32;
}

/* ---- Faults */

/* Return whether the step to a successor is a fault that the plan postpones. */
static int is_fault(const walk *w, u64 successor)
{
	return TAG_ACTION(SUCCESSOR_TAG(w, successor)) >= w->plan.first_fault;
}

/* Draw the step until which further faults are postponed.
 * The longest delay is the depth of a run, halved a random number of times, so that short delays are common
 * too. */
static void postpone_faults(walk *w)
{
	u64 max_delay = w->plan.depth >> draw_below(w, DELAY_SCALES);
	w->scheduler.faults_from = w->run_steps + draw_below(w, max_delay);
}

/* Return how many of `count` successors precede the faults. If all are faults, none is left out. */
static u64 leave_out_faults(const walk *w, u64 count)
{
	if (is_fault(w, 0))
		return count;
	while (is_fault(w, count - 1))
		count--;
	return count;
}

/* ---- PCT */

/* Return the number of possible actors: one for each action, one for all faults, and the nodes. */
u64 count_actors(const walk_plan *plan)
{
	return plan->action_count + 1 + plan->node_count;
}

/* Return the actor of the step to a successor, as an index of `priorities`. */
static u32 get_actor(const walk *w, u64 successor)
{
	int negative_actors = (int)w->plan.action_count + 1; /* in a tag, all but the nodes are negative */
	return (u32)(TAG_ACTOR(SUCCESSOR_TAG(w, successor)) + negative_actors);
}

/* Return the actor with the highest priority among those of the first `count` successors. */
static u32 find_highest_actor(const walk *w, u64 count)
{
	const i64 *priorities = w->scheduler.priorities;
	u32 highest = get_actor(w, 0);
	for (u64 i = 1; i < count; i++) {
		u32 actor = get_actor(w, i);
		if (priorities[actor] > priorities[highest])
			highest = actor;
	}
	return highest;
}

/* Return the actor that PCT runs next, among those of the first `count` successors. */
static u32 choose_actor(walk *w, u64 count)
{
	i64 *priorities = w->scheduler.priorities;
	for (u64 i = 0; i < count; i++) {
		u32 actor = get_actor(w, i);
		if (priorities[actor] == PRIORITY_NOT_DRAWN)
			priorities[actor] = (i64)(draw_word(w) >> 1); /* not negative */
	}

	u32 highest = find_highest_actor(w, count);
	for (u32 i = 0; i < PCT_CHANGE_POINTS; i++) {
		if (w->scheduler.change_points[i] == w->run_steps) {
			priorities[highest] = -1 - (i64)w->run_steps; /* below all earlier priorities */
			return find_highest_actor(w, count);
		}
	}
	return highest;
}

/* ---- Choosing a step */

/* Fill `candidates` with the successors that may be chosen now, and return their number. */
static u64 list_candidates(walk *w, u64 successor_count)
{
	if (w->run_steps < w->scheduler.faults_from)
		successor_count = leave_out_faults(w, successor_count);

	int has_one_actor = w->plan.scheduler == SCHEDULER_PCT;
	u32 actor = has_one_actor ? choose_actor(w, successor_count) : 0;

	u64 count = 0;
	for (u32 successor = 0; successor < successor_count; successor++)
		if (!has_one_actor || get_actor(w, successor) == actor)
			w->scheduler.candidates[count++] = successor;
	return count;
}

/* Return the position of the first candidate after `start` that has another action, or else `count`. */
static u64 skip_action(const walk *w, u64 start, u64 count)
{
	const u32 *candidates = w->scheduler.candidates;
	u32 action = TAG_ACTION(SUCCESSOR_TAG(w, candidates[start]));
	u64 end = start + 1;
	while (end < count && TAG_ACTION(SUCCESSOR_TAG(w, candidates[end])) == action)
		end++;
	return end;
}

/* Return the weight of a candidate's action in this run: 1, 8, 64 or 512 for swarm, and otherwise 1. */
static u64 get_action_weight(const walk *w, u64 candidate)
{
	if (w->plan.scheduler != SCHEDULER_SWARM)
		return 1;
	u32 action = TAG_ACTION(SUCCESSOR_TAG(w, w->scheduler.candidates[candidate]));
	u64 power_of_eight = scramble(w->scheduler.weight_salt + action) % 4;
	return 1ull << (3 * power_of_eight);
}

/* Draw one of the actions of `count` candidates by its weight. Return the position of its first candidate. */
static u64 choose_action(walk *w, u64 count)
{
	u64 total_weight = 0;
	for (u64 start = 0; start < count; start = skip_action(w, start, count))
		total_weight += get_action_weight(w, start);

	u64 remaining = draw_below(w, total_weight);
	for (u64 start = 0;; start = skip_action(w, start, count)) {
		u64 weight = get_action_weight(w, start);
		if (remaining < weight)
			return start;
		remaining -= weight;
	}
}

/* Return the index of the successor to which the run moves. There must be at least one. */
u32 choose_successor(walk *w, u64 count)
{
	u64 candidate_count = list_candidates(w, count);
	u64 action_start = choose_action(w, candidate_count);
	u64 action_end = skip_action(w, action_start, candidate_count);
	u64 candidate = action_start + draw_below(w, action_end - action_start);

	u32 chosen = w->scheduler.candidates[candidate];
	if (is_fault(w, chosen))
		postpone_faults(w);
	return chosen;
}

/* Seed the scheduler for the next run, and return the index of that run's initial state. */
u32 start_scheduler(walk *w)
{
	const walk_plan *plan = &w->plan;
	run_scheduler *scheduler = &w->scheduler;
	u64 run_number = plan->first_run + w->finished_runs;
	scheduler->random = scramble(scramble(plan->seed + SPLITMIX_GAMMA) + run_number);
	u32 initial = (u32)draw_below(w, w->initial_count);

	if (plan->scheduler == SCHEDULER_SWARM)
		scheduler->weight_salt = draw_word(w) >> 1; /* 63 bits, as in Python */
	if (plan->scheduler == SCHEDULER_PCT) {
		/* Spread the steps at which a priority drops over the likely length of the run. */
		u64 expected_steps = w->longest_run ? w->longest_run : plan->depth;
		for (u32 i = 0; i < PCT_CHANGE_POINTS; i++)
			scheduler->change_points[i] = draw_below(w, expected_steps);
		u64 actor_count = count_actors(plan);
		for (u64 actor = 0; actor < actor_count; actor++)
			scheduler->priorities[actor] = PRIORITY_NOT_DRAWN;
	}
	if (plan->first_fault != NO_FAULTS)
		postpone_faults(w);
	return initial;
}
