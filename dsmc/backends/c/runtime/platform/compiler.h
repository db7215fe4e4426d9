/* Atomic operations and hints for the optimiser, in one form for TinyCC and one for GCC and Clang.
 *
 * The atomic operations take the address of an aligned `u32` or `u64`:
 *
 *	LOAD(p)                   reads, with acquire ordering
 *	STORE(p, v)               writes, with release ordering: a thread that loads `v` sees all earlier writes
 *	ADD(p, v)                 adds, and returns the old value; it orders no other access
 *	SWAP_IF(p, expected, v)   is a compare-and-swap with both orderings. If `*p` equals `*expected`, it writes
 *	                          `v` and returns true. Otherwise it copies `*p` to `*expected`.
 *
 * The others do nothing with TinyCC:
 *
 *	PREFETCH(p)   starts to load a cache line
 *	LIKELY(x)     marks a condition that is usually true
 *	NOINLINE      prevents inlining, as into a caller of `setjmp`, whose variables a jump may clobber
 *	KEEP_LOOP     prevents a short loop from being replaced by a call of `memcpy` or `memset`
 */
#ifndef DSMC_COMPILER_H
#define DSMC_COMPILER_H

#include "model/model.h"

#ifdef __TINYC__
/* No header is included, because the machine may have none. */
typedef __SIZE_TYPE__ size_t;
void *memcpy(void *, const void *, size_t);
void *memset(void *, int, size_t);
#ifndef NULL
#define NULL ((void *)0)
#endif
#define PREFETCH(p) ((void)(p))
#define LIKELY(x) (x)
#define NOINLINE
#define KEEP_LOOP 0
/* TinyCC reorders nothing, and on x86-64 every load acquires and every store releases. On other processors
 * its code has one thread. */
#define LOAD(p) (*(p))
#define STORE(p, v) (*(p) = (v))
#ifdef __x86_64__
/* Atomically add to a word of `size` bytes, 4 or 8, and return its old value.
 * `xadd` leaves that in the register of `value`. */
static inline u64 locked_add(void *word, u64 size, u64 value)
{
	if (size == sizeof(u64))
		__asm__ volatile("lock; xaddq %%rax, (%%rcx)" : "+a"(value) : "c"(word) : "memory");
	else
		__asm__ volatile("lock; xaddl %%eax, (%%rcx)" : "+a"(value) : "c"(word) : "memory");
	return value;
}

/* Atomically write `value` to a word of `size` bytes, 4 or 8, if it equals `*expected`. Return whether it did.
 * `*expected` gets the value that the word had. */
static inline int locked_swap_if(void *word, u64 size, void *expected, u64 value)
{
	u64 old = size == sizeof(u64) ? *(u64 *)expected : *(u32 *)expected;
	u64 found = old; /* `cmpxchg` compares with this register, and leaves the word's value in it */
	if (size == sizeof(u64)) {
		__asm__ volatile("lock; cmpxchgq %%rdx, (%%rcx)" : "+a"(found) : "c"(word), "d"(value) : "memory");
		*(u64 *)expected = found;
	} else {
		__asm__ volatile("lock; cmpxchgl %%edx, (%%rcx)" : "+a"(found) : "c"(word), "d"(value) : "memory");
		*(u32 *)expected = (u32)found;
	}
	return found == old;
}
#define ADD(p, v) locked_add(p, sizeof *(p), v)
#define SWAP_IF(p, old, v) locked_swap_if(p, sizeof *(p), old, v)
#else
#define ADD(p, v) ((*(p) += (v)) - (v))
#define SWAP_IF(p, old, v) (*(p) == *(old) ? (*(p) = (v), 1) : (*(old) = *(p), 0))
#endif

#else
#define _GNU_SOURCE /* before any header of the system */
#include <stddef.h>
#include <string.h>
#ifdef __AVX2__
#include <immintrin.h>
#endif
/* GCC drops calls of a function that only prefetches, unless it has a side effect. */
#define PREFETCH(p) do { __builtin_prefetch(p); __asm__ volatile(""); } while (0)
#define LIKELY(x) __builtin_expect(!!(x), 1)
#define NOINLINE __attribute__((noinline))
#define KEEP_LOOP __extension__({ __asm__(""); })
#define LOAD(p) __atomic_load_n(p, __ATOMIC_ACQUIRE)
#define STORE(p, v) __atomic_store_n(p, v, __ATOMIC_RELEASE)
#define ADD(p, v) __atomic_fetch_add(p, v, __ATOMIC_RELAXED)
#define SWAP_IF(p, old, v) \
	__atomic_compare_exchange_n(p, old, v, 0, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)

/* Four words as one vector, and access to them at any address of a `u32`. */
typedef u64 quad __attribute__((vector_size(32), aligned(4), may_alias));
#define QUAD(p) (*(quad *)(p))
#endif

#endif
