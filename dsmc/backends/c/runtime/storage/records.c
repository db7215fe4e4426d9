/* States as records, where only the fingerprints of states are in the set. A record is its length in words,
 * the packed words of the state, and then the contents of its boxes as a string of bits.
 *
 * A fingerprint is 64 bits: two states can have the same, and then one of them is never looked at
 * (hash compaction: Wolper and Leroy, "Reliable Hashing without Collision Detection", CAV 1993).
 */
#include "search/search.h"
#include "model/values.h"

/* ---- fingerprints: the sum of a hash of each part and its position, so that no part waits for another */

/* SplitMix64 (Steele, Lea, Flood, OOPSLA 2014): for each position a different permutation. */
static inline u64 hash_part(u64 v, u64 position)
{
	v += (position + 1) * 0x9E3779B97F4A7C15ull;
	v = (v ^ v >> 30) * 0xBF58476D1CE4E5B9ull;
	v = (v ^ v >> 27) * 0x94D049BB133111EBull;
	return v ^ v >> 31;
}

static inline u64 hash_words(const u64 *words, u64 count)
{
	u64 sum = 0;
	for (u64 i = 0; i < count; i++, KEEP_LOOP)
		sum += hash_part(words[i], i);
	return sum;
}

static u64 hash_contents(const box *b, const shape *s);

/* A box as one part. One that fits in a leaf is that leaf. */
static inline u64 box_as_part(const box *b, const shape *s)
{
	u32 width = s->bits + !s->bits;
	if (is_narrow(s) && (u64)b->count * width <= LEAF_BITS)
		return pack_leaf(b->item, b->count, width);
	return hash_contents(b, s);
}

OWN_FRAME static u64 hash_contents(const box *b, const shape *s)
{
	if (!s->cases && !s->of)
		return hash_words(b->item, (u64)b->count * words_of(s->bits));
	u64 sum = s->cases ? hash_part(b->item[0], 0) : 0;
	for (u32 i = 0; !s->cases && i < b->count; i++)
		sum += hash_part(box_as_part(BOX(b->item[i]), s->of), i);
	for (u32 i = 0; s->cases && i < s->counts[b->item[0]]; i++) {
		const part *p = s->parts[b->item[0]] + i;
		const u64 *field = b->item + p->at;
		sum += hash_part(p->of ? box_as_part(BOX(*field), p->of) : hash_words(field, words_of(p->bits)), i + 1);
	}
	return sum;
}

u64 fingerprint(const model *m, const u64 *words)
{
	u64 sum = hash_words(words, m->packed);
	for (u32 i = m->packed; i < m->words; i++)
		sum += hash_part(box_as_part(BOX(words[i]), m->shapes[i - m->packed]), i);
	return sum;
}

/* ---- writing records */

/* A count or a case takes SHORT_BITS bits. If they are all ones, it is in the next 32. */
enum { SHORT_BITS = 4, LONG_NUMBER = (1 << SHORT_BITS) - 1 };

typedef struct writer {
	list *to;
	u64 word; /* the bits that are not yet in the list */
	u32 used, failed;
} writer;

/* Write a number of up to 64 bits. */
static inline void write_bits(writer *k, u64 v, u32 width)
{
	k->word |= v << k->used;
	k->used += width;
	if (k->used < 64)
		return;
	k->failed |= !list_add(k->to, k->word);
	k->used -= 64;
	k->word = k->used ? v >> (width - k->used) : 0;
}

static inline void write_number(writer *k, u32 number)
{
	write_bits(k, number < LONG_NUMBER ? number : LONG_NUMBER, SHORT_BITS);
	if (number >= LONG_NUMBER)
		write_bits(k, number, 32);
}

static void write_box(writer *k, const box *b, const shape *s);

static inline void write_item(writer *k, const u64 *item, u32 width, const shape *of)
{
	if (of) {
		write_box(k, BOX(item[0]), of);
		return;
	}
	for (; width > 64; width -= 64)
		write_bits(k, *item++, 64);
	write_bits(k, *item, width);
}

static void write_box(writer *k, const box *b, const shape *s)
{
	write_number(k, s->cases ? (u32)b->item[0] : b->count);
	for (u32 i = 0; s->cases && i < s->counts[b->item[0]]; i++) {
		const part *p = s->parts[b->item[0]] + i;
		write_item(k, b->item + p->at, p->bits, p->of);
	}
	for (u32 i = 0, words = words_of(s->bits); !s->cases && i < b->count; i++)
		write_item(k, b->item + (u64)i * words, s->bits, s->of);
}

int write_record(const model *m, const u64 *words, list *to)
{
	u64 place = to->count;
	if (!list_reserve(to, place + 1 + m->packed))
		return 0;
	copy(to->items + place + 1, words, m->packed);
	to->count += 1 + m->packed;
	writer k = {to, 0, 0, 0};
	for (u32 i = 0; i < m->boxes; i++)
		write_box(&k, BOX(words[m->packed + i]), m->shapes[i]);
	if (k.failed || (k.used && !list_add(to, k.word))) {
		to->count = place;
		return 0;
	}
	to->items[place] = to->count - place;
	return 1;
}

/* ---- reading records */

typedef struct reader {
	const u64 *from;
	u64 at; /* the next bit */
} reader;

static inline u64 read_bits(reader *r, u32 width)
{
	r->at += width;
	return width ? bits(r->from, r->at - width, width) : 0;
}

static inline u32 read_number(reader *r)
{
	u32 number = (u32)read_bits(r, SHORT_BITS);
	return number < LONG_NUMBER ? number : (u32)read_bits(r, 32);
}

static const box *read_box(worker *w, reader *r, const shape *s);

static inline void read_item(worker *w, reader *r, u64 *item, u32 width, const shape *of)
{
	if (of) {
		item[0] = WORD(read_box(w, r, of));
		return;
	}
	for (; width > 64; width -= 64)
		*item++ = read_bits(r, 64);
	*item = read_bits(r, width);
}

static const box *read_variant(worker *w, reader *r, const shape *s)
{
	u32 which = read_number(r), words = 1;
	const part *parts = s->parts[which];
	for (u32 i = 0; i < s->counts[which]; i++)
		words = parts[i].at + words_of(parts[i].bits);
	box *b = box_new(&w->ctx, words, 1);
	b->count = words;
	b->item[0] = which;
	for (u32 i = 0; i < s->counts[which]; i++)
		read_item(w, r, b->item + parts[i].at, parts[i].bits, parts[i].of);
	return b;
}

static const box *read_box(worker *w, reader *r, const shape *s)
{
	if (s->cases)
		return read_variant(w, r, s);
	u32 count = read_number(r), words = words_of(s->bits);
	box *b = box_new(&w->ctx, count, words);
	b->count = count;
	for (u32 i = 0; i < count; i++)
		read_item(w, r, b->item + (u64)i * words, s->bits, s->of);
	return b;
}

void read_record(worker *w, const u64 *record)
{
	const model *m = w->search->model;
	reader r = {record + 1 + m->packed, 0};
	copy(w->state, record + 1, m->packed);
	for (u32 i = 0; i < m->boxes; i++)
		w->state[m->packed + i] = WORD(read_box(w, &r, m->shapes[i]));
}
