/*
 * The process-guest: a guest without a machine, for labs with many VMs. It takes the place of QEMU, under the same
 * guard and with the same interfaces: its disks are NBD sockets, or files, block devices and RBD images that it opens
 * itself, its heartbeat port and its console are the same socket and file, and it understands the few QMP commands that src/qemu
 * needs. What it does with its first disk, and what it reports about it, is the same as for the built-in guest
 * (guest/counter.c).
 *
 * Like QEMU it waits for a disk that is away, for as long as that takes, and an error of the disk stops it until
 * `cont`. What it writes to a file bypasses the page cache. One thread counts, the other one listens; SIGSTOP stops
 * both. SIGUSR1 makes it hang: nothing is written or reported any more, but QMP still answers.
 *
 * Usage: process-guest --qmp CHARDEV --port SOCKET --console FILE [--append KERNEL-LINE]
 *                      [--disk NAME SOCKET | --file NAME PATH | --rbd NAME CONF KEY-FILE USER POOL NAMESPACE IMAGE]...
 *                      [--slot NAME]... [--incoming SOCKET] [--wait-for cont]
 * With an RBD image it waits for `cont`.
 * CHARDEV is written as for QEMU (socket,id=qmp,path=PATH,server=on,wait=off): the driver recognises its processes by
 * it.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "control.h"
#include "disks.h"
#include "machine.h"
#include "migration.h"
#include "qmp.h"
#include "rbd.h"
#include "sockets.h"

#define DEFAULT_INTERVAL_MS 1000

/* ---- what the counting thread needs -------------------------------------------------------------- */

void port_look(void)
{
	pthread_mutex_lock(&lock);
	int fd = new_port;
	new_port = -1;
	pthread_mutex_unlock(&lock);
	if (fd < 0)
		return;
	if (port.fd >= 0)
		close(port.fd);
	port.fd = fd;
	port.tail_bytes = 0;
}

static void power_off(void)
{
	report("off");
	for (int i = 0; i < disks_count; i++)
		if (disks[i].image != NULL)
			rbd_detach(disks[i].image);
	pthread_mutex_lock(&lock);
	qmp_event("SHUTDOWN", "{\"guest\": true, \"reason\": \"guest-shutdown\"}");
	_exit(0);
}

static void stand_still(void)
{
	pthread_mutex_lock(&lock);
	for (;;) {
		stop_point();
		pthread_cond_wait(&changed, &lock);
	}
}

static struct timespec in_ms(long ms)
{
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	time.tv_sec += (time.tv_nsec / 1000000 + ms) / 1000;
	time.tv_nsec = (time.tv_nsec / 1000000 + ms) % 1000 * 1000000;
	return time;
}

void pause_ms(long ms)
{
	do {
		/* Keeps trying to greet meanwhile: an observer should not have to wait a whole interval for it. */
		long slice = port_greet() || ms < 20 ? ms : 20;
		struct timespec until = in_ms(slice);
		pthread_mutex_lock(&lock);
		do
			stop_point();
		while (!button_pressed && !hangs && pthread_cond_timedwait(&changed, &lock, &until) == 0);
		bool pressed = button_pressed;
		pthread_mutex_unlock(&lock);
		if (hangs)
			stand_still();
		if (pressed)
			power_off();
		ms -= slice;
	} while (ms > 0);
}

void panic(void)
{
	pthread_mutex_lock(&lock);
	panicked = true;
	qmp_event("GUEST_PANICKED", "{\"action\": \"pause\"}");
	pthread_mutex_unlock(&lock);
	stand_still();
}

/* ---- start --------------------------------------------------------------------------------------- */

/* The path in a chardev argument, as QEMU has them. */
static const char *path_in(char *chardev)
{
	char *path = strstr(chardev, "path=");
	if (path == NULL)
		return chardev;
	path += 5;
	path[strcspn(path, ",")] = '\0';
	return path;
}

static void on_hang(int number)
{
	(void)number;
	hangs = 1;
}

/* Counts on from where the source stopped. The disk must have exactly that number: with a lower one a write is lost, and
 * with a higher one the source has run again. */
static void count_on(struct disk *disk, long interval_ms, uint64_t panic_after)
{
	uint64_t flushed = progress->flushed;
	if (disk_find_number(disk).number != flushed)
		report("verify bad %llu", (unsigned long long)flushed);
	count_from(disk, flushed + 1, interval_ms, panic_after);
}

int main(int argc, char **argv)
{
	static struct listeners listeners;
	char line[2048] = " ";
	char qmp[256] = "";
	const char *port_path = NULL;
	int incoming = -1;

	control_begin(argc, argv);
	for (int i = 1; i < argc; i++) {
		const char *option = argv[i], *value = i + 1 < argc ? argv[++i] : "";
		if (strcmp(option, "--qmp") == 0) {
			snprintf(qmp, sizeof qmp, "%s", value);
		} else if (strcmp(option, "--port") == 0) {
			port_path = value;
		} else if (strcmp(option, "--console") == 0) {
			console.fd = open(value, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
			if (console.fd < 0)
				fail("cannot open", value);
		} else if (strcmp(option, "--append") == 0) {
			snprintf(line, sizeof line, " %s", value);
		} else if (strcmp(option, "--incoming") == 0) {
			incoming = listen_at(value);
			migration.run_state = "inmigrate";
		} else if (strcmp(option, "--wait-for") == 0) {
			migration.run_state = prelaunch;
		} else if (strcmp(option, "--slot") == 0 && slots_count < DISKS_MAX) {
			snprintf(slots[slots_count++], NAME_BYTES, "%s", value);
		} else if ((strcmp(option, "--disk") == 0 || strcmp(option, "--file") == 0) && i + 1 < argc) {
			struct attached *one = disk_add(value, argv[++i], strcmp(option, "--file") == 0, NULL);
			if (one == NULL)
				fail("cannot open the disk at", argv[i]);
			one->has_device = true;
		} else if (strcmp(option, "--rbd") == 0 && i + RBD_VALUES < argc && disks_count < DISKS_MAX) {
			disk_add(value, "", false, &argv[i + 1])->has_device = true;
			i += RBD_VALUES;
			migration.run_state = migration.run_state ?: prelaunch;
		} else {
			errno = EINVAL;
			fail("does not know", option);
		}
	}
	if (port_path == NULL || qmp[0] == '\0') {
		errno = EINVAL;
		fail("needs", "--qmp and --port");
	}
	listeners.qmp = listen_at(path_in(qmp));
	listeners.port = listen_at(port_path);

	signal(SIGPIPE, SIG_IGN);
	struct sigaction hang = { .sa_handler = on_hang };
	sigaction(SIGUSR1, &hang, NULL);
	pthread_condattr_t attributes;
	pthread_condattr_init(&attributes);
	pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
	pthread_cond_init(&changed, &attributes);
	migration.carried.counts = disks_count > 0;
	pthread_t listener;
	if (pthread_create(&listener, NULL, listen_for_ever, &listeners) != 0)
		fail("cannot start", "its second thread");

	if (incoming >= 0) {
		receive_guest(incoming);
		pause_ms(0); /* it may have arrived hung, or with its button pressed */
	}
	pthread_mutex_lock(&lock);
	stop_point();
	pthread_mutex_unlock(&lock);
	/* A guest without a disk just runs, as a machine without one does. */
	if (!migration.carried.counts)
		for (;;)
			pause_ms(1000);
	disks_look(&disks[0].disk);
	long interval_ms = (long)argument_of(line, "holdfast.interval_ms=", DEFAULT_INTERVAL_MS);
	uint64_t panic_after = argument_of(line, "holdfast.panic_after=", 0);
	(progress->flushed == 0 ? count_for_ever : count_on)(&disks[0].disk, interval_ms, panic_after);
}
