/* QEMU's locks on a disk image. See image-lock.c. */
#include <stdbool.h>

/* All bytes that QEMU locks lie below this one. */
#define LOCK_BYTES 256

/* The byte that another process must not have locked while this one is. */
int conflicting_byte(int byte);
/* `type` is F_RDLCK, F_WRLCK or F_UNLCK. */
bool lock_byte(int fd, int byte, short type);
/* 1 if another open file description has the byte locked, 0 if none has, and -1 after an error. */
int test_byte(int fd, int byte);
int test_image_lock(const char *path, bool takes_it);
