// The planted bugs in the protocol of keepers.

import type { PlantedBug } from './patch.ts';

const spares = { foundBy: ['daemon-fault-spares-guests'], daemonFaults: true } as const;
const bounded = { foundBy: ['grace-is-bounded'], daemonFaults: true } as const;

function ofTest(title: string, file = 'test/virtual/cluster/lease/keeper.test.ts') {
  return { foundBy: [], failingTest: { file, title } };
}

export const keeperBugs: readonly PlantedBug[] = [
  {
    name: 'keeper: it asks only when the daemon has ended',
    why: 'a daemon that stalls is as silent as one that has crashed',
    file: 'host/keeper/keeper.ts',
    find: 'clock.after(pulse.silentAfterMs, () => this.#fellSilent())',
    replace: 'null',
    ...spares,
    seed: 5,
  },
  {
    name: 'keeper: a hold outlasts a lease',
    why: 'a host that dies during the grace is taken over late',
    file: 'storage/lock/holds.ts',
    find: 'account.allow(nowMs, forMs,',
    replace: 'account.allow(nowMs, 5 * forMs,',
    ...bounded,
    seed: 38,
  },
  {
    name: 'keeper: the grace never ends',
    why: 'a daemon that never returns keeps its VMs down',
    file: 'model/ha/keeper.ts',
    find: 'if (atMs > this.#unneededAtMs) ofGraceMs -= ms;',
    replace: '',
    ...bounded,
    seed: 7,
  },
  {
    name: 'keeper: it holds a guest that has exited',
    why: 'nothing is left to wait for',
    file: 'host/keeper/keeper.ts',
    find: 'if (ports.hasExited(vm)) this.#locks.delete(vm);',
    replace: 'void vm;',
    ...bounded,
    seed: 40,
  },
  {
    name: 'keeper: it stops asking at the first pulse',
    why: 'a daemon that wakes lists its VMs as lapsed',
    file: 'host/keeper/keeper.ts',
    find: "if (kept.every(([, , lease]) => lease === 'renewed')) this.#endOutage();",
    replace: 'this.#endOutage();',
    ...ofTest('a daemon that has woken'),
  },
  {
    name: 'keeper: it waits for a lease that cannot be regained',
    why: 'a host that is cut off keeps its VMs down for the whole grace',
    file: 'host/keeper/keeper.ts',
    find: ' && nowMs - outage.backAtMs < pulse.regainMs',
    replace: '',
    ...ofTest('the next daemon cannot regain'),
  },
  {
    name: 'keeper: it holds a lease that the daemon withholds',
    why: 'the daemon wants another host to run the VM',
    file: 'storage/store.ts',
    find: "holder.isGivenUp(vm) ? null : 'lapsed'",
    replace: "'lapsed'",
    ...ofTest('the daemon withholds'),
  },
  {
    name: 'keeper: the grace has no budget',
    why: 'a daemon that fails again and again keeps its VMs for ever',
    file: 'model/ha/keeper.ts',
    find: 'ofBudgetMs -= ms;',
    replace: '',
    ...ofTest('fails again and again'),
  },
  {
    name: "keeper: it counts its own freeze as the daemon's silence",
    why: 'a machine that wakes loses its daemon',
    file: 'host/keeper/keeper.ts',
    find: 'Math.min(nowMs - outage.roundAtMs, maxRoundMs)',
    replace: 'nowMs - outage.roundAtMs',
    ...ofTest('wakes from a freeze'),
  },
  {
    name: 'keeper: a hold stops the transfer of a lock',
    why: 'the target of a migration has the only guest that can go on',
    file: 'storage/lock/voter.ts',
    find: 'const heldMs = isTransfer ? 0 :',
    replace: 'const heldMs =',
    ...ofTest('holds only the lock that was named', 'src/storage/lock/voter.test.ts'),
  },
];
