/*
 * The only program of the benchmarks' guests. Each prints one line a second to its console.
 *
 * With `neighbour`, it writes and flushes 4 KiB every 10 ms, and prints each latency in microseconds.
 * With `greedy`, eight processes write 128 KiB at random offsets without a pause, and it prints how many writes that made.
 * With `iops`, eight processes do random 4 KiB writes for a second, then reads, and it prints their kind and rate.
 * With `busy`, four processes write 4 KiB at random offsets without a pause. A fifth also flushes, and prints a line after each flush.
 * With `steady`, it writes 1 MiB of new data a second, in pieces of 128 KiB at random offsets, and prints the MiB so far.
 * With `memory`, it fills the memory in whole steps of 256 MiB, and prints how many MiB that is.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <time.h>
#include <unistd.h>

static char block[128 * 1024] __attribute__((aligned(4096)));

static long now_us(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void write_somewhere(int disk, long bytes)
{
	long blocks = lseek(disk, 0, SEEK_END) / bytes;
	if (pwrite(disk, block, bytes, random() % blocks * bytes) != bytes)
		abort();
}

static void be_greedy(int disk)
{
	long *writes = mmap(NULL, sizeof *writes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	for (int writer = 0; writer < 8; writer++) {
		if (fork() != 0)
			continue;
		for (srandom(writer + 1);; __atomic_add_fetch(writes, 1, __ATOMIC_RELAXED))
			write_somewhere(disk, sizeof block);
	}
	for (;; sleep(1))
		printf("load: %ld\n", __atomic_exchange_n(writes, 0, __ATOMIC_RELAXED));
}

static void be_busy(int disk)
{
	for (int writer = 0; writer < 4; writer++)
		if (fork() == 0)
			for (srandom(writer + 2);;)
				write_somewhere(disk, 4096);
	for (long flushes = 1;; flushes++) {
		write_somewhere(disk, 4096);
		if (fdatasync(disk) != 0)
			abort();
		printf("load: %ld\n", flushes);
	}
}

static void be_steady(int disk)
{
	for (long mebibytes = 1, start = now_us();; mebibytes++) {
		for (int piece = 0; piece < 8; piece++) {
			for (size_t at = 0; at < sizeof block; at += sizeof(int))
				memcpy(block + at, &(int){random()}, sizeof(int));
			write_somewhere(disk, sizeof block);
		}
		printf("load: %ld\n", mebibytes);
		long left = start + mebibytes * 1000000 - now_us();
		if (left > 0)
			usleep(left);
	}
}

static void be_neighbour(int disk)
{
	for (;;) {
		printf("load:");
		for (long until = now_us() + 1000000; now_us() < until; usleep(10000)) {
			long start = now_us();
			write_somewhere(disk, 4096);
			if (fdatasync(disk) != 0)
				abort();
			printf(" %ld", now_us() - start);
		}
		printf("\n");
	}
}

static void count_iops(int disk)
{
	static char page[4096] __attribute__((aligned(4096)));
	volatile struct {
		long is_reading, requests;
	} *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	long pages = lseek(disk, 0, SEEK_END) / sizeof page;
	for (int worker = 0; worker < 8; worker++) {
		if (fork() != 0)
			continue;
		for (srandom(time(NULL) * 100 + getpid());; __atomic_add_fetch(&shared->requests, 1, __ATOMIC_RELAXED)) {
			off_t at = random() % pages * sizeof page;
			if ((shared->is_reading ? pread(disk, page, sizeof page, at) : pwrite(disk, block, sizeof page, at)) < 0)
				abort();
		}
	}
	for (;; shared->is_reading = !shared->is_reading) {
		long start = now_us();
		sleep(1);
		long requests = __atomic_exchange_n(&shared->requests, 0, __ATOMIC_RELAXED);
		printf("load: %s %.0f\n", shared->is_reading ? "read" : "write", requests * 1e6 / (now_us() - start));
	}
}

static void fill_memory(void)
{
	long mebibytes = get_phys_pages() / 256 / 256 * 256;
	long *words = mmap(NULL, mebibytes << 20, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	/* QEMU sends the whole of a page that is not all zeros. */
	for (long page = 0; page < mebibytes * 256; page++)
		words[page * 4096 / sizeof *words] = page + 1;
	for (;; sleep(1))
		printf("load: %ld\n", mebibytes);
}

int main(int count, char **values)
{
	glob_t modules;
	mount("devtmpfs", "/dev", "devtmpfs", 0, NULL);
	glob("/modules/base/*", 0, NULL, &modules);
	for (size_t i = 0; i < modules.gl_pathc; i++)
		syscall(SYS_finit_module, open(modules.gl_pathv[i], O_RDONLY), "", 0);
	int disk;
	while ((disk = open("/dev/vda", O_RDWR | O_DIRECT)) < 0)
		usleep(10000);
	if (freopen("/dev/console", "w", stdout) == NULL)
		abort();
	setvbuf(stdout, NULL, _IOLBF, 4096);
	memset(block, 0x5a, sizeof block);
	if (strcmp(values[count - 1], "greedy") == 0)
		be_greedy(disk);
	if (strcmp(values[count - 1], "busy") == 0)
		be_busy(disk);
	if (strcmp(values[count - 1], "iops") == 0)
		count_iops(disk);
	if (strcmp(values[count - 1], "memory") == 0)
		fill_memory();
	if (strcmp(values[count - 1], "steady") == 0)
		be_steady(disk);
	be_neighbour(disk);
}
