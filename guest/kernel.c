/* The guest's kernel: its command line, its drivers and sysfs. */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "counter.h"
#include "kernel.h"

long sysfs_number(const char *format, const char *name)
{
	char path[320], text[32] = "";
	snprintf(path, sizeof path, format, name);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -1;
	ssize_t bytes = read(fd, text, sizeof text - 1);
	close(fd);
	return bytes > 0 ? strtol(text, NULL, 0) : -1;
}

void command_line(char *line, size_t bytes)
{
	memset(line, 0, bytes);
	line[0] = ' ';
	int fd = open("/proc/cmdline", O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	if (read(fd, line + 1, bytes - 2) < 0)
		line[1] = '\0';
	close(fd);
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

void modules_load(const char *folder)
{
	struct dirent **entries;
	int count = scandir(folder, &entries, NULL, by_name);
	for (int i = 0; i < count; i++) {
		char path[300];
		if (entries[i]->d_name[0] == '.')
			continue;
		snprintf(path, sizeof path, "%.30s/%s", folder, entries[i]->d_name);
		/* See `seed_scan_drives`. */
		const char *parameters = strstr(path, "scsi_mod") != NULL ? "scan=manual" : "";
		int fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0 || (syscall(SYS_finit_module, fd, parameters, 0) != 0 && errno != EEXIST))
			dprintf(console.fd, "holdfast: error module %s: %s\n", entries[i]->d_name, strerror(errno));
		if (fd >= 0)
			close(fd);
	}
}
