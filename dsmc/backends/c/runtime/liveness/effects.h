/* The interface of `effects.c`, which shows that a set of steps has no cycle without storing a graph. */
#ifndef DSMC_EFFECTS_H
#define DSMC_EFFECTS_H

#include "liveness/liveness.h"

/* The distinct effects of some steps. Effects, changes and values are each numbered from 0. */
typedef struct effect_set {
	u32 state_words;
	const u64 *field_masks; /* for each bit of a state: the bits of its field, within its word */

	/* A *record* has two words for each word of a state: its changed fields before and after the step. */
	u64 count;
	list records;   /* for each effect */
	u64 *candidate; /* the record of the step that is being added */
	u32 *slots;     /* a hash table of the records: an effect plus one, or 0 for an empty slot */

	list first_change; /* effect `e` has the changes from `first_change[e]` up to `first_change[e + 1]` */
	list old_values;   /* for each change */
	list new_values;
	table value_numbers; /* by field and value, so that different fields share no number */
	u64 value_count;
} effect_set;

#ifndef __TINYC__
#pragma GCC visibility push(hidden)
#endif

int open_effect_set(effect_set *effects, u32 state_words, const u64 *field_masks);
void close_effect_set(effect_set *effects);
job_status add_effect(effect_set *effects, const u64 *source, const u64 *target);
i64 count_cyclic_effects(const effect_set *effects);

#ifndef __TINYC__
#pragma GCC visibility pop
#endif

#endif
