/* Serialises a state as a *record*, which needs no table to be read. A search with fingerprints stores its
 * states in this way, and the machines of a cluster exchange them so.
 *
 * Terms:
 *
 *   box    an array or a variant; a state is `packed` words of bits, and then pointers to boxes, which BOX
 *          and WORD convert from and to words
 *   shape  the type of a box; an array has elements of `bits` bits, or boxes of the shape `of`; a variant has
 *          `cases`, each with `counts[tag]` fields in `parts[tag]`, and a field begins at word `at`
 *
 * Data: a record is its own length in words, the packed words of the state, and then its boxes as a stream of
 * bits. An array is its count and its elements, and a variant is its tag and its fields.
 *
 * Correctness: each `read_` function is the inverse of its `write_` function. The unused bits of the last
 * word are 0, so equal states have equal records.
 */
#include "search/search.h"

enum { RECORD_HEADER_WORDS = 1 };
/* A count or a tag takes SHORT_NUMBER_BITS bits. If these are all ones, the number follows in 32 bits. */
enum { SHORT_NUMBER_BITS = 4, NUMBER_ESCAPE = (1 << SHORT_NUMBER_BITS) - 1 };

/* ---- Writing */

typedef struct bit_writer {
	list *output;
	u64 pending;      /* the bits that do not fill a word yet */
	u32 pending_bits; /* their number */
	u32 has_failed;   /* whether memory has run out */
} bit_writer;

/* Write a value of `width` bits, at most 64. Its higher bits must be 0. Bits collect in `writer->pending`,
 * the first ones lowest, until they fill a word. */
static inline void write_bits(bit_writer *writer, u64 value, u32 width)
{
	writer->pending |= value << writer->pending_bits;
	writer->pending_bits += width;
	if (writer->pending_bits < 64)
		return;

	/* The word is full. The bits of the value that did not fit begin the next one. */
	if (!list_add(writer->output, writer->pending))
		writer->has_failed = 1;
	writer->pending_bits -= 64;
	writer->pending = writer->pending_bits ? value >> (width - writer->pending_bits) : 0;
}

/* Write a count or a tag: in SHORT_NUMBER_BITS bits if it is small, or else as NUMBER_ESCAPE and 32 bits. */
static inline void write_number(bit_writer *writer, u32 number)
{
	if (number < NUMBER_ESCAPE) {
		write_bits(writer, number, SHORT_NUMBER_BITS);
		return;
	}
	write_bits(writer, NUMBER_ESCAPE, SHORT_NUMBER_BITS);
	write_bits(writer, number, 32);
}

static void write_box(bit_writer *writer, const box *value, const shape *type);

/* Write an element or a field: a box if it has a `nested` shape, or else `width` bits. */
static inline void write_item(bit_writer *writer, const u64 *item, u32 width, const shape *nested)
{
	if (nested) {
		write_box(writer, BOX(*item), nested);
		return;
	}
	for (; width > 64; width -= 64)
		write_bits(writer, *item++, 64);
	write_bits(writer, *item, width);
}

/* Write the tag of a variant, and then its fields. */
static void write_variant(bit_writer *writer, const box *variant, const shape *type)
{
	u32 tag = (u32)variant->item[0];
	write_number(writer, tag);
	for (u32 i = 0; i < type->counts[tag]; i++) {
		const part *field = &type->parts[tag][i];
		write_item(writer, variant->item + field->at, field->bits, field->of);
	}
}

/* Write a variant, or the count of an array and then its elements. */
static void write_box(bit_writer *writer, const box *value, const shape *type)
{
	if (type->cases) {
		write_variant(writer, value, type);
		return;
	}
	u64 element_words = words_of(type->bits);
	write_number(writer, value->count);
	for (u32 i = 0; i < value->count; i++)
		write_item(writer, value->item + i * element_words, type->bits, type->of);
}

/* Append the record of a state to a list. If memory runs out, append nothing and return false. */
int write_record(const model *m, const u64 *state, list *output)
{
	u64 start = output->count;
	if (!list_reserve(output, start + RECORD_HEADER_WORDS + m->packed))
		return 0;
	copy(output->items + start + RECORD_HEADER_WORDS, state, m->packed);
	output->count += RECORD_HEADER_WORDS + m->packed;

	bit_writer writer = {.output = output};
	for (u32 i = 0; i < m->boxes; i++)
		write_box(&writer, BOX(state[m->packed + i]), m->shapes[i]);
	if (writer.pending_bits && !list_add(output, writer.pending))
		writer.has_failed = 1;

	if (writer.has_failed) {
		output->count = start;
		return 0;
	}
	output->items[start] = output->count - start; /* the header is the length */
	return 1;
}

/* ---- Reading */

typedef struct bit_reader {
	const u64 *words;
	u64 offset; /* of the next bit */
} bit_reader;

/* Read a value of `width` bits, at most 64. */
static inline u64 read_bits(bit_reader *reader, u32 width)
{
	if (!width)
		return 0; /* the stream may have ended */
	u64 value = bits(reader->words, reader->offset, width);
	reader->offset += width;
	return value;
}

/* Read a count or a tag. It has SHORT_NUMBER_BITS bits, unless those are NUMBER_ESCAPE and 32 bits follow. */
static inline u32 read_number(bit_reader *reader)
{
	u32 number = (u32)read_bits(reader, SHORT_NUMBER_BITS);
	return number == NUMBER_ESCAPE ? (u32)read_bits(reader, 32) : number;
}

static const box *read_box(worker *w, bit_reader *reader, const shape *type);

/* Read an element or a field into `item`: a box if it has a `nested` shape, or else `width` bits. */
static inline void read_item(worker *w, bit_reader *reader, u64 *item, u32 width, const shape *nested)
{
	if (nested) {
		*item = WORD(read_box(w, reader, nested));
		return;
	}
	for (; width > 64; width -= 64)
		*item++ = read_bits(reader, 64);
	*item = read_bits(reader, width);
}

/* Read the tag of a variant and its fields into a new box. */
static const box *read_variant(worker *w, bit_reader *reader, const shape *type)
{
	u32 tag = read_number(reader);
	box *variant = allocate_variant(&w->ctx, type, tag);
	for (u32 i = 0; i < type->counts[tag]; i++) {
		const part *field = &type->parts[tag][i];
		read_item(w, reader, variant->item + field->at, field->bits, field->of);
	}
	return variant;
}

/* Read a variant, or the count of an array and its elements, into a new box. */
static const box *read_box(worker *w, bit_reader *reader, const shape *type)
{
	if (type->cases)
		return read_variant(w, reader, type);

	u32 count = read_number(reader);
	u32 element_words = words_of(type->bits);
	box *array = box_new(&w->ctx, count, element_words);
	array->count = count;
	for (u64 i = 0; i < count; i++)
		read_item(w, reader, array->item + i * element_words, type->bits, type->of);
	return array;
}

/* Rebuild the state of a record in `w->state`. Its boxes live until `reset_buffers`. */
void read_record(worker *w, const u64 *record)
{
	const model *m = w->search->model;
	const u64 *packed_words = record + RECORD_HEADER_WORDS;
	copy(w->state, packed_words, m->packed);

	bit_reader reader = {.words = packed_words + m->packed, .offset = 0};
	for (u32 i = 0; i < m->boxes; i++)
		w->state[m->packed + i] = WORD(read_box(w, &reader, m->shapes[i]));
}
