/*
 * Commands with which tests of packet filters make a guest use its network. Each is a line on the serial console, or
 * `holdfast.command=WORD,WORD,...` on the kernel command line. Other lines are ignored.
 *
 *   address CARD ADDRESS  gives the card a static address, with the netmask of its class
 *   frame CARD HEX        sends an Ethernet frame, whatever addresses it has
 *   repeat CARD HEX       sends it every 10 ms, from the moment that the card exists
 *   watch CARD            reports "heard TEXT" for each UDP datagram to a port from 9000 on, whomever it is meant for
 *   connect PORT ADDRESS  opens a TCP connection, reports "connected PORT", and then "heard TEXT" for what it receives
 *   accept PORT           reports "listening PORT", waits for one TCP connection, and goes on like `connect`
 *   say PORT TEXT         sends the text on that connection
 *   write PATH TEXT       writes a line to a file, such as one in sysfs, and reports "written PATH"
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_ether.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "card.h"
#include "commands.h"
#include "counter.h"
#include "kernel.h"

#define REPEAT_US 10000
#define WATCHED_PORTS_FROM 9000
/* In an IPv4 packet without options. */
#define PROTOCOL_AT 9
#define UDP_PORT_AT 22
#define UDP_TEXT_AT 28

/* Waits for the card, brings it up, and returns a packet socket on it that receives `protocol`, or nothing for 0. */
static int packet_socket(const char *card, int type, int protocol)
{
	int fd = socket(AF_PACKET, type, 0);
	struct sockaddr_ll link = { .sll_family = AF_PACKET, .sll_protocol = htons(protocol) };
	struct ifreq up = { .ifr_flags = IFF_UP | IFF_MULTICAST | IFF_PROMISC };
	snprintf(up.ifr_name, sizeof up.ifr_name, "%.15s", card);
	while ((link.sll_ifindex = if_nametoindex(card)) == 0)
		usleep(REPEAT_US);
	if (ioctl(fd, SIOCSIFFLAGS, &up) != 0 || bind(fd, (struct sockaddr *)&link, sizeof link) != 0)
		network_fail(card);
	return fd;
}

static void frame_send(const char *card, const char *hex, bool repeats)
{
	uint8_t frame[ETH_FRAME_LEN];
	size_t bytes = 0;
	while (bytes < sizeof frame && sscanf(hex + 2 * bytes, "%2hhx", &frame[bytes]) == 1)
		bytes++;
	int fd = packet_socket(card, SOCK_RAW, 0);
	do
		send(fd, frame, bytes, 0);
	while (repeats && usleep(REPEAT_US) == 0);
	close(fd);
}

static void watch(const char *card)
{
	uint8_t packet[UDP_TEXT_AT + 64];
	int fd = packet_socket(card, SOCK_DGRAM, ETH_P_IP);
	for (int bytes; (bytes = recv(fd, packet, sizeof packet, 0)) >= 0;)
		if (bytes > UDP_TEXT_AT && packet[PROTOCOL_AT] == IPPROTO_UDP &&
		    (packet[UDP_PORT_AT] << 8 | packet[UDP_PORT_AT + 1]) >= WATCHED_PORTS_FROM)
			dprintf(console.fd, "holdfast: heard %.*s\n", bytes - UDP_TEXT_AT, packet + UDP_TEXT_AT);
}

/* Without an address it is the server. A process of its own receives, and ends with the connection. */
static int connection_open(uint16_t number, const char *address)
{
	struct sockaddr_in peer = { .sin_family = AF_INET, .sin_port = htons(number) };
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	if (address == NULL) {
		if (bind(fd, (struct sockaddr *)&peer, sizeof peer) != 0 || listen(fd, 1) != 0)
			network_fail("listen");
		dprintf(console.fd, "holdfast: listening %d\n", number);
		fd = accept(fd, NULL, NULL);
	}
	if (fork() != 0)
		return fd;
	if (address != NULL && (!inet_aton(address, &peer.sin_addr) || connect(fd, (struct sockaddr *)&peer, sizeof peer) != 0))
		network_fail("connect");
	dprintf(console.fd, "holdfast: connected %d\n", number);
	char text[64];
	for (int bytes; (bytes = read(fd, text, sizeof text)) > 0;)
		dprintf(console.fd, "holdfast: heard %.*s\n", bytes, text);
	_exit(0);
}

static void file_write(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY);
	if (fd < 0 || dprintf(fd, "%s\n", text) < 0)
		network_fail(path);
	close(fd);
	dprintf(console.fd, "holdfast: written %s\n", path);
}

static void command_run(char *line)
{
	static int connections[UINT16_MAX + 1];
	const char *verb = strtok(line, " ,\n"), *first = strtok(NULL, " ,\n"), *second = strtok(NULL, " ,\n");
	if (first == NULL)
		return;
	uint16_t number = atoi(first);
	if (strcmp(verb, "accept") == 0)
		connections[number] = connection_open(number, NULL);
	if (strcmp(verb, "watch") == 0 && fork() == 0) {
		watch(first);
		_exit(0);
	}
	if (second == NULL)
		return;
	if (strcmp(verb, "address") == 0) {
		while (if_nametoindex(first) == 0)
			usleep(REPEAT_US);
		struct card card = card_open(first);
		card_configure(&card, (struct ip_config){ .address = inet_addr(second) });
	}
	if (strcmp(verb, "frame") == 0)
		frame_send(first, second, false);
	if (strcmp(verb, "repeat") == 0 && fork() == 0) {
		frame_send(first, second, true);
		_exit(0);
	}
	if (strcmp(verb, "connect") == 0)
		connections[number] = connection_open(number, second);
	if (strcmp(verb, "say") == 0)
		send(connections[number], second, strlen(second), MSG_NOSIGNAL);
	if (strcmp(verb, "write") == 0)
		file_write(first, second);
}

void commands_serve(void)
{
	static const char key[] = "holdfast.command=";
	char line[4096];
	command_line(line, sizeof line);
	for (char *rest = line, *word; (word = strsep(&rest, " ")) != NULL;)
		if (strncmp(word, key, strlen(key)) == 0)
			command_run(word + strlen(key));
	FILE *input = fdopen(open("/dev/console", O_RDONLY | O_NOCTTY), "r");
	while (input != NULL && fgets(line, sizeof line, input) != NULL)
		command_run(line);
}
