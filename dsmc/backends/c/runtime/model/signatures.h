/* Hashes the signatures of symmetric names, and sorts the names by them. Part of `canonical.h`.
 *
 * A *name* is a value of a symmetric type, or *kind*. The names of a kind have consecutive numbers, from
 * `first_name[kind]` on. A name's *signature* hashes what the state says about it, whatever it is called.
 *
 * Generated code splits a state into facts, and adds the hash of each fact to the signatures of the names in it
 * (`codegen/canonical.py`). The hashes use no addresses, so all machines and compilers agree on canonical forms.
 */

/* Scramble a word. The hash of an unordered collection is the sum of its scrambled parts.
 * The constants have no meaning. They mix the bits, so that `{1, 4}` and `{2, 3}` get different sums. */
static inline u64 apart(u64 value)
{
	value = (value + 0x632BE59BD9B4E019ull) * 0xD6E8FEB86659FD93ull;
	value = (value ^ (value >> 32)) * 0xD6E8FEB86659FD93ull;
	return value ^ (value >> 29);
}

/* Extend the hash of an ordered sequence by one value.
 * Only the old hash is multiplied, so the order matters. `apart` scrambles the value. */
static inline u64 stir(u64 hash, u64 value)
{
	return (hash ^ (hash >> 32)) * 0x9E3779B97F4A7C15ull + apart(value);
}

/* Return the hash of some words that contain no symmetric name. */
UNUSED static u64 words_seen(const u64 *words, u32 count)
{
	u64 hash = count;
	for (u32 i = 0; i < count; i++)
		hash = stir(hash, words[i]);
	return hash;
}

UNUSED static u64 box_seen(const box *b, const shape *type);

/* Extend a hash by an element or a field: a box of `box_type`, or `width` plain bits if that is NULL. */
UNUSED static u64 stir_item(u64 hash, const u64 *item, u32 width, const shape *box_type)
{
	return stir(hash, box_type ? box_seen(BOX(item[0]), box_type) : words_seen(item, words_of(width)));
}

/* Return the hash of a box that contains no symmetric name. */
UNUSED static u64 box_seen(const box *b, const shape *type)
{
	return hash_items(case_or_length(b, type), b, type, stir_item);
}

/* Sort the names of each type by their signatures, and return the number of pairs with equal signatures.
 *
 * `order` gets the name at each position, `renaming` the rank of each name within its type, and `tied_pairs`
 * the number of such pairs in each type. The sort is stable. It finds the ranks by comparing all pairs, which
 * needs no branch on the data.
 */
static u32 sort_names(const u64 *signatures, u16 *order, u16 *renaming, u32 *tied_pairs)
{
	u32 total = 0;
	UNROLLED for (u32 kind = 0; kind < KINDS; kind++) {
		u32 begin = first_name[kind];
		u32 end = first_name[kind + 1];
		u32 equal_pairs = 0;
		u32 rank[NAMES]; /* among the names so far */
		UNROLLED for (u32 name = begin; name < end; name++) {
			/* Insert the name before the earlier ones that are greater, each of which moves up by one. */
			u64 own = signatures[name];
			u32 greater_names = 0;
			UNROLLED for (u32 earlier = begin; earlier < name; earlier++) {
				u32 is_greater = signatures[earlier] > own;
				equal_pairs += signatures[earlier] == own;
				rank[earlier] += is_greater;
				greater_names += is_greater;
			}
			rank[name] = name - begin - greater_names;
		}

		UNROLLED for (u32 name = begin; name < end; name++) {
			renaming[name] = (u16)rank[name];
			order[begin + rank[name]] = (u16)name;
		}
		tied_pairs[kind] = equal_pairs;
		total += equal_pairs;
	}
	return total;
}
