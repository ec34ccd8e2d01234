import { expect, it } from 'vitest';
import { sizeWarnings } from './size-warnings.ts';

const vms = (count, host) => Array.from({ length: count }, () => ({ host }));

it('says nothing at the limits', () => {
  expect(sizeWarnings(64, [...vms(200, 'h1'), ...vms(7800, null)])).toEqual([]);
});

it('names each limit that is exceeded', () => {
  const found = sizeWarnings(65, [...vms(201, 'h1'), ...vms(200, 'h2'), ...vms(7600, null)]);
  expect(found.map(({ parts, fix }) => [parts.title, fix])).toEqual([
    [
      'The cluster has 65 hosts, and Holdfast is designed for 64',
      'Move some hosts to a second cluster.',
    ],
    [
      'The cluster has more than the 8,000 VMs that Holdfast is designed for',
      'Remove 1 of them, or move them to a second cluster.',
    ],
    [
      'Host h1 runs 201 VMs, and Holdfast is designed for 200',
      'Move some to other hosts with `holdfast vm migrate VM`, or add a host.',
    ],
  ]);
});
