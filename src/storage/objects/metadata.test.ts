// Metadata of VMs on a small cluster: compare-and-swap, many at once, and reads that read no object.

import { beforeEach, describe, expect, it } from 'vitest';
import { LeaseWorld } from '../../../test/support/lease-world.ts';
import { h1, h2, h3 } from '../../../test/support/numbered-hosts.ts';
import { vmSpec } from '../../../test/support/records.ts';
import type { VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { limits } from '../../model/limits.ts';
import type { MetadataChange, SetCondition } from '../api/storage.ts';

let world: LeaseWorld;
let vms: VmId[];

const store = (number: number) => world.store(number);
const vm = (index: number) => vms[index] as VmId;
const wait = <T>(promise: Promise<T>) => world.clock.wait(promise);
const set = (at: number, index: number, value: JsonValue, condition?: SetCondition) =>
  wait(store(at).setMetadata(vm(index), 'backup', 'last', value, condition));
const get = (at: number, index: number) =>
  store(at).getMetadata('backup', 'last', [vm(index)]).values[0]?.value;
const settled = () => world.clock.run(100);

beforeEach(async () => {
  world = new LeaseWorld({ seed: 1, hosts: 3 });
  await world.boot();
  vms = await wait(
    Promise.all(
      Array.from({ length: 150 }, (_, index) => store(1).createVm(vmSpec(`vm-${index + 1}`))),
    ),
  );
  await settled();
});

describe('SET', () => {
  it('is seen on every host, and of two that expect the same value one fails', async () => {
    await set(1, 0, 1);
    await settled();
    expect([1, 2, 3].map((at) => get(at, 0))).toEqual([1, 1, 1]);
    const both = await wait(
      Promise.allSettled(
        [1, 2].map((at) =>
          store(at).setMetadata(vm(0), 'backup', 'last', at * 10, { expected: 1 }),
        ),
      ),
    );
    const [won, lost] = [...both].sort((a) => (a.status === 'fulfilled' ? -1 : 1));
    expect(won?.status).toBe('fulfilled');
    expect(lost).toMatchObject({ reason: { code: 'conflict' } });
    expect((lost as PromiseRejectedResult).reason.message).toMatch(
      /^VM vm-1: metadata backup\/last is [12]0, not the expected value$/,
    );
  });

  it('compares whole values, absence and revisions', async () => {
    await set(1, 0, { a: [1, null], b: 'x' }, { expected: null });
    await expect(set(1, 0, 2, { expected: null })).rejects.toMatchObject({ code: 'conflict' });
    await set(1, 0, 2, { expected: { b: 'x', a: [1, null] } });
    await settled();
    const revision = store(1).vm(vm(0))?.revision as number;
    await set(2, 0, 3, { revision });
    await expect(set(3, 0, 4, { revision })).rejects.toThrow(
      `its record has revision ${revision + 1}, not the expected ${revision}`,
    );
    // Null removes the key.
    await set(1, 0, null);
    await settled();
    expect(get(2, 0)).toBeUndefined();
    await set(1, 0, 5, { expected: null });
  });

  it('has bounds, and says which was passed with what', async () => {
    const bound = limits.maxMetadataValueBytes;
    // The bound is in bytes, not characters.
    const text = 'ä'.repeat(bound / 2);
    await expect(set(1, 0, text)).rejects.toThrow(
      `metadata backup/last: the value is ${bound + 2} bytes as JSON; the limit is ${bound / 1024} KiB`,
    );
    await set(1, 0, text.slice(1));
    await expect(wait(store(1).setMetadata(vm(0), 'backup', 'k'.repeat(129), 1))).rejects.toThrow(
      /a key name must have 1 to 128 characters; "k+" has 129/,
    );
    await expect(wait(store(1).setMetadata(vm(0), '', 'k', 1))).rejects.toThrow(/a service name/);
    await expect(wait(store(1).setMetadata(vm(0), 'backup', '__proto__', 1))).rejects.toThrow(
      '__proto__ is not allowed as a key name',
    );
    await expect(set(1, 0, JSON.parse('{"limit":[1e999]}') as JsonValue)).rejects.toThrow(
      /a number in the value is too large/,
    );
    const nested = (depth: number) =>
      JSON.parse(`${'['.repeat(depth)}${']'.repeat(depth)}`) as JsonValue;
    await set(1, 1, nested(limits.maxMetadataDepth));
    await expect(set(1, 1, nested(8000))).rejects.toThrow(/more than 64 levels deep/);
    const within = { withinBytes: bound };
    await expect(
      wait(store(1).setMetadata(vm(0), 'backup', 'next', 'x'.repeat(100), within)),
    ).rejects.toThrow(/backup\/next: the metadata of VM vm-1 would grow to \d+ bytes/);
    // A whole record has a bound, too, whichever service writes.
    const full = Array.from({ length: 20 }, (_, index) => `k${index}`);
    await expect(
      (async () => {
        for (const key of full) {
          await wait(store(1).setMetadata(vm(0), 'own', key, 'x'.repeat(bound - 2)));
        }
      })(),
    ).rejects.toThrow(/record of VM vm-1 would be \d+ bytes; the limit is 272 KiB/);
  });

  it('of many is done in parallel, and each has its own result', async () => {
    const changes = vms.map(
      (one, index): MetadataChange => ({
        vm: one,
        service: 'backup',
        key: 'last',
        value: index,
        ...(index === 7 ? { condition: { expected: 'other' } } : {}),
      }),
    );
    const nobody = { vm: 'nobody' as VmId, service: 'backup', key: 'last', value: 0 };
    const beforeMs = world.clock.now();
    const results = await wait(store(1).setAllMetadata([...changes, nobody]));
    const tookMs = world.clock.now() - beforeMs;
    expect(results.map((one) => one.vm)).toEqual([...vms, 'nobody']);
    expect(results.flatMap((one) => one.error?.code ?? [])).toEqual(['conflict', 'unknown-vm']);
    await settled();
    for (const index of [0, 6, 8, 149]) expect(get(3, index)).toBe(index);
    expect(get(3, 7)).toBeUndefined();
    // In virtual time: one after the other, the changes would take more than four times as long.
    await set(1, 7, 1);
    const oneMs = world.clock.now() - beforeMs - tookMs;
    expect(tookMs).toBeLessThan((oneMs * vms.length) / 4);
  });
});

describe('SET of many keys of one VM', () => {
  const change = (key: string, value: JsonValue, condition: SetCondition = {}) => ({
    ...{ vm: vm(0), service: 'inventory', key, value },
    condition: { withinBytes: limits.maxMetadataBytes, writer: 'user', ...condition } as const,
  });
  const read = (key: string) => store(2).getMetadata('inventory', key, [vm(0)]).values[0]?.value;

  it('is one write, and fills the metadata exactly up to its limit', async () => {
    const keys = Array.from({ length: limits.maxMetadataChanges }, (_, at) => `key-${at}`);
    const revision = store(1).vm(vm(0))?.revision ?? 0;
    const results = await wait(store(1).setAllMetadata(keys.map((key) => change(key, 'abc'))));
    await settled();
    expect(store(1).vm(vm(0))?.revision).toBe(revision + 1);
    const count = results.findIndex(({ error }) => error !== null);
    const bytesOf = (some: string[]) =>
      JSON.stringify({ inventory: Object.fromEntries(some.map((key) => [key, 'abc'])) }).length;
    expect(bytesOf(keys.slice(0, count))).toBeLessThanOrEqual(limits.maxMetadataBytes);
    expect(results[count]?.error?.message).toContain(`to ${bytesOf(keys.slice(0, count + 1))} b`);
    expect([read(`key-${count - 1}`), read(`key-${count}`)]).toEqual(['abc', undefined]);
  });

  it('gives each change its own result, in their order', async () => {
    const changes = [
      ...[change('a', 1), change('a', 2, { expected: 1 }), change('a', 3, { expected: 1 })],
      ...[change('', 1), change('b', 1), change('b', null)],
    ];
    const results = await wait(store(1).setAllMetadata(changes));
    await settled();
    const codes = results.map(({ error }) => error?.code ?? 'done');
    expect(codes).toEqual(['done', 'done', 'conflict', 'bad-request', 'done', 'done']);
    expect([read('a'), read('b')]).toEqual([2, undefined]);
  });
});

describe('GET', () => {
  it('of one, of some and of all takes no read of an object, and no message', async () => {
    await wait(
      store(1).setAllMetadata(
        vms.map((one, index) => ({ vm: one, service: 'backup', key: 'last', value: index })),
      ),
    );
    await settled();
    const delivered = world.network.delivered;
    for (const at of [1, 2, 3]) {
      const all = store(at).getMetadata('backup', 'last');
      expect([all.values.length, all.objectReads]).toEqual([150, 0]);
      const some = store(at).getMetadata('backup', 'last', [vm(3), vm(5), 'nobody' as VmId]);
      expect([some.values.map(({ value }) => value), some.objectReads]).toEqual([[3, 5], 0]);
      expect(store(at).getMetadata('constructor', 'name').values.length).toBe(0);
    }
    expect(world.network.delivered).toBe(delivered);
  });

  it('has the values of VMs that lack a disk for those who need no disk', async () => {
    const policy = { failuresToTolerate: 0, stripes: 1 };
    const disks = [{ name: 'disk0', sizeBytes: 2 ** 20, policy }];
    const objectHosts = { namespace: [h1, h2, h3], disk0: [h3] };
    const one = await wait(store(1).createVm(vmSpec('one', disks), { objectHosts }));
    await wait(store(1).setMetadata(one, 'backup', 'last', 1));
    await settled();
    world.network.partition([h1, h2], [h3]);
    await world.clock.run(5000);
    const found = { vm: one, value: 1 };
    for (const some of [undefined, [one]]) {
      const needed = store(1).getMetadata('backup', 'last', some);
      expect(needed).toEqual({ values: [], lastKnown: [found], objectReads: 0 });
      const known = store(1).getMetadata('backup', 'last', some, 'namespace');
      expect(known).toEqual({ values: [found], lastKnown: [], objectReads: 0 });
    }
  });

  it('leaves out what is not accessible now, and tells what was heard of it last apart', async () => {
    await set(1, 0, 1);
    await settled();
    world.network.partition([h1], [h2, h3]);
    await world.clock.run(5000);
    const lastKnown = [{ vm: vm(0), value: 1 }];
    for (const scope of ['vm', 'namespace'] as const) {
      for (const some of [undefined, [vm(0)]]) {
        const found = store(1).getMetadata('backup', 'last', some, scope);
        expect(found).toEqual({ values: [], lastKnown, objectReads: 0 });
      }
    }
    expect(get(2, 0)).toBe(1);
    await expect(set(1, 0, 2)).rejects.toMatchObject({ code: 'inaccessible' });
    await set(2, 0, 3);
    world.network.healAll();
    await world.clock.run(10_000);
    expect(get(1, 0)).toBe(3);
  });
});
