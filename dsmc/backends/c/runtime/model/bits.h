/* Values of a fixed width: integers, bit fields, bit sets and bounded sequences. Part of `values.h`.
 *
 * An array of words is read as one long number, with the least significant word first. So bit `n` is bit
 * `n & 63` of word `n >> 6`. A set has one bit for each possible member.
 */

/* `lowest(v)` is the index of the lowest 1 bit of a word, which must have one. `ones(v)` counts its 1 bits. */
#ifdef __TINYC__
#define UNUSED
#define UNROLLED
#define INLINED inline

/* Each power of two, multiplied by this number, has different top six bits. The table maps those back to the
 * exponent (Leiserson, Prokop and Randall, "Using de Bruijn Sequences to Index a 1 in a Computer Word"). */
#define DE_BRUIJN 0x03f79d71b4cb0a89ull
static const unsigned char DE_BRUIJN_EXPONENTS[] = {
	0, 1, 48, 2, 57, 49, 28, 3, 61, 58, 50, 42, 38, 29, 17, 4,
	62, 55, 59, 36, 53, 51, 43, 22, 45, 39, 33, 30, 24, 18, 12, 5,
	63, 47, 56, 27, 60, 41, 37, 16, 54, 35, 52, 21, 44, 32, 23, 11,
	46, 26, 40, 15, 34, 20, 31, 10, 25, 14, 19, 9, 13, 8, 7, 6,
};
#define lowest(v) ((int)DE_BRUIJN_EXPONENTS[((v) & -(v)) * DE_BRUIJN >> 58])

/* Count the 1 bits of a word, by adding the counts of ever wider fields in parallel. */
static i64 ones(u64 v)
{
	v -= (v >> 1) & 0x5555555555555555ull;                                /* in each 2 bits */
	v = (v & 0x3333333333333333ull) + ((v >> 2) & 0x3333333333333333ull); /* in each 4 bits */
	v = (v + (v >> 4)) & 0x0f0f0f0f0f0f0f0full;                           /* in each byte */
	return (i64)((v * 0x0101010101010101ull) >> 56);                      /* the top byte sums all bytes */
}
#else
#define UNUSED __attribute__((unused))
#define UNROLLED _Pragma("GCC unroll 8")
#define INLINED inline __attribute__((always_inline))
#define lowest(v) __builtin_ctzll(v)
#define ones(v) ((i64)__builtin_popcountll(v))
#endif

/* ---- Integers. They stay within 2^62 of zero (`codegen/support.py`), so no division overflows. */

/* Return `a / b`, rounded down as in Python. C rounds towards zero. */
UNUSED static inline i64 quotient(i64 a, i64 b)
{
	int is_rounded_up = a % b != 0 && (a < 0) != (b < 0);
	return a / b - is_rounded_up;
}

/* Return the remainder of `quotient`, which has the sign of `b`. */
UNUSED static inline i64 modulo(i64 a, i64 b)
{
	i64 remainder = a % b;
	if (remainder != 0 && (remainder < 0) != (b < 0))
		return remainder + b;
	return remainder;
}

/* ---- Bit fields */

/* Return a word with the bits `first` to `last` set, both included. The range may be empty. */
UNUSED static u64 interval(i64 first, i64 last)
{
	if (first > last)
		return 0;
	return (~0ull >> (63 - (last - first))) << first;
}

/* Return a word with the lowest `width` bits set, for a width from 0 to 64. */
UNUSED static inline u64 mask_of(u32 width)
{
	return width ? ~0ull >> (64 - width) : 0;
}

/* The index of the word that has the last bit of a field. For an empty field it is that of its position. */
#define LAST_WORD_OF(position, width) (((position) + (width) - ((width) != 0)) >> 6)

/* Read the field of `width` bits, at most 64, that begins at a bit position.
 *
 * Whether a field crosses into the next word is unpredictable, so optimised code does not branch on it. If it
 * does not cross, the mask removes all of `high`. The shift has two steps, since one by 64 is undefined.
 */
UNUSED static INLINED u64 bits(const u64 *from, u64 position, u32 width)
{
	u32 shift = position & 63;
#ifdef __TINYC__ /* its arithmetic and calls cost more than a branch */
	if (width && shift + width <= 64)
		return (from[position >> 6] >> shift) & (~0ull >> (64 - width));
#endif
	u64 high = from[LAST_WORD_OF(position, width)] << 1 << (63 - shift);
	u64 low = from[position >> 6] >> shift;
	return (low | high) & mask_of(width);
}

/* Write the field of `width` bits, at most 64, that begins at a bit position. The value must fit. */
UNUSED static INLINED void set_bits(u64 *to, u64 position, u32 width, u64 value)
{
	u32 shift = position & 63;
#ifdef __TINYC__ /* a shortcut for a field within one word, as in `bits` */
	if (width && shift + width <= 64) {
		to += position >> 6;
		*to = (*to & ~(~0ull >> (64 - width) << shift)) | (value << shift);
		return;
	}
#endif
	u64 mask = mask_of(width);
	u64 *first = to + (position >> 6);
	u64 *last = to + LAST_WORD_OF(position, width);
	*first = (*first & ~(mask << shift)) | (value << shift);
	/* Write the bits that did not fit into the first word. If there are none, this changes nothing.
	 * The shift by `64 - shift` has two steps, since one by 64 is undefined. */
	*last = (*last & ~(mask >> 1 >> (63 - shift))) | (value >> 1 >> (63 - shift));
}

/* Read `count` whole words that begin at a bit position. */
UNUSED static void read_words(u64 *to, const u64 *from, u64 position, u64 count)
{
	const u64 *source = from + (position >> 6);
	u32 shift = position & 63;
	if (!shift) {
		for (u64 i = 0; i < count; i++)
			to[i] = source[i];
		return;
	}
	for (u64 i = 0; i < count; i++)
		to[i] = source[i] >> shift | source[i + 1] << (64 - shift);
}

/* Copy a field of any width from one bit position to another. */
UNUSED static inline void copy_bits(u64 *to, u64 to_position, const u64 *from, u64 from_position, u64 width)
{
	if (width > 64) {
		/* Fill up the first word of the target, so that the following ones need no masks. */
		u32 head = -to_position & 63;
		if (head)
			set_bits(to, to_position, head, bits(from, from_position, head));
		u64 whole_words = (width - head) >> 6;
		read_words(to + ((to_position + head) >> 6), from, from_position + head, whole_words);

		u64 copied = head + whole_words * 64;
		width -= copied;
		to_position += copied;
		from_position += copied;
	}
	if (width)
		set_bits(to, to_position, (u32)width, bits(from, from_position, (u32)width));
}

/* ---- Arrays of words */

/* Return how many words a value of `width` bits takes. It is at least one. */
UNUSED static u32 words_of(u32 width)
{
	return width > 64 ? (width + 63) / 64 : 1;
}

/* Copy some words, from the first to the last. */
UNUSED static inline void copy(u64 *to, const u64 *from, u32 words)
{
	for (u32 i = 0; i < words; i++)
		to[i] = from[i];
}

/* Set some words to zero. */
UNUSED static inline void clear(u64 *to, u32 words)
{
	for (u32 i = 0; i < words; i++)
		to[i] = 0;
}

/* Compare two arrays as long numbers, whose last word is the most significant. Return -1, 0 or 1. */
UNUSED static int compare(const u64 *a, const u64 *b, u32 words)
{
	while (words--)
		if (a[words] != b[words])
			return a[words] < b[words] ? -1 : 1;
	return 0;
}

/* Return whether two arrays are equal. */
UNUSED static int same(const u64 *a, const u64 *b, u32 words)
{
	return !compare(a, b, words);
}

/* ---- Bit sets */

/* Return whether each member of the set `a` is in the set `b`. */
UNUSED static int subset(const u64 *a, const u64 *b, u32 words)
{
	for (u32 i = 0; i < words; i++)
		if (a[i] & ~b[i])
			return 0;
	return 1;
}

/* Advance a set to the next subset of `universe`. After the last one, make it empty and return false.
 * For example, the universe 101 gives 000, 001, 100 and 101. */
UNUSED static int next_subset(u64 *set, const u64 *universe, u32 words)
{
	for (u32 i = 0; i < words; i++) {
		/* This adds 1 to a counter that consists only of the bits of the universe. Subtracting adds
		 * `~universe + 1`, which fills the gaps with ones, so that the carry passes over them. */
		set[i] = (set[i] - universe[i]) & universe[i];
		if (set[i])
			return 1; /* no carry into the next word */
	}
	return 0;
}

/* Count the members of a set. */
UNUSED static i64 ones_of(const u64 *set, u32 words)
{
	i64 count = 0;
	for (u32 i = 0; i < words; i++)
		count += ones(set[i]);
	return count;
}

#define NO_MEMBER (~0ull)

/* Return the least member of a set that is at least `start`, or NO_MEMBER. */
UNUSED static inline u64 next_member(const u64 *set, u64 start, u32 words)
{
	while ((start >> 6) < words) {
		u64 remaining = set[start >> 6] >> (start & 63);
		if (remaining)
			return start + (u64)lowest(remaining);
		start = (start | 63) + 1; /* the first bit of the next word */
	}
	return NO_MEMBER;
}

/* Return the *rank* of a value, which is its position among all values of its type, given its packed `code`.
 * This is a binary search: `codes` has all `count` codes in ascending order, and `ranks` has the rank of each. */
UNUSED static u64 place_of(u64 code, const u64 *codes, const unsigned short *ranks, u32 count)
{
	u32 low = 0;
	while (count > 1) {
		u32 half = count / 2;
		if (codes[low + half] <= code)
			low += half;
		count -= half;
	}
	return ranks[low];
}

/* ---- Bounded sequences */

/* Return whether `count` packed elements of `width` bits, at most 64, include a value. */
UNUSED static int seq_has(const u64 *elements, i64 count, u32 width, u64 wanted)
{
	for (i64 i = 0; i < count; i++)
		if (bits(elements, (u64)i * width, width) == wanted)
			return 1;
	return 0;
}

/* Return whether `count` packed elements of `width` bits include a value of several `words`.
 * Each element is unpacked into `scratch`. */
UNUSED static int seq_has_many(const u64 *elements, i64 count, u32 width, const u64 *wanted, u64 *scratch, u32 words)
{
	for (i64 i = 0; i < count; i++) {
		clear(scratch, words);
		copy_bits(scratch, 0, elements, (u64)i * width, width);
		if (same(scratch, wanted, words))
			return 1;
	}
	return 0;
}
