// How much of its host's processors a guest gets. See docs/internals/protocols/cgroups.md.

export interface CpuShare {
  readonly cpus: number;
  /** The VM's settings `cpuWeight` and `cpuLimit`. */
  readonly weight: number;
  readonly limit: number | null;
  /** The guest's process does work for Holdfast, such as a migration, so the limit holds only for its vCPUs. */
  readonly isInOperation: boolean;
}

export interface GuestCpu {
  /** False if the host cannot use cgroups. Then `setShare` does nothing. */
  readonly canShare: boolean;
  /** Resolves with false if the guest has fewer vCPUs than `share` says. Call it again when it has them. */
  setShare(share: CpuShare): Promise<boolean>;
  /** The part of the last seconds in which the guest did not wait for a processor, from 0 to 1. */
  pace(): number;
}

/** The pace of a vCPU under the lowest limit. */
const slowestPace = 0.05;

/** How many times longer than usual the guest may take for anything. The bound keeps a busy host from hiding a hang. */
export const slowdownOf = (cpu: GuestCpu | undefined): number =>
  1 / Math.max(slowestPace, cpu?.pace() ?? 1);
