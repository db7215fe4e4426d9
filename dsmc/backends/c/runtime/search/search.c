/* Breadth-first search, level by level, by one or many threads. */
#include "search/search.h"
#include "model/values.h"

int why(search *s)
{
	if (s->no_memory)
		return NO_MEMORY;
	return s->found >= s->most_states ? TOO_MANY : PAUSED;
}

/* Go on until the deadline, or until something is known. */
int dsmc_run(search *s, double seconds)
{
	s->deadline = seconds_now() + seconds;
	s->stop = 0;
	s->stores_forms = s->m->expands_forms; /* not for the initial states, from which traces are rebuilt */
	while (frontier(s)) {
		s->loaded.count = 0;
		if (s->transitions >= LOAD(&s->milestone))
			return why(s);
		expand_level(s);
		if (s->stop || s->no_memory || s->ended)
			return why(s);
		int event = next_level(s);
		if (event != PAUSED)
			return event;
	}
	return FINISHED;
}

/* ---- beginning and end */

/* Addresses for so many words, or for fewer if there are not as many. */
static u64 *reserve(reservation *r, u64 words)
{
	u64 wanted = words * sizeof(u64), bytes = wanted;
	while (!reserve_addresses(r, bytes) && bytes > 8 << 20)
		bytes /= 2;
	if (r->at && bytes < wanted) { /* the process has little room for addresses: others need some, too */
		release_addresses(r);
		reserve_addresses(r, bytes / 4);
	}
	return r->at;
}

int commit_pairs(search *s, u64 nodes)
{
	u64 reserved = s->pair_addresses.bytes / sizeof(u64), room = nodes < reserved ? nodes + 1 : reserved;
	if (room <= s->nodes_room)
		return 1;
	if (!commit_pages(s->pairs + s->nodes_room, (room - s->nodes_room) * sizeof(u64)))
		return 0;
	s->nodes_room = room;
	return 1;
}

int fit_pairs(search *s)
{
	return commit_pairs(s, SUBS * (s->nodes.lines * VALUED_LINE + 1));
}

void dsmc_close(search *s);

static int open_workers(search *s, u32 threads)
{
	u32 before = s->threads;
	worker *all = reallocate(s->workers, threads * sizeof(worker));
	if (!all)
		return 0;
	s->workers = all;
	for (u32 i = before; i < threads; i++) {
		memset(&all[i], 0, sizeof(worker));
		s->threads = i + 1;
		if (!open_worker(&all[i], s))
			return 0;
	}
	return 1;
}

void configure_workers(search *s)
{
	for (u32 i = 0; i < s->threads; i++)
		s->workers[i].c.self_loops = s->self_loops;
}

/* What the first worker was told is now known to all. */
static void share_answers(search *s)
{
	s->answers = *s->workers->c.memory;
	for (u32 i = 0; i < s->threads; i++)
		*s->workers[i].c.memory = (memory){.ask = s->answers.ask, .shared = &s->answers, .lock = &s->asking};
}

/* Go on with a search that perhaps another compiler's code began, with so many threads. */
int dsmc_adopt(search *s, u32 threads)
{
	threads = THREADS ? (threads > MOST_THREADS ? MOST_THREADS : threads) : 1;
	for (u32 i = 0; i < s->threads; i++)
		adopt_worker(&s->workers[i]);
	init_mutex(&s->lock);
	init_mutex(&s->asking);
	init_mutex(&s->copying);
	init_condition(&s->turn);
	s->active = 1;
	table_spare(&s->set, BATCH * threads);
	table_spare(&s->nodes, BATCH * threads);
	if (threads > s->threads && !open_workers(s, threads))
		return 0;
	configure_workers(s);
	if (s->threads > 1 && !s->workers->c.memory->shared)
		share_answers(s);
	return 1;
}

/* Whether the keys of states are fingerprints, if they are not smaller anyhow. */
search *dsmc_open(const model *m, u32 threads, const u64 *wanted, u64 most_states, u32 hashed)
{
	search *s = allocate_zeroed(1, sizeof *s);
	if (!s)
		return NULL;
	s->m = m;
	s->most_states = most_states;
	s->milestone = ~0ull;
	s->alone = m->packed <= 1 && !m->boxes;
	s->hashed = hashed && !s->alone;
	u32 words = m->properties / 64 + 1, spare = BATCH * threads;
	s->wanted = allocate(words * sizeof(u64));
	copy(s->wanted, wanted, words);
	s->level = allocate_zeroed(m->properties + 1, sizeof(u32));
	s->kind = allocate_zeroed(m->properties + 1, sizeof(u32));
	for (u32 p = 0; p < m->properties; p++)
		s->kind[p] = NOT;
	s->stack_bytes = STACK;
	s->pairs = reserve(&s->pair_addresses, INLINE);
	in_large_pages(s->pairs, s->pair_addresses.bytes); /* unlike the states, they are read at random */
	s->states.at = reserve(&s->state_addresses, 1ull << 32);
	s->states.lent = 1;
	s->states.reserved = s->state_addresses.bytes / sizeof(u64);
	u32 bits = !s->alone ? 64 : m->bits < 8 ? 8 : m->bits;
	if (plan_tree(s) && s->pairs && s->states.at && table_open(&s->set, FIRST_STATES, bits, 0, spare)
	    && table_open(&s->nodes, FIRST_NODES, 64, 1, spare) && fit_pairs(s)
	    && dsmc_adopt(s, threads))
		return s;
	dsmc_close(s);
	return NULL;
}

/* Who answers for the observers of histories. */
void dsmc_observers(search *s, asked ask)
{
	s->answers.ask = ask;
	for (u32 i = 0; i < s->threads; i++)
		s->workers[i].c.memory->ask = ask;
}

/* How many distinct questions the complete levels have put to observers. */
u64 dsmc_questions(const search *s)
{
	return s->questions;
}

/* Whom to ask, where one state takes longer than the deadline, whether the search is over. */
void dsmc_ask(search *s, over is_over)
{
	s->is_over = is_over;
}

/* The size of the stack of each thread that the search starts, in whole MiB. */
void dsmc_thread_stack(search *s, u64 bytes)
{
	s->stack_bytes = bytes;
}

/* Leave so many cores to other work. The calling thread always searches. */
void dsmc_leave_cores(search *s, u32 count)
{
	s->idle = count;
}

/* Pause once there are so many transitions. Any thread may call this, to end a time slice. */
void dsmc_milestone(search *s, u64 transitions)
{
	STORE(&s->milestone, transitions);
}

/* Make generated code leave at its next CANCEL_POINT, or withdraw that. Any thread may call this. */
void dsmc_cancel(search *s, u32 cancelled)
{
	for (u32 i = 0; i < s->threads; i++)
		s->workers[i].c.cancelled = cancelled;
}

static void find_initial(worker *w)
{
	const model *m = w->s->m;
	m->initial(&w->c);
	find_keys(w);
	if (w->c.failed)
		w->flags[STEP][m->error >> 6] |= 1ull << (m->error & 63);
	look_outside(w);
	flush(w);
}

/* The states that the search starts from. If these are not all, no level is begun. */
int dsmc_begin(search *s)
{
	worker *w = &s->workers[0];
	w->others = w->puts = 1;
	lend_room(s);
	if (AGAIN(&w->back))
		return why(s);
	find_initial(w);
	w->puts = 0;
	gather(s);
	tell_found(w);
	s->initial = s->found;
	return s->no_memory ? NO_MEMORY : next_level(s);
}

void dsmc_close(search *s)
{
	for (u32 i = 0; s->workers && i < s->threads; i++)
		if (s->workers[i].s)
			close_worker(&s->workers[i]);
	table_close(&s->set);
	table_close(&s->nodes);
	release_addresses(&s->pair_addresses);
	release_addresses(&s->state_addresses);
	list_free(&s->level_at);
	list_free(&s->unit_at);
	list_free(&s->told);
	list_free(&s->loaded);
	list_free(&s->stack);
	for (u32 p = 0; s->way && p < s->m->properties; p++)
		list_free(&s->way[p]);
	deallocate(s->way);
	deallocate(s->nothing);
	forget_answers(&s->answers);
	close_covering(s);
	close_copies(s);
	deallocate(s->shapes);
	deallocate(s->slot_of);
	deallocate(s->height_of);
	deallocate(s->by_height);
	deallocate(s->wanted);
	deallocate(s->level);
	deallocate(s->kind);
	deallocate(s->workers);
	deallocate(s);
}
