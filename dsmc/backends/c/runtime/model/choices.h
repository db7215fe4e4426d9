/* Enumerates the paths through nondeterministic code, by running it once for each. Part of `values.h`.
 *
 *	restart(c);
 *	do {
 *		c->at = 0;
 *		... choose(c, 2) ... choose(c, 3) ...
 *	} while (again(c));
 *
 * This takes (0, 0), (0, 1), (0, 2), (1, 0) and so on. `c->choice` is a stack of the `c->made` choices of the
 * current path, and the run has passed `c->at` of them. A run replays the stack, and then extends it.
 *
 * That is a depth-first traversal of the tree of choices. It takes each path once, provided that the code
 * reaches the same choice whenever the earlier choices had the same outcomes.
 */

/* The two numbers that the stack has for each choice. A range can have more than 2^32 values. */
#define CHOICE_TAKEN(c, depth) ((c)->choice[2 * (depth)])
#define CHOICE_ALTERNATIVES(c, depth) ((c)->choice[2 * (depth) + 1])

/* Begin a new enumeration of paths, with an empty stack of choices. */
UNUSED static void restart(ctx *c)
{
	c->made = 0;
}

/* Return which of some alternatives, counted from 0, the current path takes. There must be at least one. */
UNUSED static u64 choose(ctx *c, u64 alternatives)
{
	if (c->at == c->made) { /* all recorded choices have been replayed, so this one is new */
		if (c->made == c->room)
			c->longer(c); /* grow the stack */
		CHOICE_TAKEN(c, c->made) = 0;
		CHOICE_ALTERNATIVES(c, c->made) = alternatives;
		c->made++;
	}
	return CHOICE_TAKEN(c, c->at++);
}

/* Move the latest choice on to its next alternative, without running the code again. */
#define SKIP_CHOICE(c) (CHOICE_TAKEN(c, (c)->at - 1)++)

/* Backtrack to the latest choice that has an untried alternative, and select that for the next run.
 * Return false if all paths have been taken. */
UNUSED static int again(ctx *c)
{
	CANCEL_POINT(c);
	while (c->made) {
		u32 latest = c->made - 1;
		if (CHOICE_TAKEN(c, latest) + 1 < CHOICE_ALTERNATIVES(c, latest)) {
			CHOICE_TAKEN(c, latest)++;
			return 1;
		}
		c->made = latest;
	}
	return 0;
}
