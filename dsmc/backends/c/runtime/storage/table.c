/* The memory and the growth of the hash tables that `table.h` describes.
 *
 * A table starts wide. One without values becomes narrow once it has so many lines that the remainders fit.
 * It grows shard by shard, so only the shards that are being moved take memory twice. Lines are in the order
 * of their hashes, which makes a move one pass over both arrays (Maier, Sanders, Dementiev, "Concurrent Hash
 * Tables: Fast and General(?)!", section 5.3.1).
 *
 * Terms:
 *
 *   shard     one of the SHARDS equal arrays of a table; the top bits of a hash select it
 *   line      a cache line of entries; the next bits of a hash select the *home line*, where probing starts
 *   wide      the layout in which an entry is its key plus one, and 0 if it is empty; the key ~0 has its
 *             entry in an *extra line* at the end of its shard
 *   narrow    the layout in which an entry is `(distance << remainder_bits | remainder) + 1`, in 32 bits; the
 *             *remainder* is the rest of the hash, and the *distance* counts lines from the home line;
 *             `remainder_bits` is 0 in a wide table
 *   headroom  the entries that each shard keeps free for the insertions of other threads
 *
 * Correctness: a key is in the same shard at every size, so threads that move different shards share no
 * entry. Each move inserts every entry again, and `table_finish_growth` reports if one found no place.
 */
#include "storage/table.h"

enum {
	MAX_REMAINDER_BITS = 26, /* leaves 6 bits of a narrow entry for the distance */
	MIN_NARROW_LINES = 16,
	/* How full a shard may get. */
	WIDE_LOAD_SIXTEENTHS = 13,
	NARROW_LOAD_SIXTEENTHS = 12,
};

/* ---- Memory */

/* Map zeroed memory, in large pages if it fills one. Return its aligned start, or NULL if memory runs out. */
static void *open_pages(mapped_pages *pages, u64 bytes)
{
	int is_large = bytes > LARGE_PAGE;
	pages->bytes = is_large ? bytes + LARGE_PAGE : bytes; /* with slack for the alignment */
	pages->start = map_pages(pages->bytes);
	if (!pages->start || !is_large)
		return pages->start;

	in_large_pages(pages->start, pages->bytes);
	return (void *)large_page_after(pages->start);
}

/* Give mapped memory back to the system, if there is any. */
static void close_pages(mapped_pages *pages)
{
	if (pages->start)
		unmap_pages(pages->start, pages->bytes);
	pages->start = NULL;
}

/* Return the size of each shard of a table in bytes, including its extra line. */
static u64 count_shard_bytes(const table *set)
{
	return (set->line_count + 1) * LINE_WORDS * sizeof(u64);
}

/* Make the system provide all pages of a shard now. Otherwise each page would fault twice: when a probe first
 * reads it, and when it is first written. */
static void populate_shard(const table *set, u32 index)
{
	populate_pages(set->shards[index].words, count_shard_bytes(set));
}

/* Give each shard its own mapping, which can be freed as soon as the shard has been moved. Return false if
 * memory runs out. */
static int map_large_shards(table *set)
{
	for (u32 i = 0; i < SHARDS; i++) {
		set->shards[i].words = open_pages(&set->shards[i].pages, count_shard_bytes(set));
		if (!set->shards[i].words) {
			table_close(set);
			return 0;
		}
	}
	return 1;
}

/* Put all shards in one mapping, which may fill large pages. Return false if memory runs out. */
static int map_small_shards(table *set)
{
	u64 shard_bytes = count_shard_bytes(set);
	char *start = open_pages(&set->shared_pages, SHARDS * shard_bytes);
	if (!start)
		return 0;
	for (u32 i = 0; i < SHARDS; i++)
		set->shards[i].words = (u64 *)(start + i * shard_bytes);
	return 1;
}

/* Give a table new, empty shards of `line_count` lines, which are wide if `remainder_bits` is 0. Its old
 * shards are not freed. Return false if memory runs out. */
static int open_shards(table *set, u64 line_count, u32 remainder_bits)
{
	memset(set->shards, 0, sizeof set->shards);
	memset(&set->shared_pages, 0, sizeof set->shared_pages);
	set->line_count = line_count;
	set->remainder_bits = remainder_bits;
	table_set_headroom(set, set->headroom); /* computes `max_used` for the new size */
	return count_shard_bytes(set) > LARGE_PAGE ? map_large_shards(set) : map_small_shards(set);
}

/* Create an empty table for keys of 8 to 64 bits. Return false if memory runs out. With `has_values`, each
 * key has a value of 32 bits. */
int table_open(table *set, u64 expected_keys, u32 key_bits, int has_values, u32 headroom)
{
	memset(set, 0, sizeof *set);
	set->key_bits = key_bits;
	set->has_values = (u32)has_values;
	set->headroom = headroom;

	/* The expected keys take at most half of a shard, and the headroom at most a quarter. */
	u64 shard_entries = 2 * (expected_keys / SHARDS) + 4 * (u64)headroom;
	u64 line_count = shard_entries / count_line_entries(set) + EXTRA_LINES;
	if (!open_shards(set, line_count, /* remainder_bits */ 0))
		return 0;

	if (expected_keys >= MIN_POPULATED_KEYS)
		for (u32 i = 0; i < SHARDS; i++)
			populate_shard(set, i);
	return 1;
}

/* Free the memory of a table. A zeroed or closed table may be closed too. */
void table_close(table *set)
{
	for (u32 i = 0; i < SHARDS; i++)
		close_pages(&set->shards[i].pages);
	close_pages(&set->shared_pages);
	memset(set->shards, 0, sizeof set->shards);
}

/* ---- When and how far to grow */

/* Set `max_used`, the number of entries above which a shard counts as full. It is a fixed fraction of the
 * shard's capacity, less `headroom`. */
void table_set_headroom(table *set, u32 headroom)
{
	u64 max_load;
	if (set->remainder_bits)
		max_load = set->line_count * NARROW_LINE_ENTRIES / 16 * NARROW_LOAD_SIXTEENTHS;
	else
		max_load = set->line_count * count_line_entries(set) / 16 * WIDE_LOAD_SIXTEENTHS;
	set->headroom = headroom;
	set->max_used = max_load > headroom ? max_load - headroom : 0;

	/* If every possible key fits in its home line, the table never grows again. So a narrow table never
	 * runs out of remainder bits, and stays narrow. */
	if (set->remainder_bits && (1u << set->remainder_bits) <= NARROW_LINE_ENTRIES)
		set->max_used = ~0ull;
}

/* Return whether a table must grow: a shard is full, or a key found no narrow entry near its home line. */
int table_is_full(const table *set)
{
	for (u32 i = 0; i < SHARDS; i++)
		if (is_shard_full(set, i, /* added */ 0))
			return 1;
	return (int)set->has_overflowed;
}

/* Return the next size of a shard. Small tables grow fast to save time, and large ones slowly to save
 * memory. */
static u64 choose_line_count(u64 line_count)
{
	if (line_count < SMALL_TABLE)
		return line_count * 4;
	if (line_count < LARGE_TABLE)
		return line_count * 2;
	return line_count / 4 * 5;
}

/* Return the lines of each shard after the next growth, if the table is narrow then.
 *
 * That must be a power of two, so that a home line stands for whole bits of a hash. Rounding up could nearly
 * double the memory, so three quarters of the entries that `choose_line_count` would give are enough. */
static u64 choose_narrow_line_count(const table *set)
{
	int is_narrow_now = set->remainder_bits != 0;
	u64 line_entries = is_narrow_now ? NARROW_LINE_ENTRIES : LINE_WORDS;
	u64 usual_entries = choose_line_count(set->line_count) * line_entries;

	u64 line_count = is_narrow_now ? 2 * set->line_count : MIN_NARROW_LINES;
	while (line_count * NARROW_LINE_ENTRIES < usual_entries / 4 * 3)
		line_count *= 2;
	return line_count;
}

/* Return the width of the remainders if a table had `line_count` narrow lines, which is a power of two.
 * Return 0 if it cannot be narrow. */
static u32 count_remainder_bits(const table *set, u64 line_count)
{
	u32 line_bits = (u32)lowest(line_count);   /* the index of its only 1 bit, which is its logarithm */
	u32 implied_bits = SHARD_BITS + line_bits; /* the bits of a hash that its shard and home line give */
	if (set->has_values || set->key_bits <= implied_bits)
		return 0;
	u32 remainder_bits = set->key_bits - implied_bits;
	return remainder_bits <= MAX_REMAINDER_BITS ? remainder_bits : 0;
}

/* ---- Growing */

/* Create the empty table into which `set` will be moved, narrow if possible. Return false if memory runs
 * out. */
int table_begin_growth(table *larger, const table *set)
{
	*larger = *set;
	larger->has_overflowed = 0;
	larger->generation++;

	u64 narrow_lines = choose_narrow_line_count(set);
	u32 remainder_bits = count_remainder_bits(set, narrow_lines);
	u64 line_count = remainder_bits ? narrow_lines : choose_line_count(set->line_count);
	return open_shards(larger, line_count, remainder_bits);
}

/* Insert the key of a wide entry into a larger table of either layout, with its value if it has one. */
static inline void move_wide_entry(table *larger, u64 key, const u64 *old_entry)
{
	u64 hash = hash_key(key, larger->key_bits);
	if (larger->remainder_bits) {
		insert_narrow(larger, hash, /* is_shared */ 0);
		return;
	}
	int is_new;
	u64 *entry = insert_wide(larger, hash, key, &is_new, /* is_shared */ 0);
	if (larger->has_values)
		*locate_value(entry) = *locate_value(old_entry);
}

/* Insert all keys of one shard of a wide table into a larger table. */
static void move_wide_shard(table *larger, const table *set, u32 index)
{
	const u64 *first_line = set->shards[index].words;
	const u64 *extra_line = first_line + set->line_count * LINE_WORDS;
	u32 line_entries = count_line_entries(set);

	/* An entry is its key plus one, and a line ends at its first empty entry. */
	for (const u64 *line = first_line; line < extra_line; line += LINE_WORDS)
		for (u32 i = 0; i < line_entries && line[i]; i++)
			move_wide_entry(larger, line[i] - 1, &line[i]);
	if (*extra_line)
		move_wide_entry(larger, ~0ull, extra_line);
}

/* Insert all keys of one shard of a narrow table into a larger narrow table. Each hash is put together from
 * the shard, the home line and the remainder. */
static void move_narrow_shard(table *larger, const table *set, u32 index)
{
	const u32 *entries = (const u32 *)set->shards[index].words;
	remainder_field field = get_remainder_field(set);

	for (u64 i = 0; i < set->line_count * NARROW_LINE_ENTRIES; i++) {
		if (!entries[i])
			continue;
		u32 distance = (entries[i] - 1) >> set->remainder_bits;
		u32 remainder = (entries[i] - 1) & field.mask;
		u64 home_line = (i / NARROW_LINE_ENTRIES - distance) & (set->line_count - 1); /* wraps around */
		/* A hash lies in the top `key_bits` bits of its word, and `field.shift` moves it there. */
		u64 hash_in_shard = (home_line << set->remainder_bits | remainder) << field.shift;
		insert_narrow(larger, (u64)index << SHARD_SHIFT | hash_in_shard, /* is_shared */ 0);
	}
}

/* Move one shard into the larger table. Different threads may move different shards at once. */
void table_move_shard(table *larger, table *set, u32 index)
{
	populate_shard(larger, index);
	if (set->remainder_bits)
		move_narrow_shard(larger, set, index);
	else
		move_wide_shard(larger, set, index);
	larger->shards[index].used = set->shards[index].used;
	close_pages(&set->shards[index].pages);
}

/* Replace a table by the larger one, once all shards are moved. Return false if a key was lost because it
 * found no narrow entry, which is extremely unlikely. */
int table_finish_growth(table *set, const table *larger)
{
	table_close(set);
	*set = *larger;
	return !set->has_overflowed;
}

/* ---- Tables that one thread fills */

/* Enlarge a table on the calling thread. Return false if memory runs out. */
static int table_grow(table *set)
{
	table larger;
	if (!table_begin_growth(&larger, set))
		return 0;
	for (u32 i = 0; i < SHARDS; i++)
		table_move_shard(&larger, set, i);
	return table_finish_growth(set, &larger);
}

/* Insert a new key, with its value if the table has values, and grow the table if necessary. Return false if
 * memory runs out, or if the key was not new. */
int table_add(table *set, u64 key, u32 value)
{
	u64 hash = hash_key(key, set->key_bits);
	u64 shard_index = hash >> SHARD_SHIFT;
	if (is_shard_full(set, shard_index, /* added */ 1) && !table_grow(set))
		return 0;
	set->shards[shard_index].used++;

	if (!set->has_values)
		return table_insert(set, hash, key, /* is_shared */ 0) == KEY_ADDED;
	int is_new;
	u64 *entry = insert_wide(set, hash, key, &is_new, /* is_shared */ 0);
	*locate_value(entry) = value;
	return is_new;
}

/* Return the address of a key's value in a table with values, or NULL if the key is absent. */
const u32 *table_find(const table *set, u64 key)
{
	u64 hash = hash_key(key, set->key_bits);
	if (key == ~0ull) {
		const u64 *entry = get_extra_line(set, hash);
		return *entry ? locate_value(entry) : NULL;
	}

	for (u64 *line = get_home_line(set, hash);; line = get_next_line(set, hash, line)) {
		u32 empty; /* like `matches`, a bit for each entry of the line */
		u32 matches = scan_wide_line(line, VALUED_LINE_ENTRIES, key + 1, &empty);
		if (matches)
			return locate_value(line + lowest(matches));
		if (empty)
			return NULL; /* an insertion would have gone no further */
	}
}
