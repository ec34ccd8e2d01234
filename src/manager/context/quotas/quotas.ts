// Keeps concurrent requests within a project's quota. A host notes its reservation, then asks all others, and keeps it
// until its directory shows the result. See docs/internals/protocols/quotas.md.

import { backoffMs } from '../../../model/primitives/backoff.ts';
import { quotaExceeded, quotaKinds, type StoredProject } from '../../../model/settings/projects.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type { Environment } from '../../../peer/environment.ts';
import { pause } from '../../../ports/clock.ts';
import type { Storage } from '../../../storage/api/storage.ts';
import type { Policies } from '../policy/policies.ts';
import type { QuotaMessages, Reservation, UsageReport } from './messages.ts';
import { totalOf, type Usage, usageBy, usageOf } from './usage.ts';

const requestTimeoutMs = 2000;
const retry = { minMs: 50, maxMs: 10_000 };

export interface LimitsContext
  extends Pick<Environment, 'self' | 'members' | 'peers' | 'clock' | 'random'> {
  readonly settings: ClusterSettings;
  readonly policies: Policies;
  readonly storage: Storage;
  readonly cephPools: { defaultStorage(): string | null };
}

export class Quotas {
  readonly #context: LimitsContext;
  readonly #network: AnyNetwork<QuotaMessages>;
  readonly #reservations = new Set<Reservation>();

  constructor(context: LimitsContext) {
    this.#context = context;
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('quota.account', ({ project }) => this.#account(project));
  }

  /** Resolves with the function that ends the reservation, or rejects with `quota-exceeded`. */
  async reserve(wanted: Reservation, quota: StoredProject['quota']): Promise<() => void> {
    const { clock, random } = this.#context;
    const release = (): void => void this.#reservations.delete(wanted);
    try {
      for (let tries = 0; !(await this.#tryReserve(wanted, quota)); tries++) {
        release();
        await pause(clock, random.next() * backoffMs(retry, tries));
      }
      return release;
    } catch (error) {
      release();
      throw error;
    }
  }

  /** False: it fits only if some undecided requests stand back. */
  async #tryReserve(wanted: Reservation, quota: StoredProject['quota']): Promise<boolean> {
    const { self, members } = this.#context;
    const { project, gain } = wanted;
    const limited = quotaKinds.filter((kind) => gain[kind] > 0 && quota[kind] !== null);
    const asked = members().filter(
      (host) => limited.length > 0 && host !== self && this.#network.reaches(host),
    );
    this.#reservations.add(wanted);
    const answers = await Promise.all(
      asked.map((host) =>
        this.#network.ask(host, 'quota.account', { project }, requestTimeoutMs).catch(() => []),
      ),
    );
    const accounts = [this.#account(project), ...answers.flat()];
    const all = accounts.flatMap(({ reservations }) => reservations);
    const excess = (usage: Usage) => limited.find((kind) => usage[kind] > (quota[kind] ?? 0));
    const certain = this.#total(accounts, [wanted, ...all.filter((one) => one.isGranted)]);
    const kind = excess(certain);
    if (kind !== undefined) throw quotaExceeded(project, kind, certain[kind], quota[kind] ?? 0);
    wanted.isGranted = excess(this.#total(accounts, all)) === undefined;
    return wanted.isGranted;
  }

  #account(project: string): UsageReport {
    return {
      reservations: [...this.#reservations].filter((one) => one.project === project),
      vms: this.#context.storage
        .vms()
        .filter(({ spec }) => spec.project === project)
        .map((view) => ({
          vm: view.vm,
          name: view.name,
          revision: view.revision,
          usage: usageOf(view),
        })),
    };
  }

  /** A VM counts with its newest record, or with what is reserved for it if that is more. This host's account is first. */
  #total(accounts: readonly UsageReport[], reservations: readonly Reservation[]): Usage {
    const { storage } = this.#context;
    const [own, ...others] = accounts.map(({ vms }) => vms);
    const current = others.flat().filter(({ vm, revision }) => {
      // Another host may know that the VM has come back from the recycle bin.
      const binned = storage.bin.vm(vm)?.view;
      if (binned !== undefined) return revision > binned.revision;
      return !storage.wasRemoved(vm) && revision >= (storage.vm(vm)?.revision ?? 0);
    });
    const records = [...(own ?? []), ...current].sort((a, b) => a.revision - b.revision);
    const present = new Map<string, Usage>(records.map(({ vm, usage }) => [vm, usage]));
    // A new VM's record appears while its reservation is granted, and never before.
    const keyOf = ({ vm, name, isGranted }: Reservation): string =>
      vm ?? records.find((one) => isGranted && one.name === name)?.vm ?? `new ${name}`;
    for (const key of new Set(reservations.map(keyOf))) {
      const its = reservations.filter((one) => keyOf(one) === key);
      const gain = totalOf(its.map((one) => one.gain));
      const now = present.get(key);
      present.set(
        key,
        usageBy((kind) =>
          Math.max(now?.[kind] ?? 0, ...its.map(({ base }) => base[kind] + gain[kind])),
        ),
      );
    }
    return totalOf([...present.values()]);
  }
}
