/* Rebuilds a shortest path to a hit, or to given states, although no stored state knows its parent.
 *
 * A backward pass marks the *targets* in their level, and then in each earlier level the states that have a
 * marked successor. A forward pass starts at the first marked initial state, and always takes the first
 * marked successor. That is the path which one thread would have found first, whatever order the threads gave
 * to the levels.
 *
 * Marking expands every state again. Two shortcuts give a path that is as short, but may not be the first:
 *
 * - When time runs short, the scan of a level ends as soon as each target has a marked state.
 * - On request, a level marks only the *nearest* predecessor for each target: the one that differs in the
 *   fewest bits from the state marked after it. A step changes few bits, so most states are ruled out without
 *   being expanded. Fingerprints break ties, so the order of a level does not matter.
 *
 * Terms:
 *
 *   hit           a violation or a witness of a property: in a state (HIT_STATE), or found while expanding
 *                 one
 *   target        where a path must end: at any state with the hit or, for the kind HIT_KEY, at a given state
 *   handle        64 bits from which a state can be *loaded*, that is, rebuilt in `w->state`
 *   packed words  the part of a state that has its variables of fixed width
 *   fingerprint   a 64-bit hash of a state
 *   signature     a small, cheap hash; a state is unmarked if no marked state of its level has its signature
 *   abort         a jump back to SET_JUMP, which then gives true; the worker does that if it cannot go on
 *
 * Data: one pass serves several targets, so a mark is the bit set of the targets that a state leads to. Marks
 * are looked up by the keys of the visited set, which under symmetry are those of canonical forms.
 *
 * Correctness: every stored state has a predecessor in the level before, so the marks reach an initial state.
 * The forward pass follows real successors, and not their forms, so the path is a run of the model. Tracing
 * overwrites the first worker's hits, so a search can continue after it only if it was between two levels.
 */
#include "search/search.h"

enum {
	MAX_TRACE_TARGETS = 16,
	SIGNATURE_COUNT = 1024,
	TRACE_POLL_STATES = 1024, /* between two readings of the clock */
};

#define INFINITE_DISTANCE (~0ull)

/* The marked states of one level. */
typedef struct level_marks {
	list marked;                           /* pairs of a key and the targets that it leads to */
	u64 targets;                           /* the union of those sets */
	u64 first_handles[MAX_TRACE_TARGETS];  /* for each target: the first state that leads to it */
	u64 signatures[SIGNATURE_COUNT / 64];  /* the bit set of the signatures of the marked states */
	double relative_position;              /* of one marked state in the level, from 0 to 1 */
} level_marks;

/* The best predecessor for a target so far. */
typedef struct nearest_state {
	u64 distance; /* INFINITE_DISTANCE if there is none yet */
	u64 fingerprint;
	u64 handle;
} nearest_state;

/* One reconstruction of paths. */
typedef struct tracer {
	worker *worker;
	u32 hit_kind;
	u32 property;                       /* whose hit is the only target, unless the kind is HIT_KEY */
	u64 target_keys[MAX_TRACE_TARGETS]; /* for HIT_KEY */
	u32 target_count;
	u64 all_targets;                    /* as a bit set */
	double hurry_time;                  /* from then on, one marked state for each target is enough */

	u32 level_count;
	level_marks *levels;
	const level_marks *next_level; /* the level of the successors; NULL while the last one is scanned */
	key_map next_marks;            /* its marks, by their keys */

	int takes_nearest;
	nearest_state nearest[MAX_TRACE_TARGETS]; /* in the level that is being scanned */
	u64 *last_marked;                         /* for each target: the packed words of the state marked last */
} tracer;

/* ---- Marks */

/* Load a state, after freeing the successors and boxes of the previous one. */
static void load_for_trace(worker *w, u64 handle)
{
	reset_buffers(w);
	load_state(w, handle);
}

/* Return the key in the visited set of the loaded state, which has this handle. */
static u64 compute_loaded_key(worker *w, u64 handle)
{
	const search *s = w->search;
	if (!s->model->canonical && !s->uses_fingerprints)
		return handle; /* an exact search without symmetry uses its keys as handles */
	u64 orbit_size;
	return compute_canonical_key(w, w->state, &orbit_size);
}

/* Return a small hash of a state that is much cheaper than its key. Symmetric states must have the same one,
 * so under symmetry it depends only on the number of messages in flight. */
static u64 compute_trace_signature(const model *m, const u64 *state)
{
	u64 hash = m->load ? m->load(state) : 0; /* `load` counts those messages, if a channel is unbounded */
	if (!m->canonical)
		for (u32 i = 0; i < m->packed; i++)
			hash = hash_key(hash ^ state[i], 64);
	return hash % SIGNATURE_COUNT;
}

/* Mark the loaded state, which has this handle, as leading to a set of targets. */
static void mark_loaded_state(worker *w, level_marks *marks, u64 handle, u64 targets)
{
	u64 signature = compute_trace_signature(w->search->model, w->state);
	BITSET_ADD(marks->signatures, signature);

	/* Note the first marked state for each target. Those of level 0 start the forward pass. */
	for (u64 new_targets = targets & ~marks->targets; new_targets; new_targets &= new_targets - 1)
		marks->first_handles[lowest(new_targets)] = handle;
	marks->targets |= targets;

	if (!list_add(&marks->marked, compute_loaded_key(w, handle)) || !list_add(&marks->marked, targets))
		abort_out_of_memory(w);
}

/* Make a level the one in which successors are looked up. To save memory, only its marks are in a hash
 * map. */
static void select_next_level(tracer *trace, u32 level)
{
	trace->next_level = &trace->levels[level];
	free_key_map(&trace->next_marks);

	const list *marked = &trace->next_level->marked; /* each key is followed by its targets */
	for (u64 i = 0; i < marked->count; i += MAP_ENTRY_WORDS) {
		u64 *targets = insert_key(&trace->next_marks, marked->items[i + MAP_KEY]);
		if (!targets)
			abort_out_of_memory(trace->worker);
		*targets |= marked->items[i + MAP_VALUE];
	}
}

/* ---- The targets that a state leads to. These functions leave the state loaded. */

/* Forget the hits of all kinds that a worker has noted. */
static void clear_worker_hits(worker *w)
{
	for (u32 kind = 0; kind < HIT_KINDS; kind++)
		clear(w->hits[kind], BITSET_WORDS(w->search->model->properties));
}

/* Return whether checking or expanding a state gives the hit that is being traced. */
static int reproduces_hit(const tracer *trace, u64 handle)
{
	worker *w = trace->worker;
	clear_worker_hits(w);
	reset_buffers(w);
	if (trace->hit_kind == HIT_STATE) {
		load_state(w, handle);
		check_state(w, w->state, HIT_STATE);
	} else
		expand_state(w, handle);
	return BITSET_HAS(w->hits[trace->hit_kind], trace->property);
}

/* Return the bit set of the targets that have the same key as a state. */
static u64 match_target_keys(const tracer *trace, u64 handle)
{
	load_for_trace(trace->worker, handle);
	u64 key = compute_loaded_key(trace->worker, handle);
	u64 targets = 0;
	for (u32 target = 0; target < trace->target_count; target++)
		if (key == trace->target_keys[target])
			targets |= 1ull << target;
	return targets;
}

/* Return the union of the marks of a state's successors in the next level. */
static u64 unite_successor_marks(const tracer *trace, u64 handle)
{
	worker *w = trace->worker;
	const model *m = w->search->model;
	load_for_trace(w, handle);
	m->expand(&w->ctx, w->state);
	w->outside.count = 0; /* no path leads through a state that `explore while` excludes */

	u64 targets = 0;
	for (const u64 *successor = w->successors; successor < w->ctx.out; successor += m->words) {
		/* Keys are expensive, so skip a successor that cannot be marked, or repeats the previous one. */
		u64 signature = compute_trace_signature(m, successor);
		if (!BITSET_HAS(trace->next_level->signatures, signature))
			continue;
		if (successor > w->successors && same(successor, successor - m->words, m->words))
			continue;

		u64 orbit_size;
		targets |= look_up_key(&trace->next_marks, compute_canonical_key(w, successor, &orbit_size));
		if (targets == trace->all_targets)
			break;
	}
	return targets;
}

/* Return the bit set of the targets that a state leads to. In the last level, it must be the target
 * itself. */
static u64 find_reached_targets(const tracer *trace, u64 handle)
{
	if (trace->next_level)
		return unite_successor_marks(trace, handle);
	if (trace->hit_kind == HIT_KEY)
		return match_target_keys(trace, handle);
	return reproduces_hit(trace, handle) ? trace->all_targets : 0; /* a hit is the only target */
}

/* ---- Nearest predecessors */

/* Return in how many packed bits the loaded state differs from the one that was marked last for a target. */
static u64 measure_bit_distance(const tracer *trace, u32 target)
{
	const worker *w = trace->worker;
	u64 words = w->search->model->packed;
	const u64 *marked = trace->last_marked + target * words;
	u64 distance = 0;
	for (u64 i = 0; i < words; i++)
		distance += (u64)ones(w->state[i] ^ marked[i]);
	return distance;
}

/* Return the bit set of the targets for which the loaded state is nearer than the best predecessor so far. At
 * equal distances the smaller fingerprint wins. */
static u64 find_nearer_targets(const tracer *trace)
{
	const worker *w = trace->worker;
	u64 own_fingerprint = 0; /* computed at the first tie */
	u64 targets = 0;
	for (u32 target = 0; target < trace->target_count; target++) {
		const nearest_state *best = &trace->nearest[target];
		u64 distance = measure_bit_distance(trace, target);
		int is_tie = distance == best->distance;
		if (is_tie && !own_fingerprint)
			own_fingerprint = fingerprint(w->search->model, w->state);
		if (distance < best->distance || (is_tie && own_fingerprint < best->fingerprint))
			targets |= 1ull << target;
	}
	return targets;
}

/* Make a state the best predecessor for each target that it leads to, if it is nearer than the best so far.
 * Return the bit set of those targets. */
static u64 update_nearest(tracer *trace, u64 handle)
{
	worker *w = trace->worker;
	load_for_trace(w, handle);
	u64 targets = find_nearer_targets(trace);
	if (!targets)
		return 0; /* this saves the expansion */

	targets &= find_reached_targets(trace, handle);
	for (u64 remaining = targets; remaining; remaining &= remaining - 1) {
		u32 target = (u32)lowest(remaining);
		nearest_state *best = &trace->nearest[target];
		best->distance = measure_bit_distance(trace, target);
		best->fingerprint = fingerprint(w->search->model, w->state);
		best->handle = handle;
	}
	return targets;
}

/* Mark the best predecessor for each target, once their level has been scanned. */
static void mark_nearest(tracer *trace, level_marks *marks)
{
	worker *w = trace->worker;
	u32 words = w->search->model->packed;
	for (u32 target = 0; target < trace->target_count; target++) {
		u64 handle = trace->nearest[target].handle;
		load_for_trace(w, handle);
		copy(trace->last_marked + target * words, w->state, words);
		mark_loaded_state(w, marks, handle, 1ull << target);
	}
}

/* ---- The backward pass */

/* Mark a state if it leads to some targets, and return their bit set. */
static u64 mark_if_on_path(tracer *trace, level_marks *marks, u64 handle)
{
	u64 targets = find_reached_targets(trace, handle);
	if (targets)
		mark_loaded_state(trace->worker, marks, handle, targets);
	return targets;
}

/* Return the offset at an index of the sequence centre, centre - 1, centre + 1, centre - 2, ..., modulo
 * `size`. */
static u64 alternate_around(u64 centre, u64 index, u64 size)
{
	if (index % 2)
		return (centre + size - (index + 1) / 2) % size;
	return (centre + index / 2) % size;
}

/* Return whether to scan a level outwards from the place where a predecessor is likely. States are stored
 * roughly in the order of their parents: if a mark lies a third of the way through the next level, its parent
 * lies about a third of the way through this one. That helps only the two shortcuts. */
static int should_scan_outwards(const tracer *trace, int is_hurried)
{
	if (!trace->next_level)
		return 0; /* this is the last level */
	if (trace->worker->search->uses_fingerprints)
		return 0; /* such a search stores states of varying length, which can only be read in order */
	return is_hurried || trace->takes_nearest;
}

/* Scan a level for the states that lead to targets. Mark them, or only note the nearest ones. Return whether
 * every target has such a state. */
static int scan_level(tracer *trace, u32 level)
{
	const search *s = trace->worker->search;
	level_marks *marks = &trace->levels[level];
	u64 begin = s->level_starts.items[level];
	u64 size = get_level_end(s, level) - begin;

	/* Conversions go through i64, because TinyCC needs a library for those between u64 and double. */
	int is_hurried = seconds_now() >= trace->hurry_time;
	int is_outwards = should_scan_outwards(trace, is_hurried);
	u64 centre = is_outwards ? (u64)(i64)(trace->next_level->relative_position * (i64)size) : 0;

	u64 reached = 0; /* the bit set of the targets that have a state in this level so far */
	u64 scanned = 0;
	/* In an outward scan each state takes one word, and `position` only counts the turns. */
	for (u64 position = begin; position < begin + size; position = next_position(s, position)) {
		u64 offset = is_outwards ? alternate_around(centre, scanned, size) : position - begin;
		u64 handle = get_handle(s, begin + offset);
		u64 targets;
		if (trace->takes_nearest)
			targets = update_nearest(trace, handle);
		else
			targets = mark_if_on_path(trace, marks, handle);

		/* The scan of the level before may start from the first mark, or from the nearest. */
		if (targets && (!reached || trace->takes_nearest))
			marks->relative_position = (double)(i64)offset / (i64)size;
		reached |= targets;

		scanned++;
		if (scanned % TRACE_POLL_STATES == 0)
			is_hurried = seconds_now() >= trace->hurry_time;
		if (is_hurried && reached == trace->all_targets)
			break;
	}
	return reached == trace->all_targets;
}

/* Mark the levels from the last to the first. Return false if some level has no state that leads to a
 * target. */
static int mark_backwards(tracer *trace)
{
	for (u32 level = trace->level_count; level-- > 0;) {
		if (level + 1 < trace->level_count)
			select_next_level(trace, level + 1);
		for (u32 target = 0; target < trace->target_count; target++)
			trace->nearest[target].distance = INFINITE_DISTANCE;

		if (!scan_level(trace, level))
			return 0;
		if (trace->takes_nearest)
			mark_nearest(trace, &trace->levels[level]);
	}
	return 1;
}

/* ---- The forward pass */

/* Find the first successor of the state `handle` that leads to a target by the marks of the next level, and
 * write its handle to `successor`. Return false if there is none. */
static int find_marked_successor(const tracer *trace, u32 target, u64 handle, u64 *successor)
{
	worker *w = trace->worker;
	u64 count;
	const u64 *keys = list_successor_keys(w, handle, &count);
	for (u64 i = 0; i < count; i++) {
		u64 targets = look_up_key(&trace->next_marks, keys[i]);
		if (targets >> target & 1) {
			*successor = make_handle(w, w->successors + i * w->search->model->words, keys[i]);
			return 1;
		}
	}
	return 0;
}

/* Follow the marks from the initial states, and write the handles to `paths`, with a row for each level and a
 * column for each target. Return false if a path breaks off. */
static int follow_marks(tracer *trace, u64 *paths)
{
	u32 columns = trace->target_count;
	copy(paths, trace->levels[0].first_handles, columns);
	for (u32 level = 1; level < trace->level_count; level++) {
		u64 *row = paths + (u64)level * columns;
		const u64 *previous_row = row - columns;
		select_next_level(trace, level);
		for (u32 target = 0; target < columns; target++)
			if (!find_marked_successor(trace, target, previous_row[target], &row[target]))
				return 0;
	}
	return 1;
}

/* ---- Both passes */

/* Run both passes, and write the handles to `paths`, with a row for each level and a column for each target.
 * For HIT_KEY, its first row holds the targets on entry. Return TRACE_FOUND, or TRACE_LOST if a path breaks
 * off. The worker may abort. */
NOINLINE static int rebuild_paths(tracer *trace, u64 *paths)
{
	if (trace->hit_kind == HIT_KEY) {
		for (u32 target = 0; target < trace->target_count; target++) {
			load_for_trace(trace->worker, paths[target]);
			trace->target_keys[target] = compute_loaded_key(trace->worker, paths[target]);
		}
	}
	return mark_backwards(trace) && follow_marks(trace, paths) ? TRACE_FOUND : TRACE_LOST;
}

/* Call `rebuild_paths`, but return TRACE_NO_MEMORY if the worker aborts. Computing a key can also run out of
 * memory without an abort. The key is then wrong, so the paths cannot be trusted. */
NOINLINE static int try_rebuild_paths(tracer *trace, u64 *paths)
{
	if (SET_JUMP(&trace->worker->abort_point))
		return TRACE_NO_MEMORY;
	int status = rebuild_paths(trace, paths);
	return trace->worker->search->is_out_of_memory ? TRACE_NO_MEMORY : status;
}

/* Switch the worker from searching to tracing, rebuild the paths, and switch it back. Return the status. */
static int run_tracer(tracer *trace, u64 *paths)
{
	worker *w = trace->worker;
	search *s = w->search;
	u64 *traced_properties = allocate_zeroed(BITSET_WORDS(s->model->properties), sizeof(u64));
	if (!traced_properties)
		return TRACE_NO_MEMORY;
	if (trace->hit_kind != HIT_KEY)
		BITSET_ADD(traced_properties, trace->property);

	/* A search that ran out of memory may still have enough for a trace, but it must stay stopped. */
	s->is_abandoned |= s->is_out_of_memory;
	s->is_out_of_memory = 0;

	w->ctx.wanted = traced_properties; /* the search itself no longer evaluates a property that was hit */
	w->ctx.is_tracing = 1;             /* generate all successors, without partial-order reduction */
	int status = try_rebuild_paths(trace, paths);
	w->ctx.is_tracing = 0;
	w->ctx.wanted = s->wanted;

	clear_worker_hits(w);
	reset_buffers(w);
	deallocate(traced_properties);
	return status;
}

/* Free the memory of a tracer, which may be only partly allocated. */
static void close_tracer(tracer *trace)
{
	if (trace->levels)
		for (u32 level = 0; level < trace->level_count; level++)
			list_free(&trace->levels[level].marked);
	deallocate(trace->levels);
	deallocate(trace->last_marked);
	free_key_map(&trace->next_marks);
}

/* Write to `paths` the handles of the `level_count` states that lead to the hit of a property. Return
 * TRACE_FOUND, TRACE_NO_MEMORY, or TRACE_LOST if no such path is found.
 *
 * For HIT_KEY, the targets are instead the first `key_count` handles in `paths`, at most MAX_TRACE_TARGETS.
 * The result then has a row for each level and a column for each target.
 *
 * After `seconds`, any shortest path will do. `takes_nearest` asks for the shortcut of nearest
 * predecessors. */
int dsmc_trace(search *s, u32 property, u32 hit_kind, u32 key_count, u32 level_count, u64 *paths,
               double seconds, u32 takes_nearest)
{
	u32 target_count = hit_kind == HIT_KEY ? key_count : 1;
	tracer trace = {
		.worker = &s->workers[0],
		.hit_kind = hit_kind,
		.property = property,
		.target_count = target_count,
		.all_targets = mask_of(target_count),
		.hurry_time = seconds_now() + seconds,
		.level_count = level_count,
		.takes_nearest = takes_nearest != 0,
	};
	trace.levels = allocate_zeroed(level_count, sizeof(level_marks));
	trace.last_marked = allocate_zeroed(target_count * s->model->packed + 1, sizeof(u64));

	int status = TRACE_NO_MEMORY;
	if (trace.levels && trace.last_marked)
		status = run_tracer(&trace, paths);
	close_tracer(&trace);
	return status;
}
