// Joins exported objects into chains, on the thread that has them open. Each call names its objects by their exports, and has plain
// data otherwise, so that the control thread can make it in a worker.

import { HoldfastError } from '../../model/errors.ts';
import type { Clock } from '../../ports/clock.ts';
import type { MergeProgress } from '../../ports/hypervisor/disk-layers.ts';
import { pacing } from '../../ports/slices.ts';
import type { BlockDevice } from '../block/block-device.ts';
import { stopped } from '../disk/disk-state.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import { ChainDevice } from '../overlay/chain-device.ts';
import { type Element, plainElement } from '../overlay/element.ts';
import { Overlay } from '../overlay/overlay.ts';
import { estimateMerge, OverlayMerge } from '../overlay/overlay-merge.ts';
import { type NbdServer, type NbdServerOptions, serveNbd } from './nbd/server.ts';

type ServerPorts = Pick<NbdServerOptions, 'streams' | 'log'> & { readonly clock: Clock };

const members = new WeakMap<NbdServer, ChainMember>();

/** One exported object. Its export serves `chain`, which is the object alone until it is linked to overlays. */
export class ChainMember {
  readonly ports: ServerPorts;
  readonly own: BlockDevice;
  readonly chain: ChainDevice;
  /** By their sockets. */
  readonly views = new Map<string, Promise<NbdServer>>();
  /** The last merge of this overlay. */
  merge: OverlayMerge | null = null;
  readonly disk: OpenDisk;
  #overlay: Overlay | null = null;

  constructor(ports: ServerPorts, disk: OpenDisk, own: BlockDevice) {
    this.ports = ports;
    this.own = own;
    this.chain = new ChainDevice(own);
    this.disk = disk;
  }

  /** All users of an overlay share what it remembers. */
  get overlay(): Overlay {
    this.#overlay ??= new Overlay(this.own, this.disk);
    return this.#overlay;
  }

  servedBy(server: NbdServer): void {
    members.set(server, this);
  }
}

type Members = readonly [ChainMember, ...ChainMember[]];
type Pair = readonly [overlay: ChainMember, below: ChainMember];

const chainCalls = {
  link: ([base, ...overlays]: Members, sizeBytes: number): Promise<void> =>
    base.chain.switchTo(overlaysOf(overlays), sizeBytes),

  wait: async ([base]: Members, sizeBytes: number): Promise<void> => base.chain.wait(sizeBytes),

  async serveView(
    [base, ...overlays]: Members,
    sizeBytes: number,
    options: Pick<NbdServerOptions, 'path' | 'exportName' | 'readOnly'>,
  ): Promise<void> {
    const device = new ChainDevice(base.own);
    // A view's clients need no flush of what others have written.
    device.switchTo(overlaysOf(overlays), sizeBytes).catch(() => undefined);
    const serving = serveNbd({ ...base.ports, ...options, device });
    base.views.set(options.path, serving);
    await serving;
  },

  async closeView([base]: Members, path: string): Promise<void> {
    const serving = base.views.get(path);
    base.views.delete(path);
    await (await serving?.catch(() => undefined))?.close();
  },

  mergeBytes: ([layer, below]: Pair, isBase: boolean): Promise<number> =>
    estimateMerge(layer.overlay, elementOf(below, isBase), pacing(layer.ports.clock)),

  async startMerge([layer, below]: Pair, isBase: boolean): Promise<void> {
    const pace = pacing(layer.ports.clock);
    layer.merge = new OverlayMerge(layer.overlay, elementOf(below, isBase), pace, layer.merge);
  },

  async mergeProgress([layer, below]: Pair): Promise<MergeProgress> {
    // The guest's writes would wait with those of the merge.
    if (below.disk.waitsForSpace())
      throw new HoldfastError('disk-full', 'the device of the disk below its layer is full');
    return mergeOf(layer).progress();
  },

  completeMerge: async ([layer]: Members): Promise<void> => mergeOf(layer).complete(),

  endMerge: async ([layer]: Members): Promise<void> => layer.merge?.end(),
};

export type ChainCall = keyof typeof chainCalls;

type Arguments<Name extends ChainCall> =
  Parameters<(typeof chainCalls)[Name]> extends [unknown, ...infer Rest] ? Rest : never;

/** All exports must be of one chain. Rejects with `stopped` if one of them is closed. */
export type CallChain = <Name extends ChainCall>(
  servers: readonly NbdServer[],
  name: Name,
  ...args: Arguments<Name>
) => ReturnType<(typeof chainCalls)[Name]>;

export async function callChain(
  servers: readonly (NbdServer | undefined)[],
  name: ChainCall,
  args: readonly unknown[],
): Promise<unknown> {
  const found = servers.map((server) => server && members.get(server));
  if (found.includes(undefined)) throw stopped();
  return (chainCalls[name] as (...all: unknown[]) => Promise<unknown>)(found, ...args);
}

/** Whether the export is of its object alone, so that it can move to another thread. */
export function isFlat(server: NbdServer): boolean {
  const member = members.get(server);
  return member?.chain.isFlat === true && member.views.size === 0;
}

function overlaysOf(overlays: readonly ChainMember[]): Overlay[] {
  return overlays.map(({ overlay }) => overlay);
}

function elementOf(member: ChainMember, isBase: boolean): Element {
  return isBase ? plainElement(member.own) : member.overlay;
}

function mergeOf({ merge }: ChainMember): OverlayMerge {
  if (merge === null) throw stopped();
  return merge;
}
