// `holdfast share` and its routes, on a simulated cluster. test/suites/shares has the real guest.

import { expect, it, onTestFinished, vi } from 'vitest';
import { createHa } from '../../../src/ha/ha.ts';
import { binLimits } from '../../../src/model/storage/recycle-bin.ts';
import { shareCommand, shareFailures } from '../../../src/model/vm/share.ts';
import { runChecks } from '../../../src/runner/service/check-round.ts';
import { Cluster, GiB, MiB } from '../../support/cluster.ts';
import { addLibraryImage } from '../../support/library-image.ts';
import { agentEndsWith } from '../../support/scripted-agent.ts';
import { storage, WebOnCeph } from '../../virtual/cluster/ceph/web-on-ceph.ts';
import { ended } from '../../virtual/cluster/tasks/support.ts';
import { Repositories } from '../manual/repositories.ts';
import { twoProjects } from './projects/two-projects.ts';
import { type Served, served } from './served-cluster.ts';

const creation = (name = 'files', last = 60) =>
  `share create ${name} --size 64MiB --memory 96MiB --nic bridge=br0 --ip 192.0.2.${last}/24`;
const roomy = { diskBytes: 256 * GiB };

async function withImage<Host extends Served>(host: Host) {
  const { cluster, run, json, manager } = host;
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await addLibraryImage(cluster);
  const ok = async (...lines: string[]) => {
    for (const line of lines) {
      const { status, err } = await run(line);
      expect([line, status === 0 ? '' : err]).toEqual([line, '']);
    }
    await cluster.run(3000);
  };
  const show = (name = 'files') => json(`share show ${name}`);
  const names = () => manager.vms().map(({ name }) => name);
  return { ...host, ok, show, names };
}

const newHost = async () => withImage(await served(new Cluster({ hosts: 3, ...roomy })));

it('is created for nobody, shown, grown, removed and brought back', async () => {
  const { run, ok, show, json, manager, names } = await newHost();
  const { out } = await run(creation());
  expect(out).toMatch(/It is ready.*\n192\.0\.2\.60:\/ \/mnt\/files nfs4 hard,.*Nobody may mount/s);
  expect(await show()).toMatchObject({ state: 'ready', clients: [], sizeBytes: 64 * MiB });
  expect((await show()).storage).toBe('mirror: 2 replicas, tolerates 1 host failure');
  expect(manager.vm('files').spec).toMatchObject({ share: true, protected: true });
  expect((await run('vm list')).out).toMatch(/files .*serving.*file share/);

  await ok('share resize files +64MiB', 'vm create web --memory 96MiB --disk 4MiB');
  expect(await json('share list')).toMatchObject([{ name: 'files', sizeBytes: 128 * MiB }]);
  expect((await run('share resize files 64MiB')).err).toMatch(/shrink|smaller/);
  for (const line of ['show web', 'remove web', 'resize web 1GiB', 'set web --client 192.0.2.1'])
    expect((await run(`share ${line}`)).err).toContain('VM web is no file share');

  expect((await run('disk remove files/disk1')).err).toContain('serves its files from disk1');
  await ok('disk add files 4MiB', 'disk remove files/disk2');

  await ok('vm set files --removal-lock yes');
  expect((await run('share remove files')).err).toContain('locked against removal');
  expect((await show()).state).toBe('ready');
  await ok('vm set files --removal-lock no', 'share remove files');
  expect(names()).toEqual(['web']);
  await ok('bin restore files');
  expect((await show()).state).toBe('off');
  await ok('vm start files --wait');
  expect(await show()).toMatchObject({ state: 'ready', sizeBytes: 128 * MiB });
});

it('keeps serving if the recycle bin would refuse it', async () => {
  const { run, ok, show } = await newHost();
  await ok(creation());
  const full = vi.spyOn(binLimits, 'maxItems', 'get').mockReturnValue(0);
  onTestFinished(() => full.mockRestore());
  expect((await run('share remove files')).err).toContain('it could not be undone');
  expect((await show()).state).toBe('ready');
});

it('keeps its disk if it was started while the removal waited', async () => {
  const runners = [];
  const parts = () => ({
    createHa(options) {
      runners.push(options.runner);
      return createHa(options);
    },
  });
  const host = await served(new Cluster({ hosts: 3, parts, ...roomy }));
  const { cluster, manager, ok, show } = await withImage(host);
  await ok(creation(), 'vm stop files');
  // The start comes between the request's check and the removal's turn.
  for (const { diskChanges } of runners) {
    const remove = diskChanges.remove.bind(diskChanges);
    diskChanges.remove = async (...args) => {
      await manager.startVm('files', { on: cluster.machine('host-1').name });
      return remove(...args);
    };
  }
  const task = await cluster.wait(manager.removeDisk('files', 'disk1', null));
  expect((await ended(cluster, manager, task)).error?.message).toContain('serves its files');
  expect((await show()).disk).toBe('disk1');
});

it('refuses bad input, and leaves no VM', async () => {
  const { run, ok, names, json } = await newHost();
  await ok(creation('first', 61));
  const refusals = {
    '--client *': /expected ADDRESS/,
    '--client 192.0.2.5/24': /neither an address nor a subnet; give 192.0.2.5 alone/,
    '--client 0.0.0.0/0': /would be every address/,
    "--client 192.0.2.5'$(reboot)": /expected ADDRESS/,
    '--client 192.0.2.5,no_root_squash': /expected ADDRESS/,
    '--client 192.0.2.5 --client 192.0.2.5/32,ro': /listed twice/,
    '--image other': /no image other/,
    '--policy other': /other/,
    '--cpus 200': /not created|cpus|vCPUs/,
  };
  const replaced = [
    ['--size 64MiB', '--size 1MiB', /64 MiB/],
    ['--memory 96MiB', '--memory 1TiB', /was not created|memory/],
    ['bridge=br0', 'bridge=nowhere', /nowhere/],
    ['bridge=br0', 'user', /needs a bridge/],
    ['192.0.2.60/24', 'dhcp', /static address/],
    ['192.0.2.60/24', '192.0.2.61/25', /VM first has the address 192.0.2.61/],
    ['files', 'first', /first/],
  ] as const;
  const lines = [
    ...Object.entries(refusals).map(([more, why]) => [`${creation()} ${more}`, why] as const),
    ...replaced.map(([from, to, why]) => [creation().replace(from, to), why] as const),
  ];
  for (const [line, why] of lines) {
    const { status, err } = await run(line);
    expect([line, status !== 0, err]).toEqual([line, true, expect.stringMatching(why)]);
    expect(names()).toEqual(['first']);
  }
  expect(await json('bin list')).toEqual([]);
});

it('keeps the changes of two admins, and says when the guest has not confirmed one', async () => {
  const { run, ok, show, cluster } = await newHost();
  await ok(`${creation()} --client 192.0.2.0/24,ro --client 2001:DB8:0::/64`);
  const commands = agentEndsWith(0);
  await cluster.wait(
    Promise.all(
      ['192.0.2.7,root', '192.0.2.16/28'].map((client, index) =>
        cluster.machines[index].manager.shares.changeClients('files', { addClients: [client] }),
      ),
    ),
  );
  await cluster.run(1000);
  const after = async (options: string) => {
    await ok(`share set files ${options}`);
    return (await show()).clients.at(-1);
  };
  expect(await after('--add-client 192.0.2.0/24')).toBe('192.0.2.0/24,ro');
  expect(await after('--add-client 192.0.2.0/24,root')).toBe('192.0.2.0/24,ro,root');
  expect(await after('--add-client 192.0.2.0/24,rw')).toBe('192.0.2.0/24,root');
  expect(await after('--add-client 192.0.2.0/24,ro,noroot')).toBe('192.0.2.0/24,ro');
  expect(await after('--remove-client 192.0.2.0/24 --add-client 192.0.2.0/24,root')).toBe(
    '192.0.2.0/24,root',
  );
  expect((await run('share set files --add-client 192.0.2.0/24,ro,rw')).err).toContain('expected');
  expect(
    await run('share set files --add-client 192.0.2.0/24,noroot --remove-client 2001:db8::/64'),
  ).toMatchObject({ status: 0, err: '' });
  expect((await show()).clients).toEqual(['192.0.2.7,root', '192.0.2.16/28', '192.0.2.0/24']);
  expect(commands.at(-1)).toMatch(
    /'192\.0\.2\.7\(rw,no_root_squash,.*'192\.0\.2\.16\/28\(rw,root_squash,.*'192\.0\.2\.0\/24\(rw,/,
  );
  expect((await run('share set files --remove-client 192.0.2.8')).err).toContain('has no client');

  agentEndsWith(shareFailures.exports[0]);
  const { err } = await run('share set files --remove-client 192.0.2.7');
  expect(err).toMatch(/may still serve the former clients.*does not take its list/);
});

it('numbers its lists of clients in their order, also across a revert and the recycle bin', async () => {
  const { ok } = await newHost();
  await ok(creation(), 'snapshot create files hot');
  const commands = agentEndsWith(0);
  const versionAfter = async (...lines: string[]) => {
    await ok(...lines, `share set files --client 192.0.2.${commands.length + 1}`);
    return Number(/^VERSION=(\d+) /.exec(commands.at(-1))[1]);
  };
  const first = await versionAfter();
  const reverted = await versionAfter(
    'vm stop files',
    'snapshot revert files hot --yes',
    'vm start files',
  );
  const away = ['vm suspend files', 'share remove files', 'bin restore files', 'vm start files'];
  expect(reverted).toBeGreaterThan(first);
  expect(await versionAfter(...away)).toBeGreaterThan(reverted);
});

it('gives its present clients to each check, and names what has failed', async () => {
  const { ok, manager } = await newHost();
  await ok(creation(), 'snapshot create files before');
  await ok('vm set files --share-client 192.0.2.9 --check exec:own');
  await ok('vm stop files', 'snapshot revert files before');
  const { spec } = manager.vm('files');
  const asked: unknown[] = [];
  const failing = (failed: string, exitCode: number) => ({
    async run({ command }) {
      asked.push(command);
      const failure = { kind: 'failed', why: `exit status ${exitCode}`, exitCode } as const;
      return command.includes(failed) ? failure : ({ kind: 'passed' } as const);
    },
  });
  const code = shareFailures.mount[0];
  expect((await runChecks(failing('own', code), spec, [])).why).toBe(
    `check 1 (exec): exit status ${code}`,
  );
  expect(asked).toEqual([shareCommand(['192.0.2.9'], spec.version), 'own']);
  expect((await runChecks(failing('share', code), spec, [])).why).toBe(
    'NFS: its file system cannot be mounted',
  );
});

it('fails over, and a VM that names it waits until it is ready', async () => {
  const { ok, show, cluster, crash, manager } = await newHost();
  await ok(creation());
  if (cluster.running('files')[0] !== 'host-2') await ok('vm migrate files --to host-2');
  await ok('vm create web --memory 96MiB --disk 4MiB --after files', 'vm start web --on host-2');
  await crash('host-2');
  await cluster.until(() => cluster.running('web').length === 1, 120_000);
  expect((await show()).state).toBe('ready');
  const events = cluster.machines.flatMap(({ host }) => host?.manager.events() ?? []);
  const last = (type: string, name: string) =>
    Math.max(
      ...events
        .filter((it) => it.type === type && it.text.includes(`VM ${name}`))
        .map(({ at }) => at),
    );
  expect(last('vm.started', 'web')).toBeGreaterThanOrEqual(last('vm.serving', 'files'));
  expect(manager.vm('web').host).not.toBe('host-2');

  cluster.machine(cluster.running('files')[0]).guest('files').isServiceBroken = true;
  await cluster.run(40_000);
  expect(await show()).toMatchObject({ state: 'failing', problem: 'NFS: no answer' });
});

it('lets no saved memory and no backup bring a removed client back', async () => {
  const repositories = new Repositories();
  const { ok, show, run, json } = await withImage(await repositories.serve(roomy));
  const clients = '--client 192.0.2.7 --client 192.0.2.8';
  await ok(`${creation()} ${clients}`, 'backup repository add nas /mnt/backup');
  const { id } = await json('backup create files --to nas');
  expect((await run('snapshot create files hot --memory')).err).toContain('is a file share');
  await ok('vm suspend files');
  expect((await run('share set files --remove-client 192.0.2.8')).err).toContain('is suspended');
  await ok('vm resume files', 'share set files --remove-client 192.0.2.8');

  const restore = async (name) => {
    const { err } = await run(`backup restore ${id} --from nas --as ${name} --identity new`);
    return [(await show(name)).clients, err];
  };
  expect(await restore('beside')).toEqual([
    ['192.0.2.7'],
    expect.stringContaining('does not admit 192.0.2.8'),
  ]);
  await ok('share remove files');
  expect(await restore('off')).toEqual([
    ['192.0.2.7', '192.0.2.8'],
    expect.stringContaining('admits 192.0.2.7 192.0.2.8'),
  ]);
  const live = await run('backup restore --all --from nas --live --dry-run');
  expect(live.out + live.err).toContain(
    'does not admit 192.0.2.7 192.0.2.8, because it starts at once',
  );
});

it('stays a share in a clone and a restore, and has only one disk for its files', async () => {
  const repositories = new Repositories();
  const { ok, show, run, json, manager } = await withImage(await repositories.serve(roomy));
  await ok(`${creation()} --client 192.0.2.7`, 'backup repository add nas /mnt/backup');
  const { id } = await json('backup create files --to nas');
  await ok(
    'vm clone files copy',
    'share remove files',
    `backup restore ${id} --from nas --as back`,
  );
  const kept = { clients: ['192.0.2.7'], disk: 'disk1' };
  expect(await show('copy')).toMatchObject({ ...kept, address: null, fstab: null });
  expect(await show('back')).toMatchObject({ ...kept, address: '192.0.2.60' });

  await ok('disk remove copy/disk1');
  const [item] = (await json('bin list')).filter(({ kind }) => kind === 'disk');
  await ok(`bin restore ${item.id} --to back`);
  expect(manager.vm('back').spec.disks.map(({ serial }) => serial)).toEqual([
    undefined,
    'holdfast-share',
    undefined,
  ]);
  expect((await run('disk set back/disk2 --serial holdfast-share')).err).toContain('exactly one');
  expect((await run('share resize copy 1GiB')).err).toContain('no disk for its files');
  await ok('vm set copy --add-tags broken', 'vm create web --memory 96MiB --disk 4MiB');
  expect((await run('vm set web --share yes')).err).toContain('needs cloud-init');
  expect((await run('vm set web --share-client 192.0.2.7')).err).toContain('no file share');
});

it('can be declared in a VM file', async () => {
  const { ok, show, file, run } = await newHost();
  const declared = (clients: string) =>
    `apply -f ${file(
      'files.yaml',
      `{name: files, memory: 96MiB, share: true, shareClients: [${clients}], cloudInit: {ip: {nic0: {address: 192.0.2.60/24}}},
      nics: [{bridge: br0}], disks: [{from: "image:debian-13"}, {size: 64MiB, serial: holdfast-share}]}`,
    )}`;
  await ok(declared('192.0.2.0/24, 192.0.2.7/32'));
  expect((await run(declared('192.0.2.7, 192.0.2.0/24'))).out).toContain('1 unchanged');
  await ok(declared(''));
  expect(await show()).toMatchObject({ clients: [], address: '192.0.2.60' });
});

it('is on Ceph', async () => {
  const { ok, show } = await withImage(await served((await WebOnCeph.empty()).cluster));
  await ok(`${creation()} --storage ${storage}`, 'share resize files 128MiB');
  expect(await show()).toMatchObject({ state: 'ready', storage, sizeBytes: 128 * MiB });
});

it('belongs to the project of a member, who sees no other and keeps to its limits', async () => {
  const world = await twoProjects(undefined, new Cluster({ hosts: 3, ...roomy }));
  const { ok, ann, ended, names } = await withImage(world);
  await ok(creation('secret', 61));
  const body = {
    name: 'files',
    sizeBytes: 64 * MiB,
    memoryBytes: 96 * MiB,
    image: 'image:debian-13',
    nic: { bridge: 'br0' },
    ip: { address: '192.0.2.60/24' },
  };
  await ok('project set shop --images debian-13');
  expect((await ended((await ann('POST /v1/shares', body)).body)).error?.message).toMatch(/br0/);
  await ok('project set shop --networks br0');
  const taken = await ann('POST /v1/shares', { ...body, ip: { address: '192.0.2.61/24' } });
  expect([taken.status, taken.text.includes('secret')]).toEqual([409, false]);
  expect((await ended((await ann('POST /v1/shares', body)).body)).error).toBeNull();
  expect((await ann('GET /v1/shares')).body).toMatchObject([{ name: 'files', project: 'shop' }]);
  for (const route of ['GET /v1/shares/secret', 'DELETE /v1/shares/secret'])
    expect((await ann(route)).status).toBe(404);
  expect(names()).toEqual(['files', 'secret']);
});
