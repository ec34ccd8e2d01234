// Watches a running lab: its guest processes, the guests' reports, and the hosts' logs. It polls ten times a second,
// and checks only the invariants.

import { readdirSync } from 'node:fs';
import type { LabHost } from '../host.ts';
import { type Entry, type HostLogs, isTraced } from './host-logs.ts';
import { type Change, Instances } from './instances.ts';
import { Observer } from './observer.ts';
import { Tail } from './tail.ts';
import { WriteLedger } from './write-ledger.ts';

export interface WatchedVm {
  readonly id: string;
  readonly name: string;
}

export interface Violation {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly invariant: 'single-instance' | 'no-lost-write';
  readonly text: string;
}

export interface WatchOptions {
  readonly hosts: readonly LabHost[];
  readonly vms: readonly WatchedVm[];
  readonly hostLogs: HostLogs;
  readonly onViolation: (violation: Violation) => void;
  readonly onEntry: (entry: Entry) => void;
  /** `vm` of the change is the VM's name, not its id. */
  readonly onChange: (change: Change) => void;
}

const pollMs = 100;

export class Watch {
  readonly instances = new Instances();
  readonly observer: Observer;
  readonly #options: WatchOptions;
  readonly #nameOf: ReadonlyMap<string, string>;
  readonly #numbers = new Map<string, WriteLedger>();
  /** By host, then by the VM's id. */
  readonly #consoles = new Map<LabHost, ReadonlyMap<string, Tail>>();
  readonly #timer: NodeJS.Timeout;
  readonly #lastWrites = new Map<string, { readonly host: string; readonly at: number }>();

  constructor(options: WatchOptions) {
    this.#options = options;
    const { hosts, vms } = options;
    this.#nameOf = new Map(vms.map(({ id, name }) => [id, name]));
    for (const { name } of vms) this.#numbers.set(name, new WriteLedger(name));
    for (const host of hosts) {
      const tails = vms.map(({ id }) => [id, new Tail(`${host.runDir}/${id}/serial.log`)] as const);
      this.#consoles.set(host, new Map(tails));
    }
    this.observer = new Observer(
      {
        hosts: new Map(hosts.map(({ folder, name }) => [folder, name])),
        vms: vms.map(({ id }) => id),
      },
      {
        change: (change) => this.#changed(change),
        doubled: ({ at, vm, hosts: on }) => {
          const text = `${this.#name(vm)} runs on ${on.join(' and ')} at once`;
          options.onViolation({ at, invariant: 'single-instance', text });
        },
      },
    );
    this.#timer = setInterval(() => this.#poll(), pollMs);
  }

  ledger(vm: string): WriteLedger {
    return this.#numbers.get(vm) as WriteLedger;
  }

  /** The time since the VM's guest on this host reported a write; null if the last write was not there. */
  sinceWriteMs(vm: string, host: string): number | null {
    const last = this.#lastWrites.get(vm);
    return last?.host === host ? Date.now() - last.at : null;
  }

  /** Stops watching, after a last poll. */
  async finish(): Promise<void> {
    clearInterval(this.#timer);
    await this.observer.finish();
    this.#poll();
  }

  /** Stops watching a run that did not come to its end. */
  abandon(): void {
    clearInterval(this.#timer);
    void this.observer.finish().catch(() => undefined);
  }

  #name(id: string): string {
    return this.#nameOf.get(id) ?? id;
  }

  #changed(change: Change): void {
    const named = { ...change, vm: this.#name(change.vm) };
    this.instances.take(named);
    this.#options.onChange(named);
  }

  #poll(): void {
    for (const entry of this.#options.hostLogs.readNew()) {
      // An error's text may contain the IDs of VMs. Replacing them is only worthwhile in entries that are traced.
      const message = isTraced(entry)
        ? entry.message.replace(/[0-9a-f]{32}/g, (id) => this.#name(id))
        : entry.message;
      this.#options.onEntry({ ...entry, message });
    }
    const spoken = [...this.#consoles]
      .flatMap(([{ name: host, runDir }, tails]) =>
        namesIn(runDir).map((id) => ({
          vm: this.#name(id),
          host,
          lines: tails.get(id)?.lines() ?? [],
        })),
      )
      .filter(({ lines }) => lines.length > 0);
    // If a guest has moved since the last poll, its output on the earlier host comes first.
    spoken.sort((a, b) => this.#turn(a.vm, a.host) - this.#turn(b.vm, b.host));
    for (const { vm, host, lines } of spoken)
      for (const line of lines) this.#report(vm, host, line);
  }

  #turn(vm: string, host: string): number {
    return this.ledger(vm).lastHost === host ? 0 : 1;
  }

  #report(vm: string, host: string, line: string): void {
    const numbers = this.ledger(vm);
    const before = numbers.faults.length;
    const { wrote } = numbers;
    numbers.take(host, line);
    if (numbers.wrote > wrote) this.#lastWrites.set(vm, { host, at: Date.now() });
    for (const { text } of numbers.faults.slice(before)) {
      const violation = { at: Date.now(), invariant: 'no-lost-write' as const };
      this.#options.onViolation({ ...violation, text: `the guest of ${vm} on ${host} ${text}` });
    }
  }
}

/** One listing is much cheaper than looking for each VM's console on each host. */
function namesIn(runDir: string): string[] {
  try {
    return readdirSync(runDir);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
