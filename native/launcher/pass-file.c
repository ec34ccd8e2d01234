/*
 * `guard --pass-file MONITOR SET PATH` opens a file, and adds it to a descriptor set of the QEMU that listens at MONITOR.
 * A jailed guest can open no file itself, and Node.js cannot send a descriptor.
 *
 * `guard --pass-tap MONITOR ID NAME [QUEUES [VHOST-DEVICE]]` creates a tap, and makes it the network back end ID of that
 * QEMU.
 *
 * `guard --pass-usb MONITOR SET NODE VENDOR:PRODUCT` takes a USB device from the host's drivers, resets it, and adds it to
 * a descriptor set.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/usb/ch9.h>
#include <linux/usbdevice_fs.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "jail.h"
#include "pass-file.h"

#define MAX_QUEUES 16
#define USB_INTERFACE_NUMBERS 256

/* Sends a QMP command, with a descriptor unless `file` is negative. Returns whether QEMU has accepted it. */
static bool execute_qmp(FILE *monitor, char *command, int file)
{
	union {
		struct cmsghdr header;
		char bytes[CMSG_SPACE(sizeof file)];
	} control = { .header = { .cmsg_len = CMSG_LEN(sizeof file), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS } };
	struct iovec text = { command, strlen(command) };
	struct msghdr message = { .msg_iov = &text, .msg_iovlen = 1 };
	char line[4096];
	if (file >= 0) {
		memcpy(CMSG_DATA(&control.header), &file, sizeof file);
		message.msg_control = control.bytes;
		message.msg_controllen = sizeof control.bytes;
	}
	if (sendmsg(fileno(monitor), &message, MSG_NOSIGNAL) < 0)
		return false;
	errno = EPROTO;
	while (fgets(line, sizeof line, monitor) != NULL && strncmp(line, "{\"error\"", 8) != 0)
		if (strncmp(line, "{\"return\"", 9) == 0)
			return true;
	return false;
}

static FILE *open_monitor(const char *socket_path)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	char negotiate[] = "{\"execute\":\"qmp_capabilities\"}\n";
	snprintf(address.sun_path, sizeof address.sun_path, "%s", socket_path);
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);
	must(fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof address) == 0, "connect to", socket_path);
	FILE *monitor = fdopen(fd, "r");
	must(monitor != NULL && execute_qmp(monitor, negotiate, -1), "negotiate with", socket_path);
	return monitor;
}

/* Gives QEMU the descriptor under the name KIND + QUEUE, or closes the one of that name if `file` is negative. */
static bool name_descriptor(FILE *monitor, const char *kind, int queue, int file)
{
	char command[128];
	snprintf(command, sizeof command, "{\"execute\":\"%s\",\"arguments\":{\"fdname\":\"%s%d\"}}\n",
	         file < 0 ? "closefd" : "getfd", kind, queue);
	return execute_qmp(monitor, command, file);
}

int pass_tap(const char *socket_path, const char *id, const char *name, int queues, const char *vhost)
{
	char taps[MAX_QUEUES * 16] = "", vhosts[sizeof taps] = "", more[sizeof taps + 32] = "", add[1024];
	errno = ERANGE;
	must(queues >= 1 && queues <= MAX_QUEUES, "create the queues of", name);
	FILE *monitor = open_monitor(socket_path);
	for (int queue = 0; queue < MAX_QUEUES; queue++)
		name_descriptor(monitor, "tap", queue, -1); /* the tap of an interrupted attempt, which may have this name */
	for (int queue = 0; queue < queues; queue++) {
		must(name_descriptor(monitor, "tap", queue, open_tap(name, queues > 1)), "pass", name);
		if (vhost != NULL)
			must(name_descriptor(monitor, "vhost", queue, open_device(vhost)), "pass", vhost);
		sprintf(strchr(taps, '\0'), ":tap%d", queue);
		sprintf(strchr(vhosts, '\0'), ":vhost%d", queue);
	}
	if (vhost != NULL)
		snprintf(more, sizeof more, ",\"vhost\":true,\"vhostfds\":\"%s\"", vhosts + 1);
	snprintf(add, sizeof add, "{\"execute\":\"netdev_add\",\"arguments\":{\"type\":\"tap\",\"id\":\"%s\",\"fds\":\"%s\"%s}}\n",
	         id, taps + 1, more);
	must(execute_qmp(monitor, add, -1), "pass", name);
	return 0;
}

static int add_to_set(const char *socket_path, const char *set, const char *path, int file)
{
	char add[128];
	snprintf(add, sizeof add, "{\"execute\":\"add-fd\",\"arguments\":{\"fdset-id\":%d}}\n", atoi(set));
	must(execute_qmp(open_monitor(socket_path), add, file), "pass", path);
	return 0;
}

int pass_file(const char *socket_path, const char *set, const char *path)
{
	int file = open(path, O_RDWR | O_DIRECT | O_NOFOLLOW);
	must(file >= 0, "open", path);
	return add_to_set(socket_path, set, path, file);
}

static void detach_drivers(int device, const char *path)
{
	for (int number = 0; number < USB_INTERFACE_NUMBERS; number++) {
		struct usbdevfs_getdriver bound = { .interface = (unsigned)number };
		struct usbdevfs_ioctl detach = { .ifno = number, .ioctl_code = USBDEVFS_DISCONNECT };
		if (ioctl(device, USBDEVFS_GETDRIVER, &bound) < 0)
			continue;
		errno = EBUSY;
		must(strcmp(bound.driver, "usbfs") != 0 && ioctl(device, USBDEVFS_IOCTL, &detach) >= 0, "take", path);
	}
}

int pass_usb(const char *socket_path, const char *set, const char *path, const char *ids)
{
	struct usb_device_descriptor descriptor;
	char found[16];
	int device = open_device(path);
	errno = ENODEV;
	must(read(device, &descriptor, sizeof descriptor) == sizeof descriptor, "read", path);
	snprintf(found, sizeof found, "%04x:%04x", descriptor.idVendor, descriptor.idProduct);
	must(strcmp(found, ids) == 0, "find", ids);
	detach_drivers(device, path);
	(void)ioctl(device, USBDEVFS_RESET, 0); /* if the device does not come back, QEMU says so */
	/* QEMU could otherwise attach the host's drivers as it closes the device, and they would scan what the guest has written.
	 * A change of configuration attaches them too, and then QEMU must be able to detach them. */
	unsigned all_interfaces = ~0U;
	if (descriptor.bNumConfigurations == 1)
		(void)ioctl(device, USBDEVFS_DROP_PRIVILEGES, &all_interfaces);
	return add_to_set(socket_path, set, path, device);
}
