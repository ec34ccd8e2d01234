// Drills on real daemons and QEMU guests, against their rehearsals. Times depend on the machine, so they are only printed.

import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { segmentAddress } from '../../../src/lab/infra/guest-network.ts';
import type { DrillReport } from '../../../src/schema/cluster/drills.ts';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import { launchBrowser, violations } from '../../e2e/support/browser.ts';

const patiently = { timeout: 120_000, interval: 1000 };

async function labWith(signal: AbortSignal, vms: Record<string, string>, ui = false) {
  const lab = await bridgedLab(signal, { ui });
  const run = (line: string) => lab.holdfast(lab.cluster.host('h1'), ...line.split(' '));
  const json = async (line: string) => JSON.parse(await run(`${line} -o json`));
  for (const [index, [name, host]] of Object.entries(vms).entries()) {
    const network = `--nic bridge=br0 --ip ${segmentAddress(50 + index)}/24`;
    await run(`vm create ${name} --memory 96M --disk 16M ${network} --check http:80/`);
    await run(`vm start ${name} --on ${host} --wait`);
  }
  const untilAllowed = (subject: string) =>
    expect.poll(() => run(`drill ${subject} --dry-run`), patiently).toContain('The drill');
  return { ...lab, run, json, untilAllowed };
}

it('brings back the VMs that the rehearsal predicts', async ({ signal }) => {
  const { run, json, untilAllowed, daemonExits } = await labWith(signal, {
    web: 'h2',
    db: 'h2',
    mail: 'h1',
  });
  // h1 is also the host that is asked.
  for (const subject of ['host h2', 'host h1', 'vm web']) {
    await untilAllowed(subject);
    const { master } = await json('cluster status');
    const { cases } = await json(`cluster rehearse ${subject.replace(' ', ':')}`);
    const predicted = cases[0].vms
      .filter(({ outcome }) => outcome === 'restarted')
      .map(({ name }) => name);
    const { vms }: DrillReport = await json(`drill ${subject} --yes`);
    console.log(`Master: ${master}\n${await run('drill show')}`);
    expect(vms).not.toEqual([]);
    expect(vms).toMatchObject(
      predicted
        .sort()
        .map((name: string) => ({ name, outcome: 'serving', predictedMs: expect.any(Number) })),
    );
  }
  console.log(await run('report'));
  for (const vm of (await json('report')).vms)
    expect(vm).toMatchObject({ unplannedMs: 0, causes: [{ cause: 'drill' }] });

  const { host } = await json('vm show db');
  await run(`vm set db --affinity ${host},required=yes`);
  await untilAllowed('vm db');
  const { cases } = await json(`cluster rehearse host:${host}`);
  expect(cases[0].vms).toContainEqual(expect.objectContaining({ name: 'db', outcome: 'down' }));
  await expect(run(`drill host ${host} --yes`)).rejects.toThrow('VM db would not come back');
  expect(daemonExits).toEqual([]);
});

it('drills the host of the web UI, and reports the downtime', async ({ signal }) => {
  const { run, untilAllowed } = await labWith(signal, { web: 'h1' }, true);
  await untilAllowed('host h1');
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patiently.timeout);
  const click = (role: 'button' | 'link', name: string) =>
    page.getByRole(role, { name, exact: true }).click();
  async function see(text: string): Promise<void> {
    await page.getByText(text).first().waitFor();
    expect.soft(await violations(page)).toEqual([]);
  }
  await page.goto((await run('ui')).trim());
  await click('link', 'Availability');
  await click('button', 'Run a drill');
  await page.getByLabel('What fails').selectOption('host:h1');
  await see('It kills 1 guest');
  await click('button', 'Kill and measure');
  await see('passed');
  await click('link', 'Report');
  await see('drill: 1');
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    click('button', 'Download CSV'),
  ]);
  expect(readFileSync(await download.path(), 'utf8')).toContain('\nweb,');
});
