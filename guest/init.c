/*
 * The guest that tells whether its disk can be trusted.
 *
 * This one static program is all of a small virtual machine's user space. It counts upwards on its
 * disk and reports each number only after a real flush, so that from its reports alone an observer
 * can say which writes were acknowledged, and after a crash which of them are still there. Nothing
 * here knows about Holdfast's insides: it is an ordinary guest that happens to be honest and talkative.
 * What it writes and reports is told in counter.c. With a virtio network card it also serves its
 * counter over HTTP (network.c), and takes commands from tests (commands.c). Without one, it takes
 * the commands of `holdfast cluster qualify` (exercise.c).
 *
 * Kernel command line:
 *   holdfast.interval_ms=200  pause between two numbers, in ms
 *   holdfast.panic_after=N    crash the kernel right after the report of number N (once: the next
 *                             boot reads N and goes on with N + 1)
 *
 * The power button is looked at between two steps, where nothing is under way: the guest can go at
 * once, and a disk that hangs delays it until the disk answers.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <sys/mount.h>

#include "counter.h"
#include "devices.h"
#include "exercise.h"
#include "kernel.h"
#include "network.h"

int main(void)
{
	mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL);
	mount("sysfs", "/sys", "sysfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL);
	mount("devtmpfs", "/dev", "devtmpfs", MS_NOSUID, NULL);
	console.fd = open("/dev/console", O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
	modules_load("/modules/base");
	if (!network_start())
		after_step = exercise_look;
	char line[2048];
	command_line(line, sizeof line);
	struct disk disk;
	disk_open(&disk);
	count_for_ever(&disk, (long)argument_of(line, "holdfast.interval_ms=", 200),
		       argument_of(line, "holdfast.panic_after=", 0));
}
