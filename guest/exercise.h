/* The interface of exercise.c. */
#pragma once
#include "counter.h"

/* Looks for a command on the console. If there is one, it never returns. */
void exercise_look(struct disk *disk);
