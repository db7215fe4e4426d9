/* Values without a fixed width, such as unbounded sequences. Part of `values.h`.
 *
 * A *box* is an array of elements that take `words` words each, or a variant: the number of its case, and then
 * its fields. An element or a field may point to another box. A `shape` describes all this (`model.h`):
 *
 *	cases           the number of cases of a variant; 0 for an array
 *	bits, of        the width of an element, and its shape if it is a box (otherwise NULL)
 *	counts, parts   for each case, its number of fields and those fields; each begins at the word `at`
 *
 * A box is immutable once it is part of a value, so a successor shares the unchanged boxes of its parent.
 * Boxes come from the worker's arena, which is emptied as a whole. If memory runs out, `c->more` abandons the
 * step and does not return, so no caller checks for NULL.
 */

/* Convert between a box and the word of a state or an element that points to it. */
#define BOX(word) ((const box *)(address)(word))
#define WORD(pointer) ((u64)(address)(pointer))

/* Whether each element is one word of plain bits. Messages usually are, so this case has its own loops. */
#define IS_FLAT(type) (!(type)->of && (type)->bits <= 64)

/* ---- Building */

/* Allocate an empty box in the arena, with room for `capacity` elements of `words` words. */
UNUSED static inline box *box_new(ctx *c, u32 capacity, u32 words)
{
	u64 bytes = sizeof(box) + (u64)capacity * words * sizeof(u64);
	box *result = (box *)c->heap;
	if (bytes > (u64)(c->heap_end - c->heap))
		result = (box *)c->more(c, bytes); /* the current chunk is full */
	else
		c->heap += bytes;
	result->count = 0;
	result->room = capacity;
	return result;
}

/* Return a copy of a box, with room for at least `capacity` elements. */
UNUSED static box *box_copy(ctx *c, const box *from, u32 capacity, u32 words)
{
	box *result = box_new(c, capacity < from->count ? from->count : capacity, words);
	result->count = from->count;
	copy(result->item, from->item, from->count * words);
	return result;
}

/* Append an element to a box that is still being built. Return the box, which moves if it was full. */
UNUSED static box *box_push(ctx *c, box *b, const u64 *item, u32 words)
{
	if (b->count == b->room)
		b = box_copy(c, b, b->room * 2 + 4, words);
	copy(b->item + (u64)b->count * words, item, words);
	b->count++;
	return b;
}

/* Return a box with the elements from `begin` up to, but not including, `end`. */
UNUSED static box *box_slice(ctx *c, const box *b, i64 begin, i64 end, u32 words)
{
	box *result = box_new(c, (u32)(end - begin), words);
	result->count = (u32)(end - begin);
	copy(result->item, b->item + begin * words, result->count * words);
	return result;
}

/* Return a copy of a box in which the element at an index is replaced. */
UNUSED static box *box_replace(ctx *c, const box *b, i64 index, const u64 *item, u32 words)
{
	box *result = box_copy(c, b, b->count, words);
	copy(result->item + index * words, item, words);
	return result;
}

/* Return a copy of a box with an element inserted before an index. */
UNUSED static box *box_insert(ctx *c, const box *b, i64 index, const u64 *item, u32 words)
{
	u32 words_before = (u32)index * words;
	u32 words_after = (b->count - (u32)index) * words;
	box *result = box_new(c, b->count + 1, words);
	result->count = b->count + 1;
	copy(result->item, b->item, words_before);
	copy(result->item + words_before, item, words);
	copy(result->item + words_before + words, b->item + words_before, words_after);
	return result;
}

/* Return a copy of a box without the element at an index. */
UNUSED static box *box_remove(ctx *c, const box *b, i64 index, u32 words)
{
	u32 words_before = (u32)index * words;
	u32 words_after = (b->count - 1 - (u32)index) * words;
	box *result = box_new(c, b->count - 1, words);
	result->count = b->count - 1;
	copy(result->item, b->item, words_before);
	copy(result->item + words_before, b->item + words_before + words, words_after);
	return result;
}

/* Return a box with the elements of `a`, followed by those of `b`. */
UNUSED static box *box_concat(ctx *c, const box *a, const box *b, u32 words)
{
	box *result = box_copy(c, a, a->count + b->count, words);
	copy(result->item + a->count * words, b->item, b->count * words);
	result->count += b->count;
	return result;
}

/* ---- Comparing. The order depends only on the contents, and never on addresses. */

static int box_compare(const box *a, const box *b, const shape *type);

/* Compare two elements or fields, and return -1, 0 or 1. They point to boxes of `box_type`, or have `width`
 * plain bits if that is NULL. */
UNUSED static int item_compare(const u64 *a, const u64 *b, u32 width, const shape *box_type)
{
	if (box_type)
		return box_compare(BOX(a[0]), BOX(b[0]), box_type);
	return compare(a, b, words_of(width));
}

/* Compare two variants by their cases, and then field by field. Return -1, 0 or 1. */
UNUSED static int compare_variants(const box *a, const box *b, const shape *type)
{
	u64 tag = a->item[0];
	if (tag != b->item[0])
		return tag < b->item[0] ? -1 : 1;

	for (u32 i = 0; i < type->counts[tag]; i++) {
		const part *field = &type->parts[tag][i];
		int order = item_compare(a->item + field->at, b->item + field->at, field->bits, field->of);
		if (order)
			return order;
	}
	return 0;
}

/* Compare two boxes lexicographically, and return -1, 0 or 1. A proper prefix is less. */
UNUSED static int box_compare(const box *a, const box *b, const shape *type)
{
	if (a == b)
		return 0;
	if (type->cases)
		return compare_variants(a, b, type);

	u32 words = words_of(type->bits);
	u32 common = a->count < b->count ? a->count : b->count;
	u32 i = 0;
	if (IS_FLAT(type)) /* skip the equal elements without calls */
		while (i < common && a->item[i] == b->item[i])
			i++;
	for (; i < common; i++) {
		int order = item_compare(a->item + i * words, b->item + i * words, type->bits, type->of);
		if (order)
			return order;
	}
	return a->count < b->count ? -1 : a->count > b->count;
}

/* Return whether two boxes have equal contents. */
UNUSED static int box_same(const box *a, const box *b, const shape *type)
{
	if (a == b)
		return 1;
	if (!type->cases && a->count != b->count)
		return 0; /* arrays of different lengths */
	return box_compare(a, b, type) == 0;
}

/* ---- Reading */

/* Return whether an index is within a box, and the element there equals `item`. */
UNUSED static int has_item_at(const box *b, u32 index, const u64 *item, const shape *type)
{
	if (index >= b->count)
		return 0;
	if (IS_FLAT(type))
		return b->item[index] == *item;
	return item_compare(b->item + index * words_of(type->bits), item, type->bits, type->of) == 0;
}

/* Return whether a sequence has an element, by a linear search. */
UNUSED static int box_has(const box *b, const u64 *item, const shape *type)
{
	u32 words = words_of(type->bits);
	for (u32 i = 0; i < b->count; i++)
		if (item_compare(b->item + i * words, item, type->bits, type->of) == 0)
			return 1;
	return 0;
}

/* Return whether the element at an index of a sequence equals an earlier one. */
UNUSED static int box_repeats(const box *b, u32 index, const shape *type)
{
	for (u32 earlier = 0; earlier < index; earlier++)
		if (has_item_at(b, earlier, b->item + index * words_of(type->bits), type))
			return 1;
	return 0;
}

static u64 count_nested(const box *b, const shape *type);

/* Measure the contents of a channel, so that the search can notice unbounded growth. Each plain element
 * counts as 1, at any depth. So does the tag of a variant, and each of its plain fields. */
UNUSED static INLINED u64 in_flight(const box *b, const shape *type)
{
	return type->cases || type->of ? count_nested(b, type) : b->count;
}

/* The same for a box that is a variant, or has boxes as its elements. */
UNUSED static u64 count_nested(const box *b, const shape *type)
{
	u64 total = 0;
	if (type->cases) {
		u64 tag = b->item[0];
		for (u32 i = 0; i < type->counts[tag]; i++) {
			const part *field = &type->parts[tag][i];
			total += field->of ? in_flight(BOX(b->item[field->at]), field->of) : 1;
		}
		return total + 1;
	}

	const shape *inner = type->of;
	if (!inner->cases && !inner->of) { /* an array of plain queues is common, and needs no calls */
		for (u32 i = 0; i < b->count; i++)
			total += BOX(b->item[i])->count;
		return total;
	}
	for (u32 i = 0; i < b->count; i++)
		total += in_flight(BOX(b->item[i]), inner);
	return total;
}

/* ---- Hashing. Symmetry, backlogs and random walks each mix words in their own way, and share this traversal. */

/* Extends a hash by an element or a field: a box of `box_type`, or `width` plain bits if that is NULL. */
typedef u64 item_hasher(u64 hash, const u64 *item, u32 width, const shape *box_type);

/* Return the case of a variant, or the length of an array. Together with its items, this determines a box. */
UNUSED static inline u64 case_or_length(const box *b, const shape *type)
{
	return type->cases ? b->item[0] : b->count;
}

/* Extend a hash by each field of a variant, or each element of an array. Inlining makes `add_item` a direct
 * call. */
UNUSED static INLINED u64 hash_items(u64 hash, const box *b, const shape *type, item_hasher *add_item)
{
	if (type->cases) {
		u64 tag = b->item[0];
		for (u32 i = 0; i < type->counts[tag]; i++) {
			const part *field = &type->parts[tag][i];
			hash = add_item(hash, b->item + field->at, field->bits, field->of);
		}
		return hash;
	}

	u32 words = words_of(type->bits);
	for (u32 i = 0; i < b->count; i++)
		hash = add_item(hash, b->item + i * words, type->bits, type->of);
	return hash;
}
