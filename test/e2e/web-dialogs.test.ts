// Dialogs ask before they act, name the field of an error, keep what was typed, and end with their session.
//
// @longRun

import { expect, it } from 'vitest';
import { addLibraryImage } from '../support/library-image.ts';
import { simulatedUi } from './support/simulated-ui.ts';

const withUi = async () => {
  const ui = await simulatedUi();
  ui.cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  const field = (label: string) => ui.dialog.getByLabel(label, { exact: true });
  /** Submits, and resolves with what that field says. */
  async function refusalAt(label: string): Promise<string> {
    await ui.submit();
    await ui.dialog.getByRole('alert').waitFor();
    expect(await field(label).getAttribute('aria-invalid')).toBe('true');
    const text = await ui.dialog.getByRole('alert').innerText();
    await ui.page.keyboard.press('Escape');
    return text;
  }
  return { ...ui, field, refusalAt };
};

it('shows a refusal at its field, with the rule and without a task or a command', async () => {
  const { begin, go, click, field, refusalAt, run, runVm, manager, page, submit, see } =
    await withUi();
  await runVm('web', 'host-1', { cpus: 2, topology: { sockets: 1, cores: 2, threads: 1 } });
  await begin('root', '/projects');
  await click('Create project');
  await field('Name').fill('My Team');
  expect(await refusalAt('Name')).toMatch(/^Expected [^`]*letters/);
  await click('Create project');
  await field('Name').fill('team');
  await field('vCPUs').fill('-1');
  expect(await refusalAt('vCPUs')).toMatch(/^Expected a whole number from 0/);

  await go('/vms/web/hardware');
  await click('Edit');
  await field('vCPUs').fill('4');
  expect(await refusalAt('Sockets')).not.toContain('holdfast');
  await click('Resize disk0');
  await field('New size (GiB)').fill('0.001');
  expect(await refusalAt('New size (GiB)')).toContain('cannot shrink');
  expect((await run('task list')).out).not.toContain('failed');

  await run('vm create typo --memory 96M --disk 4M --affinity nowhere');
  await run('vm create web --memory 96M --disk 4M');
  await see('1 task failed');

  await go('/backups');
  await click('Add repository');
  await field('Name').fill('My NAS');
  await field('Location').fill('/shared/other');
  expect(await refusalAt('Name')).toMatch(/^Expected [^`]*letters/);

  await run('vm create old --memory 96M --disk 4M');
  await go('/vms/old');
  await click('Remove');
  await page.locator('dialog input').fill('old');
  await submit();
  await see('Removed VM old');
  await run('vm create old --memory 96M --disk 4M');
  await click('Undo');
  await field('Name').fill('older');
  await submit();
  await see('Restored VM older');
  expect(manager.vms().map(({ name }) => name)).toEqual(['old', 'older', 'web']);
});

it('refuses an undo before it shuts the guest down, and keeps the only admin', async () => {
  const { begin, go, click, see, submit, field, run, runVm, manager } = await withUi();
  await runVm('web', 'host-1');
  await run('snapshot create web first');
  await run('snapshot revert web first --yes');
  await run('vm set web --removal-lock yes');
  await begin('root', '/recycle-bin');
  await click('Restore web');
  await see('is locked against removal');
  expect(manager.vm('web').power).toBe('running');

  await go('/users');
  await click('Change the role of root');
  await field('Role').selectOption('none');
  await submit();
  await see('root is the only admin');
});

it('asks again if more would be discarded than the question has said', async () => {
  const { begin, go, click, see, submit, dialog, page, run, addVm, manager } = await withUi();
  async function agree(word: string): Promise<void> {
    await dialog.locator('input').fill(word);
    await submit();
  }
  await addVm('web');
  for (const name of ['first', 'second']) await run(`snapshot create web ${name}`);
  await begin('root', '/vms/web/snapshots');
  await click('Revert to first');
  await see('The later snapshots are removed: second.');
  await run('snapshot create web third');
  await run('vm start web');
  await agree('first');
  await see(/Nothing was done.*removed: second, third. The guest is killed/);
  await agree('first');
  await see('Reverted web to snapshot first');

  await click('Remove first');
  await see('Remove snapshot first for good?');
  await run('snapshot revert web first');
  await agree('purge');
  await see('Nothing was done');
  expect(manager.bin.list()).toHaveLength(2);
  await click('Cancel');

  await run('vm stop web --force');
  await go('/vms');
  await page
    .getByRole('row', { name: /web.*off/i })
    .getByRole('checkbox')
    .check();
  await click('Remove');
  await see('Each VM stays in the recycle bin');
  await run('bin keep 0');
  await agree('remove 1');
  await see('This cannot be undone');
  expect(manager.vms()).toHaveLength(1);
});

it("shows a task's warning although its result counts `warnings`", async () => {
  const { begin, click, see, submit, page } = await withUi();
  const task = { id: 'host-1.1', state: 'succeeded', progress: null, cancelRole: 'admin' };
  const json = { ...task, title: 'Qualify', result: { warnings: 2 }, warning: 'It was slow' };
  await page.route('**/v1/qualifications', (route) =>
    route.request().method() === 'POST' ? route.fulfill({ json }) : route.continue(),
  );
  await begin('root', '/availability/qualification');
  await click('Qualify the cluster');
  await submit();
  await see('It was slow.');
});

it('asks again if the name has passed to another disk or snapshot', async () => {
  const { begin, go, click, see, submit, dialog, run, addVm, manager } = await withUi();
  await addVm('web');
  for (const line of ['bin keep 0', 'disk add web 8MiB']) await run(line);
  await begin('root', '/vms/web/hardware');
  await click('Remove disk1');
  await dialog.locator('input').fill('disk1');
  for (const line of ['disk remove web/disk1', 'disk add web 32MiB']) await run(line);
  await submit();
  await see('Nothing was done');
  await click('Cancel');

  await run('snapshot create web first');
  await go('/vms/web/snapshots');
  await click('Remove first');
  await see('Remove snapshot first?');
  for (const line of ['snapshot remove web first', 'snapshot create web first']) await run(line);
  await submit();
  await see('Nothing was done');
  expect(manager.vm('web').spec.snapshots).toMatchObject([{ name: 'first', state: 'ready' }]);
  expect(manager.vm('web').spec.disks.map(({ name }) => name)).toContain('disk1');
});

it('wants the name typed before a final restore, and shows an unknown VM at its field', async () => {
  const { begin, click, see, submit, field, refusalAt, run, addVm } = await withUi();
  await addVm('web');
  for (const line of ['bin keep 0', 'backup create web --to nas']) await run(line);
  await begin('root', '/vms/web/backups');
  for (const vm of ['nobody', 'web']) {
    await click(/^Restore/);
    await field('Target').selectOption('replace');
    await field('VM').fill(vm);
    if (vm === 'nobody') expect(await refusalAt('VM')).toContain('There is no VM nobody');
  }
  await submit();
  await see('Type web to confirm');
});

it('saves an edit beside the change of another, and asks before it overwrites one', async () => {
  const { begin, click, see, submit, field, run, addVm, manager } = await withUi();
  await addVm('web');
  await begin('root', '/vms/web');
  await click('Edit');
  await field('vCPUs').fill('2');
  await run('snapshot create web first');
  await run('vm set web --memory 128M');
  await submit();
  await see('Changed VM web');
  expect(manager.vm('web').spec).toMatchObject({ cpus: 2, memoryBytes: 2 ** 27 });

  await click('Edit');
  await field('vCPUs').fill('3');
  await run('vm set web --cpus 4');
  await submit();
  await see('Someone else has changed this too: vCPUs');
  expect(await field('vCPUs').inputValue()).toBe('3');
  await submit();
  await expect.poll(() => manager.vm('web').spec.cpus).toBe(3);
});

it("cancels a creation, and shows the warning of a new VM's start", async () => {
  const { begin, click, see, submit, field, page, manager, run, runVm, cluster } = await withUi();
  await addLibraryImage(cluster);
  await begin('root', '/vms');
  async function create(name: string, memoryMiB = '96'): Promise<void> {
    await click('Create VM');
    await field('Name').fill(name);
    await field('Memory (MiB)').fill(memoryMiB);
    await field('From the library').selectOption('debian-13');
    await submit();
  }
  const held = Promise.withResolvers<void>();
  const createVm = manager.createVm.bind(manager);
  manager.createVm = (...request) => held.promise.then(() => createVm(...request));
  await create('web');
  const cancelled = page.waitForResponse(/\/cancel$/);
  await click('Cancel');
  await cancelled;
  held.resolve();
  await see('Create a VM: cancelled');
  expect(manager.vms()).toEqual([]);

  await runVm('big', 'host-1', { memoryBytes: 5 * 2 ** 30 });
  await run('cluster admission --host-failures 2 --action warn');
  await create('db', '5000');
  await see('Started db on');
  await see('VM db breaks the reserve');
});

it('forgets a dialog with its session, and follows a granted role', async () => {
  const { begin, logIn, click, see, page, run, addVm, access, field, submit } = await withUi();
  await addVm('web');
  await begin('root', '/vms/web');
  await click('Remove');
  await see('Remove web?');
  await page.context().clearCookies();
  await see('Your session has ended.');
  await run('project revoke shop --user ann');
  await logIn('ann');
  await see('You have no role yet.');
  expect(await page.locator('dialog').count()).toBe(0);
  await access.users.setRole('ann', 'admin');
  await page.getByRole('link', { name: 'Users', exact: true }).click();

  await click('Create token');
  await field('Name').fill('script');
  await field('Role').selectOption('admin');
  await field('Project').fill('shop');
  await submit();
  await click('Close');
  await page.getByRole('row', { name: /script.*operator in shop/ }).waitFor();
});
