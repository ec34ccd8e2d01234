// Disks at paths as a disk provider. Holdfast only checks that they can be opened
// (docs/internals/decisions/0012-disks-on-shared-storage.md).

import { HoldfastError } from '../../model/errors.ts';
import type { Clock } from '../../ports/clock.ts';
import type { DiskProvider, ProbeResult } from '../../ports/disk-provider.ts';
import type { GuestDriver } from '../../ports/guests.ts';
import { unsupported } from './unsupported.ts';

/** A disk is named by its path. A `timeoutMs` of infinity leaves the bound to the driver. */
export function createPathProvider(
  guests: Pick<GuestDriver, 'pathProblem'>,
  clock: Clock,
): DiskProvider {
  function problemOf(path: string, timeoutMs: number): Promise<string | null> {
    if (!Number.isFinite(timeoutMs)) return guests.pathProblem(path);
    return new Promise((resolve) => {
      const timer = clock.after(timeoutMs, () => resolve('it does not answer'));
      guests
        .pathProblem(path)
        .then(resolve, (error: unknown) => resolve(String(error)))
        .finally(() => timer.cancel());
    });
  }

  return {
    ...unsupported({
      create: 'Holdfast does not create what is at a path',
      remove: 'Holdfast does not remove what is at a path',
      resize: 'Holdfast does not resize what is at a path',
      fence: 'A disk at a path is fenced only by pausing its guest',
    }),
    async describe(path) {
      const problem = await guests.pathProblem(path);
      if (problem !== null) throw new HoldfastError('unknown-object', `${path}: ${problem}`);
      return { sizeBytes: null };
    },
    async probe(paths, timeoutMs): Promise<ProbeResult> {
      const problems = await Promise.all(paths.map((path) => problemOf(path, timeoutMs)));
      const detail = problems.find((problem) => problem !== null);
      if (detail === undefined) return { problem: null, unaffected: [] };
      const unaffected = paths.filter((_, index) => problems[index] === null);
      return { problem: { kind: 'unusable', detail }, unaffected };
    },
  };
}
