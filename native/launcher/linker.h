/* The interface of linker.c. */
#pragma once
#include <sys/types.h>

/* For the guest's process: these sockets must be there when its program starts. */
void import_first_sockets(void);
__attribute__((noreturn)) void link_sockets_forever(uid_t uid);
