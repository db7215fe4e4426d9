/* The model of the compilers' self-test (`probe.py`). It follows `model/model.h` and `model/values.h`.
 *
 * A state is a number that crosses a word boundary, and a bag of at most two bits. Every number below
 * SEEDS is initial, so the first level is large enough for several threads.
 */
enum { SEEDS = 4096, TARGETS = 1000, WORDS = 3, AT = 58, WIDTH = 13, BAG = 2 };

static const struct { u32 count, room; u64 item[1]; } empty_bag = {0, 0, {0}};
static const shape bag_shape = {0, 1, 0, 0, 0, 0};

static void add_state(ctx *c, u64 number, const box *bag)
{
	clear(c->out, WORDS);
	set_bits(c->out, AT, WIDTH, number);
	c->out[BAG] = WORD(bag);
	c->out += WORDS;
	if (c->out >= c->end)
		c->full(c);
}

static void initial(ctx *c)
{
	restart(c);
	do {
		c->at = 0;
		add_state(c, choose(c, SEEDS), (const box *)&empty_bag);
	} while (again(c));
}

static void expand(ctx *c, const u64 *state)
{
	u64 number = bits(state, AT, WIDTH);
	const box *bag = BOX(state[BAG]);
	if (number >= SEEDS)
		return;
	if (!bag->count) {
		add_state(c, (u64)(SEEDS + modulo(quotient(-7 * (i64)number, 5), TARGETS)), bag);
		c->count++;
	}
	if (bag->count == 2 || ones(number) != 3 || lowest(number) == 1)
		return;
	restart(c);
	do {
		c->at = 0;
		u64 bit = choose(c, 2);
		add_state(c, number, bag_add(c, bag, &bit, &bag_shape));
		c->count++;
	} while (again(c));
}

/* The first property is violated in the third level. The second, for range errors, holds. */
static void look(ctx *c, const u64 *state)
{
	if (c->wanted[0] & 1 && BOX(state[BAG])->count == 2)
		c->flags[0] |= 1;
}

static const shape *const shapes[] = {&bag_shape};
const model dsmc_model = {
	.words = WORDS, .packed = 2, .bits = AT + WIDTH, .boxes = 1, .properties = 2, .error = 1, .decides = 1,
	.shapes = shapes, .initial = initial, .expand = expand, .look = look,
};

/* ---- A search without the runtime, which the system compiler takes seconds to build */

enum { ROOM = 1 << 14 };

typedef struct workspace {
	ctx c;
	u64 states[ROOM * WORDS], heap[ROOM], flags, wanted;
	u64 choices[2];
	u32 seen[1 << WIDTH];
	settings settings;
} workspace;

const u64 probe_workspace_bytes = sizeof(workspace);

/* Mark a state as visited, and return whether it is new. A bag is known by its bits in order. */
static int visit(workspace *w, const u64 *state)
{
	const box *bag = BOX(state[BAG]);
	u32 code = 1, *seen = &w->seen[bits(state, AT, WIDTH)];
	for (u32 i = 0; i < bag->count; i++)
		code = 2 * code + (u32)bag->item[i];
	int is_new = !(*seen >> code & 1);
	*seen |= 1u << code;
	return is_new;
}

/* Search in a zeroed workspace. Write the states, the transitions and the level of the violation. */
void probe_search(workspace *w, u64 *counts)
{
	ctx *c = &w->c;
	u64 *level = w->states, *end = level + ROOM * WORDS;
	c->out = level, c->end = end;
	c->heap = (char *)w->heap, c->heap_end = (char *)(w->heap + ROOM);
	c->choice = w->choices, c->room = 1;
	c->flags = &w->flags, c->wanted = &w->wanted;
	c->settings = &w->settings;
	w->wanted = 1;
	dsmc_model.initial(c);
	for (u64 depth = 1; level < c->out; depth++) {
		for (u64 *next = c->out; level < next; level += WORDS)
			if (visit(w, level)) {
				counts[0]++;
				dsmc_model.look(c, level);
				dsmc_model.expand(c, level);
			}
		if (w->flags && !counts[2])
			counts[2] = depth;
	}
	counts[1] = c->count;
}
