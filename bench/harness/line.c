// A long or narrow line between tap devices, for kernels without netem. It forwards frames within each pair of taps. All
// pairs share the rate of each direction, and a queue of half a second.
//
//   line DELAY_US BITS_PER_SECOND MTU TAP TAP [TAP TAP...]
//
// The delay is that of one direction. A rate of 0 is unlimited. Larger packets than the MTU vanish without an ICMP message.

#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { MAX_TAPS = 8, SLOTS = 8192, ETHERNET_HEADER = 14, MAX_QUEUE_US = 500000 };

struct frame {
  int64_t due_us;
  int to, length;
  char bytes[1600];
};

static struct direction {
  struct frame frames[SLOTS];
  unsigned head, tail;
  // When the last frame will have entered the line.
  int64_t free_us;
} directions[2];

static int64_t delay_us, bits_per_second, mtu;

static int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static int open_tap(const char *name) {
  struct ifreq request = {.ifr_flags = IFF_TAP | IFF_NO_PI};
  snprintf(request.ifr_name, IFNAMSIZ, "%s", name);
  int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (fd < 0 || ioctl(fd, TUNSETIFF, &request) < 0) err(1, "%s", name);
  return fd;
}

static void receive(struct direction *way, int from, int to) {
  for (int count = 0; count < 64; count++) {
    struct frame *frame = &way->frames[way->tail % SLOTS];
    frame->length = read(from, frame->bytes, sizeof frame->bytes);
    if (frame->length <= 0) return;
    int64_t now = now_us();
    if (way->free_us < now) way->free_us = now;
    int is_full = way->tail - way->head == SLOTS - 1 || way->free_us - now > MAX_QUEUE_US;
    if (is_full || frame->length > mtu + ETHERNET_HEADER) continue;
    if (bits_per_second > 0) way->free_us += frame->length * 8000000LL / bits_per_second;
    frame->due_us = way->free_us + delay_us;
    frame->to = to;
    way->tail++;
  }
}

// Returns the time until the next frame is due, at most `wait_us`.
static int64_t deliver(struct direction *way, int64_t wait_us) {
  for (; way->head != way->tail; way->head++) {
    struct frame *frame = &way->frames[way->head % SLOTS];
    int64_t left_us = frame->due_us - now_us();
    if (left_us > 0) return left_us < wait_us ? left_us : wait_us;
    if (write(frame->to, frame->bytes, frame->length) < 0) warn("a frame is lost");
  }
  return wait_us;
}

int main(int count, char **arguments) {
  int taps = count - 4;
  if (taps < 2 || taps > MAX_TAPS || taps % 2 != 0) errx(2, "usage: line DELAY_US BITS_PER_SECOND MTU TAP TAP...");
  delay_us = atoll(arguments[1]);
  bits_per_second = atoll(arguments[2]);
  mtu = atoll(arguments[3]);
  struct pollfd fds[MAX_TAPS];
  for (int i = 0; i < taps; i++) fds[i] = (struct pollfd){.fd = open_tap(arguments[4 + i]), .events = POLLIN};
  if (daemon(1, 0) < 0) err(1, "daemon");
  for (;;) {
    int64_t wait_us = deliver(&directions[1], deliver(&directions[0], 999999));
    if (ppoll(fds, taps, &(struct timespec){.tv_nsec = wait_us * 1000}, NULL) < 0) continue;
    for (int i = 0; i < taps; i++) {
      if (fds[i].revents & POLLERR) return 0;  // the lab is gone
      if (fds[i].revents & POLLIN) receive(&directions[i % 2], fds[i].fd, fds[i ^ 1].fd);
    }
  }
}
