// The network of a machine, as `holdfast network` sees it. The ports eno1 and eno2 lead to the cluster's switch, untagged, and
// eno3 leads nowhere. The machine is cut off from both networks while its address is not on a bridge that reaches one of
// the first two.

import type { BondSettings } from '../../model/network/bond-settings.ts';
import {
  addressesIn,
  type HostLayout,
  lowersOf,
  masterOf,
  mtuOf,
} from '../../model/network/host-layout.ts';
import type { HostLink, NetworkReport } from '../../model/network/host-report.ts';
import { pause } from '../../ports/clock.ts';
import type { HostNetwork, NetworkTrial } from '../../ports/host-network.ts';
import type { Machine } from './machine.ts';
import type { Process } from './process.ts';
import type { World } from './world.ts';

const portNames = ['eno1', 'eno2', 'eno3'] as const;
const gateway = '192.0.2.1';
/** How long a change takes, and for how long one that is not harmless cuts the machine off. */
const switchMs = 800;

function settingsOf({
  mode,
  primary,
  upDelayMs,
  downDelayMs,
  lacpRate,
}: BondSettings): BondSettings {
  const entries = Object.entries({ primary, upDelayMs, downDelayMs, lacpRate });
  return { mode, ...Object.fromEntries(entries.filter(([, value]) => value !== undefined)) };
}

export class VirtualHostNetwork {
  /** What it has from each boot on. */
  kept: HostLayout;
  keptChange: string | null = null;
  /** ifupdown manages `kept`. */
  isForeign = false;
  /** The largest packet that its switch ports pass. */
  switchMtu = 9000;
  readonly address: string;
  readonly #machine: Machine;
  readonly #world: World;
  readonly #number: number;
  #trial: NetworkTrial | null = null;
  #trialBoot = 0;

  constructor(machine: Machine, world: World) {
    this.#machine = machine;
    this.#world = world;
    this.#number = world.machines.indexOf(machine) + 1;
    this.address = `192.0.2.${10 + this.#number}/24`;
    this.kept = {
      eno1: { type: 'port', mac: this.#macOf('eno1') },
      br0: {
        type: 'bridge',
        uplink: 'eno1',
        vlans: [],
        addresses: [this.address],
        gateways: [gateway],
      },
    };
    machine.hostNetwork = (process) => this.port(process);
  }

  get live(): HostLayout {
    return this.#trial?.wanted ?? this.kept;
  }

  get isOnTrial(): boolean {
    return this.#trial !== null;
  }

  #macOf(port: string): string {
    return `52:54:00:00:${this.#number.toString(16).padStart(2, '0')}:0${port.at(-1)}`;
  }

  /** The interface with its address, if that reaches the switch. A bond uses its first port. */
  #wired(): string | undefined {
    const { live } = this;
    const leadsThere = (name = ''): boolean =>
      live[name]?.type === 'port'
        ? name !== 'eno3'
        : live[name]?.type !== 'vlan' && name in live && leadsThere(lowersOf(live[name])[0]);
    return addressesIn(live).find(
      ({ ip, on }) => this.address.startsWith(`${ip}/`) && leadsThere(on),
    )?.on;
  }

  #plug(isPlugged = this.#wired() !== undefined): void {
    for (const network of this.#world.networks('both'))
      network.setPlugged(this.#machine.name, isPlugged);
  }

  #end(): void {
    this.#trial = null;
    this.#world.notify('trialEnded', this.#machine, this.#wired() === undefined);
  }

  #undo(): void {
    this.#end();
    this.#plug();
  }

  port(process: Process): HostNetwork {
    if (this.#trialBoot !== this.#machine.boots) this.#undo();
    /** A frozen daemon acts when it wakes, and a dead one never. */
    const later = <Result>(delayMs: number, act: () => Result): Promise<Result> =>
      pause(process, delayMs).then(act);
    return {
      inspect: () => later(50, () => this.#report()),
      reaches: (ip, mtu = 0) =>
        later(5, () => {
          const on = this.#wired();
          const isThere = ip === gateway || /^192\.0\.2\.[1-7]\d$/.test(ip);
          return (
            on !== undefined && isThere && mtu <= Math.min(this.switchMtu, mtuOf(this.live, on))
          );
        }),
      begin: (trial) => later(50, () => this.#begin(trial)).then(() => pause(process, switchMs)),
      keep: (id) =>
        later(50, () => {
          if (this.#trial?.id !== id) return false;
          Object.assign(this, { kept: this.#trial.wanted, keptChange: id, isForeign: false });
          this.#end();
          return true;
        }),
      rollBack: () => later(50, () => void (this.#trial && this.#undo())),
      keptChange: async () => this.keptChange,
    };
  }

  #begin(trial: NetworkTrial): void {
    const { time } = this.#world;
    this.#trial = trial;
    this.#trialBoot = this.#machine.boots;
    this.#world.notify('trialBegan', this.#machine, trial);
    this.#plug(trial.isHarmless && this.#wired() !== undefined);
    time.after(switchMs, () => this.#plug());
    time.after(trial.limitMs, () => void (this.#trial === trial && this.#undo()));
  }

  #report(): NetworkReport {
    const { live, kept, isForeign } = this;
    const links = [...new Set([...portNames, ...Object.keys(live)])].map(
      (name, index): HostLink => {
        const it = live[name] ?? { type: 'port', mac: this.#macOf(name) };
        const isWired = it.type === 'port' && name !== 'eno3';
        return {
          name,
          type: it.type,
          mac: it.type === 'port' ? it.mac : null,
          master: masterOf(live, name) ?? null,
          lower: it.type === 'vlan' ? it.on : null,
          link: name in live ? 'up' : 'off',
          speedMbps: it.type === 'port' && name in live ? 10_000 : null,
          mtu: mtuOf(live, name),
          maxMtu: it.type === 'port' ? 9216 : null,
          addresses: it.addresses ?? [],
          vlans: it.type === 'bridge' ? (it.vlans ?? []) : [],
          neighbour: isWired ? { name: `switch${index + 1}`, port: `Eth1/${this.#number}` } : null,
          managedBy: name in live ? (isForeign ? 'ifupdown' : 'holdfast') : null,
          extras: [],
          ...(it.type === 'bond' && { bond: settingsOf(it) }),
        };
      },
    );
    const layouts = isForeign ? { kept: {}, found: kept } : { kept, found: {} };
    const gateways = Object.values(live).flatMap((it) => it.gateways ?? []);
    const sound = {
      problem: null,
      isDamaged: false,
      strays: [],
      lacks: [],
      resolver: 'systemd-resolved',
    } as const;
    return { ...sound, links, gateways, ...layouts };
  }
}
