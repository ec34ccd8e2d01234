// The files of examples/terraform, under OpenTofu, against three real daemons and a QEMU guest. Each test continues
// where the one before has ended.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';
import {
  assertOwnNetwork,
  endpointsOf,
  hosts,
  inCheckout,
  patient,
  tokenOf,
  Workspace,
} from './workspace.ts';

assertOwnNetwork();
const cluster = new RealCluster();
const api = createClient(hosts.map((host) => cluster.socket(host)));
const work = new Workspace(cluster, 'example');
const images = createServer((_, reply) => reply.end(Buffer.alloc(2 ** 21, 1)));
const web = () => api.vm('web');
const sshKey =
  'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me';

function setVariables(values: object): void {
  for (const [key, value] of Object.entries(values)) {
    work.env[`TF_VAR_${key}`] = typeof value === 'string' ? value : JSON.stringify(value);
  }
}

async function runsElsewhere(former: string | null): Promise<boolean> {
  const { power, host, protection } = await web();
  return power === 'running' && host !== former && protection.status === 'protected';
}

beforeAll(async () => {
  execFileSync('ip', ['link', 'add', 'br0', 'up', 'type', 'bridge']);
  await once(images.listen(0, '127.0.0.1'), 'listening');
  await cluster.start(3, patient);
  cpSync(inCheckout('examples/terraform'), work.folder, { recursive: true });
  work.env['HOLDFAST_TOKEN'] = await tokenOf(cluster, 'admin', 'admin');
  setVariables({
    endpoints: await endpointsOf(cluster),
    ca_file: join(cluster.folder, 'host-1/ca.crt'),
    ssh_key: sshKey,
    repository: join(cluster.folder, 'backups'),
    image: `http://127.0.0.1:${(images.address() as AddressInfo).port}/base.raw?signature=s3cret`,
    memory_mib: 96,
    data_mib: 8,
  });
  await work.init();
});

afterAll(async () => {
  images.close();
  await cluster.end();
  execFileSync('ip', ['link', 'delete', 'br0']);
});

it('creates everything, and then has an empty plan', async () => {
  await work.succeeds('fmt', '-check');
  const text = await work.succeeds('apply');
  expect(text).toContain('4 added');
  expect(text).not.toContain('s3cret');
  const { spec, power } = await web();
  expect(power).toBe('running');
  expect(spec).toMatchObject({
    priority: 'high',
    checks: ['tcp:22'],
    cloudInit: { sshKeys: [sshKey] },
    nics: [{ bridge: 'br0' }],
    disks: [{ sizeBytes: 2 ** 21 }, { sizeBytes: 2 ** 23, policy: { stripes: 2 } }],
  });
  expect(spec.tags).toBeUndefined();
  expect(text).toContain(`mac = "${spec.nics?.[0]?.mac}"`);
  expect(await api.call('GET /v1/backup-schedules')).toMatchObject([{ keep: { daily: 7 } }]);
  await work.expectEmptyPlan();
});

it('sees no drift in a migration', async () => {
  const { host } = await web();
  await cluster.ask('host-1', 'vm', 'migrate', 'web');
  await until('it has moved', () => runsElsewhere(host));
  await work.expectEmptyPlan();
});

it('sees no drift during and after a failover', async () => {
  const host = (await web()).host as string;
  cluster.cutPower(host);
  do await work.expectEmptyPlan();
  while (!(await runsElsewhere(host)));
  await work.expectEmptyPlan();
  await cluster.boot(host);
  await until('it is repaired', async () => {
    const isWhole = (await api.hosts()).every(({ storage }) => storage === 'reachable');
    return (
      isWhole && (await api.call('GET /v1/objects', { query: { problems: true } })).length === 0
    );
  });
});

it('changes the VM in place, and tells of what waits for the next start', async () => {
  const { id, epoch } = await web();
  setVariables({ memory_mib: 128, data_mib: 16 });
  const text = await work.succeeds('apply');
  expect(text).toContain('0 added, 1 changed, 0 destroyed');
  expect(text).toContain('Pending: memory_bytes');
  const spec = { memoryBytes: 2 ** 27, disks: [{}, { sizeBytes: 2 ** 24 }] };
  expect(await web()).toMatchObject({ id, epoch, spec });
  expect(await work.expectEmptyPlan()).toContain('holdfast vm reboot web');
});

it('refuses a smaller disk', async () => {
  const text = await work.fails('plan', '-var=data_mib=4');
  expect(text).toContain('Disk "data" of VM web cannot shrink');
  expect(text).toContain('size_bytes = var.data_mib');
});

it('imports everything into a new state, without changing it', async () => {
  const before = await web();
  rmSync(join(work.folder, 'terraform.tfstate'));
  await work.succeeds('import', 'holdfast_image.base', 'base');
  await work.succeeds('import', 'holdfast_storage_policy.striped', 'striped');
  await work.succeeds('import', 'holdfast_vm.web', 'web:boot,data');
  await work.succeeds('import', 'holdfast_backup_schedule.nightly', 'web/nightly');
  // The cluster keeps neither `from` nor the name of a policy.
  expect(await work.succeeds('apply')).toContain('0 added, 2 changed, 0 destroyed');
  expect(await web()).toMatchObject({ id: before.id, epoch: before.epoch, spec: before.spec });
  await work.expectEmptyPlan();
});

it('has a checksum that no release changes', () => {
  expect(readFileSync(join(work.folder, '.terraform.lock.hcl'), 'utf8')).toContain(
    '"h1:y3mnYr4O7+cKyzg1IG1EDvxIydbWEgFMkju4ReGc0rc="',
  );
});

it('destroys everything, and says that disks are lost', async () => {
  const text = await work.succeeds('destroy');
  expect(text).toContain('This plan destroys the disks of VM web');
  expect(text).toContain('4 destroyed');
  expect(await api.vms()).toEqual([]);
  expect(await api.call('GET /v1/images')).toEqual([]);
  expect((await api.call('GET /v1/policies')).filter(({ isBuiltIn }) => !isBuiltIn)).toEqual([]);
});
