// The used space of VMs, disks and projects, for an admin and for the member of a project.

import { expect, it } from 'vitest';
import { loadCounters } from '../../../../src/platform/linux/load-counters.ts';
import { Cluster } from '../../../support/cluster.ts';
import { testFolder } from '../run-cli.ts';
import { served } from '../served-cluster.ts';
import { twoProjects } from './two-projects.ts';

const MiB = 2 ** 20;

it('counts one copy of each disk with its layers, and its growth, also while a host is down', async () => {
  const cluster = new Cluster({ hosts: 3 });
  const counters = await loadCounters(testFolder());
  const texts = new Map<string, string>();
  const files = {
    list: async () => [...texts.keys()],
    read: async (name: string) => texts.get(name) ?? '',
    append: async (name: string, text: string) => void texts.set(name, text),
    remove: async (name: string) => void texts.delete(name),
  };
  cluster.machine('host-1').virtual.load = { counters: async () => counters, files };
  const { addVm, run, json, crash, manager } = await served(cluster);
  const hosts = ['host-2', 'host-3', 'host-1'];
  await run('policy create wide --failures-to-tolerate 1 --stripes 2 --thick');
  await addVm('app', { hosts, swapBytes: 16 * MiB });
  await addVm('big', { hosts, disks: [{ sizeBytes: 8 * MiB, policy: 'wide' }] });
  await cluster.run(70_000);
  const [big, before] = await json('vm list --sort used');
  expect(big).toMatchObject({ name: 'big', growthBytes: 0 });
  expect(Math.floor(big.usedBytes / MiB)).toBe(8);

  await run('vm start app --on host-1');
  await run('snapshot create app');
  await cluster.run(20_000);
  await run('vm stop app');
  await cluster.run(11_000);
  const [app] = (await manager.usedSpace.of('app')).vms;
  expect(app.snapshotBytes).toBeGreaterThan(0);
  expect(app.disks[0].usedBytes).toBeGreaterThanOrEqual(app.snapshotBytes);
  expect(app.growthBytes).toBe(app.usedBytes - before.usedBytes);
  expect((await run('vm list --sort growth')).out).toMatch(/USED +GROWTH .*\napp .* \+[\d.]+ .iB/);
  expect((await run('disk list --sort used')).out).toMatch(
    /\nbig\/disk0 +8 MiB +8[.\d]* MiB +0 B /,
  );

  await crash('host-2');
  expect(await json('vm list --sort used')).toMatchObject([{ usedBytes: big.usedBytes }, {}]);
  await crash('host-3');
  expect(await json('vm list')).toMatchObject([{ usedBytes: null }, { usedBytes: null }]);
});

it("sums a project's VMs, and shows a member only the own", async () => {
  const { ann, run, cluster, runVm, send } = await twoProjects();
  for (const name of ['a', 'b']) await runVm(name, 'host-1', { project: 'shop' });
  await runVm('secret-db', 'host-2', { project: 'secret-team' });
  await cluster.run(11_000);
  const { vms, projects } = (await ann('GET /v1/used-space')).body;
  expect(vms.map(({ name }) => name).sort()).toEqual(['a', 'b']);
  const usedBytes = vms[0].usedBytes + vms[1].usedBytes;
  expect(usedBytes).toBeGreaterThan(0);
  expect(projects).toEqual([{ name: 'shop', sizeBytes: 8 * MiB, usedBytes, growthBytes: null }]);
  expect((await ann('GET /v1/used-space?vm=secret-db')).body.code).toBe('unknown-vm');
  expect((await run('project list --sort used')).out).toMatch(/USED\nshop .* [\d.]+ .iB\n/);
  const series = (await send('GET /metrics')).body.match(/^holdfast_vm_used_bytes.*/gm);
  expect(series).toEqual(Array(2).fill(expect.stringContaining('project="shop"')));
});
