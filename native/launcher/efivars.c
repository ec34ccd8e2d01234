/*
 * Fills blank UEFI variables from the firmware's template, before QEMU reads them. The first block says whether they
 * are blank, so it is written last: an interrupted attempt is repeated at the next start.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "efivars.h"
#include "nbd-client.h"

struct efivars efivars;

static void firmware_must(bool worked, const char *action)
{
	if (worked)
		return;
	dprintf(2, "firmware: cannot %s: %s\n", action, strerror(errno));
	_exit(1);
}

void initialise_efivars(void)
{
	struct nbd nbd = { .path = efivars.socket, .fd = -1 };
	unsigned char first[BLOCK_BYTES];
	if (efivars.socket == NULL || efivars.template == NULL)
		return;
	firmware_must(nbd_request(&nbd, NBD_READ, 0, first, sizeof first), "read the UEFI variables");
	if (is_zero(first, sizeof first)) {
		struct stat file;
		int fd = open(efivars.template, O_RDONLY);
		firmware_must(fd >= 0 && fstat(fd, &file) == 0, "open the template of the UEFI variables");
		errno = EINVAL;
		firmware_must((uint64_t)file.st_size == nbd.size, "use a template of another size than the UEFI variables");
		unsigned char *all = malloc(nbd.size);
		firmware_must(all != NULL && read_all(fd, all, nbd.size) &&
		              nbd_request(&nbd, NBD_DURABLE_WRITE, BLOCK_BYTES, all + BLOCK_BYTES, nbd.size - BLOCK_BYTES) &&
		              nbd_request(&nbd, NBD_DURABLE_WRITE, 0, all, BLOCK_BYTES), "initialise the UEFI variables");
		free(all);
		close(fd);
	}
	nbd_close(&nbd);
}
