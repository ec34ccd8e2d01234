/* A network card and its address. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <net/route.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "card.h"
#include "counter.h"

void network_fail(const char *what)
{
	dprintf(console.fd, "holdfast: error network: %s: %s\n", what, strerror(errno));
	_exit(1);
}

static struct ifreq card_control(const struct card *card, unsigned long operation, struct ifreq request)
{
	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", card->name);
	if (ioctl(card->control, operation, &request) != 0)
		network_fail(card->name);
	return request;
}

struct card card_open(const char *name)
{
	struct card card = { .name = name, .control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) };
	struct ifreq reply = card_control(&card, SIOCGIFHWADDR, (struct ifreq){ 0 });
	memcpy(card.mac, reply.ifr_hwaddr.sa_data, sizeof card.mac);
	return card;
}

void card_up(const struct card *card)
{
	int fd = open("/proc/sys/net/ipv4/conf/all/arp_notify", O_WRONLY | O_CLOEXEC);
	if (fd < 0 || write(fd, "1", 1) != 1)
		network_fail("arp_notify");
	close(fd);
	card_control(card, SIOCSIFFLAGS, (struct ifreq){ .ifr_flags = IFF_UP | IFF_MULTICAST });
}

static struct sockaddr socket_address(in_addr_t address)
{
	union {
		struct sockaddr_in inet;
		struct sockaddr any;
	} both = { .inet = { .sin_family = AF_INET, .sin_addr = { address } } };
	return both.any;
}

void card_configure(const struct card *card, struct ip_config config)
{
	card_control(card, SIOCSIFADDR, (struct ifreq){ .ifr_addr = socket_address(config.address) });
	if (config.netmask != 0)
		card_control(card, SIOCSIFNETMASK, (struct ifreq){ .ifr_netmask = socket_address(config.netmask) });
	card_up(card);
	dprintf(console.fd, "holdfast: address %s\n", inet_ntoa((struct in_addr){ config.address }));
	struct rtentry route = { .rt_dst = socket_address(0), .rt_genmask = socket_address(0),
				 .rt_gateway = socket_address(config.gateway), .rt_flags = RTF_UP | RTF_GATEWAY };
	if (config.gateway != 0 && ioctl(card->control, SIOCADDRT, &route) != 0 && errno != EEXIST)
		dprintf(console.fd, "holdfast: error network: gateway: %s\n", strerror(errno));
}
