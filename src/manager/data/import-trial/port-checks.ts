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

export type PortChecks = ReturnType<typeof createPortChecks>;

export function createPortChecks(context: VmContext) {
  const { clock, views, privateBridges, random, runner, self } = context;
  const watches = new Map<VmId, Promise<Watch>>();
  const network = new AnyNetwork<TrialMessages>(context.peers);
  network.serve('importTrial.checkPorts', (wanted) => checkHere(wanted.vm, wanted));
  const keepReading = context.jobs.addEach('port-checks', (watch: Watch) => ({
    vm: watch.vm,
    intervalMs: readMs,
    run: () => read(watch),
  }));
  context.onStop(() => {
    for (const opening of watches.values())
      opening.then((watch) => close(watch)).catch(() => undefined);
  });

  async function checkHere(vm: VmId, wanted: Wanted): Promise<readonly CardFindings[]> {
    const view = views.find(vm);
    const watch = await watches.getOrInsertComputed(vm, () => open(view));
    if (clock.now() >= watch.nextRoundMs) {
      watch.nextRoundMs = clock.now() + roundMs;
      for (const { neighbour, port } of watch.cards)
        for (const frame of neighbour.round(wanted)) port.send(frame);
    }
    return watch.cards.map(({ neighbour }) => neighbour.findings);
  }

  async function open({ vm, spec }: VmView): Promise<Watch> {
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
      close(watch);
      throw error;
    }
    keepReading(watch);
    return watch;
  }

  function read(watch: Watch): 'idle' | undefined {
    if (runner.guest(watch.vm) === null || clock.now() > watch.nextRoundMs + idleMs)
      return close(watch);
    const frames = watch.cards.flatMap(({ port }) => port.receive());
    for (const { neighbour, port } of watch.cards)
      for (const answer of frames.map((one) => neighbour.hear(one))) if (answer) port.send(answer);
    return undefined;
  }

  function close({ vm, cards }: Watch): 'idle' {
    watches.delete(vm);
    for (const { port } of cards.splice(0)) port.close();
    return 'idle';
  }

  return {
    async check(vm: VmId, wanted: Wanted): Promise<readonly CardFindings[]> {
      const host = hostOf(views, views.find(vm));
      if (host === null) throw new HoldfastError('unreachable', 'no reachable host runs it');
      if (host === self) return checkHere(vm, wanted);
      return network.ask(host, 'importTrial.checkPorts', { ...wanted, vm }, requestTimeoutMs);
    },
  };
}
