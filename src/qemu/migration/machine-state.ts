// Describes the machine of a running guest, and builds the same one on a migration's target. QEMU loads a guest's state
// only into a machine with the same devices at the same addresses, and with RAM of exactly the same size.

import { isDeepStrictEqual } from 'node:util';
import { mapValues } from 'es-toolkit/object';
import { aboutVm, HoldfastError } from '../../model/errors.ts';
import type { Hardware } from '../../model/vm/hardware.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import type { MachineState } from '../../ports/hypervisor/migration.ts';
import { isInDrive } from '../devices/cdrom.ts';
import { controllersOf } from '../devices/disk-buses.ts';
import { diskLayoutOf } from '../devices/disk-layout.ts';
import { emptyNodeName } from '../devices/disks.ts';
import { diskOrderOf, hardwareOf } from '../devices/pci.ts';
import type { MachineFacts } from '../guest-machine.ts';
import {
  hasPinnedDefaults,
  hasSparePorts,
  type MachineLaunch,
  type StartedMachine,
} from '../machine-launch.ts';
import { type QmpClient, type QmpObject, textOf } from '../qmp/qmp.ts';
import { blockNodes, deviceId, deviceIds } from '../qmp/queries.ts';
import type { LaunchRecord } from '../run-files.ts';
import type { EncryptionOffer } from './encryption.ts';
import { queryCpu } from './guest-cpu.ts';
import type { Pending } from './pending.ts';

export interface RunningMachine {
  readonly format: 1;
  readonly started: StartedMachine;
  /** The disks that it has now, in the order in which it got them. */
  readonly disks: readonly string[];
  /** The disks at paths that it has locked. Absent: none. */
  readonly lockedDisks?: readonly string[];
  /** The names of the layers of each disk that has any, from the bottom up. */
  readonly layers?: Readonly<Record<string, readonly string[]>> | undefined;
  readonly cdrom?: GuestLaunch['cdrom'];
  readonly cdrom2?: GuestLaunch['cdrom'];
  /** They include those of a card that has left the definition, and that the guest has not released. */
  readonly portRules?: LaunchRecord['portRules'];
  /** Absent for a process guest. */
  readonly facts?: MachineFacts | undefined;
  readonly hasSentHeartbeat: boolean;
  readonly hasAgentStopped: boolean;
  /** As it was when the machine was described, or its memory was saved. Absent before release 0.6.0. */
  readonly pending?: Pending;
  /** Absent: its source sends one plain stream. */
  readonly encryption?: EncryptionOffer | undefined;
}

export function startedMachine(launch: MachineLaunch, accelerator: string): StartedMachine {
  const { cpus, memoryBytes, boot, absentDisks, hardware, nics, cloudInit, bootOrder } = launch;
  const diskLayout = diskLayoutOf(launch);
  return {
    ...(diskLayout && { diskLayout }),
    cpus,
    memoryBytes,
    boot,
    absentDisks,
    accelerator,
    ...(hardware && { hardware }),
    ...(nics && { nics }),
    ...(cloudInit && { cloudInit }),
    ...(bootOrder && { bootOrder }),
    ...(launch.settings && { settings: launch.settings }),
    ...(launch.attachments && { attachments: launch.attachments }),
    ...((launch.attachments ?? launch.controllers) && { controllers: controllersOf(launch) }),
    ...(launch.added && { added: launch.added }),
    ...(launch.usbPorts !== undefined && { usbPorts: launch.usbPorts }),
    ...(launch.nicLayout && { nicLayout: launch.nicLayout }),
    ...(launch.generation !== undefined && { generation: launch.generation }),
    ...(launch.uefi && { uefi: launch.uefi }),
    ...(launch.tpm && { tpm: true }),
    ...(hasPinnedDefaults(launch) && { hasPinnedDefaults: true }),
    diskOrder: diskOrderOf(launch),
    hasSparePorts: hasSparePorts(launch),
  };
}

export async function queryFacts(qmp: QmpClient, started: StartedMachine): Promise<MachineFacts> {
  const type = await qmp.execute('qom-get', { path: '/machine', property: 'type' });
  const memory = (await qmp.execute('query-memory-size-summary')) as QmpObject;
  return {
    machineType: textOf(type, '').replace(/-machine$/, ''),
    ramBytes: Number(memory['base-memory']),
    ...(await queryCpu(qmp, started)),
  };
}

/** The launch record also lists a disk whose attaching was interrupted, so QEMU is asked. */
export async function attachedDisks(qmp: QmpClient, record: LaunchRecord): Promise<string[]> {
  const late = record.disks.filter((name) => record.machine?.absentDisks.includes(name));
  if (late.length === 0) return [...record.disks];
  const nodes = await blockNodes(qmp);
  const devices = await deviceIds(qmp);
  const isAttached = (name: string): boolean =>
    isInDrive(record, name)
      ? nodes.has(name)
      : devices.includes(deviceId(name)) && !nodes.has(emptyNodeName(name));
  return record.disks.filter((name) => !late.includes(name) || isAttached(name));
}

export function toMachineState(machine: RunningMachine): MachineState {
  return JSON.parse(JSON.stringify(machine)) as MachineState;
}

export function cannotReceive(vm: string, host: string, why: string): HoldfastError {
  return new HoldfastError('conflict', aboutVm(vm, why, `VM ${vm} cannot be migrated to ${host}`));
}

/** Throws `conflict` if this host cannot build the machine. */
export function readMachineState(
  state: MachineState,
  vm: string,
  here: { readonly host: string; readonly accelerator: string },
): RunningMachine {
  const machine = state as Partial<RunningMachine> | null;
  if (machine?.format !== 1 || machine.started === undefined) {
    throw cannotReceive(vm, here.host, 'its machine is unknown to the release on that host');
  }
  const { accelerator } = machine.started;
  if (accelerator !== here.accelerator) {
    const why = `it runs with ${accelerator}, and ${here.host} has ${here.accelerator}`;
    throw cannotReceive(vm, here.host, why);
  }
  return machine as RunningMachine;
}

/** The last disk is behind a root port if it was absent at the start, whatever the VM's definition says. */
function exactHardware(launch: GuestLaunch, { started, facts }: RunningMachine): Hardware {
  const hardware = hardwareOf(launch);
  const last = started.diskOrder.at(-1) ?? '';
  const place = started.absentDisks.includes(last) ? hardware.pci[last] : undefined;
  return {
    ...hardware,
    machineType: facts?.machineType ?? hardware.machineType,
    pci: { ...hardware.pci, ...(place && { [last]: { ...place, rootPort: true } }) },
  };
}

export function layerNamesOf({ layers = {} }: GuestLaunch): Record<string, string[]> {
  return mapValues(layers, (chain) => chain.map((it) => it.name));
}

/** Takes the identity, the deadline and the disks' locations from `launch`, and all else from `machine`. Throws
 * `conflict` if a disk is missing. */
export function incomingLaunch(
  launch: GuestLaunch,
  machine: RunningMachine,
  host: string,
): MachineLaunch {
  const { vm, name, epoch, deadlineMs } = launch;
  const { accelerator: _, hasSparePorts: spare, ...started } = machine.started;
  const disks = machine.disks.flatMap((wanted) => {
    const disk = launch.disks.find((one) => one.name === wanted);
    if (disk !== undefined) return [disk];
    // The ISO image was ejected since the memory was saved.
    if (isInDrive(machine, wanted) && !launch.absentDisks.includes(wanted)) return [];
    throw cannotReceive(name, host, `its disk ${wanted} is not available there`);
  });
  const { layers = {} } = launch;
  if (!isDeepStrictEqual(layerNamesOf(launch), machine.layers ?? {})) {
    throw cannotReceive(name, host, 'its snapshots have just changed');
  }
  const same: GuestLaunch = {
    ...started,
    vm,
    name,
    epoch,
    deadlineMs,
    disks,
    layers,
    ...(machine.cdrom && { cdrom: machine.cdrom }),
    ...(machine.cdrom2 && { cdrom2: machine.cdrom2 }),
    portRules: { ...machine.portRules, ...launch.portRules },
    ...(launch.diskLimits && { diskLimits: launch.diskLimits }),
    // QEMU tells the guest its id when it has loaded the memory, which may be that of a snapshot.
    ...(started.generation !== undefined && {
      generation: Math.max(started.generation, launch.generation ?? 0),
    }),
    absentDisks: started.absentDisks.filter((disk) => !machine.disks.includes(disk)),
  };
  return {
    ...same,
    hardware: exactHardware(same, machine),
    incoming: { ramBytes: machine.facts?.ramBytes, hasSparePorts: spare },
  };
}
