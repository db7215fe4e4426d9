/* Boxes as lists of nodes: a list is the pair of all but its last leaf of 32 bits, and that leaf. */
#include "search/search.h"
#include "model/values.h"

static u32 node(worker *w, u32 left, u32 right)
{
	return intern_pair(w, left | (u64)right << 32);
}

static u32 fold_item(worker *w, u32 list, const u64 *item, u32 width, const shape *of)
{
	if (of)
		return node(w, list, compress_box(w, BOX(item[0]), of));
	u32 leaves = width > 32 ? (width + 31) / 32 : 1;
	for (u32 i = 0; i < leaves; i++)
		list = node(w, list, (u32)(item[i / 2] >> 32 * (i & 1)));
	return list;
}

/* The first leaf of narrow elements needs no node: it is added to INLINE. Most bags of messages have no
 * other. */
static inline u32 fold_narrow(worker *w, const box *b, u32 width)
{
	u32 count = b->count;
	if ((u64)count * width <= LEAF_BITS)
		return (INLINE_LEAF + pack_leaf(b->item, count, width)) & -(u32)(count != 0);
	u32 most = LEAF_BITS / width, list = INLINE_LEAF + pack_leaf(b->item, most, width);
	for (u32 i = most; i < count; i += most)
		list = node(w, list, pack_leaf(b->item + i, count - i < most ? count - i : most, width));
	return list;
}

/* Most queues are empty. The first leaf of a small map has a bit for each entry that is not; only those follow. */
OWN_FRAME static u32 fold_sparse(worker *w, const box *b, const shape *s)
{
	u64 filled = 0;
	for (u32 i = 0; i < s->keys; i++)
		filled |= (u64)(BOX(b->item[i])->count != 0) << i;
	u32 list = INLINE_LEAF + (u32)filled;
	for (; filled; filled &= filled - 1)
		list = node(w, list, compress_box(w, BOX(b->item[lowest(filled)]), s->of));
	return list;
}

OWN_FRAME static u32 fold_list(worker *w, const box *b, const shape *s)
{
	u32 list = 0;
	if (s->cases) {
		list = node(w, 0, (u32)b->item[0]);
		for (u32 i = 0; i < s->counts[b->item[0]]; i++) {
			const part *p = s->parts[b->item[0]] + i;
			list = fold_item(w, list, b->item + p->at, p->bits, p->of);
		}
		return list;
	}
	for (u32 i = 0, words = words_of(s->bits); i < b->count; i++)
		list = fold_item(w, list, b->item + (u64)i * words, s->bits, s->of);
	return list;
}

u32 compress_box(worker *w, const box *b, const shape *s)
{
	if (is_narrow(s))
		return fold_narrow(w, b, s->bits + !s->bits);
	if (s->is_whole)
		return intern_box(w, b);
	return is_sparse(s) ? fold_sparse(w, b, s) : fold_list(w, b, s);
}

/* The leaves of a box, if there is room for them; how many they are. */
u32 read_box_leaves(search *s, u32 reference, u32 *found)
{
	u32 count = 0;
	for (u32 at = reference; at; at = at < INLINE_LEAF ? (u32)s->pairs[at] : 0)
		count++;
	u32 place = count;
	for (u32 at = reference; found && at; at = at < INLINE_LEAF ? (u32)s->pairs[at] : 0)
		found[--place] = at < INLINE_LEAF ? (u32)(s->pairs[at] >> 32) : at - INLINE_LEAF;
	return count;
}

static const box *unfold_narrow(worker *w, const u32 *leaf, u32 leaves, u32 width)
{
	box *b = box_new(&w->ctx, leaves * (LEAF_BITS / width), 1);
	for (u32 i = 0; i < leaves; i++)
		for (u32 left = leaf[i]; left > 1; left >>= width)
			b->item[b->count++] = left & ((1u << width) - 1);
	return b;
}

static const u32 *unfold_item(worker *w, u64 *item, const u32 *leaf, u32 width, const shape *of)
{
	if (of) {
		item[0] = WORD(decompress_box(w, *leaf, of));
		return leaf + 1;
	}
	u32 leaves = width > 32 ? (width + 31) / 32 : 1;
	clear(item, words_of(width));
	for (u32 i = 0; i < leaves; i++)
		item[i / 2] |= (u64)*leaf++ << 32 * (i & 1);
	return leaf;
}

static const box *unfold_variant(worker *w, const u32 *leaf, const shape *s)
{
	u32 which = *leaf++, words = 1;
	const part *parts = s->parts[which];
	for (u32 i = 0; i < s->counts[which]; i++)
		words = parts[i].at + words_of(parts[i].bits);
	box *b = box_new(&w->ctx, words, 1);
	b->count = words;
	b->item[0] = which;
	for (u32 i = 0; i < s->counts[which]; i++)
		leaf = unfold_item(w, b->item + parts[i].at, leaf, parts[i].bits, parts[i].of);
	return b;
}

static const box EMPTY_BOX = {0, 0};

static const box *unfold_sparse(worker *w, const u32 *leaf, const shape *s)
{
	box *b = box_new(&w->ctx, s->keys, 1);
	for (; b->count < s->keys; b->count++)
		b->item[b->count] = WORD(&EMPTY_BOX);
	for (u64 filled = *leaf; filled; filled &= filled - 1)
		b->item[lowest(filled)] = WORD(decompress_box(w, *++leaf, s->of));
	return b;
}

const box *decompress_box(worker *w, u32 reference, const shape *s)
{
	if (!reference)
		return &EMPTY_BOX;
	if (reference >= INLINE_LEAF && is_narrow(s)) {
		u32 only = reference - INLINE_LEAF;
		return unfold_narrow(w, &only, 1, s->bits + !s->bits);
	}
	if (s->is_whole)
		return BOX(w->search->pairs[reference]);
	u32 count = read_box_leaves(w->search, reference, NULL);
	u32 *leaf = (u32 *)box_new(&w->ctx, count / 2 + 1, 1)->item;
	read_box_leaves(w->search, reference, leaf);
	if (is_narrow(s))
		return unfold_narrow(w, leaf, count, s->bits + !s->bits);
	if (is_sparse(s))
		return unfold_sparse(w, leaf, s);
	if (s->cases)
		return unfold_variant(w, leaf, s);
	u32 leaves = s->of || s->bits <= 32 ? 1 : (s->bits + 31) / 32, words = words_of(s->bits);
	box *b = box_new(&w->ctx, count / leaves, words);
	b->count = count / leaves;
	for (u32 i = 0; i < b->count; i++)
		leaf = (u32 *)unfold_item(w, b->item + (u64)i * words, leaf, s->bits, s->of);
	return b;
}
