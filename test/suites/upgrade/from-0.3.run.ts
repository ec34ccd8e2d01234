// A cluster that release 0.3.0 made, with a running guest, a snapshot, saved memory and a backup, is upgraded host by
// host. The steps build on each other.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { supportedLevel } from '../../../src/model/feature-level.ts';
import { accessOf, createAccounts } from '../../e2e/support/accounts.ts';
import { buildRelease, currentProgram, MixedCluster } from '../../e2e/support/releases.ts';

const [upgraded, old] = ['host-1', 'host-2'];
const small = '--memory 96MiB --disk 8MiB --nic user,restrict=yes';
/** Commands that need feature level 3. */
const newFeatures = [
  'vm set plain --freeze no',
  'vm set plain --new-generation',
  'vm set plain --cpu-model auto',
  'vm set plain --cpu-flags +popcnt',
];

let oldProgram: string;
let cluster: MixedCluster;
let repository: string;
let tokens: string[];
let backup: { readonly id: string; readonly wrote: number };

/** Runs a command on a host, with the program that is installed there. */
const on = (host: string, command: string) =>
  cluster.using(cluster.programOf(host), () => cluster.ask(host, ...command.split(' ')));
const vm = (name: string) => cluster.api(upgraded).vm(name);

/** Waits until the guest writes on that host, and returns how often it has booted anywhere. */
async function bootsOnceOn(host: string, name: string): Promise<number> {
  const { id } = await vm(name);
  await cluster.untilGuestWrites(host, id);
  expect(cluster.said(host, id)).not.toMatch(/^holdfast: (error|verify (?!ok))/m);
  return cluster.reports(upgraded, id).boots + cluster.reports(old, id).boots;
}

beforeAll(async () => {
  oldProgram = await buildRelease('a147899b');
  cluster = new MixedCluster();
  repository = join(cluster.folder, 'backups');
  await cluster.startWith(oldProgram);
  for (const name of ['web', 'db']) {
    await on(upgraded, `vm create ${name} ${small}`);
    await on(upgraded, `vm start ${name} --on ${upgraded}`);
  }
  for (const name of ['web', 'db']) await bootsOnceOn(upgraded, name);
  await on(upgraded, 'vm suspend db');
  const { wrote } = cluster.reports(upgraded, (await vm('web')).id);
  const [id = ''] =
    /\d{8}-\d{6}-\w+/.exec(await on(upgraded, `backup create web --to ${repository}`)) ?? [];
  backup = { id, wrote };
  await on(upgraded, 'snapshot create web before --memory');
  tokens = await createAccounts(cluster.api(upgraded));
}, 600_000);

afterEach(({ task }) => {
  if (task.result?.state !== 'fail') return;
  for (const host of [upgraded, old]) {
    console.error(`${host}:\n${readFileSync(cluster.log(host), 'utf8').slice(-6000)}`);
  }
});

afterAll(() => cluster?.end());

async function expectSameAccess(): Promise<void> {
  const [viewer, operator, admin] = [
    [200, 403, 403, 403],
    [200, 200, 403, 403],
    [200, 200, 200, 200],
  ];
  const routes = ['vms/web', 'vms/web/logs', 'users', `backups?repository=${repository}`];
  expect(await accessOf(cluster, upgraded, tokens, routes)).toEqual([
    viewer,
    operator,
    admin,
    viewer,
    [401, 401, 401, 401],
    operator,
  ]);
}

describe('an upgrade from 0.3.0', () => {
  it('begins with users and tokens of the old release', () => expectSameAccess());

  it('keeps the guest running, and gives a new VM the old defaults', async () => {
    await cluster.install(upgraded, currentProgram);
    expect(await bootsOnceOn(upgraded, 'web')).toBe(1);
    await on(upgraded, `vm create plain ${small}`);
    const [{ spec }, { spec: former }] = [await vm('plain'), await vm('db')];
    expect(spec.hardware).toEqual(former.hardware);
    expect(Object.keys(former)).toEqual(expect.arrayContaining(Object.keys(spec)));
    await on(upgraded, `vm start plain --on ${old}`);
    expect(await bootsOnceOn(old, 'plain')).toBe(1);
  });

  it('refuses new features', async () => {
    for (const command of newFeatures) {
      await expect(on(upgraded, command)).rejects.toThrow(
        /needs feature level 3.*host-2 \(0\.3\.0\)/s,
      );
    }
  });

  it.each([
    { release: 'new', via: upgraded },
    { release: 'old', via: old },
  ])(
    'lets the $release release operate on a guest of the other, and resume its memory',
    async ({ via }) => {
      await on(via, 'disk add plain 4MiB');
      await on(via, 'disk resize plain disk0 +4MiB');
      await on(via, `backup create plain --to ${repository}`);
      await on(via, `vm clone plain clone-${via}`);
      await on(via, 'snapshot create plain mixed');
      await on(via, 'snapshot remove plain mixed');
      await on(via, 'vm suspend plain');
      await on(via, `vm resume plain --on ${via}`);
      expect(await bootsOnceOn(via, 'plain')).toBe(1);
      await on(via, `backup verify --from ${repository}`);
    },
  );

  it('migrates in both directions, and can be rolled back under a guest', async () => {
    await on(upgraded, 'vm stop plain --force');
    for (const host of [old, upgraded]) {
      await on(host, `vm migrate web --to ${host}`);
      expect(await bootsOnceOn(host, 'web')).toBe(1);
    }
    await cluster.install(upgraded, oldProgram);
    expect(await bootsOnceOn(upgraded, 'web')).toBe(1);
  });

  it('enables new features at finish', async () => {
    for (const host of [upgraded, old, 'host-3']) await cluster.install(host, currentProgram);
    const finished = await cluster.json(old, 'cluster', 'upgrade', 'finish');
    expect(finished).toMatchObject({ state: 'complete', level: supportedLevel });
    for (const command of newFeatures) await on(upgraded, command);
    expect((await vm('plain')).spec).toMatchObject({ freeze: false, generation: 1 });
  });

  it('leaves them exactly their access, also to a VM in a project', async () => {
    await on(upgraded, 'project create shop --networks * --policies *');
    await on(upgraded, 'vm set web --project shop');
    await expectSameAccess();
  });

  it('continues from the saved memory and the snapshot of the old release', async () => {
    await on(upgraded, `vm resume db --on ${old}`);
    expect(await bootsOnceOn(old, 'db')).toBe(1);
    await on(upgraded, 'snapshot revert web before --yes');
    expect(await bootsOnceOn((await vm('web')).host as string, 'web')).toBe(1);
  });

  it('restores the backup of the old release', async () => {
    await on(upgraded, `backup restore ${backup.id} --from ${repository} --as restored`);
    await on(upgraded, `vm start restored --on ${old}`);
    await bootsOnceOn(old, 'restored');
    const { id, spec } = await vm('restored');
    const [, read] = /^holdfast: read (\d+)/m.exec(cluster.said(old, id)) ?? [];
    expect(Number(read)).toBeGreaterThanOrEqual(backup.wrote);
    expect(spec.generation).toBe(1);
  });
});
