// Chromium drives three real hosts through the web UI. CI runs a sample of the steps. The logic of the other
// steps' forms has quick tests in test/virtual/web/.

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Response } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { run } from '../../src/lab/program.ts';
import { firstOf, isLongRun } from '../support/effort.ts';
import { bridgedLab } from './support/bridged-lab.ts';
import { launchBrowser, violations } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

const timeout = Number(process.env['STEP_TIMEOUT_MS'] ?? patienceMs);
const password = 'correct horse battery';
const markup = '<img src=x onerror=alert(1)>';
/** Where axe looks outside a long run: a form, a dialog and a page. */
const sampledPages = ['login', 'create', 'vm'];

it('manages a VM through a migration and a failover', {
  timeout: 30 * 60_000,
}, async ({ signal }) => {
  const { cluster, folder, holdfast, daemonExits } = await bridgedLab(signal, {
    ui: true,
    guestArguments: ['holdfast.interval_ms=1000'],
  });
  const h1 = cluster.host('h1');
  const file = (name: string) => join(folder, name);
  writeFileSync(file('password'), password);
  for (const [user, role] of [
    ['alice', 'admin'],
    ['victor', 'viewer'],
  ] as const) {
    await holdfast(h1, 'user', 'create', user, '--role', role, '--password-file', file('password'));
  }
  // Holes, plain clusters and compressed ones. The guest counts at the start of the disk.
  const content = Buffer.alloc(8 * 2 ** 20);
  content.fill('holdfast', 3 * 2 ** 20 - 1000, 4 * 2 ** 20);
  randomBytes(200_000).copy(content, content.length - 200_000);
  writeFileSync(file('web.raw'), content);
  await run([
    'qemu-img',
    'convert',
    '-c',
    '-f',
    'raw',
    '-O',
    'qcow2',
    file('web.raw'),
    file('web.qcow2'),
  ]);

  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({
    viewport: { width: 1280, height: 800 },
    reducedMotion: 'reduce',
  });
  page.setDefaultTimeout(timeout);
  const problems: string[] = [];
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('request', (request) => {
    if (!/^(https:\/\/127\.0\.0\.1:|data:|blob:)/.test(request.url())) problems.push(request.url());
  });
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const open = (name: string) => page.getByRole('link', { name, exact: true }).first().click();
  const see = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const submit = () => page.locator('dialog [type=submit]').click();
  async function inspect(name: string): Promise<void> {
    await page.locator('.loading').first().waitFor({ state: 'detached' });
    if (isLongRun || sampledPages.includes(name)) {
      expect.soft(await violations(page), name).toEqual([]);
    }
    expect
      .soft(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), name)
      .toBe(true);
  }
  async function logIn(user: string, secret = password): Promise<void> {
    await page.getByLabel('User', { exact: true }).fill(user);
    await page.getByLabel('Password').fill(secret);
    await page.keyboard.press('Enter');
  }
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(await page.locator('body').innerText());
  });

  // The first load: the login, and the page that follows it.
  const loaded: Response[] = [];
  const count = (response: Response) =>
    void (response.url().includes('/v1/') || loaded.push(response));
  page.on('response', count);
  await page.goto(`${cluster.urls.get('h1')}/`);
  await logIn('alice', 'not her password');
  await page.getByRole('alert').waitFor();
  await inspect('login');
  await logIn('alice');
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  await open('VMs');
  await see('No VMs yet');
  page.off('response', count);
  const sizes = await Promise.all(loaded.map(async (one) => gzipSync(await one.body()).length));
  expect(sizes.length).toBeGreaterThan(3);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(150_000);

  // A VM with an installer starts at once. Its ISO is changed for one from the library. Powering it off and removing it ask first.
  await run(['xorriso', '-as', 'mkisofs', '-quiet', '-o', file('setup.iso'), file('password')]);
  await button('Create VM').click();
  await page.getByLabel('Name', { exact: true }).fill('setup');
  await page.getByLabel('Memory (MiB)').fill('32');
  await page.getByLabel('Image', { exact: true }).setInputFiles(file('setup.iso'));
  await see(/^iso, /);
  await page.getByLabel('Disk size (GiB)').fill('0.01');
  await submit();
  await page.locator('.page-heading', { hasText: /Running.*Protected(?! when)/ }).waitFor();
  await see('cdrom');
  await open('Images');
  await button('Add image').first().click();
  await page.getByLabel('Source', { exact: true }).selectOption('file');
  await page.getByLabel('Name', { exact: true }).fill('tools');
  await page.getByLabel('File', { exact: true }).setInputFiles(file('setup.iso'));
  await see(/^iso, /);
  await submit();
  await page.getByRole('cell', { name: 'Ready' }).waitFor();
  await open('VMs');
  await open('setup');
  await open('Hardware');
  await button('Eject cdrom').click();
  await button('Insert cdrom').waitFor();
  await button('Insert ISO').click();
  await page.getByLabel('From the library', { exact: true }).selectOption('tools');
  await submit();
  await see(/^Inserted .* into setup/);
  await h1.client.call('DELETE /v1/images/:image', { image: 'tools' });
  await button('Power off').click();
  await submit();
  await page.locator('.page-heading', { hasText: /Powered off.*Protected when it runs/ }).waitFor();
  await button('Remove').click();
  expect(await page.locator('dialog [type=submit]').getAttribute('aria-disabled')).toBe('true');
  await page.getByLabel('Type setup to confirm').fill('setup');
  await submit();
  await see('No VMs yet');

  if (isLongRun) {
    // Import a definition with its disk, and change the new VM's disks.
    const definition = [`#${markup}`, 'name: old', 'memory: 32', 'tags: prod'];
    const devices = [
      'scsi0: local:1/a.qcow2,size=8M',
      'net0: virtio,bridge=vmbr0',
      'usb0: host=1-1',
    ];
    writeFileSync(file('1.conf'), [...definition, ...devices].join('\n'));
    await button('Import VM').click();
    await page.getByLabel('Definition').setInputFiles(file('1.conf'));
    await page.getByLabel('Network of net0').selectOption('br0');
    await page.getByLabel('Disk (scsi0)').setInputFiles(file('web.qcow2'));
    await see('qcow2, 8 MiB');
    await page.getByRole('cell', { name: /^usb0/ }).waitFor();
    await inspect('import');
    await button('Import').click();
    await page.locator('.prewrap').getByText(markup).waitFor();
    await open('Hardware');
    await button('Add disk').click();
    await page.getByLabel('Size (GiB)').fill('0.001');
    await submit();
    await button('Resize disk1').click();
    await page.getByLabel('New size (GiB)').fill('0.002');
    await submit();
    await see('Resized old/disk1 to 3 MiB');
    await holdfast(h1, 'policy', 'create', 'bronze', '--failures-to-tolerate', '1', '--iops', '50');
    await button('Edit disk1').click();
    await page.getByLabel('Storage policy').selectOption('bronze');
    await submit();
    await see('50 IOPS (from its policy)');
    await inspect('hardware');
    expect((await h1.client.vm('old')).spec).toMatchObject({
      tags: ['prod'],
      nics: [{ bridge: 'br0' }],
      disks: [{ sizeBytes: content.length }, { sizeBytes: 3 * 2 ** 20 }],
    });

    // Make a firewall group, and give it to the VM's card. A rule does not overwrite another user's change.
    await open('Firewall');
    await button('Create group').click();
    await page.getByLabel('Name', { exact: true }).fill('admins');
    await submit();
    await button('Add rule').click();
    await page.getByLabel('Destination ports').fill('ssh');
    await page.getByLabel('Comment').fill(markup);
    await submit();
    await page.locator('.field-problem', { hasText: '"ssh"' }).waitFor();
    await inspect('rule');
    await page.getByLabel('Destination ports').fill('22');
    const addRule = { rule: { direction: 'in', action: 'allow', protocol: 'icmp' } } as const;
    await h1.client.call('PATCH /v1/firewall-groups/:group', {
      group: 'admins',
      body: { addRule },
    });
    await submit();
    await see('Someone else has changed this group');
    await submit();
    await button('Move rule 2 up').click();
    await page.getByRole('row', { name: /^1 .*TCP 22 .*<img/ }).waitFor();
    await inspect('firewall group');
    await page.keyboard.type('/old\n');
    await open('Hardware');
    await button('Edit the filter and firewall of nic0').click();
    await page.getByLabel('Firewall', { exact: true }).selectOption('on');
    await see('All incoming connections are blocked, also SSH');
    await page.getByLabel('Group 1').selectOption('admins');
    await inspect('card');
    await submit();
    await page.locator('dd', { hasText: /except TCP 22 from anywhere; ICMP/ }).waitFor();

    // Schedule its backup, and run that now.
    await page.getByRole('navigation', { name: 'VM' }).getByText('Backups').click();
    await button('Add schedule').click();
    await page.getByLabel('Repository', { exact: true }).fill(file('backups'));
    await submit();
    await button('Run schedule default of old').click();
    await page.getByRole('cell', { name: 'Offline' }).waitFor();
    await inspect('backups');

    // Take a snapshot of it, and make a template of that.
    await page.getByRole('main').getByRole('link', { name: 'Snapshots' }).click();
    await button('Take snapshot').click();
    await page.getByLabel('Description').fill(markup);
    await submit();
    await see('Created snapshot snap1 of old');
    await page.getByRole('cell', { name: markup }).waitFor();
    await inspect('snapshots');
    await button('Clone snap1').click();
    await page.getByLabel('Name of the clone').fill('golden');
    await page.getByLabel('When it is complete').selectOption('template');
    await submit();
    await see('Cloned old as golden');
    await open('VMs');
    await page.getByRole('row', { name: /golden.*Template/ }).waitFor();

    // An action on a selection has a result for each VM.
    await page.getByLabel('Select all').check();
    await button('Snapshot').click();
    await page.getByLabel('Name', { exact: true }).fill('snap1');
    await submit();
    await see('Snapshot 1 VM: 0 of 1 succeeded, 1 failed');
    await inspect('selection');
    await button('Select the failed').click();
    await button('Tag').click();
    await page.getByLabel('Tags to add').fill('legacy');
    await submit();
    await see('Change 1 VM: 1 of 1 succeeded');
    expect((await h1.client.vm('old')).spec.tags).toContain('legacy');
    await button('Close').click();

    // Change settings, and follow the advice of a warning.
    await open('Settings');
    await button('Disarm').click();
    await submit();
    await button('Arm').waitFor();
    await open('Storage policies');
    await button('Create policy').click();
    await page.getByLabel('Name', { exact: true }).fill('gold');
    await page.getByLabel('Replicas').fill('3');
    await submit();
    await page.getByRole('row', { name: /gold 1 failure 3/ }).waitFor();
    await inspect('policies');
    await open('Overview');
    await button('Arm HA').click();
    await submit();
    await page.locator('dialog').waitFor({ state: 'detached' });
    expect((await h1.client.call('GET /v1/ha')).armed).toBe(true);

    // Hosts without guests have a load too. A new host gets a command.
    await open('Hosts');
    await page.getByRole('progressbar', { name: 'CPU load of h2' }).waitFor();
    await button('Add host').click();
    await page.getByLabel('Site').fill('room 1');
    await expect
      .poll(() => page.getByLabel('Join command').inputValue(), { timeout })
      .toMatch(/^holdfast host join --site 'room 1' --token \S{100,}$/);
    await button('Close').click();
    await open('VMs');
  }

  // Create a VM from a disk image.
  await button('Create VM').click();
  await page.getByLabel('Name', { exact: true }).fill('web');
  await page.getByLabel('Memory (MiB)').fill('96');
  await page.getByLabel('Image', { exact: true }).setInputFiles(file('password'));
  await see('is not a raw, qcow2 or ISO image');
  await page.getByLabel('Image', { exact: true }).setInputFiles(file('web.qcow2'));
  await see('qcow2, 8 MiB');
  await page.getByLabel('Boot from').selectOption('counter');
  await page.getByLabel('Network card 1').selectOption('br0');
  await page.getByLabel('Start after creation').uncheck();
  await inspect('create');
  await submit();
  await button('Start').waitFor();
  await holdfast(h1, 'disk', 'export', 'web/disk0', file('export.raw'));
  await run(['cmp', file('web.raw'), file('export.raw')]);

  // An edit does not overwrite another one.
  await button('Edit').click();
  await page.getByLabel('Restart priority').selectOption('high');
  await holdfast(h1, 'vm', 'set', 'web', '--priority', 'low');
  await submit();
  await see('Someone else has changed this too: priority');
  await submit();
  await page.locator('dd', { hasText: /^high$/ }).waitFor();

  // Type in its console. The guest's terminal echoes input.
  await holdfast(h1, 'vm', 'start', 'web', '--on', 'h1');
  await page.locator('dd', { hasText: 'Received' }).waitFor();
  await open('Console');
  await see('Connected on h1');
  await page.locator('.xterm').click();
  // The guest's own output can come between the characters, or scroll them away.
  const isEchoed = async () => {
    await page.keyboard.insertText(markup);
    await page.keyboard.press('Enter');
    return (await page.locator('.xterm-rows').innerText()).includes(markup);
  };
  await expect.poll(isEchoed, { timeout, interval: 500 }).toBe(true);
  await inspect('console');
  await open('Screen');
  await see(/^Connected$/);
  await inspect('screen');
  await open('Agent');
  await inspect('agent');
  await Promise.all([see('VM web runs no guest agent'), button('Ping').click()]);
  // An error stays until it is dismissed.
  await page.locator('.toast', { hasText: 'no guest agent' }).getByLabel('Dismiss').click();

  // Migrate it, kill its host, and watch the timeline fill.
  await open('Timeline');
  const entries = (hasText: RegExp) => page.locator('.timeline-entry', { hasText });
  // A starved machine can make a migration time out. The guest then runs on, and a user would try again.
  for (let tries = 0; (await entries(/Migration from.*Completed/).count()) === 0; tries++) {
    expect(tries).toBeLessThan(3);
    await button('Migrate').click();
    await page.getByLabel('Target host').selectOption('h2');
    await submit();
    await entries(/Migration from.*(Completed|Failed)/)
      .nth(tries)
      .waitFor();
  }
  await cluster.host('h2').crash();
  await page.locator('.banner', { hasText: 'h2 is down' }).waitFor();
  await entries(/guest ready/i)
    .first()
    .waitFor();
  await entries(/ongoing/i)
    .first()
    .waitFor({ state: 'detached' });
  await inspect('timeline');
  await open('Summary');
  await page.locator('.chart canvas').first().waitFor();
  await inspect('vm');
  for (const name of firstOf(4, [
    'Overview',
    'VMs',
    'Hosts',
    'Storage',
    'Failovers',
    'Events',
    'Tasks',
    'Users',
    'Rehearsal',
  ])) {
    await open(name);
    await page.getByRole('heading', { name, level: 1 }).waitFor();
    await inspect(name.toLowerCase());
  }
  await open('Storage');
  await open('Space');
  await page.getByRole('img', { name: /^main of h1: \d+% of / }).waitFor();
  await see('No replica is moving');
  await inspect('space');

  if (isLongRun) {
    // Split the storage network, and read why the VM waits once its guest has ended.
    await page.keyboard.type('/web\n');
    await page.getByRole('heading', { name: 'web', level: 1 }).waitFor();
    const { id } = await h1.client.vm('web');
    cluster.linkFaults.partition('storage', [['h1'], ['h2'], ['h3']]);
    await cluster.filter();
    await see(/does not reach h3 on the storage network/);
    for (const name of ['h1', 'h3']) {
      const guest = cluster.host(name).guestOf(id);
      if (guest !== null) process.kill(guest, 'SIGKILL');
    }
    await page
      .locator('.page .notice', { hasText: /VM web .*(waits|cannot start|is down)/ })
      .first()
      .waitFor();
    await page.locator('.finding', { hasText: /h[23]/ }).first().waitFor();
    await page.emulateMedia({ colorScheme: 'dark' });
    await inspect('why');
    await open('Overview');
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await inspect('partition');
  }

  // A viewer is refused, by the page and by the host. Markup in a name stays text.
  await button('Log out').click();
  await logIn('victor');
  await button('Log out').waitFor();
  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto(`${cluster.urls.get('h1')}/vms/${encodeURIComponent(markup)}`);
  await page.locator('main').getByText(markup).first().waitFor();
  expect(await page.locator('main img').count()).toBe(0);
  await open('VMs');
  await page.getByRole('link', { name: 'web' }).waitFor();
  await inspect('narrow-vms');
  await open('web');
  // The message goes away after a few seconds.
  const isRefused = async () => {
    await button('Edit').press('Enter');
    return page.getByText('Needs the operator role; your role is viewer.').first().isVisible();
  };
  await expect.poll(isRefused, { timeout, interval: 500 }).toBe(true);
  await inspect('narrow-vm');
  const status = await page.evaluate(async () => {
    const { csrfToken } = (await (await fetch('/v1/browser-session')).json()) as {
      csrfToken: string;
    };
    const headers = { 'x-csrf-token': csrfToken };
    return (await fetch('/v1/vms/web/stop', { method: 'POST', headers })).status;
  });
  expect(status).toBe(403);

  // A one-time link logs in. The page says when it loses its host, and leads to another.
  await page.context().clearCookies();
  await page.goto(/https:\S+/.exec(await holdfast(h1, 'ui'))?.[0] as string);
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  expect(page.url()).not.toContain('login=');
  await h1.crash();
  await see('The connection to h1 is lost.');
  const other = page.locator('.banner').getByRole('link', { name: 'h3' });
  expect(await other.getAttribute('href')).toBe(`${cluster.urls.get('h3')}/`);
  expect({ problems, daemonExits }).toEqual({ problems: [], daemonExits: [] });
});
