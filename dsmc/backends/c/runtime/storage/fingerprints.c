/* Hashes a state to a *fingerprint* of 64 bits. With `--store fingerprint` that is its key (hash compaction:
 * Wolper and Leroy, "Reliable Hashing without Collision Detection", CAV 1993). Fingerprints also assign
 * states to the machines of a cluster, and break ties between traces.
 *
 * A state is `packed` words of plain bits, and then pointers to *boxes*, which are arrays or variants. The
 * *shape* of a box is its type. An element or a field is a box too if it has a shape `of`, and otherwise has
 * `bits` plain bits.
 *
 * Data: the hash of a sequence is the sum of a hash of each word and its index, so the processor can compute
 * the terms in parallel.
 *
 * Correctness: a fingerprint depends only on the contents of a state, and not on addresses or nodes. So it is
 * the same in every thread and process. Two states can have the same one. If it is their key, one of them is
 * never explored, which is why the report of such a search says that it used fingerprints.
 */
#include "search/search.h"

/* Hash a word at an index of a sequence. This is SplitMix64 (Steele, Lea, Flood, OOPSLA 2014), which gives a
 * different permutation of the words for each index. */
static inline u64 hash_at_index(u64 word, u64 index)
{
	word += (index + 1) * GOLDEN_MULTIPLIER;
	word = (word ^ word >> 30) * 0xBF58476D1CE4E5B9ull;
	word = (word ^ word >> 27) * 0x94D049BB133111EBull;
	return word ^ word >> 31;
}

/* Return the hash of a sequence of plain words. */
static inline u64 hash_words(const u64 *words, u64 count)
{
	u64 sum = 0;
	for (u64 i = 0; i < count; i++, KEEP_LOOP) /* KEEP_LOOP is only a hint for the optimiser */
		sum += hash_at_index(words[i], i);
	return sum;
}

static u64 hash_variant(const box *variant, const shape *type);
static u64 hash_array(const box *array, const shape *type);

/* Return one word that stands for a box. An array of plain elements with at most LEAF_BITS bits in all is
 * just packed into that word, which is cheaper. Any other box is hashed. */
static inline u64 digest_box(const box *value, const shape *type)
{
	u32 width = NARROW_WIDTH(type);
	if (is_narrow(type) && (u64)value->count * width <= LEAF_BITS)
		return pack_leaf(value->item, value->count, width);
	return type->cases ? hash_variant(value, type) : hash_array(value, type);
}

/* Return the hash of the sequence of a variant's tag and its fields. */
NOINLINE static u64 hash_variant(const box *variant, const shape *type)
{
	u64 tag = variant->item[0];
	u64 sum = hash_at_index(tag, 0);
	for (u32 i = 0; i < type->counts[tag]; i++) {
		const part *field = &type->parts[tag][i];
		const u64 *words = variant->item + field->at;
		u64 digest;
		if (field->of)
			digest = digest_box(BOX(*words), field->of);
		else
			digest = hash_words(words, words_of(field->bits));
		sum += hash_at_index(digest, i + 1);
	}
	return sum;
}

/* Return the hash of the elements of an array, which are boxes if `type->of` is set. */
NOINLINE static u64 hash_array(const box *array, const shape *type)
{
	if (!type->of)
		return hash_words(array->item, (u64)array->count * words_of(type->bits));

	u64 sum = 0;
	for (u32 i = 0; i < array->count; i++)
		sum += hash_at_index(digest_box(BOX(array->item[i]), type->of), i);
	return sum;
}

/* Return the hash of a state: of its packed words, and then of its boxes. */
u64 fingerprint(const model *m, const u64 *state)
{
	u64 sum = hash_words(state, m->packed);
	for (u32 i = m->packed; i < m->words; i++)
		sum += hash_at_index(digest_box(BOX(state[i]), m->shapes[i - m->packed]), i);
	return sum;
}
