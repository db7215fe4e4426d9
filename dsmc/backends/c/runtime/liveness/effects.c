/* Shows that a set of steps has no cycle, from the ways in which they change the fields of a state.
 *
 * Many protocols never undo anything: votes are only added, and decisions are final. For the idea, see
 * Kurshan and others, "Static partial order reduction", TACAS 1998, section 4.
 *
 * Data: the bits of a state are divided into *fields*. A *change* takes one field from an old value to a new
 * one, and the *effect* of a step is the set of its changes. Millions of steps usually have few effects.
 *
 * - `field_masks` has 64 masks for each word of a state: for each bit, all bits of its field.
 * - The *record* of an effect has two words for each word of a state: its changed fields before the step, and
 *   after it. `candidate` is the record of the step that is being added.
 * - `slots` is a hash table of the records. A slot holds the number of an effect plus one, or 0 if it is empty.
 * - Effect `e` has the changes from `first_change[e]` up to `first_change[e + 1]` in `old_values` and
 *   `new_values`. Those hold *value numbers*, of which each pair of a field and a value has its own.
 *
 * Correctness: a cycle of states is a cycle in each field. So an effect is on no cycle if it gives a field a
 * value that no change leaves, or takes one that no change restores. Removing it may expose further such
 * effects. If none remains, there is no cycle. Otherwise nothing follows.
 */
#include "liveness/effects.h"

#define MAX_EFFECTS (1u << 16)
#define EFFECT_SLOTS (2 * MAX_EFFECTS) /* so the hash table is at most half full */
/* The key of a value has the position of its field in these low bits. A field has at most 32 bits. If two
 * values shared a key, more effects would seem reversible, which is safe. */
#define FIELD_POSITION_BITS 24

/* Prepare a zeroed set. Return false if memory runs out. It must be closed in either case. */
int open_effect_set(effect_set *effects, u32 state_words, const u64 *field_masks)
{
	effects->state_words = state_words;
	effects->field_masks = field_masks;
	effects->slots = allocate_zeroed(EFFECT_SLOTS, sizeof(u32));
	effects->candidate = allocate_zeroed(2 * state_words + 1, sizeof(u64));
	if (!effects->slots || !effects->candidate)
		return 0;
	return list_add(&effects->first_change, 0) && open_numbering(&effects->value_numbers, /* expected */ 0);
}

/* Free the tables of a set. The caller owns the field masks. */
void close_effect_set(effect_set *effects)
{
	deallocate(effects->slots);
	deallocate(effects->candidate);
	list_free(&effects->records);
	list_free(&effects->first_change);
	list_free(&effects->old_values);
	list_free(&effects->new_values);
	table_close(&effects->value_numbers);
}

/* ---- Collecting effects */

/* Return all bits of the fields that contain one of `some_bits`, given the 64 field masks of their word. With
 * fields of four bits, for example, 0x102 gives 0xF0F. */
static u64 widen_to_fields(const u64 *word_masks, u64 some_bits)
{
	u64 fields = 0;
	while (some_bits) {
		u64 field = word_masks[lowest(some_bits)];
		fields |= field;
		some_bits &= ~field;
	}
	return fields;
}

/* Write the record of the step between two states to `candidate`, and return its hash. */
static u64 compute_candidate(effect_set *effects, const u64 *source, const u64 *target)
{
	u64 hash = 0;
	for (u32 i = 0; i < effects->state_words; i++) {
		u64 changed_fields = widen_to_fields(effects->field_masks + 64 * i, source[i] ^ target[i]);
		u64 before = source[i] & changed_fields;
		u64 after = target[i] & changed_fields;
		effects->candidate[2 * i] = before;
		effects->candidate[2 * i + 1] = after;
		hash = hash_key(hash + before * GOLDEN_MULTIPLIER + after, 64);
	}
	return hash;
}

/* Return whether a stored effect has the same record as `candidate`. */
static int equals_candidate(const effect_set *effects, u64 effect)
{
	u32 record_words = 2 * effects->state_words;
	const u64 *record = effects->records.items + effect * record_words;
	for (u32 i = 0; i < record_words; i++)
		if (record[i] != effects->candidate[i])
			return 0;
	return 1;
}

/* Return the slot of the effect that equals `candidate`, or else the empty slot in which it belongs. */
static u32 *find_effect_slot(const effect_set *effects, u64 hash)
{
	u64 slot = (hash >> 32) % EFFECT_SLOTS;
	while (effects->slots[slot]) {
		u64 effect = effects->slots[slot] - 1;
		if (equals_candidate(effects, effect))
			break;
		slot = (slot + 1) % EFFECT_SLOTS;
	}
	return &effects->slots[slot];
}

/* Append the number of a field's value to a list. The field is identified by the position of its first bit.
 * Return false if memory runs out. */
static int append_value_number(effect_set *effects, list *to, u64 field_position, u64 value)
{
	u64 key = (value << FIELD_POSITION_BITS) | field_position;
	const u32 *known = table_find(&effects->value_numbers, key);
	if (known)
		return list_add(to, *known);

	u32 number = (u32)effects->value_count++;
	return table_add(&effects->value_numbers, key, number) && list_add(to, number);
}

/* Append the changes that `candidate` makes to one word of a state. Return false if memory runs out. */
static int append_changes(effect_set *effects, u32 word)
{
	const u64 *word_masks = effects->field_masks + 64 * word;
	u64 before = effects->candidate[2 * word];
	u64 after = effects->candidate[2 * word + 1];

	u64 changed_bits = before ^ after;
	while (changed_bits) {
		u64 field = word_masks[lowest(changed_bits)];
		u32 shift = (u32)lowest(field);
		u64 position = 64 * word + shift;
		if (!append_value_number(effects, &effects->old_values, position, (before & field) >> shift))
			return 0;
		if (!append_value_number(effects, &effects->new_values, position, (after & field) >> shift))
			return 0;
		changed_bits &= ~field;
	}
	return 1;
}

/* Store `candidate` as a new effect, with its record and its changes. Return false if memory runs out. */
static int store_candidate(effect_set *effects)
{
	if (!list_extend(&effects->records, effects->candidate, 2 * effects->state_words))
		return 0;
	for (u32 word = 0; word < effects->state_words; word++)
		if (!append_changes(effects, word))
			return 0;
	effects->count++;
	return list_add(&effects->first_change, effects->old_values.count);
}

/* Add the effect of the step between two states, unless it is known. Return JOB_UNFINISHED if the set then
 * has it. Give up if the set is full, since an effect that is left out could close a cycle. */
job_status add_effect(effect_set *effects, const u64 *source, const u64 *target)
{
	u64 hash = compute_candidate(effects, source, target);
	u32 *slot = find_effect_slot(effects, hash);
	if (*slot)
		return JOB_UNFINISHED;

	if (effects->count == MAX_EFFECTS)
		return JOB_GAVE_UP;
	*slot = (u32)effects->count + 1;
	return store_candidate(effects) ? JOB_UNFINISHED : JOB_NO_MEMORY;
}

/* ---- Removing the effects that are on no cycle */

/* The effects that are not removed yet. */
typedef struct remaining_effects {
	u64 count;
	unsigned char *is_removed; /* for each effect */
	u32 *changes_to;           /* for each value: the remaining changes that lead to it */
	u32 *changes_from;         /* for each value: those that leave it */
} remaining_effects;

/* Return whether an effect has a change that the remaining ones certainly cannot undo: none of their changes
 * leaves its new value, or none leads back to its old one. */
static int is_irreversible(const effect_set *effects, const remaining_effects *remaining, u64 effect)
{
	const u64 *first_change = effects->first_change.items;
	for (u64 change = first_change[effect]; change < first_change[effect + 1]; change++) {
		u64 old_value = effects->old_values.items[change];
		u64 new_value = effects->new_values.items[change];
		if (!remaining->changes_from[new_value] || !remaining->changes_to[old_value])
			return 1;
	}
	return 0;
}

/* Remove an effect with its changes, if it still remains and is irreversible. */
static void remove_if_irreversible(const effect_set *effects, remaining_effects *remaining, u64 effect)
{
	if (remaining->is_removed[effect] || !is_irreversible(effects, remaining, effect))
		return;
	remaining->is_removed[effect] = 1;
	remaining->count--;

	const u64 *first_change = effects->first_change.items;
	for (u64 change = first_change[effect]; change < first_change[effect + 1]; change++) {
		remaining->changes_from[effects->old_values.items[change]]--;
		remaining->changes_to[effects->new_values.items[change]]--;
	}
}

/* Begin with all effects, and remove irreversible ones until there is none. The arrays must be zeroed. */
static void remove_irreversible_effects(const effect_set *effects, remaining_effects *remaining)
{
	remaining->count = effects->count;
	for (u64 change = 0; change < effects->old_values.count; change++) {
		remaining->changes_from[effects->old_values.items[change]]++;
		remaining->changes_to[effects->new_values.items[change]]++;
	}

	/* Effects are mostly found in the order in which they follow each other. So one sweep in each direction
	 * usually removes a whole chain. */
	u64 count_before;
	do {
		count_before = remaining->count;
		for (u64 effect = 0; effect < effects->count; effect++)
			remove_if_irreversible(effects, remaining, effect);
		for (u64 end = effects->count; end > 0; end--)
			remove_if_irreversible(effects, remaining, end - 1);
	} while (remaining->count < count_before);
}

/* Return the number of effects that may lie on a cycle, or -1 if memory runs out. */
i64 count_cyclic_effects(const effect_set *effects)
{
	remaining_effects remaining;
	remaining.is_removed = allocate_zeroed(effects->count + 1, 1);
	remaining.changes_to = allocate_zeroed(effects->value_count + 1, sizeof(u32));
	remaining.changes_from = allocate_zeroed(effects->value_count + 1, sizeof(u32));

	i64 count = -1;
	if (remaining.is_removed && remaining.changes_to && remaining.changes_from) {
		remove_irreversible_effects(effects, &remaining);
		count = (i64)remaining.count;
	}
	deallocate(remaining.is_removed);
	deallocate(remaining.changes_to);
	deallocate(remaining.changes_from);
	return count;
}
