/* Runs a *task*: one function, on all workers at once. This is the only place where the search starts
 * threads.
 *
 * The *driver* is the thread that Python has called. It acts as the first worker. The *barrier* is where all
 * active workers meet if a hash table must grow (`storage/growth.c`), so a worker must leave it when it is
 * done.
 *
 * Data: `search.task` and its argument, and the number of threads in `task_threads` and `barrier.active`.
 *
 * Correctness: every thread is joined before `run_workers` returns, so the driver then sees all their writes.
 * Some workers may be idle, or their threads may fail to start. So a task must let any worker take any part
 * of the work, or its caller must check that each part was done.
 */
#include "search/search.h"

/* Run the task on one worker. This is the main function of a thread. */
static void *run_task(void *own_worker)
{
	worker *w = own_worker;
	w->search->task(w, w->search->task_argument);
	leave_barrier(w);
	return NULL;
}

/* Run the task on `thread_count` workers, and wait for them. The calling thread is the first. */
static void run_task_in_threads(search *s, u32 thread_count)
{
	s->task_threads = thread_count;
	s->barrier.active = thread_count;

	os_thread threads[MAX_THREADS];
	u32 started = 1;
	for (; started < thread_count; started++)
		if (!start_thread(&threads[started], run_task, &s->workers[started], s->stack_bytes))
			break;
	for (u32 i = started; i < thread_count; i++)
		leave_barrier(&s->workers[i]); /* nobody must wait for a thread that failed to start */

	run_task(&s->workers[0]);
	wait_for_workers(s); /* unlike joining, this lets Python abandon the search meanwhile */
	for (u32 i = 1; i < started; i++)
		join_thread(&threads[i]);

	s->task_threads = 1;
	s->barrier.active = 1;
	release_postponed_blocks(s); /* memory of states on disk that could not be freed while threads ran */
}

/* Add the counts that the workers keep for themselves to those of the search. No task may be running. */
void gather_counts(search *s)
{
	for (u32 i = 0; i < s->worker_count; i++) {
		worker *w = &s->workers[i];
		report_table_usage(w);                    /* its insertions into the hash tables */
		s->unreduced_count += w->unreduced_count; /* the states that its new ones stand for under symmetry */
		w->unreduced_count = 0;
	}
}

/* Call `task(worker, argument)` on every available worker at once if `is_parallel`, or else on the first.
 * `s->idle_threads` of the workers are not available, to leave cores to other work. */
void run_workers(search *s, void (*task)(worker *, void *), void *argument, int is_parallel)
{
	s->task = task;
	s->task_argument = argument;
	if (is_parallel && s->worker_count > s->idle_threads + 1)
		run_task_in_threads(s, s->worker_count - s->idle_threads);
	else
		task(&s->workers[0], argument);
	gather_counts(s);
}
