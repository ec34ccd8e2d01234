/*
 * The guest's work in `holdfast cluster qualify`: checked writes, and the speed of its disk. After the first command the
 * guest counts no more until its next boot. It uses the counter's disk, behind the counter's area.
 *
 * A command is a line on the serial console. It may be repeated, and is then only answered again:
 *
 *   exercise ID VERB VALUE SALT ROUNDS.
 *
 *   write    from now on write rounds, with a pause of VALUE ms after each
 *   status   nothing
 *   verify   stop writing, and read all blocks back
 *   speed    stop writing, and time three patterns of writes for VALUE ms each
 *
 * SALT makes the blocks differ from those of other guests. ROUNDS is how many rounds this guest has reported as flushed,
 * which it cannot know after a crash. The answer, with the speeds 0 unless they were asked for:
 *
 *   exercised ID FIRST_ID_OF_THIS_BOOT ROUNDS WRONG_BLOCKS IO_ERRORS BYTES_PER_S WRITES_PER_S FLUSH_US.
 *
 * A round writes LANES scattered blocks and flushes. Round N + LAP overwrites round N, and checks it first, so every
 * flushed block is read back once.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include "exercise.h"

#define MIB (1024 * 1024)
#define LANES 16
#define LAP 1024
#define SECTOR_WORDS 64
#define BLOCK_WORDS (PAGE_BYTES / 8)
#define CHECKED_AT (68 * MIB)
#define TIMED_AT (CHECKED_AT + 2 * LAP * LANES * PAGE_BYTES)
#define TIMED_BYTES (60 * MIB)
#define SAMPLES 1024

typedef unsigned long long u64;

struct command {
	u64 id, value, salt, rounds;
	char verb[8];
};

static int disk_fd, input = -1;
static aio_context_t queue;
static u64 buffer[4 * MIB / 8] __attribute__((aligned(PAGE_BYTES)));
static u64 salt, rounds, wrong, errors;

static u64 now_us(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000000ULL + now.tv_nsec / 1000;
}

static void heartbeat(void)
{
	static u64 last_us;
	if (now_us() - last_us < 500000)
		return;
	last_us = now_us();
	channel_send(&port, "exercising\n");
}

/* Has `count` requests in flight, on consecutive parts of the buffer. Writes are flushed. */
static bool transfer(int opcode, const off_t *offsets, int count, long bytes)
{
	struct iocb requests[LANES], *list[LANES];
	struct io_event events[LANES];
	for (int i = 0; i < count; i++) {
		requests[i] = (struct iocb){ .aio_lio_opcode = opcode, .aio_fildes = disk_fd, .aio_nbytes = bytes,
					     .aio_buf = (uintptr_t)buffer + i * bytes, .aio_offset = offsets[i] };
		list[i] = &requests[i];
	}
	long pending = syscall(SYS_io_submit, queue, (long)count, list), good = 0;
	while (pending > 0)
		for (long i = syscall(SYS_io_getevents, queue, pending, pending, events, NULL); i-- > 0; pending--)
			good += events[i].res == bytes;
	bool is_done = good == count && (opcode == IOCB_CMD_PREAD || fdatasync(disk_fd) == 0);
	errors += !is_done;
	heartbeat();
	return is_done;
}

/* ---- checked writes --------------------------------------------------------------------------- */

/* Each sector names its round, because a crash may tear a block. */
static void sector_fill(u64 *words, u64 round, int index)
{
	u64 state = salt ^ (round << 32) ^ ((u64)index << 20);
	words[0] = round;
	for (int i = 1; i < SECTOR_WORDS; i++) {
		state = state * 6364136223846793005ULL + 1442695040888963407ULL;
		words[i] = state ^ (state >> 32);
	}
}

static bool round_transfer(int opcode, u64 round)
{
	off_t offsets[LANES];
	/* An odd factor permutes the places. */
	for (int lane = 0; lane < LANES; lane++)
		offsets[lane] = CHECKED_AT + (round * LANES + lane) * 7919 % (LAP * LANES) * 2 * PAGE_BYTES;
	return transfer(opcode, offsets, LANES, PAGE_BYTES);
}

/* A later lap is no fault: before a crash, the guest may have come further than it has reported. */
static void round_check(u64 round)
{
	if (!round_transfer(IOCB_CMD_PREAD, round))
		return;
	for (int block = 0; block < LANES * BLOCK_WORDS; block += BLOCK_WORDS) {
		bool is_right = true;
		for (int at = block; at < block + BLOCK_WORDS; at += SECTOR_WORDS) {
			u64 expected[SECTOR_WORDS], found = buffer[at];
			sector_fill(expected, found, at / SECTOR_WORDS);
			is_right &= found >= round && (found - round) % LAP == 0 &&
				    memcmp(expected, buffer + at, sizeof expected) == 0;
		}
		wrong += !is_right;
	}
}

static void round_write(void)
{
	if (rounds >= LAP)
		round_check(rounds - LAP);
	for (int at = 0; at < LANES * BLOCK_WORDS; at += SECTOR_WORDS)
		sector_fill(buffer + at, rounds, at / SECTOR_WORDS);
	if (round_transfer(IOCB_CMD_PWRITE, rounds))
		rounds++;
	else
		pause_ms(500);
}

/* ---- speed ------------------------------------------------------------------------------------ */

static int by_value(const void *a, const void *b)
{
	return (*(const u64 *)a > *(const u64 *)b) - (*(const u64 *)a < *(const u64 *)b);
}

/* The median time of `count` writes and a flush. Small ones go where large ones have been. */
static u64 median_us(int count, long bytes, u64 for_ms)
{
	static u64 times[SAMPLES], written;
	int taken = 0;
	for (u64 end_us = now_us() + for_ms * 1000; taken < 3 || (taken < SAMPLES && now_us() < end_us); taken++) {
		off_t offsets[LANES];
		for (int i = 0; i < count; i++) {
			u64 at = bytes == MIB ? written++ * MIB : random() % (written * MIB / bytes) * bytes;
			offsets[i] = TIMED_AT + at % TIMED_BYTES;
		}
		u64 began_us = now_us();
		transfer(IOCB_CMD_PWRITE, offsets, count, bytes);
		times[taken] = now_us() - began_us + 1;
	}
	qsort(times, taken, sizeof *times, by_value);
	return times[taken / 2];
}

static void measure(u64 *speeds, u64 for_ms)
{
	for (size_t at = 0; at < sizeof buffer / 8; at += SECTOR_WORDS)
		sector_fill(buffer + at, at, 0);
	speeds[0] = 4ULL * MIB * 1000000 / median_us(4, MIB, for_ms);
	speeds[1] = LANES * 1000000ULL / median_us(LANES, PAGE_BYTES, for_ms);
	speeds[2] = median_us(1, PAGE_BYTES, for_ms);
}

/* ---- commands --------------------------------------------------------------------------------- */

/* A terminal gives one line at a time. The full stop shows that the line is whole. */
static bool command_read(struct command *it)
{
	char line[LINE_BYTES], end;
	if (input < 0)
		input = open("/dev/console", O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
	for (ssize_t bytes; (bytes = read(input, line, sizeof line - 1)) > 0;) {
		line[bytes] = '\0';
		if (sscanf(line, "exercise %llu %7s %llu %llu %llu%c", &it->id, it->verb, &it->value, &it->salt, &it->rounds,
			   &end) == 6 && end == '.')
			return true;
	}
	return false;
}

void exercise_look(struct disk *disk)
{
	struct command command;
	if (disk->bytes < TIMED_AT + TIMED_BYTES || !command_read(&command))
		return;
	struct termios mode;
	if (tcgetattr(input, &mode) == 0) {
		mode.c_lflag &= ~ECHO;
		tcsetattr(input, TCSANOW, &mode);
	}
	syscall(SYS_io_setup, (long)LANES, &queue); /* if it fails, so does each transfer */
	disk_fd = disk->fd, salt = command.salt, rounds = command.rounds;

	u64 first_id = command.id, last_id = 0, speeds[3] = { 0 };
	long round_pause_ms = -1;
	for (bool is_asked = true;; is_asked = command_read(&command)) {
		if (is_asked && command.id > last_id) {
			last_id = command.id;
			if (strcmp(command.verb, "status") != 0)
				round_pause_ms = strcmp(command.verb, "write") == 0 ? (long)command.value : -1;
			if (strcmp(command.verb, "speed") == 0)
				measure(speeds, command.value);
			if (strcmp(command.verb, "verify") == 0)
				for (u64 round = rounds < LAP ? 0 : rounds - LAP; round < rounds; round++)
					round_check(round);
		}
		if (is_asked) {
			report("exercised %llu %llu %llu %llu %llu %llu %llu %llu.", last_id, first_id, rounds, wrong, errors,
			       speeds[0], speeds[1], speeds[2]);
			continue;
		}
		if (round_pause_ms >= 0)
			round_write();
		heartbeat();
		pause_ms(round_pause_ms >= 0 ? round_pause_ms : 200);
	}
}
