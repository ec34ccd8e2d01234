// Checks the ports of a guest on a test's private networks, into which no host has a route. The guest's host attaches a
// `Neighbour` to each card's bridge, for as long as it is asked.

import { HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { isTestBridge } from '../../../model/network/private-networks.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type { BridgePort } from '../../../ports/private-bridges.ts';
import type { CardFindings } from '../../../schema/import/trial.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { hostOf } from '../../services/vm/views.ts';
import type { TrialMessages } from './messages.ts';
import { Neighbour, type Wanted } from './neighbour.ts';

const readMs = 100;
/** Guests' firewalls limit the rate of new connections. */
const roundMs = 2000;
const idleMs = 20_000;
const requestTimeoutMs = 10_000;

interface Watch {
  readonly cards: { readonly neighbour: Neighbour; readonly port: BridgePort }[];
  readonly vm: VmId;
  nextRoundMs: number;
}

export class PortChecks {
  readonly #context: VmContext;
  readonly #network: AnyNetwork<TrialMessages>;
  readonly #watches = new Map<VmId, Promise<Watch>>();
  readonly #keepReading: (watch: Watch) => void;

  constructor(context: VmContext) {
    this.#context = context;
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('importTrial.checkPorts', (wanted) => this.#checkHere(wanted.vm, wanted));
    this.#keepReading = context.jobs.addEach('port-checks', (watch: Watch) => ({
      vm: watch.vm,
      intervalMs: readMs,
      run: () => this.#read(watch),
    }));
    context.onStop(() => {
      for (const opening of this.#watches.values())
        opening.then((watch) => this.#close(watch)).catch(() => undefined);
    });
  }

  async check(vm: VmId, wanted: Wanted): Promise<readonly CardFindings[]> {
    const { views, self } = this.#context;
    const host = hostOf(views, views.find(vm));
    if (host === null) throw new HoldfastError('unreachable', 'no reachable host runs it');
    if (host === self) return this.#checkHere(vm, wanted);
    return this.#network.ask(host, 'importTrial.checkPorts', { ...wanted, vm }, requestTimeoutMs);
  }

  async #checkHere(vm: VmId, wanted: Wanted): Promise<readonly CardFindings[]> {
    const { clock, views } = this.#context;
    const view = views.find(vm);
    const watch = await this.#watches.getOrInsertComputed(vm, () => this.#open(view));
    if (clock.now() >= watch.nextRoundMs) {
      watch.nextRoundMs = clock.now() + roundMs;
      for (const { neighbour, port } of watch.cards)
        for (const frame of neighbour.round(wanted)) port.send(frame);
    }
    return watch.cards.map(({ neighbour }) => neighbour.findings);
  }

  async #open({ vm, spec }: VmView): Promise<Watch> {
    const { privateBridges, random } = this.#context;
    const watch: Watch = { vm, cards: [], nextRoundMs: 0 };
    // The cards share it, because a guest may answer through another card than it was asked on.
    const id = random.id();
    try {
      for (const nic of spec.nics ?? []) {
        if (!isBridged(nic) || !isTestBridge(nic.bridge) || privateBridges === undefined) continue;
        const port = await privateBridges.attach(nic.bridge);
        watch.cards.push({ neighbour: new Neighbour(nic, id), port });
      }
    } catch (error) {
      this.#close(watch);
      throw error;
    }
    this.#keepReading(watch);
    return watch;
  }

  #read(watch: Watch): 'idle' | undefined {
    const { clock, runner } = this.#context;
    if (runner.guest(watch.vm) === null || clock.now() > watch.nextRoundMs + idleMs)
      return this.#close(watch);
    const frames = watch.cards.flatMap(({ port }) => port.receive());
    for (const { neighbour, port } of watch.cards)
      for (const answer of frames.map((one) => neighbour.hear(one))) if (answer) port.send(answer);
    return undefined;
  }

  #close({ vm, cards }: Watch): 'idle' {
    this.#watches.delete(vm);
    for (const { port } of cards.splice(0)) port.close();
    return 'idle';
  }
}
