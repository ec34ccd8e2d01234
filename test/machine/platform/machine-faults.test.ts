// The daemon's watch of its bonds and of the chain that boots its machine, on machines that are made of files.

import { mkdirSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { currentLink, writeChange } from '../../../src/daemon/network/kept-layout.ts';
import { changedBootParts } from '../../../src/daemon/software/boot-chain.ts';
import { lockedVolumes, unlocksByTpm } from '../../../src/daemon/software/encrypted-volumes.ts';
import { BondWatch } from '../../../src/daemon/upkeep/bond-watch.ts';
import { testFolder } from '../cli/run-cli.ts';

function machine(files: Record<string, string>) {
  const root = testFolder();
  const put = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  };
  for (const [path, text] of Object.entries(files)) put(path, text);
  return { root, put, remove: (path: string) => rmSync(join(root, path), { recursive: true }) };
}

describe('a bond', () => {
  function bonded(uptime = { ms: 3_600_000 }) {
    const host = machine({
      'sys/class/net/bonding_masters': 'bond0',
      'sys/class/net/bond0/flags': '0x1403',
      'sys/class/net/bond0/bonding/slaves': 'eno1 eno2',
      'sys/class/net/bond0/bonding/mode': 'active-backup 1',
      'sys/class/net/eno1/bonding_slave/mii_status': 'up',
    });
    const watch = new BondWatch(host.root, () => uptime.ms);
    /** Takes a look for each character, with eno2 up (`-`) or down (`x`), and marks those that report a fault. */
    async function looks(links: string): Promise<string> {
      let reports = '';
      for (const link of links) {
        host.put('sys/class/net/eno2/bonding_slave/mii_status', link === 'x' ? 'down' : 'up');
        reports += (await watch.look()).length > 0 ? '!' : '.';
      }
      return reports;
    }
    return { ...host, watch, looks };
  }

  it.each([
    ['a short outage', '-xxxxx-------', '.............'],
    ['a pulled cable', '-xxxxxxx-------', '......!!!!!!!..'],
    ['a link that flaps', '-x-x-x-x-x-x-x-x-', '...........!!!!!!'],
    ['a fault from before the daemon', 'xx', '!!'],
  ])('with %s', async (_, links, reports) => {
    expect(await bonded().looks(links)).toBe(reports);
  });

  it('is not judged at boot, in a trial, or while it is switched off', async () => {
    const uptime = { ms: 20_000 };
    const { looks, put, remove } = bonded(uptime);
    expect(await looks('xxxxxxx')).toBe('.......');
    uptime.ms = 90_000;
    put('run/holdfast-network/id', '1');
    expect(await looks('xxxxxxx')).toBe('.......');
    remove('run');
    expect(await looks('xxxxxx')).toBe('.....!');
    put('run/holdfast-network/id', '2');
    expect(await looks('-------')).toBe('!!!!!!!');
    remove('run');
    put('sys/class/net/bond0/flags', '0x1402');
    expect(await looks('x')).toBe('.');
  });

  it('lacks a port that its network file names', async () => {
    const { root, put, watch } = bonded();
    const bond0 = { type: 'bond', mode: 'active-backup', ports: ['eno1', 'eno2'] } as const;
    await writeChange(root, 'a', { eno1: { type: 'port' }, eno2: { type: 'port' }, bond0 }, []);
    symlinkSync('a', join(root, currentLink));
    put('sys/class/net/bond0/bonding/slaves', 'eno1');
    expect(await watch.look()).toMatchObject([{ name: 'bond0', missing: 1, down: [] }]);
  });
});

describe('the boot chain', () => {
  const shim = 'boot/efi/EFI/debian/shimx64.efi';
  const variable = (name: string) =>
    `sys/firmware/efi/efivars/${name}-d719b2cb-3d3a-4596-a3bc-dad00e67656f`;

  function booted(files: Record<string, string> = { [shim]: 'old', [variable('db')]: 'old' }) {
    const host = machine(files);
    return { ...host, changes: () => changedBootParts(join(host.root, 'run'), host.root) };
  }

  it.each([
    [shim, 'new', ['shim']],
    [shim, 'old', []],
    ['boot/efi/EFI/BOOT/BOOTX64.EFI', 'new', ['loader']],
    ['boot/efi/EFI/debian/grubx64.efi', 'new', ['loader']],
    ['boot/efi/EFI/debian/grub.cfg', 'new', []],
    ['boot/efi/EFI/debian/fw/fwupd-1.cap', 'new', ['firmware']],
    [variable('db'), 'new', ['secure-boot']],
    [variable('dbx'), 'new', ['secure-boot']],
    [variable('BootOrder'), 'new', []],
  ])('with %s written as %s has changed in %j, whatever its time', async (path, text, parts) => {
    const { root, put, changes } = booted();
    expect(await changes()).toEqual([]);
    put(path, text);
    utimesSync(join(root, path), 0, 0);
    expect(await changes()).toEqual(parts);
  });

  it('has not changed if its partition is mounted late, or unmounted', async () => {
    const { put, remove, changes } = booted({ [variable('db')]: 'old' });
    expect(await changes()).toEqual([]);
    put(shim, 'old');
    expect(await changes()).toEqual([]);
    remove('boot/efi/EFI');
    expect(await changes()).toEqual([]);
    put(shim, 'new');
    expect(await changes()).toEqual(['shim']);
  });

  it("shows in GRUB's files without a note, unless their time is in the future", async () => {
    const { put, changes } = booted({ [shim]: 'new', 'boot/grub/x86_64-efi/core.efi': 'new' });
    expect(await changes()).toEqual(['loader']);
    put('run/.boot-chain', '{"/boot/efi/EFI": 1}');
    expect(await changes()).toEqual(['loader']);
    put('run/.boot-chain', 'damaged');
    const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 3_600_000);
    expect(await changes().finally(() => now.mockRestore())).toEqual([]);
  });
});

it('a volume is locked if its drive is there, and the boot has not opened it', async () => {
  const { root, put } = machine({
    'dev/disk/by-uuid/a': '',
    'dev/disk/by-partuuid/b': '',
    'dev/sdc': '',
    'dev/mapper/open': '',
  });
  expect([await unlocksByTpm(root), await lockedVolumes(root)]).toEqual([false, []]);
  const table = [
    '# old UUID=a none tpm2-device=auto',
    'open UUID=a none discard',
    'locked\tPARTUUID=b',
    'dead UUID=gone none nofail',
    'manual /dev/sdc none noauto,tpm2-device=auto',
  ];
  put('etc/crypttab', table.join('\n'));
  expect([await unlocksByTpm(root), await lockedVolumes(root)]).toEqual([false, ['locked']]);
  put('etc/crypttab', 'holdfast UUID="a" none tpm2-device=auto,nofail');
  expect([await unlocksByTpm(root), await lockedVolumes(root)]).toEqual([true, ['holdfast']]);
});
