// Health probe of this host's main device. The journal learns only of its own writes: one that fails refuses one batch,
// and an idle journal sees no failure. So the device is probed regularly: other hosts have to know that its vote and
// its replicas are missing before they need them. Deleted files accept writes as long as they are open, so the probe
// also checks that the journal still exists.

import type { HoldfastError } from '../../model/errors.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import type { Journal } from '../journal/journal.ts';
import { type DeviceFault, faultAfter } from './dead-devices.ts';
import type { DeviceLoad } from './measured-disk.ts';
import { maxProbeIntervals, probeDevice, probeIntervalMs } from './pooled-device.ts';
import { ProbeTimer, watchShortages } from './probe-timer.ts';

export interface MainDeviceWatch {
  /** Why the device takes no writes, or null. What can still be read there is read all the same. */
  writeProblem(): string | null;
  /** Null unless the drive itself fails its requests. */
  fault(): DeviceFault | null;
  /** See `ProbeTimer.durationMs`. */
  probeMs(): number | null;
  start(): void;
  stop(): void;
}

export function watchMainDevice(options: {
  readonly clock: Clock;
  readonly disk: LocalDisk;
  readonly load: () => DeviceLoad;
  /** If the journal is null or is damaged, nothing is written to the device any more before the next start. */
  readonly journal: Journal | null;
  /** `problem` is null when the device works again. */
  readonly onChange: (problem: string | null) => void;
}): MainDeviceWatch {
  const { clock, disk, journal } = options;
  const probes = new ProbeTimer(clock, options.load, disk);
  const wasShort = watchShortages(disk);
  let timer: Timer | null = null;
  let problem: string | null = null;
  let fault: DeviceFault | null = null;
  /** How many intervals have passed since the present probe began; null: no probe is in flight. */
  let waited: number | null = null;

  function noteFault(error: unknown): void {
    fault = faultAfter(fault, error, { nowMs: clock.now(), wasRead: true });
  }

  function setProblem(now: string | null, error: unknown = null): void {
    noteFault(error);
    const hasChanged = (problem === null) !== (now === null);
    problem = now;
    if (hasChanged) options.onChange(now);
  }

  /** One failed sync ends the journal. If the drive works again, a restart of the daemon brings its replicas back. */
  function checkDrive({ code }: HoldfastError): void {
    if (code !== 'disk-error') return noteFault(null);
    waited = 0;
    probeDevice(disk)
      .then(() => noteFault(null), noteFault)
      .finally(() => {
        waited = null;
      });
  }

  function poll(): void {
    timer = clock.after(probeIntervalMs, poll);
    if (waited !== null) {
      waited = wasShort() ? 0 : waited + 1;
      if (waited >= maxProbeIntervals) setProblem('it does not answer');
      return;
    }
    if (journal === null) return;
    if (journal.failure !== null) return checkDrive(journal.failure);
    waited = 0;
    journal
      .assertExists()
      .then(() => probes.time(() => probeDevice(disk)).catch(() => probeDevice(disk))) // one error is not a failure
      .then(
        () => setProblem(null),
        (error: unknown) =>
          setProblem(error instanceof Error ? error.message : String(error), error),
      )
      .finally(() => {
        waited = null;
      });
  }

  return {
    writeProblem: () => problem,
    fault: () => fault,
    probeMs: () => probes.durationMs(),
    start: poll,
    stop: () => timer?.cancel(),
  };
}
