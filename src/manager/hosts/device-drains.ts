// `host drain-device` and `host remove-device` on the host that the user has asked. A drain is a cluster setting under the
// device's id, so it outlives restarts and never applies to a new drive at the same path. Repair moves the replicas.

import { mainDeviceName } from '../../model/device.ts';
import { HoldfastError } from '../../model/errors.ts';
import { advise, option } from '../../model/facts/action.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import type { DeviceDrainReply } from '../../schema/cluster/devices.ts';
import type { DeviceView } from '../../storage/api/storage.ts';
import { findHost } from '../cluster/maintenance/stop-check.ts';
import type { HostContext } from '../context/host.ts';

/** Disks that a refusal names. */
const maxNamed = 5;
const blockedHint = advise`Remove the cause, or use ${option('force', '--force')}: it moves what can move now, and the rest when it can.`;

interface Found extends DeviceView {
  readonly host: HostId;
}

type Request = { readonly force?: boolean };

/** A device is named by its id, its path, or `main`. */
export function findDevice(context: HostContext, hostName: string, device: string): Found {
  const host = findHost(context, hostName);
  const { devices = [] } = context.storage.hosts().find((it) => it.host === host) ?? {};
  if (devices.length === 0) {
    const text = `${host} has not reported its devices to ${context.self}`;
    throw new HoldfastError('unreachable', text, { hint: 'Bring the host back first.' });
  }
  const path = device.replace(/(?<=.)\/+$/, '');
  const found =
    devices.find(({ store }) => store === device) ?? devices.find(({ name }) => name === path);
  if (found !== undefined) return { ...found, host };
  const hint = `Its devices are: ${devices.map(({ name }) => name).join(', ')}.`;
  throw new HoldfastError('unknown-object', `${host} has no device ${device}`, { hint });
}

export function createDeviceDrains(context: HostContext) {
  const { settings, storage, clock, events } = context;

  async function assertDrainable(found: Found): Promise<void> {
    const { host, name } = found;
    if (context.isWitness(host)) {
      throw new HoldfastError('bad-request', `${host} is a witness, which holds no replicas`);
    }
    const blocked = (await status(found)).replicas.filter(({ problem }) => problem !== null);
    if (blocked.length === 0) return;
    const named = blocked.slice(0, maxNamed).map(({ disk, problem }) => `${disk}: ${problem}`);
    if (blocked.length > maxNamed) named.push(`${blocked.length - maxNamed} more cannot move`);
    const text = `The device ${name} of ${host} cannot be drained. ${named.join('. ')}`;
    throw new HoldfastError('conflict', text, { hint: blockedHint });
  }

  async function status({ host, name, store }: Found): Promise<DeviceDrainReply> {
    const left = store === null ? [] : await storage.replicasOn(store);
    const drain = store === null ? null : settings.get('deviceDrain', store);
    const replicas = left
      .map(({ object, disk, sizeBytes, to, problem }) => {
        const resync = to === null ? null : (storage.object(object)?.resync ?? null);
        const isKnown = resync !== null && resync.isEstimating !== true;
        const bytesLeft = isKnown ? Math.min(sizeBytes, resync.bytesLeft) : sizeBytes;
        const state = problem !== null ? 'blocked' : to !== null ? 'moving' : 'pending';
        return { disk, sizeBytes, bytesLeft, state, to, problem } as const;
      })
      .sort((a, b) => (a.disk < b.disk ? -1 : 1));
    return {
      host,
      device: name,
      store,
      state: drain === null ? 'none' : replicas.length > 0 ? 'draining' : 'drained',
      since: drain?.since ?? null,
      bytesLeft: replicas.reduce((sum, { bytesLeft }) => sum + bytesLeft, 0),
      replicas,
      unreadable: storage
        .damagedDisks()
        .filter(({ stores }) => store !== null && stores.includes(store))
        .map(({ disk, bytes }) => ({ disk, bytes })),
    };
  }

  return {
    async status(host: string, device: string): Promise<DeviceDrainReply> {
      await storage.caughtUp();
      return status(findDevice(context, host, device));
    },

    /** Resolves when the drain is saved; the replicas move afterwards. Unless forced, rejects with `conflict` if one of
     * them could not. */
    async start(host: string, device: string, { force }: Request = {}): Promise<DeviceDrainReply> {
      await storage.caughtUp();
      const found = findDevice(context, host, device);
      const store = idOf(found);
      await settings.edit(async (set) => {
        if (settings.get('deviceDrain', store) !== null) return;
        if (force !== true) await assertDrainable(found);
        await set('deviceDrain', { host: found.host, since: clock.wallTime() }, store);
        events.emit('storage.drainStarted', `${titleOf(found)} is being drained`);
      });
      return status(found);
    },

    /** Replicas that have moved stay where they are. */
    async cancel(host: string, device: string): Promise<DeviceDrainReply> {
      const found = findDevice(context, host, device);
      if (found.store !== null && settings.get('deviceDrain', found.store) !== null) {
        await settings.change('deviceDrain', () => null, found.store);
        events.emit('storage.drainCancelled', `${titleOf(found)} takes replicas again`);
      }
      return status(found);
    },

    async remove(host: string, device: string, { force = false }: Request = {}) {
      const found = findDevice(context, host, device);
      const { name, store } = found;
      if (name === mainDeviceName) {
        const text = `The main device of ${found.host} cannot be removed: it holds the host's votes and settings`;
        const hint =
          'To replace its drive, drain it, stop the daemon, and copy `dataDir` to the new drive.';
        throw new HoldfastError('conflict', text, { hint });
      }
      if (!storage.reachableHosts().includes(found.host)) {
        const text = `${found.host} is unreachable, and only it can remove its device`;
        throw new HoldfastError('unreachable', text, { hint: 'Bring the host back first.' });
      }
      const line = await storage.removeDevice(found.host, { store, name, force });
      if (store !== null && settings.get('deviceDrain', store) !== null) {
        await settings.change('deviceDrain', () => null, store);
      }
      const warning = `/etc/fstab of ${found.host} still has the line that begins with \`${line}\`. Delete it before you take the drive out, or each boot waits for the drive.`;
      return line === null ? {} : { warning };
    },
  };
}

const titleOf = ({ host, name }: Found): string => `The device ${name} of ${host}`;

function idOf(found: Found): StoreId {
  if (found.store !== null) return found.store;
  const text = `${titleOf(found)} has never been read, so it is unknown which replicas are on it`;
  const hint = 'Mount it, or wait until repair has rebuilt its replicas.';
  throw new HoldfastError('conflict', text, { hint });
}
