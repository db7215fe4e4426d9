/* Growing arrays, hash maps and bit sets of words. None of them is safe for concurrent writes. */
#ifndef DSMC_CONTAINERS_H
#define DSMC_CONTAINERS_H

#include "platform/platform.h"

/* A growing array of words. A zeroed one is empty. */
typedef struct list {
	u64 *items;
	u64 count;
	u64 capacity;
	/* A borrowed list lies in a `reservation` that it does not own. It grows in place, by committing
	 * pages, up to `reserved` words. */
	u64 is_borrowed;
	u64 reserved;
} list;

/* A growing hash map from words to words other than 0, with linear probing. A zeroed one is empty. */
typedef struct key_map {
	u64 *entries; /* pairs of a key and its value; a free entry has the value 0 */
	u64 capacity; /* in pairs; a power of two */
	u64 count;
} key_map;

enum { MAP_KEY, MAP_VALUE, MAP_ENTRY_WORDS };

/* Bit sets in arrays of words. These are macros, because TinyCC inlines no function. */
#define BITSET_WORDS(size) ((size) / 64 + 1)
#define BITSET_HAS(set, member) ((set)[(member) / 64] >> ((member) % 64) & 1)
#define BITSET_ADD(set, member) ((set)[(member) / 64] |= 1ull << ((member) % 64))
#define BITSET_REMOVE(set, member) ((set)[(member) / 64] &= ~(1ull << ((member) % 64)))

#ifndef __TINYC__
#pragma GCC visibility push(hidden)
#endif

int list_reserve(list *array, u64 count);
int list_add(list *array, u64 item);
int list_extend(list *array, const u64 *items, u64 count);
void list_free(list *array);

u64 *insert_key(key_map *map, u64 key);
u64 look_up_key(const key_map *map, u64 key);
void free_key_map(key_map *map);

#ifndef __TINYC__
#pragma GCC visibility pop
#endif

#endif
