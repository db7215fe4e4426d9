/* A growing hash set of keys of up to 64 bits, optionally with a 32-bit value for each. Many threads may
 * insert at once. This header has the insertions, which must be inlined; `table.c` has the rest.
 *
 * A parameter `is_shared` says whether other threads may be inserting too. Only then does CLAIM_ENTRY, which
 * fills an empty entry, need compare-and-swap (SWAP_IF). A scan of a line gives bit sets with bit `i` for
 * entry `i`, and `lowest` gives the first member of such a set.
 *
 * Data: the top bits of a key's hash select one of the equal *shards*, and the next bits its *home line*
 * there. A line is a cache line of entries. It is filled from the left, and compared all at once. If it is
 * full, the key goes to the next one (linear probing). An empty entry is 0. There are two layouts:
 *
 *   wide    An entry is the key plus one. That does not work for the key ~0, which has its own entry in an
 *           extra line. If there are values, they follow the entries in the same line.
 *   narrow  The shard and the home line imply the top bits of the hash, so an entry needs only the *remainder*
 *           of the hash and its distance from the home line, plus one. That fits in 32 bits (quotienting:
 *           Cleary, "Compact Hash Tables Using Bidirectional Linear Probing", IEEE ToC 1984).
 *
 * Correctness:
 *
 * 1. Different keys are never confused. `hash_key` is a bijection, so a narrow entry is exact too.
 * 2. Exactly one insertion of a key finds it new. An entry changes only once, from empty to occupied, and a
 *    thread claims only the first empty entry after the occupied ones that it has compared. So two threads
 *    with the same key compete for the same entry, and compare-and-swap lets one of them win.
 * 3. Probing ends, provided that callers let the table grow when `is_shard_full` says so.
 * 4. No thread may use a table while it grows. `growth.c` ensures that.
 */
#ifndef DSMC_TABLE_H
#define DSMC_TABLE_H

#include "model/model.h"
#include "model/values.h"
#include "platform/platform.h"
#include "thresholds.h"

#define LINE_WORDS 8          /* also the entries in a line of a wide table without values */
#define VALUED_LINE_ENTRIES 5 /* with values */
#define NARROW_LINE_ENTRIES 16
#define SHARDS (1 << SHARD_BITS)
#define SHARD_SHIFT (64 - SHARD_BITS)           /* turns a hash into the index of its shard */
#define GOLDEN_MULTIPLIER 0x9E3779B97F4A7C15ull /* 2^64 divided by the golden ratio */

/* Memory from `map_pages`. */
typedef struct mapped_pages {
	void *start;
	u64 bytes;
} mapped_pages;

typedef struct shard {
	u64 *words;         /* its lines, and then the extra one */
	u64 used;           /* the occupied entries, as far as the inserting threads have reported them */
	mapped_pages pages; /* its memory, if it is large */
} shard;

typedef struct table {
	shard shards[SHARDS];
	mapped_pages shared_pages; /* the memory of all shards, if they are small */
	u64 line_count;            /* of each shard */
	u64 max_used;              /* the table must grow if a shard has more entries */
	u32 headroom;              /* a safety margin, by which `max_used` is lowered */
	u32 remainder_bits;        /* 0 if the table is wide */
	u32 has_overflowed;        /* whether a key found no narrow entry near its home; set with STORE */
	u32 generation;            /* how often the table has grown */
	u32 has_values;
	u32 key_bits;
} table;

/* The result of an insertion. */
enum { KEY_PRESENT, KEY_ADDED, KEY_NOT_PLACED };

int table_open(table *set, u64 expected_keys, u32 key_bits, int has_values, u32 headroom);
void table_close(table *set);
void table_set_headroom(table *set, u32 headroom);
int table_add(table *set, u64 key, u32 value);
const u32 *table_find(const table *set, u64 key);
int table_is_full(const table *set);
int table_begin_growth(table *larger, const table *set);
void table_move_shard(table *larger, table *set, u32 index);
int table_finish_growth(table *set, const table *larger);

/* ---- Addresses */

/* Return the hash of a key, in the top `key_bits` bits of a word. Multiplying by an odd number and
 * xor-shifting are both invertible, so different keys have different hashes. */
static inline u64 hash_key(u64 key, u32 key_bits)
{
	u64 mask = ~0ull >> (64 - key_bits);
	key = (key * GOLDEN_MULTIPLIER) & mask;
	key ^= key >> (key_bits / 2);
	key = (key * 0xD6E8FEB86659FD93ull) & mask;
	key ^= key >> (key_bits / 2);
	return key << (64 - key_bits);
}

/* Return the offset in words of a hash's home line within its shard. */
static inline u64 get_home_offset(u64 line_count, u64 hash)
{
	/* The 32 bits after the index of the shard are a fraction, which is scaled to the number of lines. */
	u64 fraction = (hash << SHARD_BITS) >> 32;
	return ((fraction * line_count) >> 32) * LINE_WORDS;
}

/* Return the line at which the probing for a hash starts. */
static inline u64 *get_home_line(const table *set, u64 hash)
{
	return set->shards[hash >> SHARD_SHIFT].words + get_home_offset(set->line_count, hash);
}

/* Return the extra line of a hash's shard, which is also the end of its ordinary lines. */
static inline u64 *get_extra_line(const table *set, u64 hash)
{
	return set->shards[hash >> SHARD_SHIFT].words + set->line_count * LINE_WORDS;
}

/* Return the line to probe after a full one. The first line of a shard follows its last. */
static inline u64 *get_next_line(const table *set, u64 hash, u64 *line)
{
	u64 *next = line + LINE_WORDS;
	return next == get_extra_line(set, hash) ? set->shards[hash >> SHARD_SHIFT].words : next;
}

/* Start to load the home line of a hash into the processor's cache. */
static inline void table_prefetch(const table *set, u64 hash)
{
	PREFETCH(get_home_line(set, hash));
}

/* Return the number of entries in a line of a wide table. */
static inline u32 count_line_entries(const table *set)
{
	return set->has_values ? VALUED_LINE_ENTRIES : LINE_WORDS;
}

/* Return the address of the value of an entry. Lines are aligned, so an entry's address gives its index. */
static inline u32 *locate_value(const u64 *entry)
{
	u64 index = (u64)entry / sizeof(u64) % LINE_WORDS;
	const u64 *line = entry - index;
	return (u32 *)(line + VALUED_LINE_ENTRIES) + index;
}

/* Return whether a table must grow if one of its shards has `added` entries more than it has counted. */
static inline int is_shard_full(const table *set, u64 index, u64 added)
{
	return set->shards[index].used + added > set->max_used;
}

/* ---- Comparing a line
 *
 * Both results must come from one read of each entry. Between two reads another thread could insert the very
 * same key, which would then appear neither as a match nor as empty, and be inserted twice.
 *
 * The vector code relies on x86-64 not tearing an aligned entry. The thread sanitizer gets the atomic
 * loads. */

#if defined(__AVX2__) && !defined(__SANITIZE_THREAD__)

/* Return a bit for each 64-bit entry in the two halves of a line that equals `wanted`. */
static inline u32 match_wide_entries(__m256i low, __m256i high, u64 wanted)
{
	__m256i copies = _mm256_set1_epi64x((i64)wanted);
	u32 low_matches = (u32)_mm256_movemask_pd((__m256d)_mm256_cmpeq_epi64(low, copies));
	u32 high_matches = (u32)_mm256_movemask_pd((__m256d)_mm256_cmpeq_epi64(high, copies));
	return low_matches | high_matches << (LINE_WORDS / 2);
}

/* Return a bit for each 32-bit entry in the two halves of a line that equals `wanted`. */
static inline u32 match_narrow_entries(__m256i low, __m256i high, u32 wanted)
{
	__m256i copies = _mm256_set1_epi32((int)wanted);
	u32 low_matches = (u32)_mm256_movemask_ps((__m256)_mm256_cmpeq_epi32(low, copies));
	u32 high_matches = (u32)_mm256_movemask_ps((__m256)_mm256_cmpeq_epi32(high, copies));
	return low_matches | high_matches << (NARROW_LINE_ENTRIES / 2);
}

/* Return the bit set of the `count` entries of a line that equal `wanted`. Write that of the empty ones. */
static inline u32 scan_wide_line(const u64 *line, u32 count, u64 wanted, u32 *empty)
{
	__m256i low = ((const volatile __m256i *)line)[0];
	__m256i high = ((const volatile __m256i *)line)[1];
	u32 entries = (1u << count) - 1; /* the other words hold values */
	*empty = match_wide_entries(low, high, 0) & entries;
	return match_wide_entries(low, high, wanted) & entries;
}

/* Return the bit set of the entries of a narrow line that equal `wanted`. Write that of the empty ones. */
static inline u32 scan_narrow_line(const u32 *line, u32 wanted, u32 *empty)
{
	__m256i low = ((const volatile __m256i *)line)[0];
	__m256i high = ((const volatile __m256i *)line)[1];
	*empty = match_narrow_entries(low, high, 0);
	return match_narrow_entries(low, high, wanted);
}

#else

/* Return the bit set of the `count` entries of a line that equal `wanted`. Write that of the empty ones. */
static inline u32 scan_wide_line(const u64 *line, u32 count, u64 wanted, u32 *empty)
{
	u32 matches = 0;
	*empty = 0;
	for (u32 i = 0; i < count; i++) {
		u64 entry = LOAD(&line[i]);
		matches |= (u32)(entry == wanted) << i;
		*empty |= (u32)(entry == 0) << i;
	}
	return matches;
}

/* Return the bit set of the entries of a narrow line that equal `wanted`. Write that of the empty ones. */
static inline u32 scan_narrow_line(const u32 *line, u32 wanted, u32 *empty)
{
	u32 matches = 0;
	*empty = 0;
	for (u32 i = 0; i < NARROW_LINE_ENTRIES; i++) {
		u32 entry = LOAD(&line[i]);
		matches |= (u32)(entry == wanted) << i;
		*empty |= (u32)(entry == 0) << i;
	}
	return matches;
}

#endif

/* ---- Insertion */

/* Write `wanted` into an entry that was empty, and give true. `*found` must be 0. If another thread was
 * faster, give false, and set `*found` to what it wrote. */
#define CLAIM_ENTRY(entry, found, wanted, is_shared) \
	((is_shared) ? SWAP_IF(entry, found, wanted) : (*(entry) = (wanted), 1))

/* Insert the key ~0 into a wide table. Return its entry, and write whether it is new. */
static inline u64 *insert_greatest_key(const table *set, u64 hash, int *is_new)
{
	u64 *entry = get_extra_line(set, hash);
	u64 found = 0;
	*is_new = SWAP_IF(entry, &found, 1); /* no other key uses this entry, so 1 just means present */
	return entry;
}

/* Insert a key into a wide table. Return its entry, and write whether it is new. */
static inline u64 *insert_wide(const table *set, u64 hash, u64 key, int *is_new, int is_shared)
{
	u64 wanted = key + 1; /* because 0 means empty */
	if (!LIKELY(wanted))
		return insert_greatest_key(set, hash, is_new);

	u64 *line = get_home_line(set, hash);
	for (;;) {
		u32 empty;
		u32 matches = scan_wide_line(line, count_line_entries(set), wanted, &empty);
		if (LIKELY(matches)) {
			*is_new = 0;
			return line + lowest(matches);
		}
		if (!empty) {
			line = get_next_line(set, hash, line);
			continue;
		}

		u64 *entry = line + lowest(empty);
		u64 found = 0;
		if (CLAIM_ENTRY(entry, &found, wanted, is_shared)) {
			*is_new = 1;
			return entry;
		}
		/* Another thread took the entry, perhaps for the same key, so scan the line again. */
	}
}

/* The bits of a hash that a narrow table stores. The mask is 0 for a wide table. */
typedef struct remainder_field {
	u32 shift;
	u32 mask;
} remainder_field;

/* Return the shift and the mask that extract the remainder from a hash. A hash fills the top `key_bits` bits
 * of its word, and the remainder is the lowest `remainder_bits` of those. */
static inline remainder_field get_remainder_field(const table *set)
{
	return (remainder_field){.shift = 64 - set->key_bits, .mask = (1u << set->remainder_bits) - 1};
}

/* Return the bits of a hash that its shard and its home line do not imply. */
static inline u32 get_remainder(remainder_field field, u64 hash)
{
	return (u32)(hash >> field.shift) & field.mask;
}

/* Insert a key, given by its hash, into a narrow table. Return KEY_PRESENT or KEY_ADDED, or KEY_NOT_PLACED if
 * the nearest empty entry is too far from the home line to record the distance. */
static inline int insert_narrow(table *set, u64 hash, int is_shared)
{
	u32 remainder = get_remainder(get_remainder_field(set), hash);
	/* The distance gets the bits above the remainder. It is never all ones, so adding 1 cannot overflow. */
	u32 distance_limit = (1u << (32 - set->remainder_bits)) - 1;
	u32 *line = (u32 *)get_home_line(set, hash);

	for (u32 distance = 0; distance < distance_limit; distance++) {
		u32 wanted = (distance << set->remainder_bits | remainder) + 1; /* because 0 means empty */
		u32 empty;
		if (LIKELY(scan_narrow_line(line, wanted, &empty)))
			return KEY_PRESENT;

		for (; empty; empty &= empty - 1) {
			u32 found = 0;
			if (CLAIM_ENTRY(line + lowest(empty), &found, wanted, is_shared))
				return KEY_ADDED;
			if (found == wanted)
				return KEY_PRESENT; /* another thread has just inserted it */
		}
		line = (u32 *)get_next_line(set, hash, (u64 *)line);
	}
	STORE(&set->has_overflowed, 1);
	return KEY_NOT_PLACED;
}

/* Insert a key into a table without values. Return KEY_PRESENT or KEY_ADDED, or KEY_NOT_PLACED if the table
 * must grow first. */
static inline int table_insert(table *set, u64 hash, u64 key, int is_shared)
{
	if (set->remainder_bits)
		return insert_narrow(set, hash, is_shared);
	int is_new;
	insert_wide(set, hash, key, &is_new, is_shared);
	return is_new ? KEY_ADDED : KEY_PRESENT;
}

/* The fast path of `table_insert` for a wide table, which looks only at the key's home line. It returns
 * KEY_NOT_PLACED if the full insertion is needed. */
static inline int try_wide_home(u64 *line, u64 key, int is_shared)
{
	u64 wanted = key + 1;
	if (!LIKELY(wanted))
		return KEY_NOT_PLACED; /* the key ~0 belongs in the extra line */

	u32 empty;
	if (LIKELY(scan_wide_line(line, LINE_WORDS, wanted, &empty)))
		return KEY_PRESENT;
	if (is_shared || !empty)
		return KEY_NOT_PLACED; /* it needs compare-and-swap, or the next line */
	line[lowest(empty)] = wanted;
	return KEY_ADDED;
}

/* The fast path of `table_insert` for a narrow table, which looks only at the key's home line. It returns
 * KEY_NOT_PLACED if the full insertion is needed. */
static inline int try_narrow_home(u32 *line, u32 remainder, int is_shared)
{
	u32 wanted = remainder + 1; /* the entry at distance 0 */
	u32 empty;
	if (LIKELY(scan_narrow_line(line, wanted, &empty)))
		return KEY_PRESENT;
	if (is_shared || !empty)
		return KEY_NOT_PLACED; /* it needs compare-and-swap, or the next line */
	line[lowest(empty)] = wanted;
	return KEY_ADDED;
}

#endif
