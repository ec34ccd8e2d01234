// The VMs whose items of the recycle bin are being copied. Each host announces its own in its heartbeats, so a hold ends with
// its host. See docs/internals/protocols/recycle-bin.md, "Copies".

import type { HostId, VmId } from '../../model/ids.ts';
import type { Environment } from '../../peer/environment.ts';
import type { StoreReport } from '../devices/report.ts';

/** A copy that has filled a device and failed must not cost the item while its files are being deleted. */
const lingerMs = 60_000;

interface HoldsOptions extends Pick<Environment, 'clock' | 'members'> {
  /** Null: the host is not reachable. */
  readonly reportOf: (host: HostId) => StoreReport | null;
  /** Sends heartbeats now. */
  readonly announce: () => void;
}

export class BinHolds {
  readonly #options: HoldsOptions;
  #own: { readonly vm: VmId; untilMs: number }[] = [];

  constructor(options: HoldsOptions) {
    this.#options = options;
  }

  /** Returns the function that ends the hold. */
  begin(vm: VmId): () => void {
    const hold = { vm, untilMs: Number.POSITIVE_INFINITY };
    this.#own.push(hold);
    this.#options.announce();
    return () => {
      hold.untilMs = this.#options.clock.now() + lingerMs;
    };
  }

  /** For this host's heartbeats. */
  report(): Pick<StoreReport, 'binHolds'> {
    this.#own = this.#own.filter(({ untilMs }) => untilMs > this.#options.clock.now());
    return this.#own.length === 0 ? {} : { binHolds: [...new Set(this.#own.map(({ vm }) => vm))] };
  }

  /** Those of all hosts. */
  all(): Set<VmId> {
    const { members, reportOf } = this.#options;
    const reports = [this.report(), ...members().map(reportOf)];
    return new Set(reports.flatMap((report) => report?.binHolds ?? []));
  }
}
