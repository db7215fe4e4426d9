/* Subsumption: at the end of a level, a new state is dropped if another one with its shape covers it.
 *
 * A shape is found by its exact key. A dropped state stays in the visited set, so it is never new again. The
 * new states of a shape are taken in the order of their ranks, so the result does not depend on the threads.
 */
#include "search.h"
#include "values.h"

/* A state in the chain of its shape. Each entry is three words of `covering.entries`, and is numbered from 1. */
typedef struct entry {
	u64 key;
	u64 next;   /* an earlier state of the shape; 0: none; DROPPED: this one is in no chain */
	u64 region; /* its place in `covering.regions`, from 1; 0: it has not been needed yet */
} entry;

#define DROPPED (~0ull)
/* The time limit is checked after so many states. */
#define COVER_POLL 256

static inline entry *get_entry(const search *s, u64 number)
{
	return (entry *)s->covering.entries.at + number - 1;
}

static u64 *probe_key(const key_map *map, u64 key)
{
	u64 at = mix(key, 64) & (map->size - 1);
	while (map->slot[2 * at + 1] && map->slot[2 * at] != key)
		at = (at + 1) & (map->size - 1);
	return &map->slot[2 * at];
}

/* Return the value of a key, which the caller must set if it is 0. */
static u64 *add_key(worker *w, key_map *map, u64 key)
{
	if (2 * map->count >= map->size) {
		key_map larger = {NULL, map->size ? 2 * map->size : 256, map->count};
		if (!(larger.slot = allocate_zeroed(2 * larger.size, sizeof(u64))))
			no_more(w);
		for (u64 i = 0; i < map->size; i++)
			if (map->slot[2 * i + 1])
				copy(probe_key(&larger, map->slot[2 * i]), &map->slot[2 * i], 2);
		deallocate(map->slot);
		*map = larger;
	}
	u64 *found = probe_key(map, key);
	map->count += !found[1];
	found[0] = key;
	return found + 1;
}

static void append_words(worker *w, list *to, const u64 *words, u32 count)
{
	if (!list_reserve(to, to->count + count))
		no_more(w);
	copy(to->at + to->count, words, count);
	to->count += count;
}

static void load_state(worker *w, u64 key)
{
	CANCEL_POINT(&w->c);
	reset_room(w);
	unfold(w, key);
}

static void poll_limits(worker *w, u64 done)
{
	if (done % COVER_POLL == 0)
		ask_whether_over(w->s);
	if (w->s->ended)
		w->c.abandon(&w->c);
}

/* Return the region of an entry, which must have been described. */
static inline const box *get_region(const search *s, u64 number)
{
	return (const box *)(s->covering.regions.at + get_entry(s, number)->region - 1);
}

static void describe_entry(worker *w, u64 number)
{
	search *s = w->s;
	entry *one = get_entry(s, number);
	if (one->region)
		return;
	load_state(w, one->key);
	const box *region = s->m->subsumption->find_region(&w->c, w->state);
	u64 place = s->covering.regions.count + 1;
	append_words(w, &s->covering.regions, (const u64 *)region, 1 + region->count);
	one->region = place;
}

static int covers_entry(worker *w, u64 outer, u64 inner)
{
	search *s = w->s;
	s->covering.comparisons++;
	return s->m->subsumption->covers(&w->c, get_region(s, outer), get_region(s, inner));
}

/* Add a new entry to a chain, unless one in it covers it. It replaces those that it covers, if they are new
 * too: their numbers are `first` or higher. */
static void add_to_chain(worker *w, u64 *chain, u64 number, u64 first)
{
	search *s = w->s;
	u64 length = 1;
	get_entry(s, number)->next = DROPPED;
	for (u64 other = *chain; other; other = get_entry(s, other)->next, length++) {
		describe_entry(w, other);
		if (covers_entry(w, other, number))
			return;
	}
	for (u64 *link = chain; *link >= first;) {
		entry *other = get_entry(s, *link);
		if (covers_entry(w, number, *link)) {
			*link = other->next;
			other->next = DROPPED;
		} else
			link = &other->next;
	}
	get_entry(s, number)->next = *chain;
	*chain = number;
	if (length > s->covering.longest)
		s->covering.longest = length;
}

/* Take the new entries from the front of a chain, and add them again in the order of their ranks. */
static void filter_chain(worker *w, u64 *chain, u64 first)
{
	search *s = w->s;
	list *sorted = &s->covering.sorted;
	for (sorted->count = 0; *chain >= first; *chain = get_entry(s, *chain)->next) {
		describe_entry(w, *chain);
		append_words(w, sorted, chain, 1);
		u64 rank = get_region(s, *chain)->item[0], at = sorted->count - 1;
		for (; at && get_region(s, sorted->at[at - 1])->item[0] > rank; at--)
			sorted->at[at] = sorted->at[at - 1];
		sorted->at[at] = *chain;
	}
	for (u64 i = 0; i < sorted->count; i++) {
		poll_limits(w, i);
		add_to_chain(w, chain, sorted->at[i], first);
	}
}

OWN_FRAME static void filter_level(worker *w)
{
	search *s = w->s;
	covering *known = &s->covering;
	u64 begin = s->level_at.at[s->level_at.count - 1], count = s->states.count - begin;
	u64 first = known->entries.count / 3 + 1, *keys = s->states.at + begin;
	known->shared.count = 0;
	for (u64 i = 0; i < count; i++) {
		poll_limits(w, i);
		load_state(w, keys[i]);
		s->m->subsumption->find_shape(&w->c, w->state, w->form);
		u64 shape = key_of(w, w->form), *chain = add_key(w, &known->shapes, shape);
		u64 words[3] = {keys[i], *chain, 0};
		append_words(w, &known->entries, words, 3);
		if (*chain && (*chain < first || !get_entry(s, *chain)->next))
			append_words(w, &known->shared, &shape, 1);
		*chain = first + i;
	}
	for (u64 i = 0; i < known->shared.count; i++)
		filter_chain(w, probe_key(&known->shapes, known->shared.at[i]) + 1, first);
	s->states.count = begin;
	for (u64 i = 0; i < count; i++)
		if (get_entry(s, first + i)->next != DROPPED)
			s->states.at[s->states.count++] = keys[i];
	u64 dropped = begin + count - s->states.count;
	s->kept -= dropped;
	s->found -= dropped;
}

int drop_covered(search *s)
{
	worker *w = &s->workers[0];
	w->others = 1;
	if (AGAIN(&w->back))
		return 0;
	filter_level(w);
	reset_room(w);
	collect(w);
	lend_room(s);
	return 1;
}

void close_covering(search *s)
{
	covering *known = &s->covering;
	deallocate(known->shapes.slot);
	deallocate(known->outlines.slot);
	list_free(&known->entries);
	list_free(&known->regions);
	list_free(&known->shared);
	list_free(&known->sorted);
	list_free(&known->alike);
}

/* How often two regions have been compared, and the most regions of one shape. */
void dsmc_covering(const search *s, u64 *numbers)
{
	numbers[0] = s->covering.comparisons;
	numbers[1] = s->covering.longest;
}

/* ---- the audit, which uses none of the above but the map */

static u64 find_outline_key(worker *w, const u64 *state)
{
	w->s->m->subsumption->find_outline(&w->c, state, w->form);
	return key_of(w, w->form);
}

OWN_FRAME static void match_outlines(worker *w, const u64 *states, u64 count, u64 *groups)
{
	search *s = w->s;
	key_map *outlines = &s->covering.outlines;
	s->covering.alike.count = 0;
	for (u64 i = 0; i < count; i++) {
		load_state(w, s->states.at[0]); /* a key is computed from the state that was unfolded last */
		u64 *group = add_key(w, outlines, find_outline_key(w, states + i * s->m->words));
		groups[i] = *group = *group ? *group : outlines->count;
	}
	for (u64 i = 0; i < s->states.count; i++) {
		load_state(w, s->states.at[i]);
		u64 pair[2] = {probe_key(outlines, find_outline_key(w, w->state))[1], s->states.at[i]};
		if (pair[0])
			append_words(w, &s->covering.alike, pair, 2);
	}
}

/* Give each of some states, of which there must be one, the number of its outline. Return the number of stored
 * states with these outlines, or -1 if there is no memory. `pairs` then has the number and the key of each. */
i64 dsmc_match(search *s, const u64 *states, u64 count, u64 *groups, const u64 **pairs)
{
	worker *w = &s->workers[0];
	w->others = 1;
	if (AGAIN(&w->back))
		return -1;
	match_outlines(w, states, count, groups);
	reset_room(w);
	*pairs = s->covering.alike.at;
	return (i64)s->covering.alike.count / 2;
}
