/* The functions that `binding/diagrams.py` calls. Unless they say otherwise, they return FAILED after a failure.
 *
 * Between two calls, Python may replace TinyCC's code by an optimising compiler's. The data points to none of it.
 */
#include "diagrams/diagrams.h"

#define FAILED (-1)

/* Begin a call: catch failures, and take Python's new definitions. */
#define BEGIN_CALL(d) \
	do { if (SET_JUMP(&(d)->failure)) return FAILED; (d)->mail->is_paused = 0; read_mail(d); } while (0)

enum set_operation { UNITE, SUBTRACT, INTERSECT };

/* Return NULL if memory runs out. The levels must be arranged before there can be a set. */
diagrams *dsmc_diagrams_open(mailbox *mail, responder respond)
{
	diagrams *d = allocate_zeroed(1, sizeof(diagrams));
	if (d) {
		d->mail = mail;
		d->respond = respond;
	}
	return d;
}

static void free_places(diagrams *d)
{
	for (u32 p = 0; p < d->level_count; p++)
		list_free(&d->places[p].groups);
	deallocate(d->places);
	d->places = NULL;
	d->level_count = 0;
}

void dsmc_diagrams_close(diagrams *d)
{
	forget_steps(d);
	forget_relations(d);
	free_places(d);
	free_layers(d);
	list_free(&d->nodes);
	list_free(&d->old_nodes);
	list_free(&d->stack);
	list_free(&d->place_of);
	list_free(&d->chosen_relations);
	deallocate(d->unique);
	deallocate(d->cache);
	deallocate(d);
}

/* Free all that Python has defined. The levels must then be arranged again. */
void dsmc_diagrams_forget(diagrams *d)
{
	forget_steps(d);
}

static void collect_and_rebuild(diagrams *d, node *roots, u32 count)
{
	collect_garbage(d, roots, count);
	forget_relations(d);
	place_groups(d);
}

/* Keep only the sets of the `roots`, which get new numbers. Return the words that the nodes then take. */
i64 dsmc_diagrams_collect(diagrams *d, node *roots, u32 count)
{
	BEGIN_CALL(d);
	collect_and_rebuild(d, roots, count);
	return (i64)d->nodes.count;
}

/* Free all sets but the saved one, and put the levels in an order. */
i64 dsmc_diagrams_arrange(diagrams *d, const u32 *order, u32 count)
{
	BEGIN_CALL(d);
	free_places(d);
	d->places = allocate_zeroed(count, sizeof(place));
	if (!d->places)
		return FAILED;
	d->level_count = count;
	extend_to(d, &d->place_of, count);
	for (u32 p = 0; p < count; p++) {
		d->places[p].level = order[p];
		d->place_of.items[order[p]] = p;
	}
	collect_and_rebuild(d, NULL, 0);
	return 0;
}

/* Return the set of one state, given its value for each level. */
i64 dsmc_diagrams_make_set(diagrams *d, const u32 *state)
{
	BEGIN_CALL(d);
	node set = END;
	for (u32 p = d->level_count; p--;)
		set = make_chain_node(d, 2 * p, state[d->places[p].level], set);
	return set;
}

i64 dsmc_diagrams_combine(diagrams *d, u32 operation, node a, node b)
{
	BEGIN_CALL(d);
	if (operation == UNITE)
		return unite(d, a, b);
	return operation == SUBTRACT ? subtract(d, a, b) : intersect(d, a, b);
}

/* Return the address of a node's words, which is valid until the next other call. */
const u64 *dsmc_diagrams_locate(const diagrams *d, node n)
{
	return d->nodes.items + n;
}

/* See `find_reachable`. */
i64 dsmc_diagrams_reach(diagrams *d, node set, u32 learns)
{
	BEGIN_CALL(d);
	install_new_transitions(d, d->level_count - 1);
	return find_reachable(d, set, (int)learns);
}

/* Learn the conditions of a group on a set. */
i64 dsmc_diagrams_learn_condition(diagrams *d, node set, u32 group)
{
	BEGIN_CALL(d);
	if (set)
		learn_condition(d, group, set);
	return 0;
}

/* Return where the known transitions with a tag lead from a set. For a condition, that is where it is true. */
i64 dsmc_diagrams_apply(diagrams *d, node set, u32 tag)
{
	BEGIN_CALL(d);
	node relation = unite_tagged(d, tag);
	return set && relation ? compute_image(d, set, relation) : EMPTY;
}

/* See `find_resting`. */
i64 dsmc_diagrams_find_resting(diagrams *d, node set, u32 classes)
{
	BEGIN_CALL(d);
	return find_resting(d, set, classes);
}

/* See `find_ancestors`. */
i64 dsmc_diagrams_find_ancestors(diagrams *d, node goal, node all, u32 classes)
{
	BEGIN_CALL(d);
	return find_ancestors(d, all, goal, classes);
}

/* Save a set that is not EMPTY. Store the number of its states, and return that of its edges. */
i64 dsmc_diagrams_save(diagrams *d, node set, double *states)
{
	BEGIN_CALL(d);
	save_set(d, set);
	*states = count_saved_states(d);
	return (i64)count_saved_edges(d);
}

/* Sift the saved set. Store the order of its layers, and return the number of its edges. */
i64 dsmc_diagrams_sift(diagrams *d, u32 *order)
{
	BEGIN_CALL(d);
	sift_saved_set(d);
	for (u32 p = 0; p < d->layer_count; p++)
		order[p] = d->layers[p].level;
	return (i64)count_saved_edges(d);
}

/* See `load_set`. */
i64 dsmc_diagrams_load(diagrams *d)
{
	BEGIN_CALL(d);
	return load_set(d);
}

/* See `anneal_order`. */
i64 dsmc_diagrams_anneal(diagrams *d, u32 *order, u32 level_count, const u32 *spans, u32 span_count,
                         const u32 *temperatures, u32 sweeps, u64 seed)
{
	BEGIN_CALL(d);
	anneal_order(d, order, level_count, spans, span_count, temperatures, sweeps, seed);
	return 0;
}
