/*
 * The jail: what the guard's child does between fork and exec to confine the guest. As root it opens the guest's files
 * and taps, and builds a root directory that holds nothing else of the host but its programs. Then it becomes a user
 * that no other process has: the first uid plus its own pid.
 *
 * Everything here may block, so none of it runs in the guard's own process. A failure is written to standard error,
 * which is the guest's log. The reasons are in docs/internals/decisions/0016-guests-are-jailed.md.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <linux/audit.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <linux/netlink.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "jail.h"
#include "process.h"

/* The exit status if a step has failed for lack of a privilege, or of support in the kernel. */
#define NOT_PERMITTED 3
/* The new root is built on top of /proc. That is a mount point even in a chroot, so it can always be made private. */
#define NEW_ROOT "/proc"
#define MAX_PID 4194304 /* PID_MAX_LIMIT */

static const char *const grant_options[GRANT_KINDS] = {
	"--share", "--device", "--boot-file", "--open-rw", "--open-ro", "--open-log", "--open-device", "--tap", "--tap-queue",
	"--import", "--import-later", "--export",
};

struct jail jail;
struct grant *grants;

void read_first_uid(const char *text)
{
	if (!number_of(text, &jail.first_uid) || jail.first_uid == 0 || jail.first_uid > (int64_t)UINT32_MAX - MAX_PID)
		refuse("the first uid must be a number from 1 to %u", UINT32_MAX - MAX_PID);
}

bool read_jail_option(const char *key, const char *value)
{
	if (strcmp(key, "--home") == 0)
		return (jail.home = strdup(value)) != NULL;
	if (strcmp(key, "--uevents") == 0)
		return jail.has_uevents = strcmp(value, "yes") == 0;
	if (strcmp(key, "--network") == 0) {
		jail.has_low_ports = strcmp(value, "low-ports") == 0;
		return jail.has_network = jail.has_low_ports || strcmp(value, "yes") == 0;
	}
	for (enum grant_kind kind = 0; kind < GRANT_KINDS; kind++) {
		if (strcmp(key, grant_options[kind]) != 0)
			continue;
		struct grant grant = { .kind = kind, .value = strdup(value) };
		grants = realloc(grants, (jail.grant_count + 1) * sizeof grant);
		if (grants == NULL || grant.value == NULL)
			return false;
		if (kind == BOOT_FILE || kind == IMPORT || kind == IMPORT_LATER)
			grant.name = strsep(&grant.value, "=");
		grants[jail.grant_count++] = grant;
		return grant.value != NULL;
	}
	return false;
}

void must(bool worked, const char *action, const char *subject)
{
	if (worked)
		return;
	int error = errno;
	dprintf(2, "jail: cannot %s %s: %s\n", action, subject, strerror(error));
	_exit(error == EPERM || error == EACCES || error == EINVAL || error == ENOSYS ? NOT_PERMITTED : 1);
}

char *joined(char *path, const char *first, const char *second)
{
	if (snprintf(path, PATH_MAX, "%s/%s", first, second) >= PATH_MAX) {
		errno = ENAMETOOLONG;
		must(false, "use", second);
	}
	return path;
}

/* ---- descriptors ---------------------------------------------------------------------------- */

int open_device(const char *path)
{
	int fd = open(path, O_RDWR);
	must(fd >= 0, "open", path);
	return fd;
}

int open_tap(const char *name, bool is_multiqueue)
{
	struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR | (is_multiqueue ? IFF_MULTI_QUEUE : 0) };
	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
	int fd = open("/dev/net/tun", O_RDWR);
	must(fd >= 0 && ioctl(fd, TUNSETIFF, &request) == 0, "create tap", name);
	return fd;
}

/* The image that names a backing file is written by the guest's process. So a backing file must not be a device that
 * the host has mounted, which an exclusive open detects. The same test by another guard fails it for an instant. */
static int open_backing_file(const char *path)
{
	struct stat file;
	int fd = open(path, O_RDONLY | O_DIRECT);
	if (fd < 0 || fstat(fd, &file) < 0 || !S_ISBLK(file.st_mode))
		return fd;
	for (int attempt = 0; attempt < 10; attempt++, usleep(20000)) {
		int exclusive = open(path, O_RDONLY | O_EXCL);
		if (exclusive >= 0) {
			close(exclusive);
			return fd;
		}
	}
	return -1;
}

/* Only 0 to 2 are open, so the descriptors are numbered from 3 on in the order of their options. */
static void open_descriptors(void)
{
	FOR_EACH_GRANT(grant) {
		const char *path = grant->value;
		if (grant->kind == OPEN_RW)
			must(open(path, O_RDWR | O_DIRECT) >= 0, "open", path);
		else if (grant->kind == OPEN_RO)
			must(open_backing_file(path) >= 0, "open", path);
		else if (grant->kind == OPEN_LOG)
			must(open(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW, 0600) >= 0, "open", path);
		else if (grant->kind == OPEN_DEVICE)
			open_device(path);
		else if (grant->kind == TAP || grant->kind == TAP_QUEUE)
			open_tap(path, grant->kind == TAP_QUEUE);
	}
}

/* ---- the root directory --------------------------------------------------------------------- */

/* Creates an empty directory or file in the new root, with its parents, and writes its present path to `target`.
 * A parent in a shared directory that the guest could not pass through is covered with an empty one. */
static void make_place(char *target, const char *path, bool is_directory)
{
	struct stat parent;
	joined(target, NEW_ROOT, path);
	for (char *slash = target + 1; (slash = strchr(slash, '/')) != NULL; *slash++ = '/') {
		*slash = '\0';
		if (mkdir(target, 0755) < 0 && stat(target, &parent) == 0 && !(parent.st_mode & S_IXOTH))
			must(mount("jail", target, "tmpfs", MS_NOSUID | MS_NOEXEC, "mode=755") == 0, "create", path);
	}
	int made = is_directory ? mkdir(target, 0755) : mknod(target, S_IFREG | 0444, 0);
	must(made == 0 || errno == EEXIST, "create", path);
}

/* `flags` add to the file permissions, which alone keep the guest out, so a failure to set them is no error. */
static void bind_mount(const char *source, const char *target, unsigned long flags)
{
	must(mount(source, target, NULL, MS_BIND | MS_REC, NULL) == 0, "mount", source);
	must(mount(NULL, target, NULL, MS_PRIVATE | MS_REC, NULL) == 0, "mount", source);
	(void)mount(NULL, target, NULL, MS_REMOUNT | MS_BIND | MS_NOSUID | flags, NULL);
}

static void add_shared(const char *path)
{
	char target[PATH_MAX];
	struct stat file;
	if (stat(path, &file) < 0)
		return;
	make_place(target, path, S_ISDIR(file.st_mode));
	bind_mount(path, target, MS_RDONLY | MS_NODEV);
}

/* The guest gets a node of its own, so the owner and mode of the host's node do not matter. */
static void add_device(const char *path, uid_t uid)
{
	char target[PATH_MAX];
	struct stat device;
	must(stat(path, &device) == 0, "find", path);
	make_place(target, path, false);
	unlink(target);
	if (mknod(target, S_IFCHR | 0600, device.st_rdev) == 0) {
		must(chown(target, uid, uid) == 0, "hand over", path);
		return;
	}
	/* Without CAP_MKNOD, only a node that is open to everybody will do. */
	must((device.st_mode & 0006) == 0006, "create", path);
	make_place(target, path, false);
	bind_mount(path, target, 0);
}

/* A file that the guest opens by name, at /boot/NAME. If not everybody may read it, the guest gets a copy. */
static void add_boot_file(const char *name, const char *path)
{
	char target[PATH_MAX], place[PATH_MAX], buffer[65536];
	struct stat file;
	int source = open(path, O_RDONLY);
	must(source >= 0 && fstat(source, &file) == 0, "read", path);
	make_place(target, joined(place, "/boot", name), false);
	if (file.st_mode & S_IROTH) {
		bind_mount(path, target, MS_RDONLY | MS_NODEV);
	} else {
		int copy = open(target, O_WRONLY);
		for (ssize_t bytes; (bytes = read(source, buffer, sizeof buffer)) != 0;)
			must(bytes > 0 && write(copy, buffer, (size_t)bytes) == bytes, "copy", path);
		close(copy);
	}
	close(source);
}

static void change_root(uid_t uid)
{
	char target[PATH_MAX], own[PATH_MAX];
	mode_t mask = umask(0);
	must(unshare(CLONE_NEWNS) == 0, "create", "a mount namespace");
	(void)unshare(CLONE_NEWIPC);
	(void)mount(NULL, "/", NULL, MS_SLAVE | MS_REC, NULL); /* fails in a chroot */
	must(mount(NULL, NEW_ROOT, NULL, MS_PRIVATE, NULL) == 0, "mount", "a root directory");
	must(mount("jail", NEW_ROOT, "tmpfs", MS_NOSUID | MS_NOEXEC, "mode=755") == 0, "mount", "a root directory");
	FOR_EACH_GRANT(grant) {
		if (grant->kind == SHARE)
			add_shared(grant->value);
		else if (grant->kind == DEVICE)
			add_device(grant->value, uid);
		else if (grant->kind == BOOT_FILE)
			add_boot_file(grant->name, grant->value);
	}
	if (jail.home != NULL) {
		must(chown(joined(own, jail.home, "jail"), uid, uid) == 0, "hand over", own);
		make_place(target, jail.home, true);
		bind_mount(own, target, MS_NODEV | MS_NOEXEC);
	}
	/* Only for /proc/self, by which a relocated QEMU finds its files. Linux before 5.8 refuses the options. */
	make_place(target, "/proc", true);
	(void)mount("proc", target, "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, "hidepid=invisible,subset=pid");
	/* libguestfs names its own descriptors in this way. */
	if (jail.is_for_tool) {
		make_place(target, "/dev", true);
		must(symlink("/proc/self/fd", NEW_ROOT "/dev/fd") == 0, "create", "/dev/fd");
	}
	must(chdir(NEW_ROOT) == 0, "enter", "the root directory");
	/* pivot_root also drops the host's mounts, but is refused in a chroot and on an initramfs. */
	if (syscall(SYS_pivot_root, ".", ".") == 0)
		must(umount2(".", MNT_DETACH) == 0, "unmount", "the host's file systems");
	else
		must(chroot(".") == 0, "enter", "the root directory");
	must(chdir("/") == 0, "enter", "the root directory");
	umask(mask);
}

/* ---- the user ------------------------------------------------------------------------------- */

static void change_user(uid_t uid)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct held[2] = { 0 }, kept[2] = { 0 };
	char user[32];
	snprintf(user, sizeof user, "uid %u", uid);
	must(syscall(SYS_capget, &header, held) == 0, "read", "the capabilities");
	/* The guard has the same capabilities. Without CAP_KILL it could neither pause nor kill another user's process,
	 * and without the others it could not link its sockets. */
	const uint32_t needed = 1U << CAP_KILL | 1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER;
	errno = EPERM;
	must((held[0].effective & needed) == needed, "control the processes and files of", user);
	must(prctl(PR_SET_KEEPCAPS, 1) == 0 && setgroups(0, NULL) == 0 && setresgid(uid, uid, uid) == 0 &&
	     setresuid(uid, uid, uid) == 0, "change to", user);
	if (jail.has_low_ports)
		kept[0].effective = kept[0].permitted = kept[0].inheritable = 1U << CAP_NET_BIND_SERVICE;
	must(syscall(SYS_capset, &header, kept) == 0, "drop", "the capabilities");
	if (jail.has_low_ports)
		must(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_NET_BIND_SERVICE, 0, 0) == 0, "keep",
		     "CAP_NET_BIND_SERVICE");
	must(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0, "drop", "the capabilities");
}

void forbid_network(bool allows_uevents)
{
	struct sock_filter steps[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, arch)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AUDIT_ARCH_X86_64, 0, 11),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, 0x40000000, 9, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_io_uring_setup, 8, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_socket, 0, 6),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_UNIX, 4, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_NETLINK, 0, 4),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[2])),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, NETLINK_KOBJECT_UEVENT, 0, 2),
		BPF_STMT(BPF_JMP | BPF_JA, allows_uevents ? 0 : 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
	};
	struct sock_fprog filter = { .len = sizeof steps / sizeof *steps, .filter = steps };
	must(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0, "install", "a seccomp filter");
}

uid_t uid_of(pid_t guest)
{
	return (uid_t)(jail.first_uid + guest);
}

void enter_jail(void)
{
	uid_t uid = uid_of(getpid());
	open_descriptors();
	change_root(uid);
	change_user(uid);
	if (!jail.has_network)
		forbid_network(jail.has_uevents);
}

void check_jail(const char *first_uid)
{
	read_first_uid(first_uid);
	read_jail_option("--share", "/usr");
	if (access("/dev/kvm", R_OK | W_OK) == 0)
		read_jail_option("--device", "/dev/kvm");
	jail.first_uid += MAX_PID - 1 - getpid();
	enter_jail();
	_exit(0);
}
