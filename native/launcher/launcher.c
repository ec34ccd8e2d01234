/*
 * The launcher: all that a guest needs besides its deadline. jail.c confines it, linker.c passes sockets to and from the
 * jail, efivars.c initialises the UEFI variables, and tpm.c runs the TPM. tool.c, pass-file.c, relay.c,
 * image-lock.c and device-users.c work without a guard.
 *
 * It is linked into the guard's executable, so that an upgrade cannot pair a guard with another release's launcher.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "address.h"
#include "device-users.h"
#include "efivars.h"
#include "image-lock.h"
#include "jail.h"
#include "launcher.h"
#include "linker.h"
#include "pass-file.h"
#include "process.h"
#include "relay.h"
#include "tool.h"
#include "tpm.h"

static int64_t locked_bytes; /* 0: the limit stays */
static const char *cgroup;   /* NULL: the guest stays in the guard's */

void run_subcommand(int count, char **values)
{
	if (count == 3 && strcmp(values[1], "--check-jail") == 0)
		check_jail(values[2]);
	if (count == 5 && strcmp(values[1], "--pass-file") == 0)
		exit(pass_file(values[2], values[3], values[4]));
	if (count == 3 && (strcmp(values[1], "--test-lock") == 0 || strcmp(values[1], "--try-lock") == 0))
		exit(test_image_lock(values[2], strcmp(values[1], "--try-lock") == 0));
	if (count >= 5 && count <= 7 && strcmp(values[1], "--pass-tap") == 0)
		exit(pass_tap(values[2], values[3], values[4], count > 5 ? atoi(values[5]) : 1, count > 6 ? values[6] : NULL));
	if (count == 6 && strcmp(values[1], "--pass-usb") == 0)
		exit(pass_usb(values[2], values[3], values[4], values[5]));
	if (count >= 3 && strcmp(values[1], "--device-users") == 0)
		exit(list_device_users(values[2], values + 3));
	if (count == 4 && strcmp(values[1], "--relay-out") == 0)
		exit(relay_channels(true, values[2], atoi(values[3])));
	if (count == 4 && strcmp(values[1], "--relay-in") == 0)
		exit(relay_channels(false, values[2], atoi(values[3])));
	if (count == 5 && strcmp(values[1], "--address") == 0)
		exit(hold_address(values[2], values[3], atoi(values[4])));
	if (count > 1 && strcmp(values[1], "--tool") == 0)
		run_tool(values + 2);
}

bool read_launch_option(const char *key, const char *value)
{
	if (strcmp(key, "--jail") == 0) read_first_uid(value);
	else if (strcmp(key, "--lock-memory") == 0) return number_of(value, &locked_bytes);
	else if (strcmp(key, "--cgroup") == 0) cgroup = value;
	else if (strcmp(key, "--efivars") == 0) efivars.socket = value;
	else if (strcmp(key, "--efivars-template") == 0) efivars.template = value;
	else return read_tpm_option(key, value) || read_jail_option(key, value);
	return true;
}

void check_launch_options(void)
{
	if (jail.first_uid == 0 ? jail.home != NULL || jail.grant_count > 0 : jail.home == NULL)
		refuse("the options of a jail need --jail and --home");
	if ((tpm.socket == NULL) != (tpm.directory == NULL))
		refuse("a TPM needs a socket and a directory");
}

bool guest_is_jailed(void)
{
	return jail.first_uid != 0;
}

bool guest_has_tpm(void)
{
	return tpm.socket != NULL;
}

/* Call it before the TPM and the kernel's threads for the guest begin, so that they are in the cgroup too. A guest starts
 * even if this fails. */
static void enter_cgroup(void)
{
	char path[PATH_MAX];
	snprintf(path, sizeof path, "%s/cgroup.procs", cgroup);
	int fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	ssize_t ignored = write(fd, "0", 1);
	(void)ignored;
	close(fd);
}

/* Opening a disk can block for long, so the guest counts as started before that: its report pipe is closed here. */
__attribute__((noreturn)) static void become_jailed_guest(char **arguments, pid_t parent)
{
	close_files();
	initialise_efivars();
	import_first_sockets();
	enter_jail();
	die_with(parent);
	start_tpm(parent);
	execvp(arguments[0], arguments);
	must(false, "start", arguments[0]);
	_exit(127);
}

void become_guest(char **arguments, pid_t parent, int log_file, int report)
{
	sigset_t none;
	int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
	die_with(parent);
	setsid();
	prctl(PR_SET_PTRACER, parent); /* Yama would keep the guard's holder from the images of a guest that is not root's */
	dup2(nothing, 0);
	dup2(log_file, 1);
	dup2(log_file, 2);
	signal(SIGHUP, SIG_DFL);
	signal(SIGPIPE, SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	/* No core dumps: the kernel reports the end of a process only when its core, with all of its memory, is written.
	 * The limit is 1, because with 0 a program that takes cores would still be given one (core(5)). */
	setrlimit(RLIMIT_CORE, &(struct rlimit){ 1, 1 });
	become_ordinary();
	if (cgroup != NULL)
		enter_cgroup();
	/* Root needs no limit, and if another user cannot have it, QEMU says so. */
	if (locked_bytes > 0)
		(void)setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){ (rlim_t)locked_bytes, (rlim_t)locked_bytes });
	if (jail.first_uid != 0)
		become_jailed_guest(arguments, parent);
	initialise_efivars();
	start_tpm(parent);
	execvp(arguments[0], arguments);
	int error = errno;
	if (write(report, &error, sizeof error) < 0)
		_exit(126);
	_exit(127);
}

void become_linker(pid_t parent, pid_t guest)
{
	die_with(parent);
	/* Nothing would start it again, and the guest's disks could not reconnect. */
	signal(SIGTERM, SIG_IGN);
	signal(SIGINT, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	set_title("holdfast-linker");
	int nothing = open("/dev/null", O_RDWR);
	for (int fd = 0; fd < 3; fd++)
		dup2(nothing, fd);
	close_files();
	set_oom_score("-1000");
	link_sockets_forever(uid_of(guest));
}
