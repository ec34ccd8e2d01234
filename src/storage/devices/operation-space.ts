// The space that operations may take on the devices. Each host announces its reservations in its heartbeats, so they end
// with it. See docs/internals/protocols/space.md.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import { sum } from '../../model/primitives/totals.ts';
import { roundSize } from '../../model/quantities.ts';
import { type DiskRecord, placedComponents } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import type { GrantRequest, Share, SpaceDemand, SpaceGrants, StorageSpace } from '../api/space.ts';
import { defaultThresholds } from './fullness.ts';
import { deviceWith, type StoreReport } from './report.ts';

const pollMs = 100;
const maxGrantBytes = 32 * 2 ** 20;
/** A report that arrives this long after a write is taken to include it. */
const reportDelayMs = 500;

/** The writer of one object of a metered operation. */
interface Meter {
  /** Its grant, and its writes in flight. */
  held: readonly Share[];
  isStopped: boolean;
  readonly stop: (host: HostId) => void;
}

interface Options extends Pick<Environment, 'self' | 'clock' | 'members'> {
  /** Null: the host is not reachable. */
  readonly reportOf: (host: HostId) => StoreReport | null;
  /** When that report has arrived. */
  readonly reportedAtMs: (host: HostId) => number;
  readonly diskOf: (object: ObjectId) => DiskRecord | null;
  /** Sends heartbeats now. */
  readonly announce: () => void;
}

export class OperationSpace implements StorageSpace, SpaceGrants {
  readonly #options: Options;
  readonly #reservations = new Set<readonly Share[]>();
  readonly #meters = new Map<ObjectId, Meter>();
  /** Metered writes that the last report of their device may not include. */
  #unreported: (Share & { readonly atMs: number })[] = [];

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
      const reservedBytes = isAlone ? 0 : this.reservedOn(store);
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
    const meters = new Map<ObjectId, Meter>();
    const stop = (host: HostId): void => {
      timer.cancel();
      for (const meter of meters.values()) meter.isStopped = true;
      onShort(tooFull('disk-full', host, `a device of ${host} has run short of space`));
    };
    const isMetered = demand.bytes === undefined;
    for (const object of isMetered ? demand.objects : [])
      meters.set(object, { held: [], isStopped: false, stop });
    for (const [object, meter] of meters) this.#meters.set(object, meter);
    const watch = (): void => {
      const host = this.#shares(demand).find((share) => this.#roomFor(share, demand) < 0)?.host;
      if (host === undefined) timer = clock.after(pollMs, watch);
      else stop(host);
    };
    let timer = clock.after(pollMs, watch);
    return () => {
      timer.cancel();
      this.#reservations.delete(shares);
      for (const [object, meter] of meters) {
        this.#noteWritten(meter.held);
        if (this.#meters.get(object) === meter) this.#meters.delete(object);
      }
      meters.clear();
    };
  }

  isMetered(object: ObjectId): boolean {
    return this.#meters.has(object);
  }

  /** Reports lag, so the watch alone would stop fast copies too late. Grants keep half of the guests' part free until it does. */
  grant(request: GrantRequest): number {
    const {
      object,
      neededBytes,
      writtenBytes,
      inFlightBytes,
      wantedBytes = maxGrantBytes,
    } = request;
    const meter = this.#meters.get(object);
    if (meter === undefined) return Number.MAX_SAFE_INTEGER;
    const sharesOf = (bytes: number) => this.#shares({ objects: [object], bytes });
    this.#noteWritten(sharesOf(writtenBytes));
    meter.held = sharesOf(inFlightBytes);
    if (meter.isStopped || neededBytes === 0) return 0;
    let bytes = wantedBytes;
    for (const share of sharesOf(neededBytes)) {
      // The space of the recycle bin can be written only when its items have given way.
      const binBytes = this.#binBytesOn(share);
      if (binBytes > 0 && this.#roomFor(share, {}) < binBytes) return 0;
      const roomBytes = this.#roomFor(share, { freesSpace: true });
      const pendingBytes = this.#pendingOn(share.store);
      // Every host may be copying to this device, and none knows of the others' grants.
      const leftBytes = (roomBytes - binBytes) / this.#options.members().length - pendingBytes;
      if (pendingBytes > 0 && share.bytes > leftBytes) return 0;
      if (share.bytes > roomBytes) {
        this.#stopAllOn(share);
        return 0;
      }
      // The rest is for this host's other copies.
      bytes = Math.min(bytes, Math.floor(((leftBytes / 4) * neededBytes) / share.bytes));
    }
    bytes = Math.max(bytes, neededBytes);
    meter.held = sharesOf(inFlightBytes + bytes);
    return bytes;
  }

  #noteWritten(shares: readonly Share[]): void {
    const { clock, reportOf, reportedAtMs } = this.#options;
    const atMs = clock.now();
    this.#unreported = [...this.#unreported, ...shares.map((share) => ({ ...share, atMs }))].filter(
      (one) => reportOf(one.host) !== null && reportedAtMs(one.host) < one.atMs + reportDelayMs,
    );
  }

  /** What this host's metered operations may add to the device's last report. */
  #pendingOn(store: StoreId): number {
    const shares = [...this.#unreported, ...[...this.#meters.values()].flatMap(({ held }) => held)];
    return sum(shares.map((share) => (share.store === store ? share.bytes : 0)));
  }

  /** As the watch would, so that chance does not choose the operation that gets the space of the others. */
  #stopAllOn({ host, store }: Share): void {
    for (const [object, meter] of [...this.#meters]) {
      const isThere = this.#shares({ objects: [object] }).some((one) => one.store === store);
      if (isThere && !meter.isStopped) meter.stop(host);
    }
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

  #binBytesOn({ host, store }: Share): number {
    const report = this.#options.reportOf(host);
    return (report && deviceWith(report, store)?.binBytes) ?? 0;
  }

  /** Negative beyond the limit. A device that is away gets no writes. */
  #roomFor({ host, store }: Share, { freesSpace }: Pick<SpaceDemand, 'freesSpace'>): number {
    const report = this.#options.reportOf(host);
    const device = report && deviceWith(report, store);
    if (device === null || device.problem !== null) return Number.POSITIVE_INFINITY;
    const { fullAtPercent } = report?.thresholds ?? defaultThresholds;
    const keptBytes = (device.totalBytes * (100 - fullAtPercent)) / (freesSpace ? 200 : 100);
    // On a capped device the replica's whole size counts as used from the start.
    const freeBytes = device.isCapped ? device.unusedBytes : device.freeBytes;
    return Math.floor((freeBytes ?? Number.POSITIVE_INFINITY) - keptBytes);
  }

  reservedOn(store: StoreId): number {
    const { self, members, reportOf } = this.#options;
    const reports = members().map((host) => (host === self ? this.report() : reportOf(host)));
    return reports.reduce((sum, report) => sum + (report?.reservedBytes?.[store] ?? 0), 0);
  }
}

function tooFull(code: 'no-capacity' | 'disk-full', host: HostId, text: string): HoldfastError {
  const hint = advise`Free space or add a device, and run the command again. ${action('GET /v1/hosts', { host })} shows its devices.`;
  return new HoldfastError(code, text, { hint });
}
