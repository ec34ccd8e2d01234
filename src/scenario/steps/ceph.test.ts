import { describe, expect, it } from 'vitest';
import { readScenario } from '../read.ts';
import { writeScenario } from '../write.ts';

const file = (backend: string, rest: string) =>
  `name: x\ncluster: {hosts: 3, backend: ${backend}}\n${rest}`;

describe('a scenario with Ceph', () => {
  it("places a disk by its own key, else by the VM's, else on Ceph, and is written as it was read", () => {
    const scenario = readScenario(
      file(
        'ceph',
        `vms:
  - {name: plain}
  - {name: mixed, disks: [1G, {size: 1G, storage: builtin}]}
  - {name: other, storage: object, disks: [1G, {size: 1G, storage: ceph}]}
  - {name: builtin, storage: object}
  - {name: shared, storage: shared}
steps:
  - {at: 1s, stopOsd: [0, 2]}
  - {at: 2s, thawOsd: 0}
  - {at: 3s, fillPool: ceph}
  - {at: 4s, cutFromCeph: h1, only: osds}
  - {at: 5s, reconnectToCeph: h1}
  - {at: 6s, freezeHost: h2, for: 9s}`,
      ),
    );
    expect(scenario.vms.map((vm) => vm.cephDisks ?? [])).toEqual([
      ['disk0'],
      ['disk0'],
      ['disk1'],
      [],
      [],
    ]);
    expect(scenario.steps[0]).toEqual({ atMs: 1000, kind: 'stopOsd', osds: [0, 2] });
    expect(readScenario(writeScenario(scenario))).toEqual(scenario);
  });

  it.each([
    ['builtin', 'steps: [{at: 1s, stopOsd: 0}]', 'stopOsd: needs backend: ceph'],
    ['builtin', 'vms: [{name: v, storage: ceph}]', 'storage: needs backend: ceph'],
    ['builtin', 'vms: [{name: v, disks: [{size: 1G, storage: ceph}]}]', 'needs backend: ceph'],
    ['ceph', 'steps: [{at: 1s, stopOsd: 3}]', 'from 0 to 2'],
    ['ceph', 'vms: [{name: v, disks: [{size: 1G, policy: single}]}]', 'has no policy'],
  ])('with backend %s refuses %s', (backend, rest, problem) => {
    expect(() => readScenario(file(backend, rest))).toThrow(problem);
  });
});
