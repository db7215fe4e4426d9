/* States as keys: a word of 64 bits is a node; two nodes are one, until two are left: these are the
 * key. A node is stored once, so states that have much in common share it (tree compression: Laarman,
 * van de Pol, Weber, "Parallel Recursive State Compression for Free", SPIN 2011). A last word of 32
 * bits or less needs no node, and `storage/boxes.c` turns a box into one.
 *
 * The cells of a state are its words, except that a map of maps, such as the queues of a network, has
 * one for each row. A tree is an array of slots, in which slots `2i` and `2i + 1` are the children of
 * inner node `i`. Children come before their parents, and the last two slots are the key.
 */
#include "search/search.h"
#include "model/values.h"

static inline u32 find_node(worker *w, u64 key, u64 hash)
{
	search *s = w->search;
	if (w->needs_growth) {
		grow_tables(w);
		if (LOAD(&s->is_out_of_memory)) /* the next nodes of the state would find no place, either */
			abort_out_of_memory(w);
	}
	const sub *t = &s->nodes.sub[hash >> SHARD_SHIFT];
	int is_new;
	u32 *value = value_at(table_put(&s->nodes, hash, key, &is_new, w->search->task_threads > 1));
	if (!is_new) {
		u32 found;
		while (!(found = LOAD(value))) /* its finder is about to write it */
			;
		return found;
	}
	u64 made = w->search->task_threads > 1 ? ADD(&s->node_count, 1) + 1 : ++s->node_count;
	if (made < s->pair_capacity)
		s->pairs[made] = key;
	else {
		STORE(&s->is_out_of_memory, 1); /* the node is a wrong one: this level does not count */
		made = 1;
	}
	STORE(value, (u32)made);
	u64 which = hash >> SHARD_SHIFT;
	w->added_nodes[which]++;
	w->needs_growth |= (u32)is_full(&s->nodes, t, w->added_nodes[which] * w->search->task_threads);
	return (u32)made;
}

OWN_FRAME u32 intern_uncached_pair(worker *w, u64 pair)
{
	u64 hash = hash_key(pair, 64);
	cached_node found = {pair, find_node(w, pair, hash)};
	*NODE_CACHE_ENTRY(w, pair) = found;
	return found.node;
}

/* Ask for the parts of a state that will be expanded soon. */
void prefetch_children(search *s, u64 key)
{
	if (s->uses_fingerprints)
		return;
	if (s->tree.cell_count > 2 || s->tree.word_nodes > 0)
		PREFETCH(&s->pairs[(u32)key]);
	if (s->tree.cell_count > 2 || s->tree.word_nodes > 1)
		PREFETCH(&s->pairs[(u32)(key >> 32)]);
}

/* Ask for the parts of these parts, once they have come. With four cells, both are inner nodes. */
void prefetch_grandchildren(search *s, u64 key)
{
	if (s->uses_fingerprints || s->tree.cell_count < 4)
		return;
	for (u32 shift = 0; shift < 64; shift += 32) {
		u64 pair = s->pairs[(u32)(key >> shift)];
		PREFETCH(&s->pairs[(u32)pair]);
		PREFETCH(&s->pairs[pair >> 32]);
	}
}

/* ---- states */

/* Copy words, and up to three more: a loop over single words, or a call, costs more than so few do. */
static inline void copy_padded(void *to, const void *from, u64 words)
{
#ifdef __TINYC__
	memcpy(to, from, words * sizeof(u64));
#else
	for (u64 at = 0; at < words; at += 4, KEEP_LOOP)
		QUAD((u64 *)to + at) = QUAD((const u64 *)from + at);
#endif
}

/* Write the cells of a state, and up to three more words. */
static inline void split_rows(worker *w, const u64 *words, u64 *cell)
{
	const model *m = w->search->model;
	u32 has_rows = w->search->tree.cell_count != m->words;
	copy_padded(cell, words, has_rows ? m->packed : m->words);
	cell += m->packed;
	for (u32 i = 0; has_rows && i < m->boxes; i++) {
		u32 rows = count_rows(m->shapes[i]);
		const u64 *from = rows ? BOX(words[m->packed + i])->item : words + m->packed + i;
		for (const u64 *end = from + rows + !rows; from < end; KEEP_LOOP)
			*cell++ = *from++;
	}
}

/* Build the state to expand from its cells. */
static void join_rows(worker *w)
{
	const model *m = w->search->model;
	u32 has_rows = w->search->tree.cell_count != m->words;
	const u64 *cell = w->parent.cells + m->packed;
	copy_padded(w->state, w->parent.cells, has_rows ? m->packed : m->words);
	for (u32 i = m->packed; has_rows && i < m->words; i++) {
		u32 rows = count_rows(m->shapes[i - m->packed]);
		box *map = rows ? box_new(&w->ctx, rows, 1) : NULL;
		w->state[i] = rows ? WORD(map) : *cell++;
		while (rows--)
			map->item[map->count++] = *cell++;
	}
}

/* Neighbouring states have most boxes in common, so those of the previous state are kept. */
static void unfold_tree(worker *w, u64 key)
{
	search *s = w->search;
	const model *m = s->model;
	u32 *tree = w->parent.tree;
	tree[s->tree.slot_count - 2] = (u32)key;
	tree[s->tree.slot_count - 1] = (u32)(key >> 32);
	for (u32 i = s->tree.slot_count / 2 - 1; i-- > 0;) {
		u64 pair = s->pairs[tree[s->tree.slot_of[s->tree.cell_count + i]]];
		tree[2 * i] = (u32)pair;
		tree[2 * i + 1] = (u32)(pair >> 32);
	}
	for (u32 i = 0; i < m->packed; i++)
		w->parent.cells[i] = i < s->tree.word_nodes ? s->pairs[tree[s->tree.slot_of[i]]] : tree[s->tree.slot_of[i]];
	for (u32 i = m->packed; i < s->tree.cell_count; i++)
		if (!w->parent.has_boxes || tree[s->tree.slot_of[i]] != w->parent.references[i])
			w->parent.cells[i] = WORD(decompress_box(w, w->parent.references[i] = tree[s->tree.slot_of[i]], s->tree.shapes[i]));
	w->parent.has_boxes = 1;
	join_rows(w);
}

#define TOLD (1ull << 63) /* of a handle: the record is one of those that are not in `states` */

void load_state(worker *w, u64 handle)
{
	search *s = w->search;
	if (s->is_single_word)
		w->state[0] = handle;
	else if (!s->uses_fingerprints)
		unfold_tree(w, handle);
	else
		read_record(w, (handle & TOLD ? s->trace_records.items : s->states.items) + (handle & ~TOLD));
}

static inline u32 fold_cell(worker *w, u64 cell, u32 i)
{
	if (w->search->tree.shapes[i])
		return compress_box(w, BOX(cell), w->search->tree.shapes[i]);
	return i < w->search->tree.word_nodes ? intern_pair(w, cell) : (u32)cell;
}

static inline u64 pair_at(const u32 *tree, u32 slot)
{
	return tree[slot] | (u64)tree[slot + 1] << 32;
}

/* What equals its counterpart in the expanded state is not looked up. Initial states have no such state. */
static u64 fold(worker *w, const u64 *words)
{
	const search *s = w->search;
	u64 *cells = w->scratch_cells;
	u32 count = s->tree.cell_count, *tree = w->scratch_tree;
	split_rows(w, words, cells);
	for (u32 i = 0; i < count; i++) {
		u32 slot = s->tree.slot_of[i];
		tree[slot] = s->initial_count && cells[i] == w->parent.cells[i] ? w->parent.tree[slot] : fold_cell(w, cells[i], i);
	}
	for (u32 i = 0; 2 * i + 2 < s->tree.slot_count; i++) {
		u64 pair = pair_at(tree, 2 * i);
		u32 slot = s->tree.slot_of[count + i];
		tree[slot] = w->parent.tree[slot] && pair == pair_at(w->parent.tree, 2 * i) ? w->parent.tree[slot] : intern_pair(w, pair);
	}
	return pair_at(tree, s->tree.slot_count - 2);
}

/* ---- groups of successors: their trees are filled height by height, so that the cache misses overlap */

/* Look up the nodes that the cache lacked. None depends on another. */
static void answer_requests(worker *w, u32 count)
{
	node_request *r = w->group.requests;
	for (u32 i = 0, asked = 0; i < count; i++) {
		for (; asked < count && asked < i + 2 * PREFETCH_DISTANCE; asked++)
			table_prefetch(&w->search->nodes, r[asked].hash = hash_key(r[asked].pair, 64));
		node_request one = r[i];
		cached_node found = {one.pair, *one.node = find_node(w, one.pair, one.hash)};
		*NODE_CACHE_ENTRY(w, one.pair) = found;
	}
}

/* Fill one slot in the `rows`, one bit for each, where it differs from the parent's. Their pairs are `step`
 * bytes apart. Those that are not cached are added to the `count` requests, whose new number is returned. */
static inline u32 fill_slot(worker *w, u32 count, u32 slot, u64 rows, const void *pairs, u64 step)
{
	u64 stride = PADDED(w->search->tree.slot_count, 8), missed = 0, pair;
	u32 *trees = w->group.trees + slot;
	for (; rows; rows &= rows - 1) {
		u64 i = (u64)lowest(rows);
		memcpy(&pair, (const char *)pairs + i * step, sizeof pair);
		cached_node known = *NODE_CACHE_ENTRY(w, pair);
		trees[i * stride] = known.node;
		missed |= (u64)((known.pair != pair) | !known.node) << i;
	}
	for (; missed; missed &= missed - 1, count++) {
		u64 i = (u64)lowest(missed);
		memcpy(&w->group.requests[count].pair, (const char *)pairs + i * step, sizeof pair);
		w->group.requests[count].node = trees + i * stride;
	}
	return count;
}

/* Fold one box in the `rows` where it may have changed, and return those where it has. */
static inline u64 fill_box(worker *w, u32 cell, u64 rows)
{
	const search *s = w->search;
	const u64 *cells = w->group.cells + cell;
	u64 stride = PADDED(s->tree.slot_count, 8), step = PADDED(s->tree.cell_count, 4), changed = 0;
	u32 *trees = w->group.trees + s->tree.slot_of[cell];
	for (u64 left = rows; left; left &= left - 1) {
		u64 i = (u64)lowest(left);
		u32 before = trees[i * stride];
		trees[i * stride] = compress_box(w, BOX(cells[i * step]), s->tree.shapes[cell]);
		changed |= (u64)(trees[i * stride] != before) << i;
	}
	return s->initial_count ? changed : rows;
}

void finish_keys(worker *w)
{
	const search *s = w->search;
	if (w->keys_finished >= w->keys_begun)
		return;
	u32 cells = s->tree.cell_count, count = 0, *slot = s->tree.slot_of, stride = PADDED(s->tree.slot_count, 8);
	u64 *changed = w->group.changed_slots, all = s->initial_count ? 0 : mask_of((u32)(w->keys_begun - w->keys_finished));
	for (u32 i = 0; i < cells; i++) {
		u64 rows = w->group.changed_cells[i] | all;
		if (i < s->tree.word_nodes)
			count = fill_slot(w, count, slot[i], rows, w->group.cells + i, PADDED(cells, 4) * sizeof(u64));
		changed[slot[i]] = i < s->model->packed ? rows : fill_box(w, i, rows);
	}
	for (u32 i = 0; 2 * i + 2 < s->tree.slot_count; i++) {
		u32 node = s->tree.by_height[i], to = slot[cells + node];
		if (!i || s->tree.height_of[node] != s->tree.height_of[s->tree.by_height[i - 1]]) {
			answer_requests(w, count);
			count = 0;
		}
		changed[to] = changed[2 * node] | changed[2 * node + 1];
		count = fill_slot(w, count, to, changed[to], w->group.trees + 2 * node, stride * sizeof(u32));
	}
	answer_requests(w, count);
	for (const u32 *tree = w->group.trees; w->keys_finished < w->keys_begun; tree += stride)
		w->keys[w->keys_finished++] = pair_at(tree, s->tree.slot_count - 2);
}

void begin_tree_key(worker *w, const u64 *words)
{
	const search *s = w->search;
	u64 row = w->keys_begun++ - w->keys_finished, count = s->tree.cell_count, stride = PADDED(s->tree.slot_count, 8), bit = 1ull << row;
	u64 *cells = w->group.cells + row * PADDED(count, 4), *differing = w->group.changed_cells;
	u32 *tree = w->group.trees + row * stride;
	const u64 *before = w->parent.cells;
	if (!row)
		clear(differing, (u32)count);
	split_rows(w, words, cells);
	copy_padded(tree, w->parent.tree, stride / 2);
	if (s->tree.word_nodes < s->model->packed)
		tree[s->tree.slot_of[s->tree.word_nodes]] = (u32)words[s->tree.word_nodes];
#ifdef __TINYC__
	for (u64 i = 0; i < count; i++)
		differing[i] |= cells[i] != before[i] ? bit : 0;
#else
	for (u64 i = 0; i < count; i += 4)
		QUAD(differing + i) |= (quad)(QUAD(cells + i) != QUAD(before + i)) & bit;
#endif
	if (row == KEY_GROUP_SIZE - 1)
		finish_keys(w);
}

u64 compute_key(worker *w, const u64 *words)
{
	if (w->search->is_single_word)
		return words[0];
	return w->search->uses_fingerprints ? fingerprint(w->search->model, words) : fold(w, words);
}

u64 compute_canonical_key(worker *w, const u64 *words, u64 *orbit)
{
	const model *m = w->search->model;
	if (!m->canonical)
		return compute_key(w, words);
	*orbit = m->canonical(&w->ctx, words, w->form);
	return compute_key(w, w->form);
}

/* ---- handles */

int append_state(worker *w, const u64 *words, u64 key, list *to)
{
	const search *s = w->search;
	if (!s->uses_fingerprints)
		return list_add(to, s->model->canonical && !s->stores_forms ? compute_key(w, words) : key);
	if (s->stores_forms)
		s->model->canonical(&w->ctx, words, w->form);
	return write_record(s->model, s->stores_forms ? w->form : words, to);
}

u64 make_handle(worker *w, const u64 *words, u64 key)
{
	list *told = &w->search->trace_records;
	u64 place = told->count;
	if (!w->search->uses_fingerprints)
		return w->search->model->canonical ? compute_key(w, words) : key;
	if (!write_record(w->search->model, words, told)) {
		STORE(&w->search->is_out_of_memory, 1);
		return 0;
	}
	return place | TOLD;
}

u64 get_handle(const search *s, u64 at)
{
	return s->uses_fingerprints ? at : s->states.items[at];
}

u64 next_position(const search *s, u64 at)
{
	u64 next = at + (s->uses_fingerprints ? s->states.items[at] : 1);
	if (!LIKELY(next / SPILL_BLOCK_WORDS == at / SPILL_BLOCK_WORDS))
		release_block(s, at / SPILL_BLOCK_WORDS);
	return next;
}
