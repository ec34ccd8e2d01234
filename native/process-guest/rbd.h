/* The interface of rbd.c. */
#pragma once
#include <sys/types.h>

#include "nbd.h"

/* The values of `--rbd`, after the disk's name. An empty namespace is the default one. */
enum { RBD_CONF, RBD_KEY_FILE, RBD_USER, RBD_POOL, RBD_NAMESPACE, RBD_IMAGE, RBD_VALUES };

/* Returns the open image, or exits. */
void *rbd_attach(const char *disk, char **values, off_t *bytes);
void rbd_detach(void *image);
/* Returns the error (0: none). */
int rbd_once(void *image, struct disk *disk, enum command command, off_t offset);
