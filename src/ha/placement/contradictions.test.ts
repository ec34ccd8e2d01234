// Checks the search for contradictions against brute force, and its texts.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { vmId } from '../../model/ids.ts';
import { separateLabels } from '../../model/vm/vm.ts';
import { Contradictions, type DefinedVm } from './contradictions.ts';

const GiB = 2 ** 30;
const hosts = ['h1', 'h2', 'h3'];

function vm(name: string, rules: Partial<DefinedVm>): DefinedVm {
  return { vm: vmId(name), name, memoryBytes: GiB, ...rules };
}

/** The contradiction of the last VM. */
function found(vms: readonly DefinedVm[], among = hosts): string | null {
  const sizes = new Map(among.map((host) => [host, 8 * GiB]));
  return new Contradictions(vms, sizes).of((vms.at(-1) as DefinedVm).vm);
}

function canHold(vms: readonly DefinedVm[], placed: readonly string[] = []): boolean {
  const next = vms[placed.length];
  if (next === undefined) return true;
  const mayShare = (other: DefinedVm) =>
    !(next.separateRequired || other.separateRequired) ||
    !separateLabels(next).some((label) => separateLabels(other).includes(label));
  const suits = (host: string) =>
    placed.every((at, index) => {
      const other = vms[index] as DefinedVm;
      return at === host ? mayShare(other) : !next.together || other.together !== next.together;
    });
  return (next.affinity?.hosts ?? hosts).some((it) => suits(it) && canHold(vms, [...placed, it]));
}

test('property: a VM is refused exactly if its rules make those of the others impossible', async () => {
  const seen = { accepted: 0, refused: 0 };
  await fc.assert(
    fc.property(fc.integer(), (seed) => {
      const random = new SeededRandom(seed);
      const vms: DefinedVm[] = [];
      for (let index = 0; index < 7; index += 1) {
        const allowed = [random.pick(hosts), random.pick(hosts)];
        const next = vm(`v${index}`, {
          separate: ['a', 'b', 'c'].filter(() => random.chance(0.5)),
          separateRequired: random.chance(0.6),
          ...(random.chance(0.3) ? { together: 'g' } : {}),
          ...(random.chance(0.4) ? { affinity: { hosts: allowed, required: true } } : {}),
        });
        const isPossible = canHold([...vms, next]);
        expect(found([...vms, next]) === null).toBe(isPossible);
        seen[isPossible ? 'accepted' : 'refused'] += 1;
        if (isPossible) vms.push(next);
      }
    }),
    { numRuns: 300 },
  );
  expect(Math.min(seen.accepted, seen.refused)).toBeGreaterThan(150);
});

test('the texts name the VMs and their rules', () => {
  const on = (host: string) => ({ together: 'g', affinity: { hosts: [host], required: true } });
  expect(found([vm('a', on('h1')), vm('b', on('h2'))])).toBe(
    'a and b must run together (group g), but their required affinities have no host in common (a requires h1; b requires h2)',
  );
  const large = { together: 'g', memoryBytes: 5 * GiB };
  expect(found([vm('a', large), vm('b', large)])).toMatch(/need 10GiB .* has 8GiB$/);
  const apart = (...separate: string[]) => ({ separate, separateRequired: true });
  const triangle = [vm('a', apart('x', 'y')), vm('b', apart('y', 'z')), vm('c', apart('z', 'x'))];
  expect(found(triangle, ['h1', 'h2'])).toBe(
    'a, b and c must run apart (anti-affinity groups x, y, z), but may use only 2 hosts, h1 and h2',
  );
});
