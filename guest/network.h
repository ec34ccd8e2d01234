/* The interface of network.c. */
#pragma once

void network_start(void);
void network_relay_lines(void);
