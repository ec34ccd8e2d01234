// What a host is assembled from: its identity, its files, and the parts that can be replaced.

import { createHa } from '../ha/ha.ts';
import type { ScheduleBackend } from '../manager/recovery/backup/schedules/context.ts';
import type { CaMarks, CaPhase, CaStatement } from '../model/ca-rotation.ts';
import type { HostKind } from '../model/host.ts';
import type { HostId, VmId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import { type CertificateVersion } from '../model/revocation.ts';
import type { SmallFile } from '../ports/small-file.ts';
import type { RequestCheck } from '../schema/vm/vm-request-check.ts';
import type { Transfers } from '../storage/api/transfers.ts';
import type { DeviceOptions } from '../storage/devices/open.ts';
import type { MemberList } from './members.ts';

export interface HostOptions
  extends Pick<
    DeviceOptions,
    'cluster' | 'build' | 'diskClass' | 'capacityBytes' | 'thresholds' | 'spareAfterMs'
  > {
  /** It tells clusters with one name apart. */
  readonly clusterId: string;
  readonly name: HostId;
  readonly kind: HostKind;
  readonly members: MemberList;
  /** Absent: the host moves the content of disks on its own thread. */
  readonly transfers?: Transfers;
  /** Absent: the hosts have no certificates. */
  readonly caKey?: CaKeyStore;
  readonly certificates?: CertificateStore;
  readonly caRotation?: CaRotationStore;
  /** Where this host keeps the named storage policies. */
  readonly policyFile: SmallFile;
  /** Where this host keeps the cluster's feature level. It must not be in the store, which may be emptied. */
  readonly levelFile: SmallFile;
  /** Where this host keeps the cluster settings. Like the level, they are outside the store. */
  readonly settingsFile: SmallFile;
  /** Validates a definition from a backup that is tested. Absent: the repositories are trusted. */
  readonly checkVmRequest?: RequestCheck;
  readonly timings: Timings;
  readonly socketPath: (vm: VmId, disk: string) => string;
  /** Repair starts when this resolves; absent: with the host. */
  readonly repairAfter?: Promise<void>;
  /** After a crash loop: the background jobs that the VMs can do without do not run. */
  readonly skipsOptionalWork?: boolean;
}

/** Parts that can be replaced, to compare other HA strategies or to do without real backups. A daemon passes none. */
export interface HostParts {
  readonly createHa?: typeof createHa;
  readonly scheduleBackend?: ScheduleBackend;
}

/** This host's copy of the key. */
export interface CaKeyStore {
  /** The members that have the key, by the member list. */
  holders(): readonly HostId[];
  /** Rejects with `unauthorized` if this host does not have the key. */
  read(): Promise<string>;
  /** Saves the key durably, and enters this host as a holder in the member list. */
  install(key: string): Promise<void>;
  /** Corrects this host's entry in the member list after a step of a rotation. */
  refresh(): Promise<void>;
}

/** This host's key and certificate. */
export interface CertificateStore {
  /** Of this host's certificate. */
  readonly version: Required<CertificateVersion>;
  /** Notes in the member list that a host has saved this certificate. Returns whether the list has changed. */
  revokeBefore(host: HostId, version: Required<CertificateVersion>): boolean;
  /** Certifies the key of a signing request for a member. Rejects if this host does not have the CA key. */
  sign(host: HostId, request: string, generation?: number): Promise<string>;
  /** Generates a key, has `certify` answer its signing request, saves both and uses them for new connections. Resolves
   * with the SHA-256 fingerprint of the certificate. */
  replace(certify: (request: string) => Promise<string>): Promise<string>;
}

/** This host's part in a rotation of the CA. Each step is durable when it resolves, and may be repeated. */
export interface CaRotationStore {
  /** Of the CA in force. */
  readonly fingerprint: string;
  /** The CA that this host rotates to, or else the one in force. `isFirst`: the cluster was created with it. */
  readonly target: Pick<CaStatement, 'phase' | 'isSigner'> & {
    readonly fingerprint: string;
    readonly isFirst: boolean;
  };
  readonly marks: CaMarks;
  /** This and the next four are for root on this host alone. */
  start(): Promise<void>;
  request(): Promise<string>;
  sign(host: HostId, request: string): Promise<string>;
  accept(signed: string, fingerprint: string): Promise<void>;
  cancel(): Promise<void>;
  /** Rejects if the target no longer has this fingerprint. It never goes back to an earlier phase. */
  advance(fingerprint: string, phase: CaPhase): Promise<void>;
  statement(nonce: string): CaStatement;
  /** Null unless that host has signed it with this nonce, under the target. */
  verify(host: HostId, statement: CaStatement, nonce: string): CaStatement | null;
}
