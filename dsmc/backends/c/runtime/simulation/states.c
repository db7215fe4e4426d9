/* Copies, compares and hashes the states of a walk, which are not compressed.
 *
 * A state has `packed` words of bits, then pointers to its boxes, and then its tag. A box is either a
 * variant, whose first word selects its case, or an array. Its fields or elements may be boxes again, as its
 * shape says. Equality and hashes depend on the contents of boxes, but not on their addresses or on the tag.
 *
 * In the shape `layout`, `cases` is 0 for an array. `of` is the shape of an element or a field that is a box,
 * and otherwise NULL. `counts` and `parts` give the fields of each case. The *tag* describes the step to the
 * state.
 */
#include "simulation/simulate.h"

/* Copy a box and all boxes within it to an arena. */
const box *copy_box_deeply(arena *to, const box *original, const shape *layout)
{
	int is_variant = layout->cases != 0;
	u32 item_words = is_variant ? 1 : words_of(layout->bits);
	box *result = box_copy(&to->ctx, original, 0, item_words);

	if (is_variant) {
		u64 variant = original->item[0];
		for (u32 i = 0; i < layout->counts[variant]; i++) {
			const part *field = &layout->parts[variant][i];
			u64 *word = &result->item[field->at];
			if (field->of) /* the field is a box, with this shape */
				*word = WORD(copy_box_deeply(to, BOX(*word), field->of));
		}
	} else if (layout->of) { /* the elements are boxes, with this shape */
		for (u32 i = 0; i < original->count; i++)
			result->item[i] = WORD(copy_box_deeply(to, BOX(original->item[i]), layout->of));
	}
	return result;
}

/* Copy a state with its tag, and move its boxes to an arena. `parent` is NULL, or a state whose boxes are
 * already there. A box that both states share is not copied again. */
void copy_state(const model *m, arena *boxes, u64 *to, const u64 *state, const u64 *parent)
{
	copy(to, state, m->words + 1);
	for (u32 i = 0; i < m->boxes; i++) {
		u32 word = m->packed + i;
		int is_shared = parent && parent[word] == state[word];
		if (!is_shared)
			to[word] = WORD(copy_box_deeply(boxes, BOX(state[word]), m->shapes[i]));
	}
}

/* Return whether all variables have the same values in two states. */
int are_states_equal(const model *m, const u64 *a, const u64 *b)
{
	if (!same(a, b, m->packed))
		return 0;
	for (u32 i = 0; i < m->boxes; i++) {
		u32 word = m->packed + i;
		if (!box_same(BOX(a[word]), BOX(b[word]), m->shapes[i]))
			return 0;
	}
	return 1;
}

/* Add a word to a hash. The constant keeps a sequence of zeros from hashing to 0 at every length. */
static u64 hash_word(u64 hash, u64 word)
{
	return scramble((hash ^ word) + SPLITMIX_GAMMA);
}

static u64 hash_box(u64 hash, const box *b, const shape *layout);

/* Add a value to a hash. It is a pointer to a box if it has a `layout`, and otherwise has `width` bits. */
static u64 hash_value(u64 hash, const u64 *value, u32 width, const shape *layout)
{
	if (layout)
		return hash_box(hash, BOX(value[0]), layout);
	u32 words = words_of(width);
	for (u32 i = 0; i < words; i++)
		hash = hash_word(hash, value[i]);
	return hash;
}

/* Add a box to a hash: the case and the fields of a variant, or the length and the elements of an array. */
static u64 hash_box(u64 hash, const box *b, const shape *layout)
{
	hash = hash_word(hash, case_or_length(b, layout));
	return hash_items(hash, b, layout, hash_value);
}

/* Return the hash of a state. It is never 0, which marks an empty slot of a `hash_set`. */
u64 hash_state(const model *m, const u64 *state)
{
	u64 hash = 0;
	for (u32 i = 0; i < m->packed; i++)
		hash = hash_word(hash, state[i]);
	for (u32 i = 0; i < m->boxes; i++)
		hash = hash_box(hash, BOX(state[m->packed + i]), m->shapes[i]);
	return hash ? hash : 1;
}
