/* Symmetry reduction: maps a state to the canonical representative of its *orbit*, which is the set of states
 * that differ from it only by a permutation of names. `reduce/symmetry/canonical.py` does the same in Python.
 *
 * A *name* is a value of a symmetric type, such as one of three servers. Its *signature* is a hash of what the
 * state says about it, which does not depend on what it is called. The names are sorted by their signatures
 * (`signatures.h`). Where those are equal, each order is tried, and the least state wins (`ties.h`).
 *
 * The result is always a renaming of the state, so different orbits are never merged, whatever the hashes are.
 * No decision depends on what a name is called, so all states of an orbit get the same result. A collision of
 * hashes can at worst split an orbit or miscount it. All data is constant or belongs to the calling worker.
 *
 * The names of all types are numbered consecutively. A *renaming* gives each its new ordinal within its type.
 * `codegen/canonical.py` defines these before this file:
 *
 *	NAMES, KINDS       the numbers of names and of symmetric types
 *	first_name[kind]   the first name of a type; the last entry is NAMES
 *	kind_of[name]      the type of a name
 *	ordinal_of[name]   its ordinal within that type, so this is the identity renaming
 *	ALL                the number of renamings, or 0 if that exceeds 64 bits
 *	COMPLETE           whether names with equal signatures are always interchangeable
 *	separable[kind]    whether that holds for a type after one refinement, if no other type has a tie
 *
 * Names of one type with equal signatures are *tied*. A *refinement* mixes the signatures of related names into
 * each signature, which can break ties. An *automorphism* is a renaming that leaves the state unchanged.
 */

/* ---- Generated for each system. An array of signatures has one more entry, which stands for no name. */

/* Add to each signature the facts that involve only that name. */
static void add_unary_facts(const u64 *state, u64 *signatures);
/* Add the facts that relate several names, with their `previous` signatures (colour refinement). */
static void refine(const u64 *state, const u64 *previous, u64 *signatures);
/* Return whether a renaming leaves a state unchanged. It may only exchange names with equal signatures. */
static int is_automorphism(ctx *c, const u64 *state, const u16 *renaming);
/* Write a state with all its names replaced. */
static void rename_all(ctx *c, const u64 *state, u64 *renamed, const u16 *renaming);
/* Compare two states in some total order, and return -1, 0 or 1. */
static int state_compare(const u64 *a, const u64 *b);

#include "model/signatures.h"
#include "model/ties.h"

/* Apply a renaming of one type's `size` names to the state of a history observer, and return the new state.
 *
 * That state is only a number here, so Python does the work: `swap_event` asks it to exchange two names. The
 * renaming is split into such swaps, so that there are few different questions to cache.
 */
UNUSED static u64 rename_observer(ctx *c, u32 observer, u32 swap_event, u64 state, const u16 *renaming, u32 size)
{
	u16 remaining[NAMES]; /* the part of the renaming that has not been applied yet */
	for (u32 name = 0; name < size; name++)
		remaining[name] = renaming[name];

	for (u32 name = 0; name < size; name++)
		/* Each swap sends the name that is now at this position to its final one. */
		while (remaining[name] != name) {
			u64 question[3] = {state, name, remaining[name]};
			state = c->observe(c, observer, swap_event, question, 3);
			swap_entries(remaining, name, remaining[name]);
		}
	return state;
}

/* The size of the orbit of a state that some number of renamings leave unchanged; 0 if it cannot be counted.
 * That number divides ALL, so it can have overflowed only if ALL is 0. */
#define ORBIT_SIZE(automorphisms) (ALL ? ALL / (automorphisms) : 0)

/* Count the ways to reorder sorted names within their ties: the product of the factorials of the ties' sizes.
 * `order` has the names, sorted by type and signature. For example, the signatures 5, 5, 5, 8, 8 give 3! * 2!. */
static u64 count_tie_orders(const u64 *signatures, const u16 *order)
{
	u64 orders = 1;
	u64 tie_size = 1;
	UNROLLED for (u32 i = 1; i < NAMES; i++) {
		/* An ordinal of 0 begins another type. Without a branch, the size grows by 1 or restarts at 1. */
		u64 continues_tie = ordinal_of[i] != 0 && signatures[order[i]] == signatures[order[i - 1]];
		tie_size = tie_size * continues_tie + 1;
		orders *= tie_size;
	}
	return orders;
}

/* Return whether one more refinement is enough, because all ties are within a single separable type.
 * `tied_pairs` has the number of pairs of tied names in each type, and `total` is their sum. */
static int are_ties_separable(const u32 *tied_pairs, u32 total)
{
	int is_found = 0;
	for (u32 kind = 0; kind < KINDS; kind++)
		is_found |= separable[kind] && tied_pairs[kind] == total;
	return is_found;
}

/* Write the canonical form of a state. Return the size of its orbit, or 0 if that cannot be counted. */
static u64 canonical(ctx *c, const u64 *state, u64 *form)
{
	u64 signatures[NAMES + 1];
	u64 previous[NAMES + 1];
	u32 pairs_by_type[KINDS];
	u16 renaming[NAMES];
	tie_list ties;

	UNROLLED for (u32 i = 0; i <= NAMES; i++)
		signatures[i] = 0;
	add_unary_facts(state, signatures);
	u32 tied_pairs = sort_names(signatures, ties.order, renaming, pairs_by_type);

	/* Refine the signatures while the order of tied names may matter. */
	while (tied_pairs && !COMPLETE) {
		u32 pairs_before = tied_pairs;
		int is_last_round = are_ties_separable(pairs_by_type, tied_pairs);
		UNROLLED for (u32 i = 0; i <= NAMES; i++)
			previous[i] = signatures[i];
		refine(state, previous, signatures);
		tied_pairs = sort_names(signatures, ties.order, renaming, pairs_by_type);
		if (is_last_round || !tied_pairs)
			break;
		if (are_ties_separable(pairs_by_type, tied_pairs))
			continue; /* one more round settles them */

		/* Keep the ties whose order matters, and count the reorderings that change nothing. */
		u64 group_orders = find_ties(c, state, signatures, &ties, renaming);
		if (ties.count == 0 || tied_pairs >= pairs_before) { /* another round would not help */
			/* Try all their orders. As many renamings give the least state as there are automorphisms. */
			u64 times_found = find_least_state(c, state, form, &ties, renaming);
			return ORBIT_SIZE(times_found * group_orders);
		}
	}

	/* The names that are still tied are interchangeable, so the sorted order is canonical. */
	u32 is_renamed = 0;
	UNROLLED for (u32 name = 0; name < NAMES; name++)
		is_renamed |= renaming[name] ^ ordinal_of[name];
	if (is_renamed)
		rename_all(c, state, form, renaming);
	else
		copy(form, state, STATE_WORDS); /* this keeps the parent's boxes, which are already compressed */
	return tied_pairs ? ORBIT_SIZE(count_tie_orders(signatures, ties.order)) : ALL;
}
