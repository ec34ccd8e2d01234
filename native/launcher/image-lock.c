/*
 * QEMU's locks on a disk image (its block/file-posix.c). A process that uses permission N has a shared lock on byte 100 + N,
 * and one that denies the permission to others on byte 200 + N. The locks belong to the open file description.
 *
 * `guard --test-lock PATH` prints `mount ID`, and then `free`, `held`, or `unsupported` if a guest cannot work with the
 * locks there. The second line may never come, if the storage does not answer.
 *
 * `guard --try-lock PATH` also takes the write permission's byte exclusively, for a moment. An NFS server may ignore an
 * expired lock in a test and still honour it later, but must revoke it before it grants a lock that conflicts.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "image-lock.h"
#include "jail.h"

#define USES 100
#define DENIES 200
#define WRITE_PERMISSION 1
#define CIFS_MAGIC 0xFF534D42
#define SMB2_MAGIC 0xFE534D42

int conflicting_byte(int byte)
{
	return byte < DENIES ? byte - USES + DENIES : byte - DENIES + USES;
}

bool lock_byte(int fd, int byte, short type)
{
	return fcntl(fd, F_OFD_SETLK, &(struct flock){ .l_type = type, .l_start = byte, .l_len = 1 }) == 0;
}

int test_byte(int fd, int byte)
{
	struct flock lock = { .l_type = F_WRLCK, .l_start = byte, .l_len = 1 };
	return fcntl(fd, F_OFD_GETLK, &lock) < 0 ? -1 : lock.l_type != F_UNLCK;
}

static const char *lock_state(int fd, bool takes_it)
{
	struct statfs system;
	/* The locks of SMB are mandatory: a shared one keeps even its owner from writing the image's first sector. */
	if (fstatfs(fd, &system) == 0 && (system.f_type == CIFS_MAGIC || system.f_type == SMB2_MAGIC))
		return "unsupported";
	int held = test_byte(fd, USES + WRITE_PERMISSION);
	if (held == 0)
		held = test_byte(fd, DENIES + WRITE_PERMISSION);
	if (held == 0 && takes_it && !lock_byte(fd, USES + WRITE_PERMISSION, F_WRLCK))
		held = errno == EAGAIN || errno == EACCES ? 1 : -1;
	if (held >= 0)
		return held ? "held" : "free";
	must(errno == ENOLCK || errno == EOPNOTSUPP || errno == ENOSYS || errno == EINVAL, "test", "the lock");
	return "unsupported";
}

int test_image_lock(const char *path, bool takes_it)
{
	struct statx file;
	must(statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_MNT_ID, &file) == 0, "find", path);
	if (file.stx_mask & STATX_MNT_ID)
		dprintf(1, "mount %llu\n", (unsigned long long)file.stx_mnt_id);
	/* udev scans a device again that was open for writing. */
	int fd = open(path, (takes_it ? O_RDWR : O_RDONLY) | O_NONBLOCK);
	must(fd >= 0, "open", path);
	const char *state = lock_state(fd, takes_it);
	close(fd); /* before the answer, because the guest takes the lock next */
	dprintf(1, "%s\n", state);
	return 0;
}
