/* Boxes that are stored whole, such as zones. They are long and differ early, so a list of nodes (`storage/boxes.c`)
 * would share little, and miss the cache at each word. The node of such a box is the address of its one copy.
 */
#include "search/search.h"
#include "model/values.h"

static u64 hash_box(const box *b)
{
	u64 hash = b->count;
	for (u32 i = 0; i < b->count; i++)
		hash = ((hash << 23 | hash >> 41) ^ b->item[i]) * 0x9E3779B97F4A7C15ull;
	return hash;
}

/* Return the address of the copy of a box of words, or 0 if there is no memory. */
static u64 keep_box(key_map *copies, const box *b, u64 key)
{
	u64 *found; /* boxes with the same hash take the following keys */
	while ((found = insert_key(copies, key++)) && *found)
		if (BOX(*found)->count == b->count && same(BOX(*found)->item, b->item, b->count))
			return *found;
	box *made = found ? allocate((1 + b->count) * sizeof(u64)) : NULL;
	if (!made)
		return 0;
	made->count = made->room = b->count;
	copy(made->item, b->item, b->count);
	return *found = WORD(made);
}

OWN_FRAME u32 intern_box(worker *w, const box *b)
{
	if (!b->count)
		return 0;
	u64 hash = hash_box(b);
	lock_mutex(&w->search->interning_lock);
	u64 kept = keep_box(&w->search->interned_boxes, b, hash);
	unlock_mutex(&w->search->interning_lock);
	if (!kept)
		abort_out_of_memory(w);
	return intern_pair(w, kept);
}

void free_interned_boxes(search *s)
{
	for (u64 i = 0; i < s->interned_boxes.capacity; i++)
		deallocate((void *)BOX(s->interned_boxes.entries[2 * i + 1]));
	deallocate(s->interned_boxes.entries);
}
