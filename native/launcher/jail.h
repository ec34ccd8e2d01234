/* The interface of jail.c. */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum grant_kind {
	SHARE, DEVICE, BOOT_FILE, OPEN_RW, OPEN_RO, OPEN_LOG, OPEN_DEVICE, TAP, TAP_QUEUE,
	IMPORT, IMPORT_LATER, EXPORT, GRANT_KINDS
};

/* Something of the host that the guest may use. */
struct grant {
	enum grant_kind kind;
	char *name; /* NAME of the options that take NAME=PATH */
	char *value;
};

extern struct jail {
	int64_t first_uid; /* 0: the guest is not jailed */
	char *home;        /* the guest sees HOME/jail at HOME */
	bool has_network, has_low_ports, has_uevents;
	bool is_for_tool;
	size_t grant_count;
} jail;
extern struct grant *grants;

#define FOR_EACH_GRANT(grant) for (struct grant *grant = grants; grant != grants + jail.grant_count; grant++)

void read_first_uid(const char *text);
/* Returns false if this is no option of the jail. Values are copied, because the linker overwrites its arguments. */
bool read_jail_option(const char *key, const char *value);
void must(bool worked, const char *action, const char *subject);
/* Writes FIRST/SECOND into a buffer of PATH_MAX bytes. */
char *joined(char *path, const char *first, const char *second);
int open_device(const char *path);
/* The first call creates the tap. With `is_multiqueue`, each further one adds a queue to it. */
int open_tap(const char *name, bool is_multiqueue);
/* Allows Unix sockets only, and perhaps those that hear of new devices, without which libusb does not start.
 * io_uring could create others, and so could the system calls of i386 and x32. */
void forbid_network(bool allows_uevents);
uid_t uid_of(pid_t guest);
/* Clears the parent-death signal, as every change of user does. */
void enter_jail(void);
/* Exits with 0 if guests can be jailed here, also the one with the highest uid. */
__attribute__((noreturn)) void check_jail(const char *first_uid);
