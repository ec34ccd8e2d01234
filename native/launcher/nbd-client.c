/*
 * A blocking NBD client for the objects that hold the state of the firmware and the TPM. Like QEMU's, it waits and
 * reconnects while the daemon is away, and then repeats its request. It never runs in the guard's own process.
 */
#define _GNU_SOURCE
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "nbd-client.h"

#define NBD_SHUTTING_DOWN 108

bool read_all(int fd, void *buffer, size_t bytes)
{
	for (char *at = buffer; bytes > 0;) {
		ssize_t done = read(fd, at, bytes);
		if (done < 0 && errno == EINTR)
			continue;
		if (done <= 0)
			return false;
		at += done;
		bytes -= (size_t)done;
	}
	return true;
}

bool send_all(int fd, const void *buffer, size_t bytes)
{
	for (const char *at = buffer; bytes > 0;) {
		ssize_t done = send(fd, at, bytes, MSG_NOSIGNAL);
		if (done < 0 && errno == EINTR)
			continue;
		if (done < 0)
			return false;
		at += done;
		bytes -= (size_t)done;
	}
	return true;
}

bool is_zero(const unsigned char *bytes, size_t count)
{
	return bytes[0] == 0 && memcmp(bytes, bytes + 1, count - 1) == 0;
}

void nbd_close(struct nbd *nbd)
{
	close(nbd->fd);
	nbd->fd = -1;
}

static void nbd_connect(struct nbd *nbd)
{
	/* The client flags FIXED_NEWSTYLE and NO_ZEROES, and NBD_OPT_EXPORT_NAME for the default export. */
	static const char choice[20] = "\0\0\0\3IHAVEOPT\0\0\0\1\0\0\0";
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	char greeting[18], export[10];
	snprintf(address.sun_path, sizeof address.sun_path, "%s", nbd->path);
	while (nbd->fd < 0) {
		nbd->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
		if (connect(nbd->fd, (struct sockaddr *)&address, sizeof address) == 0 &&
		    read_all(nbd->fd, greeting, sizeof greeting) && send_all(nbd->fd, choice, sizeof choice) &&
		    read_all(nbd->fd, export, sizeof export)) {
			memcpy(&nbd->size, export, sizeof nbd->size);
			nbd->size = be64toh(nbd->size);
			return;
		}
		nbd_close(nbd);
		usleep(100000);
	}
}

bool nbd_request(struct nbd *nbd, uint32_t command, uint64_t offset, void *buffer, size_t bytes)
{
	struct __attribute__((packed)) {
		uint32_t magic, command;
		uint64_t cookie, offset;
		uint32_t length;
	} request = { htobe32(0x25609513), htobe32(command), 0, htobe64(offset), htobe32((uint32_t)bytes) };
	struct {
		uint32_t magic, error;
		uint64_t cookie;
	} reply;
	for (;; nbd_close(nbd), usleep(100000)) {
		nbd_connect(nbd);
		if (!send_all(nbd->fd, &request, sizeof request) ||
		    (command != NBD_READ && !send_all(nbd->fd, buffer, bytes)) || !read_all(nbd->fd, &reply, sizeof reply))
			continue;
		errno = (int)be32toh(reply.error);
		if (errno == NBD_SHUTTING_DOWN)
			continue;
		if (errno != 0)
			return false;
		if (command != NBD_READ || read_all(nbd->fd, buffer, bytes))
			return true;
	}
}
