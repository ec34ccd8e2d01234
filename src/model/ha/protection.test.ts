import { expect, it } from 'vitest';
import { readProtection } from './protection.ts';

const plain = { protected: true, name: 'web', epoch: 1, memoryBytes: 1, cpus: 1, priority: 'high' };

it('rules that cannot be understood count as none', () => {
  const good = { ...plain, after: ['db'], affinity: { hosts: ['host-1'] } };
  expect(readProtection(good)).toBe(good);
  expect(readProtection(plain)).toBe(plain);
  for (const rules of [{ after: 'db' }, { affinity: 'host-1' }, { affinity: null }])
    expect(readProtection({ ...good, ...rules })).toEqual(plain);
});
