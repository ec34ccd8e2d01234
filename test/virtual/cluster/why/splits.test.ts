// What a host says of VMs and hosts beyond an even split: never more than it knows.

import { expect, it } from 'vitest';
import { hostTable, hostText } from '../../../../src/cli/tables/host.ts';
import { vmTable } from '../../../../src/cli/tables/vm.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { safetyWord, stateWord } from '../../../../src/model/vm/vm-words.ts';
import { commandsOf, GiB, WhyCluster } from './fixture.ts';

const io = { style: (_: unknown, text: string) => text } as never;
/** Most of these are on the far side; those of `addVm` are on the near side. */
const far = { hosts: [3, 4, 1].map((number) => hostId(`host-${number}`)) };

async function words(cluster: WhyCluster): Promise<Record<string, string>> {
  const vms = await cluster.wait(cluster.at(1).listVms());
  return Object.fromEntries(vms.map((vm) => [vm.name, [stateWord(vm), safetyWord(vm)].join(' ')]));
}

it('judges neither VMs nor hosts beyond a split of the storage network', async () => {
  const cluster = await WhyCluster.started({ hosts: 4 });
  await cluster.addVm('moved', 1, { ...far, memoryBytes: 5 * GiB });
  await cluster.addVm('stays', 2, { memoryBytes: 4 * GiB });
  await cluster.addVm('near', 1, { memoryBytes: 2 * GiB, priority: 'high' });
  await cluster.addVm('stuck', 3, { memoryBytes: 6.5 * GiB });
  cluster.world.partition('storage', [['host-3', 'host-4']]);
  await cluster.run(20_000);
  expect(await words(cluster)).toMatchObject({
    moved: 'running,good unknown from here,info',
    stuck: 'paused,danger degraded,warning',
  });
  expect(vmTable(io, await cluster.wait(cluster.at(1).listVms()))).toMatch(
    /stuck +paused +host-3 +no /,
  );
  expect(commandsOf(await cluster.why('stuck', 1))).toContain('holdfast vm stop stays');
  const { failures, limitation } = await cluster.wait(cluster.at(1).capacity.whatIf({}));
  expect(limitation).toContain('host-1 is cut off from host-3, host-4');
  expect(failures.flatMap((it) => (it.unknown ? it.hosts : []))).toEqual(['host-3', 'host-4']);
  const verdict = await cluster.wait(cluster.at(1).maintenance.okToStop(['host-4']));
  expect(verdict.blockers[0]?.text).toContain('host-3 cannot be reached');
});

it('calls nothing down without a majority', async () => {
  const cluster = await WhyCluster.started({ hosts: 4 });
  await cluster.addVm('web', 1, far);
  await cluster.addVm('scratch', 3, { protected: false });
  cluster.world.partition('both', [['host-3', 'host-4']]);
  await cluster.run(20_000);
  expect((await cluster.why('web', 1)).findings[0]?.next).toContain(
    'HA may have restarted it there',
  );
  expect((await cluster.why('scratch', 1)).summary).toBe(
    'VM scratch is down or paused: its host host-3 is down, or cut off from host-1.',
  );
  expect((await words(cluster))['scratch']).toMatch(/^unknown/);
  const { hosts } = await cluster.wait(cluster.at(1).health.status());
  expect(hostTable(io, hosts)).toMatch(/host-3 +down or cut off .* silent since/);
  expect(hostText(io, hosts[2]!, hosts)).toContain('Silent since');
});
