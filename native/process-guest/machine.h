/* The interface of machine.c. */
#pragma once
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>

#define REQUEST_BYTES 4096

/* Guards everything that both threads use: the list of disks, what was asked of the guest, and the sockets. */
extern pthread_mutex_t lock;
extern pthread_cond_t changed;
extern bool button_pressed, stopped_by_error, panicked;
extern volatile sig_atomic_t hangs;
extern int qmp_client, new_port;
extern bool qmp_ready;
extern const char prelaunch[];

void sleep_ms(long ms);
void fail(const char *what, const char *name);
/* Call with the lock held. A client that does not read is dropped: nothing here may wait for it. */
__attribute__((format(printf, 1, 2))) void qmp_say(const char *format, ...);
void qmp_event(const char *name, const char *data);
