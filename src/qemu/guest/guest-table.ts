// The guests of this host, and what is still being removed of those that have ended. Starts and recovery both fill it.

import { type VmId } from '../../model/ids.ts';
import type { FileDamage } from '../../model/primitives/seal.ts';
import { pause } from '../../ports/clock.ts';
import type { Guest, GuestLaunch } from '../../ports/guests.ts';
import type { GuestCgroups } from '../cgroups/guest-cgroups.ts';
import type { DriverEnvironment } from '../environment.ts';
import type { GuestMachine } from '../guest-machine.ts';
import type { MigrationStreams } from '../migration/streams.ts';
import { NodeBinding } from '../numa/binding.ts';
import { HostPassthrough } from '../passthrough/host-passthrough.ts';
import { type LaunchRecord, type RunFiles } from '../run-files.ts';
import { createMemoryTransfers, type MemoryTransfers } from '../saved-memory/memory-transfers.ts';
import { GuardClient } from './guard-client.ts';
import { QemuGuest } from './guest.ts';

export interface GuestTableOptions extends DriverEnvironment {
  /** Absent: guests can neither leave nor arrive by migration. */
  readonly streams?: MigrationStreams;
  /** Absent: saved memory crosses the driver's own thread. */
  readonly memory?: MemoryTransfers;
  /** Called for a damaged launch record of a guest that an earlier daemon has left running. */
  readonly onDamage?: (damage: FileDamage) => void;
  /** Whether guests prefer one NUMA node of the host. Default: true. */
  readonly numa?: boolean;
  /** Absent: guests have no cgroups. */
  readonly cgroups?: GuestCgroups;
}

const guardTimeoutMs = 10_000;
const endAgainMs = 1000;

export class GuestTable {
  readonly options: GuestTableOptions;
  readonly machine: GuestMachine;
  readonly passthrough: HostPassthrough;
  readonly memory: MemoryTransfers;
  readonly nodes: NodeBinding;
  readonly guests = new Map<VmId, QemuGuest>();
  /** Work on the files of ended guests that has not finished yet. */
  readonly clearing = new Map<VmId, Promise<unknown>>();

  constructor(options: GuestTableOptions, machine: GuestMachine) {
    this.options = options;
    this.machine = machine;
    this.memory = options.memory ?? createMemoryTransfers(options.clock);
    this.nodes = new NodeBinding(options);
    this.passthrough = new HostPassthrough(options, () =>
      [...this.guests.values()].filter(
        ({ state, assignments }) => state !== 'exited' && assignments.length > 0,
      ),
    );
  }

  create(
    identity: Pick<GuestLaunch, 'vm' | 'name' | 'epoch'>,
    files: RunFiles,
    launch: LaunchRecord | null,
  ): QemuGuest {
    return new QemuGuest(identity, {
      ...this.options,
      files,
      launch,
      machine: this.machine,
      streams: this.options.streams,
      memory: this.memory,
      passthrough: this.passthrough,
      gone: (guest, clearing) => {
        if (this.guests.get(guest.vm) === guest) this.guests.delete(guest.vm);
        if (clearing !== null) this.clearLate(guest.vm, clearing);
      },
    });
  }

  connectGuard(files: RunFiles, timeoutMs = guardTimeoutMs): Promise<GuardClient> {
    const options = { clock: this.options.clock, timeoutMs };
    const nothing = { pausedByDeadline() {}, exited() {}, closed() {} };
    return GuardClient.connect(files.guardSocket, options, nothing);
  }

  /** Ends the guest of a failed start, however long that takes: the caller gives the VM's lock back as soon as it
   * learns of the failure. */
  async undo(guest: Guest): Promise<void> {
    for (;;) {
      try {
        await guest.kill();
        return;
      } catch (error) {
        const fields = { vm: guest.vm, error: String(error) };
        this.options.log.error('cannot kill a guest whose start failed; will retry', fields);
        await pause(this.options.clock, endAgainMs);
      }
    }
  }

  /** Blocks starts of this VM on this host until `cleared` settles: a late removal would delete the files of the next
   * guest. */
  clearLate(vm: VmId, cleared: Promise<unknown>): void {
    this.clearing.set(vm, cleared);
    const done = () => void this.clearing.delete(vm);
    cleared.then(done, done);
  }
}
