/* Generated code counts the calls of each function that are in progress, to limit recursion. A condition with
 * a range error leaves its calls counted, so the runtime must forget them before they add up to that limit. */
#ifndef DSMC_CALLS_H
#define DSMC_CALLS_H

#include "model.h"

/* Reset the counts, and return whether any call was left. No function may be running. */
static inline int forget_calls(ctx *c, const model *m)
{
	u32 left = 0;
	for (u32 i = 0; i < m->functions; i++)
		left |= c->depth[i];
	for (u32 i = 0; left && i < m->functions; i++)
		c->depth[i] = 0;
	return left != 0;
}

#endif
