// The checks and repairs of a host's small files, without a daemon. test/suites/damage/small-files.run.ts has real ones.

import { copyFileSync, cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, it } from 'vitest';
import { initCluster } from '../../../src/daemon/cluster-init.ts';
import { readConfig } from '../../../src/daemon/config.ts';
import { checkCredentialFiles } from '../../../src/daemon/files/credential-files.ts';
import { openMemberList, openStateFiles } from '../../../src/daemon/files/state-files.ts';
import { acceptMembers, reissueCertificate } from '../../../src/daemon/repairs.ts';
import { vmId } from '../../../src/model/ids.ts';
import { type FileDamage, seal, unseal } from '../../../src/model/primitives/seal.ts';
import { clusterIdOf } from '../../../src/platform/net/pki.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { damageNames, damages } from '../../suites/damage/support/damages.ts';
import { kindOf } from '../../support/host-files.ts';
import { temporaryFolder } from './fixture.ts';

async function newHost() {
  const dir = join(await temporaryFolder(), 'h');
  const addresses = { storageAddress: '127.0.0.1:1', haAddress: '127.0.0.1:2' };
  const { configFile } = await initCluster({ dir, name: 'h1', cluster: 'test', ...addresses });
  const config = await readConfig(configFile);
  const path = (name: string): string => join(dir, name);
  const read = (name: string): string => readFileSync(path(name), 'utf8');
  const owner = { ...config, clusterId: clusterIdOf(read('ca.crt')) };
  const found: FileDamage[] = [];
  const open = () => openStateFiles(owner, (damage) => found.push(damage));
  const check = () => checkCredentialFiles(config, (damage) => found.push(damage));
  const members = async () => (await openMemberList(owner, (await open()).members)).list();
  return { configFile, owner, path, read, found, open, check, members };
}

it('no flipped bit and no cut leaves a sealed file valid, and JSON parsers ignore the seal', () => {
  const text = seal('{"a": 1}\n', 'label', 5);
  expect(JSON.parse(text)).toEqual({ a: 1 });
  expect(unseal(text, 'label')).toEqual({ kind: 'sealed', content: '{"a": 1}\n', sequence: 5 });
  expect(unseal(text, 'another').kind).toBe('damaged');
  for (let at = 0; at < text.length; at++) {
    expect(unseal(text.slice(0, at), 'label').kind).not.toBe('sealed');
    for (let bit = 0; bit < 8; bit++) {
      const bytes = Buffer.from(text);
      bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << bit), at);
      expect(unseal(bytes.toString(), 'label').kind).toBe('damaged');
    }
  }
});

it('a state file and its copy restore each other, and the damage is reported once', async () => {
  const [host, other] = [await newHost(), await newHost()];
  const older = host.path('older');
  for (const one of [host, other]) await (await one.open()).usedTokens.write('{}\n');
  copyFileSync(host.path('data/used-tokens.json'), older);
  await (await host.open()).usedTokens.write('{"used": 1}\n');
  for (const name of ['data/used-tokens.json', 'data/used-tokens.json.copy']) {
    for (const damage of damageNames) {
      const path = host.path(name);
      damages[damage]({ path, older, like: other.path(name) });
      expect(await (await host.open()).usedTokens.read()).toBe('{"used": 1}\n');
      const isAsAfterCrash = name.endsWith('.copy') && damage === 'an older version';
      expect(host.found.splice(0), damage).toMatchObject(isAsAfterCrash ? [] : [{ path }]);
      expect(host.read('data/used-tokens.json.copy')).toBe(host.read('data/used-tokens.json'));
    }
  }
});

it('a file without a seal is damaged', async () => {
  const host = await newHost();
  await (await host.open()).policies.write('[1]\n');
  writeFileSync(host.path('data/policies.json'), '[2]\n');
  expect(await (await host.open()).policies.read()).toBe('[1]\n');
  expect(host.found).toMatchObject([{ how: 'damaged' }]);
});

it('a lost member list is named, and that of another member replaces it', async () => {
  const [host, other] = [await newHost(), await newHost()];
  const path = host.path('data/members.json');
  const [own] = await host.members();
  rmSync(`${path}.copy`);
  copyFileSync(other.path('data/members.json'), path);
  await expect(host.members()).rejects.toThrow(`${path} is damaged`);
  const ofMember = await openStateFiles({ ...host.owner, name: 'h2', dataDir: other.path('.') });
  await ofMember.members.write(JSON.stringify({ members: [own, { ...own, name: 'h2' }] }, null, 2));
  copyFileSync(other.path('members.json'), path);
  expect(await host.members()).toHaveLength(2);
});

it('an edit of the member list is undone, unless it is accepted', async () => {
  const host = await newHost();
  const name = 'data/members.json';
  const edit = () => writeFileSync(host.path(name), host.read(name).replace('.1:1"', '.9:1"'));
  edit();
  expect(await host.members()).toMatchObject([{ storageAddress: '127.0.0.1:1' }]);
  edit();
  await acceptMembers(host.configFile);
  expect(await host.members()).toMatchObject([{ storageAddress: '127.0.0.9:1' }]);
});

it('damaged certificates are restored, and a damaged key is named and can be replaced', async () => {
  const [host, other] = [await newHost(), await newHost()];
  cpSync(host.path('.'), other.path('old'), { recursive: true });
  await reissueCertificate(host.configFile);
  for (const damage of damageNames) {
    const apply = (name: string): void => {
      const older = other.path(name === 'ca.crt' ? name : `old/${name}`);
      damages[damage]({ path: host.path(name), older, like: other.path(name) });
    };
    for (const name of ['ca.crt', 'host.crt']) {
      const whole = host.read(name);
      apply(name);
      await host.check();
      expect([host.read(name), host.found.splice(0)]).toMatchObject([
        whole,
        [{ path: host.path(name) }],
      ]);
    }
    apply('host.key');
    await expect(host.check()).rejects.toThrow(`${host.path('host.key')} is missing or damaged`);
    await reissueCertificate(host.configFile);
    await host.check();
  }
  await expect(reissueCertificate(host.configFile, other.path('ca.key'))).rejects.toThrow(
    'is not the key of',
  );
});

it('each file of a guest has a row in the table of files', () => {
  const { dir: _, ...files } = runFiles('/data/run', vmId('vm'));
  expect(Object.values(files).filter((path) => !kindOf(relative('/', path)))).toEqual([]);
});
