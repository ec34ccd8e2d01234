// The table of this host's open components. A component is opened on first use and stays open after its disk is closed,
// because only memory knows which checksums are exact in recently written regions. A component is never reopened while
// requests of its previous instance are in flight.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { ComponentId, HostId, ObjectId } from '../../model/ids.ts';
import { compareFences, type Fence } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import { type ComponentState, type FenceComponent, isDamage } from '../block/messages.ts';
import type { Device, DevicePool } from '../devices/pool.ts';
import { isDamagedOrMissing } from './bare-data.ts';
import { PageCache } from './checksum-cache.ts';
import type { FenceResult, OpenComponent } from './component.ts';
import { openComponent } from './component.ts';
import { commitGrowth } from './files.ts';
import type { Growth } from './growth/reservation.ts';
import { isProven } from './meta.ts';
import { assertRoom, convertFiles } from './proof/convert.ts';
import { mend } from './proof/mend.ts';
import { takeAsIs } from './proof/take-as-is.ts';

/** What the writer wants done about damaged files. */
type Remedy = Pick<FenceComponent, 'isLast' | 'mendAs' | 'accepted'>;

interface OpenComponentsOptions extends Pick<Environment, 'self' | 'clock' | 'log'> {
  readonly pool: Pick<DevicePool, 'holding'>;
  readonly timeoutMs: number;
  readonly incarnation: number;
  /** Absent: one of the default size. */
  readonly cache?: PageCache;
}

/** A component that is open for a user other than a writer. */
export interface BorrowedComponent {
  readonly component: Pick<OpenComponent, 'meta' | 'hasWriter' | 'emptyBytes' | 'verify'>;
  /** Whether the component has been closed since it was borrowed. */
  isClosed(): boolean;
  release(): Promise<void>;
}

/** What the inventory and the scrub need of the open components, on whichever threads these are. */
export type ComponentOwner = Pick<
  OpenComponents,
  'writers' | 'isStopped' | 'borrow' | 'evictDevice' | 'discard' | 'shutDown'
>;

/** What only memory knows of a closed component. */
export interface ComponentLosses {
  readonly isUnrecorded: boolean;
  readonly hasFailedSync: boolean;
}

export class OpenComponents {
  /** The host that fenced each component last. */
  readonly writers = new Map<ComponentId, HostId>();
  /** Components whose last sync failed. */
  readonly failedSyncs = new Set<ComponentId>();
  /** The daemon is stopping, so no component is opened any more. */
  isStopped = false;
  private readonly options: OpenComponentsOptions;
  /** Components that are open or being opened. */
  private readonly opened = new Map<ComponentId, Promise<OpenComponent>>();
  /** The entries of `opened` that have resolved, for synchronous access on the I/O path. */
  private readonly ready = new Map<ComponentId, OpenComponent>();
  private readonly closing = new Map<ComponentId, Promise<void>>();
  /** Components closed after a failed sync. The next open records the failure in their header. */
  private readonly unrecordedLosses = new Set<ComponentId>();
  /** The number of `openAndFence` calls in progress for each component. */
  private readonly fencing = new Map<ComponentId, number>();
  /** `wasOpen`: before the first of the loans. */
  private readonly loans = new Map<ComponentId, { count: number; readonly wasOpen: boolean }>();
  /** Components that belong to another thread now. */
  private readonly surrendered = new Set<ComponentId>();
  private readonly cache: PageCache;
  private tokensIssued = 0;

  constructor(options: OpenComponentsOptions) {
    this.options = options;
    this.cache = options.cache ?? new PageCache();
  }

  /** Returns the component if it is open. */
  get(id: ComponentId): OpenComponent | undefined {
    return this.ready.get(id);
  }

  /** A component that is smaller than `growth` says grows first. */
  async openAndFence(
    id: ComponentId,
    fence: Fence,
    growth?: Growth,
    onProgress?: () => void,
    remedy: Remedy = {},
  ): Promise<FenceResult> {
    const { fencing } = this;
    fencing.set(id, (fencing.get(id) ?? 0) + 1);
    try {
      this.closeIfSpent(id);
      if (remedy.mendAs !== undefined) this.closeIfDamaged(id, fence);
      const component = await this.open(id).catch((error: unknown) =>
        this.openMended(id, fence, remedy, error),
      );
      // The last replica is better off with what it has in memory.
      if (component.damage !== null && remedy.isLast !== true) throw component.damage;
      const isNewWriter = compareFences(fence, component.meta.fence) > 0;
      const result = await component.fence(fence);
      const { reservation, meta } = component;
      if (growth !== undefined && growth.sizeBytes > meta.sizeBytes) {
        await reservation.set(growth, onProgress);
        return await (await this.reopenGrown(id, component, growth.sizeBytes)).fence(fence);
      }
      // An earlier writer has reserved space for a size that it did not commit.
      if (isNewWriter && reservation.isTaken) reservation.set(meta).catch(() => undefined);
      return result;
    } finally {
      const left = (fencing.get(id) ?? 1) - 1;
      if (left > 0) fencing.set(id, left);
      else fencing.delete(id);
    }
  }

  /** Rejects with `damaged` if the component's files are. */
  async inspect(id: ComponentId): Promise<ComponentState> {
    const { release } = await this.borrow(id);
    try {
      return await (await this.open(id)).inspect();
    } finally {
      await release();
    }
  }

  /** Gives an open component format 2. For its writer this is like a restart of the daemon. */
  async convert(
    id: ComponentId,
    component: OpenComponent,
    { token, thick }: { readonly token: string; readonly thick?: true },
    onProgress: () => void,
  ): Promise<void> {
    if (isProven(component.meta)) return;
    // Closing it would lose what only its open files still have.
    if (component.damage !== null) throw component.damage;
    const { disk } = this.options.pool.holding(id);
    assertRoom(disk, component.meta.sizeBytes);
    const summaryOf = await component.summarise(token, onProgress);
    if (this.ready.get(id) !== component || component.isSpent)
      throw new HoldfastError('unreachable', `component ${id} was closed meanwhile`);
    this.forget(id);
    void this.close(id, component, true);
    let failure: unknown = new HoldfastError('disk-error', `the table of ${id} cannot be written`);
    const converted = await this.open(id, async () => {
      const summary = summaryOf();
      if (summary === null) return;
      await convertFiles(disk, id, summary, thick === true).catch((error: unknown) => {
        failure = error;
      });
    });
    if (!isProven(converted.meta)) throw failure;
  }

  /** Opens a component for the scrub. Releasing it closes it again, unless it has another user. */
  async borrow(id: ComponentId): Promise<BorrowedComponent> {
    const loans = this.loans.getOrInsert(id, { count: 0, wasOpen: this.opened.has(id) });
    loans.count += 1;
    const endLoan = (): boolean => --loans.count === 0 && this.loans.delete(id);
    const component = await this.open(id).catch((error: unknown) => {
      endLoan();
      throw error;
    });
    const isClosed = () => this.ready.get(id) !== component;
    const release = async () => {
      const isInUse = !endLoan() || loans.wasOpen || component.hasWriter || this.fencing.has(id);
      // A spent component stays open, because that may be the only sign that one of its syncs has failed.
      // So does one that has something to report.
      if (isInUse || component.isSpent || component.mended !== null || isClosed()) return;
      this.opened.delete(id);
      this.ready.delete(id);
      await this.close(id, component);
    };
    return { component, isClosed, release };
  }

  /** Closes the components of a device that has failed. */
  evictDevice(device: Device): void {
    for (const id of device.components) {
      const component = this.ready.get(id);
      this.forget(id);
      if (component !== undefined) void this.close(id, component);
    }
  }

  /** Closes a component, and calls `removeFiles` when nothing is in flight on it. */
  async discard(id: ComponentId, removeFiles: () => Promise<void>): Promise<void> {
    const component = await this.opened.get(id)?.catch(() => null);
    this.forget(id);
    this.unrecordedLosses.delete(id);
    this.failedSyncs.delete(id);
    await component?.close();
    while (this.closing.has(id)) await this.closing.get(id);
    await removeFiles();
  }

  /** Closes a component for another thread, and does not open it again before `inherit`. For its writer this is like a
   * restart of the daemon. */
  async surrender(id: ComponentId): Promise<ComponentLosses> {
    this.surrendered.add(id);
    await this.opened.get(id)?.catch(() => null);
    this.closeIfSpent(id);
    const component = this.ready.get(id);
    this.forget(id);
    if (component !== undefined) void this.close(id, component, true);
    while (this.closing.has(id)) await this.closing.get(id);
    return {
      isUnrecorded: this.unrecordedLosses.delete(id),
      hasFailedSync: this.failedSyncs.delete(id),
    };
  }

  inherit(id: ComponentId, { isUnrecorded, hasFailedSync }: ComponentLosses): void {
    this.surrendered.delete(id);
    if (isUnrecorded) this.unrecordedLosses.add(id);
    if (hasFailedSync) this.failedSyncs.add(id);
  }

  /** Whether closing the object's components would lose what only their open files still have, or a report. */
  hasDamaged(object: ObjectId): boolean {
    return [...this.ready.values()].some(
      ({ meta, damage, mended }) => meta.object === object && (damage ?? mended) !== null,
    );
  }

  /** Stops opening components, and closes those on the device. */
  async shutDown(device: Device): Promise<void> {
    this.isStopped = true;
    const isOnDevice = (id: ComponentId) => this.options.pool.holding(id) === device;
    const entries = [...this.opened].filter(([id]) => isOnDevice(id));
    const results = await Promise.allSettled(entries.map(([, opening]) => opening));
    for (const [id] of entries) this.forget(id);
    // Close in parallel: the writers are blocked from now until the next daemon is up.
    const components = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    await Promise.all(components.map((component) => component.close(true)));
    // The next daemon learns of a failed sync only from the header, and opening the component records it there.
    const unrecorded = [...this.unrecordedLosses].filter(isOnDevice);
    await Promise.allSettled(unrecorded.map(async (id) => (await this.openFiles(id)).close()));
  }

  /** An open component never changes its size. For its writer this is like a restart of the daemon. */
  private async reopenGrown(
    id: ComponentId,
    component: OpenComponent,
    sizeBytes: number,
  ): Promise<OpenComponent> {
    if (this.ready.get(id) === component) {
      this.closeIfSpent(id);
      this.forget(id);
      if (!component.isSpent) void this.close(id, component, true);
      const grow = () => commitGrowth(this.options.pool.holding(id).disk, id, sizeBytes);
      const grown = await this.open(id, grow);
      if (grown.meta.sizeBytes >= sizeBytes) return grown;
    }
    throw new HoldfastError('unreachable', `component ${id} was closed while it grew`);
  }

  /** `error`: why the component cannot be opened as it is. */
  private async openMended(
    id: ComponentId,
    fence: Fence,
    { isLast, mendAs, accepted }: Remedy,
    error: unknown,
  ): Promise<OpenComponent> {
    const role = isLast === true ? 'last' : mendAs;
    if (role === undefined || !(accepted ? isDamagedOrMissing(error) : isDamage(error)))
      throw error;
    const { disk } = this.options.pool.holding(id);
    let damage: string | undefined;
    const component = await this.open(id, async () => {
      try {
        damage = (await mend(disk, id, fence, role))?.message;
      } catch (failure) {
        // A replica that stays damaged is replaced at once, and one with an error of its device only after the repair delay.
        if (role !== 'last') throw error;
        const mayTake = accepted !== undefined && isDamagedOrMissing(failure);
        if (!mayTake || !(await takeAsIs(disk, id, fence, accepted))) throw failure;
        damage = asHoldfastError(failure).message;
      }
    });
    if (damage !== undefined) component.formerDamage = damage;
    return component;
  }

  /** `prepare` changes the closed files first, unless the component is open or being opened. */
  private open(id: ComponentId, prepare?: () => Promise<void>): Promise<OpenComponent> {
    // A component opened now would not know of the writes that its closing predecessor still has in flight.
    // `unreachable` makes the writer retry, and then the next daemon answers.
    if (this.isStopped) {
      const text = `the daemon of ${this.options.self} is stopping`;
      return Promise.reject(new HoldfastError('unreachable', text));
    }
    if (this.surrendered.has(id))
      return Promise.reject(new HoldfastError('unreachable', `${id} is in another I/O worker`));
    const existing = this.opened.get(id);
    if (existing !== undefined) return existing;
    const opening = this.openFiles(id, prepare).then((component) => {
      // The device may have been marked failed meanwhile.
      if (this.opened.get(id) === opening) this.ready.set(id, component);
      else void this.close(id, component);
      return component;
    });
    this.opened.set(id, opening);
    // A failure is not cached: the file may come back with its device.
    opening.catch(() => {
      if (this.opened.get(id) === opening) this.opened.delete(id);
    });
    return opening;
  }

  private async openFiles(id: ComponentId, prepare?: () => Promise<void>): Promise<OpenComponent> {
    while (this.closing.has(id)) await this.closing.get(id);
    const { pool, clock, timeoutMs } = this.options;
    await prepare?.();
    const component = await openComponent(
      pool.holding(id).disk,
      id,
      () => this.newToken(),
      this.unrecordedLosses.has(id),
      this.cache,
      { clock, ms: timeoutMs / 4, writeMs: timeoutMs },
    );
    this.unrecordedLosses.delete(id);
    return component;
  }

  /** The next open waits for this close, so the device completes the requests in flight before any later one. */
  private close(id: ComponentId, component: OpenComponent, isKept = false): Promise<void> {
    const { log } = this.options;
    const before = this.closing.get(id) ?? Promise.resolve();
    const closed = before
      .then(() => component.close(isKept))
      .then(() => void (isKept && component.isSpent && this.unrecordedLosses.add(id)))
      .catch((error: unknown) => log.debug(`cannot close component ${id}: ${String(error)}`))
      .then(() => {
        if (this.closing.get(id) === closed) this.closing.delete(id);
      });
    this.closing.set(id, closed);
    return closed;
  }

  private closeIfSpent(id: ComponentId): void {
    const component = this.ready.get(id);
    if (component?.isSpent !== true) return;
    this.unrecordedLosses.add(id);
    this.failedSyncs.add(id);
    this.forget(id);
    void this.close(id, component);
  }

  /** For an older writer it stays open, because it may be the last replica of a newer one. */
  private closeIfDamaged(id: ComponentId, fence: Fence): void {
    const component = this.ready.get(id);
    if (!component?.damage || compareFences(fence, component.meta.fence) < 0) return;
    this.forget(id);
    void this.close(id, component);
  }

  private forget(id: ComponentId): void {
    this.opened.delete(id);
    this.ready.delete(id);
    this.writers.delete(id);
  }

  private newToken(): string {
    this.tokensIssued += 1;
    return `${this.options.incarnation}.${this.tokensIssued}`;
  }
}
