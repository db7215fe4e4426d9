/* A stand-in for the generated code around `canonical.h` and `ranking.h` (test_model_headers.py).
 *
 * A state is one word with a digit of 4 bits for each of four names. Signatures say nothing, so all names tie.
 * Each function at the end returns whether its check has passed.
 */
typedef unsigned short u16;
enum { NAMES = 4, KINDS = 1, STATE_WORDS = 1, COMPLETE = 0 };
#define ALL 24ull
static const u32 first_name[] = {0, NAMES};
static const u16 kind_of[NAMES] = {0};
static const u16 ordinal_of[] = {0, 1, 2, 3};
static const char separable[] = {0};

#include "model/canonical.h"

/* The arena has two chunks, and each renaming changes to the other one. */
enum { CHUNK_BYTES = 8 };
static char chunks[2][CHUNK_BYTES];
static int is_arena_damaged;

static void change_chunk(ctx *c)
{
	is_arena_damaged |= c->heap + CHUNK_BYTES != c->heap_end;
	c->heap = chunks[c->heap == chunks[0]];
	c->heap_end = c->heap + CHUNK_BYTES;
}

static u64 rename_part_0(u64 value, const u16 *renaming)
{
	u64 renamed = 0;
	for (u32 name = 0; name < NAMES; name++)
		set_bits(&renamed, 4 * renaming[name], 4, bits(&value, 4 * name, 4));
	return renamed;
}

static void rename_all(ctx *c, const u64 *state, u64 *renamed, const u16 *renaming)
{
	change_chunk(c);
	*renamed = rename_part_0(*state, renaming);
}

static int is_automorphism(ctx *c, const u64 *state, const u16 *renaming)
{
	change_chunk(c);
	return *state == rename_part_0(*state, renaming);
}

static void add_unary_facts(const u64 *state, u64 *signatures) {}
static void refine(const u64 *state, const u64 *previous, u64 *signatures) {}
static int state_compare(const u64 *a, const u64 *b) { return compare(a, b, STATE_WORDS); }

/* The two parts are the high and the low halves of the digits. All of them share two entries of the cache. */
#define HIGH_HALVES 0xcccc
#define LOW_HALVES 0x3333
#define EACH_PART(DO) DO(0, *s & HIGH_HALVES) DO(1, *s & LOW_HALVES)
#define rename_part_1 rename_part_0
#define RANKING_BITS 1
#define IS_REST_BLANK(s) 1
#define COPY_STATE(out, s) (*(out) = *(s))
static u16 renamings[ALL][NAMES];

#include "model/ranking.h"
#undef canonical

static settings options;
static ranking cache[1 << RANKING_BITS];
static ctx context = {.heap = chunks[0], .heap_end = chunks[1], .settings = &options, .rankings = cache};

int ties_free_boxes_only_within_a_chunk(void)
{
	u64 state = 0x3142;
	u64 form;
	return canonical(&context, &state, &form) == ALL && form == 0x1234 && !is_arena_damaged;
}

int collisions_in_the_cache_change_no_ranking(void)
{
	u16 renaming[] = {0, 1, 2, 3};
	for (u32 i = 0; i < ALL; i++) {
		for (u32 name = 0; name < NAMES; name++)
			renamings[i][name] = renaming[name];
		next_permutation(renaming, NAMES);
	}

	/* In steps of 4, successive states often differ only in the first part. */
	for (u64 state = 1; state < 0x1000; state += 4) {
		u64 expected = find_least_renamings(rename_part_0, state & HIGH_HALVES, mask_of(ALL));
		expected = find_least_renamings(rename_part_1, state & LOW_HALVES, expected);
		if (find_candidates(&context, &state) != expected)
			return 0;
	}
	return 1;
}

static int is_abandoned;
static void note_abandonment(ctx *c) { is_abandoned = 1; }

int ties_can_be_cancelled(void)
{
	u64 state = 0x3142;
	u64 form;
	options.is_cancelled = 1;
	context.abandon = note_abandonment;
	canonical(&context, &state, &form);
	return is_abandoned;
}
