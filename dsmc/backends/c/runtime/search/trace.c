/* The way to what was found: of the shortest runs the one that takes the first successor wherever
 * there is a choice. It is the run that one thread would have found first, whatever the threads did.
 *
 * Backwards, level by level, those states are marked that have a successor that is marked; then
 * forwards from the first initial state that is marked. No state needs to know its parent.
 *
 * Where a state stands for others, its canonical form is marked. The way leads through states as they
 * are, to the first successor whose form is marked: so it does not depend on which was found first.
 *
 * Marking expands every state again, so one pass serves several targets: a mark is the set of those
 * that the state leads to. When time runs short, a level ends once each target has a marked state: the
 * run is still a shortest one, but may not be the first.
 *
 * If any shortest run will do, a level marks only the *nearest* predecessor for each target: the one that
 * differs in the fewest bits from the state marked after it. A step changes few bits, so most states are
 * ruled out without being expanded. Fingerprints break ties, so the order of a level does not matter.
 */
#include "search/search.h"
#include "model/values.h"

enum { SIGNATURES = 1024, TARGETS = 16 };

/* The marked states of a level. Keys are those of canonical forms, if there are such. A set of targets
 * has one bit for each. */
typedef struct marks {
	list all; /* pairs of a key and its targets */
	u64 *slot, size; /* a hash table of those pairs; a free slot has no targets */
	u64 targets; /* of all states */
	u64 first[TARGETS]; /* the handle of the first state that leads to each */
	double position; /* of the first state in its level, from 0 to 1 */
	u64 signatures[SIGNATURES / 64]; /* one bit for each */
} marks;

typedef struct goal {
	u32 kind, property, count;
	u64 targets, keys[TARGETS];
	double hurry_at; /* the time from which one state per level and target is enough */
	int takes_nearest;
	u64 *later_bits; /* if so: for each target, the packed words of the state that was marked last */
} goal;

/* A state that leads to a target, or none if the distance is ~0. */
typedef struct predecessor {
	u64 distance, fingerprint, handle;
} predecessor;

/* The slot of a key, or the free one where it belongs. */
static u64 *find_mark(const marks *m, u64 key)
{
	u64 at = hash_key(key, 64) & (m->size - 1);
	while (m->slot[2 * at + 1] && m->slot[2 * at] != key)
		at = (at + 1) & (m->size - 1);
	return &m->slot[2 * at];
}

static int open_marks(marks *m)
{
	for (m->size = 16; m->size < m->all.count; m->size *= 2)
		;
	m->slot = allocate_zeroed(2 * m->size, sizeof(u64));
	for (u64 i = 0; m->slot && i < m->all.count; i += 2)
		copy(find_mark(m, m->all.items[i]), &m->all.items[i], 2);
	return m->slot != NULL;
}

static void close_marks(marks *m)
{
	deallocate(m->slot);
	m->slot = NULL;
}

/* Are states marked by what their handles do not tell? */
static int by_another_key(const search *s)
{
	return s->model->canonical || s->uses_fingerprints;
}

/* The key by which the state that is expanded is marked. */
static u64 mark_of(worker *w, u64 handle)
{
	u64 orbit;
	return by_another_key(w->search) ? compute_canonical_key(w, w->state, &orbit) : handle;
}

/* The same for any state. */
static u64 mark_at(worker *w, u64 handle)
{
	reset_buffers(w);
	load_state(w, handle);
	return mark_of(w, handle);
}

/* The targets that a state of the last level is. */
static u64 targets_at(worker *w, u64 key, const goal *g)
{
	u64 count;
	if (g->kind == HIT_KEY) {
		u64 own = mark_at(w, key), targets = 0;
		for (u32 i = 0; i < g->count; i++)
			targets |= (u64)(own == g->keys[i]) << i;
		return targets;
	}
	for (u32 i = 0; i < 3; i++)
		clear(w->hits[i], w->search->model->properties / 64 + 1);
	reset_buffers(w);
	if (g->kind == HIT_STATE) {
		load_state(w, key);
		check_state(w, w->state, HIT_STATE);
	} else
		list_successor_keys(w, key, &count);
	return w->hits[g->kind][g->property >> 6] >> (g->property & 63) & 1;
}

/* A hash that is much cheaper than a key, and equal for states with the same canonical form. */
static u64 signature(const model *m, const u64 *state)
{
	u64 hash = m->load ? m->load(state) : 0;
	for (u32 i = 0; !m->canonical && i < m->packed; i++)
		hash = hash_key(hash ^ state[i], 64);
	return hash % SIGNATURES;
}

/* The targets of the marked successors. Most successors are ruled out by their signature. */
static u64 targets_after(worker *w, u64 handle, const marks *later)
{
	const model *m = w->search->model;
	u64 targets = 0;
	reset_buffers(w);
	load_state(w, handle);
	m->expand(&w->ctx, w->state);
	w->outside.count = 0;
	for (const u64 *at = w->successors; at < w->ctx.out && targets != later->targets; at += m->words) {
		u64 orbit, bit = signature(m, at);
		int is_repeat = at > w->successors && same(at, at - m->words, m->words);
		if (later->signatures[bit / 64] >> bit % 64 & 1 && !is_repeat)
			targets |= find_mark(later, compute_canonical_key(w, at, &orbit))[1];
	}
	return targets;
}

/* The targets that a state leads to. The last level has no `later` marks. */
static u64 targets_of(worker *w, u64 handle, const goal *g, const marks *later)
{
	return later ? targets_after(w, handle, later) : targets_at(w, handle, g);
}

/* Mark the state that is unfolded. */
static int add_mark(worker *w, marks *m, u64 handle, u64 targets)
{
	u64 bit = signature(w->search->model, w->state), fresh = targets & ~m->targets;
	m->signatures[bit / 64] |= 1ull << bit % 64;
	m->targets |= targets;
	for (u32 i = 0; fresh; i++, fresh >>= 1)
		if (fresh & 1)
			m->first[i] = handle;
	return list_add(&m->all, mark_of(w, handle)) && list_add(&m->all, targets);
}

/* In how many packed bits the unfolded state differs from the one that was marked last for a target. */
static u64 measure_distance(const worker *w, const goal *g, u32 target)
{
	u64 words = w->search->model->packed, distance = 0;
	for (u64 i = 0; i < words; i++)
		distance += (u64)ones(w->state[i] ^ g->later_bits[target * words + i]);
	return distance;
}

/* Put a state in place of each of the `nearest` that is farther, if it leads to that one's target too.
 * Returns those targets. */
static u64 replace_farther(worker *w, u64 handle, const goal *g, const marks *later, predecessor *nearest)
{
	u64 hash = 0, targets = 0;
	reset_buffers(w);
	load_state(w, handle);
	for (u32 i = 0; i < g->count; i++) {
		u64 distance = measure_distance(w, g, i);
		if (distance > nearest[i].distance)
			continue;
		if (!hash)
			hash = fingerprint(w->search->model, w->state);
		if (distance < nearest[i].distance || hash < nearest[i].fingerprint)
			targets |= 1ull << i;
	}
	if (!targets)
		return 0;

	targets &= targets_of(w, handle, g, later);
	for (u32 i = 0; i < g->count; i++)
		if (targets >> i & 1)
			nearest[i] = (predecessor){measure_distance(w, g, i), hash, handle};
	return targets;
}

/* Mark the nearest predecessor of each target, once a level has been read. False: no memory. */
static int mark_nearest(worker *w, const goal *g, const predecessor *nearest, marks *found)
{
	u32 words = w->search->model->packed;
	for (u32 i = 0; i < g->count; i++) {
		u64 targets = 0;
		for (u32 other = 0; other < g->count; other++)
			targets |= (u64)(nearest[other].handle == nearest[i].handle) << other;
		reset_buffers(w);
		load_state(w, nearest[i].handle);
		copy(g->later_bits + i * words, w->state, words);
		if (!add_mark(w, found, nearest[i].handle, targets))
			return 0;
	}
	return 1;
}

/* The n-th of `size` offsets, alternating around `centre` and wrapping at the ends. */
static u64 offset_around(u64 centre, u64 n, u64 size)
{
	return (n & 1 ? centre + size - (n + 1) / 2 : centre + n / 2) % size;
}

/* The states of a level that are goals, or have a marked successor. If one is enough, start at that
 * successor's relative position: a level is stored roughly in the order of its parents. Fingerprint
 * records vary in length, so they can only be read in order. */
static int mark(worker *w, u32 level, const goal *g, const marks *later, marks *found)
{
	search *s = w->search;
	u64 begin = s->level_starts.items[level];
	u64 end = level + 1 < s->level_starts.count ? s->level_starts.items[level + 1] : s->states.count;
	int hurried = seconds_now() >= g->hurry_at;
	int outwards = (hurried || g->takes_nearest) && later && !s->uses_fingerprints;
	u64 centre = outwards ? (u64)(long long)(later->position * (long long)(end - begin)) : 0;
	u64 reached = 0;
	predecessor nearest[TARGETS];
	memset(nearest, 0xff, sizeof nearest);

	for (u64 i = begin, n = 0; i < end; i = next_position(s, i), n++) {
		u64 at = outwards ? begin + offset_around(centre, n, end - begin) : i;
		u64 key = get_handle(s, at);
		if (n % 1024 == 1023)
			hurried = seconds_now() >= g->hurry_at;
		if (hurried && reached == g->targets)
			break;
		u64 targets = g->takes_nearest ? replace_farther(w, key, g, later, nearest) : targets_of(w, key, g, later);
		if (!targets)
			continue;
		if (!reached || g->takes_nearest)
			found->position = (double)(long long)(at - begin) / (long long)(end - begin);
		reached |= targets;
		if (!g->takes_nearest && !add_mark(w, found, key, targets))
			return 0;
	}
	return g->takes_nearest && reached == g->targets ? mark_nearest(w, g, nearest, found) : 1;
}

/* The first successor that leads to a target; false if there is none. */
static int step(worker *w, const marks *at, u32 target, u64 *key)
{
	u64 count, i = 0;
	const u64 *found = list_successor_keys(w, *key, &count);
	while (i < count && !(find_mark(at, found[i])[1] >> target & 1))
		i++;
	if (i == count)
		return 0;
	*key = make_handle(w, w->successors + i * w->search->model->words, found[i]);
	return 1;
}

/* The paths have a row for each level and a column for each target. */
static int walk(worker *w, marks *at, u32 levels, u32 count, u64 *paths)
{
	copy(paths, at[0].first, count);
	for (u32 d = 1; d < levels; d++, paths += count) {
		if (!open_marks(&at[d]))
			return TRACE_NO_MEMORY;
		copy(paths + count, paths, count);
		for (u32 i = 0; i < count; i++)
			if (!step(w, &at[d], i, &paths[count + i]))
				return TRACE_LOST;
		close_marks(&at[d]);
	}
	return TRACE_FOUND;
}

/* Backwards, then forwards. */
OWN_FRAME static int find_way(worker *w, goal *g, marks *at, u32 levels, u64 *path)
{
	int good = TRACE_FOUND;
	for (u32 i = 0; g->kind == HIT_KEY && i < g->count; i++)
		g->keys[i] = mark_at(w, path[i]);
	for (u32 d = levels; good == TRACE_FOUND && d-- > 0;) {
		marks *later = d + 1 < levels ? &at[d + 1] : NULL;
		good = (!later || open_marks(later)) && mark(w, d, g, later, &at[d]);
		if (good && at[d].targets != g->targets)
			good = TRACE_LOST;
		if (later)
			close_marks(later);
	}
	return good == TRACE_FOUND ? walk(w, at, levels, g->count, path) : good;
}

OWN_FRAME static int find_way_or_not(worker *w, goal *g, marks *at, u32 levels, u64 *path)
{
	return AGAIN(&w->abort_point) ? TRACE_NO_MEMORY : find_way(w, g, at, levels, path);
}

/* The handles of the states of the run that decided a property. For the kind KEY, those of the runs to the
 * first `count` states in `path`, level by level. After `seconds`, any shortest run will do. */
int dsmc_trace(search *s, u32 property, u32 kind, u32 count, u32 levels, u64 *path, double seconds,
               u32 takes_nearest)
{
	worker *w = &s->workers[0];
	count = kind == HIT_KEY ? count : 1;
	goal g = {kind, property, count, (1ull << count) - 1, {0}, seconds_now() + seconds, takes_nearest != 0, NULL};
	g.later_bits = allocate_zeroed(count * s->model->packed + 1, sizeof(u64));
	u64 *wanted = allocate_zeroed(s->model->properties / 64 + 1, sizeof(u64));
	marks *at = allocate_zeroed(levels, sizeof(marks));
	int good = TRACE_NO_MEMORY;
	if (wanted && kind != HIT_KEY)
		wanted[property >> 6] |= 1ull << (property & 63);
	s->is_out_of_memory = 0; /* for the search there was too little */
	w->ctx.wanted = wanted;
	w->ctx.is_tracing = 1;
	if (wanted && at && g.later_bits)
		good = find_way_or_not(w, &g, at, levels, path);
	if (s->is_out_of_memory)
		good = TRACE_NO_MEMORY;
	for (u32 d = 0; at && d < levels; d++) {
		list_free(&at[d].all);
		close_marks(&at[d]);
	}
	for (u32 i = 0; i < 3; i++)
		clear(w->hits[i], s->model->properties / 64 + 1);
	reset_buffers(w);
	w->ctx.count = w->ctx.is_tracing = 0;
	w->ctx.wanted = s->wanted;
	deallocate(g.later_bits);
	deallocate(wanted);
	deallocate(at);
	return good;
}

/* ---- what others read */

void dsmc_stats(const search *s, u64 *numbers)
{
	numbers[0] = s->stored_count;
	for (u32 i = 0; i < s->worker_count; i++)
		numbers[0] += s->workers[i].new_count;
	numbers[1] = s->transitions;
	numbers[2] = s->initial_count;
	numbers[3] = s->dfs.paths ? s->dfs.max_depth : s->level_starts.count;
	numbers[4] = s->dfs.paths ? s->dfs.stack.count : s->stored_count - s->count_before_frontier;
	numbers[5] = s->node_count;
	numbers[6] = s->overloaded.count;
	numbers[7] = s->unreduced_count;
	for (u32 i = 0; i < s->worker_count; i++)
		numbers[7] += s->workers[i].unreduced_count;
	numbers[8] = count_spillable(s);
	numbers[9] = s->uses_fingerprints;
}

void dsmc_decided(const search *s, u32 *level, u32 *kind)
{
	memcpy(level, s->hit_levels, s->model->properties * sizeof(u32));
	memcpy(kind, s->hit_kinds, s->model->properties * sizeof(u32));
}

void dsmc_loaded(const search *s, u64 *keys)
{
	memcpy(keys, s->overloaded.items, s->overloaded.count * sizeof(u64));
}

void dsmc_load_limit(search *s, u64 limit, u64 grows)
{
	s->load_limit = limit;
	s->unbounded_since = grows;
}

/* The number of states before a level, counted up to `most`. The first level is 0. */
u64 dsmc_states_before(const search *s, u32 level, u64 most)
{
	u64 end = level < s->level_starts.count ? s->level_starts.items[level] : s->states.count;
	u64 count = 0;
	for (u64 at = 0; at < end && count < most; at = next_position(s, at))
		count++;
	return count;
}

/* The handle of a state by its number; only where a handle is one word. */
u64 dsmc_key_at(const search *s, u64 number)
{
	return s->states.items[number];
}

/* The words of a state without its boxes, and the references of these. False: no memory. */
int dsmc_state(search *s, u64 key, u64 *words)
{
	worker *w = &s->workers[0];
	const model *m = s->model;
	if (AGAIN(&w->abort_point))
		return 0;
	reset_buffers(w);
	load_state(w, key);
	copy(words, w->state, m->packed);
	for (u32 i = 0; i < m->boxes; i++) {
		shape listed = *m->shapes[i];
		listed.is_whole = 0; /* `dsmc_box` reads lists */
		words[m->packed + i] = compress_box(w, BOX(w->state[m->packed + i]), &listed);
	}
	return 1;
}

u32 dsmc_box(search *s, u32 reference, u32 *found)
{
	return read_box_leaves(s, reference, found);
}

/* Go on with the same model compiled anew. */
void dsmc_swap(search *s, const model *m)
{
	s->model = m;
}
