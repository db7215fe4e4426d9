/* Partial-order reduction: selects the stubborn set of a state, whose enabled transitions the search takes.
 *
 * `reduce/partial_order/sets.py` has the method, and makes the same choices. A stubborn set must:
 *
 * 1. be *closed*: no transition outside it can interfere with an enabled member, or enable a disabled one
 *    (`close_set`);
 * 2. contain the visible transitions (`select_transitions`);
 * 3. keep each *target* within reach, which is the set of states that decide a property (`cover_target`).
 *
 * Where that leaves a choice, few enabled transitions are preferred. Soundness does not rest on those costs.
 *
 * `codegen/stubborn.py` defines these before this file. All are constant, so threads need no ordering.
 *
 *	steps            a bit set of transitions, in the SET_WORDS words `w`
 *	lists            lists of conditions, each up to END_OF_LIST; a list is given by its offset
 *	guards[t]        the list of conditions that transition `t` needs
 *	dependent[t]     the transitions that must join `t` in a set where it is enabled
 *	enablers[k]      the transitions that can make condition `k` true
 *	visible          the transitions that may themselves decide a property
 *	targets          each is a disjunction of `count` lists, which begin at `alternatives[first]`
 *
 * In all functions, `truths[k]` says whether condition `k` is true or undefined in the current state.
 */
#define END_OF_LIST (~0u)

/* Count the enabled transitions in a set. */
static u32 count_enabled(const steps *set, const steps *enabled)
{
	u32 count = 0;
	for (u32 i = 0; i < SET_WORDS; i++)
		count += (u32)ones(set->w[i] & enabled->w[i]);
	return count;
}

/* Choose a false condition of a list, and return its enablers. Return NULL if none is false.
 * The choice adds the fewest enabled transitions to the `members`, and among those the fewest in all. */
static const steps *choose_enablers(const char *truths, const steps *enabled, u32 list, const steps *members)
{
	enum { ENABLED_COST = TRANSITIONS + 1 }; /* more than all disabled transitions together */
	const steps *best = 0;
	u32 best_cost = ~0u;
	for (; best_cost > 0 && lists[list] != END_OF_LIST; list++) {
		u32 condition = lists[list];
		if (truths[condition])
			continue;

		const steps *candidate = &enablers[condition];
		u32 cost = 0;
		for (u32 i = 0; i < SET_WORDS; i++) {
			u64 added = candidate->w[i] & ~members->w[i];
			if (added)
				cost += (u32)ones(added & enabled->w[i]) * ENABLED_COST + (u32)ones(added);
		}
		if (cost < best_cost) {
			best_cost = cost;
			best = candidate;
		}
	}
	return best;
}

/* Add the `needed` transitions to a closed set, and then all that it takes to close it again.
 *
 * An enabled member needs the transitions that depend on it. A disabled one has a false condition, and needs
 * the enablers of just that one, since it stays disabled until one of them runs.
 */
static void close_set(const char *truths, const steps *enabled, steps *members, const steps *needed)
{
	steps pending = {{0}}; /* the members whose needs have not been added yet */
	for (;;) {
		for (u32 i = 0; i < SET_WORDS; i++) {
			pending.w[i] |= needed->w[i] & ~members->w[i];
			members->w[i] |= needed->w[i];
		}

		/* Remove the lowest pending transition. */
		u32 word = 0;
		while (word < SET_WORDS && !pending.w[word])
			word++;
		if (word == SET_WORDS)
			return;
		u32 bit = (u32)lowest(pending.w[word]);
		u32 transition = word * 64 + bit;
		pending.w[word] &= pending.w[word] - 1;

		if ((enabled->w[word] >> bit) & 1)
			needed = &dependent[transition];
		else
			needed = choose_enablers(truths, enabled, guards[transition], members);
	}
}

/* Extend a closed set, so that a search which takes only its transitions can still reach a target.
 * The target's *keys* are transitions of which any enabled one is enough for that. */
static void cover_target(const char *truths, const steps *enabled, const target *goal, steps *members)
{
	steps enabled_keys;
	for (u32 i = 0; i < SET_WORDS; i++)
		enabled_keys.w[i] = goal->keys.w[i] & enabled->w[i];
	if (count_enabled(members, &enabled_keys))
		return;

	/* One way is to include a step that each alternative needs in order to become true. */
	steps best = *members;
	for (u32 i = 0; i < goal->count; i++) {
		const steps *needed = choose_enablers(truths, enabled, alternatives[goal->first + i], &best);
		/* If none of its conditions is false, the target has a fixed set to use instead. */
		close_set(truths, enabled, &best, needed ? needed : &goal->otherwise);
	}

	/* The other is to include any one key, which adds at least one enabled transition. */
	u32 fewest_with_key = count_enabled(members, enabled) + 1;
	u64 key = next_member(enabled_keys.w, 0, SET_WORDS);
	while (key != NO_MEMBER && count_enabled(&best, enabled) > fewest_with_key) {
		steps only_key = {{0}};
		only_key.w[key >> 6] = 1ull << (key & 63);
		steps with_key = *members;
		close_set(truths, enabled, &with_key, &only_key);
		if (count_enabled(&with_key, enabled) < count_enabled(&best, enabled))
			best = with_key;
		key = next_member(enabled_keys.w, key + 1, SET_WORDS);
	}
	*members = best;
}

/* Set `taken` to the enabled transitions of a state's stubborn set. */
static void select_transitions(const ctx *c, const char *truths, steps *taken)
{
	/* A transition is enabled if no condition of its guard is false. */
	steps enabled = {{0}};
	for (u32 transition = 0; transition < TRANSITIONS; transition++) {
		const u32 *condition = lists + guards[transition];
		while (*condition != END_OF_LIST && truths[*condition])
			condition++;
		enabled.w[transition >> 6] |= (u64)(*condition == END_OF_LIST) << (transition & 63);
	}

	/* A trace may pass through a symmetric state with another stubborn set, so it needs every transition. */
	if (c->is_tracing) {
		*taken = enabled;
		return;
	}

	steps stubborn = {{0}};
	close_set(truths, &enabled, &stubborn, &visible);
	for (u32 i = 0; i < TARGETS; i++)
		cover_target(truths, &enabled, &targets[i], &stubborn);
	for (u32 i = 0; i < SET_WORDS; i++)
		taken->w[i] = stubborn.w[i] & enabled.w[i];
}
