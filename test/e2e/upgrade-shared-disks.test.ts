// Guests that the last release has started on disks at paths are fenced once their hosts are upgraded, at its feature level.
//
// @longRun

import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { until, withSlowGuests } from './support/real-cluster.ts';
import { buildRelease, currentProgram, MixedCluster } from './support/releases.ts';

const cluster = new MixedCluster();
const ask = (...args: string[]) => cluster.ask('host-1', ...args);
const says = async (words: string, ...args: string[]) =>
  (await ask(...args).catch(String)).includes(words);
const ids = new Map<string, string>();
const writesOn = (host: string, vm: string) =>
  cluster.untilGuestWrites(host, ids.get(vm) as string);

beforeAll(async () => {
  await cluster.startWith(await buildRelease('fb666b244', true), '', withSlowGuests);
  for (const name of ['web', 'db']) {
    const path = join(cluster.folder, `${name}.img`);
    writeFileSync(path, '');
    truncateSync(path, 16 * 2 ** 20);
    await ask(
      'vm',
      'create',
      name,
      '--memory',
      '96M',
      '--boot',
      'counter',
      '--disk',
      `path=${path}`,
    );
    await ask('vm', 'start', name, '--on', 'host-3');
    ids.set(name, (await cluster.api('host-1').vm(name)).id);
    await writesOn('host-3', name);
  }
}, 20 * 60_000);
afterAll(() => cluster.end());

it('tells the admin, and lets a host of the last release start a VM that was stopped', async () => {
  for (const host of ['host-3', 'host-1']) await cluster.install(host, currentProgram);
  await until('the status warns', async () => {
    const { warnings } = await cluster.api('host-1').call('GET /v1/cluster');
    return warnings.filter(({ code }) => code === 'vm-needs-fence').length === 2;
  });
  await ask('vm', 'stop', 'db', '--force');
  await ask('vm', 'start', 'db', '--on', 'host-2');
  await writesOn('host-2', 'db');
  await ask('vm', 'migrate', 'db', '--to', 'host-1');
  await writesOn('host-1', 'db');
});

it('restarts an adopted guest only when its host is confirmed as off', async () => {
  await cluster.install('host-2', currentProgram);
  cluster.cutPower('host-3');
  await until('it waits', () => says('holdfast host confirm-off host-3', 'vm', 'why', 'web'));
  await until('it is confirmed', () => says('Now web can start', 'host', 'confirm-off', 'host-3'));
  await until('it runs', async () => (await cluster.api('host-1').vm('web')).power === 'running');
  expect((await cluster.api('host-1').vm('web')).host).not.toBe('host-3');
});
