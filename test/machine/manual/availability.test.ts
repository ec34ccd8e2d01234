import { expect, it } from 'vitest';
import { VirtualHistoryFiles } from '../../../src/simulator/world/disk/history-files.ts';
import { examplesOf } from '../../support/manual-examples.ts';
import { served } from '../cli/served-cluster.ts';
import { manualCluster, runnerOf } from './manual.ts';

it('operating/availability.md', async () => {
  const cluster = manualCluster();
  for (const { virtual } of cluster.machines) virtual.history = new VirtualHistoryFiles();
  const api = await served(cluster);
  const { prepare, rest } = examplesOf('operating/availability.md', runnerOf(api));
  for (const [name, host] of Object.entries({ db: 'h1', mail: 'h2', web: 'h3' }))
    await api.runVm(name, host);
  await prepare('vm reboot mail');
  await cluster.run(60_000);
  await api.crash('h3');
  await cluster.run(20_000);
  await rest();

  const { vms, total } = await api.json('report');
  expect(vms.map(({ name }) => name)).toEqual(['db', 'mail', 'web']);
  expect(total).toMatchObject({
    upMs: vms[0].upMs + vms[1].upMs + vms[2].upMs,
    causes: [
      { cause: 'hostFailure', count: 1, downMs: vms[2].unplannedMs },
      { cause: 'reboot', count: 1, downMs: vms[1].plannedMs },
    ],
  });
});
