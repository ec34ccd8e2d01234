// Takes a data device out of its host. That host decides, because only it sees the files: the directory may lag, and
// cannot prove a device empty. Nothing on the device is deleted, so a removal is undone by adding the device again.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import { counted } from '../../model/text/counted.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { pause } from '../../ports/clock.ts';
import type { DeviceRemoval, StorageDevices } from '../api/devices.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import type { DeviceMessages } from './messages.ts';
import type { HostDevices } from './pool.ts';
import type { PooledDevice } from './pooled-device.ts';
import { devicesOf } from './report.ts';
import type { SpaceOutlooks } from './space-outlooks.ts';

/** The files of replicas that have just left are deleted in the background, which is slow for large ones. */
const deletionMs = 20_000;
const pollMs = 200;
const requestTimeoutMs = 60_000;
const fstabTimeoutMs = 5000;

interface RemovalOptions extends Pick<DirectoryParts, 'peer' | 'clock' | 'emit' | 'usage'> {
  readonly devices: HostDevices;
  readonly outlooks: Pick<SpaceOutlooks, 'hasRetired'>;
  readonly foundOn: (device: StoreId | null) => number;
  readonly strandedOn: (device: StoreId) => number;
  readonly caughtUp: () => Promise<void>;
  /** Sends heartbeats now. */
  readonly announce: () => void;
}

export class DeviceRemover implements Pick<StorageDevices, 'removeDevice'> {
  readonly #options: RemovalOptions;
  readonly #peer: TypedPeer<DeviceMessages>;

  constructor(options: RemovalOptions) {
    this.#options = options;
    this.#peer = typedPeer(options.peer);
    this.#peer.serve('storage.removeDevice', (request) => this.#removeHere(request));
    this.#peer.serve('storage.fstabLine', async ({ name }) => {
      const device = options.devices.dataDevices().find((one) => one.name === name);
      return device?.fstabLine() ?? null;
    });
  }

  readonly removeDevice = async (host: HostId, request: DeviceRemoval): Promise<string | null> => {
    const line = await this.#peer
      .ask(host, 'storage.fstabLine', { name: request.name }, fstabTimeoutMs)
      .catch(() => null);
    const refusal = await this.#peer.ask(host, 'storage.removeDevice', request, requestTimeoutMs);
    if (refusal !== null) throw new HoldfastError('conflict', refusal.text, { hint: refusal.todo });
    return line;
  };

  async #removeHere({ store, name, force }: DeviceRemoval): Promise<Refusal | null> {
    const { clock, devices, caughtUp, announce, emit } = this.#options;
    const { self } = this.#peer;
    await caughtUp();
    const find = (): PooledDevice => {
      const found = devices.dataDevices().find((one) => one.name === name);
      if (found !== undefined && found.report().id === store) return found;
      throw new HoldfastError('conflict', `The device ${name} of ${self} has changed meanwhile`);
    };
    for (const endMs = clock.now() + deletionMs; !force && clock.now() < endMs;) {
      if (this.#namedOn(find()) > 0 || this.#filesOn(find()) === 0) break;
      await pause(clock, pollMs);
    }
    const device = find();
    const refusal = this.#refusal(device, force);
    if (refusal !== null) return refusal;
    // In the same turn as the check, so that no component is created in between.
    const error = await device.remove().then(() => null, asHoldfastError);
    if (error !== null) {
      const text = `${self} cannot take ${name} out of its configuration: ${error.message}`;
      return { text, todo: 'Correct that, or delete the entry by hand and restart the daemon.' };
    }
    announce();
    emit('storage.deviceRemoved', `The device ${name} of ${self} was removed`);
    return null;
  }

  #refusal(device: PooledDevice, force: boolean): Refusal | null {
    const { self } = this.#peer;
    const what = `The device ${device.name} of ${self}`;
    const [named, files] = [this.#namedOn(device), this.#filesOn(device)];
    const drain = `\`holdfast host drain-device ${self} ${device.name}\``;
    if (device.isNew) return { text: `${what} is still being opened`, todo: 'Try again.' };
    if (named > 0 && device.report().problem === null) {
      return {
        text: `${what} still holds ${counted(named, 'component')}`,
        todo: `Empty it with ${drain}.`,
      };
    }
    if (force) return null;
    if (named > 0) {
      const rebuild =
        device.report().id === null ? 'Wait for their repair' : `Rebuild them with ${drain}`;
      const text = `${what} is not in use, but disks still count on ${counted(named, 'component')} there`;
      return { text, todo: `${rebuild}, or give them up with --force.` };
    }
    const partials = this.#options.usage.partialsOn(device.id);
    if (partials > 0) {
      return {
        text: `${what} has ${counted(partials, 'partial replica')}, which may be the only second copy of a disk's latest writes`,
        todo: `${drain} names the disks, and what each waits for. --force removes the device and leaves the files on it.`,
      };
    }
    const found = this.#options.foundOn(device.id);
    if (found > 0) {
      return {
        text: `${what} has ${counted(found, 'found replica')}, which may be the last copy of a disk`,
        todo: 'See `holdfast host list-found`. --force removes the device and leaves the files on it.',
      };
    }
    if (files === 0) return null;
    if (this.#options.outlooks.hasRetired(device.id)) {
      return {
        text: `${what} has retired replicas, which may hold the last good copy of a block`,
        todo: 'They are deleted once their disks are healthy: see `holdfast object list --problems`. --force removes the device and leaves the files on it.',
      };
    }
    return {
      text: `${what} has the files of ${counted(files, 'component')} that no disk known to ${self} uses`,
      todo: 'If hosts are down, bring them back first: the files may belong to their VMs. --force removes the device and leaves the files on it.',
    };
  }

  /** The components that records place there. A device without an id may be any that this host does not report. */
  #namedOn(device: PooledDevice): number {
    const { usage, devices, strandedOn } = this.#options;
    const { id } = device.report();
    if (id !== null) return usage.of(id).components - strandedOn(id);
    const known = new Set<StoreId | null>(devicesOf(devices.report()).map((one) => one.id));
    return [...usage.places()]
      .filter(([store, host]) => host === this.#peer.self && !known.has(store))
      .reduce((sum, [store]) => sum + usage.of(store).components - strandedOn(store), 0);
  }

  /** A device that is not in use serves nobody, whatever is on it. */
  #filesOn({ id, problem, components }: PooledDevice): number {
    if (problem !== null) return 0;
    return Math.max(0, components.size - (id === null ? 0 : this.#options.strandedOn(id)));
  }
}

type Refusal = { readonly text: string; readonly todo: string };
