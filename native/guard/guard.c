/*
 * The guard: the small process between the host's daemon and one guest.
 *
 * A host may run a VM only until a deadline, which the daemon extends as long as the VM's voters confirm the lease. The
 * daemon can crash, hang or be stopped, so it is not trusted to stop the guest in time: the guard is. The guard is the
 * guest's parent, keeps the deadline in a kernel timer that also counts suspended time, and sends SIGSTOP when the
 * deadline passes, whatever anybody else does. It decides nothing: only an explicit `resume` with a deadline in the
 * future lets a paused guest go on, and how the guest ended is kept until somebody has said `release`.
 *
 * Rules that all of the code below keeps:
 * - Between the start and the release nothing here can block: sockets do not block, buffers are bounded, a client that
 *   does not read is dropped, and no file is written.
 * - The deadline is checked first in each turn of the loop, and before each command: no command that arrives late can
 *   overtake it.
 * - What the kernel reports about the guest (stopped, continued, gone) counts, not what was requested. A pause is
 *   answered once the guest has stopped, a kill once no process of it is left.
 * - The guest dies with the guard (PR_SET_PDEATHSIG), even while it is stopped.
 *
 * A pause does not stop a PCI device. So a guest with --stop-device is killed where another is paused, and dma-stopper.c
 * stops its devices.
 *
 * A paused guest gives up its locks on disk images, and continues only when image-holder.c has taken them again.
 *
 * The jail, the firmware and the TPM are the work of ../launcher/, which runs in children of the guard.
 *
 * The protocol is described in docs/internals/protocols/guard.md, the reasons in docs/internals/decisions/0002.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "../launcher/launcher.h"
#include "../launcher/process.h"
#include "dma-stopper.h"
#include "image-holder.h"

#define MAX_CLIENTS 16
#define IN_BYTES 256
#define OUT_BYTES 4096
#define LINE_BYTES 512

/* ---- what is known of the guest ------------------------------------------------------------- */

enum state {
	RUNNING, /* may run until the deadline */
	PAUSING, /* SIGSTOP has been sent, the kernel has not yet reported that the guest stopped */
	PAUSED,  /* has stopped; only `resume` changes that */
	KILLED,  /* it was killed in place of a pause, and has not ended yet */
	ENDING,  /* its process has ended, others that it started have not yet */
	EXITED,  /* no process of it is left */
};
static const char *const state_names[] = { "running", "pausing", "paused", "exiting", "exiting", "exited" };

static struct {
	const char *vm, *name, *socket_path, *log_path;
	int64_t epoch, deadline_ms;
	pid_t pid;
	enum state state;
	bool standing;       /* whether the guest is stopped, as last reported by the kernel */
	bool by_deadline;    /* why it is PAUSING or PAUSED */
	bool deadline_told;  /* `paused deadline` is said once per pause, even if others interfere */
	bool awaits_locks;   /* it is RUNNING, but gets its SIGCONT only when its images are locked again */
	bool is_fenced;      /* it has been KILLED */
	bool exit_by_signal;
	int exit_number;
} guest;

static int listener = -1, timer = -1, signals = -1, exec_pipe = -1, log_file = -1;
static pid_t linker; /* 0: there is none, or it has been reaped */
static bool ending; /* SIGTERM: leave once the guest is gone */

/* ---- clients -------------------------------------------------------------------------------- */

/* A client whose pause or kill is not done yet; its further commands wait, so answers keep order. */
enum waiting { NOTHING, FOR_PAUSE, FOR_EXIT };

struct client {
	int fd; /* -1: free */
	enum waiting waits;
	uint64_t heard; /* turn in which it last said something */
	size_t in_bytes, out_bytes;
	char in[IN_BYTES], out[OUT_BYTES];
};
static struct client clients[MAX_CLIENTS];
static uint64_t turn;

static void client_drop(struct client *client)
{
	close(client->fd);
	client->fd = -1;
}

static void client_flush(struct client *client)
{
	while (client->fd >= 0 && client->out_bytes > 0) {
		ssize_t sent = send(client->fd, client->out, client->out_bytes, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (sent < 0) {
			if (errno != EAGAIN && errno != EINTR)
				client_drop(client);
			return;
		}
		client->out_bytes -= (size_t)sent;
		memmove(client->out, client->out + sent, client->out_bytes);
	}
}

/* Queues one line. A client that lets a whole buffer of lines pile up does not read, and is dropped. */
__attribute__((format(printf, 2, 3))) static void say(struct client *client, const char *format, ...)
{
	char line[LINE_BYTES];
	va_list arguments;
	if (client->fd < 0)
		return;
	va_start(arguments, format);
	int bytes = vsnprintf(line, sizeof line - 1, format, arguments);
	va_end(arguments);
	if (bytes > (int)sizeof line - 2)
		bytes = sizeof line - 2;
	line[bytes++] = '\n';
	if (client->out_bytes + (size_t)bytes > sizeof client->out) {
		client_drop(client);
		return;
	}
	memcpy(client->out + client->out_bytes, line, (size_t)bytes);
	client->out_bytes += (size_t)bytes;
	client_flush(client);
}

static const char *exit_text(const char *between)
{
	static char text[32];
	if (guest.is_fenced && guest.exit_by_signal && guest.exit_number == SIGKILL)
		return "fenced";
	snprintf(text, sizeof text, "%s%s%d", guest.exit_by_signal ? "signal" : "",
	         guest.exit_by_signal ? between : "", guest.exit_number);
	return text;
}

static void say_ok(struct client *client)
{
	if (guest.state == EXITED)
		say(client, "ok state=exited exit=%s", exit_text(":"));
	else
		say(client, "ok state=%s deadline=%" PRId64, state_names[guest.state], guest.deadline_ms);
}

/* Answers every client that waits for this. */
static void answer_waiting(enum waiting what, const char *error)
{
	for (struct client *client = clients; client < clients + MAX_CLIENTS; client++) {
		if (client->fd < 0 || client->waits != what)
			continue;
		client->waits = NOTHING;
		if (error != NULL)
			say(client, "error %s", error);
		else
			say_ok(client);
	}
}

static void tell_all(const char *line)
{
	for (struct client *client = clients; client < clients + MAX_CLIENTS; client++)
		say(client, "%s", line);
}

/* ---- stopping, watching and ending the guest ------------------------------------------------ */

/* The kernel gives a process's SIGSTOP to one thread, and the others run on until that one is scheduled. Under a CPU limit
 * or a low weight that can take long, so each thread gets a signal of its own. A SIGCONT discards them all. */
static void stop_threads(void)
{
	char path[32];
	_Alignas(struct dirent64) char entries[4096];
	snprintf(path, sizeof path, "/proc/%d/task", guest.pid);
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return;
	for (long bytes; (bytes = syscall(SYS_getdents64, fd, entries, sizeof entries)) > 0;) {
		for (long at = 0; at < bytes;) {
			const struct dirent64 *entry = (const struct dirent64 *)(entries + at);
			pid_t thread = atoi(entry->d_name);
			if (thread > 0)
				syscall(SYS_tgkill, guest.pid, thread, SIGSTOP);
			at += entry->d_reclen;
		}
	}
	close(fd);
}

/* Signals the guest's process itself, in case it changed its group, and all of its group. The process is not reaped
 * before its group has been killed, so neither number can belong to anybody else.
 *
 * SIGSTOP goes to the process alone, and to the rest of its group only once the process has stopped (see `watch`): a
 * process that waits for its vfork()ed child would never stop if the child was stopped first. */
static void signal_guest(int signal)
{
	if (guest.state >= ENDING)
		return;
	kill(guest.pid, signal);
	if (signal == SIGSTOP)
		stop_threads();
	else
		kill(-guest.pid, signal);
	if (signal == SIGKILL)
		stop_devices();
}

/* Kills what the guest left behind in other process groups. The guard is a "subreaper", and so the parent of these
 * processes. Stoppers and the holder end by themselves. */
static void kill_orphans(void)
{
	DIR *proc = opendir("/proc");
	if (proc == NULL)
		return;
	for (struct dirent *entry; (entry = readdir(proc)) != NULL;) {
		char path[300], stat[512];
		pid_t pid = atoi(entry->d_name), parent;
		if (pid <= 0)
			continue;
		snprintf(path, sizeof path, "/proc/%d/stat", pid);
		int fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0)
			continue;
		ssize_t bytes = read(fd, stat, sizeof stat - 1);
		close(fd);
		stat[bytes > 0 ? bytes : 0] = '\0';
		const char *rest = strrchr(stat, ')'); /* the name in brackets may contain anything */
		if (rest != NULL && sscanf(rest, ") %*c %d", &parent) == 1 && parent == getpid() && !is_stopper(pid) &&
		    !is_holder(pid))
			kill(pid, SIGKILL);
	}
	closedir(proc);
}

/* Asks the kernel what became of the guest, and updates the state accordingly. */
static void watch(void)
{
	siginfo_t info;
	bool none_left = false;

	for (;;) {
		info.si_pid = 0;
		if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) < 0) {
			if (errno == EINTR)
				continue;
			none_left = errno == ECHILD;
			break;
		}
		if (info.si_pid == 0)
			break;
		if (info.si_pid == guest.pid && guest.state < ENDING) {
			guest.exit_by_signal = info.si_code != CLD_EXITED;
			guest.exit_number = info.si_status;
			kill(-guest.pid, SIGKILL);
			if (linker != 0)
				kill(linker, SIGKILL);
			guest.state = ENDING;
		}
		if (info.si_pid == linker)
			linker = 0;
		else if (is_holder(info.si_pid))
			forget_holder(info.si_code != CLD_EXITED || info.si_status != 0);
		else if (guest_has_tpm() || is_stopper(info.si_pid))
			signal_guest(SIGKILL); /* its TPM or a stopper has died */
		while (waitid(P_PID, (id_t)info.si_pid, &info, WEXITED) < 0 && errno == EINTR)
			;
	}

	while (guest.state < KILLED) {
		info.si_pid = 0;
		if (waitid(P_PID, (id_t)guest.pid, &info, WSTOPPED | WCONTINUED | WNOHANG) < 0) {
			if (errno == EINTR)
				continue;
			break;
		}
		if (info.si_pid == 0)
			break;
		guest.standing = info.si_code == CLD_STOPPED;
		/* Somebody else's SIGCONT does not count as a resume. */
		if (!guest.standing && guest.state != RUNNING) {
			guest.state = PAUSING;
			signal_guest(SIGSTOP);
		} else if (!guest.standing && guest.awaits_locks) {
			signal_guest(SIGSTOP);
		}
	}

	if (guest.state == PAUSING && guest.standing) {
		kill(-guest.pid, SIGSTOP);
		guest.state = PAUSED;
		answer_waiting(FOR_PAUSE, NULL);
		if (guest.by_deadline && !guest.deadline_told)
			tell_all("paused deadline");
		guest.deadline_told = guest.by_deadline;
	}
	if (guest.state == ENDING) {
		if (!none_left) {
			if (linker == 0) /* else its end brings another turn */
				kill_orphans();
		} else {
			char line[64];
			guest.state = EXITED;
			answer_waiting(FOR_PAUSE, "the guest has exited");
			answer_waiting(FOR_EXIT, NULL);
			snprintf(line, sizeof line, "exited %s", exit_text(" "));
			tell_all(line);
		}
	}
}

static void pause_guest(bool by_deadline)
{
	if (has_stopped_devices()) {
		guest.state = KILLED;
		guest.is_fenced = true;
		signal_guest(SIGKILL);
		return;
	}
	guest.by_deadline = by_deadline;
	guest.deadline_told = false;
	guest.state = PAUSING;
	signal_guest(SIGSTOP);
	/* Somebody else may have stopped the guest before. Then the kernel reports nothing new, and what `standing`
	 * says is still right, unless this call finds that the guest went on meanwhile. */
	watch();
}

/* The guest must not run from the deadline on, that very moment included. */
static void check_deadline(void)
{
	if (guest.state == RUNNING && now_ms() >= guest.deadline_ms)
		pause_guest(true);
}

/* Unlocks the images of a paused guest, and lets a resumed one continue once they are locked. */
static void follow_holder(void)
{
	if (guest.state >= KILLED)
		return;
	if (!steer_holder(guest.pid, log_file, guest.state == PAUSED)) {
		signal_guest(SIGKILL);
	} else if (guest.state == RUNNING && guest.awaits_locks && !images_are_unlocked()) {
		guest.awaits_locks = false;
		guest.standing = false;
		signal_guest(SIGCONT);
	}
}

static bool set_deadline(int64_t deadline_ms)
{
	struct itimerspec when = {
		.it_value = { .tv_sec = deadline_ms / 1000, .tv_nsec = deadline_ms % 1000 * 1000000 },
	};
	guest.deadline_ms = deadline_ms;
	return timerfd_settime(timer, TFD_TIMER_ABSTIME, &when, NULL) == 0;
}

/* ---- commands ------------------------------------------------------------------------------- */

static void command_status(struct client *client)
{
	say(client,
	    "ok vm=%s name=%s epoch=%" PRId64 " pid=%d state=%s exit=%s pause=%s deadline=%" PRId64
	    " now=%" PRId64,
	    guest.vm, guest.name, guest.epoch, guest.pid, state_names[guest.state],
	    guest.state >= ENDING ? exit_text(":") : "-",
	    guest.state != PAUSING && guest.state != PAUSED ? "-" : guest.by_deadline ? "deadline" : "command",
	    guest.deadline_ms, now_ms());
}

static void command_resume(struct client *client, int64_t deadline_ms)
{
	if (guest.state >= KILLED) {
		say(client, "error the guest has exited");
	} else if (deadline_ms <= now_ms()) {
		say(client, "error the deadline %" PRId64 " has passed, it is %" PRId64, deadline_ms, now_ms());
	} else if (!set_deadline(deadline_ms)) {
		say(client, "error the timer cannot be set: %s", strerror(errno));
	} else {
		answer_waiting(FOR_PAUSE, "resumed by another command");
		guest.state = RUNNING;
		guest.awaits_locks = true;
		follow_holder();
		say_ok(client);
	}
}

static void command_pause(struct client *client)
{
	/* The end may take seconds, and the daemon must know at once that the guard has acted. */
	if (has_stopped_devices()) {
		if (guest.state == RUNNING)
			pause_guest(false);
		say_ok(client);
		return;
	}
	if (guest.state >= ENDING) {
		say(client, "error the guest has exited");
		return;
	}
	client->waits = FOR_PAUSE;
	if (guest.state == RUNNING)
		pause_guest(false);
	else if (guest.state == PAUSED)
		answer_waiting(FOR_PAUSE, NULL);
}

static void command_release(struct client *client)
{
	if (guest.state != EXITED) {
		say(client, "error the guest has not exited");
		return;
	}
	/* Unlock before the answer, so that whoever receives it may start the next guard at once. The socket is not removed
	 * here, because that would never end if its device hangs; the next guard replaces it. */
	flock(log_file, LOCK_UN);
	say(client, "ok released");
	exit(0);
}

static void command(struct client *client, char *line)
{
	char *rest = NULL;
	const char *verb = strtok_r(line, " \r", &rest);
	const char *argument = strtok_r(NULL, " \r", &rest);
	bool extra = strtok_r(NULL, " \r", &rest) != NULL;
	int64_t deadline_ms = 0;

	if (verb == NULL)
		verb = "";
	bool takes_deadline = strcmp(verb, "extend") == 0 || strcmp(verb, "resume") == 0;
	if (takes_deadline ? extra || !number_of(argument, &deadline_ms) : argument != NULL) {
		say(client, "error %s", takes_deadline ? "a deadline in milliseconds was expected"
		                                       : "unknown command, or too many words");
		return;
	}

	check_deadline();
	watch(); /* no answer shall be older than its question */
	if (strcmp(verb, "extend") == 0) {
		/* Only ever later: with messages from two daemons, the older one may arrive last. */
		if (guest.state < ENDING && deadline_ms > guest.deadline_ms && !set_deadline(deadline_ms) &&
		    guest.state == RUNNING)
			pause_guest(true); /* a deadline that no timer watches is none */
		say_ok(client);
	} else if (strcmp(verb, "resume") == 0) {
		command_resume(client, deadline_ms);
	} else if (strcmp(verb, "pause") == 0) {
		command_pause(client);
	} else if (strcmp(verb, "kill") == 0) {
		client->waits = FOR_EXIT;
		signal_guest(SIGKILL);
		if (guest.state == EXITED)
			answer_waiting(FOR_EXIT, NULL);
	} else if (strcmp(verb, "status") == 0) {
		command_status(client);
	} else if (strcmp(verb, "hold") == 0 || strcmp(verb, "holder") == 0) {
		if (strcmp(verb, "hold") == 0)
			hold_images();
		say(client, "ok holder=%s",
		    images_are_drained() ? "drained" : guest.state >= KILLED ? "failed" : holder_state());
	} else if (strcmp(verb, "release") == 0) {
		command_release(client);
	} else {
		say(client, "error unknown command, or too many words");
	}
}

/* Runs the commands in the buffer, up to the first one that must wait. */
static void client_commands(struct client *client)
{
	char *end;
	while (client->fd >= 0 && client->waits == NOTHING &&
	       (end = memchr(client->in, '\n', client->in_bytes)) != NULL) {
		size_t bytes = (size_t)(end - client->in) + 1;
		char line[IN_BYTES];
		memcpy(line, client->in, bytes);
		line[bytes - 1] = '\0';
		client->in_bytes -= bytes;
		memmove(client->in, end + 1, client->in_bytes);
		command(client, line);
	}
	if (client->fd >= 0 && client->waits == NOTHING && client->in_bytes == sizeof client->in) {
		say(client, "error the line is too long");
		if (client->fd >= 0)
			client_drop(client);
	}
}

static void client_read(struct client *client)
{
	ssize_t bytes = recv(client->fd, client->in + client->in_bytes,
	                     sizeof client->in - client->in_bytes, MSG_DONTWAIT);
	if (bytes < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (bytes <= 0) {
		client_drop(client);
		return;
	}
	client->heard = turn;
	client->in_bytes += (size_t)bytes;
	client_commands(client);
}

/* A new client always gets a place, if need be that of the one that has been silent for longest: a
 * restarted daemon must not be kept out by forgotten connections. */
static void client_accept(void)
{
	int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	if (fd < 0)
		return;
	struct client *place = clients;
	for (struct client *client = clients; client < clients + MAX_CLIENTS; client++) {
		if (client->fd < 0) {
			place = client;
			break;
		}
		if (client->heard < place->heard)
			place = client;
	}
	if (place->fd >= 0)
		client_drop(place);
	*place = (struct client){ .fd = fd, .heard = turn };
}

/* ---- start ---------------------------------------------------------------------------------- */

static bool is_word(const char *text)
{
	size_t bytes = text == NULL ? 0 : strlen(text);
	for (size_t i = 0; i < bytes; i++)
		if ((unsigned char)text[i] <= ' ' || text[i] == 0x7f)
			return false;
	return bytes > 0 && bytes <= WORD_BYTES;
}

static char **read_arguments(int count, char **values)
{
	const char *epoch = NULL, *deadline = NULL;
	int at = 1;
	guest.epoch = -1;
	for (; at + 1 < count && strcmp(values[at], "--") != 0; at += 2) {
		const char *key = values[at], *value = values[at + 1];
		if (strcmp(key, "--socket") == 0) guest.socket_path = value;
		else if (strcmp(key, "--vm") == 0) guest.vm = value;
		else if (strcmp(key, "--name") == 0) guest.name = value;
		else if (strcmp(key, "--epoch") == 0) epoch = value;
		else if (strcmp(key, "--deadline-ms") == 0) deadline = value;
		else if (strcmp(key, "--log") == 0) guest.log_path = value;
		else if (strcmp(key, "--stop-device") == 0) add_stopped_device(value);
		else if (!read_launch_option(key, value)) refuse("unknown option %s", key);
	}
	if (at + 1 >= count || guest.socket_path == NULL || guest.log_path == NULL)
		refuse("usage: guard --socket PATH --vm ID --name NAME --epoch N --deadline-ms MS --log FILE"
		       " -- COMMAND...");
	check_launch_options();
	if (!is_word(guest.vm) || !is_word(guest.name))
		refuse("--vm and --name must be words of at most %d bytes", WORD_BYTES);
	if (!number_of(epoch, &guest.epoch))
		refuse("--epoch must be a number");
	if (!number_of(deadline, &guest.deadline_ms))
		refuse("--deadline-ms must be a number");
	if (guest.deadline_ms <= now_ms())
		refuse("the deadline %" PRId64 " has passed, it is %" PRId64, guest.deadline_ms, now_ms());
	return values + at + 1;
}

/* The lock on the log is shared with the guest, whose output goes there: as long as a guard or any
 * process of its guest is alive, no second guard can start a second instance on this host. */
static void open_log(void)
{
	log_file = open(guest.log_path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (log_file < 0)
		refuse("cannot open %s: %s", guest.log_path, strerror(errno));
	if (flock(log_file, LOCK_EX | LOCK_NB) < 0)
		refuse("another guard or its guest has %s in use", guest.log_path);
}

static void open_socket(void)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	if (strlen(guest.socket_path) >= sizeof address.sun_path)
		refuse("the path of the socket is longer than %zu bytes: %s", sizeof address.sun_path - 1,
		       guest.socket_path);
	strcpy(address.sun_path, guest.socket_path);
	unlink(guest.socket_path); /* a dead guard's: this one has the lock */
	umask(0177);
	listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (listener < 0 || bind(listener, (struct sockaddr *)&address, sizeof address) < 0 ||
	    listen(listener, MAX_CLIENTS) < 0)
		refuse("cannot listen at %s: %s", guest.socket_path, strerror(errno));
	umask(0077); /* for what the guest makes */
}

static void open_kernel_events(void)
{
	sigset_t set;
	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	signal(SIGHUP, SIG_IGN);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGCHLD, SIG_DFL); /* if the parent ignores it, so would the guard, and not learn how the guest ended */
	sigprocmask(SIG_SETMASK, &set, NULL);
	signals = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	timer = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
	if (signals < 0 || timer < 0)
		refuse("cannot make a signal or timer descriptor: %s", strerror(errno));
}

static void start_guest(char **arguments)
{
	int ends[2];
	pid_t self = getpid();
	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0)
		refuse("cannot make a pipe: %s", strerror(errno));
	exec_pipe = ends[0];
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	if (!set_deadline(guest.deadline_ms))
		refuse("cannot set the timer: %s", strerror(errno));
	guest.pid = fork();
	if (guest.pid < 0) {
		unlink(guest.socket_path);
		refuse("cannot fork: %s", strerror(errno));
	}
	if (guest.pid == 0)
		become_guest(arguments, self, log_file, ends[1]);
	close(ends[1]);
}

static void start_linker(void)
{
	pid_t self = getpid();
	linker = fork();
	if (linker < 0) {
		unlink(guest.socket_path);
		refuse("cannot fork: %s", strerror(errno));
	}
	if (linker == 0)
		become_linker(self, guest.pid);
}

/* The pipe closes when the guest's program has begun, or brings the reason why it could not. */
static void started(const char *program)
{
	int error = 0;
	ssize_t bytes = read(exec_pipe, &error, sizeof error);
	if (bytes < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (bytes > 0) {
		unlink(guest.socket_path);
		refuse("cannot start %s: %s", program, strerror(error));
	}
	close(exec_pipe);
	exec_pipe = -1;
	printf("ready %d\n", guest.pid);
	fflush(stdout);
	int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
	dup2(nothing, 0);
	dup2(nothing, 1);
	dup2(nothing, 2);
	close(nothing);
}

/* A guest that is stopped before its program has begun would never close the pipe, and nobody could resume it. */
__attribute__((noreturn)) static void give_up_start(void)
{
	signal_guest(SIGKILL);
	waitpid(guest.pid, NULL, 0);
	unlink(guest.socket_path);
	refuse("the deadline %" PRId64 " has passed, it is %" PRId64, guest.deadline_ms, now_ms());
}

static void read_signals(void)
{
	struct signalfd_siginfo info;
	while (read(signals, &info, sizeof info) == (ssize_t)sizeof info) {
		if (info.ssi_signo == SIGCHLD)
			continue;
		ending = true;
		signal_guest(SIGKILL);
	}
	watch();
}

__attribute__((noreturn)) static void serve(const char *program)
{
	for (;;) {
		struct pollfd fds[MAX_CLIENTS + 5] = {
			{ .fd = timer, .events = POLLIN },
			{ .fd = signals, .events = POLLIN },
			{ .fd = exec_pipe, .events = POLLIN },
			{ .fd = listener, .events = POLLIN },
			[4 + MAX_CLIENTS] = { .fd = guest.state < KILLED ? holder_channel() : -1, .events = POLLIN },
		};
		for (int i = 0; i < MAX_CLIENTS; i++) {
			bool may_speak = clients[i].waits == NOTHING && clients[i].in_bytes < IN_BYTES;
			fds[4 + i].fd = clients[i].fd;
			fds[4 + i].events = (short)((may_speak ? POLLIN : 0) | (clients[i].out_bytes > 0 ? POLLOUT : 0));
		}
		int ready = poll(fds, MAX_CLIENTS + 5, -1);
		turn++;
		check_deadline();
		if (ready < 0)
			continue;
		if (fds[0].revents != 0) {
			uint64_t times; /* an extended deadline leaves nothing to read, which is fine */
			if (read(timer, &times, sizeof times) < 0 && errno != EAGAIN && guest.state == RUNNING)
				pause_guest(true);
		}
		if (fds[1].revents != 0)
			read_signals();
		if (exec_pipe >= 0)
			started(program);
		if (exec_pipe >= 0 && (guest.state == PAUSING || guest.state == PAUSED) && guest.by_deadline)
			give_up_start();
		for (int i = 0; i < MAX_CLIENTS; i++) {
			struct client *client = &clients[i];
			if (client->fd < 0 || client->fd != fds[4 + i].fd)
				continue;
			if (fds[4 + i].revents & POLLOUT)
				client_flush(client);
			if (client->fd >= 0 && fds[4 + i].revents & POLLIN)
				client_read(client);
			else if (client->fd >= 0 && fds[4 + i].revents & (POLLHUP | POLLERR))
				client_drop(client);
		}
		/* What a client sent while it waited is done as soon as it waits no more. */
		for (int i = 0; i < MAX_CLIENTS; i++)
			if (clients[i].fd >= 0 && clients[i].in_bytes > 0)
				client_commands(&clients[i]);
		if (fds[3].revents != 0)
			client_accept();
		check_deadline();
		follow_holder();
		if (ending && guest.state == EXITED) {
			unlink(guest.socket_path);
			exit(0);
		}
	}
}

int main(int count, char **values)
{
	for (struct client *client = clients; client < clients + MAX_CLIENTS; client++)
		client->fd = -1;
	run_subcommand(count, values);
	char **arguments = read_arguments(count, values);
	prepare_titles(count, values, guest.name);
	close_files(); /* no file of the daemon may stay open in the guest */
	/* Fails for the leader of a process group, which a shell's foreground job is: it may stay there. */
	(void)setsid();
	prctl(PR_SET_NAME, "holdfast-guard");
	open_log();
	open_kernel_events();
	open_stopped_devices();
	open_socket();
	start_guest(arguments);
	if (!start_stoppers(guest.pid, log_file)) {
		unlink(guest.socket_path);
		refuse("cannot watch the guest's PCI devices: %s", strerror(errno));
	}
	if (guest_is_jailed())
		start_linker();
	become_urgent(); /* after the fork, so that the guest inherits none of it */
	serve(arguments[0]);
}
