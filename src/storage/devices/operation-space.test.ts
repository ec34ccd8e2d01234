// Reservations of space for operations, as two hosts see them.

import { expect, it } from 'vitest';
import { hostId, objectId } from '../../model/ids.ts';
import type { DiskRecord } from '../../model/record.ts';
import type { Clock } from '../../ports/clock.ts';
import { OperationSpace } from './operation-space.ts';
import type { StoreReport } from './report.ts';

const names = [hostId('h1'), hostId('h2')];
const demand = (bytes: number) => ({ objects: [objectId('disk')], bytes });

/** The disk has one replica on h1, whose device keeps 50 of its 1000 bytes for guests. */
function twoHosts(device: Partial<StoreReport>, thick = false): [OperationSpace, OperationSpace] {
  const blueprint = { thick, mirrors: [{ stripes: [{ host: 'h1', store: 'h1' }] }] };
  const common = { problem: null, totalBytes: 1000, ...device };
  const hosts: OperationSpace[] = names.map(
    (self) =>
      new OperationSpace({
        self,
        clock: { now: () => 0, after: () => ({ cancel() {} }) } as unknown as Clock,
        members: () => names,
        reportOf: (host) =>
          ({ ...common, id: String(host), ...hosts[names.indexOf(host)]?.report() }) as StoreReport,
        reportedAtMs: () => 0,
        diskOf: () => ({ blueprint }) as unknown as DiskRecord,
        announce() {},
      }),
  );
  return hosts as [OperationSpace, OperationSpace];
}

it("counts another host's reservation until it is released", () => {
  const [one, two] = twoHosts({ freeBytes: 150 });
  const release = two.reserve(demand(60), () => {});
  expect(() => one.reserve(demand(60), () => {})).toThrow('other operations have reserved');
  expect([one.shortage(demand(40)), one.shortage(demand(60), true)]).toEqual([null, null]);
  release();
  expect(one.shortage(demand(100))).toBeNull();
  expect(one.shortage(demand(101))?.code).toBe('no-capacity');
});

it('needs nothing for a thick replica, and judges a capped device by its file system', () => {
  expect(twoHosts({ freeBytes: 0 }, true)[0].shortage(demand(500))).toBeNull();
  const [capped] = twoHosts({ freeBytes: 0, isCapped: true, unusedBytes: 150 });
  expect(capped.shortage(demand(100))).toBeNull();
  expect(capped.shortage(demand(101))?.code).toBe('no-capacity');
});

it("grants a host its share of the room, and stops a write that would take over half of the guests' part", () => {
  const [one] = twoHosts({ freeBytes: 125 });
  const [object, errors] = [objectId('disk'), [] as string[]];
  const release = one.reserve({ objects: [object] }, ({ code }) => errors.push(code));
  const ask = (neededBytes: number, inFlightBytes = 0, writtenBytes = 0) =>
    one.grant({ object, neededBytes, inFlightBytes, writtenBytes });
  expect([ask(1), ask(40), ask(20, 40), ask(10, 40), errors]).toEqual([12, 40, 0, 10, []]);
  expect([ask(101), ask(1), errors]).toEqual([0, 0, ['disk-full']]);
  release();
  expect(ask(101)).toBeGreaterThan(101);
});
