/*
 * The guest's network: its first virtio card, with the address from the cloud-init seed or else from DHCP, and the HTTP
 * service. It runs in processes of its own, so that counting never waits for the network. Without a card, nothing of
 * it is loaded or started.
 */
#include <arpa/inet.h>
#include <net/if.h>
#include <net/route.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>

#define VIRTIO_ID_NET 1
#define VIRTIO_ID_SCSI 8
#define RENEWAL_SECONDS_MIN 10

struct card {
	const char *name;
	int control; /* a socket for ioctl(2) */
	uint8_t mac[6];
};

/* In network byte order; a gateway of 0 means none. */
struct ip_config {
	in_addr_t address, netmask, gateway;
};

/* Ends the calling network process. The guest keeps counting. */
static void network_fail(const char *what)
{
	dprintf(console.fd, "holdfast: error network: %s: %s\n", what, strerror(errno));
	_exit(1);
}

#include "dhcp.h"
#include "http.h"
#include "seed.h"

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

static struct ifreq card_control(const struct card *card, unsigned long operation, struct ifreq request)
{
	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", card->name);
	if (ioctl(card->control, operation, &request) != 0)
		network_fail(card->name);
	return request;
}

static struct card card_open(const char *name)
{
	struct card card = { .name = name, .control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) };
	struct ifreq reply = card_control(&card, SIOCGIFHWADDR, (struct ifreq){ 0 });
	memcpy(card.mac, reply.ifr_hwaddr.sa_data, sizeof card.mac);
	return card;
}

/* A card that has an address announces it when it comes up, so that clients need not wait for their next ARP request. */
static void card_up(const struct card *card)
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

static void card_configure(const struct card *card, struct ip_config config)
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

static void network_relay_lines(void)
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

static void network_start(void)
{
	if (!has_virtio_device(VIRTIO_ID_NET))
		return;
	void *shared = mmap(NULL, sizeof *progress, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (shared == MAP_FAILED || socketpair(AF_UNIX, SOCK_DGRAM, 0, relay) != 0)
		abort();
	progress = shared;
	run_in_child(network_configure);
	run_in_child(http_serve);
}
