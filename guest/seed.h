/* The interface of seed.c. */
#pragma once
#include <stdbool.h>

#include "card.h"

bool seed_ip_config(const struct card *card, struct ip_config *config);
