/* What a step of a system with backlogs drains and feeds (`backends/flows.py`). This is compiled with the
 * generated code, which first defines the constants that it shares with Python.
 *
 * A *backlog* stands for finitely many copies of a message in flight. A step *drains* it by taking a copy, and
 * *feeds* it by sending one. A cycle that drains a backlog and never feeds it cannot repeat forever.
 *
 * Backlogs have the numbers from FIRST_BACKLOG up to SUPPLIES, which come from hashes of their messages. If two
 * messages share one, a send of either feeds both. That can keep a spurious cycle, but cannot remove a real
 * one.
 */

/* The effects of one step on the backlogs. */
typedef struct flow {
	u64 drained; /* NO_SUPPLY, LOSSES or a backlog */
	box *fed;    /* backlogs and ALL_BACKLOGS; 0 if there are none */
} flow;

/* Add a word to a hash. The factor is 2^64 divided by the golden ratio, and the shift mixes its high bits down. */
UNUSED static u64 flow_hash_word(u64 hash, u64 word)
{
	hash = (hash + word + 1) * 0x9e3779b97f4a7c15ull;
	return hash ^ hash >> 29;
}

/* Add a value to a hash. It points to a box of `box_type`, or has `width` plain bits if that is NULL. */
UNUSED static u64 flow_hash(u64 hash, const u64 *value, u32 width, const shape *box_type)
{
	if (!box_type) {
		for (u32 i = 0; i < words_of(width); i++)
			hash = flow_hash_word(hash, value[i]);
		return hash;
	}

	const box *b = BOX(value[0]);
	hash = hash_items(hash, b, box_type, flow_hash);
	return flow_hash_word(hash, case_or_length(b, box_type));
}

/* Return the number of the backlog of a message with some hash. */
UNUSED static u64 flow_backlog(u64 hash)
{
	return FIRST_BACKLOG + hash % (SUPPLIES - FIRST_BACKLOG);
}

/* Record that a step feeds a backlog. The list is created on first use, since many steps send nothing. */
UNUSED static void flow_feed(ctx *c, flow *f, u64 backlog)
{
	f->fed = box_push(c, f->fed ? f->fed : box_new(c, 4, 1), &backlog, 1);
}

/* Keep the successor at `c->out`, once for each backlog that its step feeds, or just once if it feeds none.
 *
 * Each copy has the `words` of the state, and then a tag with the step's fairness `constraint` (~0 for none),
 * what it drains and what it feeds. `split_tag` in `backends/fairness.py` takes the tags apart.
 */
UNUSED static void flow_emit(ctx *c, u32 words, u64 constraint, const flow *f)
{
	u32 edges = f->fed ? f->fed->count : 1;
	for (u32 i = 0; i < edges; i++) {
		if (i)
			copy(c->out, c->out - (words + 1), words); /* repeat the previous state */
		u64 fed = f->fed ? f->fed->item[i] : NO_SUPPLY;
		u64 group = constraint + 1; /* 0 for a step without a constraint */
		c->out[words] = (group * SUPPLIES + f->drained) * SUPPLIES + fed;
		c->out += words + 1;
		if (c->out >= c->end)
			c->full(c);
	}
}
