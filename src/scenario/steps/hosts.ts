// Steps that stop, stall and start hosts and their daemons.

import { limits } from '../../model/limits.ts';
import { offsetText } from '../../model/monitoring/clocks.ts';
import { durationAt } from '../../yaml/scalars.ts';
import { integer, oneOf } from '../fields.ts';
import { timeText } from '../values.ts';
import { at, during, itsHost, simulatorStep, step } from './definition.ts';
import { duration, forMs, host, key, named, optional, via, withDefault } from './keys.ts';

/** The control thread or the I/O worker that stalls alone. */
const thread = key<'control' | number>((place) =>
  place.number() == null ? oneOf('control')(place) : integer(0, limits.maxWorkers - 1)(place),
);
const maxClockErrorMs = 10_000 * 86_400_000;
const restartTime = withDefault(duration(limits.minRestartMs), limits.defaultRestartMs);

/** Unlike other durations it sets no timer, and so may be years. */
const clockError = optional(
  key<number>((place) => {
    const ms = durationAt(place);
    return ms === undefined || ms <= maxClockErrorMs ? ms : place.expected('at most 10000d');
  }, timeText),
  0,
);

function stalled(thread: 'control' | number | undefined): string {
  if (thread === undefined) return 'the daemon';
  return thread === 'control' ? 'the control thread' : `I/O worker ${thread}`;
}

export const hostSteps = {
  crash: step({
    keys: { host },
    text: ({ host }) => `${host} loses its power`,
    affects: itsHost,
    apply: ({ host }, stage) => stage.host(host).cutPower(),
  }),
  boot: step({
    keys: { host },
    text: ({ host }) => `${host} has power again`,
    apply: ({ host }, stage) => stage.host(host).powerOn(),
  }),
  stopDaemon: step({
    keys: { host },
    text: ({ host }) => `the daemon of ${host} is killed`,
    affects: itsHost,
    apply: ({ host }, stage) => stage.host(host).killDaemon(),
  }),
  startDaemon: step({
    keys: { host },
    text: ({ host }) => `the daemon of ${host} is started`,
    apply: ({ host }, stage) => stage.host(host).startDaemon(),
  }),
  restartDaemon: step({
    keys: { host },
    text: ({ host }) => `the daemon of ${host} is restarted`,
    affects: itsHost,
    apply: ({ host }, stage) => stage.host(host).restartDaemon(),
  }),
  killKeeper: step({
    keys: { host },
    text: ({ host }) => `the keeper of ${host} is killed`,
    apply: ({ host }, stage) => stage.host(host).killKeeper(),
  }),
  prepareRestart: step({
    keys: { host, forMs: named('for', restartTime) },
    text: ({ host, forMs }) =>
      `an administrator prepares ${host}${during(forMs)} without its daemon`,
    async request({ forMs }, manager) {
      const { vms } = await manager.prepareRestart(forMs);
      const texts = vms.map(({ name, problem }) =>
        problem === null ? `${name} is prepared` : `${name} is not prepared: ${problem}`,
      );
      return texts.length === 0 ? 'there are no VMs' : texts.join('; ');
    },
  }),
  fenceAgent: simulatorStep({
    keys: { host },
    text: ({ host }) => `an administrator gives ${host} a fence agent`,
    apply: ({ host }, stage) => stage.host(host).addFenceAgent(),
  }),
  confirmOff: simulatorStep({
    keys: { host, via },
    text: ({ host, via }) => `an administrator states that ${host} is off${at(via)}`,
    request: async ({ host }, manager) => {
      const { vms } = await manager.confirmOff(host);
      return `that frees ${vms.join(', ') || 'no VM'}`;
    },
  }),
  removeHost: simulatorStep({
    keys: { host, via },
    text: ({ host, via }) => `an administrator removes ${host} from the cluster${at(via)}`,
    request: ({ host }, manager) => manager.removeHost(host).then(() => `${host} is removed`),
  }),
  freeze: step({
    keys: { host, forMs, thread: optional(thread) },
    text: ({ host, forMs, thread }) => `${stalled(thread)} of ${host} stalls${during(forMs)}`,
    affects: itsHost,
    apply: ({ host, forMs, thread }, stage) => stage.freezeDaemon(host, forMs, thread),
    notInLab: ({ thread }) =>
      thread === undefined ? null : 'only the simulator can stall one thread',
  }),
  setClock: simulatorStep({
    keys: { host, aheadMs: named('ahead', clockError), behindMs: named('behind', clockError) },
    problem: ({ aheadMs, behindMs }) =>
      aheadMs > 0 && behindMs > 0 ? { key: 'behind', text: 'cannot be given with ahead' } : null,
    text: ({ host, aheadMs, behindMs }) =>
      `the clock of ${host} is set ${aheadMs === behindMs ? 'right' : offsetText(aheadMs - behindMs)}`,
    apply: ({ host, aheadMs, behindMs }, stage) => stage.host(host).setClock(aheadMs - behindMs),
  }),
  /** The guests resume first, before their guards can pause them. */
  freezeHost: simulatorStep({
    keys: { host, forMs },
    text: ({ host, forMs }) => `${host} freezes${during(forMs)}, with its guests and their guards`,
    affects: itsHost,
    apply: ({ host, forMs }, stage) => stage.host(host).freezeFor(forMs),
  }),
};

export const shutdownSteps = {
  /** The host is drained, and then powers off. */
  shutdown: step({
    keys: { host },
    text: ({ host }) => `the operating system of ${host} shuts down`,
    affects: itsHost,
    apply: ({ host }, stage) => stage.host(host).shutDown(),
  }),
  /** Stops all guests of the cluster. The hosts keep running. */
  shutdownCluster: step({
    keys: { via: host },
    text: ({ via }) => `an administrator shuts the cluster down${at(via)}`,
    async request(_, { shutdown }) {
      const names = (await shutdown.cluster()).vms.map(({ name }) => name).join(', ');
      return names === '' ? 'no guest runs' : `these guests still run: ${names}`;
    },
  }),
};
