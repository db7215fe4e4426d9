/* Routes each successor to its owner: it stays in the worker's buffer, or moves to an outbox.
 *
 * Terms:
 *
 *   owner     the *partition* of a distributed search that stores a state; `local` is this one
 *   sender    what one worker sends in a *round* of expansion: an *outbox* of encoded states for each owner
 *   buffer    the worker's successors, from `w->successors` up to `w->ctx.out`, each of `words` words
 *   box       a value without a fixed width, to which a state points
 *   encoding  the words of a state, or a serialised *record* if it has boxes
 *
 * Data: most successors are duplicates of recent ones, so each sender filters them with its cache `recent`. A
 * *flat* state is short, and has no boxes and no symmetry. The cache holds such states themselves. For other
 * states, it holds their places in the outboxes, and is cleared with those.
 *
 * Correctness: the owner depends only on the value of a state's canonical form, so all partitions agree on
 * it. A state is dropped only if it equals, word for word, one that this sender has already routed. After a
 * rollback that is no longer enough, so the caller must then open a new partition.
 */
#include "cluster/partition.h"

#define MAX_FLAT_WORDS 16
/* Flat states are filtered in groups, with one bit of a word for each. */
#define FLAT_GROUP_SIZE 64
/* The bits of a flat state's hash that select its entry in the cache. */
#define FLAT_FRACTION_SHIFT 20
#define FLAT_FRACTION_BITS 16
#define FLAT_FRACTION_MASK ((1 << FLAT_FRACTION_BITS) - 1)
/* A cached place has an offset in an outbox in these low bits, and the owner plus one above them. */
#define OUTBOX_OFFSET_BITS 48
#define OUTBOX_OFFSET_MASK ((1ull << OUTBOX_OFFSET_BITS) - 1)

/* Return the partition that owns the states with a hash. The upper half of the hash is scaled to the number
 * of partitions, which avoids a division. */
static inline u32 find_owner(const partition *local, u64 hash)
{
	return (u32)(((hash >> 32) * local->owner_count) >> 32);
}

/* ---- Flat states. Cache hits and owners are unpredictable, so this code avoids branching on them. */

/* Return whether the states of a model are routed by the faster code for flat states. */
static inline int has_flat_states(const model *m)
{
	return !m->boxes && !m->canonical && m->words <= MAX_FLAT_WORDS;
}

/* Return the cache entry for a flat state of `words` words. Some middle bits of its hash, which hardly affect
 * the owner, are read as a fraction between 0 and 1, and scaled to the number of entries. */
static inline u64 *find_flat_entry(sender *from, u64 hash, u32 words)
{
	u64 fraction = (hash >> FLAT_FRACTION_SHIFT) & FLAT_FRACTION_MASK;
	u64 entry = (fraction * (SENT_CACHE_WORDS / words)) >> FLAT_FRACTION_BITS;
	return from->recent + entry * words;
}

/* Write the hashes of `count` flat states, and prefetch their cache entries. The multipliers are odd
 * constants that mix bits well. A state of zeros has hash 0, on which `cache_flat_states` relies. */
static inline void hash_flat_states(sender *from, const u64 *states, u32 count, u32 words, u64 *hashes)
{
	for (u32 i = 0; i < count; i++) {
		u64 hash = 0;
		for (u32 j = 0; j < words; j++) {
			hash = (hash ^ states[i * words + j]) * 0xD1342543DE82EF95ull;
			hash ^= hash >> 32;
		}
		hash *= 0xAF251AF3B0F025B5ull;
		hashes[i] = hash;
		PREFETCH(find_flat_entry(from, hash, words));
	}
}

/* Put a group of flat states in the cache. Return a mask with bit `i` set if state `i` was not there. */
static inline u64 cache_flat_states(sender *from, const u64 *states, u32 count, u32 words, const u64 *hashes)
{
	u64 misses = 0;
	for (u32 i = 0; i < count; i++) {
		const u64 *state = states + i * words;
		u64 *entry = find_flat_entry(from, hashes[i], words);

		/* An unused entry looks like the state of zeros, so that state never counts as cached. */
		u64 difference = hashes[i] == 0;
		for (u32 j = 0; j < words; j++) {
			difference |= entry[j] ^ state[j];
			entry[j] = state[j];
		}
		misses |= (u64)(difference != 0) << i;
	}
	return misses;
}

/* Route `count` flat states, at most FLAT_GROUP_SIZE, and drop the recent duplicates among them. Copy those
 * that this partition owns to `kept`, and return the address after the last. `kept` may point into the same
 * buffer, at or before `states`. */
static INLINED u64 *route_flat_group(worker *w, const partition *local, const u64 *states, u32 count,
				     u32 words, u64 *kept)
{
	sender *from = &local->senders[w - w->search->workers];
	u64 hashes[FLAT_GROUP_SIZE];
	hash_flat_states(from, states, count, words, hashes);
	u64 misses = cache_flat_states(from, states, count, words, hashes); /* a bit for each state to route */

	for (; misses; misses &= misses - 1) {
		u32 i = (u32)lowest(misses);
		u32 owner = find_owner(local, hashes[i]);
		list *outbox = &from->outboxes[owner];
		u64 needed = outbox->count + words;
		if (needed > outbox->capacity && !list_reserve(outbox, needed))
			abort_out_of_memory(w);

		/* To avoid a branch, write the state to both destinations, and advance only the right one. */
		u64 *outgoing = outbox->items + outbox->count;
		for (u32 j = 0; j < words; j++) {
			u64 word = states[i * words + j];
			outgoing[j] = word;
			kept[j] = word;
		}
		u32 sent_words = words * (owner != local->index); /* 0 if the state stays here */
		outbox->count += sent_words;
		from->word_count += sent_words;
		kept += words - sent_words;
	}
	return kept;
}

/* Route the flat successors from `first` on. Compact those that this partition owns, and return their end. */
static INLINED u64 *route_flat_states(worker *w, const partition *local, u64 *first, u32 words)
{
	u64 total = (u64)(w->ctx.out - first) / words;
	u64 *kept = first;
	for (u64 done = 0; done < total; done += FLAT_GROUP_SIZE) {
		u64 count = total - done < FLAT_GROUP_SIZE ? total - done : FLAT_GROUP_SIZE;
		kept = route_flat_group(w, local, first + done * words, (u32)count, words, kept);
	}
	return kept;
}

/* ---- Other states */

/* Append the encoding of a state to a list. The worker abandons its task if memory runs out. */
void encode_state(worker *w, const u64 *state, list *to)
{
	const model *m = w->search->model;
	if (m->boxes) {
		if (!write_record(m, state, to))
			abort_out_of_memory(w);
		return;
	}
	if (!list_reserve(to, to->count + m->words))
		abort_out_of_memory(w);
	copy(to->items + to->count, state, m->words);
	to->count += m->words;
}

/* Append a state to its owner's outbox, unless the cache shows that it is already there. */
static void send_state(worker *w, sender *from, u32 owner, u64 hash, const u64 *state)
{
	list *outbox = &from->outboxes[owner];
	u64 offset = outbox->count;
	encode_state(w, state, outbox);
	u64 length = outbox->count - offset;

	/* The cache has the place of the last state that was sent with a similar hash: its offset in the low
	 * bits, and above them its owner plus one, so that an unused entry matches no outbox. */
	u64 *cached_place = &from->recent[hash % SENT_CACHE_WORDS];
	u64 outbox_mark = (u64)(owner + 1) << OUTBOX_OFFSET_BITS;
	if ((*cached_place & ~OUTBOX_OFFSET_MASK) == outbox_mark) {
		const u64 *earlier = outbox->items + (*cached_place & OUTBOX_OFFSET_MASK);
		if (are_encodings_equal(earlier, outbox->items + offset, length)) {
			outbox->count = offset; /* take the duplicate back */
			return;
		}
	}
	*cached_place = outbox_mark | offset;
	from->word_count += length;
}

/* Route the successors from `first` on. Compact those that this partition owns, and return their end. */
static u64 *route_general_states(worker *w, const partition *local, u64 *first)
{
	const model *m = local->original_model;
	sender *from = &local->senders[w - w->search->workers];
	u64 *kept = first;

	for (const u64 *state = first; state < w->ctx.out; state += m->words) {
		const u64 *canonical = state;
		u64 orbit_size = 1; /* how many symmetric states it stands for */
		if (m->canonical) {
			orbit_size = m->canonical(&w->ctx, state, w->form);
			canonical = w->form;
		}

		u64 hash = fingerprint(m, canonical);
		u32 owner = find_owner(local, hash);
		if (owner != local->index) {
			send_state(w, from, owner, hash, state);
			continue;
		}

		/* Begin its key for the visited set now, so that the canonical form is not computed again. */
		w->orbit_sizes[w->keys_begun] = orbit_size;
		begin_any_key(w, canonical);
		if (kept != state)
			copy(kept, state, m->words);
		kept += m->words;
	}
	return kept;
}

/* ---- The routing model */

/* Generate the successors of a state, or the initial states if it is NULL, and leave only those of this
 * partition in the worker's buffer. This replaces the model's `expand`. */
static void expand_and_route(ctx *c, const u64 *state)
{
	worker *w = (worker *)c; /* the context is the first field of its worker */
	search *s = w->search;
	const partition *local = (const partition *)s->model; /* that is its first field, `routing_model` */
	const model *m = local->original_model;

	u64 earlier_words = (u64)(c->out - w->successors); /* the buffer may move while it grows */
	w->may_store_early = 0; /* no state may be stored before it is routed */
	if (state)
		m->expand(c, state);
	else
		m->initial(c);

	u64 *first = w->successors + earlier_words;
	if (!has_flat_states(m))
		c->out = route_general_states(w, local, first);
	else if (m->words == 1) /* a constant width lets the compiler unroll the loops */
		c->out = route_flat_states(w, local, first, 1);
	else if (m->words == 2)
		c->out = route_flat_states(w, local, first, 2);
	else
		c->out = route_flat_states(w, local, first, m->words);

	if (local->senders[w - s->workers].word_count >= local->round_words)
		STORE(&s->is_pausing, 1); /* the outboxes are full, so end the round */
}

/* Generate the initial states of this partition. This replaces the model's `initial`. */
static void route_initial_states(ctx *c)
{
	expand_and_route(c, NULL);
}

/* Begin a round: empty the outboxes, and make the search route the states that it generates. */
void begin_routing(search *s, partition *local)
{
	for (u32 thread = 0; thread < local->sender_count; thread++) {
		sender *from = &local->senders[thread];
		int has_cached_places = from->word_count && !has_flat_states(s->model);
		if (has_cached_places)
			memset(from->recent, 0, sizeof from->recent);
		from->word_count = 0;
		for (u32 owner = 0; owner < local->owner_count; owner++)
			from->outboxes[owner].count = 0;
	}

	/* The model is copied for each round, since optimised code may have replaced it. */
	local->original_model = s->model;
	local->routing_model = *s->model;
	local->routing_model.expand = expand_and_route;
	local->routing_model.initial = route_initial_states;
	s->model = &local->routing_model;
}

/* End a round: give the search its own model back. */
void end_routing(search *s, const partition *local)
{
	s->model = local->original_model;
}
