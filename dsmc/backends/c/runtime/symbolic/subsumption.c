/* Subsumption: at the end of a level, drops each new symbolic state whose values other states already have.
 *
 * Example: a state with `2 <= x <= 5` need not be expanded if an otherwise equal one has `0 <= x <= 9`.
 * Those values are the state's *region*, and all the rest is its *shape* (`regions.h`). A region's *rank* is a
 * reproducible sort key. A *key* is the word that identifies a stored state or a shape.
 *
 * Data: each state gets an `entry`. The entries of one shape form a *chain*, with the latest first. An entry
 * absorbs others whose regions it can unite with its own, so that chains stay short. The *new* entries are those
 * of the last level. Only the driver runs this file, between tasks, so nothing here is shared.
 *
 * Correctness: each value of a region in a chain belongs to a state that has been or will be expanded. So a
 * covered state has no new successors, and its own properties were checked when it was stored.
 *
 *	EXACT      A union has only the values of its states, and those are still expanded themselves.
 *	COARSE     A union may have more, so it is expanded in place of its new states (`find_key_to_expand`).
 *	FEW_ZONES  This also drops states that are only similar to others, and therefore proves nothing.
 *
 * A dropped state stays in the visited set, so it is never new again. The new states of a shape are taken in the
 * order of their ranks, so the result does not depend on the threads.
 *
 * Entries are numbered from 1 in the order of their creation, so the new ones are those from `first_new` on. A
 * *link* is a word with such a number, or END_OF_CHAIN, which is 0. `chain` points to the first link of a
 * chain. `w->state` and `w->form` are the worker's buffers for a loaded state and for one that is derived from
 * it.
 */
#include "search/search.h"
#include "model/values.h"

/* A state in the chain of its shape. */
typedef struct entry {
	u64 key;        /* of the state */
	u64 next;       /* the link to the rest of the chain; END_OF_CHAIN; or DROPPED if it is not to be expanded */
	box *region;    /* its own, or a union; NULL until it is needed, and after the entry has left its chain */
	u64 shape_size; /* the states that its shape had kept when this one was added, including itself */
	u64 is_united;  /* whether the region is a union */
} entry;

#define ENTRY_WORDS (sizeof(entry) / sizeof(u64))
#define END_OF_CHAIN 0
#define DROPPED (~0ull)
#define MAX_UNION_FAILURES 64 /* in a row, after which the rest of a chain is not tried */
#define RANK_OF(region) ((region)->item[0])

/* ---- Helpers that abort the worker if they cannot go on */

/* Return the address of a key's value in a map. It is 0 for a new key. Abort if memory runs out. */
static u64 *insert_or_abort(worker *w, key_map *map, u64 key)
{
	u64 *value = insert_key(map, key);
	if (!value)
		abort_out_of_memory(w);
	return value;
}

/* Lengthen a list by some words, and return their address. Abort if memory runs out. */
static u64 *extend_or_abort(worker *w, list *words, u32 count)
{
	if (!list_reserve(words, words->count + count))
		abort_out_of_memory(w);
	u64 *added = words->items + words->count;
	words->count += count;
	return added;
}

/* Free the worker's boxes, and load a stored state into `w->state`. Abort if the search is cancelled. */
static void reload_state(worker *w, u64 key)
{
	CANCEL_POINT(&w->ctx);
	reset_buffers(w);
	load_state(w, key);
}

/* Abort a long loop if time or memory is used up. Only every COVER_POLL-th iteration reads the clock. */
static void poll_limits(worker *w, u64 iteration)
{
	if (iteration % COVER_POLL == 0)
		poll_should_abandon(w->search);
	if (w->search->is_abandoned)
		w->ctx.abandon(&w->ctx);
}

/* ---- Entries */

/* Return the entry with some number, counted from 1. It may move when an entry is added. */
static inline entry *get_entry(const search *s, u64 number)
{
	return (entry *)s->covering.entries.items + number - 1;
}

/* Replace the region of an entry by a lasting copy of one in the worker's arena. */
static void save_region(worker *w, entry *owner, const box *region)
{
	u64 bytes = sizeof(box) + region->count * sizeof(u64);
	box *saved = allocate(bytes);
	if (!saved)
		abort_out_of_memory(w);
	memcpy(saved, region, bytes);
	deallocate(owner->region);
	owner->region = saved;
}

/* Free the region of an entry, if it has one. */
static void free_region(entry *owner)
{
	deallocate(owner->region);
	owner->region = NULL;
}

/* Return the region of an entry. It is computed on first use, since a state alone in its shape needs none. */
static const box *get_region(worker *w, u64 number)
{
	entry *owner = get_entry(w->search, number);
	if (!owner->region) {
		reload_state(w, owner->key);
		save_region(w, owner, w->search->model->subsumption->find_region(&w->ctx, w->state));
	}
	return owner->region;
}

/* Return true only if the region of the entry `outer` has all values of that of `inner`. */
static int covers_entry(worker *w, u64 outer, u64 inner)
{
	search *s = w->search;
	s->covering.comparisons++;
	return s->model->subsumption->covers(&w->ctx, get_region(w, outer), get_region(w, inner));
}

/* ---- Chains */

/* Remove the entry that a link refers to from its chain, and return it. */
static entry *unlink_entry(search *s, u64 *link)
{
	entry *removed = get_entry(s, *link);
	*link = removed->next;
	free_region(removed);
	return removed;
}

/* Return whether a new entry can be dropped, because an entry of a chain covers it.
 * In a search with few zones it is also enough that `most_similar` entries are similar to it. */
static int is_redundant(worker *w, u64 head, u64 number)
{
	search *s = w->search;
	int counts_similar = s->settings.precision == FEW_ZONES;
	u32 similar_count = 0;
	for (u64 other = head; other != END_OF_CHAIN; other = get_entry(s, other)->next) {
		if (counts_similar && s->model->subsumption->are_similar(get_region(w, other), get_region(w, number))) {
			similar_count++;
			if (similar_count == s->covering.most_similar)
				return 1;
		}
		if (covers_entry(w, other, number))
			return 1;
	}
	return 0;
}

/* Drop the new entries of a chain that the entry `number` covers. The older ones have been expanded already. */
static void drop_entries_covered_by(worker *w, u64 *chain, u64 number, u64 first_new)
{
	u64 *link = chain;
	while (*link >= first_new) { /* the new entries come first */
		if (covers_entry(w, number, *link))
			unlink_entry(w->search, link)->next = DROPPED;
		else
			link = &get_entry(w->search, *link)->next;
	}
}

/* Let the region of a new entry absorb those of a chain with which it has a union. They leave the chain. */
static void unite_with_chain(worker *w, u64 *chain, entry *added, u64 first_new)
{
	search *s = w->search;
	u64 *link = chain;
	u32 failures = 0;
	while (*link != END_OF_CHAIN && failures < MAX_UNION_FAILURES) {
		reset_buffers(w);
		const box *united = s->model->subsumption->unite(&w->ctx, get_region(w, *link), added->region);
		s->covering.unions++;
		if (!united) {
			link = &get_entry(s, *link)->next;
			failures++;
			continue;
		}

		save_region(w, added, united);
		added->is_united = 1;
		int is_new = *link >= first_new;
		entry *absorbed = unlink_entry(s, link);
		if (is_new && s->settings.precision == COARSE)
			absorbed->next = DROPPED; /* the union is expanded in its place */

		/* The larger region may now unite with entries that have failed before. */
		link = chain;
		failures = 0;
	}
}

/* Put a new entry at the front of a chain, in place of those that it covers or absorbs, unless it is redundant. */
static void add_to_chain(worker *w, u64 *chain, u64 number, u64 first_new)
{
	search *s = w->search;
	entry *added = get_entry(s, number);
	if (is_redundant(w, *chain, number)) {
		free_region(added);
		added->next = DROPPED;
		return;
	}

	/* Count the states that this shape has kept, for `dsmc_covering`. */
	if (*chain != END_OF_CHAIN)
		added->shape_size = get_entry(s, *chain)->shape_size + 1;
	if (added->shape_size > s->covering.max_shape_size)
		s->covering.max_shape_size = added->shape_size;

	drop_entries_covered_by(w, chain, number, first_new);
	if (s->settings.precision != FEW_ZONES)
		unite_with_chain(w, chain, added, first_new);
	added->next = *chain;
	*chain = number;
}

/* Insert the number of an entry into a list that is sorted by the ranks of their regions. */
static void insert_by_rank(worker *w, list *sorted, u64 number)
{
	u64 rank = RANK_OF(get_region(w, number));
	u64 *hole = extend_or_abort(w, sorted, 1);
	for (; hole > sorted->items && RANK_OF(get_region(w, hole[-1])) > rank; hole--)
		*hole = hole[-1];
	*hole = number;
}

/* Apply subsumption to the new entries at the front of a chain. Their order depends on the threads, so they are
 * taken out, and added again in the order of their ranks. */
static void filter_chain(worker *w, u64 *chain, u64 first_new)
{
	search *s = w->search;
	list *sorted = &s->covering.sorted_entries;
	sorted->count = 0;
	while (*chain >= first_new) {
		insert_by_rank(w, sorted, *chain);
		*chain = get_entry(s, *chain)->next;
	}

	for (u64 i = 0; i < sorted->count; i++) {
		poll_limits(w, i);
		add_to_chain(w, chain, sorted->items[i], first_new);
	}
}

/* ---- Levels */

/* Create the entry of a new state at the front of its shape's chain, without comparing it to the others yet. */
static void create_entry(worker *w, u64 key, u64 first_new)
{
	search *s = w->search;
	reload_state(w, key);
	s->model->subsumption->find_shape(&w->ctx, w->state, w->form);
	u64 shape_key = compute_key(w, w->form);
	u64 *chain = insert_or_abort(w, &s->covering.chains, shape_key);

	/* List the shape for `filter_chain` if the entry has others to be compared with. That has been done
	 * already if the front entry is new too, and has others behind it. */
	if (*chain != END_OF_CHAIN) {
		int is_listed = *chain >= first_new && get_entry(s, *chain)->next != END_OF_CHAIN;
		if (!is_listed)
			*extend_or_abort(w, &s->covering.shapes_to_filter, 1) = shape_key;
	}

	entry *created = (entry *)extend_or_abort(w, &s->covering.entries, ENTRY_WORDS);
	*created = (entry){.key = key, .next = *chain, .shape_size = 1};
	*chain = s->covering.entries.count / ENTRY_WORDS; /* its number */
}

/* Return the key of the state to expand for a new entry that is kept. That is its own state, except in a coarse
 * search, where a union may have values that no stored state has. */
static u64 find_key_to_expand(worker *w, const entry *kept)
{
	const search *s = w->search;
	if (s->settings.precision != COARSE || !kept->is_united)
		return kept->key;
	reload_state(w, kept->key);
	s->model->subsumption->find_shape(&w->ctx, w->state, w->form);
	s->model->subsumption->set_region(&w->ctx, w->form, kept->region);
	return compute_key(w, w->form);
}

/* Give each state of the last level an entry, and remove those from the level that subsumption drops. */
NOINLINE static void filter_level(worker *w)
{
	search *s = w->search;
	u64 *keys = s->states.items + get_frontier_start(s);
	u64 count = s->states.count - get_frontier_start(s);
	u64 first_new = s->covering.entries.count / ENTRY_WORDS + 1;

	list *shapes = &s->covering.shapes_to_filter; /* `create_entry` fills it */
	shapes->count = 0;
	for (u64 i = 0; i < count; i++) {
		poll_limits(w, i);
		create_entry(w, keys[i], first_new);
	}
	for (u64 i = 0; i < shapes->count; i++) {
		u64 *chain = insert_or_abort(w, &s->covering.chains, shapes->items[i]);
		filter_chain(w, chain, first_new);
	}

	u64 kept_count = 0;
	for (u64 i = 0; i < count; i++) {
		const entry *candidate = get_entry(s, first_new + i);
		if (candidate->next != DROPPED)
			keys[kept_count++] = find_key_to_expand(w, candidate);
	}
	u64 dropped_count = count - kept_count;
	s->states.count -= dropped_count;
	s->stored_count -= dropped_count;
	s->found_count -= dropped_count;
}

/* Apply subsumption to the last level. Return false if a limit interrupts that; the search then cannot continue. */
int drop_covered(search *s)
{
	worker *w = &s->workers[0];
	if (SET_JUMP(&w->abort_point))
		return 0;
	filter_level(w);
	reset_buffers(w);
	report_table_usage(w); /* computing the keys of shapes has added to the node table */
	lend_state_storage(s); /* the next level is appended to `s->states`, which is now shorter */
	return 1;
}

/* Free all memory of subsumption. */
void close_covering(search *s)
{
	covering *data = &s->covering;
	for (u64 number = 1; number <= data->entries.count / ENTRY_WORDS; number++)
		free_region(get_entry(s, number));
	list_free(&data->entries);
	list_free(&data->shapes_to_filter);
	list_free(&data->sorted_entries);
	list_free(&data->matches);
	free_key_map(&data->chains);
	free_key_map(&data->outlines);
}

/* Set the precision of a search that has not begun. With FEW_ZONES it keeps `most_similar` similar states. */
void dsmc_approximate(search *s, u32 precision, u32 most_similar)
{
	s->settings.precision = precision;
	s->covering.most_similar = most_similar;
}

/* Write the three statistics of subsumption, in the order of `Covering` in Python. */
void dsmc_covering(const search *s, u64 *statistics)
{
	statistics[0] = s->covering.comparisons;
	statistics[1] = s->covering.unions;
	statistics[2] = s->covering.max_shape_size;
}

/* ---- The audit looks up the states of random concrete runs. It uses no chains, since it is to check them. */

/* Return the key of a state's *outline*: its shape without the variables that differ in a concrete run. */
static u64 find_outline_key(worker *w, const u64 *state)
{
	w->search->model->subsumption->find_outline(&w->ctx, state, w->form);
	return compute_key(w, w->form);
}

/* Number the distinct outlines of some states from 1, in `covering.outlines`, and write the number for each
 * state.
 * An outline is a shape without the variables that differ in a concrete run. */
NOINLINE static void number_outlines(worker *w, const u64 *states, u64 count, u64 *outline_numbers)
{
	search *s = w->search;
	key_map *outlines = &s->covering.outlines;
	for (u64 i = 0; i < count; i++) {
		reload_state(w, s->states.items[0]); /* computing a key needs some loaded state as its parent */
		u64 outline_key = find_outline_key(w, states + i * s->model->words);
		u64 *number = insert_or_abort(w, outlines, outline_key);
		if (*number == 0)
			*number = outlines->count;
		outline_numbers[i] = *number;
	}
}

enum { MATCH_OUTLINE, MATCH_KEY, MATCH_WORDS };

/* Fill `covering.matches` with the stored states that may contain a state given to `number_outlines`, because
 * they have the same outline. A match is the number of that outline and the key of the stored state. */
NOINLINE static void collect_matches(worker *w)
{
	search *s = w->search;
	s->covering.matches.count = 0;
	for (u64 i = 0; i < s->states.count; i++) {
		u64 key = s->states.items[i];
		reload_state(w, key);
		u64 number = look_up_key(&s->covering.outlines, find_outline_key(w, w->state));
		if (number) {
			u64 *match = extend_or_abort(w, &s->covering.matches, MATCH_WORDS);
			match[MATCH_OUTLINE] = number;
			match[MATCH_KEY] = key;
		}
	}
}

/* Find the stored states that may contain some given states, of which there must be at least one.
 *
 * Each given state gets the number of its outline. `*matches` gets that number and the key of each stored state
 * with such an outline. Return how many those are, or -1 if memory runs out or the call is cancelled.
 */
i64 dsmc_match(search *s, const u64 *states, u64 count, u64 *outline_numbers, const u64 **matches)
{
	worker *w = &s->workers[0];
	if (SET_JUMP(&w->abort_point))
		return -1;
	number_outlines(w, states, count, outline_numbers);
	collect_matches(w);
	reset_buffers(w);
	*matches = s->covering.matches.items;
	return (i64)s->covering.matches.count / MATCH_WORDS;
}
