/* The interface of disks.c. */
#pragma once
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "../../guest/counter.h"

#define DISKS_MAX 16
#define NAME_BYTES 64

struct attached {
	struct disk disk;
	char name[NAME_BYTES];
	char place[PATH_MAX]; /* path of the socket, or of the file */
	bool is_file;
	void *image; /* NULL unless it is an RBD image */
	bool has_device; /* a node without a device is no disk of the guest */
};

extern struct attached disks[DISKS_MAX];
extern int disks_count;
extern char slots[DISKS_MAX][NAME_BYTES];
extern int slots_count;
/* Requests that were answered, of all disks. */
extern atomic_ulong requests_done;

struct attached *disk_named(const char *name);
/* `rbd` is NULL, or the values of an RBD image. */
struct attached *disk_add(const char *name, const char *place, bool is_file, char **rbd);
