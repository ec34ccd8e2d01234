// Live migrations as the layers above HA see them. See docs/internals/protocols/moves.md.

import { type Subject } from '../model/facts/subject.ts';
import type { Migration, MigrationReason, MigrationRequest } from '../model/ha/migration.ts';
import type { HostId, VmId } from '../model/ids.ts';
import type { StuckVm } from '../schema/cluster/maintenance.ts';

/** A running VM that breaks a placement rule, and that HA cannot migrate at present. */
export interface RuleViolation {
  readonly vm: VmId;
  readonly name: string;
  readonly host: HostId;
  /** A clause about the VM, such as "its affinity allows only h2". */
  readonly rule: string;
  /** Why it is not migrated. */
  readonly obstacle: string;
  /** The other VMs that these sentences can name. */
  readonly subjects?: readonly Subject[];
}

/** Why a VM is not migrated away from a faulty guest network, or from a host that has lost its storage link. */
export interface NetworkStay {
  readonly cause:
    | 'opted-out'
    | 'everywhere'
    | 'standstill'
    | 'delay'
    | 'flapping'
    | 'unsteady'
    | 'no-target'
    | 'refused'
    | 'busy';
  /** A clause, such as "HA is disarmed". That of `refused` can name the VMs that its rules bind it to. */
  readonly text: string;
  /** For `busy`: the task whose cancellation lets the VM leave. */
  readonly task?: string;
}

/** Works on any host. Changes go to the master. */
export interface HaMigrations {
  /** Queues a migration of the VM and of the rest of its `together` group. Resolves when the master has accepted them,
   * with the VM's own migration first. Each is tried once. Unless the reason is `user`, a request for a VM that is
   * being migrated resolves with that migration, and one for a VM whose last migration failed is refused for a while,
   * or after several failures permanently. */
  request(vm: VmId, reason: MigrationReason, request?: MigrationRequest): Promise<Migration[]>;
  /** Why the VM cannot be migrated to this host, or without `to` to any host; null if it can, as far as this host
   * knows. The default reason is `maintenance`. */
  refusal(vm: VmId, to?: HostId, reason?: MigrationReason): string | null;
  /** Those of the VMs that would find no target if all of them left for a maintenance now, in this order. */
  stuck(vms: readonly VmId[], leavesSite?: true): Promise<StuckVm[]>;
  /** Null if nothing holds up the VM's migration, or if no fault concerns it. */
  networkStay(vm: VmId): NetworkStay | null;
  /** Cancels the migrations of the VM and its group, and resolves when they have ended. Rejects with
   * `conflict` if there is none, or it is too late. */
  cancel(vm: VmId): Promise<void>;
  /** Queued, running and recently ended migrations, oldest first. */
  list(): Promise<Migration[]>;
  /** The queued and running ones, from this host's copy of the master's list. */
  active(): Migration[];
  /** Whether the VM's migration waits for the voters that must decide its lock transfer, which may never return. */
  awaitsVoters(vm: VmId): boolean;
  /** Rejects with `unknown-object`. */
  get(id: string): Promise<Migration>;
  /** Resolves when the migration has ended, in whatever phase, also if its source or the master fails. */
  wait(id: string): Promise<Migration>;
  violations(): readonly RuleViolation[];
}
