// Keeps the exports of one VM's disks linked to their overlays, while objects are opened and closed. The export of a disk with
// overlays serves either its whole chain or nothing. See docs/internals/protocols/overlays.md.

import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { baseObjectOf, layerIn, recordedChain } from '../../model/storage/recorded-chain.ts';
import type { Overlays, StoreMerge, ViewRequest } from '../api/overlays.ts';
import type { CallChain } from './chain-calls.ts';
import type { DiskExport, DiskOpenerOptions } from './disk-opener.ts';
import type { NbdServer } from './nbd/server.ts';

interface Link {
  readonly overlays: readonly DiskExport[];
  readonly sizeBytes: number;
  readonly switched: Promise<void>;
}

interface View {
  readonly members: readonly DiskExport[];
  close(): Promise<void>;
}

export class VmChains implements Overlays {
  readonly #call: CallChain;
  readonly #log: DiskOpenerOptions['log'];
  readonly #exports: readonly DiskExport[];
  readonly #record: () => NamespaceRecord;
  /** By the export of its base. One that has no entry is flat. */
  readonly #links = new Map<DiskExport, Link | 'waiting'>();
  readonly #views = new Set<View>();

  /** `exports` is the live list of what is open. */
  constructor(
    { dataPlane, log }: Pick<DiskOpenerOptions, 'dataPlane' | 'log'>,
    exports: readonly DiskExport[],
    record: () => NamespaceRecord,
  ) {
    this.#call = dataPlane.callChain;
    this.#log = log;
    this.#exports = exports;
    this.#record = record;
  }

  /** Call this when the export is in the list. */
  added(one: DiskExport): void {
    if (one.hadOverlays) this.#links.set(one, 'waiting');
    const object = one.hadOverlays ? one.disk.object : baseObjectOf(this.#record(), one.name);
    const base = this.#exportOf(object);
    if (base === undefined || this.#links.get(base) !== 'waiting') return;
    this.#follow(base).catch((error: unknown) =>
      this.#log.debug(`${base.name} is not linked to its overlays: ${String(error)}`),
    );
  }

  /** Call this when the export has left the list. Resolves when no new request can reach its object. Never rejects. */
  async closing(one: DiskExport): Promise<void> {
    const views = [...this.#views].filter(({ members }) => members.includes(one));
    const ended = views.map((view) => view.close());
    this.#links.delete(one);
    for (const [base, link] of this.#links)
      if (link !== 'waiting' && link.overlays.includes(one)) ended.push(this.#follow(base));
    await Promise.allSettled(ended);
  }

  async closeViews(): Promise<void> {
    await Promise.all([...this.#views].map((view) => view.close()));
  }

  /** The objects for which a request to this one's export may wait. */
  objectsOf(base: ObjectId): ObjectId[] {
    return [base, ...(recordedChain(this.#record(), base)?.overlays ?? [])];
  }

  async follow(disk: string): Promise<void> {
    const base = this.#exports.find(({ name }) => name === disk);
    if (base !== undefined) await this.#follow(base);
  }

  isUnused(overlay: string): boolean {
    const base = this.#exportOf(baseObjectOf(this.#record(), overlay));
    const link = base && this.#links.get(base);
    if (base === undefined || link === 'waiting') return false;
    return link?.overlays.some(({ name }) => name === overlay) !== true;
  }

  async serveView({ objects, sizeBytes, address, readOnly }: ViewRequest): Promise<View> {
    const { socket: path, exportName } = address;
    const members = objects.map((name) => this.#open(name));
    const servers = serversOf(members);
    let closing: Promise<void> | null = null;
    const view: View = {
      members,
      close: () => {
        closing ??= this.#call(servers.slice(0, 1), 'closeView', path)
          .catch(() => undefined)
          .then(() => void this.#views.delete(view));
        return closing;
      },
    };
    this.#views.add(view);
    const options = { path, exportName, readOnly };
    await this.#call(servers, 'serveView', sizeBytes, options).catch(async (error: unknown) => {
      await view.close();
      throw error;
    });
    return view;
  }

  async mergeBytes(overlay: string, below: string): Promise<number> {
    const servers = serversOf([this.#open(overlay), this.#open(below)]);
    return this.#call(servers, 'mergeBytes', this.#isBase(below));
  }

  async startMerge(overlay: string, below: string): Promise<StoreMerge> {
    const servers = serversOf([this.#open(overlay), this.#open(below)]);
    const own = servers.slice(0, 1);
    await this.#call(servers, 'startMerge', this.#isBase(below));
    return {
      progress: () => this.#call(servers, 'mergeProgress'),
      complete: () => this.#call(own, 'completeMerge'),
      end: () => this.#call(own, 'endMerge').catch(() => undefined),
    };
  }

  #follow(base: DiskExport): Promise<void> {
    const recorded = recordedChain(this.#record(), base.disk.object);
    const link = this.#links.get(base);
    if (recorded === null && link === undefined) return Promise.resolve();
    const { overlays: objects = [], sizeBytes = 0 } = recorded ?? {};
    const overlays = objects.flatMap((object) => this.#exportOf(object) ?? []);
    if (overlays.length < objects.length) {
      this.#links.set(base, 'waiting');
      return this.#call([base.server], 'wait', sizeBytes);
    }
    const isSame = (it: Link): boolean =>
      it.sizeBytes === sizeBytes &&
      it.overlays.length === overlays.length &&
      it.overlays.every((one, at) => one === overlays[at]);
    if (link !== undefined && link !== 'waiting' && isSame(link)) return link.switched;
    const switched = this.#call(serversOf([base, ...overlays]), 'link', sizeBytes);
    this.#links.set(base, { overlays, sizeBytes, switched });
    return switched;
  }

  #isBase(name: string): boolean {
    return layerIn(this.#record(), name) === undefined;
  }

  #exportOf(object: ObjectId | undefined): DiskExport | undefined {
    return this.#exports.find(({ disk }) => disk.object === object);
  }

  #open(name: string): DiskExport {
    const found = this.#exports.find((one) => one.name === name);
    if (found === undefined) throw new HoldfastError('not-running', `${name} was closed`);
    return found;
  }
}

function serversOf(exports: readonly DiskExport[]): NbdServer[] {
  return exports.map(({ server }) => server);
}
