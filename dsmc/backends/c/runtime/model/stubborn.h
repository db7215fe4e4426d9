/* Selects the stubborn set of a state, with the same choices as reduce/partial_order/sets.py.
 *
 * Generated code precedes this with the type `steps` of SET_WORDS words, and with the tables of that module.
 * A list of conditions is an offset into `lists`, and ends with ~0.
 */
#define EACH_WORD for (u32 w = 0; w < SET_WORDS; w++)

static u32 count_common(const steps *a, const steps *b)
{
	u32 count = 0;
	EACH_WORD count += (u32)ones(a->w[w] & b->w[w]);
	return count;
}

/* The enablers of the false condition that adds the fewest enabled transitions, then the fewest. */
static const steps *find_enablers(const char *truths, const steps *enabled, u32 list, const steps *known)
{
	const steps *found = 0;
	for (u32 least = ~0u; least && lists[list] != ~0u; list++) {
		const steps *one = &enablers[lists[list]];
		u32 cost = 0;
		if (truths[lists[list]])
			continue;
		EACH_WORD {
			u64 more = one->w[w] & ~known->w[w];
			if (more)
				cost += (u32)ones(more & enabled->w[w]) * (TRANSITIONS + 1) + (u32)ones(more);
		}
		if (cost < least) {
			least = cost;
			found = one;
		}
	}
	return found;
}

/* Add some transitions to a closed set, and close it again. */
static void close_set(const char *truths, const steps *enabled, steps *known, const steps *more)
{
	steps waiting = {{0}};
	for (;;) {
		u32 at = 0;
		EACH_WORD {
			waiting.w[w] |= more->w[w] & ~known->w[w];
			known->w[w] |= more->w[w];
		}
		while (at < SET_WORDS && !waiting.w[at])
			at++;
		if (at == SET_WORDS)
			return;
		u32 bit = (u32)lowest(waiting.w[at]), number = at * 64 + bit;
		waiting.w[at] &= waiting.w[at] - 1;
		more = enabled->w[at] >> bit & 1 ? &dependent[number] : find_enablers(truths, enabled, guards[number], known);
	}
}

static void add_target(const char *truths, const steps *enabled, const target *t, steps *chosen)
{
	steps keys, best = *chosen;
	EACH_WORD keys.w[w] = t->keys.w[w] & enabled->w[w];
	if (count_common(&keys, chosen))
		return;
	for (u32 n = 0; n < t->count; n++) {
		const steps *more = find_enablers(truths, enabled, alternatives[t->first + n], &best);
		close_set(truths, enabled, &best, more ? more : &t->otherwise);
	}
	u32 least = count_common(chosen, enabled) + 1;
	for (u64 n = next_member(keys.w, 0, SET_WORDS); n != ~0ull && count_common(&best, enabled) > least;
	     n = next_member(keys.w, n + 1, SET_WORDS)) {
		steps key = {{0}}, other = *chosen;
		key.w[n >> 6] = 1ull << (n & 63);
		close_set(truths, enabled, &other, &key);
		if (count_common(&other, enabled) < count_common(&best, enabled))
			best = other;
	}
	*chosen = best;
}

/* The enabled transitions of the stubborn set, given the conditions that are not false. */
static void select_transitions(const ctx *c, const char *truths, steps *taken)
{
	steps enabled = {{0}}, chosen = {{0}};
	for (u32 n = 0; n < TRANSITIONS; n++) {
		const u32 *guard = lists + guards[n];
		while (*guard != ~0u && truths[*guard])
			guard++;
		enabled.w[n >> 6] |= (u64)(*guard == ~0u) << (n & 63);
	}
	close_set(truths, &enabled, &chosen, c->is_tracing ? &enabled : &visible);
	for (u32 n = 0; n < TARGETS && !c->is_tracing; n++)
		add_target(truths, &enabled, &targets[n], &chosen);
	EACH_WORD taken->w[w] = chosen.w[w] & enabled.w[w];
}
