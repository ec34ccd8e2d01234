/* Takes QEMU's place in tpm.test.ts: sets the TPM up as QEMU does, and passes it the commands of one client of the
 * socket at argv[1]. */
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define CONTROL 1000

int main(int count, char **values)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	char bytes[4096], set_data_fd[] = { 0, 0, 0, 16 }, init[] = { 0, 0, 0, 2, 0, 0, 0, 0 };
	int data[2], listener = socket(AF_UNIX, SOCK_STREAM, 0);
	union {
		struct cmsghdr header;
		char bytes[CMSG_SPACE(sizeof(int))];
	} control = { .header = { CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS } };
	struct iovec text = { set_data_fd, sizeof set_data_fd };
	struct msghdr message = { .msg_iov = &text, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control };

	if (count < 2 || socketpair(AF_UNIX, SOCK_STREAM, 0, data) < 0)
		return 1;
	memcpy(CMSG_DATA(&control.header), &data[1], sizeof(int));
	if (sendmsg(CONTROL, &message, 0) < 0 || read(CONTROL, bytes, 4) != 4 || write(CONTROL, init, sizeof init) < 0 ||
	    read(CONTROL, bytes, 4) != 4)
		return 1;
	strncpy(address.sun_path, values[1], sizeof address.sun_path - 1);
	if (bind(listener, (struct sockaddr *)&address, sizeof address) < 0 || listen(listener, 1) < 0)
		return 1;
	int client = accept(listener, NULL, NULL);
	for (ssize_t length; (length = read(client, bytes, sizeof bytes)) > 0;)
		if (write(data[0], bytes, length) < 0 || (length = read(data[0], bytes, sizeof bytes)) <= 0 ||
		    write(client, bytes, length) < 0)
			break;
	pause();
}
