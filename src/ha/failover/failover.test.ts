// Tests every arrow of the flow charts on the failover machine alone. The test gives the answers.

import { describe, expect, test } from 'vitest';
import { isLongRun } from '../../../test/support/effort.ts';
import { fc } from '../../../test/support/fast-check.ts';
import { h1, h2, h3 } from '../../../test/support/records.ts';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { SilentLog } from '../../../test/support/silent-log.ts';
import type { ErrorCode } from '../../model/errors.ts';
import { epoch, type HostId, hostId, objectId, type VmId, vmId } from '../../model/ids.ts';
import { noProbe } from '../../ports/probe.ts';
import type { Accessibility } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { Condition } from '../membership/membership.ts';
import type { Target } from '../placement/placement.ts';
import { RuleCheck, type RuledVm } from '../placement/rule-check.ts';
import type { AttemptsToSave } from './attempts.ts';
import type { Candidate } from './candidate.ts';
import { Failover } from './failover.ts';
import type { Action, LockView, Note, World } from './io.ts';

const MiB = 2 ** 20;
const v = vmId('v');

class Bench implements World {
  nowMs = 0;
  hidden = new Set<VmId>();
  locks = new Map<VmId, LockView>();
  rooms: Target[];
  data = new Map<VmId, HostId[]>();
  conditions = new Map<HostId, Condition>();
  notes: Note[] = [];
  saves: AttemptsToSave[] = [];
  todo: Action[] = [];
  wanted: Candidate[] = [];
  readonly machine = new Failover(this, () => 4000, new SeededRandom(1), new SilentLog(), noProbe);

  accessibility = (vms: readonly VmId[]) =>
    new Map(vms.map((vm) => [vm, this.#access(vm)] as const));
  lock = (vm: VmId) => this.locks.get(vm) ?? null;
  targets = () => this.rooms;
  dataHosts = (vm: VmId) => this.data.get(vm) ?? [];
  /** Names of VMs that run. */
  up = new Set<string>();
  isProtected = true;
  /** VMs with rules that are not under failover. */
  others: RuledVm[] = [];
  /** VMs that the host which lists them is still starting. */
  starting = new Set<VmId>();
  stopping = new Set<VmId>();
  listedState: World['listedState'] = (vm) =>
    this.starting.has(vm) ? 'starting' : this.stopping.has(vm) ? 'stopping' : 'running';
  unmetDependency = ({ after = [] }: Candidate) => after.find((name) => !this.up.has(name)) ?? null;
  rules: World['rules'] = (vms, locate) =>
    new RuleCheck([...this.others, ...vms.map((it) => ({ ...it, hosts: locate(it.vm) ?? [] }))]);
  condition = (host: HostId) => this.conditions.get(host) ?? 'linked';

  constructor(rooms = [room('h1'), room('h2')]) {
    this.rooms = rooms;
  }

  #access(vm: VmId): Accessibility {
    if (!this.hidden.has(vm)) return { accessible: true };
    return { accessible: false, object: objectId('o'), hosts: [], text: `${vm} lacks a majority` };
  }

  want(...candidates: Candidate[]): this {
    this.wanted = candidates;
    this.machine.compare(candidates, () => null, this.nowMs);
    return this.go();
  }

  runs(vm: VmId, on: string): this {
    this.wanted = this.wanted.filter((it) => it.vm !== vm);
    this.machine.compare(this.wanted, (it) => (it === vm ? hostId(on) : null), this.nowMs);
    return this.go();
  }

  go(ms = 0): this {
    this.nowMs += ms;
    for (const action of this.machine.advance(this.nowMs)) {
      if (action.kind === 'note') this.notes.push(action.note);
      else if (action.kind === 'save') this.saves.push(action.save);
      else this.todo.push(action);
    }
    return this;
  }

  take<Kind extends Action['kind']>(kind: Kind): Extract<Action, { kind: Kind }>[] {
    const taken = this.todo.filter((it) => it.kind === kind) as Extract<Action, { kind: Kind }>[];
    this.todo = this.todo.filter((it) => it.kind !== kind);
    return taken;
  }

  lockAnswer(remainingMs: number, holder: HostId | null = h1): this {
    for (const { vm } of this.take('askLock')) {
      const status = { holder, epoch: epoch(1), isProtected: this.isProtected, remainingMs };
      this.machine.lockAnswered(vm, { ok: true, status }, this.nowMs);
    }
    return this.go();
  }

  /** `hosts`: those that can reach the VMs; absent: all can. */
  reachAnswer(hosts?: readonly HostId[], silent: readonly HostId[] = []): this {
    for (const { question, vms, hosts: asked } of this.take('askReach')) {
      const canReach = (host: HostId) => hosts?.includes(host) !== false;
      const answers = asked
        .filter((host) => !silent.includes(host))
        .map((host) => [host, new Set(canReach(host) ? vms : [])] as const);
      this.machine.reachAnswered(question, new Map(answers), this.nowMs);
    }
    return this.go();
  }

  startAnswer(code?: ErrorCode): this {
    for (const { vm } of this.take('start')) {
      const result =
        code === undefined
          ? { ok: true as const }
          : { ok: false as const, code, text: `says ${code}` };
      this.machine.startAnswered(vm, result, this.nowMs);
    }
    return this.go();
  }

  /** Goes straight to the order to start. */
  toStart(): this {
    return this.lockAnswer(0).reachAnswer();
  }

  waits(): string[] {
    return this.machine.waiting().map((it) => `${it.vm} ${it.reason}: ${it.text}`);
  }

  said(type: Note['type']): number {
    return this.notes.filter((note) => note.type === type).length;
  }
}

function room(host: string, freeMiB = 8192): Target {
  const memory = { memoryBytes: 8192 * MiB, freeMemoryBytes: freeMiB * MiB };
  return { host: hostId(host), cpus: 4, ...memory, usedCpus: 0, running: [], reachableHosts: 3 };
}

function candidate(
  name: string,
  more: Partial<Candidate> & { memoryMiB?: number } = {},
): Candidate {
  const { memoryMiB = 1024, ...rest } = more;
  return {
    vm: vmId(name),
    name,
    priority: 'medium',
    cpus: 1,
    from: hostId('h9'),
    memoryBytes: memoryMiB * MiB,
    epoch: epoch(1),
    failedAtMs: 0,
    prefer: null,
    isCutOff: false,
    hasHung: false,
    hasLeaseLapsed: false,
    isLastKnown: false,
    ...rest,
  };
}

const several = (count: number, more: Parameters<typeof candidate>[1] = {}) =>
  Array.from({ length: count }, (_, index) => candidate(`v${index}`, more));

describe('locks', () => {
  test('free -> restart list -> placed -> started -> done', () => {
    const it = new Bench().want(candidate('v')).toStart();
    const lock = { holder: h1, remainingMs: 0 };
    expect(it.take('start')).toMatchObject([{ vm: v, host: h1, candidate: { name: 'v' }, lock }]);
    it.machine.startAnswered(v, { ok: true }, 10);
    it.runs(v, 'h1');
    expect(it.machine.stageOf(v)).toBeNull();
    expect(it.notes.map((note) => note.type)).toEqual([
      'detected',
      'lockFree',
      'accessible',
      'placed',
      'started',
      'over',
    ]);
  });

  test('live -> wait list for the remaining time -> asked again', () => {
    const it = new Bench();
    it.locks.set(v, { holder: h1, epoch: epoch(1), holderIs: 'silent' });
    it.want(candidate('v')).lockAnswer(1500);
    expect(it.waits()).toEqual(['v lock: the lease of h1 has not expired yet']);
    expect(it.said('detected')).toBe(1);
    expect(it.go(1499).take('askLock')).toEqual([]);
    expect(it.go(1).take('askLock')).toHaveLength(1);
  });

  test('live with a host that only storage reaches: held, and no failure is announced', () => {
    const it = new Bench();
    it.locks.set(v, { holder: h1, epoch: epoch(1), holderIs: 'elsewhere' });
    it.want(candidate('v')).lockAnswer(4000).go(4000).lockAnswer(3900);
    expect(it.waits()[0]).toContain('running on h1, in another partition');
    expect(it.said('detected') + it.said('failed')).toBe(0);
    expect(it.said('waiting')).toBe(1);
    expect(it.go(haLimits.heldLockPollMs).take('askLock')).toEqual([]); // the directory is enough: no voters are asked
    it.locks.set(v, { holder: h1, epoch: epoch(1), holderIs: 'silent' }); // then h1 dies
    it.go(haLimits.heldLockPollMs).lockAnswer(1500);
    const [detected] = it.notes.filter((note) => note.type === 'detected');
    expect(detected).toMatchObject({ atMs: it.nowMs, candidate: { failedAtMs: it.nowMs - 2500 } });
  });

  test('given back while waited for -> asked again', () => {
    const it = new Bench();
    it.locks.set(v, { holder: h1, epoch: epoch(1), holderIs: 'here' });
    it.want(candidate('v')).lockAnswer(4000);
    it.locks.set(v, { holder: null, epoch: epoch(1), holderIs: 'silent' });
    expect(it.go(haLimits.lockPollMs).lockAnswer(0, null).take('askReach')).toHaveLength(1);
  });

  test('voters not to be reached -> wait list for storage; other trouble -> retry', () => {
    const it = new Bench().want(candidate('v'));
    it.hidden.add(v);
    it.take('askLock');
    it.machine.lockAnswered(v, { ok: false, code: 'inaccessible', text: 'no' }, 0);
    expect(it.waits()).toEqual(['v storage: v lacks a majority']);
    it.hidden.clear();
    it.machine.storageChanged([v]);
    it.go();
    it.take('askLock');
    it.machine.lockAnswered(v, { ok: false, code: 'timeout', text: 'slow' }, 0);
    expect(it.waits()[0]).toContain('v retry');
    expect(it.go(haLimits.retry.minMs).take('askLock')).toHaveLength(1);
  });

  test('voters never reached -> wait list without an alarm, until they say that the lock is free', () => {
    const it = new Bench().want(candidate('v', { isLastKnown: true }));
    it.hidden.add(v);
    it.take('askLock');
    it.machine.lockAnswered(v, { ok: false, code: 'inaccessible', text: 'no' }, 0);
    it.go();
    expect(it.waits()).toEqual(['v storage: v lacks a majority']);
    expect(it.notes).toEqual([]);
    it.hidden.clear();
    it.machine.storageChanged([v]);
    it.go().lockAnswer(0).go();
    expect([it.said('detected'), it.said('lockFree')]).toEqual([1, 1]);
  });

  test('live elsewhere is not yet renewed where the first question had no answer', () => {
    const it = new Bench().want(candidate('v', { isLastKnown: true }));
    it.machine.lockAnswered(v, { ok: false, code: 'inaccessible', text: 'no' }, 0);
    it.locks.set(v, { holder: h1, epoch: epoch(1), holderIs: 'elsewhere' });
    it.go(haLimits.retry.minMs).lockAnswer(4000);
    expect(it.waits()).toEqual(['v lock: the lease of h1 has not expired yet']);
  });

  test('the object is gone -> dropped', () => {
    const it = new Bench().want(candidate('v'));
    it.machine.lockAnswered(v, { ok: false, code: 'unknown-vm', text: 'gone' }, 0);
    expect(it.machine.stageOf(v)).toBe('dismissed');
  });

  test('only so many are asked about at once', () => {
    const many = Array.from({ length: 100 }, (_, index) => candidate(`v${index + 100}`));
    const it = new Bench().want(...many);
    expect(it.take('askLock')).toHaveLength(haLimits.lockQueriesInFlight);
    it.machine.lockAnswered(vmId('v100'), { ok: false, code: 'timeout', text: '' }, 0);
    expect(it.go().take('askLock')).toHaveLength(1);
  });
});

describe('accessibility', () => {
  test('inaccessible -> wait list -> notice -> restart list', () => {
    const it = new Bench();
    it.hidden.add(v);
    it.want(candidate('v')).lockAnswer(0);
    expect(it.waits()).toEqual(['v storage: v lacks a majority']);
    it.machine.storageChanged([v]);
    it.go();
    expect(it.machine.waiting()).toHaveLength(1); // the notice was about something else
    it.hidden.clear();
    it.machine.storageChanged(null); // null is the weak form: some object changed
    expect(it.go().lockAnswer(0).take('askReach')).toHaveLength(1);
  });

  test('a lock that was free before the wait is asked for again: voters that are back protect it anew', () => {
    const it = new Bench();
    it.hidden.add(v);
    it.want(candidate('v')).lockAnswer(0);
    it.hidden.clear();
    it.machine.storageChanged([v]);
    expect(it.go().lockAnswer(4000).take('askReach')).toEqual([]);
    expect(it.machine.waiting()).toMatchObject([{ reason: 'lock' }]);
  });

  test('a lost notice costs time only', () => {
    const it = new Bench();
    it.hidden.add(v);
    it.want(candidate('v')).lockAnswer(0);
    it.hidden.clear();
    expect(it.go(haLimits.slowPollMs).lockAnswer(0).take('askReach')).toHaveLength(1);
  });

  test('only targets that reach it are chosen; none does -> wait list for storage', () => {
    const it = new Bench().want(candidate('v')).lockAnswer(0).reachAnswer([h2]);
    expect(it.take('start')).toMatchObject([{ host: 'h2' }]);
    const other = new Bench().want(candidate('v')).lockAnswer(0).reachAnswer([]);
    expect(other.waits()).toEqual(['v storage: none of h1, h2 can reach all its objects']);
    expect(other.go(haLimits.retry.minMs).lockAnswer(0).take('askReach')).toHaveLength(1);
  });
});

describe('placement', () => {
  test('while all that can reach them are busy nobody is asked again', () => {
    const it = new Bench().want(...several(40));
    while (it.lockAnswer(0).todo.some(({ kind }) => kind === 'askLock'));
    it.reachAnswer([h1]);
    expect(it.take('start').length).toBeLessThan(40);
    expect(it.go(10).take('askReach')).toEqual([]);
  });

  test('data locality first, then load; the host of a guest that ended by itself before both', () => {
    const it = new Bench([room('h1', 4000), room('h2', 8000), room('h3', 2000)]);
    it.data.set(v, [hostId('h3'), h1]);
    it.want(candidate('v')).toStart();
    expect(it.take('start')).toMatchObject([{ host: 'h1' }]);
    const local = new Bench().want(candidate('v', { prefer: h2 })).toStart();
    expect(local.take('start')).toMatchObject([{ host: 'h2' }]);
  });

  test('no place -> waits for capacity until a host has more room', () => {
    const it = new Bench([room('h1', 512)]);
    it.want(candidate('v')).lockAnswer(0);
    expect(it.waits()[0]).toContain('v capacity: no host that reaches its objects has 1GiB');
    expect(it.go(1000).todo).toEqual([]);
    it.rooms = [room('h1', 512), room('h2', 2048)];
    it.go().reachAnswer();
    expect(it.take('start')).toMatchObject([{ host: 'h2' }]);
  });

  test('the room of those that reach it counts, and what was ordered is taken', () => {
    const it = new Bench([room('h1', 1500), room('h2', 9000)]);
    it.want(candidate('a'), candidate('b')).lockAnswer(0).reachAnswer([h1]);
    expect(it.take('start')).toMatchObject([{ vm: 'a', host: 'h1' }]);
    expect(it.waits()[0]).toContain('b capacity');
  });

  test('who does not say in time whether it can reach it is asked again', () => {
    const it = new Bench([room('h1', 512), room('h2', 9000)]);
    it.want(candidate('v')).lockAnswer(0).reachAnswer([h1], [h2]);
    expect(it.waits()[0]).toContain('v retry: h2 did not confirm in time');
    expect(it.go(haLimits.retry.minMs).reachAnswer().take('start')).toMatchObject([{ host: 'h2' }]);
  });

  test('in order of priority', () => {
    const it = new Bench([room('h1', 1500)]);
    it.want(candidate('a', { priority: 'low' }), candidate('b', { priority: 'highest' })).toStart();
    expect(it.take('start')).toMatchObject([{ vm: 'b' }]);
    expect(it.waits()[0]).toContain('a capacity');
  });

  test('four starts at once per host at first, more after quick ones; the others keep their turn', () => {
    const it = new Bench([room('h1')]);
    it.want(...several(8)).toStart();
    const first = it.take('start');
    expect(first).toHaveLength(4);
    expect(it.waits()).toEqual([]);
    it.machine.startAnswered(first[0]?.vm as VmId, { ok: true }, 0);
    expect(it.go().reachAnswer().take('start')).toHaveLength(2);
  });

  test('a batch does not wait for starts that hang', () => {
    const it = new Bench([room('h1')]);
    it.want(...several(20, { memoryMiB: 64 })).toStart();
    const batch = it.startAnswer().reachAnswer().take('start');
    expect(batch).toHaveLength(8);
    it.machine.startAnswered(batch[0]?.vm as VmId, { ok: true }, 0);
    expect(it.go().reachAnswer().take('start')).toEqual([]);
    it.go(haLimits.slowStartMs + 1);
    expect(it.reachAnswer().take('start')).toHaveLength(2);
  });
});

describe('VMs that are planned together', () => {
  const hostsOf = (it: Bench) => it.take('start').map(({ host }) => host);

  test('a VM waits for the host of its affinity while that is at its limit of starts', () => {
    const it = new Bench().want(...several(5, { affinity: { hosts: ['h2'] } })).toStart();
    expect(hostsOf(it)).toEqual([h2, h2, h2, h2]);
    it.machine.startAnswered(vmId('v0'), { ok: true }, 0);
    expect(hostsOf(it.go())).toEqual([h2]);
  });

  test('it goes elsewhere once the starts on that host time out', () => {
    const it = new Bench().want(...several(5, { affinity: { hosts: ['h2'] } })).toStart();
    it.take('start');
    it.go(haLimits.startTimeoutMs);
    it.machine.startAnswered(vmId('v0'), { ok: false, code: 'timeout', text: '' }, it.nowMs);
    expect(hostsOf(it.go().reachAnswer())).toEqual([h1]);
  });

  test('it waits for a busy host rather than join its anti-affinity group', () => {
    const it = new Bench();
    it.others = [{ vm: vmId('o'), name: 'o', separate: 'x', hosts: [h1] }];
    it.want(...several(4, { affinity: { hosts: ['h2'] } }), candidate('w', { separate: 'x' }));
    expect(hostsOf(it.toStart())).toEqual([h2, h2, h2, h2]);
    it.machine.startAnswered(vmId('v0'), { ok: true }, 0);
    expect(it.go().take('start')).toMatchObject([{ vm: 'w', host: h2 }]);
  });

  test('it does not wait for a busy host that only has its data', () => {
    const it = new Bench();
    it.dataHosts = () => [h2];
    expect(hostsOf(it.want(...several(5)).toStart())).toEqual([h2, h2, h2, h2, h1]);
  });

  test('small VMs leave a host to a large one whose lease expires later', () => {
    const it = new Bench().want(...several(2), candidate('z', { memoryMiB: 7500 }));
    const late = it.todo.splice(2);
    const [first, second] = hostsOf(it.toStart());
    expect(second).toBe(first);
    it.todo = late;
    expect(hostsOf(it.toStart())).toEqual([first === h1 ? h2 : h1]);
  });

  test('a VM keeps its memory while it waits for a dependency, and no longer than it needs it', () => {
    const it = new Bench([room('h1', 1500)]);
    const scratch = candidate('scratch', { priority: 'lowest' });
    it.want(candidate('db', { priority: 'highest', after: ['dns'] }), scratch).toStart();
    expect(it.waits()[1]).toContain('scratch capacity: the free memory is reserved');
    expect(it.go(3 * haLimits.slowPollMs).todo).toEqual([]);
    expect(it.want(scratch).reachAnswer().take('start')).toMatchObject([{ vm: 'scratch' }]);
  });

  test('that memory does not keep its dependency from starting', () => {
    const it = new Bench([room('h1', 1500)]);
    const app = candidate('app', { priority: 'highest', after: ['db'] });
    it.want(app, candidate('db', { priority: 'lowest' }), candidate('other')).toStart();
    expect(it.take('start')).toMatchObject([{ vm: 'db' }]);
  });

  test('a start that its target lists before the next comparison counts once', () => {
    const it = new Bench([room('h1', 5 * 1024)]);
    it.want(...several(5)).toStart();
    it.rooms = [{ ...room('h1', 1024), running: it.take('start') }];
    it.machine.startAnswered(vmId('v0'), { ok: true }, 0);
    expect(it.go().take('start')).toMatchObject([{ vm: 'v4' }]);
  });

  test('a host that does not reach the objects yet is asked again soon, and then less often', () => {
    const it = new Bench([room('h1')]);
    it.want(candidate('v', { affinity: { hosts: ['h2'], required: true } })).toStart();
    expect(it.waits()).toEqual([
      'v capacity: its affinity allows only h2, which is down or unavailable',
    ]);
    it.rooms = [room('h1'), room('h2')];
    it.go().reachAnswer([h1]);
    expect(it.waits()[0]).toContain('only h2, which does not reach its objects');
    const pauses = Array.from({ length: 8 }, () => {
      const pauseMs = it.machine.nextWakeMs() - it.nowMs;
      expect(it.go(pauseMs - 1).todo).toEqual([]);
      it.go(1).reachAnswer([h1]);
      return pauseMs;
    });
    expect(pauses).toEqual([250, 500, 1000, 2000, 4000, 8000, 10_000, 10_000]);
    it.rooms = [room('h1'), { ...room('h2'), reachableHosts: 4 }];
    expect(hostsOf(it.go().reachAnswer())).toEqual([h2]);
  });

  test('500 VMs on 64 nearly full hosts all start, from one plan', () => {
    const it = new Bench();
    const vms = several(500).map((vm, index) => ({
      ...vm,
      memoryBytes: 256 * MiB * (1 + (index % 7)),
    }));
    it.rooms = Array.from({ length: 64 }, (_, index) => room(`h${index}`, 8192));
    let planned = 0;
    it.dataHosts = () => {
      planned += 1;
      return [h1, h2];
    };
    it.want(...vms);
    const used = new Map<HostId, number>();
    let started = 0;
    while (it.toStart().todo.length > 0) {
      for (const {
        vm,
        host,
        candidate: { memoryBytes },
      } of it.take('start')) {
        used.set(host, (used.get(host) ?? 0) + memoryBytes);
        started += 1;
        it.machine.startAnswered(vm, { ok: true }, 0);
      }
    }
    expect([started, planned, it.waits()]).toEqual([500, 500, []]);
    expect(Math.max(...used.values())).toBeLessThanOrEqual(8192 * MiB);
  });
});

describe('a start that fails', () => {
  const started = () => new Bench().want(candidate('v')).toStart();

  test('for capacity -> elsewhere if there is room, else waits for a change', () => {
    const it = started().startAnswer('no-capacity').go().reachAnswer();
    expect(it.take('start')).toMatchObject([{ host: 'h2' }]);
    it.machine.startAnswered(v, { ok: false, code: 'no-capacity', text: 'full' }, 0);
    it.go().reachAnswer();
    expect(it.waits()[0]).toContain('v capacity');
    expect(it.go(1000).todo).toEqual([]);
    it.rooms = [room('h1', 8193), room('h2')];
    expect(it.go().reachAnswer().take('start')).toMatchObject([{ host: 'h1' }]);
  });

  test('for a path that the host does not see -> elsewhere at once; there only after a pause', () => {
    const it = started();
    it.rooms = [room('h1', 8193), room('h2')]; // more room than before is no reason to try h1 again
    it.startAnswer('path-unusable').reachAnswer();
    expect(it.todo).toMatchObject([{ kind: 'start', host: 'h2' }]);
    it.startAnswer('path-unusable');
    expect(it.waits()).toEqual(['v retry: says path-unusable']);
    expect(it.go(haLimits.retry.minMs / 2 - 1).todo).toEqual([]);
    expect(it.go(haLimits.retry.minMs).reachAnswer().take('start')).toHaveLength(1);
  });

  test('for the lock -> waits for the lock, then asks', () => {
    const it = started().startAnswer('lock-held');
    expect(it.waits()).toEqual(['v lock: says lock-held']);
    expect(it.go(haLimits.retry.minMs).take('askLock')).toHaveLength(1);
  });

  test('not protected -> dropped, and left alone until the directory has caught up', () => {
    const it = started().startAnswer('not-protected');
    expect(it.machine.stageOf(v)).toBe('dismissed');
    it.want(candidate('v'));
    expect(it.todo).toEqual([]);
    it.machine.metadataChanged([v]); // protected again, by a new power-on
    expect(it.want(candidate('v')).take('askLock')).toHaveLength(1);
  });

  test('already running -> done as soon as the list shows it', () => {
    const it = started().startAnswer('already-running');
    expect(it.machine.stageOf(v)).toBe('unsettled');
    expect(it.runs(v, 'h1').machine.stageOf(v)).toBeNull();
  });

  test.each(['already-running', 'timeout'] as const)(
    '%s, and listed as stopping -> no restart',
    (code) => {
      const it = started().startAnswer(code);
      it.stopping.add(v);
      expect(it.runs(v, 'h1').machine.stageOf(v)).toBeNull();
      expect([it.said('started'), it.said('over')]).toEqual([0, 1]);
    },
  );

  test('otherwise, and inaccessible now -> wait list for storage', () => {
    const it = started();
    it.hidden.add(v);
    it.startAnswer('disk-error');
    expect(it.waits()).toEqual(['v storage: v lacks a majority']);
    expect(it.said('failed')).toBe(1);
  });

  test('otherwise, and accessible -> back-off that grows, with jitter', () => {
    const it = started();
    const pauses: number[] = [];
    for (let attempt = 0; attempt < 8; attempt += 1) {
      it.startAnswer('guest-failed');
      expect(it.waits()).toEqual(['v retry: says guest-failed']);
      pauses.push(it.machine.nextWakeMs() - it.nowMs);
      it.go(it.machine.nextWakeMs() - it.nowMs).reachAnswer();
    }
    pauses.forEach((pauseMs, index) => {
      const wholeMs = Math.min(haLimits.retry.maxMs, 1000 * 2 ** index);
      expect(pauseMs).toBeGreaterThanOrEqual(wholeMs / 2);
      expect(pauseMs).toBeLessThanOrEqual(wholeMs);
    });
    expect(new Set(pauses.map((pauseMs) => pauseMs % 1000)).size).toBeGreaterThan(4);
  });

  test('its target listed it while it was starting: that does not make it forget the failure', () => {
    const it = started();
    const [order] = it.take('start');
    const target = order?.host as HostId;
    it.todo.push(order as Action);
    const candidates = it.wanted;
    it.runs(v, target).startAnswer('guest-failed');
    expect([it.waits(), it.said('failed')]).toEqual([['v retry: says guest-failed'], 1]);
    it.runs(v, target); // an old list, from before the answer
    expect(it.waits()).toEqual(['v retry: says guest-failed']);
    it.want(...candidates).go(haLimits.settleMs);
    expect(it.machine.stageOf(v)).toBe('reaching');
    it.runs(v, target); // by now the list is news
    expect(it.machine.stageOf(v)).toBe(null);
  });

  test('the lists of its targets come after their answers: no failure is forgotten for that', () => {
    const it = started();
    const candidates = it.wanted;
    it.startAnswer('path-unusable').reachAnswer();
    it.startAnswer('path-unusable');
    for (const host of ['h1', 'h2']) {
      it.runs(v, host);
      expect(it.waits()).toEqual(['v retry: says path-unusable']);
    }
    it.want(...candidates).go(haLimits.settleMs);
    expect(it.runs(v, 'h1').machine.stageOf(v)).toBe(null);
  });

  for (const code of ['timeout', 'unreachable', 'outcome-unknown'] as const) {
    test(`with ${code}: nothing starts elsewhere until the target's list has settled it`, () => {
      const it = started().startAnswer(code);
      expect(it.machine.stageOf(v)).toBe('unsettled');
      expect(it.go(haLimits.settleMs - 1).todo).toEqual([]);
      expect([it.go(1).said('failed'), it.waits()]).toEqual([1, [`v retry: says ${code}`]]);
      expect(it.go(1).take('askLock')).toHaveLength(1);
      const shown = started().startAnswer(code).runs(v, 'h1');
      expect([shown.machine.stageOf(v), shown.said('started')]).toEqual([null, 1]);
    });
  }

  test('with an unknown outcome, and still starting there: it is not up before it runs', () => {
    const ready = () => {
      const it = started();
      const candidates = it.wanted;
      it.startAnswer('timeout').starting.add(v);
      it.runs(v, 'h1').go(2 * haLimits.settleMs);
      expect([it.machine.stageOf(v), it.said('started'), it.todo]).toEqual(['unsettled', 0, []]);
      it.starting.clear();
      return { it, candidates };
    };
    const { it: up } = ready();
    up.runs(v, 'h1');
    expect([up.machine.stageOf(v), up.said('started')]).toEqual([null, 1]);
    const { it: failed, candidates } = ready();
    failed.want(...candidates).go(haLimits.settleMs);
    expect([failed.said('started'), failed.said('failed')]).toEqual([0, 1]);
    expect(failed.waits()).toEqual(['v retry: says timeout']);
  });

  test('with an unknown outcome, each time: the other host has its turn, and the pauses grow', () => {
    const it = started();
    const told: HostId[] = [];
    const pauses: number[] = [];
    for (let attempt = 0; attempt < 6; attempt += 1) {
      told.push(...it.todo.flatMap((one) => (one.kind === 'start' ? [one.host] : [])));
      it.startAnswer('timeout');
      const failedAtMs = it.nowMs;
      while (it.todo.length === 0) it.go(it.machine.nextWakeMs() - it.nowMs);
      pauses.push(it.nowMs - failedAtMs);
      it.toStart();
    }
    expect(told).toEqual([h1, h2, h1, h2, h1, h2]);
    expect(pauses[0]).toBe(haLimits.settleMs + 1);
    expect(pauses[5]).toBeGreaterThan(haLimits.retry.maxMs / 2 - 1);
  });

  test('a target that reports it at last has not failed', () => {
    const it = started();
    const [order] = it.take('start');
    it.todo.push(order as Action);
    it.runs(v, 'h1').startAnswer('timeout'); // the target listed it before the answer
    it.runs(v, 'h1').go(haLimits.settleMs);
    expect([it.said('failed'), it.waits()]).toEqual([0, []]);
    expect(it.runs(v, 'h1').machine.stageOf(v)).toBe(null);
  });

  test('with an unknown outcome, and the target fails -> its lock is asked for at once', () => {
    const it = started().startAnswer('unreachable');
    it.conditions.set(h1, 'suspected');
    expect(it.go(haLimits.settleMs + 10).todo).toEqual([]);
    it.conditions.set(h1, 'failed');
    expect(it.go(1).take('askLock')).toHaveLength(1);
  });

  test('an answer that comes when the VM runs elsewhere is heard and forgotten', () => {
    const it = started().runs(v, 'h2');
    expect(it.machine.stageOf(v)).toBe('starting');
    expect(it.startAnswer('lock-held').machine.stageOf(v)).toBeNull();
  });
});

describe('a guest that ends by itself', () => {
  const ended = (it: Bench, more: Partial<Candidate> = {}) =>
    it.want(candidate('v', { prefer: h1, failedAtMs: it.nowMs, ...more })).toStart();
  const restarted = () => {
    const it = new Bench([room('h1'), room('h2', 4000)]);
    ended(it);
    expect(it.todo).toMatchObject([{ kind: 'start', host: 'h1' }]);
    return it.startAnswer().runs(v, 'h1');
  };

  test('soon after it was restarted where it was: elsewhere, if another host can', () => {
    const it = ended(restarted().go(30_000));
    expect(it.take('start')).toMatchObject([{ host: 'h2' }]);
    const late = ended(restarted().go(haLimits.settledMs));
    expect(late.take('start')).toMatchObject([{ host: 'h1' }]);
    const alone = restarted().go(30_000);
    alone.rooms = [room('h1'), room('h2', 100)];
    expect(ended(alone).take('start')).toMatchObject([{ host: 'h1' }]);
  });

  test('the last sign of it counts, not when that was found out', () => {
    const it = restarted().go(90_000);
    expect(ended(it, { failedAtMs: it.nowMs - 45_000 }).take('start')).toMatchObject([
      { host: 'h2' },
    ]);
  });

  test('and can not be started where it was: elsewhere', () => {
    const it = ended(new Bench())
      .startAnswer('guest-failed')
      .go(haLimits.retry.maxMs)
      .reachAnswer();
    expect(it.take('start')).toMatchObject([{ host: 'h2' }]);
  });
});

describe('two hosts can not run it, the third can', () => {
  const bench = () => {
    const it = new Bench([room('h1'), room('h2'), room('h3')]);
    it.data.set(v, [h1, h2]);
    return it;
  };

  test('each has its turn where its starts fail, the one that it prefers included', () => {
    const it = bench()
      .want(candidate('v', { prefer: h2 }))
      .toStart();
    const told: HostId[] = [];
    for (let attempt = 0; attempt < 6; attempt += 1) {
      told.push(...it.todo.flatMap((one) => (one.kind === 'start' ? [one.host] : [])));
      it.startAnswer('guest-failed').go(haLimits.retry.maxMs).reachAnswer();
    }
    expect(told).toEqual([h2, h1, h3, h2, h1, h3]);
  });

  test('each has its turn where its guest ends soon after its starts', () => {
    const it = bench().want(candidate('v')).toStart();
    const told: HostId[] = [];
    for (let attempt = 0; attempt < 3; attempt += 1) {
      const [host] = it.todo.flatMap((one) => (one.kind === 'start' ? [one.host] : []));
      told.push(host as HostId);
      it.startAnswer()
        .runs(v, host as HostId)
        .go(5000);
      it.want(candidate('v', { prefer: host as HostId, failedAtMs: it.nowMs })).toStart();
    }
    expect(told).toEqual([h1, h2, h3]);
  });
});

test('a guest that keeps ending soon after its start waits longer and longer', () => {
  const it = new Bench();
  const waits: number[] = [];
  for (let round = 0; round < 6; round += 1) {
    it.want(candidate('v', { prefer: h1 }));
    if (it.machine.stageOf(v) === 'waiting') {
      waits.push((it.machine.nextWakeMs() - it.nowMs) / 1000);
      it.go(it.machine.nextWakeMs() - it.nowMs);
    }
    it.toStart().startAnswer().runs(v, 'h1').go(5000);
  }
  expect(waits).toEqual([30, 60, 120]);
});

test('a host that has refused it has its turn again though another one never says whether it can reach it', () => {
  const it = new Bench().want(candidate('v')).toStart().startAnswer('no-capacity');
  const starts: string[] = [];
  for (let ms = 0; ms < 120_000 && starts.length === 0; ms += 500) {
    it.want(...it.wanted)
      .go(500)
      .reachAnswer([h1], [h2]);
    starts.push(...it.take('start').map(({ host }) => host));
  }
  expect(starts).toEqual([h1]);
});

test('property: each candidate is in one stage, no VM has two starts, and in the end all run', async () => {
  const codes: ErrorCode[] = [
    'no-capacity',
    'lock-held',
    'not-protected',
    'already-running',
    'inaccessible',
    'path-unusable',
    'guest-failed',
    'timeout',
    'unreachable',
    'outcome-unknown',
    'no-master',
  ];
  await fc.assert(
    fc.property(fc.integer(), fc.integer({ min: 1, max: 8 }), (seed, count) => {
      const random = new SeededRandom(seed);
      const it = new Bench();
      const names = Array.from({ length: count }, (_, index) => `v${index}`);
      const all = names.map((name) => candidate(name, { memoryMiB: 500 + random.below(2000) }));
      it.rooms = ['h1', 'h2', 'h3'].map((name) => room(name, random.below(6000)));
      const inFlight = new Set<VmId>();
      const check = () => {
        it.want(...it.wanted); // as the master does in each turn
        for (const action of it.todo) {
          if (action.kind !== 'start') continue;
          expect(inFlight.has(action.vm), `two starts of ${action.vm}`).toBe(false);
          inFlight.add(action.vm);
        }
        it.todo = it.todo.filter((action) => action.kind !== 'start');
        for (const { vm } of it.wanted) expect(it.machine.stageOf(vm)).not.toBeNull();
        expect(it.machine.nextWakeMs()).toBeGreaterThan(it.nowMs);
      };
      it.want(...all);
      const calm = 150;
      for (let step = 0; step < calm + 400; step += 1) {
        check();
        const isCalm = step >= calm;
        if (isCalm) {
          it.hidden.clear();
          it.conditions.clear();
          it.rooms = [room('h1'), room('h2')];
          it.locks.clear();
        }
        const what = isCalm ? step % 5 : random.below(10);
        if (what === 0) it.lockAnswer(isCalm || random.chance(0.6) ? 0 : random.below(4000));
        else if (what === 1)
          it.reachAnswer(isCalm ? undefined : [h1, h2].filter(() => random.chance(0.7)));
        else if (what === 2 && inFlight.size > 0) {
          const vm = [...inFlight][random.below(inFlight.size)] as VmId;
          inFlight.delete(vm);
          const code = random.pick(codes);
          const isGood = isCalm || random.chance(0.3);
          it.machine.startAnswered(
            vm,
            isGood ? { ok: true } : { ok: false, code, text: code },
            it.nowMs,
          );
          if (isGood && it.wanted.some((one) => one.vm === vm)) it.runs(vm, 'h1');
          else it.go();
        } else if (what === 3) it.go(random.below(isCalm ? 4000 : 1500));
        else if (what === 4) it.want(...it.wanted);
        else if (what === 5)
          it.rooms = ['h1', 'h2', 'h3'].map((name) => room(name, random.below(6000)));
        else if (what === 6) it.conditions.set(h1, random.pick(['linked', 'suspected', 'failed']));
        else if (what === 7) {
          const vm = vmId(random.pick(names));
          if (!it.hidden.delete(vm)) it.hidden.add(vm);
          it.machine.storageChanged(random.chance(0.5) ? [vm] : null);
          it.go();
        } else if (what === 8) {
          it.locks.set(vmId(random.pick(names)), {
            holder: random.pick([h1, h2, null]),
            epoch: epoch(random.below(3)),
            holderIs: random.pick(['here', 'elsewhere', 'silent']),
          });
        } else if (what === 9 && random.chance(0.2)) it.want(...all); // all of them fail again
      }
      expect(it.wanted).toEqual([]);
    }),
    { numRuns: isLongRun ? 100 : 20 },
  );
});

test('what its voters know to be switched off is left alone, without a word', () => {
  const it = new Bench();
  it.isProtected = false;
  it.want(candidate('v')).toStart();
  expect([it.take('start'), it.machine.stageOf(v)]).toEqual([[], 'dismissed']);
  expect(it.notes.map((note) => note.type)).toEqual(['over']);
});

describe('what it has to do with other VMs', () => {
  test('it starts after those that run before it', () => {
    const it = new Bench().want(candidate('v', { after: ['db'] })).toStart();
    expect(it.machine.waiting()).toMatchObject([{ vm: v, reason: 'dependency', text: 'db' }]);
    expect(it.take('start')).toEqual([]);
    it.up.add('db');
    it.go().toStart();
    expect(it.take('start')).toMatchObject([{ vm: v }]);
  });

  test('it waits for them after it has waited for its storage', () => {
    const it = new Bench();
    it.hidden.add(v);
    it.want(candidate('v', { after: ['db'] })).toStart();
    expect(it.machine.waiting()).toMatchObject([{ reason: 'storage' }]);
    it.hidden.delete(v);
    it.machine.storageChanged(null);
    it.go().toStart();
    expect(it.machine.waiting()).toMatchObject([{ vm: v, reason: 'dependency', text: 'db' }]);
    it.up.add('db');
    it.go().toStart();
    expect(it.take('start')).toMatchObject([{ vm: v }]);
  });

  test('it does not wait for ever for one that never comes', () => {
    const it = new Bench().want(candidate('v', { after: ['db'] })).toStart();
    it.go(haLimits.dependencyMs - 1).toStart();
    expect(it.take('start')).toEqual([]);
    it.go(2).toStart();
    expect(it.take('start')).toMatchObject([{ vm: v }]);
  });

  test('VMs of a label go to different hosts, those on their way included', () => {
    const it = new Bench([room('h1'), room('h2'), room('h3')]);
    it.others = [{ vm: vmId('o'), name: 'o', separate: 'web', hosts: [h1] }];
    it.want(candidate('a', { separate: 'web' }), candidate('b', { separate: 'web' })).toStart();
    const hosts = it.take('start').map((one) => one.host);
    expect(hosts.toSorted()).toEqual(['h2', 'h3']);
    it.want(candidate('a', { separate: 'web' }), candidate('c', { separate: 'web' })).toStart();
    expect(it.take('start')).toHaveLength(1); // if they can not be apart, any host will do
  });

  test('it goes to the hosts of its affinity first, and to no other where it must', () => {
    const affinity = { hosts: ['h2'] };
    const it = new Bench();
    it.data.set(v, [h1]);
    it.want(candidate('v', { affinity })).toStart();
    expect(it.take('start')).toMatchObject([{ host: h2 }]);
    const must = new Bench([room('h1')]);
    must.want(candidate('v', { affinity: { ...affinity, required: true } })).toStart();
    expect(must.machine.waiting()).toMatchObject([{ reason: 'capacity' }]);
    must.rooms = [room('h1'), room('h2')];
    must.go().toStart();
    expect(must.take('start')).toMatchObject([{ host: h2 }]);
  });
});

describe('hard rules between VMs', () => {
  const member = (name: string, memoryMiB = 1024) => candidate(name, { together: 'g', memoryMiB });
  const placed = (it: Bench) => it.take('start').map(({ vm, host }) => `${vm} ${host}`);

  test('the first member of a group starts where a member that is not ready yet fits and is reached', () => {
    const it = new Bench([room('h1', 2048), room('h2'), room('h3', 4096)]);
    it.data.set(vmId('a'), [h1, h2]);
    it.want(member('a'), member('b', 2048));
    it.todo = it.todo.filter((action) => action.kind !== 'askLock' || action.vm === 'a');
    const [{ question, vms, hosts } = { question: 0, vms: [], hosts: [] }] = it
      .lockAnswer(0)
      .take('askReach');
    const reached = (host: HostId) => new Set(vms.filter((vm) => host !== h2 || vm === 'a'));
    it.machine.reachAnswered(question, new Map(hosts.map((host) => [host, reached(host)])), 0);
    expect(placed(it.go())).toEqual(['a h3']);
  });

  test('a group that fits on no host waits as a whole, and starts when one has the memory', () => {
    const it = new Bench([room('h1', 1024), room('h2', 1024)]);
    it.want(member('a'), member('b')).toStart();
    expect(it.waits()).toEqual(
      ['a', 'b'].map(() => expect.stringContaining('group of 2 VMs needs 2GiB')),
    );
    it.go(3 * haLimits.slowPollMs).toStart();
    expect([placed(it), it.said('waiting')]).toEqual([[], 2]);
    it.rooms = [room('h1', 1024), room('h2', 2048)];
    expect(placed(it.go().toStart())).toEqual(['a h2', 'b h2']);
  });

  test('a plan is not kept when a rival has taken the planned host', () => {
    const it = new Bench().want(candidate('v', { separate: 'x' })).lockAnswer(0);
    it.others = [{ vm: vmId('o'), name: 'o', separate: 'x', separateRequired: true, hosts: [h1] }];
    expect(placed(it.reachAnswer())).toEqual(['v h2']);
  });
});
