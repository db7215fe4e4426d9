/* Which boxes have a layout of their own. Stored states depend on it. Included by `search/search.h`. */

#define LEAF_BITS 28
#define INLINE_LEAF (7u << 29)
#define DEFAULT_STACK_BYTES (8ull << 20)
#define PADDED(count, unit) (((count) + (unit) - 1) & ~((unit) - 1))

/* Is a box a small map of boxes? */
static inline int is_sparse(const shape *s)
{
	return s->keys && s->keys <= LEAF_BITS;
}

/* The number of rows of a map of maps, if they are cells; otherwise 0. */
static inline u32 count_rows(const shape *s)
{
	return is_sparse(s) && s->keys > 1 && s->of->keys ? s->keys : 0;
}

/* Narrow elements share a leaf, below a 1 bit that marks their number. */
static inline int is_narrow(const shape *s)
{
	return !s->cases && !s->of && s->bits <= LEAF_BITS;
}

/* Up to LEAF_BITS bits of elements as a leaf. Loops over so few elements mispredict, hence the vectors. */
static inline u32 pack_leaf(const u64 *item, u32 count, u32 width)
{
	u32 leaf = 1u << count * width;
#ifdef __AVX2__
	if (LIKELY(count <= 8)) {
		__m256i all = _mm256_setzero_si256();
		for (i64 i = 0; i < 8; i += 4) {
			__m256i at = _mm256_setr_epi64x(i, i + 1, i + 2, i + 3);
			__m256i some = _mm256_maskload_epi64((const i64 *)item + i, at < (i64)count);
			all |= _mm256_sllv_epi64(some, _mm256_mul_epu32(at, _mm256_set1_epi64x(width)));
		}
		return leaf | (u32)(all[0] | all[1] | all[2] | all[3]);
	}
#endif
	for (u32 i = 0; i < count; i++)
		leaf |= (u32)item[i] << i * width;
	return leaf;
}
