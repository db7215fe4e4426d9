/* Collects the successors of a symbolic state for the graph of stuck states (`work_graph.c`), each with a *tag*.
 *
 * A *path* is one way through a step, and *forks* where the values of the state differ (`paths.h`). The
 * successors with one tag from FIRST_GROUP on form a *group*: every value of the state has a step of work into
 * one of them. So if all the values of a group have a way out, so do all those of the state.
 *
 * Example: `if x > 5 { a } else { b }` gives one group with two successors. `when x > 5 { a }` gives a successor
 * with the tag PARTIAL_WORK, since the other values are blocked.
 *
 * Correctness: all values take a path without a fork, so its successor is a group by itself. All values also
 * reach the first fork of any other path, and then take some forked path of the same action. So those form a
 * group, unless one of them ends without a successor.
 */

/* Prepare to collect the successors by one action, whose parameters may already be chosen. */
static inline void begin_edges(ctx *c)
{
	workspace *w = WORKSPACE(c);
	w->forked_group = 0;
	w->has_gap = 0;
}

/* Record that the current path has no successor. */
static inline void record_dead_end(ctx *c)
{
	if (WORKSPACE(c)->path.forks)
		WORKSPACE(c)->has_gap = 1;
}

/* Collect the successor of the current path. */
static void add_edge_to(ctx *c, const u64 *successor, int is_work)
{
	workspace *w = WORKSPACE(c);
	u64 tag = FIRST_GROUP + w->edges->count; /* no other group has this one */
	if (!is_work) {
		tag = NOT_WORK;
	} else if (w->path.forks) {
		if (!w->forked_group)
			w->forked_group = tag;
		tag = w->forked_group;
	}

	u64 edge[WORDS + 1];
	copy(edge, successor, WORDS);
	edge[WORDS] = tag;
	w->edges = box_push(c, w->edges, edge, WORDS + 1);
}

/* After the last path through an action, dissolve the group of its forked paths if some values take none. */
static inline void end_edges(ctx *c)
{
	workspace *w = WORKSPACE(c);
	if (!w->forked_group || !w->has_gap)
		return;
	for (u32 i = 0; i < w->edges->count; i++) {
		u64 *tag = w->edges->item + i * (WORDS + 1) + WORDS;
		if (*tag == w->forked_group)
			*tag = PARTIAL_WORK;
	}
}
