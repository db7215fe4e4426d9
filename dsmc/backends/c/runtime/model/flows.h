/* What a step of a system with backlogs drains and feeds (`backends/flows.py`). This is compiled with the
 * generated code, which first defines the constants that it shares with Python.
 *
 * A backlog is known by a hash of its message. If two messages share one, a send of either feeds both.
 * That can keep a spurious cycle, but cannot remove a real one. */

typedef struct flow {
	u64 drained; /* NO_SUPPLY, LOSSES or a backlog */
	box *fed;    /* backlogs and ALL_BACKLOGS; 0 if there are none */
} flow;

UNUSED static u64 flow_hash_word(u64 hash, u64 word)
{
	hash = (hash + word + 1) * 0x9e3779b97f4a7c15ull;
	return hash ^ hash >> 29;
}

/* Add a value to a hash. It is a box if it has a shape, and otherwise has so many bits. */
UNUSED static u64 flow_hash(u64 hash, const u64 *value, u32 width, const shape *of)
{
	if (!of) {
		for (u32 i = 0; i < words_of(width); i++)
			hash = flow_hash_word(hash, value[i]);
		return hash;
	}

	const box *b = BOX(value[0]);
	if (!of->cases) {
		for (u32 i = 0; i < b->count; i++)
			hash = flow_hash(hash, b->item + i * words_of(of->bits), of->bits, of->of);
		return flow_hash_word(hash, b->count);
	}

	u64 variant = b->item[0];
	for (u32 i = 0; i < of->counts[variant]; i++) {
		const part *field = of->parts[variant] + i;
		hash = flow_hash(hash, b->item + field->at, field->bits, field->of);
	}
	return flow_hash_word(hash, variant);
}

UNUSED static u64 flow_backlog(u64 hash)
{
	return FIRST_BACKLOG + hash % (SUPPLIES - FIRST_BACKLOG);
}

UNUSED static void flow_feed(ctx *c, flow *f, u64 backlog)
{
	f->fed = box_push(c, f->fed ? f->fed : box_new(c, 4, 1), &backlog, 1);
}

/* Keep the successor at `c->out`, once for each backlog that its step feeds, or just once if it feeds none.
 * `split_tag` in `backends/fairness.py` takes the tags apart. */
UNUSED static void flow_emit(ctx *c, u32 words, u64 constraint, const flow *f)
{
	u32 edges = f->fed ? f->fed->count : 1;
	for (u32 i = 0; i < edges; i++) {
		if (i)
			copy(c->out, c->out - (words + 1), words);
		u64 fed = f->fed ? f->fed->item[i] : NO_SUPPLY;
		u64 group = constraint + 1; /* 0 for a step without a constraint */
		c->out[words] = (group * SUPPLIES + f->drained) * SUPPLIES + fed;
		c->out += words + 1;
		if (c->out >= c->end)
			c->full(c);
	}
}
