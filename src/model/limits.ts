// Limits, and the defaults of the timings that operators can set. `timingsProblem` checks the relations between the
// timings. HA's own limits are in `ha/limits.ts`.

export const timings = {
  /** Time between two heartbeats of a pair of hosts, on each network. */
  heartbeatIntervalMs: 500,
  /** How long a voter protects the locks of a host after that host's last heartbeat. */
  leaseDurationMs: 4000,
  /** A lock holder stops this much earlier than its voters stop protecting the lock. This covers the drift of clock
   * rates and the time that stopping takes. */
  safetyMarginMs: 1000,
  /** Silence after which HA suspects a host and storage counts it as unreachable, and (`failAfterMs`) after which HA
   * counts it as failed. */
  suspectAfterMs: 1500,
  failAfterMs: 2500,
  /** A component that is silent for this long leaves the in-sync set. */
  componentTimeoutMs: 2000,
  /** A voter that sees no commit for this long completes the change itself. */
  finishAfterMs: 500,
  /** Timeout of one message of the register protocol. */
  registerTimeoutMs: 1000,
  /** Timeout of a change of a record, including all its retries. */
  changeTimeoutMs: 8000,
  /** Time between two comparisons of the directories of two hosts. */
  directorySyncMs: 5000,
  /** Time between two attempts to resynchronise an absent replica. */
  resyncRetryMs: 1000,
  /** A host that is away for this long is replaced as a voter and as the host of a replica. */
  repairDelayMs: 3_600_000,
  /** The votes of a host that is away for this long retreat to the hosts that are left. */
  retreatDelayMs: 30_000,
  /** A replica that is away for this long gets a partial replica. What the guest writes meanwhile is copied in whole pieces. */
  partialDelayMs: 15_000,
  /** Time between two checks for what needs repair. */
  repairIntervalMs: 2000,
  /** A device that is much slower than its peers for this long is reported. After five times as long its replicas move. */
  slowDeviceAfterMs: 60_000,
  /** Quiet time after which write-intent bits are cleared. */
  bitmapClearMs: 2000,
  /** How long a host must have known a tombstone before it agrees to drop it. */
  tombstoneAgeMs: 3_600_000,
  /** Time between two checks for tombstones that can be dropped. */
  tombstoneIntervalMs: 600_000,
  /** Period in which every block of a host's components is compared with its checksum once. */
  scrubIntervalMs: 7 * 24 * 3_600_000,
  /** Interval at which a device's generation advances. A rollback to an image younger than this is not detected. */
  agingIntervalMs: 60_000,
  /** A guest whose heartbeats stop for this long, while its process runs, is suspected of hanging. */
  guestSilentAfterMs: 15000,
  /** A suspected guest counts as hung after this much more time without a heartbeat or a disk request. Must
   * be longer than QEMU waits between two attempts to reach a disk (16 s), or a guest whose disk was away would count
   * as hung. */
  guestHungAfterMs: 30000,
  /** How long a guest may take to shut down on request before it is killed. systemd gives a
   * service the same time. */
  powerOffGraceMs: 90_000,
} as const;

export type Timings = { readonly [key in keyof typeof timings]: number };

type WithoutUnit<Key> = Key extends `${infer Name}Ms` ? Name : never;
/** `leaseDuration` and so on: in a file, the unit is part of the value. */
export type TimingName = WithoutUnit<keyof Timings>;

export const timingNames = Object.keys(timings).map((key) => key.slice(0, -2)) as TimingName[];

/** Timings whose key in a file differs from their name here. */
const timingKeys = { agingInterval: 'generationInterval', finishAfter: 'commitTimeout' } as const;

export type TimingKey = TimingName | (typeof timingKeys)[keyof typeof timingKeys];

export function timingKey(name: TimingName): TimingKey {
  return (timingKeys as Partial<Record<TimingName, TimingKey>>)[name] ?? name;
}

export const limits = {
  maxFrameBytes: 34 * 1024 * 1024,
  maxNbdRequestBytes: 32 * 1024 * 1024,
  maxRecordBytes: 256 * 1024,
  /** Releases before 0.8.0 let users fill a record, so HA and locks may exceed the limit by this much. */
  recordOverdraftBytes: 16 * 1024,
  /** Number of VMs that one VM can be started after. */
  maxDependencies: 16,
  maxSeparateLabels: 16,
  maxAffinityRank: 1000,
  maxRestartLimit: 1000,
  maxMetadataValueBytes: 16 * 1024,
  /** Metadata of all services of one VM together. Applies only to what users write. */
  maxMetadataBytes: 128 * 1024,
  maxMetadataNameLength: 128,
  /** Nesting depth of lists and objects. */
  maxMetadataDepth: 64,
  /** Changes in one call. */
  maxMetadataChanges: 10_000,
  maxDiskBytes: 62 * 2 ** 40,
  minDiskBytes: 1024 * 1024,
  minMemoryBytes: 16 * 1024 * 1024,
  /** QEMU puts the memory above 4 GiB into one memory slot, and KVM limits a slot to just under 8 TiB. */
  maxMemoryBytes: 8 * 2 ** 40,
  /** Of a VM. More need an IOMMU for their interrupts, and SMBIOS 3, which `pc-q35-7.2` lacks. */
  maxCpus: 254,
  /** What a cluster is designed for, like the next two. Beyond them the status warns. */
  maxHosts: 64,
  maxVms: 8000,
  /** That run on one host. */
  maxVmsOfHost: 200,
  maxHostCpus: 512,
  maxDisks: 16,
  /** Path of a disk on storage that all hosts see. */
  maxPathLength: 1024,
  /** Devices of one host, besides its main one. */
  maxDevices: 64,
  /** Threads for disk I/O on one host. */
  maxWorkers: 16,
  maxStripes: 12,
  maxFailuresToTolerate: 3,
  /** Named policies, including those that were removed. */
  maxPolicies: 1000,
  /** Size of a region of the write-intent bitmap. */
  regionBytes: 1024 * 1024,
  stripeBytes: 1024 * 1024,
  /** Size of the block that one checksum covers. */
  blockBytes: 4096,
  maxNameLength: 63,
  /** How long guests may run without their daemon after `host prepare-restart`: by default, at least and at most. */
  defaultRestartMs: 30_000,
  minRestartMs: 1000,
  maxRestartMs: 300_000,
  /** Percentage of a host's device in use from which it is reported as nearly full, and (`fullAtPercent`) from which it
   * takes no new objects. */
  nearFullAtPercent: 85,
  fullAtPercent: 95,
} as const;

/** The relations between timings that safety or liveness depend on. */
export const timingRules: readonly { readonly text: string; holds(t: Timings): boolean }[] = [
  {
    text: 'leaseDuration must exceed safetyMargin by more than two heartbeat intervals',
    holds: (t) => t.safetyMarginMs < t.leaseDurationMs - 2 * t.heartbeatIntervalMs,
  },
  {
    text: 'safetyMargin must be at least 2% of leaseDuration, to cover clock drift',
    holds: (t) => t.safetyMarginMs >= t.leaseDurationMs / 50,
  },
  {
    text: 'suspectAfter must be at least two heartbeat intervals',
    holds: (t) => t.suspectAfterMs >= 2 * t.heartbeatIntervalMs,
  },
  {
    text: 'repairDelay must be longer than leaseDuration and failAfter together',
    holds: (t) => t.repairDelayMs >= t.leaseDurationMs + t.failAfterMs,
  },
  {
    text: 'tombstoneAge must be longer than changeTimeout and leaseDuration together',
    holds: (t) => t.tombstoneAgeMs >= t.changeTimeoutMs + t.leaseDurationMs,
  },
  {
    text: 'failAfter must be longer than suspectAfter',
    holds: (t) => t.failAfterMs > t.suspectAfterMs,
  },
];

/** Returns the first rule that these timings break, or null. */
export function timingsProblem(t: Timings): string | null {
  return timingRules.find((rule) => !rule.holds(t))?.text ?? null;
}

/** Rounds a size up to whole blocks. */
export function inBlocks(bytes: number): number {
  return Math.ceil(bytes / limits.blockBytes) * limits.blockBytes;
}

/** The size of the smallest disk that holds this content. */
export function diskBytesFor(contentBytes: number): number {
  return inBlocks(Math.max(contentBytes, limits.minDiskBytes));
}
