/* The graph of the states that were found: each is expanded once more, by code that says of each step to
 * whom it is owed. */
#include "liveness/liveness.h"
#include "model/values.h"

void dsmc_graph_close(graph *g)
{
	deallocate(g->first);
	deallocate(g->target);
	deallocate(g->label);
	deallocate(g->facts);
	deallocate(g->unexpanded);
	deallocate(g->strong);
	deallocate(g->flows);
	deallocate(g->seen);
	deallocate(g->key);
	deallocate(g->component);
	close_unfolding(g);
	list_free(&g->tag);
	table_close(&g->numbers);
	table_close(&g->labels);
	deallocate(g);
}

/* Enter the next states in `numbers`: under symmetry, by their canonical forms. */
static int number_some(search *s, graph *g)
{
	worker *w = &s->workers[0];
	u64 count = g->states - g->scanned < KEY_GROUP_SIZE ? g->states - g->scanned : KEY_GROUP_SIZE;
	const u64 *keys = s->states.items + g->scanned;
	if (s->model->canonical) {
		reset_buffers(w);
		for (u64 i = 0; i < count; i++) {
			load_state(w, keys[i]);
			begin_canonical_key(w, w->state);
		}
		finish_keys(w);
		keys = w->keys;
	}
	for (u64 i = 0; i < count; i++)
		table_prefetch(&g->numbers, hash_key(keys[i], 64));
	for (u64 i = 0; i < count; i++)
		if (!table_add(&g->numbers, keys[i], (u32)g->scanned++))
			return 0;
	return 1;
}

/* Room for so many states; pages of it come when they are written. NULL: no memory. */
graph *open_graph(u64 states)
{
	graph *g = allocate_zeroed(1, sizeof *g);
	if (!g)
		return NULL;
	g->room = FIRST_STEPS * (states + 16) + 1;
	g->most = ~0ull;
	g->first = zeroed(states + 1, sizeof(u64));
	g->target = zeroed(g->room, sizeof(u32));
	g->label = zeroed(g->room, sizeof(u32));
	g->facts = zeroed(states + 1, sizeof(u64));
	g->unexpanded = zeroed(states + 1, 1);
	g->seen = zeroed(states + 1, sizeof(u32));
	if (states < NONE && g->first && g->target && g->label && g->facts && g->unexpanded && g->seen
	    && table_open(&g->labels, 64, 64, 1, 0))
		return g;
	dsmc_graph_close(g);
	return NULL;
}

/* The graph of all states; what follows on those of the last level is not known. NULL: no memory. */
graph *dsmc_graph_open(const search *s, u32 fair)
{
	graph *g = open_graph(s->stored_count);
	if (!g)
		return NULL;
	g->states = s->stored_count;
	g->initial = s->initial_count;
	g->fair = fair;
	if (!table_open(&g->numbers, g->states, 64, 1, 0)) {
		dsmc_graph_close(g);
		return NULL;
	}
	for (u64 i = s->count_before_frontier; i < g->states; i++)
		g->unexpanded[i] = 1;
	return g;
}

u32 label_of(graph *g, u64 tag)
{
	if (!g->fair || tag == ~0ull)
		return NOBODY;
	u32 *memo = &g->memo[tag % MEMO];
	if (*memo < g->tag.count && g->tag.items[*memo] == tag)
		return *memo;
	const u32 *known = table_find(&g->labels, tag);
	u32 label = *memo = known ? *known : (u32)g->tag.count;
	if (known)
		return label;
	return table_add(&g->labels, tag, label) && list_add(&g->tag, tag) ? label : NONE - 1;
}

/* Where there are many steps, it is remembered which states are the targets of some. */
static int is_there(const graph *g, u64 from, u32 target, u32 label)
{
	u64 first = g->first[from];
	if (g->steps - first > FEW && g->seen[target] != from + 1)
		return 0;
	for (u64 i = first; i < g->steps; i++)
		if (g->target[i] == target && g->label[i] == label)
			return 1;
	return 0;
}

/* From here on they are remembered. */
static void remember(graph *g, u64 from)
{
	for (u64 i = g->first[from]; i < g->steps; i++)
		g->seen[g->target[i]] = (u32)from + 1;
}

static int more_steps(graph *g)
{
	u64 room = g->room * 2;
	u64 bytes = room * sizeof(u32);
	u32 *target = in_large_pages(reallocate(g->target, bytes), bytes);
	g->target = target ? target : g->target;
	u32 *label = target ? in_large_pages(reallocate(g->label, bytes), bytes) : NULL;
	g->label = label ? label : g->label;
	g->room = label ? room : g->room;
	return label != NULL;
}

int append_step(graph *g, u32 target, u32 label)
{
	if (label == NONE - 1 || (g->steps == g->room && !more_steps(g)))
		return 0;
	g->target[g->steps] = target;
	g->label[g->steps++] = label;
	return 1;
}

int add_step(graph *g, u64 from, u32 target, u32 label)
{
	if (is_there(g, from, target, label))
		return 1;
	if (!append_step(g, target, label))
		return 0;
	u64 count = g->steps - g->first[from];
	if (count > FEW + 1)
		g->seen[target] = (u32)from + 1;
	else if (count == FEW + 1)
		remember(g, from);
	return 1;
}

/* The successors of a node come behind those of others; the places of those inside are asked for. */
static void expand_node(worker *w, graph *g, u32 node)
{
	search *s = w->search;
	u64 stride = s->model->words + 1, i = (u64)(w->ctx.out - w->successors) / stride;
	load_state(w, g->key ? g->key[node] : s->states.items[node]);
	if (!g->key)
		g->facts[node] = s->model->facts(&w->ctx, w->state);
	w->ctx.failed = 0;
	if (!g->unexpanded[node])
		s->model->owing(&w->ctx, w->state);
	if (w->ctx.failed) {
		g->unexpanded[node] = 1;
		STORE(&g->cuts_off, 1);
	}
	for (const u64 *at = w->successors + i * stride; at < w->ctx.out; at += stride, i++) {
		if (!g->key) {
			begin_canonical_key(w, at);
			continue;
		}
		w->orbit_sizes[i] = s->model->facts(&w->ctx, at);
		if (!has_all(w->orbit_sizes[i], g->stay))
			continue;
		w->keys[i] = compute_key(w, at);
		table_prefetch(&g->numbers, hash_key(w->keys[i], 64));
	}
}

/* The number of a successor; NONE: there is none, or no memory. */
static u32 target_of(const worker *w, graph *g, u64 i)
{
	if (g->key)
		return has_all(w->orbit_sizes[i], g->stay) ? number_inside(g, w->keys[i], w->orbit_sizes[i]) : REST;
	const u32 *known = table_find(&g->numbers, w->keys[i]);
	return known ? *known : NONE;
}

/* Expand up to TOGETHER nodes at once, so that none waits for the places of its successors. `end` receives
 * the number of successors up to each node. Returns the number of nodes. */
static u32 expand_group(worker *w, graph *g, u64 first, u64 last, u64 *end)
{
	u64 stride = w->search->model->words + 1;
	u32 count = 0;
	reset_buffers(w);
	for (; count < TOGETHER && first + count < last; count++) {
		expand_node(w, g, (u32)first + count);
		end[count] = (u64)(w->ctx.out - w->successors) / stride;
	}
	finish_keys(w);
	for (u64 i = 0; i < w->keys_finished; i++)
		table_prefetch(&g->numbers, hash_key(w->keys[i], 64));
	return count;
}

static u64 successor_tag(const worker *w, u64 successor)
{
	u64 words = w->search->model->words;
	return w->successors[successor * (words + 1) + words];
}

static int link_step(graph *g, u32 node, u32 target, u64 tag)
{
	if (target != NONE)
		return add_step(g, node, target, label_of(g, tag));
	g->unexpanded[node] = 1; /* the search has not come so far */
	return !g->key;
}

int expand_some(search *s, graph *g)
{
	worker *w = &s->workers[0];
	u64 end[TOGETHER], step = 0;
	u32 count = expand_group(w, g, g->done, g->most < g->states ? g->most : g->states, end);
	for (u32 i = 0; i < count; i++) {
		u32 node = (u32)g->done + i;
		for (; step < end[i]; step++)
			if (!link_step(g, node, target_of(w, g, step), successor_tag(w, step)))
				return 0;
		g->first[node + 1] = g->steps;
	}
	g->done += count;
	return !s->is_out_of_memory;
}

int grow_graph(search *s, graph *g, double seconds, int (*ends)(const search *, const graph *),
	       int (*grow)(search *, graph *))
{
	double deadline = seconds_now() + seconds;
	u64 count = s->workers[0].ctx.count;
	if (AGAIN(&s->workers[0].abort_point))
		return 0;
	int good = 1;
	for (u32 n = 1; good && !ends(s, g); n++) {
		good = grow(s, g);
		if (n % WORTH_A_LOOK == 0 && seconds_now() > deadline)
			break;
	}
	s->workers[0].ctx.count = count;
	reset_buffers(&s->workers[0]);
	return good;
}

/* ---- The whole graph. Its nodes have their numbers beforehand, so threads can expand them. The steps are
 * then linked in the order of the nodes, and the graph does not depend on the threads. */

typedef struct expansion {
	graph *g;
	/* For each node of a thread: its number of steps, then the target and the tag of each. */
	list steps[MAX_THREADS];
	u32 is_done[MAX_THREADS];
} expansion;

static u64 share_begin(const graph *g, u32 thread)
{
	u64 node = g->done + (u64)thread * SHARE;
	return node < g->states ? node : g->states;
}

static void expand_share(worker *w, void *argument)
{
	expansion *all = argument;
	graph *g = all->g;
	u32 thread = (u32)(w - w->search->workers);
	if (AGAIN(&w->abort_point))
		return;
	list *steps = &all->steps[thread];
	for (u64 node = share_begin(g, thread), last = share_begin(g, thread + 1); node < last;) {
		u64 end[TOGETHER], step = 0;
		u32 count = expand_group(w, g, node, last, end);
		if (!list_reserve(steps, steps->count + count + 2 * end[count - 1]))
			abort_out_of_memory(w);
		for (u32 i = 0; i < count; i++, node++) {
			steps->items[steps->count++] = end[i] - step;
			for (; step < end[i]; step++) {
				steps->items[steps->count++] = target_of(w, g, step);
				steps->items[steps->count++] = successor_tag(w, step);
			}
		}
	}
	all->is_done[thread] = 1;
}

static int link_share(graph *g, const list *steps)
{
	for (const u64 *at = steps->items, *end = at + steps->count; at < end; g->done++) {
		for (u64 left = *at++; left; left--, at += 2)
			if (!link_step(g, (u32)g->done, (u32)at[0], at[1]))
				return 0;
		g->first[g->done + 1] = g->steps;
	}
	return 1;
}

/* Expand one round of nodes. If a thread could not be started, the next round takes its share. */
static int expand_round(search *s, expansion *all)
{
	graph *g = all->g;
	u64 counts[MAX_THREADS];
	for (u32 i = 0; i < s->worker_count; i++) {
		all->steps[i].count = all->is_done[i] = 0;
		counts[i] = s->workers[i].ctx.count;
	}
	run_workers(s, expand_share, all, g->states - g->done > SHARE);
	int good = all->is_done[0] && !s->is_out_of_memory;
	for (u32 i = 0; i < s->worker_count; i++) {
		s->workers[i].ctx.count = counts[i];
		reset_buffers(&s->workers[i]);
	}
	for (u32 i = 0; good && i < s->worker_count && all->is_done[i]; i++)
		good = link_share(g, &all->steps[i]);
	return good;
}

static int is_numbered(const search *s, const graph *g)
{
	(void)s;
	return g->scanned == g->states;
}

/* Go on until the deadline: 1 if all is there, 0 if not; -1: no memory. */
int dsmc_graph_go(search *s, graph *g, double seconds)
{
	double deadline = seconds_now() + seconds;
	expansion all = {0};
	all.g = g;
	int good = grow_graph(s, g, seconds, is_numbered, number_some);
	while (good && is_numbered(s, g) && g->done < g->states) {
		good = expand_round(s, &all);
		if (seconds_now() > deadline)
			break;
	}
	for (u32 i = 0; i < s->worker_count; i++)
		list_free(&all.steps[i]);
	return good ? g->done == g->states : -1;
}

/* All there is to be known, with room for what is strong. False: no memory. */
int dsmc_graph_end(graph *g)
{
	table_close(&g->numbers);
	deallocate(g->seen);
	g->seen = NULL;
	g->strong = allocate_zeroed(g->tag.count + 1, 1);
	return g->strong != NULL;
}

/* Copy the meanings of all labels. False: no memory. */
int dsmc_set_flows(graph *g, const label_flow *flows)
{
	g->flows = allocate(g->tag.count * sizeof *flows);
	if (g->flows)
		memcpy(g->flows, flows, g->tag.count * sizeof *flows);
	return g->flows != NULL;
}

void leave_unexpanded(graph *g)
{
	for (; g->done < g->states; g->done++) {
		g->unexpanded[g->done] = 1;
		g->first[g->done + 1] = g->steps;
	}
}

/* The rest is not looked at. */
void dsmc_graph_cut(graph *g)
{
	for (u64 node = g->done; node < g->states; node++)
		g->facts[node] = ~0ull; /* anything may be true */
	leave_unexpanded(g);
}

void dsmc_graph_numbers(const graph *g, u64 *numbers)
{
	numbers[0] = g->states;
	numbers[1] = g->steps;
	numbers[2] = g->tag.count;
	numbers[3] = g->initial;
	numbers[4] = g->cuts_off;
}

void dsmc_graph_arrays(const graph *g, const void **at)
{
	at[0] = g->first;
	at[1] = g->target;
	at[2] = g->label;
	at[3] = g->facts;
	at[4] = g->tag.items;
	at[5] = g->strong;
	at[6] = g->unexpanded;
}
