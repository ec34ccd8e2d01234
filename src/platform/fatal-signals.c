// Records the signal that ends the daemon, and the native stack. V8 aborts when the heap is full, and runs no JavaScript
// before that. Node's diagnostic report is no alternative: it asks the name server about each connection, and waits for
// every thread. crash-exit.ts loads this library, and does without it if need be.

#include <execinfo.h>
#include <signal.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { max_frames = 16 };

static volatile sig_atomic_t record = -1;

static void on_fatal_signal(int number) {
  alarm(1); // ends the process if the record's device hangs
  // Writing a core dump of a large heap takes longer than a lease, and the next daemon cannot start meanwhile.
  prctl(PR_SET_DUMPABLE, 0);
  char line[] = "\n{\"signal\":  }\n";
  if (number >= 10) line[11] = '0' + number / 10;
  line[12] = '0' + number % 10;
  if (record >= 0 && write(record, line, sizeof line - 1) > 0) {
    void *frames[max_frames];
    backtrace_symbols_fd(frames, backtrace(frames, max_frames), record);
  }
  raise(number);
}

// A negative descriptor stops the recording. SIGSEGV is left to Node, which handles it for WebAssembly.
void record_fatal_signals(int descriptor) {
  void *frame;
  backtrace(&frame, 1); // the first call loads libgcc, which a signal handler must not do
  record = descriptor;
  const int signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGTRAP};
  struct sigaction action = {.sa_handler = on_fatal_signal, .sa_flags = SA_RESETHAND};
  for (size_t at = 0; at < sizeof signals / sizeof *signals; at++) sigaction(signals[at], &action, NULL);
}
