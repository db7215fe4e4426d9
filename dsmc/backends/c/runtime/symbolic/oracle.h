/* Asks Python about the terms and constraints that a zone cannot express (`search/handles/oracle.py`).
 *
 * A *path* is one way through a step (`paths.h`). It starts from a state's *store*, which has *terms* over
 * unknowns, and constraints on those. A *handle* is a small integer or names a term. The path keeps its
 * constraints in a *zone*, whose *nodes* are the unknowns, until it leaves that for a *condition* in Python. To
 * *fork* is to continue once for each outcome.
 *
 * Python gives each term, condition and store an *id*. A question is a few words, and its answer has 32 bits.
 * A longer answer is the id of a *table* of words, which stays in memory until the search ends.
 *
 * The oracle is called like an observer of histories, so the runtime caches its answers. That is right because
 * a question has all that its answer depends on. Python writes a table once, before it answers. Other workers
 * get that answer under the lock of the shared cache, which orders their reads after the write.
 *
 * The ids depend on which worker has asked first, so nothing may be ordered by them.
 */

/* Ask the oracle a question with any number of arguments. If Python fails, this does not return. */
static inline u32 ask_about(ctx *c, u32 question, const u64 *arguments, u32 count)
{
	return c->observe(c, ORACLE, question, arguments, count);
}

/* Ask the oracle a question with at most four arguments. The unused ones are 0. */
static inline u32 ask(ctx *c, u32 question, u64 first, u64 second, u64 third, u64 fourth)
{
	u64 arguments[4];
	arguments[0] = first;
	arguments[1] = second;
	arguments[2] = third;
	arguments[3] = fourth;
	return ask_about(c, question, arguments, 4);
}

/* End this search without a result, because a fixed limit is reached. The engine in Python takes over.
 * This does not return. It has a result only so that generated code can use it in an expression. */
static i64 refuse(ctx *c)
{
	return ask(c, ASK_REFUSE, 0, 0, 0, 0);
}

/* Return the words of a table. Its address takes two questions, since an answer has only 32 bits.
 * Their second argument is the position of the lowest bit that is wanted. */
static const u64 *find_table(ctx *c, u32 table_id)
{
	u64 low_half = ask(c, ASK_ADDRESS, table_id, 0, 0, 0);
	u64 high_half = ask(c, ASK_ADDRESS, table_id, 32, 0, 0);
	return (const u64 *)(address)((high_half << 32) | low_half);
}

/* Fork on a table that has the number of outcomes, and then a row for each. Return the row of this path. */
static const u64 *fork_on_table(ctx *c, u32 table_id, u32 row_words)
{
	const u64 *table = find_table(c, table_id);
	u32 row = fork_path(c, table[0]);
	return table + 1 + row * row_words;
}

/* Return Python's id for the words of a store. */
static u32 find_store_id(ctx *c, const u64 *store, u32 words)
{
	return ask_about(c, ASK_STORE, store, words);
}

/* Return Python's id for the term of a handle. The small integers, from LOW on, have the first ids. */
static inline u32 get_term_id(const path *p, i64 handle)
{
	return IS_LITERAL(handle) ? (u32)(handle - LOW) : p->term_ids[TERM_INDEX(handle)];
}

/* Return the handle of a term in Python, and add it to the path's terms if it is new. */
static i64 intern_term_id(ctx *c, path *p, u32 id)
{
	if (id < SMALL - LOW)
		return (i64)id + LOW; /* a small integer */
	for (u32 i = 0; i < p->term_count; i++)
		if (p->term_ids[i] == id)
			return TERM_HANDLE(i);

	if (p->term_count == MOST_TERMS)
		refuse(c);
	p->term_ids[p->term_count] = id;
	return TERM_HANDLE(p->term_count++);
}

/* Return how many of Python's unknowns come before those for the nodes of a path.
 *
 * The first unknowns must be the nodes of the state's store, so that the paths from a state can be compared.
 * Usually those are the path's first nodes too, and none is reserved. But if a sum has shifted them
 * (`is_moved`), the originals need unknowns of their own: one for each term of the store.
 */
static inline u32 count_reserved_unknowns(const path *p)
{
	return p->is_moved ? count_terms(p->store) : 0;
}

/* Return Python's id for the constraints in the zone of a path. It is never 0. */
static u32 find_condition_id(ctx *c, path *p)
{
	box *question = pack_zone(c, &p->zone, p->zone.nodes);
	if (count_reserved_unknowns(p)) {
		/* A sum has shifted the nodes of the state's store, to which the condition must still refer.
		 * So append the value of each original node, as a difference of the present ones. */
		term_tree original;
		find_stored_nodes(c, p, &original);
		for (u32 node = 1; node < original.count; node++) {
			u64 plus = original.nodes[node].plus;
			u64 minus = original.nodes[node].minus;
			u64 offset = (u64)original.nodes[node].offset;
			question = box_push(c, question, &plus, 1);
			question = box_push(c, question, &minus, 1);
			question = box_push(c, question, &offset, 1);
		}
	}
	return ask_about(c, ASK_CONDITION, question->item, question->count);
}

/* Hand the terms and constraints of the current path over to Python, if it is still in its zone.
 * Return the path. All handles keep their meaning. */
static path *leave_zone(ctx *c)
{
	path *p = get_path(c);
	if (!IS_IN_ZONE(p))
		return p;
	for (u32 i = 0; i < p->term_count; i++) {
		difference d = get_difference(p, TERM_HANDLE(i));
		p->term_ids[i] = ask(c, ASK_TERM, d.plus, d.minus, (u64)d.offset, count_reserved_unknowns(p));
	}
	p->condition = find_condition_id(c, p);
	return p;
}

/* Let Python execute an operation on two handles, and fork on its outcomes. Return the handle of the result.
 * A range error sets `c->broken`. */
static i64 apply_operation(ctx *c, u64 operation, i64 a, i64 b)
{
	enum { ROW_RESULT, ROW_CONDITION, ROW_WORDS };
	path *p = leave_zone(c);

	/* A sum is the same under every condition, so one cached answer can serve them all. */
	u32 condition = operation == DO_ADD || operation == DO_SUBTRACT ? 0 : p->condition;
	u32 answer = ask(c, ASK_APPLY, operation, condition, get_term_id(p, a), get_term_id(p, b));

	/* The lowest bit says whether the other bits are the only result, or a table of outcomes. */
	u32 result;
	if (answer & 1) {
		result = answer >> 1;
	} else {
		const u64 *outcome = fork_on_table(c, answer >> 1, ROW_WORDS);
		result = (u32)outcome[ROW_RESULT];
		p->condition = (u32)outcome[ROW_CONDITION];
	}

	if (result == NO_RESULT)
		c->broken = 1;
	return c->broken ? 0 : intern_term_id(c, p, result);
}
