/* What a worker has: room for successors, for what they are made of, and for what is told of them. */
#include "search/search.h"
#include "model/values.h"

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
	ctx *c = &w->ctx;
	memset(c->depth, 0, w->search->model->functions * sizeof(u32));
	c->probing = w->may_store_early = 0;
	c->flags = w->hits[HIT_STEP];
	w->outside.count = 0;
	reset_buffers(w);
	GO_BACK(&w->abort_point);
}

void abort_out_of_memory(worker *w)
{
	STORE(&w->search->is_out_of_memory, 1);
	go_back(w);
}

static void abandon(ctx *c)
{
	worker *w = (worker *)c;
	STORE(&w->search->is_abandoned, 1);
	go_back(w);
}

void poll_should_abandon(search *s)
{
	double now = seconds_now();
	if (!s->should_abandon || now <= s->deadline || now <= s->next_poll)
		return;
	if (s->should_abandon())
		STORE(&s->is_abandoned, 1);
	s->next_poll = seconds_now() + POLL_SECONDS;
}

static void look_whether_over(worker *w)
{
	search *s = w->search;
	if (w == s->workers)
		poll_should_abandon(s);
	if (LOAD(&s->found_count) >= s->max_states)
		STORE(&s->is_abandoned, 1);
	if (LOAD(&s->is_abandoned) || LOAD(&s->is_out_of_memory))
		go_back(w);
}

static void put_and_look(worker *w)
{
	store_successors_early(w);
	look_whether_over(w);
}

static void more_room(worker *w)
{
	u64 words = w->search->model->words, used = (u64)(w->ctx.out - w->successors);
	int good = longer(&w->successors, 2 * w->successor_capacity * words + 3);
	w->ctx.out = w->successors + used;
	if (!good || !longer(&w->keys, 2 * w->successor_capacity) || !longer(&w->orbit_sizes, 2 * w->successor_capacity))
		abort_out_of_memory(w);
	w->successor_capacity *= 2;
	w->ctx.end = w->successors + (w->successor_capacity - 1) * words;
}

static void more_successors(ctx *c)
{
	worker *w = (worker *)c;
	if (w->may_store_early && w->successor_capacity >= MAX_BUFFERED_STATES)
		put_and_look(w);
	else
		more_room(w);
}

static void *large_room(worker *w, u64 bytes)
{
	void *own = allocate(bytes);
	if (!own || !list_add(&w->large_boxes, WORD(own))) {
		deallocate(own);
		abort_out_of_memory(w);
	}
	return own;
}

static void add_chunk(worker *w)
{
	char **all = reallocate(w->chunks, (w->chunk_count + 1) * sizeof(char *));
	w->chunks = all ? all : w->chunks;
	if (!all || !(all[w->chunk_count] = allocate(CHUNK_BYTES)))
		abort_out_of_memory(w);
	w->chunk_count++;
}

static void *more_heap(ctx *c, u64 bytes)
{
	worker *w = (worker *)c;
	if (bytes > CHUNK_BYTES / 4)
		return large_room(w, bytes);
	if (++w->current_chunk == w->chunk_count)
		add_chunk(w);
	c->heap = w->chunks[w->current_chunk] + bytes;
	c->heap_end = w->chunks[w->current_chunk] + CHUNK_BYTES;
	return w->chunks[w->current_chunk];
}

static void more_choices(ctx *c)
{
	u64 *all = reallocate(c->choice, 2 * c->room * CHOICE_BYTES);
	if (!all)
		abort_out_of_memory((worker *)c);
	c->choice = all;
	c->room *= 2;
}

static void found_beyond(ctx *c, const u64 *state)
{
	worker *w = (worker *)c;
	u64 words = w->search->model->words;
	if (!list_reserve(&w->outside, w->outside.count + words))
		abort_out_of_memory(w);
	copy(w->outside.items + w->outside.count, state, words); /* before anything is written where it stands */
	w->outside.count += words;
	if (w->may_store_early && w->outside.count >= MAX_BUFFERED_STATES * words)
		put_and_look(w);
}

void reset_buffers(worker *w)
{
	w->ctx.out = w->successors;
	w->ctx.end = w->successors + (w->successor_capacity - 1) * w->search->model->words;
	w->keys_begun = w->keys_finished = w->parent.has_boxes = 0;
	w->current_chunk = 0;
	w->ctx.heap = w->chunks[0];
	w->ctx.heap_end = w->ctx.heap + CHUNK_BYTES;
	while (w->large_boxes.count)
		deallocate((void *)BOX(w->large_boxes.items[--w->large_boxes.count]));
}

/* ---- beginning and end */

/* Zeroed memory that shares no cache line with that of another worker. */
static void *padded(u64 count, u64 size)
{
	return allocate_zeroed(count * size + FALSE_SHARING_BYTES, 1);
}

static int open_trees(worker *w, const search *s)
{
	w->parent.cells = padded(s->tree.cell_count, sizeof(u64));
	w->scratch_cells = padded(s->tree.cell_count, sizeof(u64));
	w->parent.references = padded(s->tree.cell_count, sizeof(u32));
	w->group.changed_cells = padded(s->tree.cell_count, sizeof(u64));
	w->group.requests = padded(KEY_GROUP_SIZE * s->tree.cell_count, sizeof(node_request));
	w->parent.tree = padded(s->tree.slot_count, sizeof(u32));
	w->scratch_tree = padded(s->tree.slot_count, sizeof(u32));
	w->group.trees = padded(KEY_GROUP_SIZE * PADDED(s->tree.slot_count, 8), sizeof(u32));
	w->group.cells = padded(KEY_GROUP_SIZE * PADDED(s->tree.cell_count, 4), sizeof(u64));
	w->group.changed_slots = padded(s->tree.slot_count, sizeof(u64));
	return w->parent.cells && w->scratch_cells && w->parent.tree && w->scratch_tree && w->group.trees && w->group.cells && w->group.changed_slots
	    && w->parent.references && w->group.changed_cells && w->group.requests;
}

void install_callbacks(worker *w)
{
	w->ctx.full = more_successors;
	w->ctx.more = more_heap;
	w->ctx.longer = more_choices;
	w->ctx.abandon = abandon;
	w->ctx.beyond = found_beyond;
	w->ctx.observe = observe;
}

int open_worker(worker *w, search *s)
{
	const model *m = s->model;
	u32 flags = m->properties / 64 + 1;
	w->search = s;
	w->successor_capacity = 2 * BATCH_STATES;
	w->state = padded(m->words + 1, sizeof(u64));
	w->successors = allocate((w->successor_capacity * m->words + 3) * sizeof(u64));
	w->keys = allocate(w->successor_capacity * sizeof(u64));
	w->orbit_sizes = allocate(w->successor_capacity * sizeof(u64));
	w->form = padded(m->words + 1, sizeof(u64));
	w->chunks = allocate_zeroed(1, sizeof(char *));
	if (!w->chunks || !(w->chunks[0] = allocate(CHUNK_BYTES)))
		return 0;
	w->chunk_count = 1;
	for (u32 i = 0; i < 3; i++)
		if (!(w->hits[i] = padded(flags, sizeof(u64))))
			return 0;
	w->ctx.flags = w->hits[HIT_STEP];
	w->ctx.wanted = s->wanted;
	w->ctx.settings = &s->settings;
	w->ctx.room = FIRST_CHOICES;
	w->ctx.choice = allocate(FIRST_CHOICES * CHOICE_BYTES);
	w->ctx.depth = padded(m->functions + 1, sizeof(u32));
	w->ctx.memory = allocate_zeroed(1, sizeof(memory));
	w->ctx.rankings = allocate_zeroed(1 << RANKING_BITS, sizeof(ranking));
	if (m->subsumption && !(w->ctx.workspace = padded(m->subsumption->workspace, 1)))
		return 0;
	if (!w->state || !w->successors || !w->keys || !w->orbit_sizes || !w->form || !w->ctx.choice || !w->ctx.depth
	    || !w->ctx.memory || !w->ctx.rankings)
		return 0;
	install_callbacks(w);
	reset_buffers(w);
	return open_trees(w, s);
}

void close_worker(worker *w)
{
	for (u32 i = 0; i < w->chunk_count; i++)
		deallocate(w->chunks[i]);
	for (u32 i = 0; i < 3; i++)
		deallocate(w->hits[i]);
	deallocate(w->chunks);
	deallocate(w->state);
	deallocate(w->successors);
	deallocate(w->keys);
	deallocate(w->orbit_sizes);
	deallocate(w->form);
	deallocate(w->ctx.choice);
	deallocate(w->ctx.depth);
	deallocate(w->ctx.rankings);
	deallocate(w->ctx.workspace);
	if (w->ctx.memory)
		forget_answers(w->ctx.memory);
	deallocate(w->ctx.memory);
	list_free(&w->new_states);
	while (w->large_boxes.count)
		deallocate((void *)BOX(w->large_boxes.items[--w->large_boxes.count]));
	list_free(&w->large_boxes);
	list_free(&w->outside);
	deallocate(w->parent.cells);
	deallocate(w->scratch_cells);
	deallocate(w->parent.references);
	deallocate(w->group.changed_cells);
	deallocate(w->group.requests);
	deallocate(w->parent.tree);
	deallocate(w->scratch_tree);
	deallocate(w->group.trees);
	deallocate(w->group.cells);
	deallocate(w->group.changed_slots);
}

