/* The path of the current run, with its loops erased, as `_Path` in `engine/simulate.py`.
 *
 * When a run returns to a state of its path, the path is cut back to that state. The rest is still a run of
 * the system, so a witness needs none of the erased steps.
 *
 * A cut only lowers `length`, and leaves stale entries in the index and unused boxes in the arena. Such an
 * entry does no harm, since a lookup checks the position and compares the state. When the index is half full,
 * both kinds of garbage are collected. So memory depends on the length of the path, and not on that of the
 * run.
 *
 * The *index* finds a state on the path. It is a hash table with linear probing, whose slots have a position
 * plus one, or 0 if they are empty. A state has `packed` words of bits, and then pointers to *boxes*, its
 * values without a fixed width. For each state, the path keeps its hash and its *choice*: which successor or
 * initial state it was.
 */
#include "simulation/simulate.h"

#define FIRST_PATH_CAPACITY 64
#define NOT_ON_PATH (~0ull)

/* ---- The index */

/* Return the position of a state in the path, or NOT_ON_PATH. */
static u64 find_on_path(const walk *w, const u64 *state, u64 hash)
{
	const run_path *path = &w->path;
	u64 mask = path->index_size - 1;
	for (u64 slot = hash & mask; path->index[slot]; slot = (slot + 1) & mask) {
		u64 position = path->index[slot] - 1;
		if (position >= path->length)
			continue; /* the state was erased with a loop */
		if (path->hashes[position] == hash && are_states_equal(w->model, PATH_STATE(w, position), state))
			return position;
	}
	return NOT_ON_PATH;
}

/* Add the state at a position of the path to the index, which must have an empty slot. */
static void add_to_index(run_path *path, u64 position)
{
	u64 mask = path->index_size - 1;
	u64 slot = path->hashes[position] & mask;
	while (path->index[slot])
		slot = (slot + 1) & mask;
	path->index[slot] = (u32)position + 1;
	path->index_used++;
}

/* Build the index again without its stale entries, so that it is at most a quarter full. */
static void rebuild_index(walk *w)
{
	run_path *path = &w->path;
	u64 size = FIRST_PATH_SLOTS;
	while (size < 4 * path->length)
		size *= 2;
	if (size != path->index_size) {
		path->index = resize_or_fail(w, path->index, size, sizeof(u32));
		path->index_size = size;
	}

	memset(path->index, 0, size * sizeof(u32));
	path->index_used = 0;
	for (u64 position = 0; position < path->length; position++)
		add_to_index(path, position);
}

/* ---- The states */

/* Free the boxes of erased states, by copying those of the path to a new arena. */
static void compact_boxes(walk *w)
{
	const model *m = w->model;
	run_path *path = &w->path;
	path->old_boxes = path->boxes; /* kept in the path, so that it is freed even if memory runs out */
	open_arena(&path->boxes, w);

	for (u32 variable = 0; variable < m->boxes; variable++) {
		/* Consecutive states that share a box also share its copy. */
		const box *original = NULL;
		const box *moved = NULL;
		for (u64 position = 0; position < path->length; position++) {
			u64 *word = &PATH_STATE(w, position)[m->packed + variable];
			if (BOX(*word) != original) {
				original = BOX(*word);
				moved = copy_box_deeply(&path->boxes, original, m->shapes[variable]);
			}
			*word = WORD(moved);
		}
	}
	close_arena(&path->old_boxes);
}

/* Double the number of states for which the path has room. */
static void grow_path(walk *w)
{
	run_path *path = &w->path;
	u64 capacity = path->capacity ? 2 * path->capacity : FIRST_PATH_CAPACITY;
	path->states = resize_or_fail(w, path->states, capacity * w->stride, sizeof(u64));
	path->hashes = resize_or_fail(w, path->hashes, capacity, sizeof(u64));
	path->choices = resize_or_fail(w, path->choices, capacity, sizeof(u32));
	path->capacity = capacity;
}

/* Append a copy of a state that is not on the path. This may move the other states and their boxes. */
static void append_to_path(walk *w, const u64 *state, u64 hash, u32 choice)
{
	run_path *path = &w->path;
	if (path->length == path->capacity)
		grow_path(w);

	u64 position = path->length;
	const u64 *parent = position ? PATH_STATE(w, position - 1) : NULL;
	copy_state(w->model, &path->boxes, PATH_STATE(w, position), state, parent);
	path->hashes[position] = hash;
	path->choices[position] = choice;
	add_to_index(path, position);
	path->length++;

	if (2 * path->index_used >= path->index_size) {
		rebuild_index(w);
		if (w->model->boxes)
			compact_boxes(w);
	}
}

/* Move the run to a state, which has the index `choice` among the successors or the initial states. */
void enter_state(walk *w, const u64 *state, u32 choice)
{
	u64 hash = hash_state(w->model, state);
	if (!add_hash(&w->visited, hash))
		fail_walk(w);

	u64 position = find_on_path(w, state, hash);
	if (position == NOT_ON_PATH)
		append_to_path(w, state, hash, choice);
	else
		w->path.length = position + 1; /* erase the loop */
}

/* Make the path empty, for a new run. */
void clear_path(walk *w)
{
	w->path.length = 0;
	rebuild_index(w);
	reset_arena(&w->path.boxes);
}

/* Free the arrays and the boxes of a path. */
void close_path(run_path *path)
{
	deallocate(path->states);
	deallocate(path->hashes);
	deallocate(path->choices);
	deallocate(path->index);
	close_arena(&path->boxes);
	close_arena(&path->old_boxes);
}
