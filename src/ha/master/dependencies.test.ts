import { describe, expect, test } from 'vitest';
import { protection, runningVm } from '../../../test/support/records.ts';
import type { ProtectionState } from '../../model/ha/protection.ts';
import { hostId, type VmId, vmId } from '../../model/ids.ts';
import type { GuestState, HaRules } from '../../model/vm/vm.ts';
import { Dependencies } from './dependencies.ts';

const running = new Map<VmId, { host: string; state: GuestState; wasHeard: boolean }>();
const elsewhere = new Set<VmId>();
const relations = () => {
  running.clear();
  elsewhere.clear();
  const report = (vm: VmId) => {
    const found = running.get(vm);
    if (found === undefined) return null;
    const { host, state, wasHeard } = found;
    // The guest may be silent by now.
    const row = runningVm(vm, { state, wasHeard, ready: false });
    return { host: hostId(host), row };
  };
  return new Dependencies(report, (vm) => elsewhere.has(vm));
};

function know(it: Dependencies, name: string, rules: Partial<HaRules> & { isOff?: boolean } = {}) {
  const { isOff = false, ...rest } = rules;
  it.update(vmId(name), protection(name, { protected: !isOff, ...rest }));
}

const run = (name: string, host = 'h1', state: GuestState = 'running', wasHeard = false) =>
  running.set(vmId(name), { host, state, wasHeard });
const unmet = (it: Dependencies, ...after: string[]) =>
  it.unmet({ name: 'web', priority: 'medium', after });

describe('what a VM starts after', () => {
  test('is waited for until it runs, and where it says so until its guest reports', () => {
    const it = relations();
    know(it, 'db');
    know(it, 'dns', { readyWhen: 'heard' });
    expect(unmet(it, 'db', 'dns')).toBe('it starts after db, which is not running yet');
    run('db', 'h1', 'starting');
    expect(unmet(it, 'db')).not.toBeNull();
    run('db');
    run('dns');
    expect(unmet(it, 'db', 'dns')).toContain('dns, whose guest has not reported ready');
    run('dns', 'h1', 'running', true);
    expect(unmet(it, 'db', 'dns')).toBeNull();
  });

  test('is not waited for where nobody will start it', () => {
    const it = relations();
    know(it, 'db', { isOff: true });
    expect(unmet(it, 'db', 'unheard-of')).toBeNull();
    know(it, 'db');
    expect(unmet(it, 'db')).not.toBeNull();
    it.update(vmId('db'), null);
    expect(unmet(it, 'db')).toBeNull();
  });

  test('is not waited for where another partition runs it', () => {
    const it = relations();
    know(it, 'db');
    elsewhere.add(vmId('db'));
    expect(unmet(it, 'db')).toBeNull();
  });

  test('is not waited for in a circle', () => {
    const it = relations();
    know(it, 'web', { after: ['db'] });
    know(it, 'db', { after: ['app', 'dns'] });
    know(it, 'app', { after: ['web'] });
    know(it, 'dns', { after: ['ntp', 'dns'] });
    expect(unmet(it, 'db')).toBeNull();
    expect(unmet(it, 'dns')).not.toBeNull();
  });
});

test('what it takes to find out whether a VM must wait does not grow with what those before it wait for', () => {
  const it = relations();
  let reads = 0;
  const tiers = [250, 250, 250, 250, 250, 250, 250, 250].map((size, tier) =>
    Array.from({ length: size }, (_, index) => ({ tier, index, name: `t${tier}-${index}` })),
  );
  const all = tiers.flat().map(({ tier, index, name }) => {
    const before = tiers[tier - 1] ?? [];
    const after =
      before.length === 0
        ? []
        : [1, 2, 3, 4, 5, 6, 7, 8].map((step) => {
            return before[(index * 7 + step * 13) % before.length]?.name as string;
          });
    const state: ProtectionState = {
      ...protection(name),
      get after() {
        reads += 1;
        return after;
      },
    };
    it.update(vmId(name), state);
    return { name, priority: 'medium' as const, after };
  });
  reads = 0;
  for (const one of all) it.unmet(one);
  expect(reads).toBeLessThan(10 * all.length);
});
