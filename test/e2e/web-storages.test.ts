// Changes and adds a Ceph storage, and starts a VM beside another Ceph client, in Chromium and on a simulated cluster.
//
// @coveredBy test/machine/cli/ceph-findings.test.ts

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { cephDefinition } from '../../src/simulator/world/ceph/ceph.ts';
import { password } from '../machine/cli/access/remote-host.ts';
import { twoProjects } from '../machine/cli/projects/two-projects.ts';
import { Cluster } from '../support/cluster.ts';
import { launchBrowser, violations } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

it("replaces a storage's key, names the users of the old one, forces a start, and adds a namespace", async () => {
  const world = await twoProjects(
    join(import.meta.dirname, '../../dist/web'),
    new Cluster({ hosts: 3, ceph: true }),
  );
  const { manager, access, url, cluster } = world;
  const { ceph } = cluster.world;
  await access.users.create({ name: 'root', role: 'admin', password });
  await cluster.addCeph();
  ceph.users.add('second');
  const disks = [{ sizeBytes: 2 ** 22, storage: 'ceph' }];
  await manager.createVm({ name: 'db', memoryBytes: 2 ** 26, disks });
  ceph.openForeign([...ceph.images.keys()][0] ?? '');
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(await page.locator('body').innerText());
  });
  const click = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
  const see = (text: string) => page.getByText(text).first().waitFor();
  const submit = () => page.locator('dialog [type=submit]').click();

  await page.goto(`${url}/vms/db`);
  await page.getByLabel('User', { exact: true }).fill('root');
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
  await click('Start');
  await see('is in use by');
  await cluster.run(1000);
  await click('Start db anyway');
  await page.locator('dialog input').fill('db');
  await submit();
  await expect.poll(() => cluster.running('db'), { timeout: patienceMs }).toHaveLength(1);

  await page.goto(`${url}/storage/storages`);
  await click('Change');
  await page.getByLabel('Ceph user').fill('second');
  await page.locator('dialog [type=password]').fill(cephDefinition.key);
  expect(await violations(page)).toEqual([]);
  await submit();
  await see('as client.second');
  await see('Old key in use');

  ceph.namespaces.add('blue');
  await click('Add Ceph storage');
  const { pool, user, key, conf } = cephDefinition;
  const fields = { Name: 'other', Pool: pool, 'RADOS namespace': 'blue', 'Ceph user': user };
  for (const [label, value] of Object.entries({ ...fields, 'ceph.conf': conf }))
    await page.locator('dialog').getByLabel(label, { exact: true }).fill(value);
  await page.locator('dialog [type=password]').fill(key);
  await submit();
  await see('Used in the pool');
  expect(await manager.storages.show('other')).toMatchObject({ namespace: 'blue' });
});
