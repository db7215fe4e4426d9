/* A set of 64-bit state hashes, which counts the distinct states of one walk or of several.
 *
 * It uses linear probing. It is never more than half full, so each probe ends at an empty slot. A zeroed
 * `hash_set` is empty. Two states with the same hash count as one.
 */
#include "simulation/simulate.h"

#define FIRST_HASH_SLOTS 1024

/* Return the slot that has a hash, or else the empty one in which it belongs. */
static u64 *find_hash_slot(u64 *slots, u64 capacity, u64 hash)
{
	u64 mask = capacity - 1;
	u64 slot = hash & mask;
	while (slots[slot] && slots[slot] != hash)
		slot = (slot + 1) & mask;
	return &slots[slot];
}

/* Double the capacity of a set. Return false if memory runs out; the set is then unchanged. */
static int grow_hash_set(hash_set *set)
{
	u64 capacity = set->capacity ? 2 * set->capacity : FIRST_HASH_SLOTS;
	u64 *slots = allocate_zeroed(capacity, sizeof(u64));
	if (!slots)
		return 0;

	for (u64 i = 0; i < set->capacity; i++) {
		u64 hash = set->slots[i];
		if (hash)
			*find_hash_slot(slots, capacity, hash) = hash;
	}
	deallocate(set->slots);
	set->slots = slots;
	set->capacity = capacity;
	return 1;
}

/* Add a hash other than 0 to a set, unless it is there. Return false if memory runs out. */
int add_hash(hash_set *set, u64 hash)
{
	if (2 * set->count >= set->capacity && !grow_hash_set(set))
		return 0;
	u64 *slot = find_hash_slot(set->slots, set->capacity, hash);
	set->count += *slot == 0;
	*slot = hash;
	return 1;
}

/* Make a set empty, and free its slots. */
void clear_hash_set(hash_set *set)
{
	deallocate(set->slots);
	memset(set, 0, sizeof *set);
}

/* Return an empty set for the states of several walks, or NULL if memory runs out. */
hash_set *dsmc_union_open(void)
{
	return allocate_zeroed(1, sizeof(hash_set));
}

/* Add the result of `dsmc_walk_hashes` to a set. Return the size of the set, or -1 if memory runs out. */
i64 dsmc_union_add(hash_set *set, const u64 *hashes, u64 count)
{
	/* The hashes are sorted by their slots in another table. That would form long probe sequences in a
	 * smaller one, so they are scrambled again. */
	for (u64 i = 0; i < count; i++)
		if (!add_hash(set, scramble(hashes[i])))
			return -1;
	return (i64)set->count;
}

/* Free the result of `dsmc_union_open`. */
void dsmc_union_close(hash_set *set)
{
	clear_hash_set(set);
	deallocate(set);
}
