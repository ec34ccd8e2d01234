/* The interface of counter.c. */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define PAGE_BYTES 4096
#define LINE_BYTES 160

struct disk {
	int fd;
	off_t bytes;
	uint32_t area_blocks; /* 0: the disk is too small for an area */
	struct page *page;    /* aligned as O_DIRECT needs it */
};

/*
 * A place where reports go. Nobody may be listening, and a report must never hold up the guest:
 * what cannot be taken now is dropped, by whole lines.
 */
struct channel {
	int fd;
	char tail[LINE_BYTES]; /* rest of a line of which only the beginning was taken */
	size_t tail_bytes;
};
extern struct channel console, port;

struct found {
	uint64_t number;
	uint64_t missing; /* number that should be in the other page but is not; 0 if all is well */
};

/* A guest that serves these values from another process points `progress` at shared memory before it counts. */
extern volatile struct progress {
	uint64_t at_boot;
	bool intact;
	uint64_t flushed; /* 0 until the first step of this boot is complete */
} *progress;

/* Called after each step, if it is set. */
extern void (*after_step)(struct disk *disk);

/* CRC-32 as in zlib and Ethernet. */
uint32_t crc32_of(const void *data, size_t bytes);
/* Reads the two number pages and takes the newer whole one. Retries until the disk answers. */
struct found disk_find_number(struct disk *disk);
void count_from(struct disk *disk, uint64_t first, long interval_ms, uint64_t panic_after);
void count_for_ever(struct disk *disk, long interval_ms, uint64_t panic_after);
/* A value from a kernel command line, or the default. The line must begin with a space. */
unsigned long long argument_of(const char *line, const char *key, unsigned long long value);
/* Returns whether the line was taken (a tail still to be sent counts as taken). */
bool channel_send(struct channel *channel, const char *line);
/* Returns whether the port has been told all that it must hear before anything else. */
bool port_greet(void);
__attribute__((format(printf, 2, 3))) void report_as(bool greeting, const char *format, ...);
#define report(...) report_as(false, __VA_ARGS__)
#define report_greeting(...) report_as(true, __VA_ARGS__)

/* ---- what each kind of guest brings ------------------------------------------------------------ */

/* Opens the port if it exists and is not open yet. */
void port_look(void);
/* Read or write one page of the disk; false (and reported) if that failed. */
bool disk_read(struct disk *disk, off_t offset);
bool disk_write(struct disk *disk, off_t offset);
bool disk_flush(struct disk *disk);
/* Waits, unless the power button is pressed: then it does not return. */
void pause_ms(long ms);
/* Reports the disks if they have changed since the last call. */
void disks_look(struct disk *disk);
void panic(void);
