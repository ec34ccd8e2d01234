// Describes a running machine for the target of a migration, and refuses one that cannot be sent.

import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { drivesOf } from '../devices/cdrom.ts';
import { layerNames } from '../devices/layer-nodes.ts';
import type { GuestAccess } from '../guest-access.ts';
import type { GuestMachine } from '../guest-machine.ts';
import { attachedDisks, type RunningMachine } from './machine-state.ts';
import { pendingOf } from './pending.ts';

type Options = GuestAccess & { readonly machine: GuestMachine };

export async function describeMachine(options: Options): Promise<RunningMachine> {
  const { vm, machine, qmp } = options;
  const record = options.record();
  const started = record?.machine;
  if (record === null || started === undefined) {
    const why = record === null ? 'its launch record is lost' : 'an older release started it';
    const text = `VM ${vm} cannot be migrated until it is restarted: ${why}`;
    throw new HoldfastError('conflict', text, {
      hint: advise`Run ${action('POST /v1/vms/:vm/reboot', { vm })} once.`,
    });
  }
  const [passed] = record.passed ?? [];
  if (passed !== undefined) {
    const text = `VM ${vm} has a ${passed.bus.toUpperCase()} device from pool ${passed.pool}, whose state can be neither migrated nor saved`;
    const hint =
      passed.bus === 'usb'
        ? 'Remove its USB devices first, or stop the VM.'
        : 'Stop the VM instead.';
    throw new HoldfastError('conflict', text, { hint });
  }
  if (record.restarts === true) {
    // An earlier daemon has asked it to shut down. The target would take its exit for a power-off.
    throw new HoldfastError('conflict', `VM ${vm} is shutting down for a reboot`);
  }
  return {
    format: 1,
    started,
    cdrom: record.cdrom,
    cdrom2: record.cdrom2,
    portRules: record.portRules,
    disks: await attachedDisks(qmp(), record),
    lockedDisks: Object.keys(record.diskLocks ?? {}),
    layers: await layersOf(options),
    facts: await machine.facts?.(qmp(), started),
    hasSentHeartbeat: record.heard === true,
    hasAgentStopped: record.mute === true,
    pending: pendingOf(record, options.clock.now()),
  };
}

/** `before`: the machine that the target was told to build. */
export async function assertUnchanged(
  options: Options,
  before: RunningMachine | null,
): Promise<void> {
  const { vm, record, qmp } = options;
  const now = record();
  const hasSameNics = isDeepStrictEqual(before?.started.nics, now?.machine?.nics);
  if (
    before !== null &&
    now !== null &&
    hasSameNics &&
    (now.passed ?? []).length === 0 &&
    isDeepStrictEqual(drivesOf(before), drivesOf(now))
  ) {
    const hasSameDisks = isDeepStrictEqual(before.disks, await attachedDisks(qmp(), now));
    if (hasSameDisks && isDeepStrictEqual(before.layers, await layersOf(options))) return;
  }
  throw new HoldfastError('conflict', `The devices of VM ${vm} changed as its migration began`);
}

/** Undefined if it has none. Throws while they change. */
async function layersOf(options: Options): Promise<RunningMachine['layers']> {
  const { vm, machine, record, qmp } = options;
  if (record()?.layerWork !== undefined) {
    throw new HoldfastError('conflict', `The snapshots of VM ${vm} are being changed`);
  }
  const layers = machine.layerFormat === undefined ? {} : await layerNames(qmp());
  return Object.keys(layers).length === 0 ? undefined : layers;
}

/** Under TCG, QEMU 7.2 misses writes to memory of a round size while it copies that: see `memoryOption`. */
export function missesWrites(machine: RunningMachine | null): boolean {
  const { accelerator, added } = machine?.started ?? {};
  const isRound = (machine?.facts?.ramBytes ?? 0) % (256 * 1024) === 0;
  return accelerator === 'tcg' && (isRound || (added?.dimms.length ?? 0) > 0);
}
