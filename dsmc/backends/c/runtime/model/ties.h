/* Finds the least state among all orders of the names with equal signatures. Part of `canonical.h`.
 *
 * A *name* is a value of a symmetric type, and its *signature* is a hash of its role in the state. `order`
 * lists the names by type and signature, and a *position* is an index into it. For a name or a position,
 * `kind_of` gives its type, and `ordinal_of` its index within that type. A *renaming* gives each name a new
 * ordinal.
 *
 * A *tie* is a run of sorted names of one type with equal signatures. Two names are *interchangeable* if
 * swapping them leaves the state unchanged. That is an equivalence, which divides a tie into *groups*. The
 * order within a group makes no difference, so it is enough to try each assignment of groups to positions.
 *
 * Example: a tie has the groups {a, b} and {c}, numbered 0 and 1. The assignments 001, 010 and 100 stand for
 * the orders abc, acb and cab. The other three orders give the same three states.
 */

/* The ties of a state that have more than one group. */
typedef struct tie_list {
	u32 count;
	u32 begin[NAMES];    /* the first position of each tie */
	u32 end[NAMES];      /* the position after its last */
	u16 order[NAMES];    /* all names, sorted by signature, and within a tie by group */
	u16 group_at[NAMES]; /* the current assignment: the group that takes each position of a tie */
} tie_list;

/* Exchange two entries of an array. */
UNUSED static void swap_entries(u16 *array, u32 i, u32 j)
{
	u16 saved = array[i];
	array[i] = array[j];
	array[j] = saved;
}

/* ---- Finding ties and groups */

/* Return the position after the run of sorted names that have the type and signature of the one at `begin`. */
static u32 find_end_of_tie(const u64 *signatures, const u16 *order, u32 begin)
{
	u32 end_of_type = first_name[kind_of[begin] + 1];
	u32 end = begin + 1;
	while (end < end_of_type && signatures[order[end]] == signatures[order[begin]])
		end++;
	return end;
}

/* Return whether swapping two names with equal signatures leaves a state unchanged. */
UNUSED static int are_interchangeable(ctx *c, const u64 *state, u16 a, u16 b)
{
	u16 renaming[NAMES];
	for (u32 name = 0; name < NAMES; name++)
		renaming[name] = ordinal_of[name]; /* the identity */
	swap_entries(renaming, a, b);

	char *heap_before = c->heap;
	char *chunk_end = c->heap_end;
	int is_unchanged = is_automorphism(c, state, renaming);
	if (c->heap_end == chunk_end)
		c->heap = heap_before; /* free the temporary boxes, unless the arena has begun a new chunk */
	return is_unchanged;
}

/* Reorder the tie from `begin` to `end` so that interchangeable names are adjacent, and number these groups
 * from 0 in `group_at`. Return the number of orders within groups: the product of their sizes' factorials. */
UNUSED static u64 split_into_groups(ctx *c, const u64 *state, u16 *order, u16 *group_at, u32 begin, u32 end)
{
	u64 orders = 1;
	u32 ungrouped = begin; /* the first position that has no group yet */
	for (u16 group = 0; ungrouped < end; group++) {
		u32 leader = ungrouped++;
		group_at[leader] = group;
		for (u32 i = ungrouped; i < end; i++) {
			if (!are_interchangeable(c, state, order[leader], order[i]))
				continue;
			swap_entries(order, ungrouped, i);
			group_at[ungrouped++] = group;
			orders *= ungrouped - leader; /* the size of the group so far */
		}
	}
	return orders;
}

/* Update a renaming for the tie from `begin` to `end`, so that each position gets the next unused name of the
 * group that `group_at` assigns to it. */
UNUSED static void apply_assignment(const u16 *order, const u16 *group_at, u32 begin, u32 end, u16 *renaming)
{
	for (u32 position = begin; position < end; position++) {
		/* `order` is sorted by group. Skip the lower groups, and the names of this one that are used. */
		u16 group = group_at[position];
		u32 skipped = 0;
		for (u32 other = begin; other < end; other++)
			skipped += group_at[other] < group || (other < position && group_at[other] == group);
		renaming[order[begin + skipped]] = ordinal_of[position];
	}
}

/* Collect the ties whose order matters, given the sorted `ties->order`, and set the renaming to their first
 * assignment. Return the number of renamings that only reorder interchangeable names. */
UNUSED static u64 find_ties(ctx *c, const u64 *state, const u64 *signatures, tie_list *ties, u16 *renaming)
{
	u64 group_orders = 1;
	u32 end;
	ties->count = 0;
	for (u32 begin = 0; begin < NAMES; begin = end) {
		end = find_end_of_tie(signatures, ties->order, begin);
		if (end - begin == 1)
			continue;
		group_orders *= split_into_groups(c, state, ties->order, ties->group_at, begin, end);
		if (ties->group_at[end - 1] == 0)
			continue; /* there is only one group, so every order gives the same state */

		ties->begin[ties->count] = begin;
		ties->end[ties->count] = end;
		ties->count++;
		apply_assignment(ties->order, ties->group_at, begin, end, renaming);
	}
	return group_orders;
}

/* ---- Trying every assignment */

/* Advance some numbers to their next permutation in lexicographic order, like `std::next_permutation`.
 * After the last one, return to the first, which is ascending, and return false. */
UNUSED static int next_permutation(u16 *numbers, u32 count)
{
	/* Find the longest suffix that never ascends. */
	u32 suffix = count - 1;
	while (suffix > 0 && numbers[suffix - 1] >= numbers[suffix])
		suffix--;

	/* Swap the number before it with the least greater one in it. */
	if (suffix > 0) {
		u32 greater = count - 1;
		while (numbers[greater] <= numbers[suffix - 1])
			greater--;
		swap_entries(numbers, suffix - 1, greater);
	}

	/* Reverse the suffix. */
	for (u32 left = suffix, right = count - 1; left < right; left++, right--)
		swap_entries(numbers, left, right);
	return suffix > 0;
}

/* Advance to the next renaming that orders the tied names differently. Return false after the last one.
 * The ties count like the digits of an odometer: when one wraps around, the next one advances. */
UNUSED static int next_renaming(tie_list *ties, u16 *renaming)
{
	for (u32 i = 0; i < ties->count; i++) {
		u32 begin = ties->begin[i];
		u32 end = ties->end[i];
		int has_advanced = next_permutation(ties->group_at + begin, end - begin);
		apply_assignment(ties->order, ties->group_at, begin, end, renaming);
		if (has_advanced)
			return 1;
	}
	return 0;
}

/* Rename a state by each order of its ties, beginning with `renaming`, and write the least result to `least`.
 * Return how many of those renamings give that result. */
UNUSED static u64 find_least_state(ctx *c, const u64 *state, u64 *least, tie_list *ties, u16 *renaming)
{
	u64 candidate[STATE_WORDS];
	u64 times_found = 1;
	rename_all(c, state, least, renaming);
	while (next_renaming(ties, renaming)) {
		CANCEL_POINT(c); /* the number of orders can be factorial */
		char *heap_before = c->heap;
		char *chunk_end = c->heap_end;
		rename_all(c, state, candidate, renaming);

		int order = state_compare(candidate, least);
		if (order < 0) {
			copy(least, candidate, STATE_WORDS);
			times_found = 1;
			continue;
		}
		if (order == 0)
			times_found++;
		if (c->heap_end == chunk_end)
			c->heap = heap_before; /* free the candidate's boxes, unless the arena has begun a new chunk */
	}
	return times_found;
}
