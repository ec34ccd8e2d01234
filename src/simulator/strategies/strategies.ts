// Conventional ways of doing HA, on the product's own store, networks and hosts. Either what HA sees of the storage is
// decorated, or HA itself is replaced. Everything else is the very code of the product, so that a difference in a
// comparison is due to the strategy.
//
// The parts of a host must be created again for each start of its daemon.

import { isEqual } from 'es-toolkit';
import type { HaStorage } from '../../ha/api.ts';
import { createHa } from '../../ha/ha.ts';
import type { HostParts } from '../../host/options.ts';
import { productStrategies, type Strategies } from '../../scenario/scenario.ts';
import { alwaysYes, answering, published } from './access.ts';
import { withoutAsking } from './conventional.ts';
import { createHaOnFile } from './file-ha.ts';
import { namespaceOnly } from './namespace-only.ts';
import { notifyByInterval, notifyOfObjects } from './notify.ts';
import { createPeersHa } from './peers.ts';
import { PerVmFiles } from './per-vm-file.ts';
import { PeriodicTasks } from './periodic-tasks.ts';
import type { ProtectionFile } from './protection-file.ts';
import { SegmentedFile } from './segmented-file.ts';
import { type HaOptions, type RunningHa, type Shared } from './shared.ts';
import { CentralFile, WitnessFile } from './single-file.ts';

type StrategyParts = Pick<HostParts, 'createHa'>;

/** The parts to pass to `createHost`; none for the product's own strategies. `shared` is one per cluster, see
 * `createShared`. */
export function partsFor(strategies: Strategies, shared: Shared): StrategyParts {
  return isEqual(strategies, productStrategies) ? {} : countingPartsFor(strategies, shared);
}

/** Like `partsFor`, but also counts in `shared` what the product's own HA asks for. */
export function countingPartsFor(strategies: Strategies, shared: Shared): Required<StrategyParts> {
  return { createHa: (options) => build(strategies, shared, options) };
}

function build(strategies: Strategies, shared: Shared, options: HaOptions): RunningHa {
  const tasks = new PeriodicTasks(options.clock);
  const isCoarse = strategies.accessible === 'namespace-only';
  const answers = isCoarse ? namespaceOnly(options.storage) : options.storage;
  const storage = notified(strategies.notify, counted(answers, shared));
  const peer = peerFor(strategies.access, options, storage, tasks);
  const seen = strategies.failover === 'conventional' ? withoutAsking(storage) : storage;
  const create = strategies.coordination === 'peers' ? createPeersHa : createHa;
  const inner = { ...options, storage: seen, peer };
  const everyoneLeads = strategies.coordination === 'peers';
  const file = fileFor(strategies.protection, { ...options, storage }, shared, everyoneLeads);
  const ha =
    file === null
      ? create(inner)
      : createHaOnFile(create, inner, { file, tasks, shared, everyoneLeads });
  const [start, stop] = [ha.start.bind(ha), ha.stop.bind(ha)];
  return Object.assign(ha, {
    start() {
      tasks.begin();
      start();
    },
    stop() {
      tasks.end();
      stop();
    },
  });
}

function counted(storage: HaStorage, shared: Shared): HaStorage {
  return {
    ...storage,
    accessibility(vms, scope) {
      const answers = storage.accessibility(vms, scope);
      shared.counters.accessibilityQueries += answers.size;
      return answers;
    },
  };
}

function notified(notify: Strategies['notify'], storage: HaStorage): HaStorage {
  if (notify === 'vm') return storage;
  return notify === 'object' ? notifyOfObjects(storage) : notifyByInterval(storage);
}

function peerFor(
  access: Strategies['access'],
  { peer, self }: HaOptions,
  storage: HaStorage,
  tasks: PeriodicTasks,
): HaOptions['peer'] {
  if (access === 'query') return peer;
  return answering(peer, self, access === 'publish' ? published(storage, tasks) : alwaysYes);
}

function fileFor(
  protection: Strategies['protection'],
  options: HaOptions,
  shared: Shared,
  everyoneLeads: boolean,
): ProtectionFile | null {
  const { storage } = options;
  switch (protection) {
    case 'namespace-metadata':
      return null;
    case 'central-file':
      return new CentralFile(storage);
    case 'witness-file':
      return new WitnessFile(storage, everyoneLeads);
    case 'segmented-file':
      return new SegmentedFile(options, shared);
    case 'per-vm-file':
      return new PerVmFiles(options, shared);
  }
}
