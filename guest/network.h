/* The interface of network.c. */
#pragma once
#include <stdbool.h>

/* Returns whether the guest has a network card. */
bool network_start(void);
void network_relay_lines(void);
