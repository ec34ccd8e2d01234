// Gives access to a VM's console from any host. Each call looks up where the VM runs now and relays to that host over
// the HA network. Nothing is sent and no timer runs while no console is in use.

import { HoldfastError, isError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import type { ConsoleDevice } from '../../../ports/hypervisor/consoles.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { hostOf } from '../../services/vm/views.ts';
import { openRemoteChannel } from './channels.ts';
import { type LogQuery, LogReader } from './logs.ts';
import type { ChannelKind } from './messages.ts';
import { ConsoleRpc } from './rpc.ts';
import { ConsoleServer, notRunning } from './server.ts';

export interface ConsolePlace {
  readonly vm: VmId;
  readonly name: string;
  readonly host: HostId;
}

export type Consoles = ReturnType<typeof createConsoles>;

/** The bytes may wait in a socket, and a busy host looks the same as a guest that does not read. */
function asUnconfirmed(cause: unknown): never {
  if (!isError(cause, 'timeout')) throw cause;
  const text = 'The guest has not taken the input in time; it may still get some or all of it';
  throw new HoldfastError('timeout', text, {
    cause,
    hint: 'The guest or its host may be busy. Check what has arrived before you send it again.',
  });
}

/** All but `readLog` need a running guest. They reject with `not-running` (off or paused), `unreachable`,
 * `upgrade-required` (its host has no consoles) or `conflict` (the guest lacks the device). */
export function createConsoles(context: VmContext) {
  const { views, storage } = context;
  const rpc = new ConsoleRpc(context.peer);
  const server = new ConsoleServer(context, rpc);
  const logs = new LogReader(context, rpc);
  context.onStop(() => server.stop());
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
      hint: advise`Run ${action('GET /v1/vms/:vm', { vm: view.name })} to see its state.`,
    });
  }

  return {
    readLog: async (nameOrId: string, query: LogQuery) => logs.read(await find(nameOrId), query),
    /** Returns where the device can be used now. */
    async check(nameOrId: string, device: ConsoleDevice) {
      const place = await locate(nameOrId);
      await rpc.call(place.host, 'console.check', { vm: place.vm, device });
      return place;
    },
    /** Sends at most one chunk to the serial port, at most once. */
    async writeSerial(nameOrId: string, bytes: Uint8Array) {
      const { vm, host } = await locate(nameOrId);
      await rpc.call(host, 'console.input', { vm }, bytes).catch(asUnconfirmed);
    },
    /** The caller must close the channel. */
    async open(nameOrId: string, kind: ChannelKind) {
      const { vm, host } = await locate(nameOrId);
      lastChannel += 1;
      return openRemoteChannel(rpc, host, { channel: lastChannel, vm, kind });
    },
  };
}
