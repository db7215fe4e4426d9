/* Stores some arrays of words, such as zones, in one piece. They are large and differ early, so a chain of
 * nodes (`boxes.c`) would share little, and would miss the processor's cache at each word.
 *
 * Such an array is a *box*, which at first lies in a worker's temporary memory, the *arena*. A compressed
 * state holds a *reference* of 32 bits in its place. A *node* is the 32-bit number that `intern_pair` gives
 * to a word. BOX and WORD convert between a pointer to a box and a word.
 *
 * Data: `search.interned_boxes` maps the hash of a box to the address of its one permanent copy. The
 * reference of the box is the node of that address, so it has no meaning in another process.
 *
 * Correctness: boxes with equal hashes are compared in full. The lock ensures that equal boxes get one copy,
 * and that it is complete before another thread learns its address.
 */
#include "search/search.h"

/* A product carries bits only upwards, so the hash is rotated to let its high bits affect the low ones. */
enum { HASH_ROTATION_BITS = 23 };

/* Return a hash of an array of words. */
static u64 hash_word_array(const box *array)
{
	u64 hash = array->count;
	for (u32 i = 0; i < array->count; i++) {
		u64 rotated = hash << HASH_ROTATION_BITS | hash >> (64 - HASH_ROTATION_BITS);
		hash = (rotated ^ array->item[i]) * GOLDEN_MULTIPLIER;
	}
	return hash;
}

/* Return a copy of an array of words outside the arena, or NULL if memory runs out. */
static box *clone_word_array(const box *array)
{
	box *clone = allocate(sizeof(box) + array->count * sizeof(u64));
	if (!clone)
		return NULL;
	clone->count = array->count;
	clone->room = array->count;
	copy(clone->item, array->item, array->count);
	return clone;
}

/* Return the permanent copy of an array of words, and make it if it is new. Return NULL if memory runs
 * out. */
static const box *find_permanent_copy(key_map *copies, const box *array, u64 hash)
{
	/* If another box has the same hash, try the following keys. */
	for (u64 key = hash;; key++) {
		u64 *stored = insert_key(copies, key); /* the place of the key's value, which is 0 if the key is new */
		if (!stored)
			return NULL;
		if (!*stored) {
			*stored = WORD(clone_word_array(array));
			return BOX(*stored);
		}
		const box *candidate = BOX(*stored);
		if (candidate->count == array->count && same(candidate->item, array->item, array->count))
			return candidate;
	}
}

/* Return the reference of a box that is stored in one piece. That of an empty box is 0. */
NOINLINE u32 intern_box(worker *w, const box *value)
{
	if (!value->count)
		return 0;
	search *s = w->search;
	u64 hash = hash_word_array(value);

	lock_mutex(&s->interning_lock);
	const box *permanent = find_permanent_copy(&s->interned_boxes, value, hash);
	unlock_mutex(&s->interning_lock);

	if (!permanent)
		abort_out_of_memory(w);
	return intern_pair(w, WORD(permanent));
}

/* Free all permanent copies, and their map. An unused entry holds NULL. */
void free_interned_boxes(search *s)
{
	key_map *copies = &s->interned_boxes;
	for (u64 i = 0; i < copies->capacity; i++)
		deallocate((void *)BOX(copies->entries[i * MAP_ENTRY_WORDS + MAP_VALUE]));
	free_key_map(copies);
}
