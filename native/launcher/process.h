/* The interface of process.c. */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define WORD_BYTES 128

__attribute__((format(printf, 1, 2), noreturn)) void refuse(const char *format, ...);
bool number_of(const char *text, int64_t *value);
/* Closes all descriptors but 0 to 2. */
void close_files(void);
void die_with(pid_t parent);
/* Lowering the score needs CAP_SYS_RESOURCE. */
void set_oom_score(const char *score);
/* The daemon's precedence over guests is inherited, and must not reach a guest. A disadvantage stays. */
void become_ordinary(void);
/* Call with the arguments of `main`, before the first fork. */
void prepare_titles(int count, char **values, const char *name);
/* A child replaces its arguments with a title, so that it is not taken for the guard. */
void set_title(const char *name);
/* CLOCK_BOOTTIME. */
int64_t now_ms(void);
/* For a process that keeps a deadline. All of it helps, none of it is required. */
void become_urgent(void);
