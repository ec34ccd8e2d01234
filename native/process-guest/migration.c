/*
 * Live migration of the process-guest, with QEMU's commands, states and events. The stream is some filler, which stands
 * for memory and obeys the bandwidth limit, and then the counter. The counting thread stops only between two steps, so
 * all that it has written is flushed by then.
 *
 * Everything here is guarded by `lock`.
 */
#define _GNU_SOURCE
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../../guest/counter.h"
#include "machine.h"
#include "migration.h"
#include "sockets.h"

#define MEMORY_BYTES (4L * 1024 * 1024)
#define PIECE_BYTES 4096

struct migration migration = { .status = "none", .fd = -1, .bytes_per_second = LONG_MAX };

bool migration_is(const char *status)
{
	return strcmp(migration.status, status) == 0;
}

void migration_set(const char *status)
{
	char data[64];
	migration.status = status;
	snprintf(data, sizeof data, "{\"status\": \"%s\"}", status);
	qmp_event("MIGRATION", data);
	pthread_cond_broadcast(&changed);
}

void stop_point(void)
{
	if (migration.run_state == NULL)
		return;
	migration.stands = true;
	pthread_cond_broadcast(&changed);
	while (migration.run_state != NULL)
		pthread_cond_wait(&changed, &lock);
	migration.stands = false;
}

static bool send_memory(void)
{
	static const char piece[PIECE_BYTES];
	bool works = true;
	for (long owed_us = 0; works && migration_is("active") && migration.sent_bytes < MEMORY_BYTES;) {
		owed_us += PIECE_BYTES * 1000000L / migration.bytes_per_second;
		pthread_mutex_unlock(&lock);
		works = send_all(migration.fd, piece, sizeof piece);
		if (owed_us >= 1000)
			sleep_ms(owed_us / 1000);
		owed_us %= 1000;
		pthread_mutex_lock(&lock);
		migration.sent_bytes += PIECE_BYTES;
	}
	return works && migration_is("active");
}

static bool send_counter(void)
{
	migration.run_state = "finish-migrate";
	pthread_cond_broadcast(&changed);
	while (!migration.stands && migration_is("active"))
		pthread_cond_wait(&changed, &lock);
	if (migration_is("active"))
		migration_set("pre-switchover");
	while (migration_is("pre-switchover"))
		pthread_cond_wait(&changed, &lock);
	if (!migration_is("device"))
		return false;
	struct carried carried = { progress->flushed, migration.carried.counts, hangs, button_pressed };
	pthread_mutex_unlock(&lock);
	bool works = send_all(migration.fd, &carried, sizeof carried);
	pthread_mutex_lock(&lock);
	return works && migration_is("device");
}

static void *send_guest(void *argument)
{
	pthread_mutex_lock(&lock);
	bool is_sent = send_memory() && send_counter();
	close(migration.fd);
	migration.fd = -1;
	migration.run_state = is_sent ? "postmigrate" : NULL;
	migration_set(is_sent ? "completed" : migration_is("cancelling") ? "cancelled" : "failed");
	pthread_mutex_unlock(&lock);
	return argument;
}

bool migration_start(const char *path)
{
	pthread_t sender;
	if (migration.fd >= 0 || migration.run_state != NULL || (migration.fd = connect_to(path)) < 0)
		return false;
	migration.sent_bytes = 0;
	migration_set("active");
	if (pthread_create(&sender, NULL, send_guest, NULL) != 0)
		fail("cannot start", "its migration thread");
	pthread_detach(sender);
	return true;
}

void migration_cancel(void)
{
	if (migration.fd < 0)
		return;
	shutdown(migration.fd, SHUT_RDWR);
	migration_set("cancelling");
}

const char *migration_info(void)
{
	static char info[256];
	double mbps = migration.bytes_per_second > INT_MAX ? 0 : migration.bytes_per_second * 8 / 1e6;
	snprintf(info, sizeof info,
		 "{\"status\": \"%s\", \"ram\": {\"total\": %ld, \"transferred\": %ld, \"remaining\": %ld, \"mbps\": %f}}",
		 migration.status, MEMORY_BYTES, migration.sent_bytes, MEMORY_BYTES - migration.sent_bytes, mbps);
	return info;
}

void receive_guest(int listener)
{
	static char piece[PIECE_BYTES];
	struct carried carried;
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	for (long bytes = 0; bytes < MEMORY_BYTES; bytes += sizeof piece)
		if (!receive_all(fd, piece, sizeof piece))
			fail("cannot load", "its memory");
	if (!receive_all(fd, &carried, sizeof carried))
		fail("cannot load", "its counter");
	close(fd);
	close(listener);
	pthread_mutex_lock(&lock);
	migration.carried = carried;
	progress->flushed = carried.flushed;
	hangs = carried.hangs;
	button_pressed = carried.button_pressed;
	migration.run_state = "paused";
	migration_set("completed");
	stop_point();
	pthread_mutex_unlock(&lock);
}
