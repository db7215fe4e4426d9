/* Keeps one set apart from the nodes, in layers, so that it can be counted and given another order.
 *
 * Example: to resume a search with a better order, the set is saved and sifted, all nodes are freed, the levels
 * are arranged as the layers are, and the set is loaded again.
 */
#include "diagrams/diagrams.h"

/* Sifting moves a level on while the set is at most this many percent larger than the smallest so far. */
#define TOLERATED_GROWTH 20
/* A move must save this many percent, since it may make transitions longer. */
#define LEAST_GAIN_OF_MOVE 1
/* All levels are sifted again if the last round has saved this many percent. */
#define LEAST_GAIN_OF_ROUND 10

#define FIRST_EDGE(layer, position) ((position) ? (layer)->ends.items[(position) - 1] : 0)

static void free_layer(layer *freed)
{
	list_free(&freed->ends);
	list_free(&freed->edges);
}

void free_layers(diagrams *d)
{
	for (u32 i = 0; i < d->layer_count; i++)
		free_layer(d->layers + i);
	deallocate(d->layers);
	d->layers = NULL;
	d->layer_count = 0;
	free_layer(d->spare);
	free_layer(d->spare + 1);
	free_key_map(&d->positions);
}

/* Replace the saved set by one that is not EMPTY. */
void save_set(diagrams *d, node set)
{
	free_layers(d);
	d->layers = allocate_zeroed(d->level_count, sizeof(layer));
	if (!d->layers)
		fail_diagrams(d);
	d->layer_count = d->level_count;

	/* The stack gets the nodes of each layer in turn. */
	u64 base = d->stack.count;
	u64 next = base;
	append_word(d, &d->stack, set);
	for (u32 p = 0; p < d->layer_count; p++) {
		layer *saved = d->layers + p;
		saved->level = d->places[p].level;
		for (u64 end = d->stack.count; next < end; next++) {
			node parent = (node)STACK(d, next);
			for (u32 i = 0; i < WIDTH(d, parent); i++) {
				u64 edge = EDGE(d, parent, i);
				u64 *position = find_or_insert(d, &d->positions, CHILD(edge));
				if (!*position) {
					*position = d->stack.count - end + 1;
					append_word(d, &d->stack, CHILD(edge));
				}
				append_word(d, &saved->edges, PAIR(LABEL(edge), *position - 1));
			}
			append_word(d, &saved->ends, saved->edges.count);
		}
		count_work(d, saved->edges.count / 2);
		free_key_map(&d->positions);
	}
	d->stack.count = base;
}

/* Return the saved set. Its layers must be in the order of the levels, but further levels may lie between
 * them, at which all its states get the value 0. */
node load_set(diagrams *d)
{
	u64 base = d->stack.count;
	u64 below = base; /* where the nodes of the place below begin */
	append_word(d, &d->stack, END);
	u32 layers_left = d->layer_count;
	for (u32 p = d->level_count; p--;) {
		u64 end = d->stack.count;
		if (!layers_left || d->layers[layers_left - 1].level != d->places[p].level) {
			for (u64 at = below; at < end; at++)
				append_word(d, &d->stack, make_chain_node(d, 2 * p, 0, (node)STACK(d, at)));
		} else {
			const layer *saved = d->layers + --layers_left;
			for (u64 position = 0; position < saved->ends.count; position++) {
				u64 edges = d->stack.count;
				for (u64 i = FIRST_EDGE(saved, position); i < saved->ends.items[position]; i++) {
					u64 edge = saved->edges.items[i];
					PUSH_EDGE(d, LABEL(edge), (node)STACK(d, below + CHILD(edge)));
				}
				append_word(d, &d->stack, finish_node(d, 2 * p, edges));
			}
		}
		count_work(d, d->stack.count - end);
		below = end;
	}
	node set = (node)STACK(d, below);
	d->stack.count = base;
	return set;
}

/* A count of states, in a word of the stack. */
typedef union state_count {
	u64 word;
	double states;
} state_count;

/* Return the number of states in the saved set. It is exact up to 2^53. */
double count_saved_states(diagrams *d)
{
	u64 base = d->stack.count;
	u64 below = base;
	state_count count = {.states = 1};
	append_word(d, &d->stack, count.word);
	for (u32 p = d->layer_count; p--;) {
		const layer *saved = d->layers + p;
		u64 end = d->stack.count;
		for (u64 position = 0; position < saved->ends.count; position++) {
			count.states = 0;
			for (u64 i = FIRST_EDGE(saved, position); i < saved->ends.items[position]; i++) {
				state_count child = {.word = STACK(d, below + CHILD(saved->edges.items[i]))};
				count.states += child.states;
			}
			append_word(d, &d->stack, count.word);
		}
		below = end;
	}
	d->stack.count = base;
	return count.states;
}

u64 count_saved_edges(const diagrams *d)
{
	u64 count = 0;
	for (u32 p = 0; p < d->layer_count; p++)
		count += d->layers[p].edges.count;
	return count;
}

/* ---- Sifting (Rudell, 1993) */

/* Return the position in a layer of the node whose edges were appended last, from `first` on. If the layer has
 * an equal node, they are removed again. `table` is where a hash table of positions begins on the stack. */
static u64 finish_layer_node(diagrams *d, layer *lower, u64 first, u64 table, u64 capacity)
{
	const u64 *edges = lower->edges.items;
	u64 width = lower->edges.count - first;
	u64 at = hash_edges(0, edges + first, width) & (capacity - 1);
	for (; STACK(d, table + at); at = (at + 1) & (capacity - 1)) {
		u64 position = STACK(d, table + at) - 1;
		u64 known = FIRST_EDGE(lower, position);
		if (lower->ends.items[position] - known == width && are_same_edges(edges + known, edges + first, width)) {
			lower->edges.count = first;
			return position;
		}
	}
	append_word(d, &lower->ends, lower->edges.count);
	STACK(d, table + at) = lower->ends.count;
	return lower->ends.count - 1;
}

/* Push the paths from a node of the layer at place `p` through the next layer. They come as the sorted words
 * PAIR(second label, number), after PAIR(first label, target) for each number. Return how many there are. */
static u64 push_paths(diagrams *d, u32 p, u64 position)
{
	const layer *first = d->layers + p;
	const layer *second = first + 1;
	u64 count = 0;
	for (u64 i = FIRST_EDGE(first, position); i < first->ends.items[position]; i++) {
		u64 middle = CHILD(first->edges.items[i]);
		count += second->ends.items[middle] - FIRST_EDGE(second, middle);
	}

	u64 base = d->stack.count;
	extend_to(d, &d->stack, base + 2 * count);
	u64 number = 0;
	for (u64 i = FIRST_EDGE(first, position); i < first->ends.items[position]; i++) {
		u64 edge = first->edges.items[i];
		for (u64 j = FIRST_EDGE(second, CHILD(edge)); j < second->ends.items[CHILD(edge)]; j++, number++) {
			STACK(d, base + number) = PAIR(LABEL(edge), CHILD(second->edges.items[j]));
			STACK(d, base + count + number) = PAIR(LABEL(second->edges.items[j]), number);
		}
	}
	sort_ascending(d->stack.items + base + count, count);
	return count;
}

/* Exchange the layers at place `p` and the next. The nodes above and below them keep their positions. */
static void exchange_layers(diagrams *d, u32 p)
{
	layer *old = d->layers + p;
	layer *upper = d->spare;
	layer *lower = d->spare + 1;
	upper->level = old[1].level;
	lower->level = old[0].level;
	upper->ends.count = upper->edges.count = lower->ends.count = lower->edges.count = 0;

	u64 all_paths = 0;
	for (u64 i = 0; i < old[0].edges.count; i++) {
		u64 middle = CHILD(old[0].edges.items[i]);
		all_paths += old[1].ends.items[middle] - FIRST_EDGE(old + 1, middle);
	}
	u64 capacity = 4;
	while (capacity < all_paths * 3 / 2)
		capacity *= 2;
	u64 table = d->stack.count;
	u64 paths = table + capacity;
	extend_to(d, &d->stack, paths);

	for (u64 position = 0; position < old[0].ends.count; position++) {
		u64 count = push_paths(d, p, position);
		u64 sorted = paths + count;
		for (u64 i = 0; i < count;) {
			u32 label = LABEL(STACK(d, sorted + i));
			u64 first = lower->edges.count;
			for (; i < count && LABEL(STACK(d, sorted + i)) == label; i++)
				append_word(d, &lower->edges, STACK(d, paths + CHILD(STACK(d, sorted + i))));
			append_word(d, &upper->edges, PAIR(label, finish_layer_node(d, lower, first, table, capacity)));
		}
		append_word(d, &upper->ends, upper->edges.count);
		d->stack.count = paths;
	}
	d->stack.count = table;

	for (u32 i = 0; i < 2; i++) {
		layer replaced = old[i];
		old[i] = d->spare[i];
		d->spare[i] = replaced;
	}
	count_work(d, 4 + all_paths / 2);
}

/* Move the layer of a level to the place at which the saved set has the fewest edges. */
static void sift_level(diagrams *d, u32 level)
{
	u32 at = 0;
	while (d->layers[at].level != level)
		at++;
	u32 home = at;
	u32 best_place = home;
	u64 size = count_saved_edges(d);
	u64 best = size;
	u64 enough = size - size * LEAST_GAIN_OF_MOVE / 100;

	/* Go up until that has clearly become worse, and then down in the same way. */
	for (int is_rising = 1; is_rising >= 0; is_rising--) {
		while (is_rising ? at > 0 : at + 1 < d->layer_count) {
			int is_returning = !is_rising && at < home;
			if (!is_returning && size * 100 > best * (100 + TOLERATED_GROWTH))
				break;
			exchange_layers(d, is_rising ? --at : at++);
			size = count_saved_edges(d);
			if (size < best && size < enough) {
				best = size;
				best_place = at;
			}
		}
	}
	while (at > best_place)
		exchange_layers(d, --at);
	while (at < best_place)
		exchange_layers(d, at++);
}

static int has_several_values(const layer *saved)
{
	for (u64 i = 1; i < saved->edges.count; i++) {
		if (LABEL(saved->edges.items[i]) != LABEL(saved->edges.items[0]))
			return 1;
	}
	return 0;
}

/* Reorder the layers so that the saved set gets smaller, until that gains little or there is a pause.
 * Large layers move first. One with a single value so far says nothing about its best place, and stays. */
void sift_saved_set(diagrams *d)
{
	u64 before;
	do {
		before = count_saved_edges(d);
		u64 base = d->stack.count;
		for (const layer *saved = d->layers; saved < d->layers + d->layer_count; saved++) {
			if (has_several_values(saved))
				append_word(d, &d->stack, PAIR(saved->edges.count, saved->level));
		}
		sort_ascending(d->stack.items + base, d->stack.count - base);
		for (u64 i = d->stack.count; i-- > base && !d->mail->is_paused;)
			sift_level(d, CHILD(STACK(d, i)));
		d->stack.count = base;
	} while (!d->mail->is_paused && count_saved_edges(d) * 100 < before * (100 - LEAST_GAIN_OF_ROUND));
}
