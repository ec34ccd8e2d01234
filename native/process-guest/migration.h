/* The interface of migration.c. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

/* What follows the filler. */
struct carried {
	uint64_t flushed; /* 0: the guest is still booting, and boots again on the target */
	bool counts;      /* false: it was started without a disk */
	bool hangs, button_pressed;
};

extern struct migration {
	const char *status;    /* as in query-migrate */
	const char *run_state; /* as in query-status; NULL while the processor may run */
	bool stands;           /* the counting thread has stopped */
	int fd;
	long sent_bytes, bytes_per_second;
	struct carried carried;
} migration;

bool migration_is(const char *status);
void migration_set(const char *status);
bool migration_start(const char *path);
void migration_cancel(void);
const char *migration_info(void);
/* For the counting thread: returns when the processor may run. */
void stop_point(void);
/* For the counting thread, without the lock. Returns after `cont`; like QEMU it exits if the stream ends early. */
void receive_guest(int listener);
