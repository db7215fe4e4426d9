/* Decides from the shape of a box how it is stored. `boxes.c` describes the layouts.
 *
 * Terms:
 *
 *   box    a value without a fixed width: an array, a map (an array with an entry for each key) or a variant
 *   shape  its type; `cases` is 0 unless it is a variant, `keys` is 0 unless it is a map, `bits` is the width
 *          of an element, and `of` is the shape of the elements if they are boxes too
 *   leaf   one of the 32-bit pieces in which a box is stored
 *
 * Correctness: checkpoints depend on these decisions, and `codegen/layout.py` repeats them to decode states.
 */
#ifndef DSMC_BOX_LAYOUTS_H
#define DSMC_BOX_LAYOUTS_H

#include "model/model.h"
#include "model/values.h"
#include "platform/compiler.h"

#define LEAF_BITS 28              /* the bits of narrow elements that fit in one leaf */
#define MAX_SPARSE_KEYS LEAF_BITS /* one leaf has a bit for each key of a sparse map */
#define INLINE_LEAF (7u << 29)    /* a reference from here on holds a leaf; every node is less */

/* The bits that a narrow element takes in a leaf. Even a type with one value needs one, to be counted. */
#define NARROW_WIDTH(type) ((type)->bits + ((type)->bits == 0))

/* Return whether a box is a small map of boxes, of which only the nonempty ones are stored. */
static inline int is_sparse(const shape *type)
{
	return type->keys && type->keys <= MAX_SPARSE_KEYS;
}

/* Return the number of inner maps, the *rows*, of a small map of maps, such as the queues of a network. Each
 * row is compressed like a variable of its own (`tree.c`). Return 0 for any other box. */
static inline u32 count_rows(const shape *type)
{
	if (is_sparse(type) && type->keys > 1 && type->of->keys) /* only a map has keys */
		return type->keys;
	return 0;
}

/* Return whether a box is an array of plain elements that are small enough to share a leaf. */
static inline int is_narrow(const shape *type)
{
	return !type->cases && !type->of && type->bits <= LEAF_BITS;
}

#ifdef __AVX2__
enum { MAX_VECTOR_ELEMENTS = 8 };

/* Return the OR of `elements[i] << (i * width)` for up to MAX_VECTOR_ELEMENTS elements. A plain loop over so
 * few would often mispredict its end. */
static inline u32 pack_with_vectors(const u64 *elements, u32 count, u32 width)
{
	__m256i packed = _mm256_setzero_si256();
	for (i64 i = 0; i < MAX_VECTOR_ELEMENTS; i += 4) {
		/* Take four elements at once. Those from `count` on are not read, and give 0. */
		__m256i indices = _mm256_setr_epi64x(i, i + 1, i + 2, i + 3);
		__m256i values = _mm256_maskload_epi64((const i64 *)elements + i, indices < (i64)count);
		__m256i shifts = _mm256_mul_epu32(indices, _mm256_set1_epi64x(width));
		packed |= _mm256_sllv_epi64(values, shifts);
	}
	return (u32)(packed[0] | packed[1] | packed[2] | packed[3]);
}
#endif

/* Pack `count` elements of `width` bits, at most LEAF_BITS in all, into a leaf, the first one lowest. A 1 bit
 * marks their end. For example, the elements 2 and 3 of width 4 give 0x132. */
static inline u32 pack_leaf(const u64 *elements, u32 count, u32 width)
{
	u32 leaf = 1u << (count * width);
#ifdef __AVX2__
	if (LIKELY(count <= MAX_VECTOR_ELEMENTS))
		return leaf | pack_with_vectors(elements, count, width);
#endif
	for (u32 i = 0; i < count; i++)
		leaf |= (u32)elements[i] << (i * width);
	return leaf;
}

/* Allocate the box for one case of a variant. Its first word is the tag, and the caller fills in the
 * fields. */
static inline box *allocate_variant(ctx *c, const shape *type, u32 tag)
{
	u32 words = 1;
	u32 field_count = type->counts[tag];
	if (field_count) {
		const part *last_field = &type->parts[tag][field_count - 1];
		words = last_field->at + words_of(last_field->bits); /* `at` is the index of its first word */
	}
	box *variant = box_new(c, words, /* words per element */ 1);
	variant->count = words;
	variant->item[0] = tag;
	return variant;
}

#endif
