/* States as keys: a word of 64 bits is a node; two nodes are one, until two are left: these are the
 * key. A node is stored once, so states that have much in common share it (tree compression: Laarman,
 * van de Pol, Weber, "Parallel Recursive State Compression for Free", SPIN 2011). A box is a list of
 * nodes: all but its last leaf of 32 bits, and that. A last word of 32 bits or less needs no node.
 *
 * A tree is an array of slots: one for each word, then slot `words + i` for the node of slots `2i` and
 * `2i + 1`. The last two slots are the key.
 */
#include "search.h"
#include "values.h"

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
	u64 at = (u64)(table_put(&s->nodes, hash, key, &is_new, w->others > 1) - t->key);
	if (!is_new) {
		u32 found;
		while (!(found = LOAD(&t->value[at]))) /* its finder is about to write it */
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
	STORE(&t->value[at], (u32)made);
	u64 which = hash >> SUB_SHIFT;
	w->fresh_nodes[which]++;
	w->crowded |= (u32)is_full(&s->nodes, t, w->fresh_nodes[which] * w->others);
	return (u32)made;
}

/* The number of a pair. Few pairs are asked for again and again: the last ones are remembered. */
static u32 node_of(worker *w, u64 key)
{
	u64 hash = mix(key, 64), at = hash & (REMEMBERED - 1);
	if (w->known_pair[at] != key || !w->known_node[at]) {
		table_ask(&w->s->nodes, hash);
		w->known_node[at] = find_node(w, key, hash);
		w->known_pair[at] = key;
	}
	return w->known_node[at];
}

static u32 node(worker *w, u32 left, u32 right)
{
	return node_of(w, left | (u64)right << 32);
}

/* Ask for the parts of a state that will be expanded soon. */
void ask_for_parts(search *s, u64 key)
{
	if (s->hashed)
		return;
	if (s->m->words > 2 || s->word_nodes > 0)
		PREFETCH(&s->pairs[(u32)key]);
	if (s->m->words > 2 || s->word_nodes > 1)
		PREFETCH(&s->pairs[(u32)(key >> 32)]);
}

/* ---- boxes */

static u32 fold_item(worker *w, u32 list, const u64 *item, u32 width, const shape *of)
{
	if (of)
		return node(w, list, fold_box(w, BOX(item[0]), of));
	u32 leaves = width > 32 ? (width + 31) / 32 : 1;
	for (u32 i = 0; i < leaves; i++)
		list = node(w, list, (u32)(item[i / 2] >> 32 * (i & 1)));
	return list;
}

/* Narrow elements share a leaf, below a 1 bit that marks their number. The first leaf needs no node: it
 * is added to INLINE. Most bags of messages have no other. */
static inline int is_narrow(const shape *s)
{
	return !s->cases && !s->of && s->bits <= LEAF_BITS;
}

static u32 fold_narrow(worker *w, const box *b, u32 width)
{
	u32 list = 0;
	for (u32 i = 0; i < b->count;) {
		u32 leaf = 0, used = 0;
		for (; i < b->count && used + width <= LEAF_BITS; used += width)
			leaf |= (u32)b->item[i++] << used;
		leaf |= 1u << used;
		list = list ? node(w, list, leaf) : INLINE + leaf;
	}
	return list;
}

u32 fold_box(worker *w, const box *b, const shape *s)
{
	if (is_narrow(s))
		return fold_narrow(w, b, s->bits + !s->bits);
	u32 list = 0;
	if (s->cases) {
		list = node(w, 0, (u32)b->item[0]);
		for (u32 i = 0; i < s->counts[b->item[0]]; i++) {
			const part *p = s->parts[b->item[0]] + i;
			list = fold_item(w, list, b->item + p->at, p->bits, p->of);
		}
		return list;
	}
	for (u32 i = 0, words = words_of(s->bits); i < b->count; i++)
		list = fold_item(w, list, b->item + (u64)i * words, s->bits, s->of);
	return list;
}

/* The leaves of a box, if there is room for them; how many they are. */
u32 box_leaves(search *s, u32 reference, u32 *found)
{
	u32 count = 0;
	for (u32 at = reference; at; at = at < INLINE ? (u32)s->pairs[at] : 0)
		count++;
	u32 place = count;
	for (u32 at = reference; found && at; at = at < INLINE ? (u32)s->pairs[at] : 0)
		found[--place] = at < INLINE ? (u32)(s->pairs[at] >> 32) : at - INLINE;
	return count;
}

static const box *unfold_narrow(worker *w, const u32 *leaf, u32 leaves, u32 width)
{
	box *b = box_new(&w->c, leaves * (LEAF_BITS / width), 1);
	for (u32 i = 0; i < leaves; i++)
		for (u32 left = leaf[i]; left > 1; left >>= width)
			b->item[b->count++] = left & ((1u << width) - 1);
	return b;
}

static const box *unfold_box(worker *w, u32 reference, const shape *s);

static const u32 *unfold_item(worker *w, u64 *item, const u32 *leaf, u32 width, const shape *of)
{
	if (of) {
		item[0] = WORD(unfold_box(w, *leaf, of));
		return leaf + 1;
	}
	u32 leaves = width > 32 ? (width + 31) / 32 : 1;
	clear(item, words_of(width));
	for (u32 i = 0; i < leaves; i++)
		item[i / 2] |= (u64)*leaf++ << 32 * (i & 1);
	return leaf;
}

static const box *unfold_variant(worker *w, const u32 *leaf, const shape *s)
{
	u32 which = *leaf++, words = 1;
	const part *parts = s->parts[which];
	for (u32 i = 0; i < s->counts[which]; i++)
		words = parts[i].at + words_of(parts[i].bits);
	box *b = box_new(&w->c, words, 1);
	b->count = words;
	b->item[0] = which;
	for (u32 i = 0; i < s->counts[which]; i++)
		leaf = unfold_item(w, b->item + parts[i].at, leaf, parts[i].bits, parts[i].of);
	return b;
}

static const box *unfold_box(worker *w, u32 reference, const shape *s)
{
	u32 count = box_leaves(w->s, reference, NULL);
	u32 *leaf = (u32 *)box_new(&w->c, count / 2 + 1, 1)->item;
	box_leaves(w->s, reference, leaf);
	if (is_narrow(s))
		return unfold_narrow(w, leaf, count, s->bits + !s->bits);
	if (s->cases)
		return unfold_variant(w, leaf, s);
	u32 leaves = s->of || s->bits <= 32 ? 1 : (s->bits + 31) / 32, words = words_of(s->bits);
	box *b = box_new(&w->c, count / leaves, words);
	b->count = count / leaves;
	for (u32 i = 0; i < b->count; i++)
		leaf = (u32 *)unfold_item(w, b->item + (u64)i * words, leaf, s->bits, s->of);
	return b;
}

/* ---- states */

static void unfold_tree(worker *w, u64 key)
{
	search *s = w->s;
	const model *m = s->m;
	u32 *tree = w->here;
	tree[s->slots - 2] = (u32)key;
	tree[s->slots - 1] = (u32)(key >> 32);
	for (u32 i = s->slots / 2 - 1; i-- > 0;) {
		u64 pair = s->pairs[tree[m->words + i]];
		tree[2 * i] = (u32)pair;
		tree[2 * i + 1] = (u32)(pair >> 32);
	}
	for (u32 i = 0; i < m->packed; i++)
		w->state[i] = i < s->word_nodes ? s->pairs[tree[i]] : tree[i];
	for (u32 i = m->packed; i < m->words; i++)
		w->state[i] = WORD(unfold_box(w, tree[i], m->shapes[i - m->packed]));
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

static u32 fold_word(worker *w, const u64 *words, u32 i)
{
	const model *m = w->s->m;
	if (i < w->s->word_nodes)
		return node_of(w, words[i]);
	return i < m->packed ? (u32)words[i] : fold_box(w, BOX(words[i]), m->shapes[i - m->packed]);
}

static inline u64 pair_at(const u32 *tree, u32 slot)
{
	return tree[slot] | (u64)tree[slot + 1] << 32;
}

/* What equals its counterpart in the expanded state is not looked up. Initial states have no such state. */
static u64 fold(worker *w, const u64 *words)
{
	const search *s = w->s;
	u32 count = s->m->words, *tree = w->there;
	for (u32 i = 0; i < count; i++)
		tree[i] = s->initial && words[i] == w->state[i] ? w->here[i] : fold_word(w, words, i);
	for (u32 i = 0; 2 * i + 2 < s->slots; i++) {
		u64 pair = pair_at(tree, 2 * i);
		int is_known = w->here[count + i] && pair == pair_at(w->here, 2 * i);
		tree[count + i] = is_known ? w->here[count + i] : node_of(w, pair);
	}
	return pair_at(tree, s->slots - 2);
}

/* ---- groups of successors: their trees are filled slot by slot, so that the cache misses overlap */

/* `pairs` has the pair of each successor whose bit is set in `missing`. */
static inline void fill_slot(worker *w, u32 slot, u64 missing, const u64 *pairs)
{
	u32 slots = w->s->slots, *to = w->trees + slot;
	u64 hashes[GROUP];
	for (u64 left = missing; left; left &= left - 1) {
		u32 i = (u32)lowest(left);
		table_ask(&w->s->nodes, hashes[i] = mix(pairs[i], 64));
	}
	for (; missing; missing &= missing - 1) {
		u32 i = (u32)lowest(missing);
		to[i * slots] = find_node(w, pairs[i], hashes[i]);
	}
}

void end_keys(worker *w)
{
	const search *s = w->s;
	u32 slots = s->slots, words = s->m->words;
	u64 *changed = w->changed, pairs[GROUP];
	if (w->folded >= w->begun)
		return;
	for (u32 i = 0; i < s->word_nodes; i++)
		fill_slot(w, i, changed[i], w->words + i * GROUP);
	for (u32 i = 0; 2 * i + 2 < slots; i++) {
		u64 missing = changed[words + i] = changed[2 * i] | changed[2 * i + 1];
		for (u64 left = missing; left; left &= left - 1)
			pairs[lowest(left)] = pair_at(w->trees + (u32)lowest(left) * slots, 2 * i);
		fill_slot(w, words + i, missing, pairs);
	}
	for (const u32 *tree = w->trees; w->folded < w->begun; tree += slots)
		w->keys[w->folded++] = pair_at(tree, slots - 2);
}

void begin_key(worker *w, const u64 *words)
{
	const search *s = w->s;
	u32 row = (u32)(w->begun++ - w->folded), count = s->m->words, is_initial = !s->initial, i = 0;
	u32 *tree = w->trees + row * s->slots;
	if (!row)
		clear(w->changed, count);
	memcpy(tree, w->here, s->slots * sizeof(u32));
	for (; i < s->word_nodes; i++) {
		w->words[i * GROUP + row] = words[i];
		w->changed[i] |= (u64)(is_initial | (words[i] != w->state[i])) << row;
	}
	for (; i < count; i++)
		if (is_initial || words[i] != w->state[i]) {
			tree[i] = fold_word(w, words, i);
			w->changed[i] |= (u64)(is_initial | (tree[i] != w->here[i])) << row;
		}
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
	if (w->s->hashed)
		return write_record(w->s->m, words, to);
	return list_add(to, w->s->m->canonical && !w->s->stores_forms ? key_of(w, words) : key);
}

u64 handle_of(worker *w, const u64 *words, u64 key)
{
	list *told = &w->s->told;
	u64 place = told->count;
	if (!w->s->hashed)
		return w->s->m->canonical ? key_of(w, words) : key;
	if (!write_record(w->s->m, words, told)) {
		told->count = place;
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
	return at + (s->hashed ? s->states.at[at] : 1);
}
