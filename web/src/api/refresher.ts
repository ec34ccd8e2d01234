// Coalesces the reasons to load something again. One load runs at a time, and the pause after it grows with its
// duration, so a storm of events or a list of 10,000 VMs cannot keep the host or the page busy.

const minPauseMs = 400;
const pausePerLoadTime = 2;
const maxPauseMs = 10_000;

export interface Refresher {
  /** Loads as soon as the pause allows. */
  request(): void;
  stop(): void;
}

/** Loads at once, and then at least every `everyMs` while the page is visible. `load` must not reject. */
export function startRefresher(
  load: (signal: AbortSignal) => Promise<void>,
  everyMs: number,
): Refresher {
  const stopped = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isBusy = false;
  let isRequested = false;

  function idle(): void {
    isBusy = false;
    if (isRequested) request();
    else if (everyMs !== Infinity) timer = setTimeout(poll, everyMs);
  }

  function poll(): void {
    if (document.hidden) idle();
    else request();
  }

  function request(): void {
    isRequested = isBusy;
    if (isBusy || stopped.signal.aborted) return;
    clearTimeout(timer);
    isBusy = true;
    const startedAt = performance.now();
    void load(stopped.signal).then(() => {
      if (stopped.signal.aborted) return;
      const pauseMs = pausePerLoadTime * (performance.now() - startedAt);
      timer = setTimeout(idle, Math.min(maxPauseMs, Math.max(minPauseMs, pauseMs)));
    });
  }

  request();
  return {
    request,
    stop() {
      stopped.abort();
      clearTimeout(timer);
    },
  };
}
