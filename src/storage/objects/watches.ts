// Notifies listeners that VMs became accessible, or that a service's metadata changed. Simultaneous changes are
// batched; a listener can ask for one batch per interval.

import type { VmId } from '../../model/ids.ts';
import { sameJson } from '../../model/json.ts';
import type { Metadata } from '../../model/record.ts';
import { isBinned } from '../../model/storage/recycle-bin.ts';
import type { Timer } from '../../ports/clock.ts';
import type { WatchOptions } from '../api/storage.ts';
import type { AccessibleVms } from '../directory/accessible-vms.ts';
import type { LockParts } from '../lock/parts.ts';

type Listener = (vms: readonly VmId[]) => void;

interface WatchesOptions extends Pick<LockParts, 'clock' | 'directory' | 'heartbeats'> {
  /** Must hear of changes of the directory before this module does. */
  readonly accessibleVms: AccessibleVms;
  /** The same for namespace objects alone; created when a listener first asks for it. */
  readonly accessibleNamespaces: () => AccessibleVms;
}

export class Watches {
  readonly #options: WatchesOptions;
  /** Indexes that have listeners, with these listeners. */
  readonly #indexes = new Map<AccessibleVms, Listener[]>();
  readonly #someListeners: Listener[] = [];
  readonly #metadataListeners: { service: string; listener: Listener }[] = [];
  readonly #timers = new Set<Timer>();
  #changed = new Map<string, Set<VmId>>();
  #hostsChanged = false;
  #someMet = false;
  #soon = false;
  #stopped = false;

  constructor(options: WatchesOptions) {
    this.#options = options;
    this.#listenersOf(options.accessibleVms);
    options.accessibleVms.onMet(() => {
      if (this.#someListeners.length === 0) return;
      this.#someMet = true;
      this.#later();
    });
    options.heartbeats.onChange(() => {
      this.#hostsChanged = true;
      this.#later();
    });
    options.directory.onChange((record, previous) => {
      let isNews = false;
      if (record.kind !== 'namespace' || isBinned(record)) return;
      const before = previous?.kind === 'namespace' && !isBinned(previous) ? previous.metadata : {};
      for (const { service } of this.#metadataListeners) {
        const now = ofService(record.metadata, service);
        if (now === undefined || sameJson(ofService(before, service), now)) continue;
        this.#changed.getOrInsert(service, new Set()).add(record.vm);
        isNews = true;
      }
      if (isNews) this.#later();
    });
  }

  onAccessible(listener: Listener, { form = 'vm', everyMs }: WatchOptions = {}): void {
    const told = everyMs === undefined ? listener : this.#gathering(listener, everyMs);
    if (form === 'some') {
      this.#someListeners.push(told);
      return;
    }
    const index =
      form === 'vm' ? this.#options.accessibleVms : this.#options.accessibleNamespaces();
    if (!this.#indexes.has(index)) index.takeNewlyAccessible(); // what is accessible already is no news
    this.#listenersOf(index).push(told);
  }

  onMetadata(service: string, listener: Listener): void {
    this.#metadataListeners.push({ service, listener });
  }

  stop(): void {
    this.#stopped = true;
    for (const timer of this.#timers) timer.cancel();
  }

  #later(): void {
    if (this.#soon) return;
    this.#soon = true;
    this.#options.clock.defer(() => {
      this.#soon = false;
      if (!this.#stopped) this.#tell();
    });
  }

  #tell(): void {
    if (this.#hostsChanged) for (const index of this.#indexes.keys()) index.refresh();
    this.#hostsChanged = false;
    for (const [index, listeners] of this.#indexes) {
      const became = index.takeNewlyAccessible();
      if (became.length > 0) for (const listener of listeners) listener(became);
    }
    if (this.#someMet) for (const listener of this.#someListeners) listener([]);
    this.#someMet = false;
    const services = this.#changed;
    this.#changed = new Map();
    for (const { service, listener } of this.#metadataListeners) {
      const vms = services.get(service);
      if (vms !== undefined) listener([...vms]);
    }
  }

  #listenersOf(index: AccessibleVms): Listener[] {
    if (!this.#indexes.has(index)) index.onPending(() => this.#later());
    return this.#indexes.getOrInsert(index, []);
  }

  /** Returns a listener that gathers VMs and passes them on to `listener` once per interval. */
  #gathering(listener: Listener, everyMs: number): Listener {
    let gathered: Set<VmId> | null = null;
    const again = (): void => {
      const timer = this.#options.clock.after(everyMs, () => {
        this.#timers.delete(timer);
        again();
        const vms = gathered;
        gathered = null;
        if (vms !== null) listener([...vms]);
      });
      this.#timers.add(timer);
    };
    again();
    return (vms) => {
      gathered ??= new Set();
      for (const vm of vms) gathered.add(vm);
    };
  }
}

function ofService(metadata: Metadata, service: string): Metadata[string] | undefined {
  return Object.hasOwn(metadata, service) ? metadata[service] : undefined;
}
