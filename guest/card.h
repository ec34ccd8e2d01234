/* The interface of card.c. */
#pragma once
#include <arpa/inet.h>
#include <stdint.h>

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
void network_fail(const char *what);
struct card card_open(const char *name);
/* A card that has an address announces it when it comes up, so that clients need not wait for their next ARP request. */
void card_up(const struct card *card);
void card_configure(const struct card *card, struct ip_config config);
