import { expect, it } from 'vitest';
import { completeSettings } from './values.ts';

const plain = { cpus: 1, memoryBytes: 2 ** 30, protected: true, priority: 'medium' } as const;
const { memoryBytes } = plain;

it('stores the defaults that every release expects, and no later ones', () => {
  const later = { firmware: 'bios', tpm: false, separateRequired: false, os: 'linux' } as const;
  expect(completeSettings({ memoryBytes, ...later })).toStrictEqual(plain);
});

it("stores the first release's rules as they were given", () => {
  const rules = {
    after: [],
    readyWhen: 'started',
    isolationResponse: 'pause',
    whenHung: 'restart',
    affinity: { hosts: ['h1'], required: false },
  } as const;
  expect(completeSettings({ memoryBytes, ...rules })).toStrictEqual({ ...plain, ...rules });
});

it('takes an implied value only if none is given', () => {
  const vm = { memoryBytes, topology: { cores: 4 }, secureBoot: true };
  expect(completeSettings(vm)).toMatchObject({ cpus: 4, firmware: 'uefi' });
  const { cpus, firmware } = completeSettings({ ...vm, cpus: 1, firmware: 'bios' });
  expect([cpus, firmware]).toEqual([1, undefined]);
});
