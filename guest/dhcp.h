/* The interface of dhcp.c. */
#pragma once
#include <stdint.h>

#include "card.h"

/* Retries until a server grants a lease. Updates `config`, and returns the lease's duration in seconds. */
uint32_t dhcp_lease(const struct card *card, struct ip_config *config);
