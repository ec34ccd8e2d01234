import { expect, it } from 'vitest';
import { curedVersionAfter, hasDefect, qemuDefects, warnedDefectsOf } from './defects.ts';
import { compareVersions, seriesOf } from './version.ts';

it.each(['8.0.0', '8.2.10', '9.2.4', '10.0.2', '10.0.8', '10.1.0', '10.1.4', '10.2.1'])(
  'QEMU %s loses writes in a mirror job',
  (version) => expect(hasDefect(version, 'mirror-scan')).toBe(true),
);

it.each(['7.2.22', '10.0.9', '10.0.13', '10.1.5', '10.2.2', '11.0.0', '12.1.0'])(
  'QEMU %s does not',
  (version) => expect(hasDefect(version, 'mirror-scan')).toBe(false),
);

it.each([null, undefined, '', '10.2', '10.2.92', '7.2.50', 'v10.0.13'])(
  'a QEMU that calls itself %j gets the remedy, and no warning',
  (version) => {
    expect(hasDefect(version, 'mirror-scan')).toBe(true);
    expect(warnedDefectsOf(version ?? '')).toEqual([]);
  },
);

it('warns of no QEMU of Debian 12 or 13', () => {
  expect([...warnedDefectsOf('7.2.22'), ...warnedDefectsOf('10.0.13')]).toEqual([]);
});

it('names the next release that ends the warning', () => {
  const cures = ['7.2.5', '8.2.2', '10.0.2', '10.1.5', '10.2.1'].map(curedVersionAfter);
  expect(cures).toEqual(['7.2.8', '10.0.10', '10.0.10', '10.2.3', '10.2.3']);
});

it.each(Object.entries(qemuDefects))('lists one fix of %s for a series, in order', (_, defect) => {
  const { since, fixedIn } = defect;
  expect([since, ...fixedIn]).toEqual([since, ...fixedIn].sort(compareVersions));
  expect(new Set(fixedIn.map(seriesOf)).size).toBe(fixedIn.length);
});
