// Gives access to a VM's console from any host. Each call looks up where the VM runs now and relays to that host over
// the HA network. Nothing is sent and no timer runs while no console is in use.

import type { Ha } from '../../ha/api.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type {
  ConsoleChannel,
  ConsoleDevice,
  GuestConsoles,
} from '../../ports/hypervisor/consoles.ts';
import type { StorageCatalog, VmView } from '../../storage/api/storage.ts';
import { openRemoteChannel } from './channels.ts';
import { type LogPage, type LogQuery, LogReader } from './logs.ts';
import type { ChannelKind } from './messages.ts';
import { ConsoleRpc } from './rpc.ts';
import { ConsoleServer, notRunning } from './server.ts';
import { type ConsoleViews, hostOf } from './views.ts';

export interface ConsolePlace {
  readonly vm: VmId;
  readonly name: string;
  readonly host: HostId;
}

/** All but `readLog` need a running guest. They reject with `not-running` (off or paused), `unreachable`,
 * `upgrade-required` (its host has no consoles) or `conflict` (the guest lacks the device). */
export interface Consoles {
  readLog(nameOrId: string, query: LogQuery): Promise<LogPage>;
  /** Returns where the device can be used now. */
  check(nameOrId: string, device: ConsoleDevice): Promise<ConsolePlace>;
  /** Sends at most one chunk to the serial port, at most once. */
  writeSerial(nameOrId: string, bytes: Uint8Array): Promise<void>;
  /** The caller must close the channel. */
  open(nameOrId: string, kind: ChannelKind): Promise<ConsoleChannel>;
  stop(): void;
}

export function createConsoles(options: {
  /** This host's peer on the HA network. */
  readonly peer: Peer;
  /** Null if this host's guests have no consoles. */
  readonly guestConsoles: GuestConsoles | null;
  readonly views: ConsoleViews;
  readonly storage: StorageCatalog;
  readonly ha: Ha;
  readonly clock: Clock;
  readonly timings: Timings;
}): Consoles {
  const { views, storage } = options;
  const rpc = new ConsoleRpc(options.peer, options.clock);
  const server = new ConsoleServer(options, rpc);
  const logs = new LogReader(options, rpc);
  let lastChannel = 0;

  /** A host that has just started may not know the VM yet. */
  async function find(nameOrId: string): Promise<VmView> {
    try {
      return views.find(nameOrId);
    } catch {
      await storage.caughtUp();
      return views.find(nameOrId);
    }
  }

  async function locate(nameOrId: string): Promise<ConsolePlace> {
    if (hostOf(views, await find(nameOrId)) === null) await storage.caughtUp();
    const view = views.find(nameOrId);
    const host = hostOf(views, view);
    if (host !== null) return { vm: view.vm, name: view.name, host };
    if (views.powerWhenNotRunning(view) === 'off') throw notRunning(view.name);
    throw new HoldfastError('unreachable', `No reachable host runs VM ${view.name}`, {
      todo: `Run \`holdfast vm show ${view.name}\` to see its state.`,
    });
  }

  return {
    readLog: async (nameOrId, query) => logs.read(await find(nameOrId), query),
    async check(nameOrId, device) {
      const place = await locate(nameOrId);
      await rpc.call(place.host, 'console.check', { vm: place.vm, device });
      return place;
    },
    async writeSerial(nameOrId, bytes) {
      const { vm, host } = await locate(nameOrId);
      await rpc.call(host, 'console.input', { vm }, bytes);
    },
    async open(nameOrId, kind) {
      const { vm, host } = await locate(nameOrId);
      lastChannel += 1;
      return openRemoteChannel(rpc, host, { channel: lastChannel, vm, kind });
    },
    stop: () => server.stop(),
  };
}
