/*
 * The holder: a child of the guard that shares the guest's open file descriptions of its disk images, and with them
 * QEMU's locks. It has two jobs, and both can block, which the guard must not.
 *
 * - It releases the locks of a paused guest once no request is left, so that the VM can restart elsewhere, and takes them
 *   again before the guest continues.
 * - It waits for the requests of a guest that has ended. A killed process leaves its synchronous direct writes with the NFS
 *   client, which sends them later.
 *
 * The holder outlives the guard, and keeps the guest's log locked, so the guest counts as ended only when the holder has.
 *
 * The argument is in docs/internals/protocols/image-locks.md.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "../launcher/image-lock.h"
#include "../launcher/process.h"
#include "image-holder.h"

/* A program that only looks at an image, such as `qemu-img info`, locks it for a moment. */
#define RELOCK_ATTEMPTS 20
#define RELOCK_PAUSE_US 100000

enum job { NO_JOB, TAKE, UNLOCK, RELOCK };

/* ---- the holder's process ------------------------------------------------------------------- */

static struct image {
	int fd;
	bool released[LOCK_BYTES]; /* by the byte of the file */
} *images;
static int image_count;

#define FOR_EACH_IMAGE(image) for (struct image *image = images; image != images + image_count; image++)

/* QEMU opens disks at paths, and nothing else, with O_DIRECT. */
static bool is_image(int folder, const char *name)
{
	char text[128] = "";
	unsigned flags = 0;
	int fd = openat(folder, name, O_RDONLY);
	if (fd >= 0 && read(fd, text, sizeof text - 1) > 0)
		sscanf(text, "pos: %*s flags: %o", &flags);
	close(fd);
	return (flags & O_DIRECT) && (flags & O_ACCMODE) == O_RDWR;
}

static bool add_image(int guest, int number)
{
	struct image *more = realloc(images, (size_t)(image_count + 1) * sizeof *images);
	if (more == NULL)
		return false;
	images = more;
	images[image_count] = (struct image){ .fd = (int)syscall(SYS_pidfd_getfd, guest, number, 0) };
	if (images[image_count].fd < 0)
		return errno == EBADF; /* the guest has closed it meanwhile */
	image_count++;
	return true;
}

/* Replaces the images with those that the guest has open. After a failure it keeps both. */
static bool take_images(pid_t pid, int guest)
{
	char path[32];
	int old_count = image_count;
	snprintf(path, sizeof path, "/proc/%d/fdinfo", pid);
	DIR *folder = opendir(path);
	if (folder == NULL)
		return false;
	bool is_complete = true;
	for (struct dirent *entry; is_complete && (entry = readdir(folder)) != NULL;)
		if (is_image(dirfd(folder), entry->d_name))
			is_complete = add_image(guest, atoi(entry->d_name));
	closedir(folder);
	/* A guest that is dying lists no descriptors, and then its images must be kept. */
	int input = (int)syscall(SYS_pidfd_getfd, guest, 0, 0);
	if (input < 0 || close(input) < 0 || !is_complete)
		return false;
	for (int i = 0; i < old_count; i++)
		close(images[i].fd);
	image_count -= old_count;
	if (old_count > 0)
		memmove(images, images + old_count, (size_t)image_count * sizeof *images);
	return true;
}

/* Waits for the direct requests to an image on NFS, as Linux makes a buffered read do. Elsewhere a guest cannot stop or exit
 * before its requests have ended. The guest shares the flags, so it must not run meanwhile. */
static void drain_image(const struct image *image)
{
	struct statfs system;
	char byte;
	if (fstatfs(image->fd, &system) == 0 && system.f_type != NFS_SUPER_MAGIC)
		return;
	int flags = fcntl(image->fd, F_GETFL);
	if (flags < 0 || fcntl(image->fd, F_SETFL, flags & ~O_DIRECT) < 0)
		_exit(1);
	ssize_t ignored = pread(image->fd, &byte, 1, 0);
	(void)ignored;
	if (fcntl(image->fd, F_SETFL, flags) < 0)
		_exit(1);
}

/* Linux lists the description's locks as OFDLCK, but on NFS 3 as POSIX. */
static void unlock_image(struct image *image)
{
	char path[48], line[256];
	snprintf(path, sizeof path, "/proc/self/fdinfo/%d", image->fd);
	FILE *info = fopen(path, "r");
	if (info == NULL)
		return;
	for (unsigned first, last; fgets(line, sizeof line, info) != NULL;)
		if (sscanf(line, "lock: %*s %*s %*s READ %*s %*s %u %u", &first, &last) == 2)
			for (unsigned byte = first; byte <= last && byte < LOCK_BYTES; byte++)
				image->released[byte] = true;
	fclose(info);
	/* A write that is still pending would be sent without a lock, and the server would accept it. */
	if (memchr(image->released, true, sizeof image->released) != NULL)
		drain_image(image);
	for (int byte = 0; byte < LOCK_BYTES; byte++)
		if (image->released[byte])
			lock_byte(image->fd, byte, F_UNLCK);
}

/* As QEMU does: it takes its own bytes first, and then looks for those of others that conflict. */
static bool relock_image(const struct image *image)
{
	for (int byte = 0; byte < LOCK_BYTES; byte++)
		if (image->released[byte] && !lock_byte(image->fd, byte, F_RDLCK))
			return false;
	for (int byte = 0; byte < LOCK_BYTES; byte++)
		if (image->released[byte] && test_byte(image->fd, conflicting_byte(byte)) != 0)
			return false;
	return true;
}

static bool relock_images(int log_file)
{
	FOR_EACH_IMAGE(image) {
		for (int attempt = 1; !relock_image(image); attempt++, usleep(RELOCK_PAUSE_US)) {
			if (attempt < RELOCK_ATTEMPTS)
				continue;
			dprintf(log_file, "holder: it could not lock a disk again after a pause; another process may have the lock\n");
			return false;
		}
		memset(image->released, 0, sizeof image->released);
	}
	return true;
}

static bool do_job(enum job job, pid_t pid, int guest, int log_file)
{
	if (job == RELOCK)
		return relock_images(log_file);
	bool has_taken = take_images(pid, guest);
	if (job == UNLOCK)
		FOR_EACH_IMAGE(image)
			unlock_image(image);
	return has_taken;
}

__attribute__((noreturn)) static void become_holder(pid_t pid, int guest, int guard, int log_file)
{
	struct pollfd events[] = { { .fd = guest, .events = POLLIN }, { .fd = guard, .events = POLLIN } };
	set_title("holdfast-holder");
	/* The guard's socket must close when the guard dies. */
	DIR *own = opendir("/proc/self/fd");
	for (struct dirent *entry; own != NULL && (entry = readdir(own)) != NULL;) {
		int fd = atoi(entry->d_name);
		if (fd > 2 && fd != guest && fd != guard && fd != log_file && fd != dirfd(own))
			close(fd);
	}
	if (own == NULL || closedir(own) < 0)
		_exit(1);
	while (poll(events, 2, -1) < 0 || events[0].revents == 0) {
		char job;
		if (recv(guard, &job, 1, MSG_DONTWAIT) == 1)
			send(guard, &(char){ do_job(job, pid, guest, log_file) }, 1, MSG_NOSIGNAL);
		else if (events[1].revents & POLLHUP)
			events[1].fd = -1; /* the guest dies with its guard */
	}
	FOR_EACH_IMAGE(image)
		drain_image(image);
	_exit(0);
}

/* ---- the guard's side ----------------------------------------------------------------------- */

static struct {
	pid_t pid; /* until it is reaped */
	int channel;
	enum job job; /* the one that it has not answered yet */
	bool should_take, has_taken, has_failed, has_drained;
	bool has_unlocked; /* from the request to unlock until the locks are back */
} holder = { .channel = -1 };

void hold_images(void)
{
	holder.should_take = true;
}

const char *holder_state(void)
{
	if (holder.should_take || holder.job == TAKE)
		return "busy";
	return holder.has_failed ? "failed" : holder.has_taken ? "ready" : "none";
}

int holder_channel(void)
{
	return holder.channel;
}

bool images_are_unlocked(void)
{
	return holder.has_unlocked;
}

bool is_holder(pid_t pid)
{
	return pid == holder.pid;
}

void forget_holder(bool was_killed)
{
	holder.pid = 0;
	holder.has_drained = !was_killed && strcmp(holder_state(), "ready") == 0;
}

bool images_are_drained(void)
{
	return holder.has_drained;
}

static bool start_holder(pid_t pid, int log_file)
{
	int ends[2], guest = (int)syscall(SYS_pidfd_open, pid, 0);
	if (guest >= 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0) {
		if ((holder.pid = fork()) == 0)
			become_holder(pid, guest, ends[1], log_file);
		close(ends[1]);
		if (holder.pid > 0)
			holder.channel = ends[0];
		else
			close(ends[0]);
	}
	if (guest >= 0)
		close(guest);
	return holder.channel >= 0;
}

/* A holder that has ended is replaced if it was working. Only it knew which locks it had released. */
static bool read_answer(void)
{
	char has_worked;
	ssize_t bytes = recv(holder.channel, &has_worked, 1, MSG_DONTWAIT);
	if (bytes < 0 && (errno == EAGAIN || errno == EINTR))
		return true;
	enum job job = holder.job;
	holder.job = NO_JOB;
	if (bytes <= 0) {
		close(holder.channel);
		holder.channel = -1;
		holder.has_failed = job == TAKE;
		holder.should_take = !holder.has_failed;
		return !holder.has_unlocked;
	}
	if (job == TAKE) {
		holder.has_taken = has_worked;
		holder.has_failed = !has_worked;
	}
	if (job == RELOCK)
		holder.has_unlocked = !has_worked;
	return job != RELOCK || has_worked;
}

bool steer_holder(pid_t guest, int log_file, bool is_paused)
{
	if (holder.channel >= 0 && !read_answer())
		return false;
	if (holder.pid <= 0 && holder.should_take && !start_holder(guest, log_file)) {
		holder.should_take = false;
		holder.has_failed = true;
	}
	if (holder.channel < 0 || holder.job != NO_JOB)
		return true;
	if (holder.should_take && !holder.has_unlocked) {
		holder.job = TAKE;
		holder.should_take = false;
	} else if (is_paused != holder.has_unlocked) {
		holder.job = is_paused ? UNLOCK : RELOCK;
		holder.has_unlocked = true;
	} else {
		return true;
	}
	send(holder.channel, &(char){ holder.job }, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
	return true;
}
