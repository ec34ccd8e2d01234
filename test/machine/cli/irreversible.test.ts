// Walks the table of the commands that cannot be undone.

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { commandsOf, fullName, silentProgram } from '../../../scripts/reference/command-tree.ts';
import { routeList } from '../../../src/api/routes/route-list.ts';
import { thisBuild } from '../../../src/model/feature-level.ts';
import { type IrreversibleCommand, irreversible } from '../../../src/model/irreversible.ts';
import { adoptImage } from '../../support/adopted-drives.ts';
import { Cluster, fastDevices, MiB } from '../../support/cluster.ts';
import { addLibraryImage } from '../../support/library-image.ts';
import { checks } from '../../virtual/cluster/live-restore/restored-web.ts';
import { Repositories } from '../manual/repositories.ts';
import { twoProjects } from './projects/two-projects.ts';
import { type Served, served } from './served-cluster.ts';

type Case = readonly [host: Served, line: string, question: RegExp];

async function after(host: Served, ...lines: string[]): Promise<Served> {
  for (const line of lines) expect(await host.run(line), line).toMatchObject({ status: 0 });
  return host;
}

const createWeb = 'vm create web --memory 96MiB --disk 4MiB --disk 4MiB';

async function withWeb(...lines: string[]): Promise<Served> {
  const host = await served();
  host.cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  return after(host, createWeb, ...lines);
}

async function backedUp(repositories = new Repositories()) {
  const host = await after(
    await repositories.serve(),
    createWeb,
    'backup repository add nas /mnt/backup',
  );
  return { ...host, backup: (await host.json('backup create web --to nas')).id };
}

async function withStandby(): Promise<Served> {
  const repositories = new Repositories();
  await backedUp(repositories);
  const second = await repositories.serve({ seed: 2 });
  await second.cluster.run(60_000);
  return after(second, 'backup repository add nas /mnt/backup', 'standby add web --from nas');
}

async function restoringDamaged(): Promise<Served> {
  const host = await withWeb();
  const { cluster, manager } = host;
  const { kept } = cluster.world;
  await manager.tasks.resultOf(await manager.createBackup('web', { repository: kept.path }, null));
  await manager.removeVm('web');
  const id = kept.newestOf('web');
  kept.backups.get(id)!.damaged.add('disk0/20');
  kept.backups.get(id)!.blocks.get('disk0')!.set(20, new Uint8Array(4096));
  await manager.restores.asNewVm(id, { repository: kept.path, live: true }, checks, null);
  await cluster.until(() => manager.vms()[0]?.liveRestore?.state === 'damaged', 60_000, 200);
  return host;
}

/** host-3 has adopted the main drive of host-2, with a replica of `web`. `meanwhile` runs before that. */
async function withFoundReplica(...meanwhile: string[]) {
  const host = await served(
    new Cluster({ hosts: 3, devices: [{ ...fastDevices[0], name: 'bay' }] }),
  );
  const { cluster } = host;
  cluster.allowViolation('removed-by-user');
  cluster.machine('host-3').virtual.device('bay').disk.pull();
  await after(host, 'policy create on-main --failures-to-tolerate 1 --class large');
  const { id } = await host.addVm('web', { policy: 'on-main' });
  await host.crash('host-2');
  const { disk } = cluster.machine('host-2');
  disk.takeImage();
  await after(host, ...meanwhile);
  await adoptImage(cluster, disk, cluster.machine('host-3'), 'bay');
  return { ...host, id };
}

const cases: Record<IrreversibleCommand, () => Promise<Case>> = {
  'cluster upgrade finish': async () => {
    const cluster = new Cluster({ hosts: 3, isLastRelease: true });
    for (const { virtual } of cluster.machines) virtual.build = thisBuild;
    return [await served(cluster), 'cluster upgrade finish', /from 7 to \d.*earlier release/];
  },
  'cluster audit-retention': async () => [
    await served(),
    'cluster audit-retention 100d',
    /from 365 to 100 days.*are deleted/,
  ],
  async 'host remove'() {
    const host = await after(await served(), 'host maintenance on host-3');
    await host.crash('host-3');
    return [host, 'host remove host-3', /may only be rebooting.*reinstallation/];
  },
  async 'host confirm-off'() {
    const host = await served();
    await host.crash('host-3');
    return [host, 'host confirm-off host-3', /host-3 is off.*late writes/];
  },
  'host remove-device': async () => [
    await served(new Cluster({ hosts: 3, devices: fastDevices })),
    'host remove-device host-1 nvme --force',
    /nvme of host-1.*replicas are given up/,
  ],
  'host discard-found': async () => [
    await withFoundReplica('vm remove web --purge'),
    'host discard-found host-3 --force',
    /Delete 1 found replica/,
  ],
  'vm set': async () => [await withWeb(), 'vm set web --reset-efivars', /enrolled keys are lost/],
  'vm remove': async () => [await withWeb(), 'vm remove web --purge', /disk0 \(4 MiB\)/],
  async 'share remove'() {
    const host = await served(new Cluster({ hosts: 3, diskBytes: 2 ** 38 }));
    host.cluster.allowViolation('removed-by-user');
    await addLibraryImage(host.cluster);
    const network = '--nic bridge=br0 --ip 192.0.2.60/24';
    await after(host, `share create files --size 64MiB --memory 96MiB ${network}`);
    return [host, 'share remove files --purge', /share files\? .*files are deleted/];
  },
  'bin purge': async () => [await withWeb('vm remove web'), 'bin purge web', /VM web \(8 MiB\)/],
  'disk remove': async () => [await withWeb(), 'disk remove web/disk1', /web\/disk1 \(4 MiB\)/],
  'storage remove': async () => [
    await served(),
    'storage remove fast --purge',
    /storage fast.*images there/,
  ],
  'disk accept': async () => [await withWeb(), 'disk accept web/disk0 --from host-1', /undone/],
  async 'image remove'() {
    const host = await served();
    const image = { name: 'base', kind: 'disk', sizeBytes: MiB, source: 'base' } as const;
    const work = await host.manager.images.begin(image);
    work.finish();
    await host.cluster.wait(work.done);
    return [host, 'image remove base', /image base.*copy is deleted/];
  },
  'snapshot revert': async () => [
    await withWeb('snapshot create web one'),
    'snapshot revert web',
    /to one.*discards what it has written/,
  ],
  'snapshot remove': async () => [
    await withWeb('snapshot create web one'),
    'snapshot remove web',
    /snapshot one of VM web.*no longer be reverted/,
  ],
  async 'backup prune'() {
    const host = await backedUp();
    return [host, `backup prune ${host.backup} --from nas`, /Remove 1 backup.*keep 0/];
  },
  async 'backup restore'() {
    const host = await backedUp();
    await after(host, 'vm remove web', createWeb);
    const line = `backup restore ${host.backup} --from nas --replace web`;
    return [host, line, /another VM of the same name.*present content/];
  },
  'backup live cancel': async () => [await restoringDamaged(), 'backup live cancel web', /written/],
  'backup live accept': async () => [await restoringDamaged(), 'backup live accept web', /zeros/],
  'backup repository remove': async () => [await backedUp(), 'backup repository remove nas', /key/],
  'standby remove': async () => [await withStandby(), 'standby remove web', /recovery points/],
  'standby promote': async () => [
    await withStandby(),
    'standby promote web --force --no-start',
    /lose these writes/,
  ],
  'user remove': async () => [await twoProjects(), 'user remove ann', /ann.*tokens/],
};

function terminal({ run }: Served) {
  const stdin = vi.spyOn(process, 'stdin', 'get');
  onTestFinished(() => stdin.mockRestore());
  return (line: string, answer: string | (() => Promise<string>), isTTY = true) => {
    async function* typed() {
      yield `${typeof answer === 'string' ? answer : await answer()}\n`;
    }
    const input = Object.assign(Readable.from(typed()), { isTTY });
    stdin.mockReturnValue(input as typeof process.stdin);
    return run(line, { errIsTerminal: true });
  };
}

it.each(Object.entries(irreversible))(
  '`%s` says at a terminal what is lost, and sends nothing without a yes',
  async (command, { route }) => {
    const [host, line, question] = await cases[command]();
    const answering = terminal(host);
    const [method, path] = route.split(' ');
    const pattern = new RegExp(`^${path.replace(/:\w+/g, '[^/]+')}(\\?|$)`);
    const sent: unknown[] = [];
    const onStart = ({ request }) =>
      request.method === method && pattern.test(request.url) && sent.push(request.url);
    subscribe('http.server.request.start', onStart);
    onTestFinished(() => void unsubscribe('http.server.request.start', onStart));
    const refused = await answering(line, 'n');
    expect(refused.err.replaceAll('\n', ' ')).toMatch(new RegExp(`${question.source}.*\\[y/N\\]`));
    // A prune finds out what it would remove by a dry run.
    const dryRuns = command === 'backup prune' ? 1 : 0;
    expect([refused.err.includes('was not confirmed'), sent.length]).toEqual([true, dryRuns]);

    // A script is not asked, and its request is sent. Its outcome is the matter of other tests.
    const script = await answering(line, 'n', false);
    expect([script.err.includes('[y/N]'), sent.length]).toEqual([false, dryRuns + 1]);
  },
);

it('goes ahead after a yes, or with --yes', async () => {
  const host = await withWeb('snapshot create web one', 'snapshot create web two');
  const answering = terminal(host);
  expect((await answering('snapshot remove web one', 'y')).status).toBe(0);
  expect((await answering('snapshot remove web two --yes', 'n')).status).toBe(0);
  expect(await host.json('snapshot list web')).toEqual([]);
});

it.each([
  ['vm remove web', 'bin keep 0'],
  ['vm remove --select name:web', 'bin keep 0'],
  ['disk remove web/disk1', 'bin keep 0'],
  ['disk remove web/disk2 --purge', 'disk remove web/disk2 --purge', 'disk add web 4MiB'],
  ['snapshot remove web one', 'snapshot remove web one', 'snapshot create web one'],
  ['snapshot remove web one --purge', 'snapshot revert web one'],
  ['snapshot revert web one --remove-later --purge', 'snapshot create web two'],
  ['snapshot revert web one', 'vm start web'],
  ['snapshot revert web one', 'vm remove web', createWeb, 'snapshot create web one'],
])('`%s` does not take a yes for what `%s` has changed meanwhile', async (line, ...meanwhile) => {
  const host = await withWeb('snapshot create web one', 'disk add web 4MiB');
  const state = () => Promise.all(['vm show web', 'bin list'].map((it) => host.json(it)));
  let before: Awaited<ReturnType<typeof state>> = [];
  const { out, err } = await terminal(host)(line, async () => {
    await after(host, ...meanwhile);
    before = await state();
    return 'y';
  });
  expect(out + err).toContain('has changed while the question was open');
  const [vm, bin] = await state();
  expect([vm.spec, bin.length]).toEqual([before[0].spec, before[1].length]);
});

it('promises no recycle bin for a lost VM', async () => {
  const host = await withWeb('vm set web --removal-lock yes');
  for (const name of ['host-2', 'host-3']) host.cluster.machine(name).crash();
  await host.cluster.run(20_000);
  await after(host, 'host remove host-2 --force', 'host remove host-3 --force');
  const answering = terminal(host);
  const { err, out } = await answering('vm remove web', 'y');
  expect([err.includes('[y/N]'), err.includes('--lost'), out]).toEqual([false, true, '']);
  const removed = await answering('vm remove web --lost', 'y');
  expect(removed.err).toContain('destroy all data');
  expect(removed.out).toContain('Removed VM web.');
});

it('asks nothing before a change that a standby VM refuses', async () => {
  const { err } = await terminal(await withStandby())('disk remove web/disk1', 'n');
  expect([err.includes('[y/N]'), err.includes('standby')]).toEqual([false, true]);
});

it('asks before a cluster file shortens the time of audit records', async () => {
  const host = await served();
  const answering = terminal(host);
  const text = `settings: {recycleBin: {keepMs: 0}, auditRetention: {keepMs: ${100 * 86_400_000}}}`;
  const line = `cluster apply ${host.file('cluster.yaml', text)}`;
  expect((await answering(line, 'n')).err).toMatch(/from 365 to 100 days.*not confirmed/s);
  expect((await answering(`${line} --yes`, 'n')).out).toContain('2 updated');
});

it('has each command that removes something, unless that can be made again', () => {
  const canBeMadeAgain = [
    ...['cluster address', 'firewall', 'private-network', 'pool', 'policy', 'project'],
    ...['backup schedule', 'backup job', 'webhook', 'email', 'second-factor'],
    'host fence-agent',
  ].map((group) => `${group} remove`);
  canBeMadeAgain.push('network remove-vlan', 'firewall remove-rule', 'pool remove-device');
  const commands = new Map(commandsOf(silentProgram()).map((one) => [fullName(one).slice(9), one]));
  const removing = [...commands.keys()].filter((name) =>
    / (remove|delete|destroy|discard|purge|prune|revert|wipe)[\w-]*$/.test(name),
  );
  expect(removing.filter((name) => !(name in irreversible)).sort()).toEqual(canBeMadeAgain.sort());
  for (const [name, entry] of Object.entries(irreversible)) {
    const options = commands.get(name)?.options.map(({ long }) => long) ?? [];
    expect(options.join(), name).toMatch(/--(yes|discard-writes|lost-bytes)/);
    if ('option' in entry) expect(options).toContain(entry.option);
    expect(routeList.map(({ key }) => key)).toContain(entry.route);
  }
});

it('is called by the web UI only from files that ask', () => {
  const root = join(import.meta.dirname, '../../../web/src');
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((name) => /(?<!\.test)\.tsx?$/.test(name))
    .map((name) => ({ name, text: readFileSync(join(root, name), 'utf8') }));
  for (const [command, { route }] of Object.entries(irreversible)) {
    const marker = command === 'vm set' ? 'resetEfivars' : `'${route}'`;
    // An action is carried out by its offer in suggestion.ts.
    const users = files.filter(({ text }) =>
      text.replaceAll(`action(${marker}`, '').includes(marker),
    );
    const silent = users.filter(
      ({ text }) =>
        !/confirm\w*\(|isDestructive|typeToConfirm|harm: 'destroys'|mayReset/.test(text),
    );
    expect([route, users.length > 0, silent.map(({ name }) => name)]).toEqual([route, true, []]);
  }
});

it('discards the found replicas of a VM by its name only if no other VM has that name', async () => {
  const { run, json, id } = await withFoundReplica(
    'vm remove web --purge',
    'vm create web --memory 96MiB --disk 4MiB --allow-degraded',
  );
  const { status, err } = await run('host discard-found host-3 --vm web --force');
  expect([status, err]).toEqual([1, expect.stringContaining(`${id} (removed or lost)`)]);
  expect(await json('host list-found')).toHaveLength(1);
  expect((await json(`host discard-found host-3 --vm ${id} --force`)).discarded).toHaveLength(1);
});
