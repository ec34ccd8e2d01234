/*
 * `guard --pass-file MONITOR SET PATH` opens a file, and adds it to a descriptor set of the QEMU that listens at MONITOR.
 * A jailed guest can open no file itself, and Node.js cannot send a descriptor.
 */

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

static int pass_file(const char *socket_path, const char *set, const char *path)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	char negotiate[] = "{\"execute\":\"qmp_capabilities\"}\n", add[128];
	snprintf(address.sun_path, sizeof address.sun_path, "%s", socket_path);
	snprintf(add, sizeof add, "{\"execute\":\"add-fd\",\"arguments\":{\"fdset-id\":%d}}\n", atoi(set));
	int file = open(path, O_RDWR | O_DIRECT | O_NOFOLLOW);
	must(file >= 0, "open", path);
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);
	must(fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof address) == 0, "connect to", socket_path);
	FILE *monitor = fdopen(fd, "r");
	must(monitor != NULL && execute_qmp(monitor, negotiate, -1) && execute_qmp(monitor, add, file), "pass", path);
	return 0;
}
