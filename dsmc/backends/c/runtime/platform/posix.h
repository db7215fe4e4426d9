/* Implements `platform/platform.h`, which describes each function, for Linux and macOS.
 *
 * A *reservation* is a range of addresses for an array that grows in place. *Spilling* saves memory by
 * replacing its first `in_file` bytes by a *view*: a read-only mapping of a file with the same contents.
 *
 * Here a reservation is an anonymous mapping, whose pages the system provides on first use. The file is mapped
 * over its start, so the array never moves.
 */
#ifndef _WIN32

#ifdef __TINYC__
/* What the headers would declare. `toolchain/tinycc.py` links the same functions. */
void *malloc(size_t);
void *calloc(size_t, size_t);
void *realloc(void *, size_t);
void free(void *);
void *mmap(void *, size_t, int, int, int, long);
int munmap(void *, size_t);
long pwrite(int, const void *, size_t, long);
enum { PROT_READ = 1, PROT_WRITE = 2, MAP_PRIVATE = 2, MAP_FIXED = 0x10 };
#ifdef __APPLE__
enum { MAP_ANONYMOUS = 0x1000, MAP_NORESERVE = 0x40, CLOCK_MONOTONIC = 6 };
#else
enum { MAP_ANONYMOUS = 0x20, MAP_NORESERVE = 0x4000, CLOCK_MONOTONIC = 1 };
#endif
#define MAP_FAILED ((void *)-1)
struct timespec { long tv_sec, tv_nsec; };
int clock_gettime(int, struct timespec *);
typedef u64 jmp_buf[1];
int _setjmp(jmp_buf);
void _longjmp(jmp_buf, int);
#else
#include <pthread.h>
#include <setjmp.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>
#endif

/* ---- Memory */

static inline void *allocate(u64 bytes) { return malloc(bytes); }
static inline void *allocate_zeroed(u64 count, u64 size) { return calloc(count, size); }
static inline void *reallocate(void *at, u64 bytes) { return realloc(at, bytes); }
static inline void deallocate(void *at) { free(at); }

/* Map zeroed, writable pages, with some extra flags for `mmap`. Return NULL on failure. */
static inline void *map_anonymous(u64 bytes, int flags)
{
	void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0);
	return at == MAP_FAILED ? NULL : at;
}

static inline void *map_pages(u64 bytes) { return map_anonymous(bytes, 0); }
static inline void unmap_pages(void *at, u64 bytes) { munmap(at, bytes); }

/* Ask for transparent huge pages, where the system has them. */
static inline void prefer_large_pages(void *at, u64 bytes)
{
	(void)at, (void)bytes;
#ifdef MADV_HUGEPAGE
	madvise(at, bytes, MADV_HUGEPAGE);
#endif
}

/* Fault in some pages with one call, where the system can. That is faster than one fault for each. */
static inline void populate_pages(void *at, u64 bytes)
{
	(void)at, (void)bytes;
#ifdef MADV_POPULATE_WRITE
	u64 offset_in_page = (u64)at % 4096; /* `madvise` needs the start of a page */
	madvise((char *)at - offset_in_page, offset_in_page + bytes, MADV_POPULATE_WRITE);
#endif
}

/* Reserve a range of addresses, which takes no memory yet. Return false on failure. */
static inline int reserve_addresses(reservation *r, u64 bytes)
{
	r->at = map_anonymous(bytes, MAP_NORESERVE);
	r->bytes = r->at ? bytes : 0;
	r->in_file = 0;
	return r->at != NULL;
}

/* Make a part of a reservation usable. There is nothing to do, since a page appears when it is first touched. */
static inline int commit_pages(void *at, u64 bytes)
{
	(void)at, (void)bytes;
	return 1;
}

/* Give back the addresses and the memory of a reservation, if it has any. */
static inline void release_addresses(reservation *r)
{
	if (r->at)
		munmap(r->at, r->bytes);
	r->at = NULL;
}

/* ---- Files */

/* Write some bytes at an offset of a file. Return how many, which may be fewer, or 0 on failure. */
static inline u64 write_file(i64 file, const void *from, u64 bytes, u64 offset)
{
	u64 max_bytes = 1u << 30; /* macOS refuses more than INT_MAX bytes at once */
	i64 done = pwrite((int)file, from, bytes < max_bytes ? bytes : max_bytes, (i64)offset);
	return done > 0 ? (u64)done : 0;
}

/* Replace a part of a reservation by a read-only view of the same part of a file. Return false on failure. */
static inline int map_part(const reservation *r, i64 file, u64 offset, u64 bytes)
{
	void *at = (char *)r->at + offset;
	return mmap(at, bytes, PROT_READ, MAP_PRIVATE | MAP_FIXED, (int)file, (i64)offset) == at;
}

/* On macOS, MADV_DONTNEED is only a hint. TinyCC's code has no `madvise`. */
#if defined(__linux__) && defined(MADV_DONTNEED)
#define EVICTS_IN_PLACE 1
#else
#define EVICTS_IN_PLACE 0
#endif

/* Free the memory of some pages that are a view of a file. Where that cannot be done in place, an equal
 * mapping, which has no resident pages, replaces them. */
static inline void evict_pages(const reservation *r, u64 offset, u64 bytes)
{
#if EVICTS_IN_PLACE
	madvise((char *)r->at + offset, bytes, MADV_DONTNEED);
#else
	map_part(r, r->file, offset, bytes);
#endif
}

/* Replace the first `bytes` of a reservation by a view of a file. Return false on failure.
 * This also maps the part again that was a view already, which evicts the pages that were read there. */
static inline int map_file(reservation *r, i64 file, u64 bytes, u64 used)
{
	(void)used; /* only a system on which the array moves must know how much to copy */
	if (!map_part(r, file, 0, bytes))
		return 0;
	r->in_file = bytes;
	r->file = file;
	return 1;
}

/* ---- The clock */

/* Return the seconds on a monotonic clock. */
static inline double seconds_now(void)
{
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + 1e-9 * (double)t.tv_nsec;
}

/* ---- Threads */

#ifdef __TINYC__
/* TinyCC's code runs only until the system compiler's is ready, and needs no threads for that. */
#define THREADS 0
static inline int start_thread(os_thread *t, void *(*run)(void *), void *argument, u64 stack_bytes) { return 0; }
static inline void join_thread(os_thread *t) {}
static inline void init_mutex(mutex *m) {}
static inline void lock_mutex(mutex *m) {}
static inline void unlock_mutex(mutex *m) {}
static inline void init_condition(condition *c) {}
static inline void wake_all(condition *c) {}
static inline void wait_on(condition *c, mutex *m) {}
static inline int wait_at_most(condition *c, mutex *m, double seconds) { return 1; }
#else
#define THREADS 1
_Static_assert(sizeof(pthread_t) <= sizeof(os_thread), "a thread does not fit");
_Static_assert(sizeof(pthread_mutex_t) <= sizeof(mutex), "a mutex does not fit");
_Static_assert(sizeof(pthread_cond_t) <= sizeof(condition), "a condition does not fit");
_Static_assert(sizeof(jmp_buf) <= sizeof(jump_buffer), "a jump buffer does not fit");

/* Start a thread that calls `run(argument)`, with a stack of the given size. Return false on failure. */
static inline int start_thread(os_thread *t, void *(*run)(void *), void *argument, u64 stack_bytes)
{
	pthread_attr_t attributes;
	pthread_t thread;
	if (pthread_attr_init(&attributes))
		return 0;
	int is_started = !pthread_attr_setstacksize(&attributes, stack_bytes)
	    && !pthread_create(&thread, &attributes, run, argument);
	pthread_attr_destroy(&attributes);
	if (is_started)
		t->handle = (u64)thread;
	return is_started;
}

static inline void join_thread(os_thread *t) { pthread_join((pthread_t)t->handle, NULL); }
static inline void init_mutex(mutex *m) { pthread_mutex_init((void *)m, NULL); }
static inline void lock_mutex(mutex *m) { pthread_mutex_lock((void *)m); }
static inline void unlock_mutex(mutex *m) { pthread_mutex_unlock((void *)m); }
static inline void init_condition(condition *c) { pthread_cond_init((void *)c, NULL); }
static inline void wake_all(condition *c) { pthread_cond_broadcast((void *)c); }
static inline void wait_on(condition *c, mutex *m) { pthread_cond_wait((void *)c, (void *)m); }

/* Wait on a condition, whose mutex the caller holds. Return false if the time runs out first. */
static inline int wait_at_most(condition *c, mutex *m, double seconds)
{
	struct timespec until;
	clock_gettime(CLOCK_REALTIME, &until);
	i64 nanoseconds = until.tv_nsec + (i64)(seconds * 1e9);
	until.tv_sec += nanoseconds / 1000000000;
	until.tv_nsec = nanoseconds % 1000000000;
	return !pthread_cond_timedwait((void *)c, (void *)m, &until);
}
#endif

/* ---- Jumps */

#define SET_JUMP(p) _setjmp((void *)(p))
#define LONG_JUMP(p) _longjmp((void *)(p), 1)

#endif
