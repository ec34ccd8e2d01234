/*
 * The guest's network: its first virtio card, with the address from the cloud-init seed or else from DHCP, and the HTTP
 * service. It runs in processes of its own, so that counting never waits for the network. Without a card, nothing of
 * it is loaded or started.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "card.h"
#include "commands.h"
#include "counter.h"
#include "dhcp.h"
#include "http.h"
#include "kernel.h"
#include "network.h"
#include "seed.h"

#define VIRTIO_ID_NET 1
#define VIRTIO_ID_SCSI 8
#define RENEWAL_SECONDS_MIN 10

static bool has_virtio_device(long id)
{
	DIR *devices = opendir("/sys/bus/virtio/devices");
	bool found = false;
	if (devices == NULL)
		return false;
	for (struct dirent *entry; !found && (entry = readdir(devices)) != NULL;)
		found = sysfs_number("/sys/bus/virtio/devices/%s/device", entry->d_name) == id;
	closedir(devices);
	return found;
}

static void network_configure(void)
{
	modules_load("/modules/net");
	if (has_virtio_device(VIRTIO_ID_SCSI))
		modules_load("/modules/cdrom");
	struct card card = card_open("eth0");
	struct ip_config config = { 0 };
	if (seed_ip_config(&card, &config)) {
		card_configure(&card, config);
		return;
	}
	card_up(&card);
	for (struct ip_config applied = { 0 };; applied = config) {
		uint32_t seconds = dhcp_lease(&card, &config) / 2;
		if (memcmp(&config, &applied, sizeof config) != 0)
			card_configure(&card, config);
		sleep(seconds < RENEWAL_SECONDS_MIN ? RENEWAL_SECONDS_MIN : seconds);
	}
}

/*
 * The network's processes send their console lines to the counter's process, which writes them. A non-blocking write to
 * a terminal fails while another process writes to it, so sharing the console would lose reports.
 */
static int relay[2] = { -1, -1 };

void network_relay_lines(void)
{
	char line[LINE_BYTES];
	for (ssize_t bytes; relay[0] >= 0 && (bytes = recv(relay[0], line, sizeof line - 1, MSG_PEEK | MSG_DONTWAIT)) > 0;) {
		line[bytes] = '\0';
		if (!channel_send(&console, line))
			return;
		recv(relay[0], line, sizeof line, 0);
	}
}

static void run_in_child(void (*job)(void))
{
	pid_t child = fork();
	if (child < 0)
		report("error network: fork: %s", strerror(errno));
	if (child != 0)
		return;
	console.fd = relay[1];
	job();
	_exit(0);
}

bool network_start(void)
{
	if (!has_virtio_device(VIRTIO_ID_NET))
		return false;
	void *shared = mmap(NULL, sizeof *progress, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (shared == MAP_FAILED || socketpair(AF_UNIX, SOCK_DGRAM, 0, relay) != 0)
		abort();
	progress = shared;
	run_in_child(network_configure);
	run_in_child(http_serve);
	run_in_child(commands_serve);
	return true;
}
