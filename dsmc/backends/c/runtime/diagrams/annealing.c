/* Proposes an order of the levels in which those that one step uses lie close together.
 *
 * A *span* is the set of levels of one step, with a weight. Its cost is that weight times the distance between
 * its highest and its lowest level. Simulated annealing moves one level at a time to a cheap place.
 * It computes with integers, so that every compiler gives the same order.
 */
#include "diagrams/diagrams.h"

/* A level is not tried at places that cost this many temperatures more than its own. */
#define REACH 8
#define NOISE_UNIT 256

/* All arrays lie on the stack, which nothing else uses meanwhile. */
typedef struct annealer {
	u32 *order;
	u64 *place_of;
	u64 *span_ends, *spans_of;           /* the spans of each level */
	u64 *weights, *tops, *bottoms, *marks; /* of each span */
	i64 cost;
	u64 random;
	u64 work;
} annealer;

#define FIRST_SPAN(a, level) ((level) ? (a)->span_ends[(level) - 1] : 0)

/* Return about NOISE_UNIT times a number that is exponentially distributed. */
static i64 draw_noise(annealer *a)
{
	a->random = a->random * 6364136223846793005ull + 1442695040888963407ull;
	u64 bits = a->random >> 24;
	i64 noise = (i64)(bits % NOISE_UNIT);
	for (bits /= NOISE_UNIT; bits & 1; bits >>= 1)
		noise += NOISE_UNIT;
	return noise;
}

/* Exchange the levels at place `p` and the next. A span that has both keeps its ends. */
static void exchange_levels(annealer *a, u32 p)
{
	enum { HAS_UPPER = 1, HAS_BOTH };
	u32 upper = a->order[p];
	u32 lower = a->order[p + 1];
	for (u64 i = FIRST_SPAN(a, upper); i < a->span_ends[upper]; i++)
		a->marks[a->spans_of[i]] = HAS_UPPER;

	for (u64 i = FIRST_SPAN(a, lower); i < a->span_ends[lower]; i++) {
		u64 span = a->spans_of[i];
		if (a->marks[span]) {
			a->marks[span] = HAS_BOTH;
		} else if (a->tops[span] == p + 1) {
			a->tops[span]--;
			a->cost += (i64)a->weights[span];
		} else if (a->bottoms[span] == p + 1) {
			a->bottoms[span]--;
			a->cost -= (i64)a->weights[span];
		}
	}

	for (u64 i = FIRST_SPAN(a, upper); i < a->span_ends[upper]; i++) {
		u64 span = a->spans_of[i];
		if (a->marks[span] == HAS_UPPER && a->tops[span] == p) {
			a->tops[span]++;
			a->cost -= (i64)a->weights[span];
		} else if (a->marks[span] == HAS_UPPER && a->bottoms[span] == p) {
			a->bottoms[span]++;
			a->cost += (i64)a->weights[span];
		}
		a->marks[span] = 0;
	}

	a->order[p] = lower;
	a->order[p + 1] = upper;
	a->place_of[upper]++;
	a->place_of[lower]--;
	a->work += 2 + 2 * (a->span_ends[upper] - FIRST_SPAN(a, upper)) + a->span_ends[lower] - FIRST_SPAN(a, lower);
}

/* Move a level to the place with the lowest cost, after random noise is subtracted from each. */
static void move_level(annealer *a, u32 level, u32 level_count, i64 temperature)
{
	u64 home = a->place_of[level];
	i64 too_costly = a->cost + REACH * temperature;
	while (a->place_of[level] > 0 && a->cost <= too_costly)
		exchange_levels(a, (u32)a->place_of[level] - 1);

	u64 best_place = home;
	i64 best = too_costly;
	for (;;) {
		u64 at = a->place_of[level];
		i64 drawn = a->cost - temperature * draw_noise(a) / NOISE_UNIT;
		if (drawn < best) {
			best = drawn;
			best_place = at;
		}
		if (at + 1 == level_count || (at > home && a->cost > too_costly))
			break;
		exchange_levels(a, (u32)at);
	}
	while (a->place_of[level] > best_place)
		exchange_levels(a, (u32)a->place_of[level] - 1);
}

/* Fill in an annealer's arrays. `spans` has the weight, the size and the levels of each span. */
static void index_spans(diagrams *d, annealer *a, u32 level_count, const u32 *spans, u32 span_count)
{
	const u32 *word = spans;
	for (u32 span = 0; span < span_count; span++)
		word += 2 + word[1];
	u64 base = d->stack.count;
	extend_to(d, &d->stack, base + 2ull * level_count + 4ull * span_count + (u64)(word - spans));
	a->place_of = d->stack.items + base;
	a->span_ends = a->place_of + level_count;
	a->weights = a->span_ends + level_count;
	a->tops = a->weights + span_count;
	a->bottoms = a->tops + span_count;
	a->marks = a->bottoms + span_count;
	a->spans_of = a->marks + span_count;
	for (u32 p = 0; p < level_count; p++)
		a->place_of[a->order[p]] = p;

	u64 count = 0;
	word = spans;
	for (u32 span = 0; span < span_count; span++, word += 2 + word[1]) {
		a->weights[span] = word[0];
		a->tops[span] = level_count;
		for (u32 i = 0; i < word[1]; i++) {
			u64 at = a->place_of[word[2 + i]];
			a->tops[span] = at < a->tops[span] ? at : a->tops[span];
			a->bottoms[span] = at > a->bottoms[span] ? at : a->bottoms[span];
			a->spans_of[count++] = PAIR(word[2 + i], span);
		}
	}
	sort_ascending(a->spans_of, count);
	for (u32 level = 0; level < level_count; level++)
		a->span_ends[level] = find_label(a->spans_of, count, level + 1);
	for (u64 i = 0; i < count; i++)
		a->spans_of[i] = CHILD(a->spans_of[i]);
}

/* Improve an `order` of the levels, with one sweep over them for each temperature. A span has two or more. */
void anneal_order(diagrams *d, u32 *order, u32 level_count, const u32 *spans, u32 span_count,
                  const u32 *temperatures, u32 sweeps, u64 seed)
{
	u64 base = d->stack.count;
	annealer a = {.order = order, .random = seed};
	index_spans(d, &a, level_count, spans, span_count);
	for (u32 sweep = 0; sweep < sweeps; sweep++) {
		for (u32 level = 0; level < level_count; level++)
			move_level(&a, level, level_count, temperatures[sweep]);
		count_work(d, a.work / 32);
		a.work = 0;
	}
	d->stack.count = base;
}
