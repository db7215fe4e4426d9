/* Tries to prove a property by one scan of the stored states, without a graph (`prove_acyclic` in
 * `search/temporal/shortcuts.py`).
 *
 * Terms:
 *
 *   fact     a bit which says that a predicate of the property may be true in a state, or may be false
 *   pattern  the violating runs: from a state with the *trigger* facts on, the *pending* facts stay true, and
 *            each *recurring* fact is true infinitely often
 *   effect   the old and new values of the fields that a step changes
 *   tag      the fairness constraint of a step, or UNFAIR_TAG if it has none
 *   stutter  to stay in a state; doing so forever is unfair if a step with a constraint is enabled there
 *   status   JOB_UNFINISHED if the scan can go on, JOB_FINISHED for a proof, JOB_GAVE_UP or JOB_NO_MEMORY
 *
 * Data: call a state *triggered* if it has the trigger and the pending facts of the pattern. The scan
 * collects the effects (`effects.c`) of the steps between triggered states.
 *
 * Correctness: a violating run reaches a triggered state, and stays among pending ones. There is none if:
 *
 * 1. each pending successor of a triggered state is triggered too, so that the run stays among those;
 * 2. no step from a triggered state has a range error, which could hide a successor;
 * 3. the steps between triggered states have no cycle, so that the run finally stutters;
 * 4. stuttering in a triggered state is always unfair, or lacks a recurring fact.
 *
 * Otherwise the scan gives up. The search must be complete, with at least one state, and without boxes.
 */
#include "liveness/effects.h"

typedef struct acyclicity_scan {
	violation_pattern pattern;
	u32 has_fairness;
	effect_set effects;
	u64 scanned_count;   /* states */
	u64 step_count;      /* from the triggered states among them */
	u64 next_cycle_test; /* the value of `scanned_count` at which the effects are tested again */
} acyclicity_scan;

/* Free a scan. */
void dsmc_acyclicity_close(acyclicity_scan *scan)
{
	close_effect_set(&scan->effects);
	deallocate(scan);
}

/* Return a new scan, or NULL if memory runs out. For each bit of a state, `field_masks` has all bits of its
 * field within its word. That array and the recurring facts must outlive the scan. */
acyclicity_scan *dsmc_acyclicity_open(const search *s, u32 has_fairness, const violation_pattern *pattern,
				      const u64 *field_masks)
{
	acyclicity_scan *scan = allocate_zeroed(1, sizeof *scan);
	if (!scan)
		return NULL;
	scan->pattern = *pattern;
	scan->has_fairness = has_fairness;
	scan->next_cycle_test = 1;
	if (!open_effect_set(&scan->effects, s->model->packed, field_masks)) {
		dsmc_acyclicity_close(scan);
		return NULL;
	}
	return scan;
}

/* Collect the effect of a step from the worker's current state, if a violating run can take that step. */
static job_status scan_step(worker *w, acyclicity_scan *scan, const u64 *successor)
{
	scan->step_count++;
	u64 facts = w->search->model->facts(&w->ctx, successor);
	if (!HAS_ALL_FACTS(facts, scan->pattern.pending))
		return JOB_UNFINISHED; /* a violating run never leaves the pending states */
	if (!HAS_ALL_FACTS(facts, scan->pattern.trigger))
		return JOB_GAVE_UP; /* the run continues in a state that the scan skips */
	return add_effect(&scan->effects, w->state, successor);
}

/* Scan the steps from the worker's current state, which is triggered and has these facts.
 * Give up if a violating run could stutter there. */
static job_status scan_triggered_state(worker *w, acyclicity_scan *scan, u64 facts)
{
	const model *m = w->search->model;
	w->ctx.failed = 0;
	m->owing(&w->ctx, w->state); /* generates the successors, each followed by its tag */
	if (w->ctx.failed)
		return JOB_GAVE_UP; /* a range error */

	int enables_fair_step = 0;
	for (const u64 *successor = w->successors; successor < w->ctx.out; successor += m->words + 1) {
		u64 tag = successor[m->words];
		enables_fair_step |= tag != UNFAIR_TAG;
		job_status status = scan_step(w, scan, successor);
		if (status != JOB_UNFINISHED)
			return status;
	}

	int must_move = scan->has_fairness && enables_fair_step;
	if (!must_move && has_recurring_facts(&scan->pattern, facts))
		return JOB_GAVE_UP;
	return JOB_UNFINISHED;
}

/* Test the effects for cycles after the last state, which completes the proof. Also test them whenever the
 * number of scanned states has doubled, since a cycle usually shows early. */
static job_status test_for_cycles_if_due(const search *s, acyclicity_scan *scan)
{
	int has_scanned_all = scan->scanned_count == s->stored_count;
	if (!has_scanned_all && scan->scanned_count < scan->next_cycle_test)
		return JOB_UNFINISHED;
	scan->next_cycle_test *= 2;

	i64 cyclic_effects = count_cyclic_effects(&scan->effects);
	if (cyclic_effects < 0)
		return JOB_NO_MEMORY;
	if (cyclic_effects > 0)
		return JOB_GAVE_UP;
	return has_scanned_all ? JOB_FINISHED : JOB_UNFINISHED;
}

/* Scan the next stored state, and return the status of the proof. */
static job_status scan_next_state(search *s, void *job)
{
	acyclicity_scan *scan = job;
	worker *w = &s->workers[0];
	u64 position = scan->scanned_count++;
	if (position + PREFETCH_DISTANCE < s->stored_count)
		prefetch_children(s, s->states.items[position + PREFETCH_DISTANCE]); /* for loading it later */

	u64 facts = load_state_facts(w, s->states.items[position]);
	if (HAS_ALL_FACTS(facts, scan->pattern.trigger | scan->pattern.pending)) {
		job_status status = scan_triggered_state(w, scan, facts);
		if (status != JOB_UNFINISHED)
			return status;
	}
	return test_for_cycles_if_due(s, scan);
}

/* Continue an unfinished scan for a time slice. JOB_FINISHED proves that no fair run matches the pattern. */
job_status dsmc_acyclicity_advance(search *s, acyclicity_scan *scan, double seconds)
{
	return run_time_slice(s, seconds, scan_next_state, scan);
}

/* Return the number of steps that a scan has examined. */
u64 dsmc_acyclicity_steps(const acyclicity_scan *scan)
{
	return scan->step_count;
}
