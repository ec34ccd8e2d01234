/*
 * What a guest of Holdfast's own does and says, wherever it runs: it counts upwards on its disk and reports each
 * number only after a real flush. guest/init.c does it in a virtual machine, native/process-guest/ in a
 * process; each brings its disk, its port and its way to wait, which are declared in the header.
 *
 * Reports are lines of text. Each goes to the console as "holdfast: LINE" and to the
 * heartbeat port as "LINE":
 *
 *   read N       first of all after boot: N is the last number found on the disk; 0 on a blank one
 *   verify ok K  then: K of the newest blocks that must be on the disk were compared, all are there
 *   verify bad N then: a write before N + 1 that had been flushed is missing or damaged
 *   wrote N      the number N and its block have been written and flushed
 *   disks S ...  a disk has come or gone since the boot: the serials of all that are there. Of one that
 *                has come the first page was read
 *   grew S N     the disk with serial S has grown to N bytes, and its last page was read
 *   error TEXT   something failed (a write, a flush, a module); it is tried again
 *   off          the power button was pressed, the last step is finished, the power goes off
 *
 * What is on the disk. Everything is written in pages of 4 KiB that end in a CRC-32, so a torn page
 * is seen. Number N goes to page N mod 2 at the start of the disk: a crash in the middle of writing
 * N leaves N - 1 whole. Each number also writes a block holding N somewhere in an area of up to
 * 64 MiB that starts at 1 MiB, at a place computed from N: a disk that loses or delays single writes
 * shows it there even if the number itself survived. One step is: block, number, flush, report.
 *
 * What must hold after a crash, if N is the number read: steps up to N - 1 were flushed before step
 * N began, so their blocks must be there, except where a later number has the same place. Step N
 * itself may be incomplete (its number arrived, its flush did not), and of step N + 1 the block may
 * have arrived alone; neither is a fault. Before the guest goes on it therefore repeats step N.
 */
#define _GNU_SOURCE
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "counter.h"

#define AREA_OFFSET (1024 * 1024)
#define AREA_BLOCKS_MAX (64 * 1024 * 1024 / PAGE_BYTES)
#define VERIFY_BLOCKS 64
#define RETRY_MS 500
#define FOREIGN_MS 2000

/* ---- pages on the disk ---------------------------------------------------------------------- */

enum page_kind { PAGE_NUMBER = 1, PAGE_BLOCK = 2 };

struct page {
	char magic[8];
	uint32_t kind;
	/* Size of the block area when the disk was first used: the places must not move if it grows. */
	uint32_t area_blocks;
	uint64_t number;
	/* Depends on the number, so that a page put together from two writes never looks whole. */
	uint64_t filler[508];
	uint32_t reserved;
	uint32_t crc;
};
_Static_assert(sizeof(struct page) == PAGE_BYTES, "a page on the disk is 4 KiB");

static const char page_magic[8] = "HFGUEST1";

uint32_t crc32_of(const void *data, size_t bytes)
{
	static uint32_t table[256];
	if (table[1] == 0) {
		for (uint32_t i = 0; i < 256; i++) {
			uint32_t c = i;
			for (int bit = 0; bit < 8; bit++)
				c = (c >> 1) ^ (c & 1 ? 0xEDB88320u : 0);
			table[i] = c;
		}
	}
	uint32_t crc = 0xFFFFFFFFu;
	for (const uint8_t *p = data; bytes > 0; bytes--, p++)
		crc = table[(crc ^ *p) & 0xFF] ^ (crc >> 8);
	return ~crc;
}

/* The finaliser of splitmix64: spreads consecutive numbers evenly over the area. */
static uint64_t scramble(uint64_t x)
{
	x += 0x9E3779B97F4A7C15u;
	x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9u;
	x = (x ^ (x >> 27)) * 0x94D049BB133111EBu;
	return x ^ (x >> 31);
}

static off_t block_offset(uint64_t number, uint32_t area_blocks)
{
	return AREA_OFFSET + (off_t)(scramble(number) % area_blocks) * PAGE_BYTES;
}

static void page_fill(struct page *page, enum page_kind kind, uint32_t area_blocks, uint64_t number)
{
	memset(page, 0, sizeof *page);
	memcpy(page->magic, page_magic, sizeof page->magic);
	page->kind = kind;
	page->area_blocks = area_blocks;
	page->number = number;
	for (size_t i = 0; i < sizeof page->filler / sizeof page->filler[0]; i++)
		page->filler[i] = number ^ (i << 48);
	page->crc = crc32_of(page, offsetof(struct page, crc));
}

static bool page_is_whole(const struct page *page, enum page_kind kind)
{
	return memcmp(page->magic, page_magic, sizeof page->magic) == 0 && page->kind == (uint32_t)kind &&
	       page->crc == crc32_of(page, offsetof(struct page, crc));
}

static bool is_blank(const void *data, size_t bytes)
{
	const uint8_t *first = data;
	return first[0] == 0 && memcmp(first, first + 1, bytes - 1) == 0;
}

static bool page_is_blank(const struct page *page)
{
	return is_blank(page, PAGE_BYTES);
}

/* Whether each sector is blank or from some page of this guest: a crash leaves old sectors and new ones. */
static bool page_is_ours(const struct page *page)
{
	enum { SECTOR_BYTES = 512, WORDS = SECTOR_BYTES / sizeof(uint64_t) };
	const uint64_t *words = (const uint64_t *)page;
	const size_t first = offsetof(struct page, filler) / sizeof *words;
	const size_t last = offsetof(struct page, reserved) / sizeof *words;
	for (size_t sector = 0; sector < PAGE_BYTES / SECTOR_BYTES; sector++) {
		size_t from = sector * WORDS, to = from + WORDS;
		if (is_blank(words + from, SECTOR_BYTES))
			continue;
		if (sector == 0 && memcmp(page->magic, page_magic, sizeof page->magic) != 0)
			return false;
		from = from < first ? first : from;
		to = to > last ? last : to;
		uint64_t number = words[from] ^ ((uint64_t)(from - first) << 48);
		for (size_t i = from; i < to; i++)
			if (words[i] != (number ^ ((uint64_t)(i - first) << 48)))
				return false;
	}
	return true;
}

/* ---- reports -------------------------------------------------------------------------------- */

struct channel console = { .fd = -1 };
struct channel port = { .fd = -1 };

/* The lines "read" and "verify" wait until somebody listens at the port: they come only once. */
static char greetings[2][LINE_BYTES];
static int greetings_made, greetings_sent;

bool channel_send(struct channel *channel, const char *line)
{
	if (channel->fd < 0)
		return false;
	if (channel->tail_bytes > 0) {
		ssize_t sent = write(channel->fd, channel->tail, channel->tail_bytes);
		if (sent > 0) {
			channel->tail_bytes -= sent;
			memmove(channel->tail, channel->tail + sent, channel->tail_bytes);
		}
		if (channel->tail_bytes > 0)
			return false;
	}
	size_t bytes = strlen(line);
	ssize_t sent = write(channel->fd, line, bytes);
	if (sent <= 0)
		return false;
	channel->tail_bytes = bytes - sent;
	memcpy(channel->tail, line + sent, channel->tail_bytes);
	return true;
}

bool port_greet(void)
{
	port_look();
	while (greetings_sent < greetings_made && channel_send(&port, greetings[greetings_sent]))
		greetings_sent++;
	return greetings_sent == greetings_made;
}

void report_as(bool greeting, const char *format, ...)
{
	char text[LINE_BYTES - 16], line[LINE_BYTES];
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);

	snprintf(line, sizeof line, "holdfast: %s\n", text);
	channel_send(&console, line);

	snprintf(line, sizeof line, "%s\n", text);
	if (greeting) {
		memcpy(greetings[greetings_made++], line, sizeof line);
		port_greet();
	} else if (port_greet()) {
		channel_send(&port, line);
	}
}

/* ---- the disk ------------------------------------------------------------------------------- */

static uint32_t area_blocks_of(const struct disk *disk)
{
	if (disk->bytes < AREA_OFFSET + PAGE_BYTES)
		return 0;
	off_t blocks = (disk->bytes - AREA_OFFSET) / PAGE_BYTES;
	return blocks < AREA_BLOCKS_MAX ? blocks : AREA_BLOCKS_MAX;
}

/* Where other systems keep the signature by which they recognise a disk: most in the first pages, ZFS and Btrfs behind
 * them. */
static const off_t signs[] = { 0, PAGE_BYTES, 16 * 1024, 64 * 1024 };

/*
 * Whether others have used the disk, maybe after this guest. Then one of these pages neither is this guest's nor begins
 * like one; damage to this guest's own pages leaves most beginnings as they were. Retries until the disk answers.
 */
static bool disk_is_foreign(struct disk *disk)
{
	for (size_t i = 0; i < sizeof signs / sizeof signs[0] && signs[i] < disk->bytes; i++) {
		while (!disk_read(disk, signs[i]))
			pause_ms(RETRY_MS);
		if (!page_is_ours(disk->page) && memcmp(disk->page->magic, page_magic, sizeof page_magic) != 0)
			return true;
	}
	return false;
}

struct found disk_find_number(struct disk *disk)
{
	struct found found = { 0, 0 };
	uint64_t numbers[2] = { 0, 0 };
	bool damaged[2];

	disk->area_blocks = area_blocks_of(disk);
	for (int i = 0; i < 2; i++) {
		while (!disk_read(disk, i * PAGE_BYTES))
			pause_ms(RETRY_MS);
		bool whole = page_is_whole(disk->page, PAGE_NUMBER);
		damaged[i] = !whole && !page_is_blank(disk->page);
		if (whole) {
			numbers[i] = disk->page->number;
			disk->area_blocks = disk->page->area_blocks;
		}
	}
	found.number = numbers[0] > numbers[1] ? numbers[0] : numbers[1];

	/* With N found, the other page holds N - 1 or a torn N + 1; a crash can leave nothing else. */
	int other = (found.number + 1) % 2;
	if (damaged[0] && damaged[1])
		report("error no whole number on the disk");
	else if (found.number > 1 && !damaged[other] && numbers[other] != found.number - 1)
		found.missing = found.number - 1;
	return found;
}

/*
 * Checks the newest blocks that a crash cannot excuse. Looks from the newest number down, so a place
 * that several numbers share is judged by the newest of them and met once. Returns whether all are there.
 */
static bool disk_verify(struct disk *disk, struct found found)
{
	off_t seen[VERIFY_BLOCKS];
	int count = 0;

	if (found.missing != 0) {
		report_greeting("verify bad %llu", (unsigned long long)found.missing);
		return false;
	}
	for (uint64_t n = found.number; disk->area_blocks > 0 && n-- > 1 && found.number - n <= VERIFY_BLOCKS;) {
		off_t offset = block_offset(n, disk->area_blocks);
		bool met = false;
		for (int i = 0; i < count; i++)
			met = met || seen[i] == offset;
		if (met)
			continue;
		while (!disk_read(disk, offset))
			pause_ms(RETRY_MS);
		uint64_t is = page_is_whole(disk->page, PAGE_BLOCK) ? disk->page->number : 0;
		/* The last step and the one after it may have been under way. If this place is one of theirs, it is no fault to
		 * find their block here, or a torn one. */
		bool last_here = block_offset(found.number, disk->area_blocks) == offset;
		bool next_here = block_offset(found.number + 1, disk->area_blocks) == offset;
		bool excused = (last_here && (is == found.number || is == 0)) ||
			       (next_here && (is == found.number + 1 || is == 0));
		if (is != n && !excused) {
			report_greeting("verify bad %llu", (unsigned long long)n);
			return false;
		}
		seen[count++] = offset;
	}
	report_greeting("verify ok %d", count);
	return true;
}

/* One step: block, number, flush. False (and reported) if any of them failed. */
static bool disk_step(struct disk *disk, uint64_t number)
{
	if (disk->area_blocks > 0) {
		page_fill(disk->page, PAGE_BLOCK, disk->area_blocks, number);
		if (!disk_write(disk, block_offset(number, disk->area_blocks)))
			return false;
	}
	page_fill(disk->page, PAGE_NUMBER, disk->area_blocks, number);
	if (!disk_write(disk, number % 2 * PAGE_BYTES))
		return false;
	return disk_flush(disk);
}

/* ---- counting ------------------------------------------------------------------------------- */

static volatile struct progress own_progress;
volatile struct progress *progress = &own_progress;
void (*after_step)(struct disk *disk);

void count_from(struct disk *disk, uint64_t first, long interval_ms, uint64_t panic_after)
{
	for (uint64_t number = first;; number++) {
		while (!disk_step(disk, number))
			pause_ms(RETRY_MS);
		report("wrote %llu", (unsigned long long)number);
		progress->flushed = number;
		disks_look(disk);
		if (after_step != NULL)
			after_step(disk);
		if (number == panic_after)
			panic();
		pause_ms(interval_ms);
	}
}

void count_for_ever(struct disk *disk, long interval_ms, uint64_t panic_after)
{
	while (disk_is_foreign(disk)) {
		report("error the disk has data of others, and stays as it is: boot the VM from it (--boot disk)");
		pause_ms(FOREIGN_MS);
	}
	struct found found = disk_find_number(disk);
	report_greeting("read %llu", (unsigned long long)found.number);
	progress->at_boot = found.number;
	progress->intact = disk_verify(disk, found);

	while (found.number > 0 && !disk_step(disk, found.number))
		pause_ms(RETRY_MS);
	count_from(disk, found.number + 1, interval_ms, panic_after);
}

unsigned long long argument_of(const char *line, const char *key, unsigned long long value)
{
	const char *found = strstr(line, key);
	return found != NULL && found[-1] == ' ' ? strtoull(found + strlen(key), NULL, 10) : value;
}
