/* One partition of a distributed search: an ordinary search that stores only the states that it owns.
 *
 * The hash of a state's canonical form selects its owner. `search/cluster/` drives all partitions through
 * each breadth-first level in *rounds*: each expands a part of its frontier, and then absorbs the states that
 * the others have found for it. When no frontier is left, each *seals* its new states as the next level.
 *
 * Data: keys differ between partitions, so a state travels by value. Its *encoding* is its words, or a record
 * (`storage/records.c`) if it has boxes. The first word of a record is its length.
 *
 * Threads: during a round, each worker writes only its own `sender`, and only reads the rest of the
 * partition. Between rounds, the calling thread has all of it. Starting and joining the workers orders these
 * accesses.
 */
#ifndef DSMC_PARTITION_H
#define DSMC_PARTITION_H

#include "search/search.h"

/* The states that one worker sends in a round. */
typedef struct sender {
	list *outboxes;     /* for each owner: encoded states */
	u64 word_count;     /* of all outboxes together */
	u64 recent[SENT_CACHE_WORDS]; /* a direct-mapped cache that filters duplicates (`routing.c`) */
} sender;

typedef struct partition {
	/* During a round, this copy replaces the search's model, so that successors are routed before they are
	 * stored. It comes first, so that a worker can convert its model to the partition. */
	model routing_model;
	const model *original_model;

	u32 index;       /* of this partition among the owners */
	u32 owner_count;
	u64 round_words; /* a round ends when some worker has this many words to send */
	sender *senders; /* for each thread that the search may ever have */
	u32 sender_count;

	list encoded;         /* one state, for `counterexamples.c` */
	memory trial_answers; /* of the observers, during `dsmc_part_try` */
} partition;

/* Return whether two encoded states are equal, where `second` has `length` words. Records of different
 * lengths differ in their first word, so this never reads beyond a shorter `first`. */
static inline int are_encodings_equal(const u64 *first, const u64 *second, u64 length)
{
	for (u64 i = 0; i < length; i++)
		if (first[i] != second[i])
			return 0;
	return 1;
}

/* Each function is described at its definition. */

#ifndef __TINYC__
#pragma GCC visibility push(hidden)
#endif

/* partition.c */
int get_round_status(const search *s);
void regenerate_successors(worker *w, u64 handle);
void discard_regenerated(worker *w);

/* routing.c */
void encode_state(worker *w, const u64 *state, list *to);
void begin_routing(search *s, partition *local);
void end_routing(search *s, const partition *local);

#ifndef __TINYC__
#pragma GCC visibility pop
#endif

/* Exported, since Python is a caller too. */
int dsmc_part_seal(search *s);

#endif
