/* Implements `platform/platform.h`, which describes each function, for Windows on x86-64 with TinyCC.
 *
 * A *reservation* is a range of addresses for an array that grows in place. *Spilling* saves memory by
 * replacing its first `in_file` bytes by a *view*: a read-only mapping of a file with the same contents.
 *
 * Reserved pages must be committed before use. After spilling, a reservation consists of two adjacent regions:
 * a view of the file, and the reserved rest. `long` has 32 bits here, so it is not used.
 */
#ifdef _WIN32

/* What the headers would declare. `toolchain/tinycc.py` links the same functions. */
void *malloc(size_t);
void *calloc(size_t, size_t);
void *realloc(void *, size_t);
void free(void *);
int _setjmp(void *, void *frame);
void longjmp(void *, int);
void *VirtualAlloc(void *, size_t, u32 how, u32 protection);
int VirtualFree(void *, size_t, u32 how);
int VirtualUnlock(void *, size_t);
u64 CreateFileMappingW(i64 file, void *security, u32 protection, u32 high, u32 low, void *name);
void *MapViewOfFileEx(u64 mapping, u32 access, u32 high, u32 low, size_t, void *at);
int UnmapViewOfFile(void *);
int CloseHandle(u64);
int QueryPerformanceCounter(i64 *);
int QueryPerformanceFrequency(i64 *);
u64 CreateThread(void *security, size_t stack, void *(*run)(void *), void *argument, u32 flags, u32 *id);
u32 WaitForSingleObject(u64, u32 milliseconds);
void AcquireSRWLockExclusive(mutex *);
void ReleaseSRWLockExclusive(mutex *);
void WakeAllConditionVariable(condition *);
int SleepConditionVariableSRW(condition *, mutex *, u32 milliseconds, u32 flags);
enum { MEM_COMMIT = 0x1000, MEM_RESERVE = 0x2000, MEM_RELEASE = 0x8000 };
enum { PAGE_NOACCESS = 1, PAGE_READONLY = 2, PAGE_READWRITE = 4, FILE_MAP_WRITE = 2, FILE_MAP_READ = 4 };
enum { STACK_SIZE_PARAM_IS_A_RESERVATION = 0x10000 };
#define INFINITE 0xffffffffu

/* ---- Memory */

static inline void *allocate(u64 bytes) { return malloc(bytes); }
static inline void *allocate_zeroed(u64 count, u64 size) { return calloc(count, size); }
static inline void *reallocate(void *at, u64 bytes) { return realloc(at, bytes); }
static inline void deallocate(void *at) { free(at); }

/* Allocate zeroed, writable pages. Return NULL on failure. */
static inline void *map_pages(u64 bytes)
{
	return VirtualAlloc(NULL, bytes, MEM_RESERVE | MEM_COMMIT, PAGE_READWRITE);
}

static inline void unmap_pages(void *at, u64 bytes) { VirtualFree(at, 0, MEM_RELEASE); }
/* Large pages need a privilege that users do not have. */
static inline void prefer_large_pages(void *at, u64 bytes) {}
static inline void populate_pages(void *at, u64 bytes) {}

/* Reserve a range of addresses, which takes no memory yet. Return false on failure. */
static inline int reserve_addresses(reservation *r, u64 bytes)
{
	r->at = VirtualAlloc(NULL, bytes, MEM_RESERVE, PAGE_NOACCESS);
	r->bytes = r->at ? bytes : 0;
	r->in_file = 0;
	return r->at != NULL;
}

/* Make a part of a reservation usable. Return false if memory runs out. */
static inline int commit_pages(void *at, u64 bytes)
{
	return !bytes || VirtualAlloc(at, bytes, MEM_COMMIT, PAGE_READWRITE);
}

/* Give back the addresses and the memory of a reservation, if it has any. */
static inline void release_addresses(reservation *r)
{
	if (r->at && r->in_file)
		UnmapViewOfFile(r->at);
	if (r->at)
		VirtualFree((char *)r->at + r->in_file, 0, MEM_RELEASE);
	r->at = NULL;
}

/* ---- Files */

/* Write some bytes at an offset of a file. Return how many, which may be fewer, or 0 on failure.
 *
 * Windows keeps the views of a file coherent with each other, but not with WriteFile. So this writes through
 * a view, which is small because it counts as resident. Creating the mapping extends the file, or fails. */
static inline u64 write_file(i64 file, const void *from, u64 bytes, u64 offset)
{
	u64 max_view_bytes = 4u << 20;
	u64 count = bytes < max_view_bytes ? bytes : max_view_bytes;
	u64 end = offset + count;
	u64 start = offset & ~0xffffull; /* a view begins at a multiple of 64 KiB */
	u64 mapping = CreateFileMappingW(file, NULL, PAGE_READWRITE, (u32)(end >> 32), (u32)end, NULL);
	if (!mapping)
		return 0;
	char *view = MapViewOfFileEx(mapping, FILE_MAP_WRITE, (u32)(start >> 32), (u32)start, end - start, NULL);
	CloseHandle(mapping); /* the view keeps it open */
	if (!view)
		return 0;
	memcpy(view + (offset - start), from, count);
	UnmapViewOfFile(view);
	return count;
}

#define EVICTS_IN_PLACE 1

/* Free the memory of some pages of the view. Unlocking pages that are not locked removes them from the
 * working set. */
static inline void evict_pages(const reservation *r, u64 offset, u64 bytes)
{
	VirtualUnlock((char *)r->at + offset, bytes);
}

/* Make a reservation of `bytes` that begins with a view of `in_file` bytes of a file mapping.
 * Free addresses are found by reserving and releasing them, so this fails if another thread takes them first. */
static inline int place_view(reservation *r, u64 mapping, u64 in_file, u64 bytes)
{
	if (!reserve_addresses(r, bytes))
		return 0;
	char *at = r->at;
	release_addresses(r);
	if (!MapViewOfFileEx(mapping, FILE_MAP_READ, 0, 0, in_file, at))
		return 0;
	if (!VirtualAlloc(at + in_file, bytes - in_file, MEM_RESERVE, PAGE_NOACCESS)) {
		UnmapViewOfFile(at);
		return 0;
	}
	r->at = at;
	r->in_file = in_file;
	return 1;
}

/* Replace the first `bytes` of a reservation by a view of a file, and keep the rest up to `used`.
 * A view cannot replace a part of a reservation, so the array moves. Return false on failure. */
static inline int map_file(reservation *r, i64 file, u64 bytes, u64 used)
{
	reservation moved;
	u64 mapping = CreateFileMappingW(file, NULL, PAGE_READONLY, 0, 0, NULL);
	if (!mapping)
		return 0;
	int is_placed = 0;
	for (int attempts = 4; attempts && !is_placed; attempts--) /* another thread may take the addresses */
		is_placed = place_view(&moved, mapping, bytes, r->bytes);
	CloseHandle(mapping); /* the view keeps it open */
	if (!is_placed)
		return 0;

	/* Copy the part that is not in the file. */
	if (!commit_pages((char *)moved.at + bytes, used - bytes)) {
		release_addresses(&moved);
		return 0;
	}
	memcpy((char *)moved.at + bytes, (char *)r->at + bytes, used - bytes);
	release_addresses(r);
	*r = moved;
	r->file = file;
	return 1;
}

/* ---- The clock */

/* Return the seconds on a monotonic clock. */
static inline double seconds_now(void)
{
	i64 ticks, per_second;
	QueryPerformanceCounter(&ticks);
	QueryPerformanceFrequency(&per_second);
	return (double)ticks / (double)per_second;
}

/* ---- Threads */

#define THREADS 1

/* Start a thread that calls `run(argument)`, with a stack of the given size. Return false on failure. */
static inline int start_thread(os_thread *t, void *(*run)(void *), void *argument, u64 stack_bytes)
{
	t->handle = CreateThread(NULL, stack_bytes, run, argument, STACK_SIZE_PARAM_IS_A_RESERVATION, NULL);
	return t->handle != 0;
}

/* Wait until a thread has ended, and free its handle. */
static inline void join_thread(os_thread *t)
{
	WaitForSingleObject(t->handle, INFINITE);
	CloseHandle(t->handle);
}

static inline void init_mutex(mutex *m) { memset(m, 0, sizeof *m); }
static inline void lock_mutex(mutex *m) { AcquireSRWLockExclusive(m); }
static inline void unlock_mutex(mutex *m) { ReleaseSRWLockExclusive(m); }
static inline void init_condition(condition *c) { memset(c, 0, sizeof *c); }
static inline void wake_all(condition *c) { WakeAllConditionVariable(c); }
static inline void wait_on(condition *c, mutex *m) { SleepConditionVariableSRW(c, m, INFINITE, 0); }

/* Wait on a condition, whose mutex the caller holds. Return false if the time runs out first. */
static inline int wait_at_most(condition *c, mutex *m, double seconds)
{
	return SleepConditionVariableSRW(c, m, (u32)(int)(seconds * 1000), 0);
}

/* ---- Jumps. The buffer has 256 bytes, aligned to 16. Without a frame, `longjmp` restores the registers
 * and does not unwind. */

#define JUMP_BUFFER(p) ((void *)(((u64)(p) + 15) & ~15ull))
#define SET_JUMP(p) _setjmp(JUMP_BUFFER(p), NULL)
#define LONG_JUMP(p) longjmp(JUMP_BUFFER(p), 1)

#endif
