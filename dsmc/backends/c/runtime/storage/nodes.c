/* Gives each distinct word a number of 32 bits, its *node*. Most of the words are two such numbers, so they
 * are called *pairs*. Compressed states and boxes are built from nodes (hash consing).
 *
 * The addresses of `search.pairs` are reserved at the start, so it never moves. A part must be *committed*,
 * that is, given memory, before it is used. The table consists of SHARDS *shards*, each of `line_count` cache
 * lines and one extra line with a single entry (`table.h`).
 *
 * Data: `search.nodes` maps a pair to its node, and `search.pairs` maps it back. Nodes count from 1, and stay
 * below INLINE_LEAF. Each worker has a direct-mapped cache of the table.
 *
 * Correctness: a pair gets only one node, because only one thread finds it new in the table. That thread
 * writes `pairs` before it publishes the node with STORE, and the others wait for the node with LOAD. So
 * whoever knows a node can read its pair. Nodes never change, so no cache goes stale.
 */
#include "search/search.h"

/* Commit the memory for the pairs of `node_count` nodes, or of as many as there are addresses for. Return
 * false if memory runs out. */
int commit_pairs(search *s, u64 node_count)
{
	u64 reserved = s->pair_addresses.bytes / sizeof(u64);
	u64 capacity = node_count < reserved ? node_count + 1 : reserved; /* nodes count from 1 */
	if (capacity <= s->pair_capacity)
		return 1;
	if (!commit_pages(s->pairs + s->pair_capacity, (capacity - s->pair_capacity) * sizeof(u64)))
		return 0;
	s->pair_capacity = capacity;
	return 1;
}

/* Commit the pairs of all nodes that fit in the node table, so that a worker that adds one never has to.
 * Return false if memory runs out. */
int commit_pairs_for_table(search *s)
{
	u64 shard_entries = s->nodes.line_count * VALUED_LINE_ENTRIES + 1; /* with that of the extra line */
	return commit_pairs(s, SHARDS * shard_entries);
}

/* Return the next unused node, and record its pair. If there is no room, set `is_out_of_memory`, which stops
 * the search, and return a wrong node. */
static inline u32 allocate_node(search *s, u64 pair)
{
	/* The atomic ADD also gives the old value, but is slower. */
	u64 earlier_nodes = s->task_threads > 1 ? ADD(&s->node_count, 1) : s->node_count++;
	u64 node = earlier_nodes + 1;
	if (node >= s->pair_capacity) {
		/* Other threads may be waiting for a number. Any will do, since this level is never finished. */
		STORE(&s->is_out_of_memory, 1);
		return 1;
	}
	s->pairs[node] = pair;
	return (u32)node;
}

/* Return the node of a pair from the shared table, and add it if it is new. */
static inline u32 intern_in_table(worker *w, u64 pair, u64 hash)
{
	search *s = w->search;
	if (w->needs_growth)
		grow_tables(w); /* an earlier call has found a shard full */

	int is_new;
	u32 *value = locate_value(insert_wide(&s->nodes, hash, pair, &is_new, s->task_threads > 1));
	u32 node;
	if (!is_new) {
		/* The value is 0 until the thread that inserted the pair has numbered it. */
		do
			node = LOAD(value);
		while (!node);
		return node;
	}

	node = allocate_node(s, pair);
	STORE(value, node);

	/* Each worker counts only its own insertions, and assumes that every thread has added as many. */
	u64 shard_index = hash >> SHARD_SHIFT;
	w->added_nodes[shard_index]++;
	if (is_shard_full(&s->nodes, shard_index, w->added_nodes[shard_index] * s->task_threads))
		w->needs_growth = 1;
	return node;
}

/* Return the node of a pair that the worker's cache lacks, and cache it. */
NOINLINE u32 intern_uncached_pair(worker *w, u64 pair)
{
	u32 node = intern_in_table(w, pair, hash_key(pair, 64));
	cached_node *cached = NODE_CACHE_ENTRY(w, pair);
	cached->pair = pair;
	cached->node = node;
	return node;
}

/* Do the lookups that compression has postponed in `w->group.requests`: write the node of each pair to the
 * address in its request, and cache it. The table's lines for later requests are prefetched meanwhile, so
 * that the waits for memory overlap. */
void intern_requested_pairs(worker *w)
{
	node_request *requests = w->group.requests;
	u32 count = w->group.request_count;
	w->group.request_count = 0;

	u32 prefetched = 0;
	for (u32 i = 0; i < count; i++) {
		while (prefetched < count && prefetched < i + 2 * PREFETCH_DISTANCE) {
			node_request *later = &requests[prefetched++];
			later->hash = hash_key(later->pair, 64);
			table_prefetch(&w->search->nodes, later->hash);
		}

		u64 pair = requests[i].pair;
		u32 node = intern_in_table(w, pair, requests[i].hash);
		*requests[i].node = node;

		cached_node *cached = NODE_CACHE_ENTRY(w, pair);
		cached->pair = pair;
		cached->node = node;
	}
}
