// Rotates certificates on real daemons, under a guest that writes and with a host down.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';

it('all hosts refuse a certificate that was rotated out, and the guest runs on', async () => {
  const cluster = new RealCluster();
  onTestFinished(() => cluster.end());
  await cluster.start(3, (config) => `${config}timings:\n  leaseDuration: 10s\n`);
  const read = (host: string, file: string) =>
    readFileSync(join(cluster.folder, host, file), 'utf8');
  const copyOf = (host: string) => ({
    ca: read(host, 'ca.crt'),
    cert: read(host, 'host.crt'),
    key: read(host, 'host.key'),
  });
  const expectRefused = async (servername: string, copy: object, generation: number) => {
    await until(
      `${servername} knows`,
      () => JSON.parse(read(servername, 'data/members.json')).members[1].generation === generation,
    );
    const [host] = /127[\d.]+(?=:7440)/.exec(read(servername, 'config.yaml')) ?? [];
    const [haHost] = /127[\d.]+(?=:7441)/.exec(read(servername, 'config.yaml')) ?? [];
    for (const address of [
      { host, port: 7440 },
      { host: haHost, port: 7441 },
    ]) {
      const said = await connect({ ...address, ...copy, servername }).toArray();
      expect(Buffer.concat(said).toString('latin1', 4)).toBe('holdfast revoked');
    }
  };
  const api = cluster.api('host-1');
  await cluster.ask('host-1', 'vm', 'create', 'web', '--memory', '96MiB', '--disk', '64MiB');
  await cluster.ask('host-1', 'vm', 'start', 'web', '--on', 'host-2');
  const { id } = await api.vm('web');
  const settled = async () => {
    const { wrote } = cluster.reports('host-2', id);
    await until('the guest writes', () => cluster.reports('host-2', id).wrote >= wrote + 5);
    await until(
      'all replicas are current',
      async () => (await api.call('GET /v1/objects', { query: { problems: true } })).length === 0,
    );
  };
  await settled();
  const guest = cluster.guestOf('host-2', id);

  const first = copyOf('host-2');
  expect(await cluster.ask('host-1', 'host', 'rotate-certificate', 'host-2')).toContain(
    'are revoked',
  );
  await expectRefused('host-1', first, 2);
  await settled();

  const second = copyOf('host-2');
  await cluster.stopDaemon('host-3');
  await api.call('POST /v1/hosts/:host/certificate/rotate', { host: 'host-2' });
  await cluster.killDaemon('host-2');
  await cluster.boot('host-2');
  await cluster.boot('host-3');
  await expectRefused('host-3', second, 3);
  await settled();

  await cluster.ask('host-2', 'host', 'rotate-certificate', 'host-2');
  await expectRefused('host-3', first, 4);
  await settled();
  expect(cluster.guestOf('host-2', id)).toBe(guest);
});
