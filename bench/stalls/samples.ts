// What the requests of the benchmark name, and the large requests that no schema describes.

import { join } from 'node:path';
import type { RouteKey } from '../../src/api/routes/table.ts';
import type { Samples } from './inputs.ts';

export const vmCount = 10_000;
export const project = 'shop';
export const password = 'a long password 123';
export const crowdName = (n: number) => `vm${n % vmCount}`;
export const addressOf = (n: number) => `10.${(n >> 16) & 255}.${(n >> 8) & 255}.${n & 255}`;
const times = <Item>(length: number, item: (n: number) => Item) =>
  Array.from({ length }, (_, n) => item(n));

/** Each path is in `folder`, and each server is the benchmark's own, at this port of the loopback interface. */
export function samplesOf(folder: string, port: number, backup: string): Samples {
  const url = () => `https://127.0.0.1:${port}/x`;
  const path = (n: number) => join(folder, `f${n}`);
  const constant = (values: Record<string, unknown>) =>
    Object.entries(values).map(([key, value]) => [key, () => value] as const);
  return {
    ...Object.fromEntries(
      constant({
        host: 'h1',
        hosts: 'h1',
        device: 'main',
        vm: 'large',
        disk: 'disk0',
        drive: 'cdrom',
        image: 'image:none',
        project,
        network: 'br0',
        policy: 'single',
        repository: 'repo',
        backup,
        backups: backup,
        schedule: 'nightly',
        job: 'nightly',
        calendar: '*-*-* 03:00',
        snapshot: 'first',
        group: 'web',
        groups: 'web',
        user: 'bob',
        password,
        memoryBytes: 2 ** 26,
        sizeBytes: 2 ** 20,
        server: '127.0.0.1',
        port,
        service: 'bench',
        key: 'k',
        code: '123456',
        secret: 'A'.repeat(32),
        data: 'AAAA',
        events: 'vm.started',
        enabled: true,
      }),
    ),
    url,
    issuer: url,
    endpoint: url,
    keyFile: path,
    socket: path,
    location: path,
    diskPath: path,
    checks: (n) => `exec:${'a'.repeat(1000)}${n}`,
    separate: (n) => `${project}/g${n}`,
    exclude: crowdName,
    dependency: crowdName,
    addresses: (n) => addressOf(2 ** 20 + n),
    floating: (n) => addressOf(2 ** 20 + n),
    ports: (n) => String(1 + (n % 65_535)),
  };
}

let lastAddress = 2 ** 23;

/** With as many filter addresses as a VM can have. */
export const largeVm = (name: string) => ({
  name,
  project,
  memoryBytes: 2 ** 26,
  disks: [{ sizeBytes: 2 ** 20 }],
  nics: times(8, () => ({ bridge: 'br0', addresses: times(32, () => addressOf(++lastAddress)) })),
});

const smallVm = (name: string) => ({ ...largeVm(name), nics: [] });
const libvirtDisk = (n: number) =>
  `<disk type='file' device='disk'><source file='d${n}'/><target dev='vda'/></disk>`;

/** Bodies, by what is large about them. */
export const ownBodies: Partial<Record<RouteKey, Record<string, () => unknown>>> = {
  'POST /v1/vms': { '256 addresses': () => largeVm(`large${lastAddress}`) },
  'POST /v1/vms/:vm/check': { '256 addresses': () => ({ replacement: largeVm('large') }) },
  'POST /v1/plans': {
    '230,000 addresses': () => ({ vms: times(900, (n) => largeVm(`new${n}`)) }),
    '1000 changed VMs': () => ({ vms: times(1000, (n) => smallVm(crowdName(2 * n))) }),
    '1000 VMs with rules': () => ({
      vms: times(1000, (n) => ({ ...smallVm(`new${n}`), together: `${project}/g${n % 100}` })),
    }),
  },
  'POST /v1/conversions': {
    'libvirt XML': () => ({
      definition: `<domain type='kvm'><name>a</name><memory>65536</memory><devices>${times(4900, libvirtDisk).join('')}</devices></domain>`,
    }),
    'Proxmox lines': () => ({
      definition: [
        'memory: 64',
        'scsi0: local:vm-1-disk-0,size=1G',
        ...times(70_000, (n) => `key${n}: 1`),
      ].join('\n'),
    }),
  },
  'PUT /v1/metadata': {
    '10,000 VMs': () => ({
      changes: times(vmCount, (n) => ({ vm: crowdName(n), service: 'bench', key: 'k', value: n })),
    }),
  },
};
