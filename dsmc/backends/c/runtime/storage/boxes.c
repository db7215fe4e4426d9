/* Compresses a box, which is a value without a fixed width, into a *reference* of 32 bits, and back.
 *
 * Terms:
 *
 *   shape  the type of a box; an array has elements of `bits` bits, or boxes of the shape `of`; a map is an
 *          array of `keys` entries; a variant has `cases`, each with `counts[tag]` fields in `parts[tag]`,
 *          and a field begins at word `at`
 *   node   the number that `intern_pair` gives to a pair of 32-bit values; `search.pairs` maps it back
 *   arena  the worker's memory, where `box_new(ctx, capacity, words per element)` makes an empty box
 *
 * BOX and WORD convert between a pointer to a box and the word that holds it.
 *
 * Data: a box is written as a *chain* of 32-bit *leaves*. The reference of the empty chain is 0. That of a
 * longer one is the node of the pair (chain without its last leaf, last leaf), so boxes share their common
 * prefixes. A first leaf that is known to be small needs no node: its reference is INLINE_LEAF plus the leaf.
 * The leaves are:
 *
 *   narrow array  as many elements in each leaf as fit (`pack_leaf`); the first leaf is inline
 *   sparse map    an inline bit set of the nonempty entries, and then their references
 *   variant       its tag, and then its fields as items
 *   other array   its elements as items
 *
 * An *item* is the reference of a nested box, or a plain value in pieces of 32 bits, the lowest first.
 *
 * Each link of a chain needs the node of the one before, so its lookups cannot overlap their waits for memory.
 * Those of different chains can. A caller with many boxes therefore passes an empty list `postponed`. The chain
 * is then followed only as far as the worker's cache knows it, and the list receives the remaining leaves, for
 * the caller to append. If it is NULL, the result is the reference of the whole box.
 *
 * Correctness: the shape alone selects the layout, and each layout can be decoded. So two boxes of one shape
 * have the same reference exactly if their contents are equal. Generated code gives each value only one form,
 * for example by keeping bags sorted.
 */
#include "search/search.h"

enum { EMPTY_CHAIN = 0 };

/* The number of leaves for a plain value of some bits. */
#define COUNT_LEAVES(width) ((width) > 32 ? ((width) + 31) / 32 : 1)

/* ---- Compression */

/* Return the reference of a chain with one more leaf, or postpone the leaf and return the chain as it is. */
static inline u32 append_leaf(worker *w, u32 chain, u32 leaf, list *postponed)
{
	u64 pair = MAKE_PAIR(chain, leaf);
	const cached_node *cached = NODE_CACHE_ENTRY(w, pair);
	int is_behind_postponed = postponed && postponed->count; /* `chain` then lacks the leaves before this one */
	if (LIKELY(!is_behind_postponed && HOLDS_PAIR(cached, pair)))
		return cached->node;
	if (!postponed)
		return intern_uncached_pair(w, pair);

	if (!list_add(postponed, leaf))
		abort_out_of_memory(w);
	return chain;
}

/* Return the reference of a chain with one more item: a box if it has a `nested` shape, or else `width`
 * bits. */
static u32 append_item(worker *w, u32 chain, const u64 *item, u32 width, const shape *nested, list *postponed)
{
	if (nested)
		return append_leaf(w, chain, compress_box(w, BOX(*item), nested, NULL), postponed);

	u32 leaf_count = COUNT_LEAVES(width);
	for (u32 i = 0; i < leaf_count; i++) {
		u32 half_word = (u32)(item[i / 2] >> (i % 2 * 32));
		chain = append_leaf(w, chain, half_word, postponed);
	}
	return chain;
}

/* Return the reference of an array whose elements have `width` bits, at most LEAF_BITS. Most bags of messages
 * fit in the inline leaf. */
static inline u32 compress_narrow(worker *w, const box *array, u32 width, list *postponed)
{
	u32 count = array->count;
	if ((u64)count * width <= LEAF_BITS) {
		/* An empty array is EMPTY_CHAIN. That case is unpredictable, so a mask replaces the branch. */
		u32 ones_unless_empty = -(u32)(count != 0);
		return (INLINE_LEAF + pack_leaf(array->item, count, width)) & ones_unless_empty;
	}

	u32 per_leaf = LEAF_BITS / width;
	u32 chain = INLINE_LEAF + pack_leaf(array->item, per_leaf, width);
	for (u32 done = per_leaf; done < count; done += per_leaf) {
		u32 in_leaf = count - done < per_leaf ? count - done : per_leaf;
		chain = append_leaf(w, chain, pack_leaf(array->item + done, in_leaf, width), postponed);
	}
	return chain;
}

/* Return the reference of a small map of boxes, such as queues, most of which are empty. */
NOINLINE static u32 compress_sparse(worker *w, const box *map, const shape *type, list *postponed)
{
	u64 nonempty = 0;
	for (u32 i = 0; i < type->keys; i++)
		nonempty |= (u64)(BOX(map->item[i])->count != 0) << i;

	u32 chain = INLINE_LEAF + (u32)nonempty;
	for (; nonempty; nonempty &= nonempty - 1) {
		const box *entry = BOX(map->item[lowest(nonempty)]);
		chain = append_leaf(w, chain, compress_box(w, entry, type->of, NULL), postponed);
	}
	return chain;
}

/* Return the reference of a variant: the chain of its tag and its fields. */
NOINLINE static u32 compress_variant(worker *w, const box *variant, const shape *type, list *postponed)
{
	u32 tag = (u32)variant->item[0];
	u32 chain = append_leaf(w, EMPTY_CHAIN, tag, postponed);
	for (u32 i = 0; i < type->counts[tag]; i++) {
		const part *field = &type->parts[tag][i];
		chain = append_item(w, chain, variant->item + field->at, field->bits, field->of, postponed);
	}
	return chain;
}

/* Return the reference of an array of boxes or of wide elements. */
NOINLINE static u32 compress_array(worker *w, const box *array, const shape *type, list *postponed)
{
	u64 element_words = words_of(type->bits);
	u32 chain = EMPTY_CHAIN;
	for (u32 i = 0; i < array->count; i++)
		chain = append_item(w, chain, array->item + i * element_words, type->bits, type->of, postponed);
	return chain;
}

/* Return the reference of a box, in the layout that its shape selects, but without any `postponed` leaves. */
u32 compress_box(worker *w, const box *value, const shape *type, list *postponed)
{
	if (is_narrow(type))
		return compress_narrow(w, value, NARROW_WIDTH(type), postponed);
	if (type->is_whole)
		return intern_box(w, value); /* it is stored in one piece, and not as a chain */
	if (is_sparse(type))
		return compress_sparse(w, value, type, postponed);
	if (type->cases)
		return compress_variant(w, value, type, postponed);
	return compress_array(w, value, type, postponed);
}

/* ---- Decompression */

static const box EMPTY_BOX = {0, 0};

/* Return the length of a chain. */
u32 count_chain_leaves(const search *s, u32 chain)
{
	u32 count = 0;
	while (chain != EMPTY_CHAIN) {
		count++;
		chain = chain >= INLINE_LEAF ? EMPTY_CHAIN : PAIR_LEFT(s->pairs[chain]);
	}
	return count;
}

/* Write the `count` leaves of a chain in order. The chain is linked from its last leaf to its first. */
void read_chain_leaves(const search *s, u32 chain, u32 count, u32 *leaves)
{
	for (u32 i = count; i-- > 0;) {
		if (chain >= INLINE_LEAF) {
			leaves[i] = chain - INLINE_LEAF; /* only the first leaf can be inline */
			return;
		}
		leaves[i] = PAIR_RIGHT(s->pairs[chain]);
		chain = PAIR_LEFT(s->pairs[chain]);
	}
}

/* Decode one item: a box if it has a `nested` shape, or else `width` bits. Return the leaves that follow
 * it. */
static const u32 *decompress_item(worker *w, u64 *item, const u32 *leaves, u32 width, const shape *nested)
{
	if (nested) {
		*item = WORD(decompress_box(w, leaves[0], nested));
		return leaves + 1;
	}

	u32 leaf_count = COUNT_LEAVES(width);
	clear(item, words_of(width));
	for (u32 i = 0; i < leaf_count; i++)
		item[i / 2] |= (u64)leaves[i] << (i % 2 * 32);
	return leaves + leaf_count;
}

/* Build an array of elements of `width` bits from its leaves. A leaf has its first element lowest, and a 1
 * bit after its last: with a width of 4, 0x132 holds 2 and 3. So it is used up when only that 1 is left. */
static const box *decompress_narrow(worker *w, const u32 *leaves, u32 leaf_count, u32 width)
{
	u32 element_mask = (1u << width) - 1;
	box *array = box_new(&w->ctx, leaf_count * (LEAF_BITS / width), 1);
	for (u32 i = 0; i < leaf_count; i++)
		for (u32 unread = leaves[i]; unread > 1; unread >>= width)
			array->item[array->count++] = unread & element_mask;
	return array;
}

/* Build a small map of boxes from its leaves: the bit set of its nonempty entries, and their references. */
static const box *decompress_sparse(worker *w, const u32 *leaves, const shape *type)
{
	box *map = box_new(&w->ctx, type->keys, 1);
	map->count = type->keys;
	for (u32 i = 0; i < type->keys; i++)
		map->item[i] = WORD(&EMPTY_BOX);

	const u32 *next_reference = leaves + 1;
	for (u64 nonempty = leaves[0]; nonempty; nonempty &= nonempty - 1)
		map->item[lowest(nonempty)] = WORD(decompress_box(w, *next_reference++, type->of));
	return map;
}

/* Build a variant from its leaves: its tag, and then its fields. */
static const box *decompress_variant(worker *w, const u32 *leaves, const shape *type)
{
	u32 tag = *leaves++;
	box *variant = allocate_variant(&w->ctx, type, tag);
	for (u32 i = 0; i < type->counts[tag]; i++) {
		const part *field = &type->parts[tag][i];
		leaves = decompress_item(w, variant->item + field->at, leaves, field->bits, field->of);
	}
	return variant;
}

/* Build an array of boxes or of wide elements from its leaves. */
static const box *decompress_array(worker *w, const u32 *leaves, u32 leaf_count, const shape *type)
{
	u32 element_leaves = type->of ? 1 : COUNT_LEAVES(type->bits);
	u32 element_words = words_of(type->bits);
	u32 count = leaf_count / element_leaves;

	box *array = box_new(&w->ctx, count, element_words);
	array->count = count;
	for (u64 i = 0; i < count; i++)
		leaves = decompress_item(w, array->item + i * element_words, leaves, type->bits, type->of);
	return array;
}

/* Return the box that a reference stands for. It lives at least until `reset_buffers`. */
const box *decompress_box(worker *w, u32 reference, const shape *type)
{
	if (reference == EMPTY_CHAIN)
		return &EMPTY_BOX;
	if (reference >= INLINE_LEAF && is_narrow(type)) {
		u32 only_leaf = reference - INLINE_LEAF; /* a shortcut for the most common case */
		return decompress_narrow(w, &only_leaf, 1, NARROW_WIDTH(type));
	}
	if (type->is_whole)
		return BOX(w->search->pairs[reference]); /* it is stored in one piece, and the pair is its address */

	/* A temporary box in the arena holds the leaves, two in each word. */
	u32 leaf_count = count_chain_leaves(w->search, reference);
	u32 *leaves = (u32 *)box_new(&w->ctx, leaf_count / 2 + 1, 1)->item;
	read_chain_leaves(w->search, reference, leaf_count, leaves);

	if (is_narrow(type))
		return decompress_narrow(w, leaves, leaf_count, NARROW_WIDTH(type));
	if (is_sparse(type))
		return decompress_sparse(w, leaves, type);
	if (type->cases)
		return decompress_variant(w, leaves, type);
	return decompress_array(w, leaves, leaf_count, type);
}
