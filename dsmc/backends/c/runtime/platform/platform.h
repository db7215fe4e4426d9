/* All that the runtime needs of the operating system: memory, files, a clock, threads and jumps.
 * `platform/posix.h` and `platform/windows.h` implement it, and no other file calls the system.
 *
 * Code from one compiler may continue a search that another began, so every type has a fixed size.
 * This layer has no data of its own. It reports a failure by its result, and never ends the process.
 */
#ifndef DSMC_PLATFORM_H
#define DSMC_PLATFORM_H

#include "platform/compiler.h"

/* A callback that is polled during long work, and returns whether a limit has been reached. */
typedef int (*stop_check)(void);

/* ---- Memory. A result of NULL or false means that it has run out. */

/* These behave like `malloc`, `calloc`, `realloc` and `free`. */
static inline void *allocate(u64 bytes);
static inline void *allocate_zeroed(u64 count, u64 size);
static inline void *reallocate(void *at, u64 bytes);
static inline void deallocate(void *at);

/* Zeroed pages, which go back to the system when they are unmapped. */
static inline void *map_pages(u64 bytes);
static inline void unmap_pages(void *at, u64 bytes);
/* Hints: these pages are read at random; they are about to be written. */
static inline void prefer_large_pages(void *at, u64 bytes);
static inline void populate_pages(void *at, u64 bytes);

/* Addresses for an array that grows in place. A part must be committed before it is used, and is then 0. */
typedef struct reservation {
	void *at;
	u64 bytes;
	u64 in_file; /* so many bytes at the start are a read-only view of a file */
	i64 file;    /* that file, which must stay open */
} reservation;

static inline int reserve_addresses(reservation *r, u64 bytes);
static inline int commit_pages(void *at, u64 bytes);
static inline void release_addresses(reservation *r);

/* ---- Files, given by a descriptor or a Windows handle */

/* Write some bytes at the end of a file, which is at `offset`, and return how many; 0 on failure. */
static inline u64 write_file(i64 file, const void *from, u64 bytes, u64 offset);
/* Replace the first `bytes` (whole pages) of a reservation by the same bytes of a file. The array may move:
 * then only its first `used` bytes are kept and committed. On failure it stays as it is. */
static inline int map_file(reservation *r, i64 file, u64 bytes, u64 used);
/* Give back the memory of a part (whole pages) of the view. It can be read again afterwards.
 * Other threads may read it meanwhile only where EVICTS_IN_PLACE is 1. */
static inline void evict_pages(const reservation *r, u64 offset, u64 bytes);

/* ---- A clock that never goes back */

static inline double seconds_now(void);

/* ---- Threads. Where THREADS is 0, none can be started. */

typedef struct mutex { u64 words[16]; } mutex;
typedef struct condition { u64 words[16]; } condition;
typedef struct os_thread { u64 handle; } os_thread;

/* These behave like their counterparts in POSIX threads. `start_thread` returns whether it succeeded. */
static inline int start_thread(os_thread *t, void *(*run)(void *), void *argument, u64 stack_bytes);
static inline void join_thread(os_thread *t);
static inline void init_mutex(mutex *m);
static inline void lock_mutex(mutex *m);
static inline void unlock_mutex(mutex *m);
static inline void init_condition(condition *c);
static inline void wake_all(condition *c);
static inline void wait_on(condition *c, mutex *m);
/* Like `wait_on`, but return false if the time runs out first. Both may wake without a cause. */
static inline int wait_at_most(condition *c, mutex *m, double seconds);

/* ---- Jumps
 *
 * Generated code has no error results, so it is left by a jump. SET_JUMP(&point) is like `setjmp`: it returns 0,
 * and returns again with another value after LONG_JUMP(&point) on the same thread. */

typedef struct jump_buffer { u64 words[48]; } jump_buffer;

#include "platform/posix.h"
#include "platform/windows.h"

/* ---- The same on every system */

#define LARGE_PAGE (2ull << 20)

/* Round an address up to the start of a large page. */
static inline u64 large_page_after(const void *at)
{
	return ((u64)at + LARGE_PAGE - 1) & ~(LARGE_PAGE - 1);
}

/* Ask for large pages within a big block that is read at random, since they cause fewer TLB misses.
 * Return the block, which may be NULL. */
static inline void *in_large_pages(void *block, u64 bytes)
{
	if (block && bytes > 2 * LARGE_PAGE) {
		u64 begin = large_page_after(block);
		u64 end = ((u64)block + bytes) & ~(LARGE_PAGE - 1);
		prefer_large_pages((void *)begin, end - begin);
	}
	return block;
}

/* Allocate a zeroed array that is read at random, in large pages if it is big. Return NULL on failure. */
static inline void *allocate_in_large_pages(u64 count, u64 size)
{
	return in_large_pages(allocate_zeroed(count, size), count * size);
}

#endif
