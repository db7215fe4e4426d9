/* The shape of the tree in which `storage/keys.c` keeps a state. */
#include "search/search.h"
#include "model/values.h"

/* Assign the slots below the node for `count` cells, and return that node's index in `slot_of`. The tree
 * is balanced because a half that nearly determines the state would need a node for every state. */
static u32 plan_subtree(search *s, u32 first, u32 count, u32 *nodes)
{
	if (count == 1)
		return first;
	u32 half = (count + 1) / 2, left = plan_subtree(s, first, half, nodes);
	u32 right = plan_subtree(s, first + half, count - half, nodes);
	s->tree.slot_of[left] = 2 * *nodes;
	s->tree.slot_of[right] = 2 * *nodes + 1;
	return s->tree.cell_count + (*nodes)++;
}

/* Order the inner nodes below the root by their height. */
static void sort_by_height(search *s)
{
	u32 inner = s->tree.slot_count / 2 - 1, sorted = 0;
	memset(s->tree.height_of, 0, (inner + 1) * sizeof(u32));
	for (u32 i = 0; i < inner; i++) {
		u32 *parent = &s->tree.height_of[s->tree.slot_of[s->tree.cell_count + i] / 2];
		*parent = *parent > s->tree.height_of[i] ? *parent : s->tree.height_of[i] + 1;
	}
	for (u32 height = 0; sorted < inner; height++)
		for (u32 i = 0; i < inner; i++)
			if (s->tree.height_of[i] == height)
				s->tree.by_height[sorted++] = i;
}

int plan_tree(search *s)
{
	const model *m = s->model;
	if (!(s->tree.shapes = allocate_zeroed(m->words + (u64)m->boxes * LEAF_BITS, sizeof *s->tree.shapes)))
		return 0;
	s->tree.cell_count = m->packed;
	for (u32 i = 0; i < m->boxes; i++) {
		u32 rows = count_rows(m->shapes[i]);
		if (!rows)
			s->tree.shapes[s->tree.cell_count++] = m->shapes[i];
		while (rows--)
			s->tree.shapes[s->tree.cell_count++] = m->shapes[i]->of;
	}
	s->tree.word_nodes = m->packed - (m->packed && (m->bits - 1) % 64 < 32);
	s->tree.slot_count = s->tree.cell_count > 2 ? 2 * s->tree.cell_count - 2 : 2;
	s->tree.slot_of = allocate_zeroed(s->tree.slot_count, sizeof(u32));
	s->tree.height_of = allocate_zeroed(s->tree.slot_count, sizeof(u32));
	s->tree.by_height = allocate_zeroed(s->tree.slot_count, sizeof(u32));
	if (!s->tree.slot_of || !s->tree.height_of || !s->tree.by_height)
		return 0;
	u32 nodes = 0;
	plan_subtree(s, 0, s->tree.cell_count, &nodes);
	sort_by_height(s);
	return 1;
}
