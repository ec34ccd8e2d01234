// `host upgrade-data` and the refusals of old data, on the files of real releases.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { readConfig } from '../../../src/daemon/config.ts';
import { whileStopped } from '../../../src/daemon/files/host-files.ts';
import { openStateFiles } from '../../../src/daemon/files/state-files.ts';
import { assertDataIsUpgraded } from '../../../src/daemon/migrations/data-level.ts';
import { upgradeData } from '../../../src/daemon/migrations/upgrade-data.ts';
import { oldestLevel, parseLevelFile } from '../../../src/model/feature-level.ts';
import { vmId } from '../../../src/model/ids.ts';
import type { FileDamage } from '../../../src/model/primitives/seal.ts';
import { clusterIdOf } from '../../../src/platform/net/pki.ts';
import { qmpChardev } from '../../../src/qemu/command-line.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { decodeSuperblock, slots } from '../../../src/storage/journal/superblock.ts';
import { type Release, releases, unpackFixture } from '../../e2e/support/stored-clusters.ts';
import { filesIn } from '../../support/host-files.ts';
import { temporaryFolder } from './fixture.ts';

const device = vi.hoisted(() => ({ writesLeft: Number.POSITIVE_INFINITY }));

vi.mock(import('../../../src/platform/disk/durable-file.ts'), async (original) => {
  const real = await original();
  const writeFileDurably: typeof real.writeFileDurably = (...args) =>
    device.writesLeft-- > 0 ? real.writeFileDurably(...args) : Promise.reject(new Error('cut'));
  return { ...real, writeFileDurably };
});

async function storedHost(level: number) {
  const folder = await temporaryFolder();
  unpackFixture(releases[level] as Release, folder, 'host-1');
  const path = (name: string): string => join(folder, 'host-1', name);
  const read = (name: string): string => readFileSync(path(name), 'latin1');
  const configFile = path('config.yaml');
  const config = await readConfig(configFile);
  const names = () => filesIn(path('.')).filter((name) => !name.endsWith('.lock'));
  return {
    path,
    read,
    configFile,
    config,
    contents: () => new Map(names().map((name) => [name, read(name)])),
    async open() {
      const damage: FileDamage[] = [];
      const owner = { ...config, clusterId: clusterIdOf(read('ca.crt')) };
      return { damage, ...(await openStateFiles(owner, (found) => damage.push(found))) };
    },
    floors: () =>
      slots.map(
        (slot) => decodeSuperblock(readFileSync(path(`data/store/registers/${slot}`)))?.floor,
      ),
  };
}

it('refuses to write files that the user of the daemon could not read', async () => {
  const host = await storedHost(3);
  const before = host.contents();
  const spy = vi.spyOn(process, 'getuid').mockReturnValue(process.getuid() + 1);
  onTestFinished(() => spy.mockRestore());
  await expect(upgradeData(host.configFile)).rejects.toThrow('belong to the user with uid');
  expect(host.contents()).toEqual(before);
});

it('a second run changes nothing, and asks nothing', async () => {
  const host = await storedHost(3);
  const confirm = vi.fn<() => Promise<void>>(async () => {});
  expect(await upgradeData(host.configFile, confirm)).toEqual({
    host: 'host-1',
    formerLevel: 3,
    level: 7,
  });
  const upgraded = host.contents();
  expect(await upgradeData(host.configFile, confirm)).toMatchObject({ formerLevel: 7, level: 7 });
  expect(host.contents()).toEqual(upgraded);
  expect(confirm).toHaveBeenCalledOnce();
});

it('a run may be cut short at each write', async () => {
  onTestFinished(() => void (device.writesLeft = Number.POSITIVE_INFINITY));
  let writes = 0;
  for (let wasCut = true; wasCut; writes++) {
    const host = await storedHost(1);
    const members = host.read('data/members.json');
    device.writesLeft = writes;
    await upgradeData(host.configFile).catch(() => {});
    wasCut = device.writesLeft < 0;
    device.writesLeft = Number.POSITIVE_INFINITY;
    await upgradeData(host.configFile);
    await assertDataIsUpgraded(host.config);
    const files = await host.open();
    expect(files.damage).toEqual([]);
    expect(await files.members.read()).toBe(members);
    expect(parseLevelFile((await files.level.read()) ?? '')).toEqual({ floor: 7, level: 7 });
    expect(host.floors()).toEqual([7, 7]);
  }
  expect(writes).toBeGreaterThan(6);
});

it('a file that has lost its seal is kept below level 5, and is damaged from then on', async () => {
  for (const [level, isKept] of [
    [4, true],
    [5, false],
  ] as const) {
    const host = await storedHost(level);
    await (await host.open()).usedTokens.write('{"sealed": 1}\n');
    writeFileSync(host.path('data/used-tokens.json'), '{}\n');
    await upgradeData(host.configFile);
    expect(await (await host.open()).usedTokens.read()).toBe(isKept ? '{}\n' : '{"sealed": 1}\n');
  }
});

it('nothing changes without a yes, or while the daemon or a guest runs', async () => {
  const host = await storedHost(4);
  const before = host.contents();
  await expect(upgradeData(host.configFile, () => Promise.reject(new Error('no')))).rejects.toThrow(
    'no',
  );
  await whileStopped(host.configFile, () =>
    expect(upgradeData(host.configFile)).rejects.toMatchObject({ code: 'conflict' }),
  );
  const vm = vmId('1'.repeat(32));
  const guest = spawn('sh', ['-c', 'read line', qmpChardev(runFiles(host.config.runDir, vm))]);
  onTestFinished(() => void guest.kill());
  await once(guest, 'spawn');
  await expect(upgradeData(host.configFile)).rejects.toThrow(`1 running guest: ${vm}`);
  expect(host.contents()).toEqual(before);
});

it('without a level file, the store tells whether the data is old', async () => {
  const [old, last] = [await storedHost(6), await storedHost(7)];
  for (const host of [old, last]) {
    writeFileSync(host.path('data/level.json'), 'damaged');
    rmSync(host.path('data/level.json.copy'));
  }
  await expect(assertDataIsUpgraded(old.config)).rejects.toThrow('is at feature level 6');
  await assertDataIsUpgraded(last.config);
});

it('without a store too, only a member list without a seal is old', async () => {
  const [old, last] = [await storedHost(0), await storedHost(7)];
  for (const host of [old, last])
    for (const name of ['level.json', 'level.json.copy', 'store'])
      rmSync(host.path(`data/${name}`), { recursive: true, force: true });
  await assertDataIsUpgraded(last.config);
  await expect(assertDataIsUpgraded(old.config)).rejects.toThrow('is at feature level 0');
  await upgradeData(old.configFile);
  await assertDataIsUpgraded(old.config);
  expect(filesIn(old.path('data/store'))).toEqual(['.lock']);
});

it.each([0, 6, 7])(
  'the package replaces a daemon only from level 7 on: level %i',
  async (level) => {
    const host = await storedHost(level);
    const script = '. packaging/debian/preinst; check_host "$0"';
    const install = () =>
      spawnSync('sh', ['-c', script, host.configFile, 'none'], { encoding: 'utf8' });
    const { status, stderr } = await whileStopped(host.configFile, async () => install());
    expect(status).toBe(level < oldestLevel ? 1 : 0);
    if (status !== 0)
      expect(stderr).toMatch(
        new RegExp(`level ${level},.*level ${oldestLevel}.*0.8.0.*upgrade-data`, 's'),
      );
    expect(install()).toMatchObject({ status: 0, stderr: '' });
  },
);
