/* The QMP commands that src/qemu needs, and the thread that listens for them. */
#define _GNU_SOURCE
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "disks.h"
#include "machine.h"
#include "migration.h"
#include "qmp.h"

/* Copies the text value of a key; empty if there is none. The driver's own JSON has no blanks in it. */
static void value_of(const char *json, const char *key, char *value, size_t bytes)
{
	char mark[40];
	snprintf(mark, sizeof mark, "\"%s\":\"", key);
	const char *found = strstr(json, mark);
	value[0] = '\0';
	if (found == NULL)
		return;
	found += strlen(mark);
	size_t length = strcspn(found, "\"");
	if (length < bytes)
		snprintf(value, bytes, "%.*s", (int)length, found);
}

static long id_of(const char *json)
{
	long id = -1;
	for (const char *at = json; (at = strstr(at, "\"id\":")) != NULL; at += 5)
		if (at[5] >= '0' && at[5] <= '9')
			id = atol(at + 5);
	return id;
}

/* A JSON list with {KEY: PREFIX NAME} for each disk, or only for disks with a device. */
static const char *disk_list(const char *key, const char *prefix, bool with_device)
{
	static char list[DISKS_MAX * (2 * NAME_BYTES)];
	strcpy(list, "[");
	for (int i = 0; i < disks_count; i++) {
		if (with_device && !disks[i].has_device)
			continue;
		size_t used = strlen(list);
		snprintf(list + used, sizeof list - used, "%s{\"%s\": \"%s%s\"}", used > 1 ? ", " : "", key, prefix, disks[i].name);
	}
	strcat(list, "]");
	return list;
}

/* The bus "added" takes any disk that a user adds. */
static bool has_slot(const char *bus)
{
	if (strcmp(bus, "added") == 0)
		return true;
	for (int i = 0; i < slots_count; i++)
		if (strncmp(bus, "slot-", 5) == 0 && strcmp(bus + 5, slots[i]) == 0)
			return true;
	return false;
}

static void qmp_refuse(long id, const char *why)
{
	qmp_say("{\"id\": %ld, \"error\": {\"class\": \"GenericError\", \"desc\": \"%s\"}}", id, why);
}

/* Returns the result, or NULL if this is no command of migration or it is refused. Call with the lock held. */
static const char *qmp_migration(const char *command, const char *line)
{
	char uri[200];
	const char *bandwidth = strstr(line, "\"max-bandwidth\":");
	value_of(line, "uri", uri, sizeof uri);
	if (strcmp(command, "query-migrate") == 0)
		return migration_info();
	if (strcmp(command, "migrate") == 0)
		return strncmp(uri, "unix:", 5) == 0 && migration_start(uri + 5) ? "{}" : NULL;
	if (strcmp(command, "migrate-set-parameters") == 0 && bandwidth != NULL)
		migration.bytes_per_second = atol(strchr(bandwidth, ':') + 1) ?: LONG_MAX;
	else if (strcmp(command, "migrate-continue") == 0 && migration_is("pre-switchover"))
		migration_set("device");
	else if (strcmp(command, "migrate_cancel") == 0)
		migration_cancel();
	else if (strcmp(command, "migrate-set-capabilities") != 0)
		return NULL;
	return "{}";
}

/* Call with the lock held. */
static void qmp_request(const char *line)
{
	char command[40], name[NAME_BYTES], path[200];
	const char *result = "{}";
	long id = id_of(line);
	value_of(line, "execute", command, sizeof command);
	if (strcmp(command, "qmp_capabilities") == 0) {
		qmp_ready = true;
	} else if (strcmp(command, "query-status") == 0) {
		const char *state = panicked ? "guest-panicked" : stopped_by_error ? "io-error" : "running";
		snprintf(path, sizeof path, "{\"status\": \"%s\"}", migration.run_state ?: state);
		result = path;
	} else if (strcmp(command, "system_powerdown") == 0) {
		button_pressed = true;
		pthread_cond_broadcast(&changed);
	} else if (strcmp(command, "cont") == 0) {
		if (migration.run_state != NULL && migration.run_state != prelaunch && !migration_is("completed"))
			return qmp_refuse(id, "the migration has not ended");
		migration.run_state = NULL;
		stopped_by_error = false;
		pthread_cond_broadcast(&changed);
		qmp_event("RESUME", "{}");
	} else if (strcmp(command, "query-blockstats") == 0 && strstr(line, "query-nodes") == NULL) {
		snprintf(path, sizeof path, "[{\"stats\": {\"wr_operations\": %lu}}]", requests_done);
		result = path;
	} else if (strcmp(command, "query-blockstats") == 0) {
		result = disk_list("node-name", "", false);
	} else if (strcmp(command, "qom-list") == 0) {
		result = disk_list("name", "virtio-", true);
	} else if (strcmp(command, "blockdev-add") == 0) {
		value_of(line, "node-name", name, sizeof name);
		bool is_file = strstr(line, "\"filename\"") != NULL;
		value_of(line, is_file ? "filename" : "path", path, sizeof path);
		if (disk_named(name) != NULL || disk_add(name, path, is_file, NULL) == NULL)
			return qmp_refuse(id, "the disk cannot be opened");
	} else if (strcmp(command, "blockdev-del") == 0) {
		value_of(line, "node-name", name, sizeof name);
		struct attached *one = disk_named(name);
		if (one == NULL || one->has_device)
			return qmp_refuse(id, "there is no such node, or it is in use");
		close(one->disk.fd);
		free(one->disk.page);
		disks_count -= 1;
		memmove(one, one + 1, (disks + disks_count - one) * sizeof *one);
	} else if (strcmp(command, "device_add") == 0) {
		value_of(line, "drive", name, sizeof name);
		value_of(line, "bus", path, sizeof path);
		struct attached *one = disk_named(name);
		if (one == NULL || !has_slot(path))
			return qmp_refuse(id, "there is no such node, or no such bus");
		one->has_device = true;
	} else if (strcmp(command, "device_del") == 0) {
		const char *device = strstr(line, "\"virtio-");
		struct attached *one = device != NULL && sscanf(device, "\"virtio-%63[^\"]", name) == 1 ? disk_named(name) : NULL;
		if (one == NULL)
			return qmp_refuse(id, "there is no such device");
		/* It never releases the disk that it counts on. */
		one->has_device = one == &disks[0];
	} else if (strcmp(command, "system_reset") == 0) {
		return qmp_refuse(id, "a process-guest has no reset button");
	} else if ((result = qmp_migration(command, line)) == NULL) {
		return qmp_refuse(id, "no such command, or not in this state");
	}
	qmp_say("{\"id\": %ld, \"return\": %s}", id, result);
}

/* Returns whether the client is still there. */
static bool qmp_read(char *buffer, size_t *used)
{
	ssize_t got = recv(qmp_client, buffer + *used, REQUEST_BYTES - 1 - *used, MSG_DONTWAIT);
	if (got <= 0)
		return false;
	*used += got;
	buffer[*used] = '\0';
	for (char *end; (end = strchr(buffer, '\n')) != NULL;) {
		*end = '\0';
		pthread_mutex_lock(&lock);
		qmp_request(buffer);
		pthread_mutex_unlock(&lock);
		*used -= end + 1 - buffer;
		memmove(buffer, end + 1, *used + 1);
	}
	return *used < REQUEST_BYTES - 1;
}

static void qmp_greet(int client)
{
	pthread_mutex_lock(&lock);
	qmp_client = client;
	qmp_ready = false;
	qmp_say("{\"QMP\": {\"version\": {\"package\": \"process-guest\"}, \"capabilities\": []}}");
	pthread_mutex_unlock(&lock);
}

static void qmp_leave(void)
{
	pthread_mutex_lock(&lock);
	close(qmp_client);
	qmp_client = -1;
	qmp_ready = false;
	pthread_mutex_unlock(&lock);
}

void *listen_for_ever(void *argument)
{
	const struct listeners *listeners = argument;
	char buffer[REQUEST_BYTES];
	size_t used = 0;
	for (;;) {
		struct pollfd polled[2] = {
			{ .fd = listeners->port, .events = POLLIN },
			{ .fd = qmp_client < 0 ? listeners->qmp : qmp_client, .events = POLLIN },
		};
		if (poll(polled, 2, -1) < 0)
			continue;
		if (polled[0].revents != 0) {
			int fd = accept4(listeners->port, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
			pthread_mutex_lock(&lock);
			if (new_port >= 0)
				close(new_port);
			new_port = fd;
			pthread_mutex_unlock(&lock);
		}
		if (polled[1].revents == 0)
			continue;
		if (qmp_client >= 0) {
			if (!qmp_read(buffer, &used))
				qmp_leave();
			continue;
		}
		int client = accept4(listeners->qmp, NULL, NULL, SOCK_CLOEXEC);
		used = 0;
		if (client >= 0)
			qmp_greet(client);
	}
	return NULL;
}
