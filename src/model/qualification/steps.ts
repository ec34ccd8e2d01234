// The steps of a qualification, and its limits. See docs/internals/protocols/qualification.md.

export const qualificationKind = 'cluster.qualify';

/** In the order in which they run. */
export const steps = {
  links: { level: 'harmless', title: 'Links between hosts' },
  devices: { level: 'harmless', title: 'Speed of devices' },
  processors: { level: 'harmless', title: 'Speed of processors' },
  networks: { level: 'harmless', title: 'Networks of guests' },
  doctor: { level: 'harmless', title: 'Doctor on each host' },
  guests: { level: 'harmless', title: 'A guest on each host, on KVM' },
  migration: { level: 'harmless', title: 'Migration around all hosts' },
  snapshot: { level: 'harmless', title: 'Snapshot removed under writes' },
  backup: { level: 'harmless', title: 'Backup and restore' },
  load: { level: 'disruptive', title: 'Load with checked data' },
  drills: { level: 'disruptive', title: 'Drill of each host' },
  power: { level: 'power', title: 'Power cut' },
} as const;

export type StepName = keyof typeof steps;
export const stepNames = Object.keys(steps) as StepName[];

export const qualificationLimits = {
  loadMs: { min: 10_000, default: 600_000, max: 86_400_000 },
  /** How long the power test waits for the cut, and then for the host. */
  plugMs: 1_800_000,
  returnMs: 3_600_000,
  maxNetworks: 256,
  /** By each host, of the runs that it has led. */
  keptReports: 10,
  /** A device, link or processor is named if others like it are this many times as fast. */
  slowFactor: 2.5,
  /** About what a hard disk without a write cache needs. `doctor` has this limit and the next, too. */
  slowFlushMs: 30,
  /** From here on, the network rather than an SSD decides how long a write takes. */
  slowRoundTripMs: 10,
} as const;
