/* The interface of tpm.c. */
#pragma once
#include <stdbool.h>
#include <sys/types.h>

extern struct tpm {
	const char *socket; /* NULL: the guest has no TPM */
	const char *directory;
	bool is_incoming; /* its state arrives with the migration */
} tpm;

/* Returns false if this is no option of the TPM. Values are copied, because `set_title` overwrites the arguments. */
bool read_tpm_option(const char *key, const char *value);
/* For the guest's process, in its jail. */
void start_tpm(pid_t guard);
