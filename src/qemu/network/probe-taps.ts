// The probe ports on Linux: a tap of the daemon's own on each bridge, which is a tagged member of the VLANs in use. Its
// frames pass the bridge's VLAN filter as a guest's do. A tap is made again whenever anything about it should change.

import { createHash } from 'node:crypto';
import type { HostId } from '../../model/ids.ts';
import { OwnTap } from '../../platform/linux/tap.ts';
import { runTool } from '../../platform/tool.ts';
import type { ProbeFrame, ProbePorts } from '../../ports/hypervisor/probe-ports.ts';
import type { DriverEnvironment } from '../environment.ts';
import { BridgeWatch } from './bridge-watch.ts';
import type { Bridge, Link } from './links.ts';
import { decodeProbe, encodeProbe, frameBytes, probeAddress, probeFilter } from './probe-frames.ts';
import { attachTap } from './taps.ts';
import { Uplinks } from './uplinks.ts';

export interface ProbeTapsOptions extends Pick<DriverEnvironment, 'clock' | 'log'> {
  readonly clusterId: string;
  readonly host: HostId;
}

/** What a bridge that has no fault should get. */
interface Plan {
  readonly bridge: Bridge;
  readonly vlans: readonly number[];
  /** None: the bridge leads nowhere. It needs no tap, and all its probes are lost. */
  readonly uplinks: readonly Link[];
  /** Equal for plans that give the same tap. */
  readonly key: string;
}

interface Port extends Plan {
  readonly name: string;
  readonly address: Buffer;
  readonly tap: OwnTap;
  readonly madeAtMs: number;
}

const queueFrames = 4096;
/** The kernel frees the slots of a queue in batches, so it drops frames before all are in use. */
const nearlyFullFrames = queueFrames - 64;
/** By then the list of interfaces shows a new tap. A failure is retried after the same time. */
const settleMs = 10_000;

export async function openProbeTaps(options: ProbeTapsOptions): Promise<ProbePorts> {
  return new ProbeTaps(options, await BridgeWatch.shared());
}

class ProbeTaps implements ProbePorts {
  readonly #options: ProbeTapsOptions;
  readonly #watch: BridgeWatch;
  readonly #uplinks = new Uplinks();
  readonly #ports = new Map<string, Port>();
  readonly #retryAtMs = new Map<string, number>();
  readonly #warnings = new Set<string>();
  #wanted: ReadonlyMap<string, readonly number[]> = new Map();
  #plans = new Map<string, Plan>();
  #planned: BridgeWatch['links'] | null = null;
  #isChanging = false;

  constructor(options: ProbeTapsOptions, watch: BridgeWatch) {
    this.#options = options;
    this.#watch = watch;
    watch.listen(() => void this.#follow());
  }

  want(vlans: ReadonlyMap<string, readonly number[]>): void {
    if (JSON.stringify([...vlans]) === JSON.stringify([...this.#wanted])) return;
    this.#wanted = vlans;
    this.#planned = null;
    void this.#follow();
  }

  vlansOf(bridge: string): readonly number[] {
    const plan = this.#plans.get(bridge);
    if (plan?.uplinks.length === 0) return plan.vlans;
    const port = this.#ports.get(bridge);
    if (port === undefined || port.key !== plan?.key) return [];
    const link = this.#watch.links.get(port.name);
    return link?.master === bridge && link.isForwarding ? port.vlans : [];
  }

  mtuOf(bridge: string): number {
    const port = this.#ports.get(bridge);
    const own = this.#watch.links.get(port?.name ?? '')?.mtu ?? 0;
    return Math.min(own, Math.max(0, ...(port?.uplinks ?? []).map(({ mtu }) => mtu)));
  }

  send(bridge: string, host: HostId, frame: ProbeFrame, isBroadcast: boolean): void {
    const port = this.#ports.get(bridge);
    if (port === undefined) return;
    const to = probeAddress(this.#options.clusterId, host, bridge);
    const { tagType } = port.bridge;
    port.tap.write(encodeProbe(frame, { from: port.address, to, isBroadcast, tagType }));
  }

  receive(bridge: string): ReturnType<ProbePorts['receive']> {
    const port = this.#ports.get(bridge);
    const frames: ProbeFrame[] = [];
    if (port === undefined) return { frames, isComplete: true };
    const { tagType, filtersVlans, defaultVlan } = port.bridge;
    const buffer = Buffer.alloc(frameBytes);
    for (let count = 0; count < queueFrames; count++) {
      const length = port.tap.read(buffer);
      if (length === 0) return { frames, isComplete: count < nearlyFullFrames };
      const frame = decodeProbe(buffer.subarray(0, length), port.address, tagType);
      if (frame === null) continue;
      frames.push(frame);
      // The default VLAN leaves the bridge untagged, also for cards that name it.
      if (frame.vlan === 0 && filtersVlans && port.vlans.includes(defaultVlan))
        frames.push({ ...frame, vlan: defaultVlan });
    }
    return { frames, isComplete: false };
  }

  #plan(): void {
    const { links, bridges } = this.#watch;
    if (links === this.#planned) return;
    this.#planned = links;
    this.#plans = new Map();
    const health = this.#uplinks.judge([...links.values()], new Set(this.#wanted.keys()));
    for (const bridge of bridges) {
      const { name, index, mtu, filtersVlans, defaultVlan, tagType } = bridge;
      const vlans = (this.#wanted.get(name) ?? []).filter((vlan) => vlan === 0 || filtersVlans);
      const { cause, uplinks: names = [] } = health.get(name) ?? {};
      if (vlans.length === 0 || cause !== null) continue;
      const uplinks = names.flatMap((one) => links.get(one) ?? []);
      // A tap would keep the bridge from following its uplinks to a higher MTU.
      const ofUplinks = uplinks.map((link) => [link.index, link.mtu]);
      const key = JSON.stringify([
        index,
        mtu,
        filtersVlans,
        defaultVlan,
        tagType,
        vlans,
        ofUplinks,
      ]);
      this.#plans.set(name, { bridge, vlans, uplinks, key });
    }
  }

  async #follow(): Promise<void> {
    this.#plan();
    if (this.#isChanging) return;
    this.#isChanging = true;
    const { clock } = this.#options;
    for (const [bridge, port] of this.#ports) {
      const link = this.#watch.links.get(port.name);
      const isAttached = link?.master === bridge && link.isUp;
      const isSound = isAttached || clock.now() - port.madeAtMs < settleMs;
      if (isSound && port.key === this.#plans.get(bridge)?.key) continue;
      this.#ports.delete(bridge);
      await port.tap.close().catch(() => undefined);
    }
    for (const [bridge, plan] of this.#plans) {
      if (this.#ports.has(bridge) || plan.uplinks.length === 0) continue;
      if (clock.now() < (this.#retryAtMs.get(bridge) ?? 0)) continue;
      await this.#open(plan).catch((error: Error) => {
        this.#retryAtMs.set(bridge, clock.now() + settleMs);
        this.#warnOnce(`bridge ${bridge} cannot be probed: ${error.message}`);
      });
    }
    this.#isChanging = false;
  }

  async #open(plan: Plan): Promise<void> {
    const { clusterId, host, clock } = this.#options;
    const { name: bridge, defaultVlan } = plan.bridge;
    const address = probeAddress(clusterId, host, bridge);
    const name = `hfprobe${createHash('sha256').update(address).digest('hex').slice(0, 8)}`;
    const tap = await OwnTap.create(name);
    try {
      const indexes = plan.uplinks.map(({ index }) => index);
      if (!(await tap.setFilter(probeFilter(address, indexes))))
        this.#warnOnce(
          'the kernel allows no eBPF filter, so guests can disturb the network probes',
        );
      await runTool('ip', ['link', 'set', 'dev', name, 'txqueuelen', String(queueFrames)]);
      await attachTap({ name, bridge });
      const tagged = plan.vlans.filter((vlan) => vlan !== 0 && vlan !== defaultVlan);
      const input = tagged.map((vlan) => `vlan add dev ${name} vid ${vlan}\n`).join('');
      if (input !== '') await runTool('bridge', ['-batch', '-'], { input });
    } catch (error) {
      await tap.close();
      throw error;
    }
    this.#ports.set(bridge, { ...plan, name, address, tap, madeAtMs: clock.now() });
  }

  #warnOnce(text: string): void {
    if (!this.#warnings.has(text)) this.#options.log.warn(text);
    this.#warnings.add(text);
  }
}
