/* The interface of address.c. */
#pragma once

/* Returns the exit status. */
int hold_address(const char *device, const char *text, int prefix_length);
