// What the workers are told about the other hosts. A poll carries it only after a change, because copying the names of
// a large cluster to another thread costs more than the rest of the poll.

import { isEqual } from 'es-toolkit/predicate';
import type { HostId } from '../../../model/ids.ts';
import type { DiskOpenerOptions } from '../../export/disk-opener.ts';
import type { HostsView } from '../procedures.ts';
import type { Worker } from './worker-pool.ts';

interface Sources extends Pick<DiskOpenerOptions, 'presence' | 'ownLink'> {
  readonly members: () => readonly HostId[];
  readonly floor: () => number;
}

export class HostsViews {
  readonly #sources: Sources;
  readonly #connected: () => HostId[];
  /** The workers that have `#last`. */
  readonly #told = new Set<Worker>();
  #last: HostsView | null = null;

  constructor(sources: Sources, connected: () => HostId[]) {
    this.#sources = sources;
    this.#connected = connected;
  }

  current(): HostsView {
    const { presence, ownLink } = this.#sources;
    const members = this.#sources.members();
    const view = {
      connected: this.#connected(),
      reachable: members.filter((host) => presence.isReachable(host)),
      mayReturn: members.filter((host) => presence.mayReturn(host)),
      presumedDown: members.filter((host) => presence.isPresumedDown(host)),
      atOwnSite: members.filter((host) => presence.isAtOwnSite(host)),
      blackHoles: members.filter((host) => ownLink.isBlackHole(host)),
      floor: this.#sources.floor(),
    };
    if (this.#last === null || !isEqual(this.#last, view)) this.invalidate();
    this.#last = view;
    return view;
  }

  /** Null: the worker has the current view. */
  forPoll(worker: Worker): HostsView | null {
    const view = this.current();
    if (this.#told.has(worker)) return null;
    this.#told.add(worker);
    return view;
  }

  invalidate(): void {
    this.#told.clear();
  }
}
