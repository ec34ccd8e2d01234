/*
 * Reads a card's static IPv4 address from the cloud-init seed (NoCloud), so that `vm create --ip` works for this guest
 * as for any other. The seed is an ISO 9660 CD-ROM labelled `cidata`. Its file `network-config` is searched, not parsed:
 * this understands what Holdfast generates (version 1 of the format), in which
 * each card's settings follow its MAC address.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "seed.h"

#define ISO_SECTOR_BYTES 2048
#define ISO_DESCRIPTOR_OFFSET (16 * ISO_SECTOR_BYTES)
#define ISO_LABEL_AT 40
#define ISO_ROOT_RECORD_AT 156
#define ISO_RECORD_EXTENT_AT 2
#define ISO_RECORD_SIZE_AT 10
#define ISO_RECORD_NAME_AT 33

/* Reads the beginning of the file or directory that a directory record describes, and pads it with zeros. */
static bool iso_read(int fd, const char *record, char *data, size_t capacity)
{
	uint32_t sector, bytes;
	memcpy(&sector, record + ISO_RECORD_EXTENT_AT, sizeof sector);
	memcpy(&bytes, record + ISO_RECORD_SIZE_AT, sizeof bytes);
	memset(data, 0, capacity);
	return pread(fd, data, bytes < capacity ? bytes : capacity - 1, (off_t)sector * ISO_SECTOR_BYTES) > 0;
}

static bool seed_read_network_config(int fd, char *text, size_t capacity)
{
	char descriptor[ISO_SECTOR_BYTES], directory[ISO_SECTOR_BYTES];
	if (pread(fd, descriptor, sizeof descriptor, ISO_DESCRIPTOR_OFFSET) != sizeof descriptor ||
	    memcmp(descriptor, "\1CD001", 6) != 0 || strncasecmp(descriptor + ISO_LABEL_AT, "cidata", 6) != 0 ||
	    !iso_read(fd, descriptor + ISO_ROOT_RECORD_AT, directory, sizeof directory))
		return false;
	/* ISO 9660 names are shortened and in upper case. */
	for (size_t at = 0; at + ISO_RECORD_NAME_AT + 7 < sizeof directory && directory[at] != 0; at += (uint8_t)directory[at])
		if (strncasecmp(directory + at + ISO_RECORD_NAME_AT, "network", 7) == 0)
			return iso_read(fd, directory + at, text, capacity);
	return false;
}

/* Probes the first device of each SCSI controller, where the seed is. A scan of all 256 targets takes seconds. */
static void seed_scan_drives(void)
{
	static const char first[] = "0 0 0";
	for (int controller = 0;; controller++) {
		char path[64];
		snprintf(path, sizeof path, "/sys/class/scsi_host/host%d/scan", controller);
		int fd = open(path, O_WRONLY | O_CLOEXEC);
		if (fd < 0)
			return;
		if (write(fd, first, strlen(first)) < 0)
			network_fail("SCSI scan");
		close(fd);
	}
}

/* Looks for the seed on every CD-ROM drive. */
static bool seed_find_network_config(char *text, size_t capacity)
{
	seed_scan_drives();
	DIR *devices = opendir("/sys/block");
	bool found = false;
	for (struct dirent *entry; !found && devices != NULL && (entry = readdir(devices)) != NULL;) {
		char path[300];
		if (strncmp(entry->d_name, "sr", 2) != 0)
			continue;
		snprintf(path, sizeof path, "/dev/%s", entry->d_name);
		int fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0)
			continue;
		found = seed_read_network_config(fd, text, capacity);
		close(fd);
	}
	if (devices != NULL)
		closedir(devices);
	return found;
}

/* The IPv4 address that is the value of `key`; 0 if there is none. `prefix` gets the
 * length after a slash, if there is one. */
static in_addr_t address_after(const char *text, const char *key, unsigned *prefix)
{
	char address[INET_ADDRSTRLEN];
	struct in_addr parsed;
	const char *at = strstr(text, key);
	if (at == NULL)
		return 0;
	at += strlen(key);
	at += strspn(at, "\" ");
	if (sscanf(at, "%15[0-9.]/%u", address, prefix) < 1 || inet_pton(AF_INET, address, &parsed) != 1)
		return 0;
	return parsed.s_addr;
}

bool seed_ip_config(const struct card *card, struct ip_config *config)
{
	char text[8192], mac[18];
	const uint8_t *m = card->mac;
	snprintf(mac, sizeof mac, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5]);
	char *settings = seed_find_network_config(text, sizeof text) ? strstr(text, mac) : NULL;
	if (settings == NULL)
		return false;
	char *next_card = strstr(settings, "mac_address");
	if (next_card != NULL)
		*next_card = '\0';
	unsigned prefix = 0, unused;
	config->address = address_after(settings, "address:", &prefix);
	if (config->address == 0 || prefix < 1 || prefix > 32)
		return false;
	config->netmask = htonl(UINT32_MAX << (32 - prefix));
	config->gateway = address_after(settings, "gateway:", &unused);
	return true;
}
