/* What the threads of the process-guest share: its state, and the QMP client that hears of changes. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "machine.h"

pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
pthread_cond_t changed;
bool button_pressed, stopped_by_error, panicked;
volatile sig_atomic_t hangs;
int qmp_client = -1, new_port = -1;
bool qmp_ready;
const char prelaunch[] = "prelaunch";

void sleep_ms(long ms)
{
	struct timespec time = { ms / 1000, ms % 1000 * 1000000 };
	while (nanosleep(&time, &time) != 0 && errno == EINTR)
		;
}

void fail(const char *what, const char *name)
{
	fprintf(stderr, "process-guest: %s %s: %s\n", what, name, strerror(errno));
	exit(1);
}

void qmp_say(const char *format, ...)
{
	char line[REQUEST_BYTES];
	va_list arguments;
	va_start(arguments, format);
	int bytes = vsnprintf(line, sizeof line - 2, format, arguments);
	va_end(arguments);
	if (qmp_client < 0)
		return;
	memcpy(line + bytes, "\r\n", 2);
	if (send(qmp_client, line, bytes + 2, MSG_DONTWAIT | MSG_NOSIGNAL) == bytes + 2)
		return;
	shutdown(qmp_client, SHUT_RDWR);
}

void qmp_event(const char *name, const char *data)
{
	if (qmp_ready)
		qmp_say("{\"event\": \"%s\", \"data\": %s, \"timestamp\": {\"seconds\": 0, \"microseconds\": 0}}", name, data);
}
