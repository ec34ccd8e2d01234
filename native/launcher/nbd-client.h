/* The interface of nbd-client.c. */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define NBD_READ 0
#define NBD_DURABLE_WRITE (1 << 16 | 1) /* NBD_CMD_WRITE with NBD_CMD_FLAG_FUA */
#define BLOCK_BYTES 4096

struct nbd {
	const char *path;
	int fd; /* -1: not connected */
	uint64_t size;
};

bool read_all(int fd, void *buffer, size_t bytes);
bool send_all(int fd, const void *buffer, size_t bytes);
bool is_zero(const unsigned char *bytes, size_t count);
void nbd_close(struct nbd *nbd);
/* Returns false, with errno, if the server answers with an error. */
bool nbd_request(struct nbd *nbd, uint32_t command, uint64_t offset, void *buffer, size_t bytes);
