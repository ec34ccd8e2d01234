// `host list` and `host show` name the fault of a host's storage link.

import { expect, it } from 'vitest';
import type { Io } from '../../../src/cli/shell/io.ts';
import { hostTable, hostText } from '../../../src/cli/tables/host.ts';
import type { HostReply } from '../../../src/schema/cluster/cluster.ts';

const io = { style: (_style: unknown, text: string) => text } as Io;

const host: HostReply = {
  name: 'h1',
  version: null,
  state: 'master',
  storage: 'reachable',
  problem: null,
  site: null,
  capabilities: null,
  vms: 0,
  cpus: 1,
  memoryBytes: 0,
  diskTotalBytes: 0,
  diskFreeBytes: 0,
  diskFill: 'ok',
  devices: [],
  maintenance: null,
  drain: null,
  quarantine: null,
  clockOffsetMs: null,
  blackHoles: [],
  detours: [],
  hasLostStorageLink: false,
};

it('shows a quarantine with its reason and its end', () => {
  const reason = 'its storage link went down 3 times in 16 s';
  const flapping: HostReply = {
    ...host,
    quarantine: { cause: 'flapping', reason, remainingMs: 590_000 },
  };
  expect(hostTable(io, [flapping])).toContain(`quarantined: ${reason}`);
  expect(hostText(io, flapping)).toMatch(/Quarantine ends:? +in 10 min/);
});

it('shows a path that drops large frames', () => {
  const table = hostTable(io, [{ ...host, quarantine: null, blackHoles: ['h3'] }]);
  expect(table).toContain('drops large frames between it and h3; check the MTU');
});

it('shows a guest network that is cut off, unless the host is down', () => {
  const networkFaults = [{ bridge: 'br0', vlan: 20, cause: 'unheard' as const }];
  const offer = {
    accelerator: 'kvm',
    bridges: [],
    vlanBridges: [],
    machineTypes: [],
    cpuModels: [],
  };
  const faulty = { ...host, capabilities: { ...offer, networkFaults } };
  const text = 'VLAN 20 of bridge br0 does not reach the other hosts';
  expect(hostTable(io, [faulty])).toContain(text);
  expect(hostText(io, faulty)).toContain(text);
  expect(hostTable(io, [{ ...faulty, state: 'hostDown' }])).not.toContain(text);
});

it('shows no fault for a host that has none', () => {
  expect(hostText(io, host)).not.toContain('Storage link');
});
