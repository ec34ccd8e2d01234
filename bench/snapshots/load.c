/*
 * The only program of the benchmark's guests. Eight processes do 4 KiB requests at random offsets without a pause: writes
 * for a second, then reads for a second. After each second it prints their kind and rate to its console.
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
#include <time.h>
#include <unistd.h>

static char block[4096] __attribute__((aligned(4096)));

static volatile struct {
	int is_reading;
	long requests;
} *shared;

static double now(void)
{
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec + time.tv_nsec / 1e9;
}

static void work(int disk)
{
	long blocks = lseek(disk, 0, SEEK_END) / sizeof block;
	static char written[sizeof block] __attribute__((aligned(4096)));
	memset(written, 0x5a, sizeof written);
	for (srandom(time(NULL) * 100 + getpid());; __atomic_add_fetch(&shared->requests, 1, __ATOMIC_RELAXED)) {
		off_t at = random() % blocks * sizeof block;
		if ((shared->is_reading ? pread(disk, block, sizeof block, at) : pwrite(disk, written, sizeof block, at)) < 0)
			abort();
	}
}

int main(void)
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
	shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	for (int worker = 0; worker < 8; worker++)
		if (fork() == 0)
			work(disk);
	for (;; shared->is_reading = !shared->is_reading) {
		double start = now();
		sleep(1);
		long requests = __atomic_exchange_n(&shared->requests, 0, __ATOMIC_RELAXED);
		printf("load: %s %.0f\n", shared->is_reading ? "read" : "write", requests / (now() - start));
	}
}
