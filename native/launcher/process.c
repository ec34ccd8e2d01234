/* What the guard and its children share: reading arguments, and settings of the calling process. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "process.h"

#define MAX_NUMBER INT64_C(9007199254740991) /* what a JavaScript number holds exactly */

static char *own_arguments;
static size_t own_argument_bytes;
static const char *vm_name;

void refuse(const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	fprintf(stderr, "guard: ");
	vfprintf(stderr, format, arguments);
	fprintf(stderr, "\n");
	va_end(arguments);
	exit(1);
}

bool number_of(const char *text, int64_t *value)
{
	char *end;
	if (text == NULL || *text < '0' || *text > '9')
		return false;
	errno = 0;
	*value = strtoll(text, &end, 10);
	return errno == 0 && *end == '\0' && *value >= 0 && *value <= MAX_NUMBER;
}

void close_files(void)
{
#ifdef SYS_close_range
	if (syscall(SYS_close_range, 3U, ~0U, 0U) == 0)
		return;
#endif
	for (long fd = 3, end = sysconf(_SC_OPEN_MAX); fd < end && fd < 1048576; fd++)
		close((int)fd);
}

void die_with(pid_t parent)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent) /* the guard died before it could have been noticed */
		_exit(127);
}

void set_oom_score(const char *score)
{
	int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	ssize_t ignored = write(fd, score, strlen(score));
	(void)ignored;
	close(fd);
}

void become_ordinary(void)
{
	char sign = '\0';
	int fd = open("/proc/self/oom_score_adj", O_RDONLY | O_CLOEXEC), policy = sched_getscheduler(0);
	if (read(fd, &sign, 1) == 1 && sign == '-')
		set_oom_score("0");
	close(fd);
	if (policy == SCHED_FIFO || policy == SCHED_RR)
		(void)sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){ 0 });
	if (getpriority(PRIO_PROCESS, 0) < 0)
		(void)setpriority(PRIO_PROCESS, 0, 0);
}

void prepare_titles(int count, char **values, const char *name)
{
	own_arguments = values[0];
	own_argument_bytes = (size_t)(strchr(values[count - 1], '\0') - values[0]);
	vm_name = name;
}

void set_title(const char *name)
{
	char title[WORD_BYTES + 32];
	snprintf(title, sizeof title, "%s %s", name, vm_name);
	memset(own_arguments, 0, own_argument_bytes);
	snprintf(own_arguments, own_argument_bytes, "%s", title);
	prctl(PR_SET_NAME, name);
}

int64_t now_ms(void)
{
	struct timespec now;
	clock_gettime(CLOCK_BOOTTIME, &now);
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void become_urgent(void)
{
	struct sched_param lowest = { .sched_priority = 1 };
	set_oom_score("-1000");
	(void)mlockall(MCL_CURRENT | MCL_FUTURE);
	(void)setpriority(PRIO_PROCESS, 0, -20);
	(void)sched_setscheduler(0, SCHED_FIFO | SCHED_RESET_ON_FORK, &lowest);
}
