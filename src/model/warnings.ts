// The warnings of the cluster status: conditions that last, and that need an administrator's attention. Scripts branch
// on a warning's `code`; people read its text and its fix. docs/reference/states.md explains each code.

import { type Action, advise, type Hint } from './facts/action.ts';
import { type Subject } from './facts/subject.ts';

export const warningCodes = [
  'ha-disarmed',
  'settings-damaged',
  'no-master',
  'cluster-shutdown',
  'update-stopped',
  'network-change-stopped',
  'address-down',
  'host-maintenance',
  'host-shutting-down',
  'site-link-lost',
  'host-down',
  'host-partitioned',
  'host-quarantined',
  'path-black-hole',
  'storage-detour',
  'network-faulty',
  'network-down',
  'clock-skew',
  'host-emulating',
  'host-lacks-cpu',
  'qemu-defect',
  'directory-unwritable',
  'out-of-descriptors',
  'daemon-crashed',
  'daemon-stalled',
  'background-job-failing',
  'optional-work-skipped',
  'bond-degraded',
  'raid-degraded',
  'boot-untested',
  'store-failed',
  'device-failed',
  'device-full',
  'device-filling',
  'data-on-system-drive',
  'device-slow',
  'device-loses-writes',
  'found-replicas',
  'scrub-overdue',
  'scrub-failing',
  'device-draining',
  'device-unencrypted',
  'disk-too-large',
  'disk-unreadable',
  'import-unfinished',
  'restore-stalled',
  'restore-damaged',
  'repair-lacks-space',
  'conversion-waiting',
  'storage-unavailable',
  'storage-unreachable',
  'storage-nearly-full',
  'votes-lost',
  'vm-inaccessible',
  'vm-error',
  'vm-waiting',
  'vm-paused',
  'vm-stuck',
  'vm-hung',
  'vm-panicked',
  'vm-frozen',
  'vm-out-of-space',
  'vm-lacks-device',
  'vm-path-lost',
  'vm-image-missing',
  'vm-watchdog-off',
  'vm-cpu-unlimited',
  'vm-service-failing',
  'vm-service-unknown',
  'vm-degraded',
  'vm-not-redundant',
  'vm-breaks-rule',
  'site-empty',
  'vm-duplicate-identity',
  'vm-breaks-project',
  'vm-runs-twice',
  'vm-superseded',
  'firewall-behind',
  'pool-device-unusable',
  'pool-empty',
  'backup-failed',
  'backup-missed',
  'standby-failed',
  'standby-incomplete',
  'standby-late',
  'standby-missing',
  'ldap-bind-refused',
  'ldap-unavailable',
  'ca-key',
  'ca-rotation',
  'reserve-broken',
  'beyond-size',
] as const;

export type WarningCode = (typeof warningCodes)[number];

export interface Warning {
  readonly code: WarningCode;
  /** What is wrong, and with which host, device or VM. */
  readonly text: string;
  /** The first sentence of `text`, and the others; absent if it has only one. */
  readonly parts?: { readonly title: string; readonly details: readonly string[] };
  /** What to do, with the commands of `actions` in backticks. */
  readonly fix: string;
  readonly actions: readonly Action[];
  readonly subjects: readonly Subject[];
  /** Of its first subject, a host. */
  readonly device?: string;
  /** The two ends of a lost link. */
  readonly sites?: readonly string[];
  /** The failed hosts that it follows from. */
  readonly causes: readonly Subject[];
}

/** `text` is one sentence or several, each without its full stop. */
export function warning(
  code: WarningCode,
  text: string | readonly string[],
  fix: Hint | string,
  ...subjects: Subject[]
): Warning {
  const { hint, actions } = advise`${fix}`;
  const [title = '', ...details] = [text].flat();
  return {
    code,
    text: [title, ...details].join('. '),
    ...(details.length > 0 && { parts: { title, details } }),
    fix: hint,
    actions,
    subjects,
    causes: [],
  };
}
