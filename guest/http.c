/*
 * The guest's HTTP service. Every request on port 80 gets the same answer:
 *
 *   {"counter":57,"counterAtBoot":41,"intact":true,"boot":"0c5e4f0a-..."}
 *
 * `counter` is the last number that was flushed, `counterAtBoot` the number found on the disk at this boot, and
 * `intact` the result of the check at this boot; `boot` is the kernel's boot id.
 * The port opens when the first number has been flushed.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "card.h"
#include "counter.h"
#include "http.h"

#define HTTP_PORT 80
#define HTTP_CLIENTS_MAX 32

struct http_client {
	int fd;       /* -1: unused */
	int newlines; /* consecutive ones at the end of what was received; two end the request */
};

static char boot_id[37];

static void boot_id_read(void)
{
	int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
	if (fd < 0 || read(fd, boot_id, sizeof boot_id - 1) < 0)
		network_fail("boot id");
	close(fd);
}

static int http_listen(void)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(HTTP_PORT) };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, HTTP_CLIENTS_MAX) != 0)
		network_fail("listen");
	return fd;
}

static void http_answer(int fd)
{
	char body[192], response[320];
	int body_bytes = snprintf(body, sizeof body,
				  "{\"counter\":%llu,\"counterAtBoot\":%llu,\"intact\":%s,\"boot\":\"%s\"}\n",
				  (unsigned long long)progress->flushed, (unsigned long long)progress->at_boot,
				  progress->intact ? "true" : "false", boot_id);
	int bytes = snprintf(response, sizeof response,
			     "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n"
			     "Connection: close\r\n\r\n%s",
			     body_bytes, body);
	send(fd, response, bytes, MSG_NOSIGNAL);
}

static void http_close(struct http_client *client)
{
	if (client->fd >= 0)
		close(client->fd);
	*client = (struct http_client){ .fd = -1 };
}

static void http_receive(struct http_client *client)
{
	char data[2048];
	ssize_t bytes = recv(client->fd, data, sizeof data, MSG_DONTWAIT);
	for (ssize_t i = 0; i < bytes && client->newlines < 2; i++)
		if (data[i] != '\r')
			client->newlines = data[i] == '\n' ? client->newlines + 1 : 0;
	if (client->newlines == 2)
		http_answer(client->fd);
	if (client->newlines == 2 || bytes == 0 || (bytes < 0 && errno != EAGAIN))
		http_close(client);
}

void http_serve(void)
{
	struct http_client clients[HTTP_CLIENTS_MAX];
	struct pollfd polled[HTTP_CLIENTS_MAX + 1];
	for (int i = 0; i < HTTP_CLIENTS_MAX; i++)
		clients[i] = (struct http_client){ .fd = -1 };
	while (progress->flushed == 0)
		poll(NULL, 0, 10);
	boot_id_read();
	int server = http_listen();
	for (int next = 0;;) {
		for (int i = 0; i < HTTP_CLIENTS_MAX; i++)
			polled[i] = (struct pollfd){ .fd = clients[i].fd, .events = POLLIN };
		polled[HTTP_CLIENTS_MAX] = (struct pollfd){ .fd = server, .events = POLLIN };
		if (poll(polled, HTTP_CLIENTS_MAX + 1, -1) <= 0)
			continue;
		for (int i = 0; i < HTTP_CLIENTS_MAX; i++)
			if (polled[i].revents != 0)
				http_receive(&clients[i]);
		int fd = accept4(server, NULL, NULL, SOCK_CLOEXEC);
		if (fd < 0)
			continue;
		http_close(&clients[next]);
		clients[next].fd = fd;
		next = (next + 1) % HTTP_CLIENTS_MAX;
	}
}
