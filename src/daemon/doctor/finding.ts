// What `holdfast doctor` reports, and what its checks know of the host.

import { installCommand } from '../../model/debian-packages.ts';
import type { DoctorCause } from '../../model/qualification/doctor-causes.ts';
import type { DoctorFinding } from '../../ports/machine-tests.ts';
import type { ClusterReply } from '../../schema/cluster/cluster.ts';
import type { HostDeviceReply } from '../../schema/cluster/device-pools.ts';
import type { ListedStorage } from '../../schema/storage/ceph.ts';
import type { HostConfig } from '../config.ts';

export type CheckName =
  | 'daemon'
  | 'kvm'
  | 'qemu'
  | 'bridges'
  | 'passthrough'
  | 'file-system'
  | 'fsync'
  | 'fstab'
  | 'encryption'
  | 'ports'
  | 'round-trip'
  | 'mtu'
  | 'clock'
  | 'bonds'
  | 'watchdog'
  | 'panic'
  | 'smartd'
  | 'raid'
  | 'ceph';

export interface Finding extends DoctorFinding {
  readonly check: CheckName;
  /** Which problem it is, for scripts and for the report of a qualification. */
  readonly cause?: DoctorCause;
}

export interface Subject {
  /** The host's directory, which may not exist yet. */
  readonly dir: string;
  /** Null: the machine is no host yet, or the configuration cannot be read. */
  readonly config: HostConfig | null;
  /** There is a host, but `config` is null. */
  readonly isUnknown: boolean;
  /** The view of the host's own daemon; null if it does not answer. */
  readonly status: ClusterReply | null;
  /** The host's daemon runs, but does not answer. */
  readonly isSilent?: boolean;
  /** Absent if the daemon does not tell. */
  readonly storages?: readonly ListedStorage[];
  /** Absent if the daemon does not tell, or no pool concerns this host. */
  readonly passthrough?: {
    readonly devices: readonly HostDeviceReply[];
    readonly hasEmptyPciPool: boolean;
  };
  /** The kernel for the test of KVM; null: the firmware. */
  readonly kernel: string | null;
}

/** A problem always comes with its fix. */
interface Findings {
  readonly ok: (text: string, fix?: string | null) => Finding;
  readonly skipped: (text: string, fix?: string) => Finding;
  readonly warning: (text: string, fix: string, cause: DoctorCause) => Finding;
  readonly failed: (text: string, fix: string, cause: DoctorCause) => Finding;
}

export function findingsOf(check: CheckName): Findings {
  const as =
    (status: Finding['status']) =>
    (text: string, fix: string | null = null, cause?: DoctorCause): Finding => ({
      check,
      status,
      text,
      fix,
      ...(cause && { cause }),
    });
  return { ok: as('ok'), skipped: as('skipped'), warning: as('warning'), failed: as('failed') };
}

export const installFix = (program: string): string => `Run \`${installCommand([program])}\`.`;

export function formatMs(durationMs: number): string {
  return `${durationMs.toFixed(durationMs < 10 ? 1 : 0)} ms`;
}

export function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)] ?? Number.NaN;
}
