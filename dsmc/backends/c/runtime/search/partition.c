/* One partition of a distributed search: an ordinary search that keeps only the states it owns.
 *
 * The hash of a state's canonical form selects its owner. Other states go to the owner's outbox by
 * value, because node numbers differ between partitions: as bare words, or as records if they have boxes.
 */
#include "search/search.h"
#include "model/values.h"

#define FLAT_WORDS 16     /* a flat state has at most this many words, no boxes and no symmetry */

/* What one thread sends. */
typedef struct sender {
	list *outbox; /* for each owner */
	u64 words;    /* in all of them */
	u64 recent[RECENT]; /* flat states themselves; of any other, its owner + 1 above its offset there */
} sender;

typedef struct partition {
	model routing; /* first: while states are generated, the search's model is this copy */
	const model *original;
	u32 index, count, threads;
	u64 batch;     /* words after which a thread ends the round */
	sender *senders;
	list encoded;  /* the result of `dsmc_part_encode` */
	memory guesses; /* the answers of observers during `dsmc_part_try` */
} partition;

void dsmc_part_close(partition *p)
{
	for (u32 t = 0; t < p->threads; t++) {
		for (u32 owner = 0; owner < p->count; owner++)
			list_free(&p->senders[t].outbox[owner]);
		deallocate(p->senders[t].outbox);
	}
	list_free(&p->encoded);
	deallocate(p->senders);
	deallocate(p);
}

partition *dsmc_part_open(u32 index, u32 count, u32 threads, u64 batch)
{
	partition *p = allocate_zeroed(1, sizeof *p);
	if (!p)
		return NULL;
	p->index = index;
	p->count = count;
	p->batch = batch;
	p->senders = allocate_zeroed(threads, sizeof(sender));
	for (; p->threads < threads; p->threads++)
		if (!p->senders || !(p->senders[p->threads].outbox = allocate_zeroed(1, count * sizeof(list) + APART))) {
			dsmc_part_close(p);
			return NULL;
		}
	return p;
}

/* ---- sending */

static void encode_state(worker *w, const u64 *state, list *to)
{
	const model *m = w->s->m;
	if (m->boxes ? !write_record(m, state, to) : !list_reserve(to, to->count + m->words))
		no_more(w);
	if (!m->boxes) {
		copy(to->at + to->count, state, m->words);
		to->count += m->words;
	}
}

/* Stops at the first difference, so records of different lengths are compared safely. */
static int equal_words(const u64 *a, const u64 *b, u64 count)
{
	while (count && *a++ == *b++)
		count--;
	return !count;
}

static inline u32 owner_of(const partition *p, u64 hash)
{
	return (u32)((hash >> 32) * p->count >> 32);
}

static inline int is_flat(const model *m)
{
	return !m->boxes && !m->canonical && m->words <= FLAT_WORDS;
}

static inline u64 *cache_entry(sender *from, u64 hash, u32 words)
{
	return from->recent + ((hash >> 20 & 0xFFFF) * (RECENT / words) >> 16) * words;
}

/* Hash and cache up to 64 flat states, and return a bit for each that was not cached. Hits are
 * unpredictable, so no branch or address depends on them. An empty entry equals the state with hash 0. */
static inline u64 filter_recent(sender *from, const u64 *states, u32 count, u32 words, u64 *hashes)
{
	u64 missed = 0;
	for (u32 i = 0; i < count; i++) {
		u64 hash = 0;
		for (u32 j = 0; j < words; j++) {
			hash = (hash ^ states[i * words + j]) * 0xD1342543DE82EF95ull;
			hash ^= hash >> 32;
		}
		hashes[i] = hash *= 0xAF251AF3B0F025B5ull;
		PREFETCH(cache_entry(from, hash, words));
	}
	for (u32 i = 0; i < count; i++) {
		u64 *entry = cache_entry(from, hashes[i], words), differs = !hashes[i];
		for (u32 j = 0; j < words; j++) {
			differs |= entry[j] ^ states[i * words + j];
			entry[j] = states[i * words + j];
		}
		missed |= (u64)(differs != 0) << i;
	}
	return missed;
}

/* Most successors were routed a moment ago. Dropping them also spares this partition their lookup. */
static inline __attribute__((always_inline)) u64 *route_flat(worker *w, const partition *p, sender *from,
							     u64 *kept, u32 words)
{
	u64 hashes[64], count, left = (u64)(w->c.out - kept) / words;
	for (const u64 *at = kept; (count = left < 64 ? left : 64); left -= count, at += count * words)
		for (u64 missed = filter_recent(from, at, (u32)count, words, hashes); missed; missed &= missed - 1) {
			u32 i = (u32)lowest(missed), owner = owner_of(p, hashes[i]), sent = words * (owner != p->index);
			list *to = &from->outbox[owner];
			if (to->count + words > to->room && !list_reserve(to, to->count + words))
				no_more(w);
			u64 *outgoing = to->at + to->count;
			for (u32 j = 0; j < words; j++)
				kept[j] = outgoing[j] = at[i * words + j];
			kept += words - sent;
			to->count += sent;
			from->words += sent;
		}
	return kept;
}

static void send_state(worker *w, sender *from, u32 owner, u64 hash, const u64 *state)
{
	list *to = &from->outbox[owner];
	u64 start = to->count, *recent = &from->recent[hash & (RECENT - 1)];
	encode_state(w, state, to);
	u64 length = to->count - start;
	if (*recent >> 48 == owner + 1 && equal_words(to->at + (*recent << 16 >> 16), to->at + start, length))
		to->count = start;
	else {
		*recent = (u64)(owner + 1) << 48 | start;
		from->words += length;
	}
}

static u64 *route_states(worker *w, const partition *p, sender *from, u64 *kept)
{
	const model *m = p->original;
	for (const u64 *at = kept; at < w->c.out; at += m->words) {
		const u64 *form = m->canonical ? w->form : at;
		u64 orbit = m->canonical ? m->canonical(&w->c, at, w->form) : 1, hash = fingerprint(m, form);
		if (owner_of(p, hash) != p->index) {
			send_state(w, from, owner_of(p, hash), hash, at);
			continue;
		}
		w->orbit[w->begun] = orbit;
		begin_any_key(w, form);
		if (kept != at)
			copy(kept, at, m->words);
		kept += m->words;
	}
	return kept;
}

/* Generate the successors of a state, or the initial states, and keep those of this partition. */
static void expand_and_route(ctx *c, const u64 *state)
{
	worker *w = (worker *)c;
	search *s = w->s;
	const partition *p = (const partition *)s->m;
	sender *from = &p->senders[w - s->workers];
	u64 first = (u64)(c->out - w->out);
	w->puts = 0; /* no state may be stored before it is routed */
	if (state)
		p->original->expand(c, state);
	else
		p->original->initial(c);
	if (!is_flat(s->m))
		c->out = route_states(w, p, from, w->out + first);
	else if (s->m->words == 1) /* constant widths unroll the loops */
		c->out = route_flat(w, p, from, w->out + first, 1);
	else if (s->m->words == 2)
		c->out = route_flat(w, p, from, w->out + first, 2);
	else
		c->out = route_flat(w, p, from, w->out + first, s->m->words);
	if (from->words >= p->batch)
		STORE(&s->stop, 1);
}

static void route_initial(ctx *c)
{
	expand_and_route(c, NULL);
}

static void begin_round(search *s, partition *p)
{
	p->original = s->m;
	p->routing = *s->m;
	p->routing.expand = expand_and_route;
	p->routing.initial = route_initial;
	s->m = &p->routing;
	for (sender *from = p->senders; from < p->senders + p->threads; from++) {
		if (from->words && !is_flat(s->m))
			memset(from->recent, 0, sizeof from->recent);
		from->words = 0;
		for (u32 owner = 0; owner < p->count; owner++)
			from->outbox[owner].count = 0;
	}
}

static int round_status(const search *s)
{
	return s->no_memory ? NO_MEMORY : s->stop || s->ended ? PAUSED : FINISHED;
}

int dsmc_begin(search *s);

/* Every partition enumerates all initial states, so none are sent. */
int dsmc_part_begin(search *s, partition *p)
{
	begin_round(s, p);
	int event = dsmc_begin(s);
	s->m = p->original;
	return event;
}

/* Expand until the level is FINISHED, the outboxes are full or the time is over. */
int dsmc_part_expand(search *s, partition *p, double seconds)
{
	begin_round(s, p);
	s->deadline = seconds_now() + seconds;
	s->stop = 0;
	s->initial = 1; /* successors reuse the nodes of their parent */
	expand_level(s);
	s->m = p->original;
	return round_status(s);
}

u64 dsmc_part_outbox(const partition *p, u32 thread, u32 owner, const u64 **words)
{
	*words = p->senders[thread].outbox[owner].at;
	return p->senders[thread].outbox[owner].count;
}

/* ---- trial expansions, which only show what the observers will be asked */

static void regenerate_successors(worker *w, u64 handle)
{
	reset_room(w);
	unfold(w, handle);
	w->c.moved = w->c.failed = w->puts = 0;
	w->s->m->expand(&w->c, w->state);
	w->outside.count = 0;
}

OWN_FRAME static void expand_and_discard(worker *w, u64 *at, u64 count)
{
	search *s = w->s;
	const model *m = s->m;
	for (; count-- && *at < s->states.count; *at = next_at(s, *at)) {
		regenerate_successors(w, state_at(s, *at));
		for (const u64 *state = w->out; m->canonical && state < w->c.out; state += m->words)
			m->canonical(&w->c, state, w->form);
		if (m->ends && !w->c.failed && !(w->c.moved & 1))
			m->rest(&w->c, w->state);
	}
}

/* Try `count` states of the frontier from the position `at` (0: its start), and advance that. The observers
 * may give wrong answers, so nothing is kept. Call it only before the level is expanded. */
int dsmc_part_try(search *s, partition *p, u64 *at, u64 count)
{
	worker *w = s->workers;
	memory *answers = w->c.memory;
	p->guesses = (memory){.ask = answers->ask};
	w->c.memory = &p->guesses;
	*at = *at ? *at : s->level_at.at[s->level_at.count - 1];
	if (!AGAIN(&w->back))
		expand_and_discard(w, at, count);
	forget_answers(&p->guesses);
	w->c.memory = answers;
	clear(w->flags[STEP], s->m->properties / 64 + 1);
	reset_room(w);
	return round_status(s);
}

/* ---- receiving */

static void store_received(worker *w)
{
	find_keys(w);
	flush(w);
}

static inline void receive_state(worker *w, const u64 *state)
{
	copy(w->c.out, state, w->s->m->words);
	w->c.out += w->s->m->words;
	if ((u64)(w->c.out - w->out) >= w->batch)
		store_received(w);
}

typedef struct inbox {
	const u64 *const *batches;
	const u64 *lengths;
	u32 count, next;
} inbox;

OWN_FRAME static void absorb_batches(worker *w, inbox *in)
{
	const model *m = w->s->m;
	for (u32 i; (i = ADD(&in->next, 1)) < in->count;) {
		const u64 *at = in->batches[i], *end = at + in->lengths[i];
		for (; at < end && !LOAD(&w->s->no_memory); at += m->boxes ? *at : m->words) {
			if (m->boxes)
				read_record(w, at);
			receive_state(w, m->boxes ? w->state : at);
		}
	}
	store_received(w);
}

static void absorb(worker *w, void *in)
{
	w->others = LOAD(&w->s->active);
	reset_room(w);
	if (!AGAIN(&w->back))
		absorb_batches(w, in);
}

/* Add the new states among those that other partitions sent to the next level. */
int dsmc_part_absorb(search *s, const u64 *const *batches, const u64 *lengths, u32 count)
{
	inbox in = {batches, lengths, count, 0};
	u64 words = 0;
	for (u32 i = 0; i < count; i++)
		words += lengths[i];
	s->initial = 0; /* like initial states, these have no parent here */
	run_workers(s, absorb, &in, words >= PARALLEL);
	return round_status(s);
}

/* ---- levels */

int dsmc_part_seal(search *s)
{
	s->loaded.count = 0;
	return next_level(s);
}

/* Stop looking for a property that another partition has decided. */
void dsmc_part_ignore(search *s, u32 property)
{
	s->wanted[property >> 6] &= ~(1ull << (property & 63));
}

OWN_FRAME static void restore_states(worker *w, const u64 *at, const u64 *end)
{
	for (; at < end && !w->s->no_memory; at += w->s->hashed ? *at : 1) {
		if (w->s->hashed)
			read_record(w, at);
		else
			unfold(w, *at);
		receive_state(w, w->state);
	}
	store_received(w);
}

/* Append a saved level: the states and nodes that it added. Storing the states again also rebuilds the
 * keys of their canonical forms, whose nodes are among the saved ones. */
int dsmc_part_restore(search *s, const u64 *states, u64 words, const u64 *pairs, u64 nodes)
{
	worker *w = s->workers;
	if (!commit_pairs(s, s->node_count + nodes))
		return NO_MEMORY;
	for (u64 i = 0; i < nodes; i++) {
		if (++s->node_count >= s->nodes_room || !table_add(&s->nodes, pairs[i], (u32)s->node_count))
			return NO_MEMORY;
		s->pairs[s->node_count] = pairs[i];
	}
	w->others = 1;
	lend_room(s);
	if (!fit_pairs(s))
		return NO_MEMORY;
	if (AGAIN(&w->back))
		return NO_MEMORY;
	restore_states(w, states, states + words);
	gather(s);
	return s->no_memory ? NO_MEMORY : dsmc_part_seal(s);
}

/* ---- counterexamples. Levels count from 0, and results are those of `dsmc_trace`. */

int dsmc_trace(search *s, u32 property, u32 kind, u32 count, u32 levels, u64 *path, double seconds,
               u32 takes_nearest);

/* Find a state of a level that decides a property: a trace of one state, if the levels began there. */
int dsmc_part_find_goal(search *s, u32 level, u32 property, u32 kind, u64 *handle)
{
	list levels = s->level_at;
	s->level_at.at += level;
	s->level_at.count -= level;
	int found = dsmc_trace(s, property, kind, 0, 1, handle, 0, 0);
	s->level_at = levels;
	return found;
}

OWN_FRAME static int scan_for_parent(worker *w, list *scratch, u32 level, const u64 *child, u64 *handle)
{
	search *s = w->s;
	const model *m = s->m;
	u64 end = level + 1 < s->level_at.count ? s->level_at.at[level + 1] : s->states.count;
	for (u64 i = s->level_at.at[level]; i < end; i = next_at(s, i)) {
		regenerate_successors(w, *handle = state_at(s, i));
		for (const u64 *at = w->out; at < w->c.out; at += m->words) {
			if (!equal_words(at, child + !!m->boxes, m->packed))
				continue;
			scratch->count = 0;
			encode_state(w, at, scratch);
			if (equal_words(scratch->at, child, scratch->count))
				return FOUND;
		}
	}
	return LOST;
}

/* Find a predecessor of an encoded state. States are stored as they were generated, not in canonical form,
 * so some partition has an exact one in the level before. */
int dsmc_part_find_parent(search *s, u32 level, partition *p, const u64 *child, u64 *handle)
{
	worker *w = s->workers;
	if (AGAIN(&w->back))
		return NO_SPACE;
	int found = scan_for_parent(w, &p->encoded, level, child, handle);
	clear(w->flags[STEP], s->m->properties / 64 + 1);
	reset_room(w);
	return found;
}

/* Encode a stored state, and return its length. 0: no memory. */
u64 dsmc_part_encode(search *s, partition *p, u64 handle, const u64 **words)
{
	worker *w = s->workers;
	if (AGAIN(&w->back))
		return 0;
	p->encoded.count = 0;
	unfold(w, handle);
	encode_state(w, w->state, &p->encoded);
	*words = p->encoded.at;
	return p->encoded.count;
}
