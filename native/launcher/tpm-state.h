/* The interface of tpm-state.c. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#include "nbd-client.h"

void tpm_must(bool worked, const char *action);
uint32_t u32_at(const unsigned char *bytes);
/* Writes swtpm's file, in the current directory. */
void restore_tpm_state(struct nbd *nbd);
/* Returns when the object durably holds what swtpm's file does. */
void save_tpm_state(struct nbd *nbd);
