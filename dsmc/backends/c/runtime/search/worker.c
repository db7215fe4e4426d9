/* What a worker has: room for successors, for what they are made of, and for what is told of them. */
#include "search/search.h"
#include "model/values.h"

/* ---- lists */

static int commit_list(list *l, u64 count)
{
	u64 room = count + COMMIT < l->reserved ? count + COMMIT : l->reserved;
	if (count > room || !commit_pages(l->at + l->room, (room - l->room) * sizeof(u64)))
		return 0;
	l->room = room;
	return 1;
}

OWN_FRAME static int grow_list(list *l, u64 count)
{
	if (l->lent)
		return commit_list(l, count);
	u64 room = count + l->room / 2 + 64;
	u64 *at = reallocate(l->at, room * sizeof(u64));
	if (!at)
		return 0;
	l->at = at;
	l->room = room;
	return 1;
}

int list_reserve(list *l, u64 count)
{
	return LIKELY(count <= l->room) || grow_list(l, count);
}

int list_add(list *l, u64 v)
{
	if (!list_reserve(l, l->count + 1))
		return 0;
	l->at[l->count++] = v;
	return 1;
}

void list_free(list *l)
{
	if (!l->lent)
		deallocate(l->at);
	memset(l, 0, sizeof *l);
}

/* ---- what generated code calls */

/* Not inlined: where gcc sees both, it takes a difference of old pointers for a use after free. */
__attribute__((noinline)) static int longer(u64 **at, u64 count)
{
	u64 *made = reallocate(*at, count * sizeof(u64));
	*at = made ? made : *at;
	return made != NULL;
}

/* The state that is expanded is left as it is: what comes next begins anew. */
static void go_back(worker *w)
{
	ctx *c = &w->c;
	memset(c->depth, 0, w->s->m->functions * sizeof(u32));
	c->probing = w->puts = 0;
	c->flags = w->flags[STEP];
	w->outside.count = 0;
	reset_room(w);
	GO_BACK(&w->back);
}

void no_more(worker *w)
{
	STORE(&w->s->no_memory, 1);
	go_back(w);
}

static void abandon(ctx *c)
{
	worker *w = (worker *)c;
	STORE(&w->s->ended, 1);
	go_back(w);
}

void ask_whether_over(search *s)
{
	double now = seconds_now();
	if (!s->is_over || now <= s->deadline || now <= s->ask_again)
		return;
	if (s->is_over())
		STORE(&s->ended, 1);
	s->ask_again = seconds_now() + SOON;
}

static void look_whether_over(worker *w)
{
	search *s = w->s;
	if (w == s->workers)
		ask_whether_over(s);
	if (LOAD(&s->found) >= s->most_states)
		STORE(&s->ended, 1);
	if (LOAD(&s->ended) || LOAD(&s->no_memory))
		go_back(w);
}

static void put_and_look(worker *w)
{
	put_so_far(w);
	look_whether_over(w);
}

static void more_room(worker *w)
{
	u64 words = w->s->m->words, used = (u64)(w->c.out - w->out);
	int good = longer(&w->out, 2 * w->room * words + 3);
	w->c.out = w->out + used;
	if (!good || !longer(&w->keys, 2 * w->room) || !longer(&w->orbit, 2 * w->room))
		no_more(w);
	w->room *= 2;
	w->c.end = w->out + (w->room - 1) * words;
}

static void more_successors(ctx *c)
{
	worker *w = (worker *)c;
	if (w->puts && w->room >= MANY)
		put_and_look(w);
	else
		more_room(w);
}

static void *large_room(worker *w, u64 bytes)
{
	void *own = allocate(bytes);
	if (!own || !list_add(&w->large, WORD(own))) {
		deallocate(own);
		no_more(w);
	}
	return own;
}

static void add_chunk(worker *w)
{
	char **all = reallocate(w->chunk, (w->chunks + 1) * sizeof(char *));
	w->chunk = all ? all : w->chunk;
	if (!all || !(all[w->chunks] = allocate(CHUNK)))
		no_more(w);
	w->chunks++;
}

static void *more_heap(ctx *c, u64 bytes)
{
	worker *w = (worker *)c;
	if (bytes > CHUNK / 4)
		return large_room(w, bytes);
	if (++w->chunk_at == w->chunks)
		add_chunk(w);
	c->heap = w->chunk[w->chunk_at] + bytes;
	c->heap_end = w->chunk[w->chunk_at] + CHUNK;
	return w->chunk[w->chunk_at];
}

static void more_choices(ctx *c)
{
	u32 *all = reallocate(c->choice, 4 * c->room * sizeof(u32));
	if (!all)
		no_more((worker *)c);
	c->choice = all;
	c->room *= 2;
}

static void found_beyond(ctx *c, const u64 *state)
{
	worker *w = (worker *)c;
	u64 words = w->s->m->words;
	if (!list_reserve(&w->outside, w->outside.count + words))
		no_more(w);
	copy(w->outside.at + w->outside.count, state, words); /* before anything is written where it stands */
	w->outside.count += words;
	if (w->puts && w->outside.count >= MANY * words)
		put_and_look(w);
}

void reset_room(worker *w)
{
	w->c.out = w->out;
	w->c.end = w->out + (w->room - 1) * w->s->m->words;
	w->begun = w->folded = w->has_boxes = 0;
	w->chunk_at = 0;
	w->c.heap = w->chunk[0];
	w->c.heap_end = w->c.heap + CHUNK;
	while (w->large.count)
		deallocate((void *)BOX(w->large.at[--w->large.count]));
}

/* ---- beginning and end */

/* Zeroed memory that shares no cache line with that of another worker. */
static void *padded(u64 count, u64 size)
{
	return allocate_zeroed(count * size + APART, 1);
}

static int open_trees(worker *w, const search *s)
{
	w->cells = padded(s->cells, sizeof(u64));
	w->spread = padded(s->cells, sizeof(u64));
	w->references = padded(s->cells, sizeof(u32));
	w->differing = padded(s->cells, sizeof(u64));
	w->requests = padded(GROUP * s->cells, sizeof(request));
	w->here = padded(s->slots, sizeof(u32));
	w->there = padded(s->slots, sizeof(u32));
	w->trees = padded(GROUP * PADDED(s->slots, 8), sizeof(u32));
	w->words = padded(GROUP * PADDED(s->cells, 4), sizeof(u64));
	w->changed = padded(s->slots, sizeof(u64));
	return w->cells && w->spread && w->here && w->there && w->trees && w->words && w->changed
	    && w->references && w->differing && w->requests;
}

void adopt_worker(worker *w)
{
	w->c.full = more_successors;
	w->c.more = more_heap;
	w->c.longer = more_choices;
	w->c.abandon = abandon;
	w->c.beyond = found_beyond;
	w->c.observe = observe;
}

int open_worker(worker *w, search *s)
{
	const model *m = s->m;
	u32 flags = m->properties / 64 + 1;
	w->s = s;
	w->room = 2 * BATCH;
	w->batch = BATCH * m->words;
	w->state = padded(m->words + 1, sizeof(u64));
	w->out = allocate((w->room * m->words + 3) * sizeof(u64));
	w->keys = allocate(w->room * sizeof(u64));
	w->orbit = allocate(w->room * sizeof(u64));
	w->form = padded(m->words + 1, sizeof(u64));
	w->chunk = allocate_zeroed(1, sizeof(char *));
	if (!w->chunk || !(w->chunk[0] = allocate(CHUNK)))
		return 0;
	w->chunks = 1;
	for (u32 i = 0; i < 3; i++)
		if (!(w->flags[i] = padded(flags, sizeof(u64))))
			return 0;
	w->c.flags = w->flags[STEP];
	w->c.wanted = s->wanted;
	w->c.precision = s->workers[0].c.precision;
	w->c.room = FIRST_CHOICES;
	w->c.choice = allocate(2 * FIRST_CHOICES * sizeof(u32));
	w->c.depth = padded(m->functions + 1, sizeof(u32));
	w->c.memory = allocate_zeroed(1, sizeof(memory));
	w->c.rankings = allocate_zeroed(1 << RANKING_BITS, sizeof(ranking));
	if (m->subsumption && !(w->c.workspace = padded(m->subsumption->workspace, 1)))
		return 0;
	if (!w->state || !w->out || !w->keys || !w->orbit || !w->form || !w->c.choice || !w->c.depth
	    || !w->c.memory || !w->c.rankings)
		return 0;
	adopt_worker(w);
	reset_room(w);
	w->c.memory->ask = s->answers.ask;
	return open_trees(w, s);
}

void close_worker(worker *w)
{
	for (u32 i = 0; i < w->chunks; i++)
		deallocate(w->chunk[i]);
	for (u32 i = 0; i < 3; i++)
		deallocate(w->flags[i]);
	deallocate(w->chunk);
	deallocate(w->state);
	deallocate(w->out);
	deallocate(w->keys);
	deallocate(w->orbit);
	deallocate(w->form);
	deallocate(w->c.choice);
	deallocate(w->c.depth);
	deallocate(w->c.rankings);
	deallocate(w->c.workspace);
	if (w->c.memory)
		forget_answers(w->c.memory);
	deallocate(w->c.memory);
	list_free(&w->next);
	while (w->large.count)
		deallocate((void *)BOX(w->large.at[--w->large.count]));
	list_free(&w->large);
	list_free(&w->outside);
	deallocate(w->cells);
	deallocate(w->spread);
	deallocate(w->references);
	deallocate(w->differing);
	deallocate(w->requests);
	deallocate(w->here);
	deallocate(w->there);
	deallocate(w->trees);
	deallocate(w->words);
	deallocate(w->changed);
}

