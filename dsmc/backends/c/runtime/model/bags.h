/* Bags (multisets), such as the messages in an unordered channel. Part of `values.h`.
 *
 * A bag is a box whose elements are sorted by `item_compare`, and each function here keeps them so. Equal bags
 * therefore have equal contents, and the copies of an element are adjacent.
 *
 * Most bags have a few one-word elements (`IS_FLAT`). Their loops avoid branches on the data, which mispredict.
 *
 * A *box* (`boxes.h`) is an immutable array of `count` elements, so a change returns a new box from the arena
 * of the worker `c`. `type` describes the elements: each has `type->bits` bits, or points to a box of
 * `type->of`.
 */

/* Return the index of the first element of a bag that is not less than `item`, by a binary search. */
UNUSED static u32 bag_lower_bound(const box *bag, const u64 *item, const shape *type)
{
	u32 words = words_of(type->bits);
	u32 low = 0;
	u32 high = bag->count;
	while (low < high) {
		u32 middle = (low + high) / 2;
		if (item_compare(bag->item + middle * words, item, type->bits, type->of) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* Return whether a bag has an element. */
UNUSED static int bag_has(const box *bag, const u64 *item, const shape *type)
{
	if (!IS_FLAT(type))
		return has_item_at(bag, bag_lower_bound(bag, item, type), item, type);

	/* A binary search for the last element that is not greater. The product replaces a branch. */
	const u64 *candidate = bag->item;
	u64 wanted = *item;
	u32 remaining = bag->count;
	while (remaining > 1) {
		u32 half = remaining / 2;
		candidate += (candidate[half] <= wanted) * half;
		remaining -= half;
	}
	return bag->count && *candidate == wanted;
}

/* Return whether the element at an index of a bag equals the previous one.
 * A loop uses this to visit each distinct element once. */
UNUSED static inline int bag_repeats(const box *bag, u32 index, const shape *type)
{
	return index > 0 && has_item_at(bag, index - 1, bag->item + index * words_of(type->bits), type);
}

/* Return a bag with one more copy of an element. */
UNUSED static box *bag_add(ctx *c, const box *bag, const u64 *item, const shape *type)
{
	if (!IS_FLAT(type))
		return box_insert(c, bag, bag_lower_bound(bag, item, type), item, words_of(type->bits));

	/* At each index, write the lesser of two elements, and carry the greater on. */
	u32 count = bag->count;
	box *result = box_new(c, count + 1, 1);
	u64 carried = *item;
	for (u32 i = 0; i < count; i++) {
		u64 next = bag->item[i];
		result->item[i] = next < carried ? next : carried;
		carried = next < carried ? carried : next;
	}
	result->item[count] = carried;
	result->count = count + 1;
	return result;
}

/* Return a bag with one copy of an element removed, or NULL if it has none. */
UNUSED static box *bag_remove(ctx *c, const box *bag, const u64 *item, const shape *type)
{
	if (IS_FLAT(type) && bag->count) {
		u64 removed = *item;
		u32 new_count = bag->count - 1;
		u32 is_found = bag->item[new_count] == removed; /* the loop omits this last element */
		box *result = box_new(c, new_count, 1);
		for (u32 i = 0; i < new_count; i++) {
			is_found |= bag->item[i] == removed;
			/* The bag is sorted, so `>=` holds from the removed element on. There, take the next. */
			result->item[i] = bag->item[i + (bag->item[i] >= removed)];
		}
		result->count = new_count;
		return is_found ? result : 0;
	}

	u32 index = bag_lower_bound(bag, item, type);
	if (!has_item_at(bag, index, item, type))
		return 0;
	return box_remove(c, bag, index, words_of(type->bits));
}

/* Return a bag with one copy of each element of another. */
UNUSED static box *bag_distinct(ctx *c, const box *bag, const shape *type)
{
	u32 words = words_of(type->bits);
	box *result = box_new(c, bag->count, words);
	for (u32 i = 0; i < bag->count; i++) {
		const u64 *item = bag->item + i * words;
		if (i == 0 || !has_item_at(bag, i - 1, item, type))
			result = box_push(c, result, item, words);
	}
	return result;
}

/* Below this many elements, a whole pass without branches is faster than a loop that stops early. */
enum { BRANCHLESS_SORT_LENGTH = 12 };

/* Sort a new box of one-word elements in place, by insertion, and return it. */
UNUSED static box *sort_words(box *b)
{
	u64 *first = b->item;
	u64 *end = first + b->count;
	for (u64 *unsorted = first + 1; unsorted < end; unsorted++) {
		u64 carried = *unsorted;
#ifndef __TINYC__
		/* Insert as `bag_add` does. The greatest element is then carried, so the next loop stops at once. */
		if (unsorted - first < BRANCHLESS_SORT_LENGTH)
			for (u64 *slot = first; slot < unsorted; slot++) {
				u64 here = *slot;
				*slot = here < carried ? here : carried;
				carried = here < carried ? carried : here;
			}
#endif
		u64 *hole = unsorted;
		for (; hole > first && hole[-1] > carried; hole--)
			*hole = hole[-1];
		*hole = carried;
	}
	return b;
}

/* Return the bag of the elements of a sequence, by an insertion sort. */
UNUSED static box *bag_of(ctx *c, const box *sequence, const shape *type)
{
	if (IS_FLAT(type))
		return sort_words(box_copy(c, sequence, 0, 1));

	u32 words = words_of(type->bits);
	box *bag = box_new(c, sequence->count, words);
	for (u32 i = 0; i < sequence->count; i++) {
		const u64 *item = sequence->item + i * words;
		u32 index = bag_lower_bound(bag, item, type);
		for (u32 hole = bag->count; hole > index; hole--)
			copy(bag->item + hole * words, bag->item + (hole - 1) * words, words);
		copy(bag->item + index * words, item, words);
		bag->count++;
	}
	return bag;
}
