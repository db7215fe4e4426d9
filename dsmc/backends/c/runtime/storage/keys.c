/* Converts between states, their keys and their handles, for each of the three ways to store states.
 *
 *   store         key                          in `search.states`   handle
 *   single word   the state itself             the key              the key
 *   exact         its tree (`compression.c`)   the key              the key
 *   fingerprints  its hash (`fingerprints.c`)  its record           the position of the record (`records.c`)
 *
 * A *key* stands for a state in the visited set. A *handle* is a word from which the state can be rebuilt. A
 * *record* is a serialised state, and a *position* is an index into `search.states`. A model has the function
 * `canonical` only under symmetry. It writes the canonical form of a state to its last argument.
 *
 * Correctness: under symmetry, the visited set has the key of a state's canonical form. But unless
 * `search.stores_forms` is set, the state itself must be expanded, so its handle is not that key.
 */
#include "search/search.h"

/* Marks the handle of a record that is in `search.trace_records`, and not in `search.states`. */
#define TRACE_RECORD_FLAG (1ull << 63)

/* Return the key of a state, without regard to symmetry. */
u64 compute_key(worker *w, const u64 *state)
{
	if (w->search->is_single_word)
		return state[0];
	if (w->search->uses_fingerprints)
		return fingerprint(w->search->model, state);
	return compress_state(w, state);
}

/* Return the key that stands for a state in the visited set. Under symmetry that is the key of its canonical
 * form, and `orbit_size` receives the number of states with that form. */
u64 compute_canonical_key(worker *w, const u64 *state, u64 *orbit_size)
{
	const model *m = w->search->model;
	if (!m->canonical)
		return compute_key(w, state);
	*orbit_size = m->canonical(&w->ctx, state, w->form);
	return compute_key(w, w->form);
}

/* Rebuild the state of a handle in `w->state`. The values that it points to, such as bags, live until
 * `reset_buffers`. */
void load_state(worker *w, u64 handle)
{
	search *s = w->search;
	if (s->is_single_word)
		w->state[0] = handle;
	else if (!s->uses_fingerprints)
		decompress_state(w, handle);
	else if (handle & TRACE_RECORD_FLAG) /* it is from `make_handle`, and not that of a stored state */
		read_record(w, s->trace_records.items + (handle & ~TRACE_RECORD_FLAG));
	else
		read_record(w, s->states.items + handle);
}

/* Append a state to a list in the format of `search.states`. `key` is its key in the visited set. Return
 * false if memory runs out. */
int append_state(worker *w, const u64 *state, u64 key, list *states)
{
	const search *s = w->search;
	if (s->uses_fingerprints) {
		if (s->stores_forms) {
			s->model->canonical(&w->ctx, state, w->form);
			state = w->form;
		}
		return write_record(s->model, state, states);
	}

	if (s->model->canonical && !s->stores_forms)
		key = compute_key(w, state); /* that of the state itself, in place of its form's */
	return list_add(states, key);
}

/* Return a handle for a state of a trace, which need not be a stored state. `key` is its key in the visited
 * set. The worker aborts if memory runs out. */
u64 make_handle(worker *w, const u64 *state, u64 key)
{
	search *s = w->search;
	if (!s->uses_fingerprints)
		return s->model->canonical ? compute_key(w, state) : key;

	/* A hash cannot be turned back into a state, so keep a record in a separate list, and flag its
	 * position. */
	u64 position = s->trace_records.count;
	if (!write_record(s->model, state, &s->trace_records))
		abort_out_of_memory(w);
	return position | TRACE_RECORD_FLAG;
}

/* Return the handle of the state at a position in `s->states`. */
u64 get_handle(const search *s, u64 position)
{
	return s->uses_fingerprints ? position : s->states.items[position];
}

/* Return the position of the state after the one at `position` in `s->states`.
 *
 * The start of that list may be mapped from a file (`spill.c`). A scan releases the memory of each such block
 * when it leaves it, so that reading the file does not fill the memory again. */
u64 next_position(const search *s, u64 position)
{
	u64 length = s->uses_fingerprints ? s->states.items[position] : 1; /* a record starts with its length */
	u64 next = position + length;
	if (!LIKELY(next / SPILL_BLOCK_WORDS == position / SPILL_BLOCK_WORDS))
		release_block(s, position / SPILL_BLOCK_WORDS);
	return next;
}
