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
	search *s = w->s;
	if (w->crowded) {
		pause_all(w);
		if (LOAD(&s->no_memory)) /* the next nodes of the state would find no place, either */
			no_more(w);
	}
	const sub *t = &s->nodes.sub[hash >> SUB_SHIFT];
	int is_new;
	u32 *value = value_at(table_put(&s->nodes, hash, key, &is_new, w->others > 1));
	if (!is_new) {
		u32 found;
		while (!(found = LOAD(value))) /* its finder is about to write it */
			;
		return found;
	}
	u64 made = w->others > 1 ? ADD(&s->node_count, 1) + 1 : ++s->node_count;
	if (made < s->nodes_room)
		s->pairs[made] = key;
	else {
		STORE(&s->no_memory, 1); /* the node is a wrong one: this level does not count */
		made = 1;
	}
	STORE(value, (u32)made);
	u64 which = hash >> SUB_SHIFT;
	w->fresh_nodes[which]++;
	w->crowded |= (u32)is_full(&s->nodes, t, w->fresh_nodes[which] * w->others);
	return (u32)made;
}

OWN_FRAME u32 cache_node(worker *w, u64 pair)
{
	u64 hash = mix(pair, 64);
	cached_node found = {pair, find_node(w, pair, hash)};
	*CACHED(w, pair) = found;
	return found.node;
}

/* Ask for the parts of a state that will be expanded soon. */
void ask_for_parts(search *s, u64 key)
{
	if (s->hashed)
		return;
	if (s->cells > 2 || s->word_nodes > 0)
		PREFETCH(&s->pairs[(u32)key]);
	if (s->cells > 2 || s->word_nodes > 1)
		PREFETCH(&s->pairs[(u32)(key >> 32)]);
}

/* Ask for the parts of these parts, once they have come. With four cells, both are inner nodes. */
void ask_for_subparts(search *s, u64 key)
{
	if (s->hashed || s->cells < 4)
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
	const model *m = w->s->m;
	u32 has_rows = w->s->cells != m->words;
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
	const model *m = w->s->m;
	u32 has_rows = w->s->cells != m->words;
	const u64 *cell = w->cells + m->packed;
	copy_padded(w->state, w->cells, has_rows ? m->packed : m->words);
	for (u32 i = m->packed; has_rows && i < m->words; i++) {
		u32 rows = count_rows(m->shapes[i - m->packed]);
		box *map = rows ? box_new(&w->c, rows, 1) : NULL;
		w->state[i] = rows ? WORD(map) : *cell++;
		while (rows--)
			map->item[map->count++] = *cell++;
	}
}

/* Neighbouring states have most boxes in common, so those of the previous state are kept. */
static void unfold_tree(worker *w, u64 key)
{
	search *s = w->s;
	const model *m = s->m;
	u32 *tree = w->here;
	tree[s->slots - 2] = (u32)key;
	tree[s->slots - 1] = (u32)(key >> 32);
	for (u32 i = s->slots / 2 - 1; i-- > 0;) {
		u64 pair = s->pairs[tree[s->slot_of[s->cells + i]]];
		tree[2 * i] = (u32)pair;
		tree[2 * i + 1] = (u32)(pair >> 32);
	}
	for (u32 i = 0; i < m->packed; i++)
		w->cells[i] = i < s->word_nodes ? s->pairs[tree[s->slot_of[i]]] : tree[s->slot_of[i]];
	for (u32 i = m->packed; i < s->cells; i++)
		if (!w->has_boxes || tree[s->slot_of[i]] != w->references[i])
			w->cells[i] = WORD(unfold_box(w, w->references[i] = tree[s->slot_of[i]], s->shapes[i]));
	w->has_boxes = 1;
	join_rows(w);
}

#define TOLD (1ull << 63) /* of a handle: the record is one of those that are not in `states` */

void unfold(worker *w, u64 handle)
{
	search *s = w->s;
	if (s->alone)
		w->state[0] = handle;
	else if (!s->hashed)
		unfold_tree(w, handle);
	else
		read_record(w, (handle & TOLD ? s->told.at : s->states.at) + (handle & ~TOLD));
}

static inline u32 fold_cell(worker *w, u64 cell, u32 i)
{
	if (w->s->shapes[i])
		return fold_box(w, BOX(cell), w->s->shapes[i]);
	return i < w->s->word_nodes ? node_of(w, cell) : (u32)cell;
}

static inline u64 pair_at(const u32 *tree, u32 slot)
{
	return tree[slot] | (u64)tree[slot + 1] << 32;
}

/* What equals its counterpart in the expanded state is not looked up. Initial states have no such state. */
static u64 fold(worker *w, const u64 *words)
{
	const search *s = w->s;
	u64 *cells = w->spread;
	u32 count = s->cells, *tree = w->there;
	split_rows(w, words, cells);
	for (u32 i = 0; i < count; i++) {
		u32 slot = s->slot_of[i];
		tree[slot] = s->initial && cells[i] == w->cells[i] ? w->here[slot] : fold_cell(w, cells[i], i);
	}
	for (u32 i = 0; 2 * i + 2 < s->slots; i++) {
		u64 pair = pair_at(tree, 2 * i);
		u32 slot = s->slot_of[count + i];
		tree[slot] = w->here[slot] && pair == pair_at(w->here, 2 * i) ? w->here[slot] : node_of(w, pair);
	}
	return pair_at(tree, s->slots - 2);
}

/* ---- groups of successors: their trees are filled height by height, so that the cache misses overlap */

/* Look up the nodes that the cache lacked. None depends on another. */
static void answer_requests(worker *w, u32 count)
{
	request *r = w->requests;
	for (u32 i = 0, asked = 0; i < count; i++) {
		for (; asked < count && asked < i + 2 * AHEAD; asked++)
			table_ask(&w->s->nodes, r[asked].hash = mix(r[asked].pair, 64));
		request one = r[i];
		cached_node found = {one.pair, *one.node = find_node(w, one.pair, one.hash)};
		*CACHED(w, one.pair) = found;
	}
}

/* Fill one slot in the `rows`, one bit for each, where it differs from the parent's. Their pairs are `step`
 * bytes apart. Those that are not cached are added to the `count` requests, whose new number is returned. */
static inline u32 fill_slot(worker *w, u32 count, u32 slot, u64 rows, const void *pairs, u64 step)
{
	u64 stride = PADDED(w->s->slots, 8), missed = 0, pair;
	u32 *trees = w->trees + slot;
	for (; rows; rows &= rows - 1) {
		u64 i = (u64)lowest(rows);
		memcpy(&pair, (const char *)pairs + i * step, sizeof pair);
		cached_node known = *CACHED(w, pair);
		trees[i * stride] = known.node;
		missed |= (u64)((known.pair != pair) | !known.node) << i;
	}
	for (; missed; missed &= missed - 1, count++) {
		u64 i = (u64)lowest(missed);
		memcpy(&w->requests[count].pair, (const char *)pairs + i * step, sizeof pair);
		w->requests[count].node = trees + i * stride;
	}
	return count;
}

/* Fold one box in the `rows` where it may have changed, and return those where it has. */
static inline u64 fill_box(worker *w, u32 cell, u64 rows)
{
	const search *s = w->s;
	const u64 *cells = w->words + cell;
	u64 stride = PADDED(s->slots, 8), step = PADDED(s->cells, 4), changed = 0;
	u32 *trees = w->trees + s->slot_of[cell];
	for (u64 left = rows; left; left &= left - 1) {
		u64 i = (u64)lowest(left);
		u32 before = trees[i * stride];
		trees[i * stride] = fold_box(w, BOX(cells[i * step]), s->shapes[cell]);
		changed |= (u64)(trees[i * stride] != before) << i;
	}
	return s->initial ? changed : rows;
}

void end_keys(worker *w)
{
	const search *s = w->s;
	if (w->folded >= w->begun)
		return;
	u32 cells = s->cells, count = 0, *slot = s->slot_of, stride = PADDED(s->slots, 8);
	u64 *changed = w->changed, all = s->initial ? 0 : mask_of((u32)(w->begun - w->folded));
	for (u32 i = 0; i < cells; i++) {
		u64 rows = w->differing[i] | all;
		if (i < s->word_nodes)
			count = fill_slot(w, count, slot[i], rows, w->words + i, PADDED(cells, 4) * sizeof(u64));
		changed[slot[i]] = i < s->m->packed ? rows : fill_box(w, i, rows);
	}
	for (u32 i = 0; 2 * i + 2 < s->slots; i++) {
		u32 node = s->by_height[i], to = slot[cells + node];
		if (!i || s->height_of[node] != s->height_of[s->by_height[i - 1]]) {
			answer_requests(w, count);
			count = 0;
		}
		changed[to] = changed[2 * node] | changed[2 * node + 1];
		count = fill_slot(w, count, to, changed[to], w->trees + 2 * node, stride * sizeof(u32));
	}
	answer_requests(w, count);
	for (const u32 *tree = w->trees; w->folded < w->begun; tree += stride)
		w->keys[w->folded++] = pair_at(tree, s->slots - 2);
}

void begin_key(worker *w, const u64 *words)
{
	const search *s = w->s;
	u64 row = w->begun++ - w->folded, count = s->cells, stride = PADDED(s->slots, 8), bit = 1ull << row;
	u64 *cells = w->words + row * PADDED(count, 4), *differing = w->differing;
	u32 *tree = w->trees + row * stride;
	const u64 *before = w->cells;
	if (!row)
		clear(differing, (u32)count);
	split_rows(w, words, cells);
	copy_padded(tree, w->here, stride / 2);
	if (s->word_nodes < s->m->packed)
		tree[s->slot_of[s->word_nodes]] = (u32)words[s->word_nodes];
#ifdef __TINYC__
	for (u64 i = 0; i < count; i++)
		differing[i] |= cells[i] != before[i] ? bit : 0;
#else
	for (u64 i = 0; i < count; i += 4)
		QUAD(differing + i) |= (quad)(QUAD(cells + i) != QUAD(before + i)) & bit;
#endif
	if (row == GROUP - 1)
		end_keys(w);
}

u64 key_of(worker *w, const u64 *words)
{
	if (w->s->alone)
		return words[0];
	return w->s->hashed ? fingerprint(w->s->m, words) : fold(w, words);
}

u64 form_key(worker *w, const u64 *words, u64 *orbit)
{
	const model *m = w->s->m;
	if (!m->canonical)
		return key_of(w, words);
	*orbit = m->canonical(&w->c, words, w->form);
	return key_of(w, w->form);
}

/* ---- handles */

int put_state(worker *w, const u64 *words, u64 key, list *to)
{
	const search *s = w->s;
	if (!s->hashed)
		return list_add(to, s->m->canonical && !s->stores_forms ? key_of(w, words) : key);
	if (s->stores_forms)
		s->m->canonical(&w->c, words, w->form);
	return write_record(s->m, s->stores_forms ? w->form : words, to);
}

u64 handle_of(worker *w, const u64 *words, u64 key)
{
	list *told = &w->s->told;
	u64 place = told->count;
	if (!w->s->hashed)
		return w->s->m->canonical ? key_of(w, words) : key;
	if (!write_record(w->s->m, words, told)) {
		STORE(&w->s->no_memory, 1);
		return 0;
	}
	return place | TOLD;
}

u64 state_at(const search *s, u64 at)
{
	return s->hashed ? at : s->states.at[at];
}

u64 next_at(const search *s, u64 at)
{
	u64 next = at + (s->hashed ? s->states.at[at] : 1);
	if (!LIKELY(next / BLOCK == at / BLOCK))
		release_block(s, at / BLOCK);
	return next;
}
