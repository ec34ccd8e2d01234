/* The interface of sockets.c. */
#pragma once
#include <stdbool.h>
#include <sys/types.h>

bool send_all(int fd, const void *data, size_t bytes);
bool receive_all(int fd, void *data, size_t bytes);
int connect_to(const char *path);
int listen_at(const char *path);
