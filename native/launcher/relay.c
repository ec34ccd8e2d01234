/*
 * `guard --relay-out SOCKET COUNT` and `guard --relay-in SOCKET COUNT` carry the channels of a migration between QEMU's
 * Unix socket and the TCP connections at descriptors 3 and up. Channel 0 is QEMU's main channel; the others are multifd's.
 * QEMU encrypts, and splice(2) moves the bytes without a copy.
 *
 * The relay prints "ready", and later the first failure. The end of its standard input ends the migration.
 *
 * QEMU must never see a multifd channel break: the source can hang with its guest stopped, and the target can overlook
 * the missing pages. See docs/internals/decisions/0023-migration-relay.md.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/pkt_sched.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "relay.h"

#define MAX_CHANNELS 17
#define FIRST_REMOTE 3
#define PIPE_BYTES (1 << 20)
/* QEMU writes page by page. The relay pauses so that a batch gathers, which saves wake-ups and packets. QEMU's socket
 * holds about 160 KiB. */
#define BATCH_BYTES (112 << 10)
#define PAUSE_STEP_US 20
#define MAX_PAUSE_US 1000
/* How long the stream may make other traffic wait in the network's queues. */
#define QUEUE_US 4000
#define WINDOW_INTERVAL_US 20000
#define MIN_WINDOW_BYTES (64 << 10)
#define MAX_WINDOW_BYTES (64 << 20)
/* By then QEMU has opened all its channels and waits for their handshakes, so it is safe to fail those. */
#define SETUP_SECONDS 1
#define TLS_HEADER_BYTES 5
#define TLS_ENCRYPTED_RECORD 23

struct channel {
	int remote, local;
	int pipe[2];
	unsigned pause_us;
	pthread_t sender;
	/* What was sent since the window was last set. */
	int64_t sent_bytes, since_us;
};

static struct channel channels[MAX_CHANNELS];
static int channel_count;
static atomic_int accepted_count;
static struct sockaddr_un address = { .sun_family = AF_UNIX };
static int listener;
static atomic_bool has_failed;

/* The daemon answers by closing the standard input. `error` is 0 for the end of a connection. */
static void report(int error)
{
	if (!atomic_exchange(&has_failed, true))
		dprintf(1, "%s\n", error == 0 ? "the other host closed it" : strerror(error));
}

static void need(bool worked)
{
	if (worked)
		return;
	report(errno);
	_exit(1);
}

static pthread_t start_thread(void *(*run)(void *), void *argument)
{
	pthread_t thread;
	need((errno = pthread_create(&thread, NULL, run, argument)) == 0);
	return thread;
}

static bool set_option(int fd, int level, int name, int value)
{
	return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

static void discard_input(int fd)
{
	char bytes[65536];
	while (read(fd, bytes, sizeof bytes) > 0)
		continue;
}

/* For the few bytes that travel against the stream. Returns the error of `from`, or 0 at its end. */
static int copy(int from, int to)
{
	char bytes[4096];
	ssize_t count = -1;
	/* A blocked read would wake whenever the other direction of a Unix socket gets room. */
	while (poll(&(struct pollfd){ from, POLLIN, 0 }, 1, -1) > 0 && (count = read(from, bytes, sizeof bytes)) > 0)
		send(to, bytes, (size_t)count, 0);
	return count == 0 ? 0 : errno;
}

static ssize_t fill_pipe(struct channel *channel, int from)
{
	return splice(from, NULL, channel->pipe[1], NULL, PIPE_BYTES, 0);
}

static bool empty_pipe(struct channel *channel, int to, ssize_t count)
{
	for (ssize_t moved, left = count; left > 0; left -= moved)
		if ((moved = splice(channel->pipe[0], NULL, to, NULL, (size_t)left, 0)) <= 0)
			return false;
	channel->pause_us = count < BATCH_BYTES ? MIN(channel->pause_us + PAUSE_STEP_US, MAX_PAUSE_US) : channel->pause_us * 3 / 4;
	if (channel->pause_us >= PAUSE_STEP_US)
		usleep(channel->pause_us);
	return true;
}

/* ---- the source ----------------------------------------------------------------------------- */

/* Delay-based congestion control, as in TCP Vegas: no more is in flight than the present rate sends in the path's
 * round-trip time plus QUEUE_US. So the window grows while queues are shorter than that, and shrinks when this stream or
 * any other makes them longer. */
static void adjust_window(struct channel *channel, ssize_t sent_bytes)
{
	struct timespec now;
	struct tcp_info info = { 0 };
	clock_gettime(CLOCK_MONOTONIC, &now);
	int64_t elapsed_us = now.tv_sec * 1000000 + now.tv_nsec / 1000 - channel->since_us;
	channel->sent_bytes += sent_bytes;
	if (elapsed_us < WINDOW_INTERVAL_US)
		return;
	getsockopt(channel->remote, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){ sizeof info });
	/* Twice the round trip, because a writer wakes only when a third of its buffer is free. */
	int64_t window = channel->sent_bytes * (2 * (int64_t)info.tcpi_min_rtt + QUEUE_US) / elapsed_us;
	int half = (int)MIN(MAX(window, MIN_WINDOW_BYTES), MAX_WINDOW_BYTES) / 2; /* Linux doubles it */
	if (!set_option(channel->remote, SOL_SOCKET, SO_SNDBUFFORCE, half))
		set_option(channel->remote, SOL_SOCKET, SO_SNDBUF, half);
	channel->sent_bytes = 0;
	channel->since_us += elapsed_us;
}

/* Ends only when QEMU closes the channel. */
static void *send_channel(void *argument)
{
	struct channel *channel = argument;
	set_option(channel->remote, IPPROTO_IP, IP_TOS, IPTOS_CLASS_CS1);
	set_option(channel->remote, IPPROTO_IPV6, IPV6_TCLASS, IPTOS_CLASS_CS1);
	set_option(channel->remote, SOL_SOCKET, SO_PRIORITY, TC_PRIO_BULK);
	for (ssize_t count; (count = fill_pipe(channel, channel->local)) > 0; adjust_window(channel, count)) {
		if (!empty_pipe(channel, channel->remote, count)) {
			report(errno);
			break;
		}
	}
	discard_input(channel->local);
	return NULL;
}

static void *receive_replies(void *argument)
{
	struct channel *channel = argument;
	report(copy(channel->remote, channel->local));
	return NULL;
}

/* QEMU opens the main channel first. */
static void *accept_channels(void *unused)
{
	for (; accepted_count < channel_count; accepted_count++) {
		struct channel *channel = &channels[accepted_count];
		if ((channel->local = accept(listener, NULL, NULL)) < 0)
			break;
		channel->sender = start_thread(send_channel, channel);
		start_thread(receive_replies, channel);
	}
	return unused;
}

static void run_source(void)
{
	umask(0177);
	listener = socket(AF_UNIX, SOCK_STREAM, 0);
	need(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, MAX_CHANNELS) == 0);
	pthread_t acceptor = start_thread(accept_channels, NULL);
	dprintf(1, "ready\n");
	discard_input(0);
	/* QEMU gives up when its main channel breaks. Until it has, the other channels swallow what it sends. */
	if (accepted_count > 0)
		shutdown(channels[0].local, SHUT_RDWR);
	for (int i = 0; i < channel_count; i++)
		shutdown(channels[i].remote, SHUT_RDWR);
	sleep(SETUP_SECONDS);
	shutdown(listener, SHUT_RDWR);
	pthread_join(acceptor, NULL);
	for (int i = 0; i < accepted_count; i++)
		shutdown(channels[i].local, SHUT_WR); /* QEMU reads only during a handshake */
	for (int i = 0; i < accepted_count; i++)
		pthread_join(channels[i].sender, NULL);
}

/* ---- the target ----------------------------------------------------------------------------- */

static void *send_replies(void *argument)
{
	struct channel *channel = argument;
	copy(channel->local, channel->remote);
	return NULL;
}

static void *receive_channel(void *argument)
{
	struct channel *channel = argument;
	ssize_t count;
	while ((count = fill_pipe(channel, channel->remote)) > 0)
		if (!empty_pipe(channel, channel->local, count))
			return NULL; /* QEMU has all that it needs, or says itself why not */
	report(count == 0 ? 0 : errno);
	return NULL;
}

static void connect_channel(struct channel *channel)
{
	channel->local = socket(AF_UNIX, SOCK_STREAM, 0);
	need(connect(channel->local, (struct sockaddr *)&address, sizeof address) == 0);
	set_option(channel->local, SOL_SOCKET, SO_SNDBUFFORCE, PIPE_BYTES);
	start_thread(send_replies, channel);
}

/* In TLS 1.3 the client's first encrypted record ends the handshake. */
static void pass_handshake(const struct channel *channel)
{
	uint8_t record[TLS_HEADER_BYTES + UINT16_MAX];
	do {
		errno = 0;
		need(recv(channel->remote, record, TLS_HEADER_BYTES, MSG_WAITALL) == TLS_HEADER_BYTES);
		uint16_t length = (uint16_t)(record[3] << 8 | record[4]);
		need(recv(channel->remote, record + TLS_HEADER_BYTES, length, MSG_WAITALL) == length);
		need(send(channel->local, record, TLS_HEADER_BYTES + length, 0) > 0);
	} while (record[0] != TLS_ENCRYPTED_RECORD);
}

/* QEMU takes the channel whose handshake ends first for the main one. */
static void *connect_channels(void *unused)
{
	for (int i = 0; i < channel_count; i++) {
		connect_channel(&channels[i]);
		if (i == 0)
			pass_handshake(&channels[i]);
		start_thread(receive_channel, &channels[i]);
	}
	return unused;
}

static void run_target(void)
{
	dprintf(1, "ready\n");
	start_thread(connect_channels, NULL);
	discard_input(0);
}

int relay_channels(bool is_source, const char *socket_path, int count)
{
	signal(SIGPIPE, SIG_IGN);
	signal(SIGTERM, SIG_IGN); /* it ends after the daemon, in good order */
	errno = ERANGE;
	need(count >= 1 && count <= MAX_CHANNELS && strlen(socket_path) < sizeof address.sun_path);
	strcpy(address.sun_path, socket_path);
	for (; channel_count < count; channel_count++) {
		struct channel *channel = &channels[channel_count];
		channel->remote = FIRST_REMOTE + channel_count;
		need(fcntl(channel->remote, F_SETFL, 0) == 0 && pipe(channel->pipe) == 0);
		fcntl(channel->pipe[0], F_SETPIPE_SZ, PIPE_BYTES);
		set_option(channel->remote, IPPROTO_TCP, TCP_NODELAY, 1);
	}
	if (is_source)
		run_source();
	else
		run_target();
	return 0;
}
