// Decides which disk should move to which worker. Each move lowers the larger load of its two workers by a margin, so
// under a steady load the moves come to an end.

/** A worker below this load delays nobody much. */
const busyLoad = 0.6;
const minGain = 0.15;

/** `load`: a share of one thread's time. */
export interface DiskLoad {
  readonly worker: number;
  readonly load: number;
}

/** The disks whose move to the least loaded worker would pay, the best first. `loads`: by worker. */
export function usefulMoves<Disk extends DiskLoad>(
  loads: readonly number[],
  disks: readonly Disk[],
): { readonly to: number; readonly disks: Disk[] } {
  const least = Math.min(...loads);
  const gainOf = ({ worker, load }: Disk): number => {
    const before = loads[worker] ?? 0;
    return before < busyLoad ? 0 : before - Math.max(before - load, least + load);
  };
  // On a worker with many disks, none is large. Its largest still moves if the workers differ by much.
  const pays = (disk: Disk): boolean =>
    gainOf(disk) >= minGain ||
    (gainOf(disk) >= minGain / 5 && (loads[disk.worker] ?? 0) - least - disk.load >= 2 * minGain);
  return {
    to: loads.indexOf(least),
    disks: disks.filter(pays).sort((a, b) => gainOf(b) - gainOf(a)),
  };
}
