/* The operations on the values of a spec, for generated code and the search. It needs `model.h`.
 *
 * A value has one of three forms (`codegen/layout.py`): one word, a fixed number of words, or a pointer to
 * a box. A packed value has exactly one code, with all unused bits 0, so comparing words compares values.
 *
 * Nothing here checks an index, a range or a divisor. Generated code does so before the call, since a
 * failure is a range error of the spec. Nothing here is shared between threads, or calls the C library.
 *
 * Checkpoints of formats 1 to 3 hash the generated code, so the names that it uses must stay as they are.
 */
#ifndef DSMC_VALUES_H
#define DSMC_VALUES_H

#include "model/bits.h"
#include "model/boxes.h"
#include "model/bags.h"
#include "model/choices.h"

#endif
