/* The interface of efivars.c. */
#pragma once

extern struct efivars {
	const char *socket, *template; /* NULL: there is nothing to do */
} efivars;

void initialise_efivars(void);
