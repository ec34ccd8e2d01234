/*
 * `guard --tool [--jail UID ...] [--connect PATH | --listen PATH]... -- COMMAND...` runs a program that works on a VM's
 * disks for the daemon, and dies with the daemon. The disks hold what a guest's process has written, so the program gets
 * the same jail. It inherits its sockets, numbered from 3 on in the order of their options. It never connects again, so
 * it cannot reach a later export at the same path.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "jail.h"
#include "process.h"
#include "tool.h"

static int unix_socket(const char *path, struct sockaddr_un *address)
{
	*address = (struct sockaddr_un){ .sun_family = AF_UNIX };
	errno = ENAMETOOLONG;
	must(strlen(path) < sizeof address->sun_path, "use", path);
	strcpy(address->sun_path, path);
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);
	must(fd >= 0, "use", path);
	return fd;
}

static void connect_to(const char *path)
{
	struct sockaddr_un address;
	int fd = unix_socket(path, &address);
	must(connect(fd, (struct sockaddr *)&address, sizeof address) == 0, "connect to", path);
}

/* The socket is for the daemon's user only. */
static void listen_at(const char *path)
{
	struct sockaddr_un address;
	int fd = unix_socket(path, &address);
	mode_t mask = umask(0177);
	must(bind(fd, (struct sockaddr *)&address, sizeof address) == 0 && listen(fd, 64) == 0, "listen on", path);
	umask(mask);
}

void run_tool(char **values)
{
	pid_t daemon = getppid();
	die_with(daemon);
	close_files();
	for (; values[0] != NULL && values[1] != NULL && strcmp(values[0], "--") != 0; values += 2) {
		const char *key = values[0], *value = values[1];
		errno = EINVAL;
		if (strcmp(key, "--connect") == 0) connect_to(value);
		else if (strcmp(key, "--listen") == 0) listen_at(value);
		else if (strcmp(key, "--jail") == 0) read_first_uid(value);
		else must(read_jail_option(key, value), "understand", key);
	}
	errno = EINVAL;
	must(values[0] != NULL && values[1] != NULL, "find", "a command");
	setrlimit(RLIMIT_CORE, &(struct rlimit){ 1, 1 });
	become_ordinary();
	jail.is_for_tool = true;
	if (jail.first_uid != 0)
		enter_jail();
	die_with(daemon);
	execvp(values[1], values + 1);
	must(false, "start", values[1]);
	_exit(127);
}
