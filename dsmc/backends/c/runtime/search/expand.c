/* States are expanded; their successors are put into the set: first collected, then asked for, then put in
 * when their places have come from memory. */
#include "search/search.h"
#include "model/values.h"

/* ---- one state */

void check_state(worker *w, const u64 *state, u32 which)
{
	w->ctx.flags = w->hits[which];
	w->search->model->look(&w->ctx, state);
	w->ctx.flags = w->hits[HIT_STEP];
}

void check_outside_states(worker *w)
{
	u64 words = w->search->model->words, count = w->outside.count / words;
	for (u64 i = 0; i < count; i++)
		check_state(w, w->outside.items + i * words, HIT_OUTSIDE);
	w->outside.count = 0;
}

static void look_at_end(worker *w)
{
	const model *m = w->search->model;
	ctx *c = &w->ctx;
	if (c->failed)
		c->flags[m->error >> 6] |= 1ull << (m->error & 63);
	else if (m->ends) {
		if (!(c->moved & 1))
			m->rest(c, w->state);
		if (!(c->moved & 3))
			m->stuck(c, w->state);
	}
}

/* Is a successor its own key? */
static inline int are_keys(const search *s)
{
	return s->is_single_word && !s->model->canonical;
}

void begin_any_key(worker *w, const u64 *words)
{
	if (w->search->uses_fingerprints || w->search->is_single_word) {
		w->keys[w->keys_begun] = compute_key(w, words);
		w->keys_finished = ++w->keys_begun;
	} else
		begin_tree_key(w, words);
}

void begin_canonical_key(worker *w, const u64 *words)
{
	const search *s = w->search;
	if (s->model->canonical) {
		w->orbit_sizes[w->keys_begun] = s->model->canonical(&w->ctx, words, w->form);
		words = w->form;
	}
	begin_any_key(w, words);
}

void begin_successor_keys(worker *w)
{
	const model *m = w->search->model;
	if (are_keys(w->search))
		return;
	for (const u64 *first = w->successors + w->keys_begun * m->words, *at = first; at < w->ctx.out; at += m->words)
		if (m->canonical && at > first && same(at, at - m->words, m->words)) {
			/* A choice, such as that of a quorum, often makes no difference. */
			w->orbit_sizes[w->keys_begun] = w->orbit_sizes[w->keys_begun - 1];
			begin_any_key(w, w->form);
		} else
			begin_canonical_key(w, at);
}

/* The successors of a state, with their keys. */
void expand_state(worker *w, u64 handle)
{
	const model *m = w->search->model;
	ctx *c = &w->ctx;
	load_state(w, handle);
	c->moved = c->failed = 0;
	m->expand(c, w->state);
	begin_successor_keys(w);
	look_at_end(w);
	if (w->outside.count)
		check_outside_states(w);
}

const u64 *list_successor_keys(worker *w, u64 handle, u64 *count)
{
	const model *m = w->search->model;
	reset_buffers(w);
	expand_state(w, handle);
	finish_keys(w);
	*count = (u64)(w->ctx.out - w->successors) / m->words;
	return are_keys(w->search) ? w->successors : w->keys;
}

/* ---- many states */

static void keep(worker *w, u64 key, u64 hash, const u64 *words)
{
	search *s = w->search;
	u64 which = hash >> SHARD_SHIFT;
	if (!append_state(w, words, key, &w->new_states))
		STORE(&s->is_out_of_memory, 1);
	w->new_count++;
	w->found_count++;
	w->needs_growth |= (u32)is_full(&s->visited, &s->visited.sub[which], ++w->added_keys[which] * w->search->task_threads);
	if (s->model->decides)
		check_state(w, words, HIT_STATE);
	if (s->model->load)
		w->has_overloaded |= s->model->load(words) > s->load_limit;
}

/* A successor was put into the set. */
static void keep_successor(worker *w, const u64 *keys, u64 which)
{
	const search *s = w->search;
	keep(w, keys[which], w->probes[which & (PROBE_WINDOW - 1)].hash, w->successors + which * s->model->words);
	w->unreduced_count += s->model->canonical ? w->orbit_sizes[which] : 1;
	if (w->needs_growth)
		grow_tables(w);
}

/* Put a key into the set: was it new? */
static inline int put_key(worker *w, u64 hash, u64 key)
{
	search *s = w->search;
	int found;
	while ((found = set_put(&s->visited, hash, key, w->search->task_threads > 1)) == NO_ROOM && !LOAD(&s->is_out_of_memory))
		grow_tables(w);
	return found == NEW;
}

/* Put a successor into the set that is on its way. */
static inline void look_up(worker *w, const u64 *keys, u64 which, narrowing n)
{
	const pending_probe *f = &w->probes[which & (PROBE_WINDOW - 1)];
	int shared = w->search->task_threads > 1;
	int found = n.mask ? narrow_put_near((u32 *)f->line, rest_in(n, f->hash) + 1, shared)
	                   : put_near(f->line, keys[which] + 1, shared);
	if (LIKELY(found == THERE))
		return;
	if (found == NEW || put_key(w, f->hash, keys[which]))
		keep_successor(w, keys, which);
}

/* Ask for the places of the successors that have none yet: they will have come when they are needed.
 * Asking and looking take turns, so that the one does not wait for the other. If the tables grow
 * meanwhile, this is begun anew.
 */
static inline void locate_in(worker *w, const u64 *keys, u64 count, narrowing n)
{
	const table *set = &w->search->visited;
	u64 at = w->prefetched_count, behind = w->probed_count, lines = set->lines;
	u32 bits = set->bits, grown = set->grown;
	for (; at < count; at++) {
		if (at - behind == PROBE_WINDOW)
			look_up(w, keys, behind++, n);
		if (set->grown != grown)
			break;
		u64 hash = hash_key(keys[at], bits);
		pending_probe f = {hash, set->sub[hash >> SHARD_SHIFT].key + line_in(lines, hash)};
		PREFETCH(f.line);
		w->probes[at & (PROBE_WINDOW - 1)] = f;
	}
	w->prefetched_count = at;
	w->probed_count = behind;
}

static void locate(worker *w, const u64 *keys, u64 count)
{
	while (w->prefetched_count < count)
		if (w->search->visited.rest)
			locate_in(w, keys, count, narrowing_of(&w->search->visited));
		else
			locate_in(w, keys, count, (narrowing){0, 0});
}

static void put_collected(worker *w)
{
	const u64 *keys = are_keys(w->search) ? w->successors : w->keys;
	u64 count = (u64)(w->ctx.out - w->successors) / w->search->model->words;
	finish_keys(w);
	w->prefetched_count = w->probed_count = 0;
	locate(w, keys, count);
	while (w->probed_count < count)
		look_up(w, keys, w->probed_count++, narrowing_of(&w->search->visited));
	w->keys_begun = w->keys_finished = 0;
	w->ctx.out = w->successors;
	if (LOAD(&w->search->barrier.waiting))
		grow_tables(w);
}

void store_successors(worker *w)
{
	put_collected(w);
	reset_buffers(w);
}

/* The way through the step that is under way has choices of its own. */
void store_successors_early(worker *w)
{
	search *s = w->search;
	ctx under_way = w->ctx;
	w->ctx.choice = allocate(w->ctx.room * CHOICE_BYTES);
	if (!w->ctx.choice) {
		w->ctx.choice = under_way.choice;
		abort_out_of_memory(w);
	}
	begin_successor_keys(w);
	check_outside_states(w);
	if (s->dfs.no_properties)
		w->ctx.wanted = s->dfs.no_properties;
	put_collected(w);
	report_found_states(w);
	deallocate(w->ctx.choice);
	w->ctx.choice = under_way.choice;
	w->ctx.room = under_way.room;
	w->ctx.made = under_way.made;
	w->ctx.at = under_way.at;
	w->ctx.wanted = under_way.wanted;
}

void store_full_batch(worker *w)
{
	if ((u64)(w->ctx.out - w->successors) >= w->search->batch_words)
		store_successors(w);
}
