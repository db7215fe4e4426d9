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
		if (!p->senders || !(p->senders[p->threads].outbox = allocate_zeroed(1, count * sizeof(list) + FALSE_SHARING_BYTES))) {
			dsmc_part_close(p);
			return NULL;
		}
	return p;
}

/* ---- sending */

static void encode_state(worker *w, const u64 *state, list *to)
{
	const model *m = w->search->model;
	if (m->boxes ? !write_record(m, state, to) : !list_reserve(to, to->count + m->words))
		abort_out_of_memory(w);
	if (!m->boxes) {
		copy(to->items + to->count, state, m->words);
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
	u64 hashes[64], count, left = (u64)(w->ctx.out - kept) / words;
	for (const u64 *at = kept; (count = left < 64 ? left : 64); left -= count, at += count * words)
		for (u64 missed = filter_recent(from, at, (u32)count, words, hashes); missed; missed &= missed - 1) {
			u32 i = (u32)lowest(missed), owner = owner_of(p, hashes[i]), sent = words * (owner != p->index);
			list *to = &from->outbox[owner];
			if (to->count + words > to->capacity && !list_reserve(to, to->count + words))
				abort_out_of_memory(w);
			u64 *outgoing = to->items + to->count;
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
	if (*recent >> 48 == owner + 1 && equal_words(to->items + (*recent << 16 >> 16), to->items + start, length))
		to->count = start;
	else {
		*recent = (u64)(owner + 1) << 48 | start;
		from->words += length;
	}
}

static u64 *route_states(worker *w, const partition *p, sender *from, u64 *kept)
{
	const model *m = p->original;
	for (const u64 *at = kept; at < w->ctx.out; at += m->words) {
		const u64 *form = m->canonical ? w->form : at;
		u64 orbit = m->canonical ? m->canonical(&w->ctx, at, w->form) : 1, hash = fingerprint(m, form);
		if (owner_of(p, hash) != p->index) {
			send_state(w, from, owner_of(p, hash), hash, at);
			continue;
		}
		w->orbit_sizes[w->keys_begun] = orbit;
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
	search *s = w->search;
	const partition *p = (const partition *)s->model;
	sender *from = &p->senders[w - s->workers];
	u64 first = (u64)(c->out - w->successors);
	w->may_store_early = 0; /* no state may be stored before it is routed */
	if (state)
		p->original->expand(c, state);
	else
		p->original->initial(c);
	if (!is_flat(s->model))
		c->out = route_states(w, p, from, w->successors + first);
	else if (s->model->words == 1) /* constant widths unroll the loops */
		c->out = route_flat(w, p, from, w->successors + first, 1);
	else if (s->model->words == 2)
		c->out = route_flat(w, p, from, w->successors + first, 2);
	else
		c->out = route_flat(w, p, from, w->successors + first, s->model->words);
	if (from->words >= p->batch)
		STORE(&s->is_pausing, 1);
}

static void route_initial(ctx *c)
{
	expand_and_route(c, NULL);
}

static void begin_round(search *s, partition *p)
{
	p->original = s->model;
	p->routing = *s->model;
	p->routing.expand = expand_and_route;
	p->routing.initial = route_initial;
	s->model = &p->routing;
	for (sender *from = p->senders; from < p->senders + p->threads; from++) {
		if (from->words && !is_flat(s->model))
			memset(from->recent, 0, sizeof from->recent);
		from->words = 0;
		for (u32 owner = 0; owner < p->count; owner++)
			from->outbox[owner].count = 0;
	}
}

static int round_status(const search *s)
{
	return s->is_out_of_memory ? NO_MEMORY : s->is_pausing || s->is_abandoned ? PAUSED : FINISHED;
}

int dsmc_begin(search *s);

/* Every partition enumerates all initial states, so none are sent. */
int dsmc_part_begin(search *s, partition *p)
{
	begin_round(s, p);
	int event = dsmc_begin(s);
	s->model = p->original;
	return event;
}

/* Expand until the level is FINISHED, the outboxes are full or the time is over. */
int dsmc_part_expand(search *s, partition *p, double seconds)
{
	begin_round(s, p);
	s->deadline = seconds_now() + seconds;
	s->is_pausing = 0;
	s->initial_count = 1; /* successors reuse the nodes of their parent */
	expand_level(s);
	s->model = p->original;
	return round_status(s);
}

u64 dsmc_part_outbox(const partition *p, u32 thread, u32 owner, const u64 **words)
{
	*words = p->senders[thread].outbox[owner].items;
	return p->senders[thread].outbox[owner].count;
}

/* ---- trial expansions, which only show what the observers will be asked */

static void regenerate_successors(worker *w, u64 handle)
{
	reset_buffers(w);
	load_state(w, handle);
	w->ctx.moved = w->ctx.failed = w->may_store_early = 0;
	w->search->model->expand(&w->ctx, w->state);
	w->outside.count = 0;
}

OWN_FRAME static void expand_and_discard(worker *w, u64 *at, u64 count)
{
	search *s = w->search;
	const model *m = s->model;
	for (; count-- && *at < s->states.count; *at = next_position(s, *at)) {
		regenerate_successors(w, get_handle(s, *at));
		for (const u64 *state = w->successors; m->canonical && state < w->ctx.out; state += m->words)
			m->canonical(&w->ctx, state, w->form);
		if (m->ends && !w->ctx.failed && !(w->ctx.moved & 1))
			m->rest(&w->ctx, w->state);
	}
}

/* Try `count` states of the frontier from the position `at` (0: its start), and advance that. The observers
 * may give wrong answers, so nothing is kept. Call it only before the level is expanded. */
int dsmc_part_try(search *s, partition *p, u64 *at, u64 count)
{
	worker *w = s->workers;
	memory *answers = w->ctx.memory;
	p->guesses = (memory){0};
	w->ctx.memory = &p->guesses;
	*at = *at ? *at : s->level_starts.items[s->level_starts.count - 1];
	if (!AGAIN(&w->abort_point))
		expand_and_discard(w, at, count);
	forget_answers(&p->guesses);
	w->ctx.memory = answers;
	clear(w->hits[HIT_STEP], s->model->properties / 64 + 1);
	reset_buffers(w);
	return round_status(s);
}

/* ---- receiving */

static void store_received(worker *w)
{
	begin_successor_keys(w);
	store_successors(w);
}

static inline void receive_state(worker *w, const u64 *state)
{
	copy(w->ctx.out, state, w->search->model->words);
	w->ctx.out += w->search->model->words;
	if ((u64)(w->ctx.out - w->successors) >= w->search->batch_words)
		store_received(w);
}

typedef struct inbox {
	const u64 *const *batches;
	const u64 *lengths;
	u32 count, next;
} inbox;

OWN_FRAME static void absorb_batches(worker *w, inbox *in)
{
	const model *m = w->search->model;
	for (u32 i; (i = ADD(&in->next, 1)) < in->count;) {
		const u64 *at = in->batches[i], *end = at + in->lengths[i];
		for (; at < end && !LOAD(&w->search->is_out_of_memory); at += m->boxes ? *at : m->words) {
			if (m->boxes)
				read_record(w, at);
			receive_state(w, m->boxes ? w->state : at);
		}
	}
	store_received(w);
}

static void absorb(worker *w, void *in)
{
	reset_buffers(w);
	if (!AGAIN(&w->abort_point))
		absorb_batches(w, in);
}

/* Add the new states among those that other partitions sent to the next level. */
int dsmc_part_absorb(search *s, const u64 *const *batches, const u64 *lengths, u32 count)
{
	inbox in = {batches, lengths, count, 0};
	u64 words = 0;
	for (u32 i = 0; i < count; i++)
		words += lengths[i];
	s->initial_count = 0; /* like initial states, these have no parent here */
	run_workers(s, absorb, &in, words >= MIN_PARALLEL_STATES);
	return round_status(s);
}

/* ---- levels */

int dsmc_part_seal(search *s)
{
	s->overloaded.count = 0;
	return finish_level(s);
}

/* Stop looking for a property that another partition has decided. */
void dsmc_part_ignore(search *s, u32 property)
{
	s->wanted[property >> 6] &= ~(1ull << (property & 63));
}

OWN_FRAME static void restore_states(worker *w, const u64 *at, const u64 *end)
{
	for (; at < end && !w->search->is_out_of_memory; at += w->search->uses_fingerprints ? *at : 1) {
		if (w->search->uses_fingerprints)
			read_record(w, at);
		else
			load_state(w, *at);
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
		if (++s->node_count >= s->pair_capacity || !table_add(&s->nodes, pairs[i], (u32)s->node_count))
			return NO_MEMORY;
		s->pairs[s->node_count] = pairs[i];
	}
	lend_state_storage(s);
	if (!commit_pairs_for_table(s))
		return NO_MEMORY;
	if (AGAIN(&w->abort_point))
		return NO_MEMORY;
	restore_states(w, states, states + words);
	gather_counts(s);
	return s->is_out_of_memory ? NO_MEMORY : dsmc_part_seal(s);
}

/* ---- counterexamples. Levels count from 0, and results are those of `dsmc_trace`. */

int dsmc_trace(search *s, u32 property, u32 kind, u32 count, u32 levels, u64 *path, double seconds,
               u32 takes_nearest);

/* Find a state of a level that decides a property: a trace of one state, if the levels began there. */
int dsmc_part_find_goal(search *s, u32 level, u32 property, u32 kind, u64 *handle)
{
	list levels = s->level_starts;
	s->level_starts.items += level;
	s->level_starts.count -= level;
	int found = dsmc_trace(s, property, kind, 0, 1, handle, 0, 0);
	s->level_starts = levels;
	return found;
}

OWN_FRAME static int scan_for_parent(worker *w, list *scratch, u32 level, const u64 *child, u64 *handle)
{
	search *s = w->search;
	const model *m = s->model;
	u64 end = level + 1 < s->level_starts.count ? s->level_starts.items[level + 1] : s->states.count;
	for (u64 i = s->level_starts.items[level]; i < end; i = next_position(s, i)) {
		regenerate_successors(w, *handle = get_handle(s, i));
		for (const u64 *at = w->successors; at < w->ctx.out; at += m->words) {
			if (!equal_words(at, child + !!m->boxes, m->packed))
				continue;
			scratch->count = 0;
			encode_state(w, at, scratch);
			if (equal_words(scratch->items, child, scratch->count))
				return TRACE_FOUND;
		}
	}
	return TRACE_LOST;
}

/* Find a predecessor of an encoded state. States are stored as they were generated, not in canonical form,
 * so some partition has an exact one in the level before. */
int dsmc_part_find_parent(search *s, u32 level, partition *p, const u64 *child, u64 *handle)
{
	worker *w = s->workers;
	if (AGAIN(&w->abort_point))
		return TRACE_NO_MEMORY;
	int found = scan_for_parent(w, &p->encoded, level, child, handle);
	clear(w->hits[HIT_STEP], s->model->properties / 64 + 1);
	reset_buffers(w);
	return found;
}

/* Encode a stored state, and return its length. 0: no memory. */
u64 dsmc_part_encode(search *s, partition *p, u64 handle, const u64 **words)
{
	worker *w = s->workers;
	if (AGAIN(&w->abort_point))
		return 0;
	p->encoded.count = 0;
	load_state(w, handle);
	encode_state(w, w->state, &p->encoded);
	*words = p->encoded.items;
	return p->encoded.count;
}
