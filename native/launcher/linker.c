/*
 * The linker: a second child of the guard, which passes Unix sockets between the host and a jailed guest as hard links.
 *
 * - Import: the daemon creates a disk's socket again at each of its starts, for root only. The linker gives it to the
 *   guest's user and links it into the guest's directory. This is not left to the daemon, because after a rollback
 *   that is a release which knows nothing of jails.
 * - Export: each socket on which the guest listens is linked out of its directory, once. So the daemon never follows a
 *   path that the guest can change.
 *
 * It is a process of its own because files can block, which the guard must not. It is not paused with the guest.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "jail.h"
#include "linker.h"

/* Atomically makes `to` a link to the socket `from`, and gives it to the user. The link is checked where the guest
 * cannot replace it. */
static bool link_socket(const char *from, const char *to, uid_t uid)
{
	char name[32], draft[PATH_MAX];
	struct stat source, present;
	if (lstat(from, &source) < 0)
		return false;
	if (lstat(to, &present) == 0 && present.st_ino == source.st_ino && present.st_dev == source.st_dev)
		return true;
	snprintf(name, sizeof name, "link.%d", getpid());
	unlink(joined(draft, jail.home, name));
	errno = ENOTSOCK;
	bool linked = link(from, draft) == 0 && lstat(draft, &source) == 0 && S_ISSOCK(source.st_mode) &&
	              lchown(draft, uid, uid) == 0 && rename(draft, to) == 0;
	int error = errno;
	unlink(draft);
	errno = error;
	return linked;
}

static char *in_jail(char *path, const char *name)
{
	char own[PATH_MAX];
	return joined(path, joined(own, jail.home, "jail"), name);
}

static bool import_socket(const struct grant *grant, uid_t uid)
{
	char path[PATH_MAX];
	return link_socket(grant->value, in_jail(path, grant->name), uid);
}

void import_first_sockets(void)
{
	FOR_EACH_GRANT(grant)
		if (grant->kind == IMPORT)
			must(import_socket(grant, uid_of(getpid())), "link", grant->value);
}

/* Exports in the order of the options, from `next` on, up to the first socket that is missing. Returns its index. */
static size_t export_sockets(size_t next, uid_t uid)
{
	char from[PATH_MAX], to[PATH_MAX];
	for (; next < jail.grant_count; next++) {
		const char *name = grants[next].value;
		if (grants[next].kind == EXPORT && !link_socket(in_jail(from, name), joined(to, jail.home, name), uid))
			break;
	}
	return next;
}

/* Asks for SIGIO when an entry is created in the directory of this path; returns a descriptor or -1. This is dnotify,
 * because by default a user has only 128 instances of inotify. */
static int watch_directory_of(const char *path)
{
	char directory[PATH_MAX];
	const char *slash = strrchr(path, '/');
	snprintf(directory, sizeof directory, "%.*s", slash == NULL ? 0 : (int)(slash - path), path);
	int fd = open(directory, O_RDONLY | O_DIRECTORY);
	if (fd >= 0 && fcntl(fd, F_NOTIFY, DN_CREATE | DN_MULTISHOT) < 0) {
		close(fd);
		return -1;
	}
	return fd;
}

void link_sockets_forever(uid_t uid)
{
	char path[PATH_MAX];
	sigset_t created;
	sigemptyset(&created);
	sigaddset(&created, SIGIO);
	sigprocmask(SIG_SETMASK, &created, NULL);
	int own_directory = watch_directory_of(in_jail(path, ""));
	/* The timeout makes up for a directory that is not watched, and for a link that has failed. */
	struct timespec timeout = own_directory < 0 ? (struct timespec){ 0, 100000000 } : (struct timespec){ 1, 0 };
	FOR_EACH_GRANT(grant)
		if (grant->kind == IMPORT || grant->kind == IMPORT_LATER)
			watch_directory_of(grant->value);
	for (size_t next = 0;; sigtimedwait(&created, NULL, &timeout)) {
		FOR_EACH_GRANT(grant)
			if (grant->kind == IMPORT || grant->kind == IMPORT_LATER)
				import_socket(grant, uid);
		next = export_sockets(next, uid);
		if (next == jail.grant_count && own_directory >= 0) {
			close(own_directory); /* or the guest could keep this process busy */
			own_directory = -1;
		}
	}
}
