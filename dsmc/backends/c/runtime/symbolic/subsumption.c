/* Subsumption: at the end of a level, a new state is dropped if another one with its shape covers it.
 *
 * The regions of a shape are united where that is exact, so that they stay few. The states remain as they are.
 * A coarse search unites more, and expands each union in place of its new states. A search with few zones also
 * drops a state if it has enough that are similar.
 *
 * A shape is found by its exact key. A dropped state stays in the visited set, so it is never new again. The
 * new states of a shape are taken in the order of their ranks, so the result does not depend on the threads.
 */
#include "search/search.h"
#include "model/values.h"

/* A state in the chain of its shape. The entries are in `covering.entries`, and are numbered from 1. */
typedef struct entry {
	u64 key;
	u64 next;   /* an earlier state of the shape; 0: none; DROPPED: another state covers this one */
	box *region; /* its own, or a union with others; NULL: it has not been needed yet, or is no longer */
	u64 count;  /* the states of the shape so far */
	u64 is_united;
} entry;

#define ENTRY_WORDS (sizeof(entry) / sizeof(u64))
#define DROPPED (~0ull)
/* A new region is tried for a union with so many of the latest ones. */
#define MOST_TRIES 64

static inline entry *get_entry(const search *s, u64 number)
{
	return (entry *)s->covering.entries.items + number - 1;
}

static u64 *add_key(worker *w, key_map *map, u64 key)
{
	u64 *value = insert_key(map, key);
	if (!value)
		abort_out_of_memory(w);
	return value;
}

static void append_words(worker *w, list *to, const u64 *words, u32 count)
{
	if (!list_reserve(to, to->count + count))
		abort_out_of_memory(w);
	copy(to->items + to->count, words, count);
	to->count += count;
}

static void reload_state(worker *w, u64 key)
{
	CANCEL_POINT(&w->ctx);
	reset_buffers(w);
	load_state(w, key);
}

static void poll_limits(worker *w, u64 done)
{
	if (done % COVER_POLL == 0)
		poll_should_abandon(w->search);
	if (w->search->is_abandoned)
		w->ctx.abandon(&w->ctx);
}

/* Give an entry a copy of a region, or with NULL none. */
static void keep_region(worker *w, entry *one, const box *region)
{
	box *copied = region ? allocate((1 + region->count) * sizeof(u64)) : NULL;
	if (region && !copied)
		abort_out_of_memory(w);
	if (region)
		copy((u64 *)copied, (const u64 *)region, 1 + region->count);
	deallocate(one->region);
	one->region = copied;
}

static const box *get_region(worker *w, u64 number)
{
	entry *one = get_entry(w->search, number);
	if (!one->region) {
		reload_state(w, one->key);
		keep_region(w, one, w->search->model->subsumption->find_region(&w->ctx, w->state));
	}
	return one->region;
}

static int covers_entry(worker *w, u64 outer, u64 inner)
{
	w->search->covering.comparisons++;
	return w->search->model->subsumption->covers(&w->ctx, get_region(w, outer), get_region(w, inner));
}

/* Take the entry that a link refers to out of its chain. */
static entry *unlink_entry(worker *w, u64 *link)
{
	entry *one = get_entry(w->search, *link);
	*link = one->next;
	keep_region(w, one, NULL);
	return one;
}

/* Let the region of a new entry absorb those of a chain with which it has a union. */
static void unite_with_chain(worker *w, u64 *chain, entry *added, u64 first)
{
	search *s = w->search;
	u32 tries = 0;
	for (u64 *link = chain; *link && tries < MOST_TRIES; s->covering.unions++) {
		reset_buffers(w);
		const box *united = s->model->subsumption->unite(&w->ctx, get_region(w, *link), added->region);
		if (united) {
			keep_region(w, added, united);
			added->is_united = 1;
			if (w->ctx.settings->precision == COARSE && *link >= first)
				unlink_entry(w, link)->next = DROPPED;
			else
				unlink_entry(w, link);
			link = chain, tries = 0;
		} else
			link = &get_entry(s, *link)->next, tries++;
	}
}

static int is_needless(worker *w, u64 chain, u64 number)
{
	search *s = w->search;
	u32 wanted = w->ctx.settings->precision == FEW_ZONES ? s->covering.most_similar : 0;
	for (u64 other = chain; other; other = get_entry(s, other)->next) {
		if (wanted && s->model->subsumption->are_similar(get_region(w, other), get_region(w, number)) && !--wanted)
			return 1;
		if (covers_entry(w, other, number))
			return 1;
	}
	return 0;
}

/* Add a new entry to a chain, unless it is needless. It replaces those that it covers, if they are new
 * too: their numbers are `first` or higher. */
static void add_to_chain(worker *w, u64 *chain, u64 number, u64 first)
{
	search *s = w->search;
	entry *added = get_entry(s, number);
	if (is_needless(w, *chain, number)) {
		keep_region(w, added, NULL);
		added->next = DROPPED;
		return;
	}
	added->count = *chain ? get_entry(s, *chain)->count + 1 : 1;
	if (added->count > s->covering.most)
		s->covering.most = added->count;
	for (u64 *link = chain; *link >= first;)
		if (covers_entry(w, number, *link))
			unlink_entry(w, link)->next = DROPPED;
		else
			link = &get_entry(s, *link)->next;
	if (w->ctx.settings->precision != FEW_ZONES)
		unite_with_chain(w, chain, added, first);
	added->next = *chain;
	*chain = number;
}

/* Take the new entries from the front of a chain, and add them again in the order of their ranks. */
static void filter_chain(worker *w, u64 *chain, u64 first)
{
	search *s = w->search;
	list *sorted = &s->covering.sorted;
	for (sorted->count = 0; *chain >= first; *chain = get_entry(s, *chain)->next) {
		append_words(w, sorted, chain, 1);
		u64 rank = get_region(w, *chain)->item[0], at = sorted->count - 1;
		for (; at && get_region(w, sorted->items[at - 1])->item[0] > rank; at--)
			sorted->items[at] = sorted->items[at - 1];
		sorted->items[at] = *chain;
	}
	for (u64 i = 0; i < sorted->count; i++) {
		poll_limits(w, i);
		add_to_chain(w, chain, sorted->items[i], first);
	}
}

/* Return the key of the state to expand for a new entry. */
static u64 find_expanded(worker *w, const entry *one)
{
	if (w->ctx.settings->precision != COARSE || !one->is_united)
		return one->key;
	reload_state(w, one->key);
	w->search->model->subsumption->find_shape(&w->ctx, w->state, w->form);
	w->search->model->subsumption->set_region(&w->ctx, w->form, one->region);
	return compute_key(w, w->form);
}

OWN_FRAME static void filter_level(worker *w)
{
	search *s = w->search;
	covering *known = &s->covering;
	u64 begin = s->level_starts.items[s->level_starts.count - 1], count = s->states.count - begin;
	u64 first = known->entries.count / ENTRY_WORDS + 1, *keys = s->states.items + begin;
	known->shared.count = 0;
	for (u64 i = 0; i < count; i++) {
		poll_limits(w, i);
		reload_state(w, keys[i]);
		s->model->subsumption->find_shape(&w->ctx, w->state, w->form);
		u64 shape = compute_key(w, w->form), *chain = add_key(w, &known->shapes, shape);
		u64 words[ENTRY_WORDS] = {keys[i], *chain, 0, 1, 0};
		append_words(w, &known->entries, words, ENTRY_WORDS);
		if (*chain && (*chain < first || !get_entry(s, *chain)->next))
			append_words(w, &known->shared, &shape, 1);
		*chain = first + i;
	}
	for (u64 i = 0; i < known->shared.count; i++)
		filter_chain(w, add_key(w, &known->shapes, known->shared.items[i]), first);
	u64 kept = 0;
	for (u64 i = 0; i < count; i++)
		if (get_entry(s, first + i)->next != DROPPED)
			keys[kept++] = find_expanded(w, get_entry(s, first + i));
	s->states.count = begin + kept;
	u64 dropped = count - kept;
	s->stored_count -= dropped;
	s->found_count -= dropped;
}

int drop_covered(search *s)
{
	worker *w = &s->workers[0];
	if (AGAIN(&w->abort_point))
		return 0;
	filter_level(w);
	reset_buffers(w);
	report_table_usage(w);
	lend_state_storage(s);
	return 1;
}

void close_covering(search *s)
{
	covering *known = &s->covering;
	deallocate(known->shapes.entries);
	deallocate(known->outlines.entries);
	for (u64 number = known->entries.count / ENTRY_WORDS; number; number--)
		deallocate(get_entry(s, number)->region);
	list_free(&known->entries);
	list_free(&known->shared);
	list_free(&known->sorted);
	list_free(&known->alike);
}

/* Let a search that has not begun approximate the states. */
void dsmc_approximate(search *s, u32 precision, u32 most_similar)
{
	s->settings.precision = precision;
	s->covering.most_similar = most_similar;
}

/* How often two regions have been compared, and tried for a union; the most states of one shape. */
void dsmc_covering(const search *s, u64 *numbers)
{
	numbers[0] = s->covering.comparisons;
	numbers[1] = s->covering.unions;
	numbers[2] = s->covering.most;
}

/* ---- the audit, which uses none of the above but the map */

static u64 find_outline_key(worker *w, const u64 *state)
{
	w->search->model->subsumption->find_outline(&w->ctx, state, w->form);
	return compute_key(w, w->form);
}

OWN_FRAME static void match_outlines(worker *w, const u64 *states, u64 count, u64 *groups)
{
	search *s = w->search;
	key_map *outlines = &s->covering.outlines;
	s->covering.alike.count = 0;
	for (u64 i = 0; i < count; i++) {
		reload_state(w, s->states.items[0]); /* a key is computed from the state that was unfolded last */
		u64 *group = add_key(w, outlines, find_outline_key(w, states + i * s->model->words));
		groups[i] = *group = *group ? *group : outlines->count;
	}
	for (u64 i = 0; i < s->states.count; i++) {
		reload_state(w, s->states.items[i]);
		u64 pair[2] = {look_up_key(outlines, find_outline_key(w, w->state)), s->states.items[i]};
		if (pair[0])
			append_words(w, &s->covering.alike, pair, 2);
	}
}

/* Give each of some states, of which there must be one, the number of its outline. Return the number of stored
 * states with these outlines, or -1 if there is no memory. `pairs` then has the number and the key of each. */
i64 dsmc_match(search *s, const u64 *states, u64 count, u64 *groups, const u64 **pairs)
{
	worker *w = &s->workers[0];
	if (AGAIN(&w->abort_point))
		return -1;
	match_outlines(w, states, count, groups);
	reset_buffers(w);
	*pairs = s->covering.alike.items;
	return (i64)s->covering.alike.count / 2;
}
