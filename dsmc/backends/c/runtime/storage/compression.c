/* Compresses a state of any size into an exact key of 64 bits, and back (tree compression: Laarman, van de
 * Pol, Weber, "Parallel Recursive State Compression for Free", SPIN 2011).
 *
 * Each cell of the state becomes 32 bits: a packed word becomes its node (`nodes.c`), and a box its reference
 * (`boxes.c`). Two siblings in the tree form a pair, which becomes a node in turn. The pair at the root is
 * the key. States share the nodes of their common parts, so most need little more memory than their key.
 *
 * Terms:
 *
 *   box     a value without a fixed width; a state is `packed` words of bits, and then pointers to boxes
 *   cell    a leaf of the tree: a packed word, a box, or one *row* (inner map) of a small map of maps
 *   node    the 32-bit number that `intern_pair` gives to a word; `search.pairs` maps it back
 *   slot    an entry of the array that holds a tree; slots 2i and 2i + 1 have the children of inner node i,
 *           children are numbered before their parents, and `root` is the last
 *   parent  the *loaded* state, which was decompressed last
 *   group   the successors that are compressed together, its *members*; a set of them has a bit for each
 *
 * Data: all trees follow the plan `search.tree` (`tree.c`). Its `slot_of` gives the slot of each cell, and then
 * of each inner node. The first `word_nodes` cells are words that need a node; a last packed word of at most 32
 * bits goes into its slot as it is. `worker.parent` has the cells and the tree of the parent. `worker.group`
 * has those of the members, which lie `cell_stride` and `slot_stride` entries apart.
 *
 * Correctness:
 *
 * 1. Pairs and nodes correspond one to one, so two states have the same key exactly if they are equal.
 * 2. A successor takes a slot from its parent only if all cells below it are equal. Boxes are compared by
 *    address. That is safe because a box never changes, and its address is reused only after `reset_buffers`.
 *    After that, a state must be loaded before another is compressed.
 * 3. States without a parent are compressed while `search.has_parents` is 0, which turns that reuse off.
 */
#include "search/search.h"

/* ---- Cells and slots */

/* Copy a few words, four at a time (a QUAD), which is faster than `memcpy`. This may read and write up to
 * three words too many, so both arrays must be padded. */
static inline void copy_padded(void *to, const void *from, u64 words)
{
#ifdef __TINYC__
	memcpy(to, from, words * sizeof(u64));
#else
	for (u64 i = 0; i < words; i += VECTOR_WORDS, KEEP_LOOP)
		QUAD((u64 *)to + i) = QUAD((const u64 *)from + i);
#endif
}

/* Write the cells of a state. They are its words, but a small map of maps is replaced by its rows. */
static inline void split_into_cells(const search *s, const u64 *state, u64 *cells)
{
	const model *m = s->model;
	if (s->tree.cell_count == m->words) {
		copy_padded(cells, state, m->words); /* there is no such map */
		return;
	}

	copy_padded(cells, state, m->packed);
	u64 *next_cell = cells + m->packed;
	for (u32 i = 0; i < m->boxes; i++) {
		const box *variable = BOX(state[m->packed + i]);
		u64 rows = count_rows(m->shapes[i]);
		if (!rows)
			*next_cell++ = WORD(variable);
		for (u64 row = 0; row < rows; row++, KEEP_LOOP)
			*next_cell++ = variable->item[row];
	}
}

/* Build `w->state` from `w->parent.cells`. This is the inverse of `split_into_cells`. */
static void join_cells(worker *w)
{
	const model *m = w->search->model;
	if (w->search->tree.cell_count == m->words) {
		copy_padded(w->state, w->parent.cells, m->words); /* no map is split into rows */
		return;
	}

	copy_padded(w->state, w->parent.cells, m->packed);
	const u64 *next_cell = w->parent.cells + m->packed;
	for (u32 i = 0; i < m->boxes; i++) {
		u32 rows = count_rows(m->shapes[i]);
		if (rows) {
			box *map = box_new(&w->ctx, rows, 1);
			while (map->count < rows)
				map->item[map->count++] = *next_cell++;
			w->state[m->packed + i] = WORD(map);
		} else
			w->state[m->packed + i] = *next_cell++;
	}
}

/* Return the pair of the two children of an inner node. */
static inline u64 get_children(const u32 *tree, u64 inner)
{
	return MAKE_PAIR(tree[2 * inner], tree[2 * inner + 1]);
}

/* ---- Decompression */

/* Prefetch the pairs of the two nodes in the key of a state that will be loaded soon. */
void prefetch_children(const search *s, u64 key)
{
	/* With at most two cells, the halves of the key are their slots, which need not hold nodes. */
	int has_inner_nodes = s->tree.cell_count > 2;
	if (has_inner_nodes || s->tree.word_nodes > 0)
		PREFETCH(&s->pairs[PAIR_LEFT(key)]);
	if (has_inner_nodes || s->tree.word_nodes > 1)
		PREFETCH(&s->pairs[PAIR_RIGHT(key)]);
}

/* Prefetch the next level of a state's tree, some time after `prefetch_children`. */
void prefetch_grandchildren(const search *s, u64 key)
{
	if (s->tree.cell_count < 4)
		return; /* the children are not both inner nodes */
	u64 left = s->pairs[PAIR_LEFT(key)];
	u64 right = s->pairs[PAIR_RIGHT(key)];
	PREFETCH(&s->pairs[PAIR_LEFT(left)]);
	PREFETCH(&s->pairs[PAIR_RIGHT(left)]);
	PREFETCH(&s->pairs[PAIR_LEFT(right)]);
	PREFETCH(&s->pairs[PAIR_RIGHT(right)]);
}

/* Fill all slots of the tree of a key, from the root downwards. */
static inline void decompress_tree(const search *s, u64 key, u32 *tree)
{
	const u32 *slot_of_inner = s->tree.slot_of + s->tree.cell_count;
	u64 root = s->tree.root;
	tree[2 * root] = PAIR_LEFT(key);
	tree[2 * root + 1] = PAIR_RIGHT(key);
	for (u64 inner = root; inner-- > 0;) {
		u64 children = s->pairs[tree[slot_of_inner[inner]]];
		tree[2 * inner] = PAIR_LEFT(children);
		tree[2 * inner + 1] = PAIR_RIGHT(children);
	}
}

/* Rebuild the state of a key in `w->state`, and keep its tree and its cells in `w->parent`. */
void decompress_state(worker *w, u64 key)
{
	const search *s = w->search;
	const tree_plan *plan = &s->tree;
	parent_tree *parent = &w->parent;
	u32 packed_words = s->model->packed;
	decompress_tree(s, key, parent->tree);

	for (u32 i = 0; i < packed_words; i++) {
		u32 content = parent->tree[plan->slot_of[i]];
		parent->cells[i] = i < plan->word_nodes ? s->pairs[content] : content;
	}

	for (u32 i = packed_words; i < plan->cell_count; i++) {
		u32 reference = parent->tree[plan->slot_of[i]];
		if (parent->has_boxes && reference == parent->references[i])
			continue; /* the previous state had the same box */
		parent->references[i] = reference;
		parent->cells[i] = WORD(decompress_box(w, reference, plan->shapes[i]));
	}
	parent->has_boxes = 1;
	join_cells(w);
}

/* ---- Compressing one state */

/* Return the 32 bits that stand for the value of the cell with an index. */
static inline u32 compress_cell(worker *w, u32 index, u64 value)
{
	const tree_plan *plan = &w->search->tree;
	if (plan->shapes[index]) /* only a box has a shape, which is its type */
		return compress_box(w, BOX(value), plan->shapes[index], /* postponed */ NULL);
	if (index < plan->word_nodes)
		return intern_pair(w, value);
	return (u32)value; /* a short last word stands for itself */
}

/* Return the exact key of a state. The parts that equal those of the loaded state need no lookup. */
u64 compress_state(worker *w, const u64 *state)
{
	const tree_plan *plan = &w->search->tree;
	const parent_tree *parent = &w->parent;
	u32 has_parent = w->search->has_parents;
	u64 *cells = w->scratch_cells;
	u32 *tree = w->scratch_tree;
	split_into_cells(w->search, state, cells);

	for (u32 i = 0; i < plan->cell_count; i++) {
		u32 slot = plan->slot_of[i];
		if (has_parent && cells[i] == parent->cells[i])
			tree[slot] = parent->tree[slot];
		else
			tree[slot] = compress_cell(w, i, cells[i]);
	}

	for (u32 inner = 0; inner < plan->root; inner++) {
		u32 slot = plan->slot_of[plan->cell_count + inner];
		u64 children = get_children(tree, inner);
		if (has_parent && children == get_children(parent->tree, inner))
			tree[slot] = parent->tree[slot];
		else
			tree[slot] = intern_pair(w, children);
	}
	return get_children(tree, plan->root);
}

/* ---- Compressing a group of successors
 *
 * This gives the same keys as `compress_state`, but faster. Each member of the group starts with a copy of
 * its parent's tree. The changed slots of all members are then filled height by height. The lookups of one
 * height do not depend on each other, so their waits for memory can overlap. */

/* Add a successor of the loaded state to the group. Its key is in `w->keys` after `finish_keys`, and its
 * boxes must live until then. */
void begin_tree_key(worker *w, const u64 *state)
{
	const search *s = w->search;
	u64 member = w->keys_begun - w->keys_finished; /* its index in the group */
	w->keys_begun++;

	/* Start from the parent's tree. A short last word needs no lookup, so its slot is set at once. */
	u64 *cells = w->group.cells + member * s->tree.cell_stride;
	u32 *tree = w->group.trees + member * s->tree.slot_stride;
	split_into_cells(s, state, cells);
	copy_padded(tree, w->parent.tree, s->tree.slot_stride / 2); /* a word holds two slots */
	if (s->tree.word_nodes < s->model->packed)
		tree[s->tree.slot_of[s->tree.word_nodes]] = (u32)state[s->tree.word_nodes];

	/* Set this member's bit for each cell that differs from the parent's. */
	const u64 *parent_cells = w->parent.cells;
	u64 *changed = w->group.changed_cells;
	u64 cell_count = s->tree.cell_count;
	u64 member_bit = 1ull << member;
	if (member == 0)
		clear(changed, (u32)cell_count); /* a new group begins */
#ifdef __TINYC__
	for (u64 i = 0; i < cell_count; i++)
		if (cells[i] != parent_cells[i])
			changed[i] |= member_bit;
#else
	/* The same for four cells at once. Comparing vectors gives a word of ones wherever they differ. */
	for (u64 i = 0; i < cell_count; i += VECTOR_WORDS)
		QUAD(changed + i) |= (quad)(QUAD(cells + i) != QUAD(parent_cells + i)) & member_bit;
#endif

	if (member == KEY_GROUP_SIZE - 1)
		finish_keys(w);
}

/* For each member of the group in the bit set `members`, set one slot of its tree to the node of a pair. The
 * pair of member i lies `i * pair_stride` bytes after `pairs`. If the worker's cache lacks it, the slot is
 * only requested, and `intern_requested_pairs` sets it later. */
static inline void request_nodes(worker *w, u32 slot, u64 members, const void *pairs, u64 pair_stride)
{
	u64 tree_stride = w->search->tree.slot_stride;
	u32 *slots = w->group.trees + slot;

	/* Misses are unpredictable, so this loop only notes them, without a branch. */
	u64 missed = 0;
	for (; members; members &= members - 1) {
		u64 member = (u64)lowest(members);
		u64 pair;
		memcpy(&pair, (const char *)pairs + member * pair_stride, sizeof pair);
		const cached_node *cached = NODE_CACHE_ENTRY(w, pair);
		u64 is_miss = (cached->pair != pair) | (cached->node == 0);
		slots[member * tree_stride] = cached->node; /* wrong after a miss, until the request is answered */
		missed |= is_miss << member;
	}

	for (; missed; missed &= missed - 1) {
		u64 member = (u64)lowest(missed);
		node_request *request = &w->group.requests[w->group.request_count++];
		memcpy(&request->pair, (const char *)pairs + member * pair_stride, sizeof request->pair);
		request->node = &slots[member * tree_stride];
	}
}

/* Append the postponed leaves to the chains in one slot, for each member of the group in the bit set `members`.
 * Each round adds one leaf to every unfinished chain, so that the lookups of a round are independent. */
NOINLINE static void append_postponed_leaves(worker *w, u32 slot, u64 members)
{
	const u32 *chains = w->group.trees + slot;
	u64 tree_stride = w->search->tree.slot_stride;
	u64 pairs[KEY_GROUP_SIZE];

	for (u64 round = 0; members; round++) {
		u64 unfinished = 0;
		for (u64 remaining = members; remaining; remaining &= remaining - 1) {
			u64 member = (u64)lowest(remaining);
			const list *leaves = &w->group.postponed_leaves[member];
			pairs[member] = MAKE_PAIR(chains[member * tree_stride], leaves->items[round]);
			unfinished |= (u64)(round + 1 < leaves->count) << member;
		}
		request_nodes(w, slot, members, pairs, sizeof *pairs);
		intern_requested_pairs(w);
		members = unfinished;
	}
}

/* Compress the box in one cell, for each member of the group in the bit set `members`. Return the set of
 * those whose slot may have changed: a box at a new address may still have the parent's contents. */
static inline u64 compress_group_boxes(worker *w, u32 cell, u64 members)
{
	const tree_plan *plan = &w->search->tree;
	const u64 *boxes = w->group.cells + cell;
	u32 *slots = w->group.trees + plan->slot_of[cell];

	u64 changed = 0;
	u64 unfinished = 0;
	for (; members; members &= members - 1) {
		u64 member = (u64)lowest(members);
		list *postponed = &w->group.postponed_leaves[member];
		postponed->count = 0;
		u32 reference = compress_box(w, BOX(boxes[member * plan->cell_stride]), plan->shapes[cell], postponed);
		unfinished |= (u64)(postponed->count != 0) << member;

		u32 *slot = &slots[member * plan->slot_stride];
		changed |= (u64)(reference != *slot) << member;
		*slot = reference;
	}

	if (unfinished)
		append_postponed_leaves(w, plan->slot_of[cell], unfinished);
	return changed | unfinished;
}

/* Fill the slots of the changed cells in all trees of the group. For the slot of each cell, note in
 * `changed_slots` the members in which it may differ from the parent's. */
static void compress_group_cells(worker *w)
{
	const search *s = w->search;
	const tree_plan *plan = &s->tree;
	key_group *group = &w->group;

	/* Initial and received states have no parent, so all their cells count as changed. */
	u32 member_count = (u32)(w->keys_begun - w->keys_finished);
	u64 parentless = s->has_parents ? 0 : mask_of(member_count);

	for (u32 cell = 0; cell < plan->cell_count; cell++) {
		u32 slot = plan->slot_of[cell];
		u64 members = group->changed_cells[cell] | parentless;
		/* A short last word takes neither branch, since `begin_tree_key` has filled its slot. */
		if (cell < plan->word_nodes)
			request_nodes(w, slot, members, group->cells + cell, plan->cell_stride * sizeof(u64));
		else if (plan->shapes[cell])
			members = compress_group_boxes(w, cell, members) | parentless;
		group->changed_slots[slot] = members;
	}
	intern_requested_pairs(w); /* fills the slots that `request_nodes` could not fill from the cache */
}

/* Fill the slots of the inner nodes that have a changed child, in all trees of the group, from the bottom up.
 * `request_nodes` postpones its lookups in the shared table, and `intern_requested_pairs` does those of one
 * height together. */
static void compress_group_inner_nodes(worker *w)
{
	const tree_plan *plan = &w->search->tree;
	key_group *group = &w->group;

	u32 height = 0;
	for (u32 i = 0; i < plan->root; i++) {
		u32 inner = plan->by_height[i];
		if (plan->height_of[inner] > height) {
			intern_requested_pairs(w); /* the children of this node may be among them */
			height = plan->height_of[inner];
		}

		u32 slot = plan->slot_of[plan->cell_count + inner];
		u32 left_child = 2 * inner;
		u64 members = group->changed_slots[left_child] | group->changed_slots[left_child + 1];
		/* The slots of the two children are adjacent, so they are read as one pair. */
		request_nodes(w, slot, members, group->trees + left_child, plan->slot_stride * sizeof(u32));
		group->changed_slots[slot] = members;
	}
	intern_requested_pairs(w);
}

/* Compress the successors in the group, and append their keys to `w->keys`. The group is then empty. */
void finish_keys(worker *w)
{
	if (w->keys_finished >= w->keys_begun)
		return;
	compress_group_cells(w);
	compress_group_inner_nodes(w);

	const tree_plan *plan = &w->search->tree;
	for (const u32 *tree = w->group.trees; w->keys_finished < w->keys_begun; tree += plan->slot_stride)
		w->keys[w->keys_finished++] = get_children(tree, plan->root);
}
