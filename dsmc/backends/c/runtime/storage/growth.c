/* The tables grow: all workers meet, and each moves some of them. */
#include "search/search.h"
#include "model/values.h"

void report_table_usage(worker *w)
{
	for (u32 i = 0; i < SHARDS; i++) {
		w->search->visited.sub[i].used += w->added_keys[i];
		w->search->nodes.sub[i].used += w->added_nodes[i];
		w->added_keys[i] = w->added_nodes[i] = 0;
	}
	w->needs_growth = 0;
}

static table *table_of(search *s, u32 job)
{
	return job < SHARDS ? &s->visited : &s->nodes;
}

/* A job is to move one table. */
static void begin_growing(search *s)
{
	growth *g = &s->growth;
	for (u32 i = 0; i < s->worker_count; i++)
		report_table_usage(&s->workers[i]);
	g->next_job = g->unfinished_jobs = 0;
	for (u32 which = 0; which < 2; which++) {
		table *t = table_of(s, which * SHARDS);
		g->is_growing[which] = 0;
		if (!table_is_full(t))
			continue;
		g->is_growing[which] = (u32)table_begin(&g->larger[which], t);
		g->unfinished_jobs += g->is_growing[which] * SHARDS;
		if (!g->is_growing[which])
			STORE(&s->is_out_of_memory, 1);
	}
}

/* The next job; 2 * SUBS: there is none. */
static u32 next_job(growth *g)
{
	while (g->next_job < 2 * SHARDS && !g->is_growing[g->next_job / SHARDS])
		g->next_job += SHARDS;
	return g->next_job < 2 * SHARDS ? g->next_job++ : 2 * SHARDS;
}

static void do_job(search *s, u32 job)
{
	table_move(&s->growth.larger[job / SHARDS], table_of(s, job), job % SHARDS);
}

/* The lines of the successors on their way are where the tables are now. */
static void find_lines(worker *w)
{
	for (u32 i = 0; i < PROBE_WINDOW; i++)
		w->probes[i].line = line_of(&w->search->visited, w->probes[i].hash);
}

static void end_growing(search *s)
{
	growth *g = &s->growth;
	for (u32 which = 0; which < 2; which++)
		if (g->is_growing[which] && !table_end(table_of(s, which * SHARDS), &g->larger[which]))
			STORE(&s->is_out_of_memory, 1);
	if (!commit_pairs_for_table(s))
		STORE(&s->is_out_of_memory, 1);
	for (u32 i = 0; i < s->worker_count; i++)
		find_lines(&s->workers[i]);
}

static void grow_alone(search *s)
{
	begin_growing(s);
	for (u32 job; (job = next_job(&s->growth)) < 2 * SHARDS;)
		do_job(s, job);
	end_growing(s);
}

static void go_on(search *s)
{
	end_growing(s);
	s->barrier.waiting = 0;
	s->barrier.generation++;
	wake_all(&s->barrier.changed);
}

/* All are there. */
static void meet(search *s)
{
	begin_growing(s);
	if (!s->growth.unfinished_jobs)
		go_on(s);
	else
		wake_all(&s->barrier.changed);
}

/* Do a job, while nobody else has the lock; the last one to end lets all go on. */
static void help(search *s, u32 job)
{
	unlock_mutex(&s->barrier.lock);
	do_job(s, job);
	lock_mutex(&s->barrier.lock);
	if (!--s->growth.unfinished_jobs)
		go_on(s);
}

void grow_tables(worker *w)
{
	search *s = w->search;
	if (LOAD(&s->barrier.active) == 1) {
		grow_alone(s);
		return;
	}
	lock_mutex(&s->barrier.lock);
	u32 generation = s->barrier.generation;
	STORE(&s->barrier.waiting, s->barrier.waiting + 1);
	if (s->barrier.waiting == s->barrier.active)
		meet(s);
	while (s->barrier.generation == generation) {
		u32 job = s->barrier.waiting == s->barrier.active ? next_job(&s->growth) : 2 * SHARDS;
		if (job < 2 * SHARDS)
			help(s, job);
		else
			wait_on(&s->barrier.changed, &s->barrier.lock);
	}
	unlock_mutex(&s->barrier.lock);
}

void leave_barrier(worker *w)
{
	search *s = w->search;
	lock_mutex(&s->barrier.lock);
	STORE(&s->barrier.active, s->barrier.active - 1);
	if (s->barrier.waiting && s->barrier.waiting == s->barrier.active)
		meet(s);
	if (!s->barrier.active)
		wake_all(&s->barrier.changed);
	unlock_mutex(&s->barrier.lock);
}

void wait_for_workers(search *s)
{
	lock_mutex(&s->barrier.lock);
	while (s->barrier.active) {
		if (wait_at_most(&s->barrier.changed, &s->barrier.lock, POLL_SECONDS))
			continue;
		unlock_mutex(&s->barrier.lock);
		poll_should_abandon(s);
		lock_mutex(&s->barrier.lock);
	}
	unlock_mutex(&s->barrier.lock);
}
