// The examples of the page on host networks.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualHostNetwork } from '../../../src/simulator/world/host-network.ts';
import { docsFolder, examplesOf } from '../../support/manual-examples.ts';
import { served } from '../cli/served-cluster.ts';
import { manualCluster, runnerOf } from './manual.ts';

const page = 'operating/host-networks.md';

it('operating/host-networks.md', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const paths = {
    'network.yaml': join(folder, 'network.yaml'),
    'wrong.yaml': join(folder, 'wrong.yaml'),
  };
  const [, text] = /```yaml\n([^`]*)/.exec(readFileSync(join(docsFolder, page), 'utf8'))!;
  writeFileSync(paths['network.yaml'], text);
  writeFileSync(paths['wrong.yaml'], text.replace('eno1, eno2', 'eno3'));
  const cluster = manualCluster();
  for (const { virtual } of cluster.machines) new VirtualHostNetwork(virtual, cluster.world);
  const api = await served(cluster);
  const { next, prepare } = examplesOf(page, runnerOf(api), { paths });
  await prepare('vm create web --memory 1G --disk size=1G');
  await prepare('vm start web --on h2');
  await next('network show');
  await next('network add-vlan');
  await next('network apply network.yaml');
  await prepare('network apply wrong.yaml --yes --no-wait');
  await cluster.run(70_000);
  await next('network status');

  // What only the hosts know is reported with its line too.
  writeFileSync(paths['wrong.yaml'], text.replace('eno2', 'eno7').replace('h3:', 'h4:'));
  const refused = await api.run(`network apply ${paths['wrong.yaml']} --yes`);
  expect(refused.status).toBe(1);
  expect(refused.err).toContain('wrong.yaml:23: hosts.h4: there is no host h4');
  expect(refused.err).toContain(
    'wrong.yaml:4: interfaces.bond0.ports: h2 has no port eno7; its ports are eno1, eno2, eno3',
  );
  expect(await api.run(`network apply ${paths['network.yaml']}`)).toMatchObject({
    status: 2,
    err: expect.stringContaining('--yes'),
  });

  writeFileSync(paths['network.yaml'], (await api.run('network export')).out);
  expect(await api.run(`network apply ${paths['network.yaml']}`)).toMatchObject({
    status: 0,
    out: 'The hosts have these networks already.\n',
  });
  expect((await api.json('cluster status')).warnings.map(({ code }) => code)).not.toContain(
    'network-change-stopped',
  );
});
