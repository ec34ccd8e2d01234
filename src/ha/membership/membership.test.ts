// Compares what Membership keeps from list to list with the obvious way: everything computed anew from all lists.

import { describe, expect, test, vi } from 'vitest';
import { isLongRun } from '../../../test/support/effort.ts';
import { fc } from '../../../test/support/fast-check.ts';
import { runningVm } from '../../../test/support/records.ts';
import { type HostId, hostId, term, type VmId, vmId } from '../../model/ids.ts';
import { timings } from '../../model/limits.ts';
import type { RunningVm } from '../api.ts';
import type { Heartbeat } from '../messages.ts';
import { Membership } from './membership.ts';

const [self, ...others] = ['h0', 'h1', 'h2', 'h3'].map(hostId) as [HostId, ...HostId[]];
const vms = ['a', 'b', 'c', 'd', 'e', 'f'].map(vmId);

const runs = (vm: VmId) => runningVm(vm);

const beatOf = (instance: number): Heartbeat => ({
  instance: String(instance),
  hearsYou: true,
  kind: 'full',
  role: 'agent',
  master: null,
  term: term(1),
  reachable: 4,
  cpus: 1,
  memoryBytes: 1,
  listVersion: 0,
});

const step = fc.record({
  host: fc.constantFrom(self, ...others),
  what: fc.constantFrom('list', 'list', 'list', 'list', 'restart', 'silence'),
  list: fc.uniqueArray(fc.constantFrom(...vms)),
});

describe('what a host lists', () => {
  test('counts as if it were put together anew each time', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const membership = new Membership(self, timings);
        membership.setMembers([self, ...others], 0);
        membership.vms.takeTouched();
        const instances = new Map<HostId, number>();
        const lastSeen = new Map<
          VmId,
          { host: HostId; goneAtMs: number | null; hasHung: boolean; hasLeaseLapsed: boolean }
        >();
        let ran = new Map<VmId, HostId | null>();
        let own: readonly VmId[] = [];
        let nowMs = 0;
        for (const [version, { host, what, list }] of steps.entries()) {
          nowMs += what === 'silence' ? timings.failAfterMs : 1;
          if (what === 'silence') membership.expire(nowMs);
          else if (what === 'restart' && host !== self) {
            instances.set(host, version);
            membership.receiveHeartbeat(host, beatOf(version), nowMs);
          } else {
            const instance = instances.get(host) ?? 0;
            if (host === self) {
              own = list;
              membership.vms.update(self, list.map(runs), nowMs);
            } else {
              membership.receiveHeartbeat(host, beatOf(instance), nowMs);
              const vms = list.map(runs);
              const told = { instance: String(instance), version, vms, reaches: [] };
              membership.receiveList(host, told, nowMs);
            }
            for (const [vm, seen] of lastSeen) {
              if (seen.host !== host || seen.goneAtMs !== null || list.includes(vm)) continue;
              lastSeen.set(vm, { host, goneAtMs: nowMs, hasHung: false, hasLeaseLapsed: false });
            }
            for (const vm of list)
              lastSeen.set(vm, { host, goneAtMs: null, hasHung: false, hasLeaseLapsed: false });
          }
          const now = new Map<VmId, HostId | null>();
          for (const member of membership.members()) {
            if (member.condition === 'failed') continue;
            for (const { vm } of member.list?.vms ?? []) now.set(vm, member.host);
          }
          for (const vm of own) now.set(vm, self);
          const touched = membership.vms.takeTouched();
          for (const vm of vms) {
            const on = now.get(vm) ?? null;
            expect(membership.vms.runsOn(vm)).toBe(on);
            expect(membership.vms.lastSeen(vm)).toEqual(lastSeen.get(vm) ?? null);
            if (on !== (ran.get(vm) ?? null)) expect(touched?.has(vm)).toBe(true);
          }
          ran = now;
        }
      }),
      { numRuns: isLongRun ? 1000 : 200 },
    );
  });
});

test('a list costs as much as it is long, whatever others have taken over from hosts that are dead', () => {
  const hosts = Array.from({ length: 63 }, (_, index) => hostId(`host-${index}`));
  const [dead, ...alive] = hosts as [HostId, ...HostId[]];
  const membership = new Membership(self, timings);
  membership.setMembers([self, ...hosts], 0);
  const lists = new Map(alive.map((host) => [host, [] as RunningVm[]]));
  const all = Array.from({ length: 10_000 }, (_, index) => runs(vmId(`vm-${index}`)));
  for (const [index, vm] of all.entries()) lists.get(alive[index % 62] as HostId)?.push(vm);
  const tell = (host: HostId, version: number, vms: readonly RunningVm[]) =>
    membership.receiveList(host, { instance: '0', version, vms, reaches: [] }, version);
  tell(dead, 1, all);
  for (const [host, list] of lists) tell(host, 1, list);
  const lookUps = vi.spyOn(Map.prototype, 'get');
  const [first] = lists as Iterable<[HostId, RunningVm[]]>;
  if (first !== undefined) tell(first[0], 2, first[1]);
  const { length } = lookUps.mock.calls;
  lookUps.mockRestore();
  expect(membership.vms.lastSeen(vmId('vm-7'))?.host).toBe(alive[7]);
  expect(length).toBeGreaterThan(100);
  expect(length).toBeLessThan(3000);
});
