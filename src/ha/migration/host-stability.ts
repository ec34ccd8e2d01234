// Since when each host has been healthy without interruption, as far as this master has seen.

import type { HostId } from '../../model/ids.ts';
import { instanceOf, type MigrationContext } from './context.ts';
import { migrationLimits } from './limits.ts';

export class HostStability {
  readonly #context: MigrationContext;
  #healthy = new Map<HostId, { readonly instance: string | null; readonly sinceMs: number }>();
  #observedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: MigrationContext) {
    this.#context = context;
  }

  observe(nowMs: number): void {
    if (nowMs - this.#observedAtMs < migrationLimits.reportMs / 2) return;
    this.#observedAtMs = nowMs;
    const before = this.#healthy;
    this.#healthy = new Map();
    for (const host of this.#context.storage.reachableHosts()) {
      if (!this.#isHealthy(host)) continue;
      const instance = instanceOf(this.#context, host);
      const known = before.get(host);
      this.#healthy.set(host, known?.instance === instance ? known : { instance, sinceMs: nowMs });
    }
  }

  isStable(host: HostId, nowMs: number): boolean {
    return nowMs - (this.#healthy.get(host)?.sinceMs ?? nowMs) >= migrationLimits.stableMs;
  }

  #isHealthy(host: HostId): boolean {
    const { self, storage, membership } = this.#context;
    if (host === self) return storage.hasStore() && storage.linkHealth().quarantine === null;
    const { condition, beat } = membership.member(host) ?? {};
    return condition === 'linked' && beat?.reachable !== 0 && beat?.link?.quarantine == null;
  }
}
