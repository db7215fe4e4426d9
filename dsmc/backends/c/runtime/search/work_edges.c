/* Records the edges of work during a breadth-first search, and afterwards looks for a cycle among them.
 *
 * Terms:
 *
 *   work       the steps that keep a system from being at rest; faults and requests are no work
 *   key        64 bits that stand for a state in the visited set; under symmetry, for its canonical form
 *   idle step  a step of work that leads to the same key
 *
 * Data: each expanded state adds a *record* to its worker's list: its key, a header, and the keys of its
 * successors by work. Those keys are computed in batches, so a new record first has the positions of the
 * successors in the buffer. The header has the number of edges, and the marks of the search for a cycle.
 *
 * Correctness: WORK_ACYCLIC means that no endless path consists of work, even with idle steps. That needs:
 *
 * 1. a record for every stored state (`index_records`), which a resumed or unfinished search lacks;
 * 2. an edge for every step of work. Generated code counts the steps that it drops because they change
 *    nothing or leave `explore while`, so `add_work_record` notices them;
 * 3. keys that are exact, and no fingerprints (`dsmc_record_work`);
 * 4. no range error, which hides steps. The caller tests that.
 *
 * Whatever goes wrong here, including a lack of memory, only ends the recording. The search goes on.
 */
#include "search/search.h"

/* The results of `dsmc_find_work_cycle` (`WorkEdges` in Python). */
enum { WORK_UNKNOWN, WORK_ACYCLIC, WORK_CYCLIC };

typedef struct work_record {
	u64 key;
	u32 edge_count;
	u32 mark; /* UNVISITED, FINISHED_RECORD, or else 1 + the number of edges that the path has followed */
	u64 targets[];
} work_record;

#define RECORD_HEAD_WORDS 2
#define UNVISITED 0
#define FINISHED_RECORD (~0u)
#define STEPS_BETWEEN_POLLS 65536

/* Return the record at an offset of a worker's list. */
static inline work_record *get_work_record(const worker *w, u64 offset)
{
	return (work_record *)(w->work_records.items + offset);
}

/* Return the offset of the record after the one at `offset`. */
static inline u64 skip_work_record(const worker *w, u64 offset)
{
	return offset + RECORD_HEAD_WORDS + get_work_record(w, offset)->edge_count;
}

/* ---- Recording */

/* Record the edges of work from now on. Call it before `dsmc_begin`, and only for a model that sets
 * `ctx.work_words` and `ctx.work_count`. */
void dsmc_record_work(search *s)
{
	s->records_work = !s->uses_fingerprints;
}

/* Stop recording, for good. Any worker may call this. Each frees its own records with its next batch. */
void give_up_work_records(search *s)
{
	STORE(&s->records_work, 0);
}

/* Stop recording, and free all records at once. Call it between time slices. */
void dsmc_drop_work(search *s)
{
	give_up_work_records(s);
	for (u32 i = 0; i < s->worker_count; i++)
		list_free(&s->workers[i].work_records);
}

/* Return the key under which the loaded state, which has this handle, is in the visited set. */
static u64 find_loaded_key(worker *w, u64 handle)
{
	const search *s = w->search;
	int is_initial = s->level_starts.count == 1; /* an initial state is never replaced by its form */
	if (!s->model->canonical || (s->stores_forms && !is_initial))
		return handle;
	u64 orbit_size;
	return compute_canonical_key(w, w->state, &orbit_size);
}

/* Add the record of the state that was just expanded. Before that, the buffer had `words_before` words, and
 * the worker had counted `steps_before` steps. */
void add_work_record(worker *w, u64 handle, u64 words_before, u64 steps_before)
{
	search *s = w->search;
	u64 first = words_before / s->model->words;
	u64 edge_count = (w->ctx.work_words - words_before) / s->model->words;
	int has_dropped_step = w->ctx.work_count - steps_before != edge_count;

	u64 offset = w->work_records.count;
	u64 end = offset + RECORD_HEAD_WORDS + edge_count;
	if (has_dropped_step || !list_reserve(&w->work_records, end)) {
		give_up_work_records(s);
		return;
	}

	work_record *record = get_work_record(w, offset);
	record->key = find_loaded_key(w, handle);
	record->edge_count = (u32)edge_count;
	record->mark = UNVISITED;
	for (u64 i = 0; i < edge_count; i++)
		record->targets[i] = first + i;
	w->work_records.count = end;
}

/* Replace the positions in the new records by the `keys` of the buffered successors. */
void resolve_work_records(worker *w, const u64 *keys)
{
	if (!LOAD(&w->search->records_work)) {
		list_free(&w->work_records);
		return;
	}

	u64 offset = w->resolved_work_words;
	for (; offset < w->work_records.count; offset = skip_work_record(w, offset)) {
		work_record *record = get_work_record(w, offset);
		for (u32 i = 0; i < record->edge_count; i++) {
			record->targets[i] = keys[record->targets[i]];
			if (record->targets[i] == record->key)
				give_up_work_records(w->search); /* an idle step, which may or may not hide a loop */
		}
	}
	w->resolved_work_words = offset;
}

/* ---- Looking for a cycle */

/* A depth-first search of the records. Its memory is less than theirs. */
typedef struct cycle_search {
	search *search;
	work_record **slots; /* a hash table of the records by their keys, with linear probing */
	u64 slot_count;
	list path;           /* the addresses of the records that lead to the current one */
	u64 step_count;
	double deadline;
} cycle_search;

/* Count a step, and now and then return true if the time is up or the search was cancelled. */
static inline int must_leave_records(cycle_search *dfs)
{
	if (LIKELY(++dfs->step_count % STEPS_BETWEEN_POLLS))
		return 0;
	return LOAD(&dfs->search->settings.is_cancelled) || seconds_now() > dfs->deadline;
}

/* Return the slot of the record with a key, or else the empty one where it belongs. */
static inline work_record **find_record_slot(const cycle_search *dfs, u64 key)
{
	u64 index = hash_key(key, 64) % dfs->slot_count;
	while (dfs->slots[index] && dfs->slots[index]->key != key) {
		if (++index == dfs->slot_count)
			index = 0;
	}
	return &dfs->slots[index];
}

/* Enter all records into the table. Return whether there is one for each stored state. */
static int index_records(cycle_search *dfs)
{
	const search *s = dfs->search;
	u64 distinct_keys = 0;
	for (u32 i = 0; i < s->worker_count; i++) {
		const worker *w = &s->workers[i];
		for (u64 offset = 0; offset < w->work_records.count; offset = skip_work_record(w, offset)) {
			if (must_leave_records(dfs))
				return 0;
			work_record *record = get_work_record(w, offset);
			work_record **slot = find_record_slot(dfs, record->key);
			distinct_keys += *slot == NULL;
			*slot = record;
		}
	}
	return distinct_keys == s->stored_count;
}

/* Follow all edges from an unvisited record, and return what that shows. */
static int follow_work_edges(cycle_search *dfs, work_record *record)
{
	record->mark = 1;
	while (!must_leave_records(dfs)) {
		u32 followed = record->mark - 1;
		if (followed == record->edge_count) {
			record->mark = FINISHED_RECORD;
			if (!dfs->path.count)
				return WORK_ACYCLIC;
			record = (work_record *)(address)dfs->path.items[--dfs->path.count];
			continue;
		}

		record->mark++;
		work_record *target = *find_record_slot(dfs, record->targets[followed]);
		if (!target)
			return WORK_UNKNOWN;
		if (target->mark == FINISHED_RECORD)
			continue;
		if (target->mark != UNVISITED)
			return WORK_CYCLIC; /* it is on the path */

		if (!list_add(&dfs->path, WORD(record)))
			return WORK_UNKNOWN;
		record = target;
		record->mark = 1;
	}
	return WORK_UNKNOWN;
}

/* Search from every record, since a fault or a request may be needed to reach a cycle. */
static int follow_all_work_edges(cycle_search *dfs)
{
	const search *s = dfs->search;
	for (u32 i = 0; i < s->worker_count; i++) {
		const worker *w = &s->workers[i];
		for (u64 offset = 0; offset < w->work_records.count; offset = skip_work_record(w, offset)) {
			work_record *record = get_work_record(w, offset);
			if (record->mark != UNVISITED)
				continue;
			int result = follow_work_edges(dfs, record);
			if (result != WORK_ACYCLIC)
				return result;
		}
	}
	return WORK_ACYCLIC;
}

/* Return whether the edges of work of an exhausted search have a cycle, if that is found within some time.
 * The records are freed. */
int dsmc_find_work_cycle(search *s, double seconds)
{
	cycle_search dfs = {.search = s, .deadline = seconds_now() + seconds};
	dfs.slot_count = s->stored_count + s->stored_count / 2 + 1;
	if (s->records_work)
		dfs.slots = allocate_zeroed(dfs.slot_count, sizeof *dfs.slots);

	int result = WORK_UNKNOWN;
	if (dfs.slots && index_records(&dfs))
		result = follow_all_work_edges(&dfs);

	deallocate(dfs.slots);
	list_free(&dfs.path);
	dsmc_drop_work(s);
	return result;
}
