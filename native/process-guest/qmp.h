/* The interface of qmp.c. */
#pragma once

struct listeners {
	int qmp, port;
};

/* The second thread. Like QEMU it serves one QMP client at a time. */
void *listen_for_ever(void *argument);
