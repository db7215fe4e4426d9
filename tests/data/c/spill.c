/* Spills pages on Linux, with the limits of macOS unless LINUX is defined.
 * The exit code is the number of the first failed check. */
#define _GNU_SOURCE
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static ssize_t write_little(int file, const void *from, size_t bytes, off_t offset)
{
	return bytes > INT_MAX ? -1 : pwrite(file, from, bytes < 65536 ? bytes : 65536, offset);
}

#ifndef LINUX
#undef __linux__
#define pwrite write_little
#define madvise(at, bytes, advice) ((void)0)
#endif
#include "platform/platform.h"

#define BYTES (8u << 20)

static long measure_resident(void)
{
	long pages = 0;
	FILE *table = fopen("/proc/self/statm", "r");
	if (!table || fscanf(table, "%*d %ld", &pages) != 1)
		exit(1);
	fclose(table);
	return pages * sysconf(_SC_PAGESIZE);
}

static int is_intact(const char *at)
{
	for (u64 n = 0; n < BYTES; n += 4096)
		if (at[n] != (char)(n / 4096 % 101))
			return 0;
	return 1;
}

int main(void)
{
	reservation r;
	i64 file = fileno(tmpfile());
	if (!reserve_addresses(&r, 3ull << 30))
		return 2;
	char *at = r.at;
	for (u64 n = 0; n < BYTES; n += 4096)
		at[n] = (char)(n / 4096 % 101);
	for (u64 done = 0, count; done < BYTES; done += count)
		if (!(count = write_file(file, at + done, r.bytes - done, done)))
			return 3;
	if (!map_file(&r, file, BYTES, BYTES) || !is_intact(at))
		return 4;
	long before = measure_resident();
	evict_pages(&r, BYTES / 4, BYTES / 4 * 3);
	if (before - measure_resident() < BYTES / 2)
		return 5;
	return is_intact(at) ? 0 : 6;
}
