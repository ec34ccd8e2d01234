/* The interface of devices.c. */
#pragma once
#include <dirent.h>
#include <sys/types.h>

#include "counter.h"

/*
 * Opens the first disk. While that is absent the guest waits, and never takes another one instead.
 * O_DIRECT: reads come from the disk and a failed write is reported by the call that made it.
 */
void disk_open(struct disk *disk);
int is_disk(const struct dirent *entry);
void serial_of(const char *disk, char *serial, size_t bytes);
