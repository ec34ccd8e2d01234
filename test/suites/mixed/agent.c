/*
 * The guest's agent: the part of qemu-ga's protocol that Holdfast uses. It refuses to freeze, so that copies are made
 * under writes. `guest-exec` takes the name of a mood from moods.ts as its program, or `calm`, `panic` or `panicAndStay`.
 *
 * Each trouble lasts longer than a silent guest may live in this suite (testbed.ts), and then ends by itself.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/reboot.h>
#include <unistd.h>

#include "../../../guest/counter.h"
#include "agent.h"

enum { SLOW_HOOK_S = 26, HANG_S = 35, RESTART_S = 26, POLL_US = 20000 };

static volatile struct {
	bool is_freeze_wanted, is_frozen;
} *shared;
static char mood[32] = "calm";
static int agent_port = -1;

static bool is_mood(const char *name)
{
	return strcmp(mood, name) == 0;
}

static void file_write(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY);
	dprintf(fd, "%s\n", text);
	close(fd);
}

static void port_open(void)
{
	for (; agent_port < 0; usleep(POLL_US)) {
		glob_t found = { 0 };
		glob("/sys/class/virtio-ports/*/name", 0, NULL, &found);
		for (size_t i = 0; i < found.gl_pathc; i++) {
			char name[64] = "", device[32], path[64];
			int fd = open(found.gl_pathv[i], O_RDONLY);
			bool is_agents = read(fd, name, sizeof name - 1) > 0 && strstr(name, "guest_agent") != NULL;
			close(fd);
			sscanf(found.gl_pathv[i], "/sys/class/virtio-ports/%31[^/]", device);
			snprintf(path, sizeof path, "/dev/%s", device);
			if (is_agents)
				agent_port = open(path, O_RDWR);
		}
		globfree(&found);
	}
}

static void answer(const char *value)
{
	dprintf(agent_port, "{\"return\": %s}\n", value);
}

static void freeze(void)
{
	for (shared->is_freeze_wanted = true; !shared->is_frozen;)
		usleep(POLL_US);
	sleep(is_mood("slowAgent") ? SLOW_HOOK_S : is_mood("hangingAgent") ? HANG_S : 0);
	answer("1");
	if (is_mood("dyingAgent")) {
		close(agent_port);
		agent_port = -1;
		sleep(RESTART_S);
		port_open();
	}
	strcpy(mood, "freezingAgent");
}

static void exec(const char *program)
{
	if (strcmp(program, "panicAndStay") == 0)
		file_write("/proc/sys/kernel/panic", "0");
	if (strncmp(program, "panic", 5) == 0)
		file_write("/proc/sysrq-trigger", "c");
	snprintf(mood, sizeof mood, "%s", program);
	/* While this interrupt is masked, the kernel does not hear of hot-plug events. It gets them afterwards. */
	file_write("/sys/firmware/acpi/interrupts/gpe01", is_mood("ignoresUnplug") ? "mask" : "unmask");
	answer("{\"pid\": 1}");
}

static void serve(const char *line)
{
	char value[32];
	const char *id = strstr(line, "\"id\":"), *path = strstr(line, "\"path\":");
	if (strstr(line, "guest-sync") && id && sscanf(id + 5, "%31[0-9]", value) == 1) {
		answer(value);
	} else if (strstr(line, "guest-ping")) {
		answer("{}");
	} else if (strstr(line, "guest-exec-status")) {
		answer("{\"exited\": true, \"exitcode\": 0}");
	} else if (strstr(line, "guest-exec") && path && sscanf(path + 8, "%31[^\"]", value) == 1) {
		exec(value);
	} else if (strstr(line, "guest-shutdown")) {
		reboot(RB_POWER_OFF);
	} else if (strstr(line, "guest-fsfreeze-thaw")) {
		answer(shared->is_freeze_wanted ? "1" : "0");
		for (shared->is_freeze_wanted = false; shared->is_frozen;)
			usleep(POLL_US);
	} else if (strstr(line, "guest-fsfreeze-status") && strstr(mood, "Agent")) {
		answer(shared->is_freeze_wanted ? "\"frozen\"" : "\"thawed\"");
	} else if (strstr(line, "guest-fsfreeze-freeze")) {
		freeze();
	} else {
		dprintf(agent_port, "{\"error\": {\"desc\": \"The command has been disabled\"}}\n");
	}
}

void agent_start(void)
{
	shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (fork() != 0)
		return;
	port_open();
	char text[4096];
	for (size_t bytes = 0;;) {
		ssize_t got = read(agent_port, text + bytes, sizeof text - bytes);
		if (got <= 0) /* no daemon is connected */
			usleep(5 * POLL_US);
		else
			bytes += got;
		for (char *end; (end = memchr(text, '\n', bytes)) != NULL;) {
			*end++ = '\0';
			serve(text);
			memmove(text, end, bytes -= end - text);
		}
	}
}

void wait_while_frozen(void)
{
	while ((shared->is_frozen = shared->is_freeze_wanted))
		pause_ms(20);
}
