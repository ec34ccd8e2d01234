/*
 * A minimal DHCP client (RFC 2131). It asks for broadcast replies, so that a UDP socket works before the card has an
 * address. It renews a lease by repeating the whole exchange, asking for the address that it has.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <poll.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "counter.h"
#include "dhcp.h"

#define DHCP_SERVER_PORT 67
#define DHCP_CLIENT_PORT 68
#define DHCP_COOKIE 0x63825363
#define DHCP_REPLY_TIMEOUT_MS 2000

enum dhcp_type { DHCP_DISCOVER = 1, DHCP_OFFER = 2, DHCP_REQUEST = 3, DHCP_ACK = 5 };
enum dhcp_option {
	OPTION_PAD = 0,
	OPTION_NETMASK = 1,
	OPTION_ROUTER = 3,
	OPTION_ADDRESS = 50,
	OPTION_LEASE = 51,
	OPTION_TYPE = 53,
	OPTION_SERVER = 54,
	OPTION_PARAMETERS = 55,
	OPTION_END = 255,
};

struct dhcp_message {
	uint8_t op, htype, hlen, hops;
	uint32_t xid;
	uint16_t secs, flags;
	in_addr_t ciaddr, yiaddr, siaddr, giaddr;
	uint8_t chaddr[16], sname[64], file[128];
	uint32_t cookie;
	uint8_t options[308];
};

/* The first `bytes` (at most 4) of an option's value, in network byte order; 0 if the option is absent. */
static uint32_t dhcp_option(const struct dhcp_message *message, enum dhcp_option wanted, size_t bytes)
{
	const uint8_t *at = message->options, *end = at + sizeof message->options;
	uint8_t value[4] = { 0 };
	while (at + 2 + bytes <= end && at[0] != OPTION_END && (at[0] != wanted || at[1] < bytes))
		at += at[0] == OPTION_PAD ? 1 : 2 + at[1];
	if (at + 2 + bytes <= end && at[0] == wanted)
		memcpy(value + sizeof value - bytes, at + 2, bytes);
	uint32_t result;
	memcpy(&result, value, sizeof result);
	return result;
}

static uint8_t *dhcp_put_address(uint8_t *at, enum dhcp_option option, in_addr_t address)
{
	if (address == 0)
		return at;
	*at++ = option;
	*at++ = sizeof address;
	return mempcpy(at, &address, sizeof address);
}

static struct dhcp_message dhcp_message(const struct card *card, uint32_t xid, enum dhcp_type type, in_addr_t address,
					in_addr_t server)
{
	const uint8_t first[] = { OPTION_TYPE, 1, type, OPTION_PARAMETERS, 2, OPTION_NETMASK, OPTION_ROUTER };
	struct dhcp_message message = {
		.op = 1, .htype = 1, .hlen = sizeof card->mac, .xid = xid, .flags = htons(0x8000), .cookie = htonl(DHCP_COOKIE)
	};
	memcpy(message.chaddr, card->mac, sizeof card->mac);
	uint8_t *at = mempcpy(message.options, first, sizeof first);
	at = dhcp_put_address(at, OPTION_ADDRESS, address);
	at = dhcp_put_address(at, OPTION_SERVER, server);
	*at = OPTION_END;
	return message;
}

/* Sends the request and waits for a reply of the given type. */
static bool dhcp_exchange(int fd, struct dhcp_message request, enum dhcp_type type, struct dhcp_message *reply)
{
	struct sockaddr_in all = { .sin_family = AF_INET, .sin_port = htons(DHCP_SERVER_PORT), .sin_addr = { INADDR_BROADCAST } };
	sendto(fd, &request, sizeof request, 0, (struct sockaddr *)&all, sizeof all);
	for (struct pollfd polled = { .fd = fd, .events = POLLIN }; poll(&polled, 1, DHCP_REPLY_TIMEOUT_MS) > 0;) {
		memset(reply, 0, sizeof *reply);
		if (recv(fd, reply, sizeof *reply, 0) > 0 && reply->xid == request.xid &&
		    memcmp(reply->chaddr, request.chaddr, request.hlen) == 0 &&
		    ntohl(dhcp_option(reply, OPTION_TYPE, 1)) == type)
			return true;
	}
	return false;
}

static int dhcp_socket(const struct card *card)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(DHCP_CLIENT_PORT) };
	int on = 1, fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on) != 0 ||
	    setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, card->name, strlen(card->name)) != 0 ||
	    bind(fd, (struct sockaddr *)&address, sizeof address) != 0)
		network_fail("DHCP socket");
	return fd;
}

uint32_t dhcp_lease(const struct card *card, struct ip_config *config)
{
	struct dhcp_message offer, ack;
	int fd = dhcp_socket(card);
	for (uint32_t xid = crc32_of(card->mac, sizeof card->mac) + time(NULL);; xid++) {
		if (!dhcp_exchange(fd, dhcp_message(card, xid, DHCP_DISCOVER, config->address, 0), DHCP_OFFER, &offer))
			continue;
		in_addr_t server = dhcp_option(&offer, OPTION_SERVER, 4);
		if (dhcp_exchange(fd, dhcp_message(card, xid, DHCP_REQUEST, offer.yiaddr, server), DHCP_ACK, &ack))
			break;
	}
	close(fd);
	*config = (struct ip_config){ ack.yiaddr, dhcp_option(&ack, OPTION_NETMASK, 4), dhcp_option(&ack, OPTION_ROUTER, 4) };
	return ntohl(dhcp_option(&ack, OPTION_LEASE, 4));
}
