// The codes in the answers of `vm why` and `host why`. Programs branch on them; people read the sentences.
// docs/reference/states.md explains each code.

export const vmStates = [
  'running',
  'migrating',
  'hung',
  'stuck',
  'paused',
  'starting',
  'stopping',
  'waiting',
  'error',
  'off',
  'creating',
  'removing',
  'unknown',
] as const;
export type VmState = (typeof vmStates)[number];

export const vmReasons = [
  'running',
  'migrating',
  'starting',
  'stopping',
  'restarting',
  'off',
  'creating',
  'removing',
  'hung',
  'paused',
  'host-silent',
  'daemon-silent',
  'host-failed',
  'other-partition',
  'disk-served',
  'storage',
  'lock',
  'capacity',
  'requirement',
  'rule',
  'maintenance',
  'reserve',
  'dependency',
  'retry',
  'restart-limit',
  'disarmed',
  'cluster-shutdown',
  'no-master',
  'unprotected',
  'protection-pending',
  'degraded',
  'not-redundant',
  'no-failover',
  'backup-failing',
  'live-restore',
  'unreadable',
  'disk-detached',
  'nic-detached',
  'panicked',
  'frozen',
  'out-of-space',
  'path-lost',
  'image-missing',
  'watchdog-off',
  'cpu-unlimited',
  'device-absent',
  'network-faulty',
  'storage-link-lost',
  'basic-cpu',
  'superseded',
  'unencrypted',
  'service-starting',
  'service-failing',
  'service-unknown',
] as const;
export type VmReason = (typeof vmReasons)[number];

export const hostReasons = [
  'healthy',
  'down',
  'unreachable',
  'isolated',
  'site-link-lost',
  'ha-partition',
  'storage-partition',
  'peer-partitioned',
  'no-master',
  'agent-failed',
  'store-failed',
  'cluster-shutdown',
  'shutting-down',
  'maintenance',
  'quarantined',
  'path-black-hole',
  'storage-detour',
  'network-faulty',
  'network-down',
  'device-failed',
  'device-full',
  'device-filling',
  'device-loses-writes',
  'device-slow',
  'device-draining',
  'device-unencrypted',
  'directory-unwritable',
  'out-of-descriptors',
  'daemon-crashed',
  'daemon-stalled',
  'background-job-failing',
  'optional-work-skipped',
  'bond-degraded',
  'raid-degraded',
  'boot-untested',
  'storage-unavailable',
  'witness',
  'emulating',
  'older-release',
  'clock-skew',
] as const;
export type HostReason = (typeof hostReasons)[number];

/** `limited`: only as the last choice, or only within its partition. */
export const intakes = ['yes', 'limited', 'no'] as const;
export type Intake = (typeof intakes)[number];

/** The advice of one finding, without the commands that an earlier one has offered. */
export function freshAdvice<Advice extends { readonly command: string | null }>(
  findings: readonly { readonly actions: readonly Advice[] }[],
  index: number,
): Advice[] {
  const earlier = findings.slice(0, index).flatMap(({ actions }) => actions);
  const isFresh = ({ command }: Advice) =>
    command === null || !earlier.some((it) => it.command === command);
  return findings[index]?.actions.filter(isFresh) ?? [];
}
