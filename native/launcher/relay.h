/* The interface of relay.c. */
#pragma once
#include <stdbool.h>

int relay_channels(bool is_source, const char *socket_path, int count);
