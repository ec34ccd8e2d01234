/*
 * The guard of the cluster address: `guard --address DEVICE IP PREFIX_LENGTH`.
 *
 * It refuses an address that another machine answers for. Then it reads deadlines from its input, each a 64-bit number
 * of milliseconds of CLOCK_BOOTTIME, and keeps the address on the device until the latest has passed or the input ends.
 * It prints "held" once. Exit status 0 means that the address is gone; in any other case the kernel lets it expire.
 * See docs/internals/protocols/cluster-address.md.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "address.h"
#include "process.h"

#define LIFETIME_SECONDS 2
#define REFRESH_MS 1000
#define PROBES 3
#define PROBE_MS 50
/* The first refreshes are announced, and then a few, for a neighbour that has missed those. */
#define FIRST_ANNOUNCEMENTS 5
#define ANNOUNCE_EVERY 30

static struct {
	int family, prefix_length, device;
	size_t size;
	unsigned char bytes[16], mac[ETH_ALEN];
} address;

/* `neighbours` carries ARP or ICMPv6. */
static int netlink, neighbours;

static void add_attribute(struct nlmsghdr *header, unsigned short type, const void *value, size_t size)
{
	struct rtattr *attribute = (struct rtattr *)((char *)header + header->nlmsg_len);
	*attribute = (struct rtattr){ .rta_len = RTA_LENGTH(size), .rta_type = type };
	memcpy(RTA_DATA(attribute), value, size);
	header->nlmsg_len += RTA_SPACE(size);
}

/* Returns 0 or an error number. The kernel chooses neither a secondary IPv4 address as a source, nor a deprecated IPv6
 * address: hence the subnet's own prefix length, and a preferred lifetime of 0. */
static int change(unsigned short type, unsigned short flags)
{
	union {
		struct nlmsghdr header;
		char bytes[512];
	} message = { .header = { NLMSG_SPACE(sizeof(struct ifaddrmsg)), type, NLM_F_REQUEST | NLM_F_ACK | flags, 0, 0 } };
	struct ifaddrmsg body = { address.family, address.prefix_length, 0, RT_SCOPE_UNIVERSE, address.device };
	struct ifa_cacheinfo lifetimes = { .ifa_prefered = 0, .ifa_valid = LIFETIME_SECONDS };
	uint32_t options = address.family == AF_INET6 ? IFA_F_NODAD | IFA_F_NOPREFIXROUTE : 0;
	int error;
	memcpy(message.bytes + NLMSG_HDRLEN, &body, sizeof body);
	add_attribute(&message.header, IFA_LOCAL, address.bytes, address.size);
	add_attribute(&message.header, IFA_CACHEINFO, &lifetimes, sizeof lifetimes);
	add_attribute(&message.header, IFA_FLAGS, &options, sizeof options);
	if (send(netlink, &message, message.header.nlmsg_len, 0) < 0 || recv(netlink, &message, sizeof message, 0) < 0)
		return errno;
	memcpy(&error, message.bytes + NLMSG_HDRLEN, sizeof error);
	return -error;
}

/* A refresh just after the interface was flushed makes this the primary IPv4 address. By default, deleting that also
 * deletes the secondary ones, which then include the host's own. */
static void promote_secondaries(void)
{
	char name[IF_NAMESIZE], path[64 + IF_NAMESIZE];
	if (address.family != AF_INET || if_indextoname(address.device, name) == NULL)
		return;
	snprintf(path, sizeof path, "/proc/sys/net/ipv4/conf/%s/promote_secondaries", name);
	FILE *setting = fopen(path, "w");
	if (setting == NULL)
		return;
	fputs("1", setting);
	fclose(setting);
}

/* An ARP probe or announcement (RFC 5227). */
static void send_arp(bool announces)
{
	struct ether_arp packet = { .ea_hdr = { htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, 4, htons(ARPOP_REQUEST) } };
	struct sockaddr_ll all = {
		.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP), .sll_ifindex = address.device, .sll_halen = ETH_ALEN,
	};
	memset(all.sll_addr, 0xff, ETH_ALEN);
	memcpy(packet.arp_sha, address.mac, ETH_ALEN);
	memcpy(packet.arp_tpa, address.bytes, 4);
	if (announces)
		memcpy(packet.arp_spa, address.bytes, 4);
	sendto(neighbours, &packet, sizeof packet, 0, (struct sockaddr *)&all, sizeof all);
}

/* A neighbour solicitation, or an unsolicited advertisement (RFC 4861). Both have the same layout. */
static void send_discovery(bool announces)
{
	struct {
		struct nd_neighbor_advert head;
		struct nd_opt_hdr option;
		unsigned char mac[ETH_ALEN];
	} packet = { .option = { announces ? ND_OPT_TARGET_LINKADDR : ND_OPT_SOURCE_LINKADDR, 1 } };
	struct sockaddr_in6 group = { .sin6_family = AF_INET6, .sin6_scope_id = address.device };
	inet_pton(AF_INET6, announces ? "ff02::1" : "ff02::1:ff00:0", &group.sin6_addr);
	if (!announces)
		memcpy(group.sin6_addr.s6_addr + 13, address.bytes + 13, 3);
	packet.head.nd_na_type = announces ? ND_NEIGHBOR_ADVERT : ND_NEIGHBOR_SOLICIT;
	packet.head.nd_na_flags_reserved = announces ? ND_NA_FLAG_OVERRIDE : 0;
	memcpy(&packet.head.nd_na_target, address.bytes, 16);
	memcpy(packet.mac, address.mac, ETH_ALEN);
	sendto(neighbours, &packet, sizeof packet, 0, (struct sockaddr *)&group, sizeof group);
}

static void tell_neighbours(bool announces)
{
	(address.family == AF_INET ? send_arp : send_discovery)(announces);
}

/* Reads one packet. True if its sender has the address. */
static bool read_claim(void)
{
	union {
		struct ether_arp arp;
		struct nd_neighbor_advert advert;
	} packet;
	memset(&packet, 0, sizeof packet);
	if (recv(neighbours, &packet, sizeof packet, 0) < 0)
		return false;
	if (address.family == AF_INET)
		return memcmp(packet.arp.arp_spa, address.bytes, 4) == 0;
	return packet.advert.nd_na_type == ND_NEIGHBOR_ADVERT && memcmp(&packet.advert.nd_na_target, address.bytes, 16) == 0;
}

static bool is_in_use(void)
{
	struct pollfd input = { .fd = neighbours, .events = POLLIN };
	for (int probe = 0; probe < PROBES; probe++) {
		tell_neighbours(false);
		for (int64_t until_ms = now_ms() + PROBE_MS, left_ms; (left_ms = until_ms - now_ms()) > 0;)
			if (poll(&input, 1, (int)left_ms) > 0 && read_claim())
				return true;
	}
	return false;
}

static bool open_sockets(const char *device)
{
	struct ifreq request = { 0 };
	struct sockaddr_ll link = { .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP), .sll_ifindex = address.device };
	int hops = 255, loops = 0;
	netlink = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
	neighbours = address.family == AF_INET ? socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK, 0)
	                                       : socket(AF_INET6, SOCK_RAW | SOCK_NONBLOCK, IPPROTO_ICMPV6);
	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", device);
	if (netlink < 0 || neighbours < 0 || ioctl(neighbours, SIOCGIFHWADDR, &request) < 0)
		return false;
	memcpy(address.mac, request.ifr_hwaddr.sa_data, ETH_ALEN);
	if (address.family == AF_INET)
		return bind(neighbours, (struct sockaddr *)&link, sizeof link) == 0;
	return setsockopt(neighbours, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof hops) == 0 &&
	       setsockopt(neighbours, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, &loops, sizeof loops) == 0;
}

/* Returns when the address has to go. The deadline is checked before each read, so a late one revives nothing. */
static void keep(int64_t deadline_ms, int timer, int signals)
{
	int64_t refresh_ms = 0, next_ms;
	for (unsigned refreshes = 0; now_ms() < deadline_ms;) {
		if (now_ms() >= refresh_ms) {
			if (change(RTM_NEWADDR, NLM_F_REPLACE) != 0 || now_ms() >= deadline_ms)
				return;
			if (refreshes < FIRST_ANNOUNCEMENTS || refreshes % ANNOUNCE_EVERY == 0)
				tell_neighbours(true);
			refreshes++;
			refresh_ms = now_ms() + REFRESH_MS;
		}
		int64_t wake_ms = refresh_ms < deadline_ms ? refresh_ms : deadline_ms;
		struct itimerspec when = { .it_value = { wake_ms / 1000, wake_ms % 1000 * 1000000 } };
		struct pollfd fds[] = { { 0, POLLIN, 0 }, { signals, POLLIN, 0 }, { timer, POLLIN, 0 } };
		if (timerfd_settime(timer, TFD_TIMER_ABSTIME, &when, NULL) < 0 || poll(fds, 3, -1) < 0 || fds[1].revents != 0)
			return;
		if (fds[0].revents == 0 || now_ms() >= deadline_ms)
			continue;
		if (read(0, &next_ms, sizeof next_ms) != sizeof next_ms)
			return;
		if (next_ms > deadline_ms)
			deadline_ms = next_ms;
	}
}

int hold_address(const char *device, const char *text, int prefix_length)
{
	int64_t deadline_ms;
	sigset_t all;
	close_files();
	prctl(PR_SET_NAME, "holdfast-addr");
	address.family = strchr(text, ':') == NULL ? AF_INET : AF_INET6;
	address.size = address.family == AF_INET ? 4 : 16;
	address.prefix_length = prefix_length;
	address.device = (int)if_nametoindex(device);
	if (inet_pton(address.family, text, address.bytes) != 1)
		refuse("%s is no IP address", text);
	if (address.device == 0 || !open_sockets(device))
		refuse("cannot use %s: %s", device, strerror(errno));
	if (is_in_use())
		refuse("another machine on %s answers for %s", device, text);
	if (read(0, &deadline_ms, sizeof deadline_ms) != sizeof deadline_ms)
		return 0;

	promote_secondaries();
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	int signals = signalfd(-1, &all, 0), timer = timerfd_create(CLOCK_BOOTTIME, 0);
	if (signals < 0 || timer < 0)
		refuse("cannot make a signal or timer descriptor: %s", strerror(errno));
	become_urgent();
	if (now_ms() >= deadline_ms)
		return 0;
	/* Exclusive, so that an address of the host itself never gets a lifetime. */
	int error = change(RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL);
	if (error != 0)
		refuse("cannot add %s to %s: %s", text, device, strerror(error));
	if (write(1, "held\n", 5) == 5)
		keep(deadline_ms, timer, signals);
	error = change(RTM_DELADDR, 0);
	return error != 0 && error != EADDRNOTAVAIL && error != ENODEV;
}
