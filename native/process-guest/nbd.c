/* The NBD client of the process-guest: one page at a time. */
#define _GNU_SOURCE
#include <endian.h>
#include <errno.h>
#include <stdint.h>

#include "nbd.h"
#include "sockets.h"

bool nbd_negotiate(int fd, off_t *bytes)
{
	struct __attribute__((packed)) { uint64_t magic, option_magic; uint16_t flags; } hello;
	struct __attribute__((packed)) { uint32_t flags; uint64_t magic; uint32_t option, length, name; uint16_t infos; } go = {
		htobe32(3), htobe64(0x49484156454F5054), htobe32(7), htobe32(6), 0, 0,
	};
	if (!receive_all(fd, &hello, sizeof hello) || be64toh(hello.magic) != 0x4e42444d41474943 ||
	    !send_all(fd, &go, sizeof go))
		return false;
	for (bool known = false;;) {
		struct __attribute__((packed)) { uint64_t magic; uint32_t option, type, length; } reply;
		struct __attribute__((packed)) { uint16_t type; uint64_t size; char rest[502]; } info;
		if (!receive_all(fd, &reply, sizeof reply))
			return false;
		uint32_t type = be32toh(reply.type), length = be32toh(reply.length);
		if (length > sizeof info || !receive_all(fd, &info, length))
			return false;
		if (type == 1)
			return known;
		if (type != 3) {
			errno = EPROTO;
			return false;
		}
		if (be16toh(info.type) != 0)
			continue;
		*bytes = be64toh(info.size);
		known = true;
	}
}

int nbd_once(struct disk *disk, enum command command, off_t offset)
{
	static uint64_t last;
	uint32_t bytes = command == DISK_FLUSH ? 0 : PAGE_BYTES;
	struct __attribute__((packed)) { uint32_t magic; uint16_t flags, type; uint64_t handle, offset; uint32_t bytes; } request = {
		htobe32(0x25609513), 0, htobe16(command), htobe64(++last), htobe64(offset), htobe32(bytes),
	};
	struct __attribute__((packed)) { uint32_t magic, error; uint64_t handle; } reply;
	if (!send_all(disk->fd, &request, sizeof request) ||
	    (command == DISK_WRITE && !send_all(disk->fd, disk->page, PAGE_BYTES)) ||
	    !receive_all(disk->fd, &reply, sizeof reply) || be32toh(reply.magic) != 0x67446698)
		return -1;
	int error = be32toh(reply.error);
	if (error == 0 && command == DISK_READ && !receive_all(disk->fd, disk->page, PAGE_BYTES))
		return -1;
	return error;
}
