/* Plans the binary tree into which `compression.c` compresses every state of a model.
 *
 * Data: the leaves are the *cells* of a state. These are its packed words and then its boxes, but a small map
 * of maps, such as the queues of a network, has one cell for each of its rows. A tree is an array of 32-bit
 * *slots*, in which slots 2i and 2i + 1 hold the children of inner node i. Children come before their
 * parents, so the last two slots are the children of the root. For the cells a, b, c and d:
 *
 *   slot      0  1  2  3  4       5
 *   content   a  b  c  d  (a, b)  (c, d)
 *
 * Correctness: any tree would do, but checkpoints depend on this one. It is balanced, because a subtree that
 * nearly determines the state would need a node for every state.
 */
#include "search/search.h"

/* Round a count up to a multiple of `unit`. */
static u32 round_count_up(u32 count, u32 unit)
{
	return (count + unit - 1) / unit * unit;
}

/* Count the cells of a model's states, and note the shapes of the boxes among them. Return false if memory
 * runs out. */
static int plan_cells(tree_plan *plan, const model *m)
{
	u64 max_cells = m->words + (u64)m->boxes * MAX_SPARSE_KEYS;
	plan->shapes = allocate_zeroed(max_cells, sizeof *plan->shapes);
	if (!plan->shapes)
		return 0;

	plan->cell_count = m->packed;
	for (u32 i = 0; i < m->boxes; i++) {
		u32 rows = count_rows(m->shapes[i]);
		if (!rows)
			plan->shapes[plan->cell_count++] = m->shapes[i];
		for (u32 row = 0; row < rows; row++)
			plan->shapes[plan->cell_count++] = m->shapes[i]->of;
	}

	/* Each packed word needs a node, except a last one that fits in a slot. */
	u32 last_word_bits = (m->bits - 1) % 64 + 1;
	plan->word_nodes = m->packed;
	if (m->packed && last_word_bits <= 32)
		plan->word_nodes--;
	return 1;
}

/* Assign the slots of a balanced subtree over `count` cells, and return the index of its root in `slot_of`.
 * `next_inner` numbers the inner nodes. */
static u32 plan_subtree(tree_plan *plan, u32 first_cell, u32 count, u32 *next_inner)
{
	if (count == 1)
		return first_cell;
	u32 left_count = (count + 1) / 2;
	u32 left = plan_subtree(plan, first_cell, left_count, next_inner);
	u32 right = plan_subtree(plan, first_cell + left_count, count - left_count, next_inner);

	u32 inner = (*next_inner)++;
	plan->slot_of[left] = 2 * inner;
	plan->slot_of[right] = 2 * inner + 1;
	return plan->cell_count + inner;
}

/* Compute the heights of the inner nodes, and list those below the root from the lowest to the highest. */
static void sort_by_height(tree_plan *plan)
{
	/* Children come before their parents, so a child's height is final when it is read. */
	for (u32 child = 0; child < plan->root; child++) {
		u32 slot = plan->slot_of[plan->cell_count + child]; /* there, inner nodes follow the cells */
		u32 parent = slot / 2;
		if (plan->height_of[parent] <= plan->height_of[child])
			plan->height_of[parent] = plan->height_of[child] + 1;
	}

	/* The root is the last inner node, so its number is also the count of the others. */
	u32 sorted = 0;
	for (u32 height = 0; sorted < plan->root; height++)
		for (u32 inner = 0; inner < plan->root; inner++)
			if (plan->height_of[inner] == height)
				plan->by_height[sorted++] = inner;
}

/* Fill in `s->tree` for the model of a search. Return false if memory runs out. */
int plan_tree(search *s)
{
	tree_plan *plan = &s->tree;
	if (!plan_cells(plan, s->model))
		return 0;

	/* Even a single cell gets a root, whose second slot stays 0. */
	u32 inner_count = plan->cell_count > 1 ? plan->cell_count - 1 : 1;
	plan->root = inner_count - 1;
	plan->slot_count = 2 * inner_count;
	plan->cell_stride = round_count_up(plan->cell_count, VECTOR_WORDS);
	plan->slot_stride = round_count_up(plan->slot_count, 2 * VECTOR_WORDS);

	plan->slot_of = allocate_zeroed(plan->slot_count, sizeof(u32));
	plan->height_of = allocate_zeroed(inner_count, sizeof(u32));
	plan->by_height = allocate_zeroed(inner_count, sizeof(u32));
	if (!plan->slot_of || !plan->height_of || !plan->by_height)
		return 0;

	u32 next_inner = 0;
	plan_subtree(plan, 0, plan->cell_count, &next_inner);
	sort_by_height(plan);
	return 1;
}

/* Free the arrays of a plan, which may be incomplete. */
void free_tree_plan(tree_plan *plan)
{
	deallocate(plan->shapes);
	deallocate(plan->slot_of);
	deallocate(plan->height_of);
	deallocate(plan->by_height);
}
