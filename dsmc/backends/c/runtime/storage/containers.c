/* Growing arrays and hash maps of words.
 *
 * Data: a list owns its memory, unless it is *borrowed*. It then lies in `reserved` words of address space,
 * and grows in place by *committing* pages, that is, by asking the system for their memory. A map is an array
 * of (key, value) entries with linear probing. Its capacity is a power of two, and the value 0 marks a free
 * entry.
 *
 * Correctness: a container that cannot grow reports that, and keeps its contents.
 */
#include "storage/containers.h"
#include "storage/table.h"

enum { MIN_LIST_GROWTH = 64, FIRST_MAP_CAPACITY = 256 };

/* ---- Lists */

/* Commit the pages for `count` items of a borrowed list, and some more. Return false if memory runs out. */
static int commit_list(list *array, u64 count)
{
	if (count > array->reserved)
		return 0;
	u64 capacity = count + COMMIT_WORDS;
	if (capacity > array->reserved)
		capacity = array->reserved;

	u64 added_bytes = (capacity - array->capacity) * sizeof(u64);
	if (!commit_pages(array->items + array->capacity, added_bytes))
		return 0;
	array->capacity = capacity;
	return 1;
}

/* Enlarge a list that is too small for `count` items. Return false if memory runs out. */
NOINLINE static int grow_list(list *array, u64 count)
{
	if (array->is_borrowed)
		return commit_list(array, count);

	u64 capacity = count + array->capacity / 2 + MIN_LIST_GROWTH;
	u64 *items = reallocate(array->items, capacity * sizeof(u64));
	if (!items)
		return 0;
	array->items = items;
	array->capacity = capacity;
	return 1;
}

/* Make room for `count` items in all. Return false if memory runs out. */
int list_reserve(list *array, u64 count)
{
	return LIKELY(count <= array->capacity) || grow_list(array, count);
}

/* Append an item. Return false if memory runs out. */
int list_add(list *array, u64 item)
{
	if (!list_reserve(array, array->count + 1))
		return 0;
	array->items[array->count++] = item;
	return 1;
}

/* Append `count` items. Return false if memory runs out. */
int list_extend(list *array, const u64 *items, u64 count)
{
	if (!list_reserve(array, array->count + count))
		return 0;
	if (count)
		memcpy(array->items + array->count, items, count * sizeof(u64));
	array->count += count;
	return 1;
}

/* Free the memory that a list owns, and leave it empty. */
void list_free(list *array)
{
	if (!array->is_borrowed)
		deallocate(array->items);
	memset(array, 0, sizeof *array);
}

/* ---- Maps */

/* Return the entry of a key, or else the free entry where it belongs. The map must have a free entry. */
static u64 *find_map_entry(const key_map *map, u64 key)
{
	u64 mask = map->capacity - 1;
	for (u64 index = hash_key(key, 64) & mask;; index = (index + 1) & mask) {
		u64 *entry = map->entries + index * MAP_ENTRY_WORDS;
		if (!entry[MAP_VALUE] || entry[MAP_KEY] == key)
			return entry;
	}
}

/* Double the capacity of a map. Return false if memory runs out. */
static int grow_map(key_map *map)
{
	key_map larger = *map;
	larger.capacity = map->capacity ? 2 * map->capacity : FIRST_MAP_CAPACITY;
	larger.entries = allocate_zeroed(larger.capacity * MAP_ENTRY_WORDS, sizeof(u64));
	if (!larger.entries)
		return 0;

	for (u64 i = 0; i < map->capacity; i++) {
		const u64 *entry = map->entries + i * MAP_ENTRY_WORDS;
		if (entry[MAP_VALUE])
			copy(find_map_entry(&larger, entry[MAP_KEY]), entry, MAP_ENTRY_WORDS);
	}
	deallocate(map->entries);
	*map = larger;
	return 1;
}

/* Return the address of a key's value, or NULL if memory runs out. If the key is new, the value is 0, and
 * the caller must set it before the next insertion. */
u64 *insert_key(key_map *map, u64 key)
{
	int is_half_full = 2 * map->count >= map->capacity;
	if (is_half_full && !grow_map(map))
		return NULL;

	u64 *entry = find_map_entry(map, key);
	if (!entry[MAP_VALUE]) {
		entry[MAP_KEY] = key;
		map->count++;
	}
	return &entry[MAP_VALUE];
}

/* Return the value of a key, or 0 if the map lacks it. */
u64 look_up_key(const key_map *map, u64 key)
{
	return map->capacity ? find_map_entry(map, key)[MAP_VALUE] : 0;
}

/* Free the memory of a map, and leave it empty. */
void free_key_map(key_map *map)
{
	deallocate(map->entries);
	memset(map, 0, sizeof *map);
}
