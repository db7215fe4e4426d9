/* Caches the answers of history observers, which run in Python and are slow to call.
 *
 * An *observer* is an automaton that reads the events of a history. A *query* names an observer and an event,
 * and its words hold the observer's state and the event's arguments. The answer is the next state, or ~0 if
 * the event is a range error. The symbolic engine puts its questions to Python in the same way.
 *
 * Data: a cache has the type `memory`. Its `entries` vary in length, and lie one after another in an array of
 * words. Its `slots` are a hash table with linear probing. A slot holds the offset of an entry plus one, or 0
 * if it is empty.
 *
 * Correctness: an answer depends only on its query, and queries are compared in full. If an answer is
 * evicted, or cannot be stored for lack of memory, it is asked for again. NO_ANSWER is never stored.
 *
 * Threads: each worker has a cache of its own. If there are several, their misses go to a shared cache, under
 * its lock. That lock is held while Python answers, so the observers never run concurrently.
 */
#include "search/observe.h"
#include "model/values.h"

typedef struct observer_query {
	u32 observer;
	u32 event;
	u32 word_count;
	const u64 *words;
} observer_query;

/* An entry of a cache: a query with its answer. */
typedef struct cached_answer {
	u32 observer;
	u32 event;
	u32 word_count;
	u32 answer;
	u64 words[];
} cached_answer;

#define ANSWER_HEADER_WORDS (sizeof(cached_answer) / sizeof(u64))
#define ANSWER_AT(cache, offset) ((cached_answer *)((cache)->entries + (offset)))

/* Return a hash of all parts of a query. The multipliers are odd constants that mix bits well. */
static inline u64 hash_query(const observer_query *query)
{
	u64 hash = ((u64)query->observer << 32 | query->event) * 0x9e3779b97f4a7c15ull;
	const u64 *words = query->words;
	for (u32 i = 0; i < query->word_count; i++) {
		hash = (hash ^ words[i]) * 0xff51afd7ed558ccdull;
		hash ^= hash >> 32;
	}
	return hash;
}

/* Return whether an entry has exactly this query. */
static inline int is_answer_to(const cached_answer *entry, const observer_query *query)
{
	u32 word_count = query->word_count;
	if (entry->observer != query->observer || entry->event != query->event || entry->word_count != word_count)
		return 0;
	for (u32 i = 0; i < word_count; i++)
		if (entry->words[i] != query->words[i])
			return 0;
	return 1;
}

/* Return the slot of a query, or else the empty slot in which it belongs. The cache must have slots. */
static inline u64 *find_answer_slot(const memory *cache, const observer_query *query)
{
	u64 mask = cache->slot_count - 1;
	u64 slot = hash_query(query) & mask;
	for (; cache->slots[slot]; slot = (slot + 1) & mask) {
		const cached_answer *entry = ANSWER_AT(cache, cache->slots[slot] - 1);
		if (is_answer_to(entry, query))
			break;
	}
	return &cache->slots[slot];
}

/* Double the hash table of a cache. Return false if memory runs out; the cache is then unchanged. */
static int grow_answer_slots(memory *cache)
{
	u64 slot_count = cache->slot_count ? 2 * cache->slot_count : FIRST_ANSWER_SLOTS;
	u64 *slots = allocate_zeroed(slot_count, sizeof(u64));
	if (!slots)
		return 0;
	deallocate(cache->slots);
	cache->slots = slots;
	cache->slot_count = slot_count;

	u64 offset = 0;
	while (offset < cache->used_words) {
		const cached_answer *entry = ANSWER_AT(cache, offset);
		observer_query query = {entry->observer, entry->event, entry->word_count, entry->words};
		*find_answer_slot(cache, &query) = offset + 1;
		offset += ANSWER_HEADER_WORDS + entry->word_count;
	}
	return 1;
}

/* Make room for one more entry, and keep the hash table at most half full.
 * Return false if memory runs out. */
static int reserve_answer(memory *cache, u64 entry_words)
{
	u64 needed_words = cache->used_words + entry_words;
	if (needed_words > cache->capacity_words) {
		u64 capacity = 2 * needed_words;
		u64 *entries = reallocate(cache->entries, capacity * sizeof(u64));
		if (!entries)
			return 0;
		cache->entries = entries;
		cache->capacity_words = capacity;
	}
	return 2 * cache->count < cache->slot_count || grow_answer_slots(cache);
}

/* Add the answer to a query that a cache lacks, unless memory runs out. */
static void store_answer(memory *cache, const observer_query *query, u32 answer)
{
	if (cache->shared && cache->count == MAX_LOCAL_ANSWERS) {
		/* Evict all entries. The shared cache still has them. */
		memset(cache->slots, 0, cache->slot_count * sizeof(u64));
		cache->count = 0;
		cache->used_words = 0;
	}
	u64 entry_words = ANSWER_HEADER_WORDS + query->word_count;
	if (!reserve_answer(cache, entry_words))
		return;

	u64 offset = cache->used_words;
	cached_answer *entry = ANSWER_AT(cache, offset);
	entry->observer = query->observer;
	entry->event = query->event;
	entry->word_count = query->word_count;
	entry->answer = answer;
	copy(entry->words, query->words, query->word_count);

	*find_answer_slot(cache, query) = offset + 1;
	cache->used_words += entry_words;
	cache->count++;
}

/* Return the answer to a query from a cache, or else from the shared cache or from Python. */
static u32 find_answer(const ctx *c, memory *cache, const observer_query *query)
{
	if (cache->slot_count) {
		u64 offset_plus_one = *find_answer_slot(cache, query);
		if (offset_plus_one)
			return ANSWER_AT(cache, offset_plus_one - 1)->answer;
	}

	u32 answer;
	if (cache->shared) {
		lock_mutex(cache->lock);
		answer = find_answer(c, cache->shared, query);
		unlock_mutex(cache->lock);
	} else {
		answer = c->settings->ask_observer(query->observer, query->event, query->words, query->word_count);
	}
	if (answer != NO_ANSWER)
		store_answer(cache, query, answer);
	return answer;
}

/* Return an observer's answer to generated code. If the observer has failed or was interrupted, this does not
 * return: `abandon` jumps out of the step, with no lock held. */
u32 observe(ctx *c, u32 observer, u32 event, const u64 *words, u32 word_count)
{
	observer_query query; /* for an initialiser, TinyCC would call `memset` */
	query.observer = observer;
	query.event = event;
	query.word_count = word_count;
	query.words = words;

	u32 answer = find_answer(c, c->memory, &query);
	if (answer == NO_ANSWER)
		c->abandon(c);
	return answer;
}

/* Free the arrays of a cache. It must be zeroed before it is used again. */
void forget_answers(memory *cache)
{
	deallocate(cache->slots);
	deallocate(cache->entries);
}
