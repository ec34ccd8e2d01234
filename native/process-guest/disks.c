/* The disks of the process-guest: NBD sockets, files and RBD images. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "disks.h"
#include "machine.h"
#include "nbd.h"
#include "rbd.h"
#include "sockets.h"

#define RECONNECT_MS 250

struct attached disks[DISKS_MAX];
int disks_count;
char slots[DISKS_MAX][NAME_BYTES];
int slots_count;
atomic_ulong requests_done;

static bool nbd_open(struct attached *one)
{
	int fd = connect_to(one->place);
	if (fd < 0)
		return false;
	if (!nbd_negotiate(fd, &one->disk.bytes)) {
		close(fd);
		return false;
	}
	one->disk.fd = fd;
	return true;
}

static bool file_open(struct attached *one)
{
	one->disk.fd = open(one->place, O_RDWR | O_DIRECT | O_CLOEXEC);
	one->disk.bytes = one->disk.fd < 0 ? -1 : lseek(one->disk.fd, 0, SEEK_END);
	return one->disk.bytes >= 0;
}

/* Returns the error (0: none). */
static int file_once(struct disk *disk, enum command command, off_t offset)
{
	ssize_t wanted = PAGE_BYTES, done = 0;
	errno = EIO; /* for a page that is read or written in part */
	if (command == DISK_FLUSH)
		return fdatasync(disk->fd) == 0 ? 0 : errno;
	done = command == DISK_READ ? pread(disk->fd, disk->page, wanted, offset) : pwrite(disk->fd, disk->page, wanted, offset);
	return done == wanted ? 0 : errno;
}

static void stop_by_error(const char *name, int error)
{
	char data[200];
	snprintf(data, sizeof data, "{\"node-name\": \"%s\", \"action\": \"stop\", \"reason\": \"%s\"}", name, strerror(error));
	pthread_mutex_lock(&lock);
	stopped_by_error = true;
	qmp_event("BLOCK_IO_ERROR", data);
	while (stopped_by_error)
		pthread_cond_wait(&changed, &lock);
	pthread_mutex_unlock(&lock);
}

/* Waits while the disk is away. A request that was under way when the connection broke is sent again.
 * Errors are handled as Holdfast has QEMU handle them: the guest gets those of a served disk, and any other stops it. */
static bool disk_do(struct disk *disk, enum command command, off_t offset)
{
	struct attached *one = (struct attached *)disk;
	for (;;) {
		if (one->image == NULL && disk->fd < 0 && !nbd_open(one)) {
			sleep_ms(RECONNECT_MS);
			continue;
		}
		int error = one->image != NULL ? rbd_once(one->image, disk, command, offset) :
						 (one->is_file ? file_once : nbd_once)(disk, command, offset);
		if (error >= 0)
			requests_done += 1;
		if (error == 0)
			return true;
		if (error == EIO && one->image == NULL && !one->is_file) {
			report("error at %lld: %s", (long long)offset, strerror(error));
			return false;
		}
		if (error > 0) {
			stop_by_error(one->name, error);
			continue;
		}
		close(disk->fd);
		disk->fd = -1;
	}
}

bool disk_read(struct disk *disk, off_t offset)
{
	return disk_do(disk, DISK_READ, offset);
}

bool disk_write(struct disk *disk, off_t offset)
{
	return disk_do(disk, DISK_WRITE, offset);
}

bool disk_flush(struct disk *disk)
{
	return disk_do(disk, DISK_FLUSH, 0);
}

void disks_look(struct disk *disk)
{
	static int known = -1;
	char names[LINE_BYTES - 32] = "";
	int count = 0;
	struct attached *last = NULL;
	(void)disk;
	pthread_mutex_lock(&lock);
	for (int i = 0; i < disks_count; i++) {
		if (!disks[i].has_device)
			continue;
		count += 1;
		last = &disks[i];
		strncat(strncat(names, " ", sizeof names - strlen(names) - 1), disks[i].name, sizeof names - strlen(names) - 1);
	}
	pthread_mutex_unlock(&lock);
	if (known >= 0 && count > known) {
		disk_read(&last->disk, 0);
		report("disks%s", names);
	}
	known = count;
}

struct attached *disk_named(const char *name)
{
	for (int i = 0; i < disks_count; i++)
		if (strcmp(disks[i].name, name) == 0)
			return &disks[i];
	return NULL;
}

struct attached *disk_add(const char *name, const char *place, bool is_file, char **rbd)
{
	if (disks_count == DISKS_MAX)
		return NULL;
	struct attached *one = &disks[disks_count];
	memset(one, 0, sizeof *one);
	snprintf(one->name, sizeof one->name, "%s", name);
	snprintf(one->place, sizeof one->place, "%s", place);
	one->is_file = is_file;
	one->disk.fd = -1;
	void *page;
	if (posix_memalign(&page, PAGE_BYTES, PAGE_BYTES) != 0)
		abort();
	one->disk.page = page;
	if (rbd != NULL) {
		one->image = rbd_attach(name, rbd, &one->disk.bytes);
	} else if (!(is_file ? file_open : nbd_open)(one)) {
		free(page);
		return NULL;
	}
	disks_count += 1;
	return one;
}
