/* The interface of `observe.c`, which caches the answers of history observers. */
#ifndef DSMC_OBSERVE_H
#define DSMC_OBSERVE_H

#include "model/model.h"
#include "platform/platform.h"
#include "thresholds.h"

/* The observer has failed or was interrupted. The step is abandoned, as at a cancellation point. */
#define NO_ANSWER (~(u32)1)

/* A cache of answers. A zeroed one is empty, and passes its misses to the observers. */
struct memory {
	/* If a search has several workers: the cache that gets the misses instead, and the lock of that. */
	memory *shared;
	mutex *lock;

	u64 count;          /* of entries */
	u64 *entries;       /* one `cached_answer` after another */
	u64 used_words;
	u64 capacity_words;
	u64 *slots;         /* a hash table: the offset of an entry plus one, or 0 for an empty slot */
	u64 slot_count;     /* a power of two, or 0 */
};

u32 observe(ctx *c, u32 observer, u32 event, const u64 *words, u32 word_count);
void forget_answers(memory *cache);

#endif
