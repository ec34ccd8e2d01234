/* The interface of nbd.c. */
#pragma once
#include <stdbool.h>
#include <sys/types.h>

#include "../../guest/counter.h"

/* The command numbers of NBD. */
enum command { DISK_READ = 0, DISK_WRITE = 1, DISK_FLUSH = 3 };

/* The fixed newstyle handshake with NBD_OPT_GO for the default export. */
bool nbd_negotiate(int fd, off_t *bytes);
/* Returns the server's error (0: none), or -1 if the connection broke. */
int nbd_once(struct disk *disk, enum command command, off_t offset);
