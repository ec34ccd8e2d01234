/* The interface of kernel.c. */
#pragma once
#include <sys/types.h>

/* The number in the file whose path is `format` with `name` inserted; -1 if there is no such file. */
long sysfs_number(const char *format, const char *name);
/* As the kernel was given it, behind a space. */
void command_line(char *line, size_t bytes);
/* Loads the drivers in a folder; their file names begin with a number that gives the order. */
void modules_load(const char *folder);
