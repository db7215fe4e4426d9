/* The memory of a walk: allocations that never return a failure, and arenas for boxes.
 *
 * A *walk* is a series of random runs (`simulate.h`). A *box* is a value without a fixed width, such as a
 * sequence.
 *
 * Generated code cannot handle a failed allocation, so a failure jumps to the walk's recovery point. Nothing
 * leaks, provided that each result is stored in the walk before the next allocation.
 *
 * An arena is a chain of chunks. Generated code takes boxes from the newest one, by advancing `heap`.
 */
#include "simulation/simulate.h"

/* End a walk because memory has run out. This does not return. */
void fail_walk(walk *w)
{
	w->is_out_of_memory = 1;
	LONG_JUMP(&w->recovery);
}

/* Return a zeroed array of `count` elements, or end the walk. */
void *allocate_or_fail(walk *w, u64 count, u64 size)
{
	void *array = allocate_zeroed(count + 1, size); /* an empty allocation could look like a failure */
	if (!array)
		fail_walk(w);
	return array;
}

/* Resize an array, which may be NULL, to a positive `count` of elements, or end the walk. */
void *resize_or_fail(walk *w, void *array, u64 count, u64 size)
{
	void *resized = reallocate(array, count * size);
	if (!resized)
		fail_walk(w);
	return resized;
}

/* Add a chunk to an arena, from which the next boxes are taken. */
static void add_arena_chunk(arena *a, u64 bytes)
{
	arena_chunk *chunk = resize_or_fail(a->owner, NULL, 1, sizeof(arena_chunk) + bytes);
	chunk->previous = a->newest;
	a->newest = chunk;
	a->ctx.heap = (char *)chunk->words;
	a->ctx.heap_end = a->ctx.heap + bytes;
}

/* Return memory for a box that does not fit in the current chunk. Generated code calls this. */
void *allocate_in_new_chunk(ctx *c, u64 bytes)
{
	arena *a = (arena *)c; /* the context is its first field */
	add_arena_chunk(a, bytes > CHUNK_BYTES ? bytes : CHUNK_BYTES);
	c->heap += bytes;
	return a->newest->words;
}

/* Start an empty arena with one chunk. */
void open_arena(arena *a, walk *owner)
{
	a->owner = owner;
	a->newest = NULL;
	a->ctx.more = allocate_in_new_chunk;
	add_arena_chunk(a, CHUNK_BYTES);
}

/* Discard all boxes of an open arena, and keep its first chunk for reuse. */
void reset_arena(arena *a)
{
	while (a->newest->previous) {
		arena_chunk *previous = a->newest->previous;
		deallocate(a->newest);
		a->newest = previous;
	}
	a->ctx.heap = (char *)a->newest->words;
	a->ctx.heap_end = a->ctx.heap + CHUNK_BYTES;
}

/* Free all chunks of an arena, if it is open. */
void close_arena(arena *a)
{
	if (!a->newest)
		return;
	reset_arena(a);
	deallocate(a->newest);
	a->newest = NULL;
}
