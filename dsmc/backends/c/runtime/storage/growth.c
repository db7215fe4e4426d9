/* Lets the visited set and the node table grow while several workers use them.
 *
 * Each worker counts its own insertions. When it has used its part of a shard's free space, it waits at a
 * barrier. The others notice that after their current batch, and join it. Together they move the shards of
 * the full tables, and the one that finishes the last shard opens the barrier.
 *
 * Terms:
 *
 *   node table  the hash table that numbers the parts of compressed states, its *pairs* (`nodes.c`)
 *   shard       one of the SHARDS parts of a table
 *   job         moving one shard to a larger table; job `t * SHARDS + i` moves shard i of table t
 *   active      said of a worker that has not finished its *task*, such as its part of a level
 *   driver      the thread that Python has called
 *
 * Data: `search.barrier` and `search.growth`, both under `barrier.lock`.
 *
 * Correctness:
 *
 * 1. Tables change only while every active worker waits here. The lock orders the earlier insertions before
 *    the move, and the move before the later ones.
 * 2. Nobody waits forever. Every worker either arrives or leaves, and both check whether all have arrived.
 * 3. The only pointers into a table that outlive a wait are in `worker.probes`. They are computed again.
 * 4. A failure sets `is_out_of_memory`, so that the level is never finished, and all insertions end.
 */
#include "search/search.h"

enum { JOB_COUNT = TABLE_COUNT * SHARDS, NO_JOB = JOB_COUNT };

/* Add a worker's own counts of insertions to those of the tables. No worker may be inserting. */
void report_table_usage(worker *w)
{
	search *s = w->search;
	for (u32 i = 0; i < SHARDS; i++) {
		s->visited.shards[i].used += w->added_keys[i];
		s->nodes.shards[i].used += w->added_nodes[i];
		w->added_keys[i] = 0;
		w->added_nodes[i] = 0;
	}
}

/* ---- The stages of a growth */

/* Return the table with the index VISITED_TABLE or NODE_TABLE. */
static table *get_table(search *s, u32 index)
{
	return index == VISITED_TABLE ? &s->visited : &s->nodes;
}

/* Allocate a larger table for each full one, and count the jobs. A worker asks for growth on an estimate, so
 * the exact counts may show that no table is full. */
static void begin_growth(search *s)
{
	for (u32 i = 0; i < s->worker_count; i++) {
		report_table_usage(&s->workers[i]);
		s->workers[i].needs_growth = 0;
	}

	growth *plan = &s->growth;
	plan->next_job = 0;
	plan->unfinished_jobs = 0;
	for (u32 i = 0; i < TABLE_COUNT; i++) {
		plan->is_growing[i] = 0;
		if (!table_is_full(get_table(s, i)))
			continue;
		if (table_begin_growth(&plan->larger[i], get_table(s, i))) {
			plan->is_growing[i] = 1;
			plan->unfinished_jobs += SHARDS;
		} else
			STORE(&s->is_out_of_memory, 1);
	}
}

/* Take the job of moving the next shard of a growing table. Return NO_JOB if all are taken. */
static u32 take_growth_job(growth *plan)
{
	while (plan->next_job < JOB_COUNT) {
		u32 job = plan->next_job++;
		if (plan->is_growing[job / SHARDS])
			return job;
	}
	return NO_JOB;
}

/* Move the shard that a job stands for. */
static void run_growth_job(search *s, u32 job)
{
	u32 table_index = job / SHARDS;
	u32 shard_index = job % SHARDS;
	table_move_shard(&s->growth.larger[table_index], get_table(s, table_index), shard_index);
}

/* Update the lookups that a worker has prefetched but not done yet. Each points to the cache line at which it
 * will start, which has moved if the visited set has grown. */
static void relocate_probes(worker *w)
{
	for (u32 i = 0; i < PROBE_WINDOW; i++)
		w->probes[i].line = get_home_line(&w->search->visited, w->probes[i].hash);
}

/* Put the larger tables in place of the old ones, once all jobs are done. */
static void finish_growth(search *s)
{
	growth *plan = &s->growth;
	for (u32 i = 0; i < TABLE_COUNT; i++)
		if (plan->is_growing[i] && !table_finish_growth(get_table(s, i), &plan->larger[i]))
			STORE(&s->is_out_of_memory, 1);
	if (!commit_pairs_for_table(s)) /* a larger node table needs memory for more pairs */
		STORE(&s->is_out_of_memory, 1);

	for (u32 i = 0; i < s->worker_count; i++)
		relocate_probes(&s->workers[i]);
}

/* Grow the full tables when no other worker is active. That needs no lock. */
static void grow_alone(search *s)
{
	begin_growth(s);
	for (u32 job = take_growth_job(&s->growth); job != NO_JOB; job = take_growth_job(&s->growth))
		run_growth_job(s, job);
	finish_growth(s);
}

/* ---- The barrier */

/* Return whether every active worker waits at the barrier, and there is one. The caller holds the lock. */
static int have_all_arrived(const growth_barrier *barrier)
{
	return barrier->waiting > 0 && barrier->waiting == barrier->active;
}

/* Finish the growth, and let the waiting workers continue. The caller holds the lock. */
static void open_barrier(search *s)
{
	finish_growth(s);
	STORE(&s->barrier.waiting, 0);
	s->barrier.generation++;
	wake_all(&s->barrier.changed);
}

/* Begin the growth once all workers have arrived, and wake them to do its jobs. The caller holds the lock. */
static void offer_growth_jobs(search *s)
{
	begin_growth(s);
	if (s->growth.unfinished_jobs)
		wake_all(&s->barrier.changed);
	else
		open_barrier(s);
}

/* Do a job, and open the barrier if it was the last. The caller's lock is released during the job. */
static void help_growth(search *s, u32 job)
{
	unlock_mutex(&s->barrier.lock);
	run_growth_job(s, job);
	lock_mutex(&s->barrier.lock);

	s->growth.unfinished_jobs--;
	if (!s->growth.unfinished_jobs)
		open_barrier(s);
}

/* Wait at the barrier until it opens, and take jobs once all active workers have arrived. */
static void grow_together(search *s)
{
	growth_barrier *barrier = &s->barrier;
	lock_mutex(&barrier->lock);
	u32 generation = barrier->generation; /* it changes when the barrier opens */
	STORE(&barrier->waiting, barrier->waiting + 1);
	if (have_all_arrived(barrier))
		offer_growth_jobs(s);

	while (barrier->generation == generation) {
		u32 job = have_all_arrived(barrier) ? take_growth_job(&s->growth) : NO_JOB;
		if (job == NO_JOB)
			wait_on(&barrier->changed, &barrier->lock);
		else
			help_growth(s, job);
	}
	unlock_mutex(&barrier->lock);
}

/* Wait until no worker is inserting, and grow the tables that are full. The worker aborts if memory has run
 * out, because further insertions could fill a table, and would then probe forever. */
void grow_tables(worker *w)
{
	search *s = w->search;
	if (LOAD(&s->barrier.active) == 1)
		grow_alone(s);
	else
		grow_together(s);

	if (LOAD(&s->is_out_of_memory))
		abort_out_of_memory(w);
}

/* Announce that a worker has finished its task, so that the others no longer wait for it. */
void leave_barrier(worker *w)
{
	growth_barrier *barrier = &w->search->barrier;
	lock_mutex(&barrier->lock);
	STORE(&barrier->active, barrier->active - 1);
	if (have_all_arrived(barrier))
		offer_growth_jobs(w->search); /* the others were waiting only for this one */
	if (!barrier->active)
		wake_all(&barrier->changed); /* for `wait_for_workers` */
	unlock_mutex(&barrier->lock);
}

/* Make the driver wait until all workers have finished the task. Meanwhile it keeps asking Python whether to
 * abandon the search, since one of them may be in a state with very many successors. */
void wait_for_workers(search *s)
{
	growth_barrier *barrier = &s->barrier;
	lock_mutex(&barrier->lock);
	while (barrier->active) {
		int was_woken = wait_at_most(&barrier->changed, &barrier->lock, POLL_SECONDS);
		if (!was_woken) {
			unlock_mutex(&barrier->lock);
			poll_should_abandon(s);
			lock_mutex(&barrier->lock);
		}
	}
	unlock_mutex(&barrier->lock);
}
