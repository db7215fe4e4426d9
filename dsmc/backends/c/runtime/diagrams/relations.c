/* Turns the transitions that Python has defined into relations, and applies those to sets.
 *
 * A *transition* is one way through the code of a step. It has a test and an update for each level that it
 * uses. A test lists the results that some *views* of the value must have. Views and updates are functions
 * in Python, which is asked once for each value.
 *
 * The *tag* of a step's transition is one of the bits of STEP_CLASSES. Any other tag belongs to a condition,
 * whose transitions update nothing.
 */
#include "diagrams/diagrams.h"

#define STEP_CLASSES 0xffu
#define PART_WORDS 2
#define TAG(d, at) LABEL((d)->transitions.items[at])
#define PARTS(d, at) CHILD((d)->transitions.items[at])
#define NEXT_TRANSITION(d, at) ((at) + 1 + PART_WORDS * PARTS(d, at))

/* ---- Tables of functions */

/* Return a row of a table. Rows are made on demand, and never move. */
static list *find_row(diagrams *d, list *rows, u64 number)
{
	extend_to(d, rows, number + 1);
	if (!rows->items[number])
		rows->items[number] = (u64)(address)allocate_zeroed(1, sizeof(list));
	if (!rows->items[number])
		fail_diagrams(d);
	return (list *)(address)rows->items[number];
}

void free_rows(list *rows)
{
	for (u64 i = 0; i < rows->count; i++) {
		list *row = (list *)(address)rows->items[i];
		if (row)
			list_free(row);
		deallocate(row);
	}
	list_free(rows);
}

/* Return the result of one of Python's functions for a value, and ask for it only the first time. */
static u32 look_up_result(diagrams *d, list *rows, u32 request, u32 function, u32 value)
{
	const list *known = function < rows->count ? (list *)(address)rows->items[function] : NULL;
	if (LIKELY(known && value < known->count && known->items[value]))
		return (u32)(known->items[value] - 1);

	u32 result = ask_python(d, request, function, value);
	list *row = find_row(d, rows, function);
	extend_to(d, row, (u64)value + 1);
	row->items[value] = (u64)result + 1;
	return result;
}

/* The view 0 gives the value itself. */
u32 compute_view(diagrams *d, u32 view, u32 value)
{
	return view ? look_up_result(d, &d->views, COMPUTE_VIEW, view, value) : value;
}

/* Return the value after an update, or NO_VALUE. The step need not be enabled. */
u32 compute_update(diagrams *d, u32 update, u32 value)
{
	if (update == ANY)
		return value;
	return update & EXACT ? update ^ EXACT : look_up_result(d, &d->updates, COMPUTE_UPDATE, update, value);
}

/* The same for a step that a reachable state can take, so that NO_VALUE is a range error of the system. */
u32 take_update(diagrams *d, u32 update, u32 value)
{
	u32 result = compute_update(d, update, value);
	if (result == NO_VALUE)
		d->mail->has_range_error = d->mail->is_paused = 1;
	return result;
}

static int passes_test(diagrams *d, u32 test, u32 value)
{
	if (test == ANY)
		return 1;
	for (u64 at = d->test_starts.items[test - 1]; at < d->test_starts.items[test]; at++) {
		u64 required = d->tests.items[at];
		if (compute_view(d, LABEL(required), value) != CHILD(required))
			return 0;
	}
	return 1;
}

/* ---- Relations */

/* Return the row that caches the restrictions of a relation. Most calls ask for the same one as the last. */
static list *find_restrictions(diagrams *d, node relation)
{
	if (relation != d->last_restricted) {
		u64 *row = find_or_insert(d, &d->restriction_rows, relation);
		if (!*row)
			*row = d->restriction_rows.count;
		d->last_restrictions = find_row(d, &d->restrictions, *row);
		d->last_restricted = relation;
	}
	return d->last_restrictions;
}

/* Return the rest of those transitions of a relation whose tests at a depth accept a value. */
node restrict_relation(diagrams *d, node relation, u32 depth, u32 value)
{
	if (DEPTH(d, relation) != depth)
		return relation;
	int has_only_exact_tests = (LABEL(EDGE(d, relation, 0)) & EXACT) != 0;
	if (has_only_exact_tests)
		return find_child(d, relation, EXACT | value);

	list *row = find_restrictions(d, relation);
	if (value < row->count && row->items[value])
		return (node)(row->items[value] - 1);

	node rest = find_child(d, relation, EXACT | value);
	for (u32 i = 0; i < WIDTH(d, relation) && !(LABEL(EDGE(d, relation, i)) & EXACT); i++) {
		u64 edge = EDGE(d, relation, i);
		d->mail->work++;
		if (passes_test(d, LABEL(edge), value))
			rest = unite(d, rest, CHILD(edge));
	}
	extend_to(d, row, (u64)value + 1);
	row->items[value] = (u64)rest + 1;
	return rest;
}

/* Return the relation of the one transition that begins at a position of `transitions`. */
static node build_relation(diagrams *d, u64 at)
{
	u64 base = d->stack.count;
	u32 parts = PARTS(d, at);
	for (u32 i = 0; i < parts; i++) {
		u64 level = d->transitions.items[at + 1 + PART_WORDS * i];
		append_word(d, &d->stack, PAIR(d->place_of.items[level], i));
	}
	sort_ascending(d->stack.items + base, parts);

	node relation = END;
	for (u32 i = parts; i--;) {
		u32 depth = 2 * LABEL(STACK(d, base + i));
		u64 labels = d->transitions.items[at + PART_WORDS * (CHILD(STACK(d, base + i)) + 1)];
		if (CHILD(labels) != ANY)
			relation = make_chain_node(d, depth + 1, CHILD(labels), relation);
		if (LABEL(labels) != ANY)
			relation = make_chain_node(d, depth, LABEL(labels), relation);
	}
	d->stack.count = base;
	count_work(d, 1 + parts);
	return relation;
}

/* Let each new transition of a step fire at the highest place that it uses, or at `lowest_place` if that is
 * higher. Saturation passes the place at which it learns, since it has already closed the nodes below. */
void install_new_transitions(diagrams *d, u32 lowest_place)
{
	for (u64 at = d->installed_words; at < d->transitions.count; at = NEXT_TRANSITION(d, at)) {
		if (!(TAG(d, at) & STEP_CLASSES))
			continue;
		node relation = build_relation(d, at);
		u32 top = DEPTH(d, relation) / 2;
		place *here = d->places + (top < lowest_place ? top : lowest_place);
		node more = unite(d, here->relation, relation);
		d->news += more != here->relation;
		here->relation = more;
	}
	d->installed_words = d->transitions.count;
}

/* Forget all relations after a collection, so that every transition counts as new. */
void forget_relations(diagrams *d)
{
	free_key_map(&d->restriction_rows);
	free_rows(&d->restrictions);
	d->last_restricted = EMPTY;
	for (u32 p = 0; p < d->level_count; p++)
		d->places[p].relation = EMPTY;
	d->installed_words = 0;
}

/* Return the relation of all transitions with a tag. */
node unite_tagged(diagrams *d, u32 tag)
{
	node relation = EMPTY;
	for (u64 at = 0; at < d->transitions.count; at = NEXT_TRANSITION(d, at)) {
		if (TAG(d, at) == tag)
			relation = unite(d, relation, build_relation(d, at));
	}
	return relation;
}

/* Set `chosen_relations` to the transitions of some classes of step, each at its highest place. */
void choose_relations(diagrams *d, u32 classes)
{
	d->chosen_relations.count = 0;
	extend_to(d, &d->chosen_relations, d->level_count);
	for (u64 at = 0; at < d->transitions.count; at = NEXT_TRANSITION(d, at)) {
		if (!(TAG(d, at) & classes))
			continue;
		node relation = build_relation(d, at);
		u32 top = DEPTH(d, relation) / 2; /* a step's transition updates some level */
		node more = unite(d, (node)d->chosen_relations.items[top], relation);
		d->chosen_relations.items[top] = more;
	}
}

/* ---- Images */

/* Sort the edges on the stack from `base` on, and unite those with equal labels. */
static void merge_edges(diagrams *d, u64 base)
{
	u64 end = d->stack.count;
	if (end - base < 2)
		return;
	sort_ascending(d->stack.items + base, end - base);

	u64 last = base;
	for (u64 i = base + 1; i < end; i++) {
		u64 edge = STACK(d, i);
		if (LABEL(edge) == LABEL(STACK(d, last)))
			edge = PAIR(LABEL(edge), unite(d, CHILD(STACK(d, last)), CHILD(edge)));
		else
			last++;
		STACK(d, last) = edge;
	}
	d->stack.count = last + 1;
}

/* Return the states to which a relation leads from those of a set. Neither may be EMPTY. */
node compute_image(diagrams *d, node set, node relation)
{
	if (relation == END)
		return set;
	if (d->mail->is_paused)
		return EMPTY;
	node result;
	if (recall(d, IMAGE, set, relation, &result))
		return result;

	u32 depth = DEPTH(d, set);
	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, set); i++) {
		u64 edge = EDGE(d, set, i);
		node updates = restrict_relation(d, relation, depth, LABEL(edge));
		for (u32 j = 0; updates && j < WIDTH_AT(d, updates, depth + 1); j++) {
			u64 update = EDGE_AT(d, updates, depth + 1, j);
			node below = compute_image(d, CHILD(edge), CHILD(update));
			u32 value = below ? take_update(d, LABEL(update), LABEL(edge)) : NO_VALUE;
			if (value != NO_VALUE)
				append_word(d, &d->stack, PAIR(value, below));
		}
	}
	d->mail->work += WIDTH(d, set) / 4;
	merge_edges(d, base);
	return remember_if_complete(d, IMAGE, set, relation, finish_node(d, depth, base));
}
