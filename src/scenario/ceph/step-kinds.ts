// The Ceph cluster that `backend: ceph` adds to a scenario, and the steps that affect it. The simulator's model and the
// lab's real cluster have the same shape, so a scenario means the same in both.

/** Ceph has a network of its own: faults of the storage and HA networks do not affect it. */
export const scenarioCeph = {
  /** The name under which Holdfast knows it. */
  storage: 'ceph',
  pool: 'vms',
  /** Numbered from 0. */
  osds: 3,
  size: 3,
  minSize: 2,
} as const;

export const osdStepKinds = ['stopOsd', 'startOsd', 'freezeOsd', 'thawOsd'] as const;

/** Steps that affect the whole of Ceph. In a file their value is the name of the storage. */
export const wholeCephStepKinds = [
  'stopMonitors',
  'startMonitors',
  'fillPool',
  'freePool',
  'revokeKey',
  'restoreKey',
] as const;

export type CephStep =
  | { readonly kind: (typeof osdStepKinds)[number]; readonly osds: readonly number[] }
  | { readonly kind: (typeof wholeCephStepKinds)[number] }
  /** Affects the host's daemon and its guests. Without `only`, they reach neither monitors nor OSDs. */
  | { readonly kind: 'cutFromCeph'; readonly host: string; readonly only?: 'monitors' | 'osds' }
  | { readonly kind: 'reconnectToCeph'; readonly host: string };

const kinds: ReadonlySet<string> = new Set<CephStep['kind']>([
  ...osdStepKinds,
  ...wholeCephStepKinds,
  'cutFromCeph',
  'reconnectToCeph',
]);

export function isCephStep(step: { readonly kind: string }): step is CephStep {
  return kinds.has(step.kind);
}
