/* A search from C, to be looked at by sanitizers: `main MANNER THREADS WANTED…` opens it, stops it, goes on
 * in another one from what a checkpoint would hold (`exact`) or in the same one (`prints`, or `depth`
 * first), runs to the end, and takes the way to each property that was decided. Prints how many states,
 * transitions, initial states and levels there are, then each such property with its level and how it was
 * decided. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "liveness/liveness.h"

extern const model dsmc_model;

search *dsmc_open(const model *m, u32 threads, const u64 *wanted, u64 most_states, u32 hashed);
int dsmc_run(search *s, double seconds);
void dsmc_close(search *s);
void dsmc_read_counts(const search *s, u64 *numbers);
void dsmc_read_hits(const search *s, u32 *level, u32 *kind);
void dsmc_set_load_limit(search *s, u64 limit, u64 grows);
int dsmc_read_state(search *s, u64 key, u64 *words);
u32 dsmc_read_box(search *s, u32 reference, u32 *found);
void dsmc_read_extent(const search *s, extent *m);
int dsmc_expose_arrays(search *s, const extent *m, u64 **states, u64 **levels, u64 **nodes);
int dsmc_switch_to_depth_first(search *s);
int dsmc_run_depth_first(search *s, double seconds);
void dsmc_read_saved_path(const search *s, u32 property, u64 *path);
graph *dsmc_full_graph_open(const search *s, u32 fair);
graph *dsmc_prefix_open(const search *s, u32 fair, u64 starts, u64 most);
int dsmc_prefix_grow(search *s, graph *g, double seconds);
int dsmc_full_graph_grow(search *s, graph *g, double seconds);
void dsmc_graph_truncate(graph *g);
int dsmc_graph_finish(graph *g);
void dsmc_graph_close(graph *g);
bfs_tree *dsmc_tree_from_initial(const graph *g);
void dsmc_tree_close(bfs_tree *t);
pattern_search *dsmc_pattern_search(const graph *g, const bfs_tree *reachable, const violation_pattern *pattern);
void dsmc_pattern_summary(const pattern_search *result, pattern_summary *summary);
void dsmc_pattern_close(pattern_search *result);
u64 dsmc_tree_path_length(const bfs_tree *tree, u32 last);
int dsmc_spill(search *s, i64 file);
int dsmc_restore(search *s, const extent *m, const u32 *level, const u32 *kind);

static void *must(void *p)
{
	if (!p)
		exit(3);
	return p;
}

/* Until every state was seen, or a limit is met; often looked at from outside, and old states put into
 * a file. */
static void go_on(search *s, int event)
{
	u64 limit = 12, numbers[10];
	FILE *file = must(tmpfile()); /* stays open, because a trace reads it */
	while (event == PAUSED || event == DECIDED || event == OVERLOADED) {
		if (event == OVERLOADED)
			dsmc_set_load_limit(s, limit *= 2, 0);
		event = s->dfs.paths ? dsmc_run_depth_first(s, 0.01) : dsmc_run(s, 0.01);
		dsmc_read_counts(s, numbers);
		if (!dsmc_spill(s, fileno(file)))
			exit(5);
	}
	if (event == NO_MEMORY)
		exit(3);
}

/* A search that is as far as another one was when its last level ended. */
static search *taken_over(search *from, u32 threads, const u64 *wanted, u32 *level, u32 *kind)
{
	extent m;
	u64 *had[3], *has[3];
	search *s = must(dsmc_open(from->model, threads, wanted, ~0ull, 0));
	dsmc_read_extent(from, &m);
	if (!dsmc_expose_arrays(from, &m, &had[0], &had[1], &had[2])
	    || !dsmc_expose_arrays(s, &m, &has[0], &has[1], &has[2]))
		exit(3);
	memcpy(has[0], had[0], m.states * sizeof(u64));
	memcpy(has[1], had[1], m.levels * sizeof(u64));
	memcpy(has[2], had[2], m.nodes * sizeof(u64));
	dsmc_read_hits(from, level, kind);
	if (!dsmc_restore(s, &m, level, kind))
		exit(3);
	dsmc_close(from);
	return s;
}

static void tell_state(search *s, u64 key)
{
	u64 *words = must(malloc((dsmc_model.words + 1) * sizeof(u64)));
	dsmc_read_state(s, key, words);
	for (u32 i = 0; i < dsmc_model.boxes; i++) {
		u32 reference = (u32)words[dsmc_model.packed + i];
		u32 *leaves = must(malloc((dsmc_read_box(s, reference, NULL) + 1) * sizeof(u32)));
		dsmc_read_box(s, reference, leaves);
		free(leaves);
	}
	free(words);
}

static void tell_way(search *s, u32 property, u32 kind, u32 levels)
{
	u64 *path = must(malloc((levels + 1) * sizeof(u64)));
	if (s->dfs.paths && s->dfs.paths[property].count)
		dsmc_read_saved_path(s, property, path);
	else if (levels && !(dsmc_trace(s, property, kind, 0, levels, path, 1e9, 1)
	                     && dsmc_trace(s, property, kind, 0, levels, path, 1e9, 0)))
		exit(4);
	for (u32 i = 0; i < levels; i++)
		tell_state(s, path[i]);
	printf("%u %u %u\n", property, levels, kind);
	free(path);
}

/* Find the fair components, and a path to the nearest. The facts of the last node may have to recur. */
static void find_stem(const graph *g, const bfs_tree *reachable, u64 pending, u32 recurring_count)
{
	violation_pattern pattern = {pending, pending, &g->facts[g->node_count - 1], recurring_count, 0};
	pattern_search *result = must(dsmc_pattern_search(g, reachable, &pattern));
	pattern_summary summary;
	dsmc_pattern_summary(result, &summary);
	if (summary.nearest != NO_NODE) {
		u64 length = dsmc_tree_path_length(&result->pending, summary.nearest);
		u32 *nodes = must(malloc((2 * length + 1) * sizeof(u32)));
		dsmc_tree_path(&result->pending, summary.nearest, nodes, nodes + length + 1);
		free(nodes);
	}
	dsmc_pattern_close(result);
}

/* Once as far as the time goes, which is nowhere much; then all of it, and half of it, with every second label
 * strong. */
static void live(search *s)
{
	for (int all = 0; all < 3; all++) {
		int part = all == 2;
		graph *g = must(part ? dsmc_prefix_open(s, 1, (s->initial_count + 1) / 2, s->stored_count / 2) : dsmc_full_graph_open(s, 1));
		while (!(part ? dsmc_prefix_grow(s, g, all) : dsmc_full_graph_grow(s, g, all)) && all)
			;
		if (!all)
			dsmc_graph_truncate(g);
		if (!dsmc_graph_finish(g))
			exit(3);
		for (u64 i = 0; i < g->tags.count; i += 2)
			g->is_strong[i] = 1;
		bfs_tree *reached = must(dsmc_tree_from_initial(g));
		find_stem(g, reached, 1, 0);
		find_stem(g, reached, 1, 1);
		find_stem(g, reached, g->facts[0], 0);
		dsmc_tree_close(reached);
		dsmc_graph_close(g);
	}
}

int main(int count, char **args)
{
	const char *manner = args[1];
	u32 threads = (u32)atoi(args[2]), properties = dsmc_model.properties;
	u64 *wanted = must(calloc(properties / 64 + 1, sizeof(u64))), numbers[10];
	u32 *level = must(calloc(properties + 1, sizeof(u32)));
	u32 *kind = must(calloc(properties + 1, sizeof(u32)));
	for (int i = 3; i < count; i++)
		wanted[atoi(args[i]) / 64] |= 1ull << atoi(args[i]) % 64;
	int exact = !strcmp(manner, "exact");
	search *s = must(dsmc_open(&dsmc_model, threads, wanted, exact ? 200 : ~0ull, !exact));
	int event = dsmc_begin(s);
	if (!s->level_starts.count) { /* it has ended among the initial states */
		dsmc_close(s);
		s = must(dsmc_open(&dsmc_model, threads, wanted, ~0ull, !exact));
		event = dsmc_begin(s);
	}
	if (!strcmp(manner, "depth") && !dsmc_switch_to_depth_first(s))
		exit(3);
	go_on(s, event);
	if (exact) {
		s = taken_over(s, threads, wanted, level, kind);
		go_on(s, PAUSED);
	}
	dsmc_read_counts(s, numbers);
	printf("%llu %llu %llu %llu\n", numbers[0], numbers[1], numbers[2], numbers[3] - 1);
	dsmc_read_hits(s, level, kind);
	for (u32 p = 0; p < properties; p++)
		if (kind[p] != HIT_NONE)
			tell_way(s, p, kind[p], level[p]);
	if (exact && dsmc_model.owing)
		live(s);
	dsmc_close(s);
	free(wanted);
	free(level);
	free(kind);
	return 0;
}
