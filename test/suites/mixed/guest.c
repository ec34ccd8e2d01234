/*
 * The built-in guest with another workload: it writes, zeroes and discards on all its disks, without a pause.
 *
 * In each round, each disk gets a batch of requests, a flush, a new header and another flush, in the order of the disks'
 * serial numbers (0 to 31). The requests follow from the header, so the header alone says what the disk must hold.
 * disk-content.ts repeats that calculation. The guest reads each range before it changes it, so that it hides no damage.
 *
 *   read ROUND                at boot: the newest round on any disk
 *   wrote ROUND DISKS ROUND   the round is durable on these disks, a bit for each serial number
 *   verify bad ...            a block does not hold what was written
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include "../../../guest/devices.h"
#include "../../../guest/kernel.h"
#include "agent.h"

/* From linux/fs.h, which conflicts with sys/mount.h. */
#define BLKDISCARD _IO(0x12, 119)
#define BLKZEROOUT _IO(0x12, 127)

enum { DISKS = 32, MIB_MAX = 64, BLOCKS_PER_MIB = 256, BATCH = 4, BLOCKS_MAX = 32, WORDS = PAGE_BYTES / 4 };
/* A discard is only a hint, so the block may hold anything. */
#define DISCARDED UINT32_MAX

/* It fits into the first sector, and so is never torn. */
struct header {
	uint32_t serial, round, batches;
	uint32_t first_batch[MIB_MAX]; /* from which each MiB is used, because a disk can grow; 0: not yet */
};

static struct model {
	bool is_loaded;
	bool is_exact; /* false: a part of the next batch may be on the disk already */
	struct header header;
	uint32_t words[MIB_MAX * BLOCKS_PER_MIB]; /* the word that fills each block */
} models[DISKS];

struct request {
	enum { ZERO, DISCARD } kind; /* any other value: a write */
	uint32_t number, first, blocks;
};

static uint32_t buffer[BLOCKS_MAX][WORDS] __attribute__((aligned(PAGE_BYTES)));

static uint32_t mix(uint32_t x)
{
	x = (x ^ (x >> 16)) * 0x85ebca6b;
	x = (x ^ (x >> 13)) * 0xc2b2ae35;
	return x ^ (x >> 16);
}

/* Most go to the end of the disk, so that other parts stay clean between two backups. */
static struct request request_of(const struct header *header, uint32_t number)
{
	uint32_t size = 0, a = mix(number * DISKS + header->serial), b = mix(a);
	for (int i = 0; i < MIB_MAX && header->first_batch[i] != 0 && header->first_batch[i] <= number / BATCH; i++)
		size += BLOCKS_PER_MIB;
	uint32_t blocks = 1 + (a >> 8) % ((a >> 16) % 4 == 0 ? BLOCKS_MAX : 4);
	uint32_t span = (a >> 24) % 8 == 0 ? size - blocks : BLOCKS_PER_MIB / 2;
	return (struct request){ a % 6, number, size - blocks - b % span, blocks };
}

static void model_apply(struct model *model, struct request request)
{
	for (uint32_t block = request.first; block < request.first + request.blocks; block++)
		model->words[block] = request.kind == ZERO    ? 0 :
				      request.kind == DISCARD ? DISCARDED :
								request.number << 12 | (block & 0xfff);
}

static bool model_load(struct model *model, int fd, int serial)
{
	if (pread(fd, buffer, PAGE_BYTES, 0) != PAGE_BYTES)
		return false;
	memset(model, 0, sizeof *model);
	memcpy(&model->header, buffer, sizeof model->header);
	model->header.serial = serial;
	for (uint32_t number = BATCH; number < model->header.batches * BATCH; number++)
		model_apply(model, request_of(&model->header, number));
	return true;
}

static bool request_run(struct model *model, int fd, struct request request)
{
	ssize_t bytes = request.blocks * PAGE_BYTES;
	uint64_t range[2] = { request.first * PAGE_BYTES, bytes };
	const uint32_t *words = &model->words[request.first];
	if (pread(fd, buffer, bytes, range[0]) != bytes)
		return false;
	for (uint32_t i = 0; i < request.blocks && model->is_exact; i++)
		if (words[i] != DISCARDED && (buffer[i][0] != words[i] || buffer[i][WORDS - 1] != words[i]))
			report("verify bad: block %u of disk %u has %x, not %x", request.first + i, model->header.serial,
			       buffer[i][0], words[i]);
	model_apply(model, request);
	if (request.kind == ZERO || request.kind == DISCARD)
		return ioctl(fd, request.kind == ZERO ? BLKZEROOUT : BLKDISCARD, range) == 0;
	for (uint32_t i = 0; i < request.blocks; i++)
		for (int word = 0; word < WORDS; word++)
			buffer[i][word] = words[i];
	return pwrite(fd, buffer, bytes, range[0]) == bytes;
}

/* Batch 0 has only the header. Fails if the disk is unplugged meanwhile. */
static bool batch_run(struct model *model, int fd, uint32_t round)
{
	struct header *header = &model->header;
	for (int i = 0; i < BATCH && header->batches > 0; i++)
		if (!request_run(model, fd, request_of(header, header->batches * BATCH + i)))
			return false;
	model->is_exact = true;
	header->round = round;
	header->batches++;
	for (off_t i = 0, mib = lseek(fd, 0, SEEK_END) >> 20; i < mib && i < MIB_MAX; i++)
		if (header->first_batch[i] == 0)
			header->first_batch[i] = header->batches;
	memset(buffer, 0, PAGE_BYTES);
	memcpy(buffer, header, sizeof *header);
	return fdatasync(fd) == 0 && pwrite(fd, buffer, PAGE_BYTES, 0) == PAGE_BYTES && fdatasync(fd) == 0;
}

/* Opens the disks that are there now, by serial number; -1 for the others. */
static void disks_open(int *fds)
{
	struct dirent **entries = NULL;
	memset(fds, -1, DISKS * sizeof *fds);
	for (int i = scandir("/sys/block", &entries, is_disk, alphasort); i-- > 0; free(entries[i])) {
		char text[32];
		unsigned serial;
		serial_of(entries[i]->d_name, text, sizeof text);
		if (sscanf(text, "%u", &serial) != 1 || serial >= DISKS)
			continue;
		snprintf(text, sizeof text, "/dev/%.20s", entries[i]->d_name);
		fds[serial] = open(text, O_RDWR | O_DIRECT);
	}
	free(entries);
}

/* Brings each disk to this round, and returns those that have it. */
static uint32_t round_run(uint32_t round)
{
	int fds[DISKS];
	uint32_t done = 0;
	disks_open(fds);
	for (int serial = 0; serial < DISKS; serial++) {
		struct model *model = &models[serial];
		int fd = fds[serial];
		if (fd < 0)
			continue;
		model->is_loaded = (model->is_loaded || model_load(model, fd, serial)) &&
				   (model->header.round >= round || batch_run(model, fd, round));
		done |= (uint32_t)model->is_loaded << serial;
		close(fd);
	}
	return done;
}

int main(void)
{
	mount("proc", "/proc", "proc", 0, NULL);
	mount("sysfs", "/sys", "sysfs", 0, NULL);
	mount("devtmpfs", "/dev", "devtmpfs", 0, NULL);
	console.fd = open("/dev/console", O_WRONLY | O_NOCTTY);
	modules_load("/modules/base");
	agent_start();
	while ((round_run(0) & 1) == 0)
		pause_ms(10);
	report_greeting("read %u", models[0].header.round);
	/* The last round may be incomplete. */
	for (uint32_t round = models[0].header.round;; round++) {
		report("wrote %u %u %u", round, round_run(round), round);
		pause_ms(0);
		wait_while_frozen();
	}
}
