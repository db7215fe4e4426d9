/* Stores the nodes of diagrams once each, caches the results of operations, and counts work. */
#include "diagrams/diagrams.h"

#define END_DEPTH (1u << 30)
/* A collection gives a copied node this depth, and its new number as its width. */
#define MOVED_DEPTH (END_DEPTH + 1)
/* The highest bit of a node's number is free for flags. */
#define MOST_NODE_WORDS (1ull << 31)
#define FIRST_TABLE_CAPACITY (1u << 14)
#define MOST_CACHE_CAPACITY (1u << 24)
#define POLL_WORK (1u << 17)
#define MEGABYTE_BITS 20

/* ---- Failures and work */

/* Leave the runtime, since memory has run out or Python has raised an exception. This does not return. */
void fail_diagrams(diagrams *d)
{
	LONG_JUMP(&d->failure);
}

/* Return Python's answer to a request, after taking the definitions that came with it. */
u32 ask_python(diagrams *d, u32 request, u32 first, u32 second)
{
	u32 answer = d->respond(request, first, second);
	if (!answer)
		fail_diagrams(d);
	read_mail(d);
	return answer - 1;
}

/* Add some work, and pause if a limit is reached. Now and then, let Python look at time and memory. */
void count_work(diagrams *d, u64 work)
{
	mailbox *mail = d->mail;
	mail->work += work;
	if (mail->work >= mail->work_limit || d->nodes.count >= mail->node_limit)
		mail->is_paused = 1;
	if (mail->work >= d->next_poll) {
		d->next_poll = mail->work + POLL_WORK;
		ask_python(d, POLL, 0, 0);
	}
}

/* ---- Arrays */

void append_word(diagrams *d, list *words, u64 word)
{
	if (LIKELY(words->count < words->capacity))
		words->items[words->count++] = word;
	else if (!list_add(words, word))
		fail_diagrams(d);
}

/* Append zeros to a list until it has at least `count` words. */
void extend_to(diagrams *d, list *words, u64 count)
{
	if (count <= words->count)
		return;
	if (!list_reserve(words, count))
		fail_diagrams(d);
	memset(words->items + words->count, 0, (count - words->count) * sizeof(u64));
	words->count = count;
}

/* Like `insert_key`, but fails if memory runs out. */
u64 *find_or_insert(diagrams *d, key_map *map, u64 key)
{
	u64 *value = insert_key(map, key);
	if (!value)
		fail_diagrams(d);
	return value;
}

/* Return a zeroed hash table, if it fits the limit on memory. */
static void *allocate_table(diagrams *d, u64 count, u64 size)
{
	ask_python(d, REQUIRE_MEGABYTES, (u32)(count * size >> MEGABYTE_BITS), 0);
	void *table = allocate_in_large_pages(count, size);
	if (!table)
		fail_diagrams(d);
	return table;
}

/* Sort words in ascending order, by Shell's method. Most calls have a few that are nearly in order. */
void sort_ascending(u64 *words, u64 count)
{
	u64 gap = 1;
	while (gap < count / 9)
		gap = 3 * gap + 1;
	for (; gap; gap /= 3) {
		for (u64 i = gap; i < count; i++) {
			u64 word = words[i];
			u64 at = i;
			for (; at >= gap && words[at - gap] > word; at -= gap)
				words[at] = words[at - gap];
			words[at] = word;
		}
	}
}

/* Return the position of the first of some sorted edges whose label is at least `label`, or else `count`. */
u64 find_label(const u64 *edges, u64 count, u32 label)
{
	u64 low = 0;
	while (low < count) {
		u64 middle = (low + count) / 2;
		if (LABEL(edges[middle]) < label)
			low = middle + 1;
		else
			count = middle;
	}
	return low;
}

/* ---- Nodes */

#define MIX(word) ((word) *= 0x9E3779B97F4A7C15ull, (word) ^= (word) >> 29)

/* Return a hash of 32 bits. */
u64 hash_edges(u64 seed, const u64 *edges, u64 count)
{
	u64 hash = seed;
	for (u64 i = 0; i < count; i++) {
		hash += edges[i];
		MIX(hash);
	}
	MIX(hash);
	return hash >> 32;
}

int are_same_edges(const u64 *first, const u64 *second, u64 count)
{
	for (u64 i = 0; i < count; i++) {
		if (first[i] != second[i])
			return 0;
	}
	return 1;
}

static void grow_unique_table(diagrams *d)
{
	u64 capacity = 2 * d->unique_capacity;
	u64 *larger = allocate_table(d, capacity, sizeof(u64));
	for (u64 i = 0; i < d->unique_capacity; i++) {
		u64 entry = d->unique[i];
		if (!entry)
			continue;
		u64 at = LABEL(entry) & (capacity - 1);
		while (larger[at])
			at = (at + 1) & (capacity - 1);
		larger[at] = entry;
	}
	deallocate(d->unique);
	d->unique = larger;
	d->unique_capacity = capacity;
}

/* Return the node whose edges are on the stack from `base` on, and remove them from there. */
node finish_node(diagrams *d, u32 depth, u64 base)
{
	u64 width = d->stack.count - base;
	d->stack.count = base;
	if (!width)
		return EMPTY;

	const u64 *edges = d->stack.items + base;
	u64 header = PAIR(depth, width);
	u64 hash = hash_edges(depth, edges, width);
	u64 mask = d->unique_capacity - 1;
	u64 at = hash & mask;
	for (; d->unique[at]; at = (at + 1) & mask) {
		if (LABEL(d->unique[at]) != hash)
			continue;
		const u64 *known = d->nodes.items + CHILD(d->unique[at]);
		if (known[0] == header && are_same_edges(known + 1, edges, width))
			return CHILD(d->unique[at]);
	}

	node added = (node)d->nodes.count;
	append_word(d, &d->nodes, header);
	if (d->nodes.count + width >= MOST_NODE_WORDS || !list_extend(&d->nodes, edges, width))
		fail_diagrams(d);
	d->unique[at] = PAIR(hash, added);
	if (++d->node_count * 5 > d->unique_capacity * 3)
		grow_unique_table(d);
	return added;
}

/* Return the node with one edge. */
node make_chain_node(diagrams *d, u32 depth, u32 label, node child)
{
	u64 base = d->stack.count;
	PUSH_EDGE(d, label, child);
	return finish_node(d, depth, base);
}

/* Return the end of the edge with a label, or EMPTY if there is none. */
node find_child(diagrams *d, node parent, u32 label)
{
	u64 width = WIDTH(d, parent);
	u64 at = find_label(&EDGE(d, parent, 0), width, label);
	return at < width && LABEL(EDGE(d, parent, at)) == label ? CHILD(EDGE(d, parent, at)) : EMPTY;
}

/* ---- The cache. A new result replaces the one in its place, and the table grows with its use. */

static cached *find_cache_entry(const diagrams *d, u32 operation, u32 first, u32 second)
{
	u64 hash = PAIR(first, second);
	MIX(hash);
	hash += operation;
	MIX(hash);
	return d->cache + (hash >> 8 & (d->cache_capacity - 1));
}

static void grow_cache(diagrams *d)
{
	cached *old = d->cache;
	u64 old_capacity = d->cache_capacity;
	d->cache = allocate_table(d, 2 * old_capacity, sizeof(cached));
	d->cache_capacity = 2 * old_capacity;
	for (const cached *entry = old; entry < old + old_capacity; entry++) {
		if (entry->operation)
			*find_cache_entry(d, entry->operation, entry->first, entry->second) = *entry;
	}
	deallocate(old);
}

/* Return whether the result of an operation is cached, and if so store it in `result`. */
int recall(diagrams *d, u32 operation, u32 first, u32 second, node *result)
{
	const cached *entry = find_cache_entry(d, operation, first, second);
	d->mail->work++;
	*result = entry->result;
	return entry->operation == operation && entry->first == first && entry->second == second;
}

/* Cache a result, and return it. */
node remember(diagrams *d, u32 operation, u32 first, u32 second, node result)
{
	count_work(d, 1);
	if (++d->cache_writes > 2 * d->cache_capacity && d->cache_capacity < MOST_CACHE_CAPACITY)
		grow_cache(d);
	cached *entry = find_cache_entry(d, operation, first, second);
	entry->operation = operation;
	entry->first = first;
	entry->second = second;
	entry->result = result;
	return result;
}

/* The same for an operation that a pause may have ended early. */
node remember_if_complete(diagrams *d, u32 operation, u32 first, u32 second, node result)
{
	return d->mail->is_paused ? result : remember(d, operation, first, second, result);
}

/* ---- Garbage collection */

/* Copy a node of `old_nodes` and all below it, and return its new number. */
static node copy_old_node(diagrams *d, node old)
{
	if (old <= END)
		return old;
	u64 header = d->old_nodes.items[old];
	if (LABEL(header) == MOVED_DEPTH)
		return CHILD(header);

	u64 base = d->stack.count;
	for (u32 i = 1; i <= CHILD(header); i++) {
		u64 edge = d->old_nodes.items[old + i];
		PUSH_EDGE(d, LABEL(edge), copy_old_node(d, CHILD(edge)));
	}
	count_work(d, 1 + CHILD(header));
	node copied = finish_node(d, LABEL(header), base);
	d->old_nodes.items[old] = PAIR(MOVED_DEPTH, copied);
	return copied;
}

/* Free all nodes that the `roots` do not lead to, and renumber those. This empties the cache.
 * The caller must build anew whatever else refers to nodes. */
void collect_garbage(diagrams *d, node *roots, u32 count)
{
	deallocate(d->unique);
	deallocate(d->cache);
	d->unique = NULL;
	d->cache = NULL;
	d->unique = allocate_table(d, FIRST_TABLE_CAPACITY, sizeof(u64));
	d->cache = allocate_table(d, FIRST_TABLE_CAPACITY, sizeof(cached));
	d->unique_capacity = d->cache_capacity = FIRST_TABLE_CAPACITY;
	d->node_count = d->cache_writes = 0;

	d->old_nodes = d->nodes;
	memset(&d->nodes, 0, sizeof d->nodes);
	append_word(d, &d->nodes, PAIR(END_DEPTH, 0)); /* EMPTY */
	append_word(d, &d->nodes, PAIR(END_DEPTH, 0)); /* END */
	for (u32 i = 0; i < count; i++)
		roots[i] = copy_old_node(d, roots[i]);
	list_free(&d->old_nodes);
}
