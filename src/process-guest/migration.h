/*
 * Live migration of the process-guest, with QEMU's commands, states and events. The stream is some filler, which stands
 * for memory and obeys the bandwidth limit, and then the counter. The counting thread stops only between two steps, so
 * all that it has written is flushed by then.
 *
 * Everything here is guarded by `lock`.
 */

#define MEMORY_BYTES (4L * 1024 * 1024)
#define PIECE_BYTES 4096

/* What follows the filler. */
struct carried {
	uint64_t flushed; /* 0: the guest is still booting, and boots again on the target */
	bool counts;      /* false: it was started without a disk */
	bool hangs, button_pressed;
};

static struct {
	const char *status;    /* as in query-migrate */
	const char *run_state; /* as in query-status; NULL while the processor may run */
	bool stands;           /* the counting thread has stopped */
	int fd;
	long sent_bytes, bytes_per_second;
	struct carried carried;
} migration = { .status = "none", .fd = -1, .bytes_per_second = LONG_MAX };

static bool migration_is(const char *status)
{
	return strcmp(migration.status, status) == 0;
}

static void migration_set(const char *status)
{
	char data[64];
	migration.status = status;
	snprintf(data, sizeof data, "{\"status\": \"%s\"}", status);
	qmp_event("MIGRATION", data);
	pthread_cond_broadcast(&changed);
}

/* For the counting thread: returns when the processor may run. */
static void stop_point(void)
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

static bool migration_start(const char *path)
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

static void migration_cancel(void)
{
	if (migration.fd < 0)
		return;
	shutdown(migration.fd, SHUT_RDWR);
	migration_set("cancelling");
}

static const char *migration_info(void)
{
	static char info[256];
	double mbps = migration.bytes_per_second > INT_MAX ? 0 : migration.bytes_per_second * 8 / 1e6;
	snprintf(info, sizeof info,
		 "{\"status\": \"%s\", \"ram\": {\"total\": %ld, \"transferred\": %ld, \"remaining\": %ld, \"mbps\": %f}}",
		 migration.status, MEMORY_BYTES, migration.sent_bytes, MEMORY_BYTES - migration.sent_bytes, mbps);
	return info;
}

/* For the counting thread, without the lock. Returns after `cont`; like QEMU it exits if the stream ends early. */
static void receive_guest(int listener)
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
