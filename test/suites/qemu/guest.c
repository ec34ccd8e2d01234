/*
 * The built-in guest with another workload: it writes numbered blocks all over a disk of 64 GiB, each to a cluster that
 * nothing has used before. A block is never written again, so no later write hides a lost one. writer.ts has the same layout.
 *
 *   wrote N N   the blocks up to N are durable
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <sys/mount.h>
#include <unistd.h>

#include "../../../guest/devices.h"
#include "../../../guest/kernel.h"

enum { ZONES = 64, CLUSTER_BYTES = 128 << 10, BATCH = 4, PAUSE_MS = 50 };

static uint32_t block[PAGE_BYTES / 4] __attribute__((aligned(PAGE_BYTES)));

/* Each GiB is a zone. Consecutive blocks are far apart. */
static off_t offset_of(uint32_t number)
{
	return ((off_t)(number * 37 % ZONES) << 30) + (off_t)(number / ZONES) * CLUSTER_BYTES;
}

int main(void)
{
	mount("sysfs", "/sys", "sysfs", 0, NULL);
	mount("devtmpfs", "/dev", "devtmpfs", 0, NULL);
	console.fd = open("/dev/console", O_WRONLY | O_NOCTTY);
	modules_load("/modules/base");
	int fd;
	while ((fd = open("/dev/vda", O_RDWR | O_DIRECT)) < 0)
		pause_ms(10);
	report_greeting("read 0");
	for (uint32_t number = 1;; number++) {
		for (int word = 0; word < PAGE_BYTES / 4; word++)
			block[word] = number;
		if (pwrite(fd, block, PAGE_BYTES, offset_of(number)) != PAGE_BYTES)
			report("error: cannot write block %u", number);
		if (number % BATCH != 0)
			continue;
		if (fdatasync(fd) != 0)
			report("error: cannot flush block %u", number);
		report("wrote %u %u", number, number);
		pause_ms(PAUSE_MS);
	}
}
