/* A guest's init that waits for a fourth vCPU and more memory. Then it runs on that vCPU, and keeps checking and
 * rewriting more memory than it has booted with. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#define BYTES (140UL << 20)

int main(void)
{
	mkdir("/sys", 0755);
	mount("sysfs", "/sys", "sysfs", 0, NULL);
	/* Newer kernels expect further vCPUs only under a hypervisor that they know, which QEMU's emulation is not. */
	int last = 0;
	if (fscanf(fopen("/sys/devices/system/cpu/possible", "r"), "0-%d", &last) != 1)
		return 1;
	int cpu = last < 3 ? last : 3;
	printf("waiting for cpu %d\n", cpu);
	cpu_set_t cpus;
	CPU_ZERO(&cpus);
	CPU_SET(cpu, &cpus);
	struct sysinfo info;
	do {
		int fd = open("/sys/devices/system/cpu/cpu3/online", O_WRONLY);
		dprintf(fd, "1");
		close(fd);
		usleep(100000);
		sysinfo(&info);
	} while (sched_setaffinity(0, sizeof cpus, &cpus) != 0 || info.totalram < 256UL << 20);

	volatile unsigned *memory = calloc(BYTES, 1);
	for (unsigned round = 0;; round++) {
		unsigned wrong = 0;
		for (size_t at = 0; at < BYTES / sizeof *memory; at += 1024)
			wrong += memory[at]++ != round;
		printf("cpu %d: %u pages wrong\n", sched_getcpu(), wrong);
		usleep(200000);
	}
}
