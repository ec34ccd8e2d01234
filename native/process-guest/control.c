/*
 * Lets a lab control a process-guest through files, for the steps `failStart` and `setLoad`. The folder is named on the
 * kernel line, as holdfast.control=FOLDER. ID is the VM's id, after which the folder of its console is named.
 *
 *   ID.fail   While it exists, the process exits at its start.
 *   ID.load   "THREADS PERCENT BYTES": that many threads are each busy for that share of the time, and that much memory
 *             is resident.
 */
#define _GNU_SOURCE
#include <libgen.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "control.h"

#define CONTROL_PERIOD_US 100000L

static char control_load_path[PATH_MAX];
static atomic_long control_percent;

static long control_now_us(void)
{
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static void *control_burn(void *unused)
{
	for (;;) {
		long busy_us = control_percent * CONTROL_PERIOD_US / 100;
		for (long until = control_now_us() + busy_us; control_now_us() < until;)
			;
		usleep(CONTROL_PERIOD_US - busy_us);
	}
	return unused;
}

static void *control_follow(void *unused)
{
	long started = 0, held = 0;
	void *memory = MAP_FAILED;
	for (;; usleep(CONTROL_PERIOD_US)) {
		long threads, percent, bytes;
		FILE *file = fopen(control_load_path, "re");
		if (file == NULL)
			continue;
		int values = fscanf(file, "%ld %ld %ld", &threads, &percent, &bytes);
		fclose(file);
		if (values != 3 || percent < 0 || percent > 100)
			continue;
		control_percent = percent;
		for (pthread_t thread; started < threads && pthread_create(&thread, NULL, control_burn, NULL) == 0;)
			started += 1;
		if (bytes == held)
			continue;
		if (memory != MAP_FAILED)
			munmap(memory, held);
		held = bytes;
		memory = mmap(NULL, held, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
	}
	return unused;
}

void control_begin(int argc, char **argv)
{
	static const char key[] = "holdfast.control=";
	char console_path[PATH_MAX] = "", fail_path[PATH_MAX];
	const char *folder = NULL;
	for (int i = 1; i + 1 < argc; i++) {
		if (strcmp(argv[i], "--append") == 0)
			folder = strstr(argv[i + 1], key);
		else if (strcmp(argv[i], "--console") == 0)
			snprintf(console_path, sizeof console_path, "%s", argv[i + 1]);
	}
	if (folder == NULL)
		return;
	folder += strlen(key);
	int length = strcspn(folder, " ");
	const char *id = basename(dirname(console_path));
	snprintf(fail_path, sizeof fail_path, "%.*s/%.64s.fail", length, folder, id);
	if (access(fail_path, F_OK) == 0) {
		fprintf(stderr, "process-guest: the lab makes this start fail\n");
		exit(1);
	}
	snprintf(control_load_path, sizeof control_load_path, "%.*s/%.64s.load", length, folder, id);
	pthread_t follower;
	pthread_create(&follower, NULL, control_follow, NULL);
}
