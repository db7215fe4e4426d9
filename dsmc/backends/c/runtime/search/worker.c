/* The memory of a worker, and the callbacks through which generated code asks for more.
 *
 * Terms:
 *
 *   context  the `ctx` that generated code gets; it is a worker's first field, so a callback can cast it
 *   box      a value without a fixed width, such as a bag, to which a state points
 *   hit      a violation or a witness of a property
 *   tree     a state during compression: its parts are *cells*, and their numbers are in *slots*
 *            (`storage/tree.c`)
 *
 * Data: successors go to a buffer, which doubles when it is full. Boxes come from an arena, which is a list
 * of chunks that is emptied all at once.
 *
 * Correctness: generated code cannot return an error. So a worker that cannot go on *aborts*: it jumps to its
 * `abort_point`, which every caller of generated code or of `load_state` must have set. It holds no lock
 * then. Its buffered successors are lost, so `is_abandoned` or `is_out_of_memory` is always set first.
 */
#include "search/search.h"

#define MAX_CHUNK_BOX_BYTES (CHUNK_BYTES / 4) /* a larger box would waste too much of a chunk */

/* ---- Aborting */

/* Discard the expansion that is under way, and jump to the abort point. The worker can still rebuild
 * traces. */
static void abort_expansion(worker *w)
{
	ctx *c = &w->ctx;
	memset(c->depth, 0, w->search->model->functions * sizeof(u32)); /* the recursion depths */
	c->probing = 0; /* it may have been testing whether an action is enabled, */
	c->flags = w->hits[HIT_STEP]; /* or noting hits of another kind */

	deallocate(w->suspended_choices); /* set aside by `store_successors_early`, if that was running */
	w->suspended_choices = NULL;
	w->may_store_early = 0;
	w->outside.count = 0;       /* the successors that `explore while` excludes */
	w->group.request_count = 0; /* the postponed lookups of compression */
	reset_buffers(w);
	LONG_JUMP(&w->abort_point);
}

/* End the search for lack of memory, and jump to the worker's abort point. */
void abort_out_of_memory(worker *w)
{
	STORE(&w->search->is_out_of_memory, 1);
	abort_expansion(w);
}

/* End the search because generated code was cancelled, and jump to the worker's abort point. */
static void abandon_search(ctx *c)
{
	worker *w = (worker *)c;
	STORE(&w->search->is_abandoned, 1);
	abort_expansion(w);
}

/* Abort in the middle of a state with very many successors, if the search has reached a limit. */
static void abort_at_limit(worker *w)
{
	search *s = w->search;
	int is_driver = w == &s->workers[0];
	if (is_driver)
		poll_should_abandon(s); /* it calls Python, so only the thread that Python has called may do this */
	if (LOAD(&s->found_count) >= s->max_states)
		STORE(&s->is_abandoned, 1);
	if (LOAD(&s->is_abandoned) || LOAD(&s->is_out_of_memory))
		abort_expansion(w);
}

/* ---- The buffer of successors */

/* Resize an array of words. If memory runs out, leave it as it is and return false.
 * If gcc inlines this, it wrongly warns of a use after free in the callers. */
NOINLINE static int resize_word_array(u64 **array, u64 count)
{
	u64 *resized = reallocate(*array, count * sizeof(u64));
	if (!resized)
		return 0;
	*array = resized;
	return 1;
}

/* Make room for `capacity` successors and their keys. The buffer may move. Return false if memory runs
 * out. */
static int resize_successor_buffer(worker *w, u64 capacity)
{
	u64 padding = VECTOR_WORDS - 1; /* the last state is read in whole vectors too */
	int is_resized = resize_word_array(&w->successors, capacity * w->search->model->words + padding)
	    && resize_word_array(&w->keys, capacity)
	    && resize_word_array(&w->orbit_sizes, capacity);
	w->ctx.buffer = w->successors;
	if (is_resized)
		w->successor_capacity = capacity;
	return is_resized;
}

/* Make room in a full buffer of successors, by doubling it. Once it is large, its states are instead moved to
 * the visited set, if the caller of generated code allows that. */
static void make_successor_room(ctx *c)
{
	worker *w = (worker *)c;
	if (w->may_store_early && w->successor_capacity >= MAX_BUFFERED_STATES) {
		store_successors_early(w);
		abort_at_limit(w);
		return;
	}

	u64 used_words = (u64)(c->out - w->successors);
	if (!resize_successor_buffer(w, 2 * w->successor_capacity))
		abort_out_of_memory(w);
	/* The buffer may have moved. `out` is the place of the next successor, and `end` that of the last that
	 * fits. */
	c->out = w->successors + used_words;
	c->end = w->successors + (w->successor_capacity - 1) * w->search->model->words;
}

/* Set aside a successor that `explore while` excludes. It will be checked, but not stored. */
static void add_outside_state(ctx *c, const u64 *state)
{
	worker *w = (worker *)c;
	u64 state_words = w->search->model->words;
	if (!list_extend(&w->outside, state, state_words))
		abort_out_of_memory(w);

	if (w->may_store_early && w->outside.count >= MAX_BUFFERED_STATES * state_words) {
		store_successors_early(w); /* this also checks and empties `w->outside` */
		abort_at_limit(w);
	}
}

/* Double the room for the nondeterministic choices of one step. */
static void grow_choices(ctx *c)
{
	u32 capacity = 2 * c->room;
	u64 *choices = reallocate(c->choice, capacity * CHOICE_BYTES);
	if (!choices)
		abort_out_of_memory((worker *)c);
	c->choice = choices;
	c->room = capacity;
}

/* ---- The arena for boxes */

/* Allocate a block, and add its address to a list. Return it, or NULL if memory runs out. */
static void *allocate_listed(list *blocks, u64 bytes)
{
	void *block = allocate(bytes);
	if (block && list_add(blocks, WORD(block)))
		return block;
	deallocate(block);
	return NULL;
}

/* Free the blocks whose addresses are in a list, and empty it. */
static void free_listed(list *blocks)
{
	for (u64 i = 0; i < blocks->count; i++)
		deallocate((void *)(address)blocks->items[i]);
	blocks->count = 0;
}

/* Let generated code allocate its boxes from the start of a chunk. */
static void enter_chunk(worker *w, u32 index)
{
	w->current_chunk = index;
	w->ctx.heap = (char *)(address)w->chunks.items[index];
	w->ctx.heap_end = w->ctx.heap + CHUNK_BYTES;
}

/* Return memory for a box that does not fit in the rest of the current chunk. */
static void *allocate_past_chunk(ctx *c, u64 bytes)
{
	worker *w = (worker *)c;
	if (bytes > MAX_CHUNK_BOX_BYTES) {
		void *block = allocate_listed(&w->large_boxes, bytes);
		if (!block)
			abort_out_of_memory(w);
		return block;
	}

	u32 next_chunk = w->current_chunk + 1;
	if (next_chunk == w->chunks.count && !allocate_listed(&w->chunks, CHUNK_BYTES))
		abort_out_of_memory(w);
	enter_chunk(w, next_chunk);

	void *start = c->heap;
	c->heap += bytes;
	return start;
}

/* Empty the buffer of successors and the arena. This frees all boxes, including those of the loaded state. */
void reset_buffers(worker *w)
{
	w->ctx.out = w->successors;
	w->ctx.end = w->successors + (w->successor_capacity - 1) * w->search->model->words;
	w->keys_begun = 0;
	w->keys_finished = 0;

	w->parent.has_boxes = 0; /* the next state that is loaded cannot reuse them */
	enter_chunk(w, 0);
	if (w->large_boxes.count)
		free_listed(&w->large_boxes);
}

/* ---- Opening and closing */

/* Allocate a zeroed array with padding after it. That keeps other workers' data out of its cache lines, and
 * lets it be copied in whole vectors. */
static void *allocate_padded(u64 count, u64 size)
{
	return allocate_zeroed(count * size + FALSE_SHARING_BYTES, 1);
}

/* Point generated code at the callbacks of this build of the runtime. */
void install_callbacks(worker *w)
{
	w->ctx.full = make_successor_room;
	w->ctx.more = allocate_past_chunk;
	w->ctx.longer = grow_choices;
	w->ctx.abandon = abandon_search;
	w->ctx.beyond = add_outside_state;
	w->ctx.observe = observe;
}

/* Allocate the arrays that generated code needs in its context. Return false if memory runs out. */
static int open_context(ctx *c, const model *m)
{
	if (m->subsumption) { /* only a symbolic model has that */
		c->workspace = allocate_padded(m->subsumption->workspace, 1);
		if (!c->workspace)
			return 0;
	}
	c->room = FIRST_CHOICES;
	c->choice = allocate(FIRST_CHOICES * CHOICE_BYTES); /* the nondeterministic choices of a step */
	c->depth = allocate_padded(m->functions, sizeof(u32)); /* the recursion depth of each function */
	c->memory = allocate_zeroed(1, sizeof(memory)); /* a cache of Python's answers (`observe.c`) */
	c->rankings = allocate_zeroed(1 << RANKING_BITS, sizeof(ranking)); /* a cache for canonical forms */
	return c->choice && c->depth && c->memory && c->rankings;
}

/* Free what `open_context` has allocated. */
static void close_context(ctx *c)
{
	if (c->memory)
		forget_answers(c->memory);
	deallocate(c->memory);
	deallocate(c->workspace);
	deallocate(c->choice);
	deallocate(c->depth);
	deallocate(c->rankings);
}

/* Allocate a worker's memory for hits, states and boxes. Return false if memory runs out. */
static int open_buffers(worker *w, const model *m)
{
	for (u32 kind = 0; kind < HIT_KINDS; kind++) {
		w->hits[kind] = allocate_padded(BITSET_WORDS(m->properties), sizeof(u64));
		if (!w->hits[kind])
			return 0;
	}
	w->state = allocate_padded(m->words, sizeof(u64));
	w->form = allocate_padded(m->words, sizeof(u64));
	if (!w->state || !w->form)
		return 0;
	return resize_successor_buffer(w, 2 * BATCH_STATES) && allocate_listed(&w->chunks, CHUNK_BYTES);
}

/* Free a worker's memory for hits, states and boxes. */
static void close_buffers(worker *w)
{
	for (u32 kind = 0; kind < HIT_KINDS; kind++)
		deallocate(w->hits[kind]);
	deallocate(w->state);
	deallocate(w->form);
	deallocate(w->successors);
	deallocate(w->keys);
	deallocate(w->orbit_sizes);
	list_free(&w->new_states);
	list_free(&w->outside);
	list_free(&w->work_records);

	free_listed(&w->chunks);
	list_free(&w->chunks);
	free_listed(&w->large_boxes);
	list_free(&w->large_boxes);
}

/* Allocate a worker's arrays for tree compression: for the state that is being expanded, for a group of its
 * successors, and for one further state. Return false if memory runs out. */
static int open_trees(worker *w, const tree_plan *plan)
{
	parent_tree *parent = &w->parent;
	parent->tree = allocate_padded(plan->slot_count, sizeof(u32));
	parent->cells = allocate_padded(plan->cell_count, sizeof(u64));
	parent->references = allocate_padded(plan->cell_count, sizeof(u32));
	if (!parent->tree || !parent->cells || !parent->references)
		return 0;

	key_group *group = &w->group;
	group->trees = allocate_padded(KEY_GROUP_SIZE * plan->slot_stride, sizeof(u32));
	group->cells = allocate_padded(KEY_GROUP_SIZE * plan->cell_stride, sizeof(u64));
	group->changed_cells = allocate_padded(plan->cell_count, sizeof(u64));
	group->changed_slots = allocate_padded(plan->slot_count, sizeof(u64));
	group->requests = allocate_padded(KEY_GROUP_SIZE * plan->cell_count, sizeof(node_request));
	if (!group->trees || !group->cells || !group->changed_cells || !group->changed_slots || !group->requests)
		return 0;

	w->scratch_tree = allocate_padded(plan->slot_count, sizeof(u32));
	w->scratch_cells = allocate_padded(plan->cell_count, sizeof(u64));
	return w->scratch_tree && w->scratch_cells;
}

/* Free what `open_trees` has allocated. */
static void close_trees(worker *w)
{
	deallocate(w->parent.tree);
	deallocate(w->parent.cells);
	deallocate(w->parent.references);
	deallocate(w->group.trees);
	deallocate(w->group.cells);
	deallocate(w->group.changed_cells);
	deallocate(w->group.changed_slots);
	deallocate(w->group.requests);
	for (u32 member = 0; member < KEY_GROUP_SIZE; member++)
		list_free(&w->group.postponed_leaves[member]);
	deallocate(w->scratch_tree);
	deallocate(w->scratch_cells);
}

/* Initialise a worker of a search. Return false if memory runs out; it must be closed even then. */
int open_worker(worker *w, search *s)
{
	memset(w, 0, sizeof *w);
	w->search = s;
	if (!open_context(&w->ctx, s->model) || !open_buffers(w, s->model) || !open_trees(w, &s->tree))
		return 0;

	w->ctx.settings = &s->settings;
	w->ctx.wanted = s->wanted;        /* the properties that generated code evaluates */
	w->ctx.flags = w->hits[HIT_STEP]; /* where it notes their hits */
	install_callbacks(w);
	reset_buffers(w);
	return 1;
}

/* Free the memory of a worker, which may be only partly opened. */
void close_worker(worker *w)
{
	close_context(&w->ctx);
	close_buffers(w);
	close_trees(w);
}
