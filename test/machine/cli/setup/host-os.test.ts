// What `doctor` says about the operating system, and the smartd hook, on machines that are made of files.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { checkBonds } from '../../../../src/daemon/doctor/bond-checks.ts';
import {
  checkPanic,
  checkRaid,
  checkSmartd,
  checkWatchdog,
} from '../../../../src/daemon/doctor/system-checks.ts';
import { SystemFiles } from '../../../../src/daemon/doctor/system-files.ts';
import { currentLink, writeChange } from '../../../../src/daemon/network/kept-layout.ts';
import { testFolder } from '../run-cli.ts';
import { link, machine } from './fixture.ts';

const hook = resolve(import.meta.dirname, '../../../../examples/smartd/smartd-hook');

function rootWith(files: Record<string, string>): string {
  const root = testFolder();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`, { mode: 0o755 });
  }
  return root;
}

const below = (folder: string, files: Record<string, string>) =>
  Object.fromEntries(Object.entries(files).map(([path, text]) => [`${folder}/${path}`, text]));
const said = (findings) => findings.map((it) => `${it.status}: ${it.text} ${it.fix}`).join('\n');
const on = (check, files) => said([check(new SystemFiles(rootWith(files)))].flat());

describe('bonds', () => {
  /** Storage is on a VLAN of bond0, HA on eno3, and the guests on a bridge with bond0 and a tap. */
  async function bonds(bonding = {}, more = {}, timingProfile?: string, layout = {}) {
    const options = { slaves: 'eno1 eno2', mode: 'active-backup 1', miimon: '100', downdelay: '0' };
    const net = {
      ...below('bond0/bonding', { ...options, arp_interval: '0', lacp_rate: 'slow 0', ...bonding }),
      'bond0.5/lower_bond0': '',
      'br0/bridge': '',
      'br0/lower_bond0': '',
      'br0/lower_tap0': '',
      'eno1/bonding_slave/mii_status': 'up',
      'eno2/bonding_slave/mii_status': 'up',
      'eno3/device': '',
      ...more,
    };
    const config = {
      kind: 'full',
      storage: { address: '10.0.0.1:1' },
      ha: { address: '10.0.1.1:1' },
    };
    const links = machine([link('bond0.5', '10.0.0.1'), link('eno3', '10.0.1.1')]);
    const files = new SystemFiles(rootWith(below('sys/class/net', net)));
    await writeChange(files.root, 'a', layout, []);
    symlinkSync('a', join(files.root, currentLink));
    return said(await checkBonds({ config, status: { timingProfile } } as never, links, files));
  }

  it('are found below VLANs and bridges, and a single port is named', async () => {
    expect(await bonds()).toMatch(
      /^ok: bond0, for the storage network and the guests of br0,.* 100 ms.*\nwarning: eno3 is the only port for the HA network [^\n]*$/,
    );
  });

  it.each([
    [{}, { 'eno2/bonding_slave/mii_status': 'down' }, 'no link on eno2'],
    [{ slaves: 'eno1' }, {}, 'fewer than two'],
    [{ miimon: '0' }, {}, 'does not monitor'],
    [{ miimon: '0', arp_interval: '100' }, {}, 'does not monitor'],
    [{ downdelay: '2000' }, {}, '2100 ms.*1250 ms'],
    [{ miimon: '0', arp_interval: '1000', arp_ip_target: '10.0.0.9' }, {}, '3000 ms.*arp-interval'],
    [{ mode: '802.3ad 4' }, {}, 'bond-lacp-rate fast'],
  ])('warn of %j %j', async (bonding, more, text) => {
    expect(await bonds(bonding, more)).toMatch(new RegExp(`^warning: bond0.*${text}`));
  });

  it.each([
    ['1', '63', '63', /^ok/],
    ['2', '71', '1', /^warning.* has no LACP partner on eno2 /],
    ['1', '191', '55', /^warning.* has no LACP partner on eno2 /],
    ['2', '7', '63', /^warning.* does not use eno2, .* another aggregator/],
    ['1', '15', '5', /^warning.* does not use eno2, .* into service/],
    ['N/A', 'N/A', 'N/A', /^warning.* does not use eno2, .* into service/],
  ])(
    'judge a port in aggregator %s with the LACP states %s and %s',
    async (id, own, partner, text) => {
      const port = (name: string, ...[aggregator, actor, other]: [string, string, string]) =>
        below(`${name}/bonding_slave`, {
          ad_aggregator_id: aggregator,
          ad_actor_oper_port_state: actor,
          ad_partner_oper_port_state: other,
        });
      const bonding = { mode: '802.3ad 4', lacp_rate: 'fast 1', ad_aggregator: '1' };
      const ports = { ...port('eno1', '1', '63', '63'), ...port('eno2', id, own, partner) };
      expect(await bonds(bonding, ports)).toMatch(text);
    },
  );

  it('lack a port that the network file names', async () => {
    const ports = ['eno1', 'eno2', 'eno5'];
    const layout = {
      ...Object.fromEntries(ports.map((name) => [name, { type: 'port', mac: null }])),
      bond0: { type: 'bond', mode: 'active-backup', ports },
    };
    expect(await bonds({}, {}, undefined, layout)).toMatch(
      /^warning: bond0.* lacks 1 of its ports/,
    );
  });

  it('are asked for on each network, but not for virtual ports', async () => {
    const more = { 'br1/bridge': '', 'br1/lower_eno4': '', 'eno4/device': '' };
    const text = await bonds({}, { ...more, 'br2/bridge': '', 'br2/lower_veth0': '' });
    expect(text.match(/\w+(?= is the only port)/g)).toEqual(['eno3', 'eno4']);
  });

  it('must be quicker with the fast profile', async () => {
    expect(await bonds({ miimon: '1000' })).toMatch(/^ok/);
    expect(await bonds({ miimon: '1000' }, {}, 'fast')).toMatch(/^warning.*500 ms/);
  });
});

it('the watchdog must be hardware, and in use', () => {
  const dog = (number: number, identity: string, state: string) =>
    below(`sys/class/watchdog/watchdog${number}`, { identity, state, timeout: '60' });
  const soft = dog(0, 'Software Watchdog', 'active');
  expect(on(checkWatchdog, {})).toMatch(/^skipped/);
  expect(on(checkWatchdog, dog(0, 'iTCO_wdt', 'active'))).toMatch(/^ok: iTCO_wdt.*60 s/);
  expect(on(checkWatchdog, soft)).toMatch(/^warning.*only the software/);
  expect(on(checkWatchdog, { ...soft, ...dog(1, 'iTCO_wdt', 'inactive') })).toMatch(
    /^warning.*RuntimeWatchdogSec.*\/dev\/watchdog1/,
  );
});

it.each([
  ['0', '0', /^warning.*panic = 10.*panic_on_oops = 1/],
  ['10', '0', /^warning: This machine runs on/],
  ['-1', '1', /^ok/],
])('kernel.panic %s with panic_on_oops %s', (panic, panic_on_oops, text) => {
  expect(on(checkPanic, below('proc/sys/kernel', { panic, panic_on_oops }))).toMatch(text);
});

it('smartd needs drives, the hook, and a configuration that runs it', () => {
  const steps = [
    ['sys/block/vda', '', /^skipped/],
    ['sys/block/sda', '', /^warning.*not installed/],
    ['usr/sbin/smartd', '', /^warning.*no hook/],
    ['etc/smartmontools/run.d/50holdfast', readFileSync(hook, 'utf8'), /^warning.*runs no hooks/],
    ['etc/smartd.conf', 'DEVICESCAN -M exec /usr/share/smartmontools/smartd-runner', /^ok/],
  ] as const;
  const files = {};
  for (const [path, text, verdict] of steps)
    expect(on(checkSmartd, Object.assign(files, { [path]: text }))).toMatch(verdict);
});

it('names each md array that lacks a drive', async () => {
  const array = (name: string, degraded: string, sync_action = 'idle', more = {}) =>
    below(`sys/block/${name}/md`, { degraded, sync_action, raid_disks: '2', ...more });
  const raid = async (files) => said(await checkRaid(new SystemFiles(rootWith(files))));
  expect(await raid({ 'sys/block/sda/size': '1', 'sys/block/md0/md/level': 'raid0' })).toBe('');
  expect(await raid({ ...array('md0', '0', 'check'), ...array('md1', '0', 'resync') })).toMatch(
    /^ok: /,
  );
  const arrays = {
    ...array('md0', '0', 'idle', { 'dev-sda1/state': 'in_sync,write_mostly' }),
    ...array('md1', '1', 'idle', { 'dev-sdb2/state': 'faulty,write_error' }),
    ...array('md2', '1', 'recover', { sync_completed: '439 / 1000' }),
    ...array('md3', '1', 'recover', { sync_completed: 'delayed' }),
    ...array('md4', '0', 'idle', { 'dev-sdb5/state': 'faulty' }),
  };
  expect((await raid(arrays)).split('\n')).toEqual([
    expect.stringMatching(/^warning: .*md1 lacks 1 of its 2 drives \(.dev.sdb2 failed\).*--add/),
    expect.stringMatching(/^warning: .*md2 lacks 1 .*being rebuilt \(43% done/),
    expect.stringMatching(/^warning: .*md3 lacks 1 .*being rebuilt \(0% done/),
    expect.stringMatching(/^warning: .*md4 has the failed member .dev.sdb5 .*--remove failed/),
  ]);
});

describe('the smartd hook', () => {
  const devices = ['main', '/mnt/lvm on raid', '/mnt/nvme', '/mnt/other'].map((name) => ({ name }));
  const hosts = [
    { name: 'h0', devices: [] },
    { name: 'h1', devices: [...devices, { name: '/mnt/drained', drain: 'drained' }] },
  ];

  function report(device: string, env: object = {}) {
    const root = rootWith({
      'sys/class/nvme/nvme1/nvme0c1n1': '',
      'status.json': JSON.stringify({ answeredBy: 'h1', hosts }),
      'bin/logger': '#!/bin/sh',
      'bin/smartctl': `#!/bin/sh
        [ -z "$MEDIA_ERRORS" ] || echo "json.nvme_smart_health_information_log.media_errors = $MEDIA_ERRORS;"`,
      'bin/holdfast': `#!/bin/sh
        [ -z "$IS_DOWN" ] || exit 1
        if [ $1 = cluster ]; then cat status.json; else echo "$@" >>calls; fi`,
      'bin/findmnt': `#!/bin/sh
        case $6 in */data | *drained) echo sda2;; *raid) echo lv;; *nvme) echo nvme0n1p1;; *) echo sdaa;; esac`,
      'bin/lsblk': `#!/bin/sh
        printf '%s\\n' $6 $(case $6 in sda2) echo sda;; lv) echo md0 sda3 sda sdb1 sdb;; nvme*) echo nvme0n1;; esac)`,
    });
    symlinkSync('/dev/sdb', join(root, 'ata-by-id'));
    const { status, stdout, stderr } = spawnSync(hook, {
      cwd: root,
      encoding: 'utf8',
      env: {
        PATH: `${root}/bin:${dirname(process.execPath)}:/usr/bin:/bin`,
        SYSFS_PATH: `${root}/sys`,
        SMARTD_FAILTYPE: 'Health',
        SMARTD_DEVICE: device,
        ...env,
      },
    });
    const calls = existsSync(`${root}/calls`) ? readFileSync(`${root}/calls`, 'utf8') : '';
    return { status, output: stdout + stderr, calls };
  }

  const logged = (text: string, MEDIA_ERRORS: string) => ({
    SMARTD_FAILTYPE: 'ErrorCount',
    SMARTD_MESSAGE: `Device: /dev/x, ${text} increased from 3 to 4`,
    MEDIA_ERRORS,
  });

  it.each([
    ['/dev/sda', {}, ['main', '/mnt/lvm on raid']],
    ['ata-by-id', { SMARTD_FAILTYPE: 'CurrentPendingSector' }, ['/mnt/lvm on raid']],
    ['/dev/nvme1', { SMARTD_MESSAGE: 'Critical Warning (0x06): Temperature' }, ['/mnt/nvme']],
    ['/dev/nvme1', logged('NVMe error count', '10'), ['/mnt/nvme']],
    ['/dev/nvme1', logged('number of Error Log entries', '1'), ['/mnt/nvme']],
    ['/dev/nvme1', logged('number of Error Log entries', '0'), []],
    ['/dev/sda', logged('ATA error count', ''), []],
    ['/dev/nvme0', {}, []],
    ['/dev/nvme1', { SMARTD_MESSAGE: 'Critical Warning (0x02): Temperature' }, []],
    ['/dev/sda', { SMARTD_MESSAGE: 'usage Attribute: 190 Airflow_Temperature_Cel.' }, []],
    ['/dev/sda', { SMARTD_FAILTYPE: 'EmailTest' }, []],
    ['/dev/sda', { SMARTD_FAILTYPE: 'Temperature' }, []],
    ['/dev/sda', { SMARTD_DEVICETYPE: 'sat+megaraid,3' }, []],
  ])('%s with %j drains %j', (device, env, drained) => {
    const calls = drained.map((it) => `host drain-device h1 ${it} --force --no-wait\n`).join('');
    expect(report(device, env)).toEqual({ status: 0, output: '', calls });
  });

  it('says so if it cannot read the media errors', () => {
    const output = expect.stringContaining('cannot read the media errors of /dev/nvme1');
    expect(report('/dev/nvme1', logged('NVMe error count', ''))).toEqual({
      status: 1,
      output,
      calls: '',
    });
  });

  it('says so if the daemon is down', () => {
    const output = expect.stringContaining('/dev/sda is not drained');
    expect(report('/dev/sda', { IS_DOWN: '1' })).toMatchObject({ status: 1, output });
  });
});
