// The space that operations may take on the devices. Each host announces its reservations in its heartbeats, so they end
// with it. See docs/internals/protocols/space.md.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import { roundSize } from '../../model/quantities.ts';
import { type DiskRecord, placedComponents } from '../../model/record.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Share, SpaceDemand, StorageSpace } from '../api/space.ts';
import { defaultThresholds } from './fullness.ts';
import { deviceWith, type StoreReport } from './report.ts';

const pollMs = 100;

interface Options {
  readonly self: HostId;
  readonly clock: Clock;
  readonly members: () => readonly HostId[];
  /** Null: the host is not reachable. */
  readonly reportOf: (host: HostId) => StoreReport | null;
  readonly diskOf: (object: ObjectId) => DiskRecord | null;
  /** Sends heartbeats now. */
  readonly announce: () => void;
}

export class OperationSpace implements StorageSpace {
  readonly #options: Options;
  readonly #reservations = new Set<readonly Share[]>();

  constructor(options: Options) {
    this.#options = options;
  }

  /** For this host's heartbeats. */
  report(): Pick<StoreReport, 'reservedBytes'> {
    if (this.#reservations.size === 0) return {};
    const reservedBytes: Record<string, number> = {};
    for (const { store, bytes } of [...this.#reservations].flat()) {
      reservedBytes[store] = (reservedBytes[store] ?? 0) + bytes;
    }
    return { reservedBytes };
  }

  shortage(demand: SpaceDemand, isAlone = false): HoldfastError | null {
    for (const share of this.#shares(demand)) {
      const { host, store, bytes } = share;
      const reservedBytes = isAlone ? 0 : this.#reservedOn(store);
      const roomBytes = this.#roomFor(share, demand) - reservedBytes;
      if (bytes <= roomBytes) continue;
      const room = roundSize(Math.max(0, roomBytes));
      const text =
        bytes === 0
          ? `a device of ${host} has no room left`
          : `it needs ${roundSize(bytes)} on ${host}, which has room for ${room}`;
      const others = `; other operations have reserved ${roundSize(reservedBytes)}`;
      return tooFull('no-capacity', host, reservedBytes > 0 ? text + others : text);
    }
    return null;
  }

  reserve(demand: SpaceDemand, onShort: (error: HoldfastError) => void): () => void {
    const { clock, announce } = this.#options;
    const shortage = this.shortage(demand);
    if (shortage !== null) throw shortage;
    const shares = this.#shares(demand);
    if (shares.some(({ bytes }) => bytes > 0)) {
      this.#reservations.add(shares);
      announce();
    }
    const watch = (): void => {
      const host = this.#shares(demand).find((share) => this.#roomFor(share, demand) < 0)?.host;
      if (host === undefined) timer = clock.after(pollMs, watch);
      else onShort(tooFull('disk-full', host, `a device of ${host} has run short of space`));
    };
    let timer = clock.after(pollMs, watch);
    return () => {
      timer.cancel();
      this.#reservations.delete(shares);
    };
  }

  /** A thick replica has its space already. */
  #shares({ objects, bytes, newComponents = [] }: SpaceDemand): Share[] {
    if (bytes === 0) return [];
    const shares = new Map<StoreId, Share>();
    const add = (share: Share) =>
      shares.set(share.store, {
        ...share,
        bytes: (shares.get(share.store)?.bytes ?? 0) + share.bytes,
      });
    for (const share of newComponents) add(share);
    const layouts = objects.flatMap((object) => this.#options.diskOf(object)?.blueprint ?? []);
    const thin = layouts.flatMap((layout) => (layout.thick ? [] : placedComponents(layout)));
    for (const { host, store, stripes } of thin)
      add({ host, store, bytes: Math.ceil((bytes ?? 0) / stripes) });
    return [...shares.values()];
  }

  /** Negative beyond the limit. A device that is away gets no writes. */
  #roomFor({ host, store }: Share, { freesSpace }: SpaceDemand): number {
    const report = this.#options.reportOf(host);
    const device = report && deviceWith(report, store);
    if (device === null || device.problem !== null) return Number.POSITIVE_INFINITY;
    const { fullAtPercent } = report?.thresholds ?? defaultThresholds;
    const keptBytes = (device.totalBytes * (100 - fullAtPercent)) / (freesSpace ? 200 : 100);
    // On a capped device the replica's whole size counts as used from the start.
    const freeBytes = device.isCapped ? device.unusedBytes : device.freeBytes;
    return Math.floor((freeBytes ?? Number.POSITIVE_INFINITY) - keptBytes);
  }

  #reservedOn(store: StoreId): number {
    const { self, members, reportOf } = this.#options;
    const reports = members().map((host) => (host === self ? this.report() : reportOf(host)));
    return reports.reduce((sum, report) => sum + (report?.reservedBytes?.[store] ?? 0), 0);
  }
}

function tooFull(code: 'no-capacity' | 'disk-full', host: HostId, text: string): HoldfastError {
  const hint = advise`Free space or add a device, and run the command again. ${action('GET /v1/hosts', { host })} shows its devices.`;
  return new HoldfastError(code, text, { hint });
}
