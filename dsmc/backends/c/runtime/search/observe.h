/* What a worker remembers of the answers of observers. */
#ifndef DSMC_OBSERVE_H
#define DSMC_OBSERVE_H

#include "model/model.h"
#include "platform/platform.h"
#include "thresholds.h"

/* The observer was interrupted. The step is abandoned, as at a cancellation point. */
#define NO_ANSWER (~(u32)1)

struct memory {
	memory *shared;          /* if there are several threads: it is asked instead, under the `lock` */
	mutex *lock;
	u64 *slot;               /* places in `kept`, from 1 */
	u64 room, count;         /* slots; questions */
	u64 *kept, kept_room, used;
};

u32 observe(ctx *c, u32 which, u32 event, const u64 *words, u32 count);
void forget_answers(memory *m);

#endif
