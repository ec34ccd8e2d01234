// `make test-ceph`: what the provider finds out about other pools, monitors, keys and Ceph's central configuration.

import { expect, it, onTestFinished } from 'vitest';
import { cephLab, eventually } from '../../e2e/support/ceph-lab.ts';

const lab = cephLab('process');

it("probes the pools of an image's data and of its parents, for that image alone", async () => {
  const { ceph, connect } = lab();
  await ceph.ceph('osd', 'pool', 'create', 'bulk', '2', '2');
  await ceph.rbd('create', 'plain', '--size', '4M');
  await ceph.rbd('create', 'split', '--size', '4M', '--data-pool', 'bulk');
  await ceph.rbd('snap', 'create', 'split@base');
  await ceph.rbd(
    'clone',
    '--dest-pool',
    ceph.pool,
    '--rbd-default-clone-format',
    '2',
    'split@base',
    'child',
  );
  const caps = ['mon', 'profile rbd', 'osd', 'profile rbd'];
  const key = (await ceph.ceph('auth', 'get-or-create-key', 'client.wide', ...caps)).trim();
  const provider = connect({ user: 'wide', key: () => key });
  const images = ['child', 'missing', 'plain', 'split'];
  const finds = (result: object) =>
    eventually(async () =>
      expect(await provider.probe(images, 3000, images)).toMatchObject(result),
    );
  await finds({ problem: null });

  await ceph.ceph('osd', 'pool', 'set-quota', 'bulk', 'max_bytes', '1');
  await finds({ problem: { kind: 'full', pool: 'bulk' }, affected: ['split'] });
  await ceph.ceph('osd', 'pool', 'set-quota', 'bulk', 'max_bytes', '0');

  await ceph.ceph('osd', 'pool', 'set', 'bulk', 'min_size', '3');
  await ceph.stopOsds(2);
  onTestFinished(() => ceph.startOsds(2));
  await finds({ problem: { kind: 'inactive', pool: 'bulk' }, affected: ['child', 'split'] });
});

it("a guest waits although Ceph's central configuration has a timeout for requests", async () => {
  const { cluster, ceph, provider, startVm, writes } = lab();
  const option = [`client.${ceph.user}`, 'rados_osd_op_timeout'];
  await ceph.ceph('config', 'set', ...option, '1');
  const id = await startVm('web', 'h1');
  const { epoch } = await cluster.client.vm(id);
  ceph.freezeOsds(0, 1, 2);
  // This probe ends only with its own timeout, which is four times the central one.
  const { problem } = await provider.probe([], 4000, []).finally(() => ceph.thawOsds(0, 1, 2));
  expect(problem?.kind).toBe('unresponsive');
  await writes(id);
  expect(await cluster.client.vm(id)).toMatchObject({ host: 'h1', epoch });
  await ceph.ceph('config', 'rm', ...option);
});

it('reports paused OSDs', async () => {
  const { ceph, provider } = lab();
  const finds = (problem: object | null) =>
    eventually(async () => expect(await provider.probe([], 2000, [])).toMatchObject({ problem }));
  await ceph.ceph('osd', 'pause');
  try {
    await finds({ kind: 'paused' });
  } finally {
    await ceph.ceph('osd', 'unpause');
  }
  await finds(null);
});

it('names the monitors, and reports that new clients do not find them although it is connected', async () => {
  const { ceph, port } = lab();
  const access = {
    name: 'ceph',
    conf: ceph.confText,
    pool: ceph.pool,
    user: ceph.user,
    key: () => ceph.key,
  };
  const provider = port.connect(access);
  const monHost = await eventually(async () => (await provider.probe([], 2000)).monitors!.monHost);
  const finds = (problem: object | null) =>
    eventually(async () => expect(await provider.probe([], 2000)).toMatchObject({ problem }));
  access.conf = '[global]\nmon_host = [v2:127.0.0.1:3399]\n';
  await finds({ kind: 'no-monitors', reachesOsds: true });
  access.conf = `[global]\nmon_host = ${monHost}\n`;
  await finds(null);
  await provider.check();
});

it('names the type of a key that the library or the cluster cannot use', async () => {
  const header = Buffer.from([2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 32, 0]);
  const key = Buffer.concat([header, Buffer.alloc(32, 7)]).toString('base64');
  // A library that knows the type gets as far as the monitors, which do not know this key.
  await expect(
    lab()
      .connect({ key: () => key })
      .check(),
  ).rejects.toThrow(/aes256k.*--key-type aes|refuses the key/);
});
