// A VM with every setting is exported. Its plan on the same cluster is empty, and a second cluster gets the same definition.
// A new setting, or a new key of a disk, a card or cloud-init, fails this test until `randomVm` generates it.

import { expect, it } from 'vitest';
import { withUuid } from '../../../../src/model/vm/machine-settings.ts';
import { settingKeys, usedKeys } from '../../../../src/model/vm/settings/values.ts';
import { cloudInit, NicRequest } from '../../../../src/schema/vm/devices.ts';
import { diskSettings } from '../../../../src/schema/vm/machine.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { sshKey } from '../api/single-changes.ts';
import { twoProjects } from '../projects/two-projects.ts';

const texts = [
  'no',
  '007',
  'a: b',
  '# no comment',
  ' two\nlines \n',
  '---\nname: x',
  '\u001b[2J "é" 🙂',
];

/** Some settings exclude each other, so there are two kinds of VM. */
function randomVm(random: SeededRandom, n: number) {
  const pick = <Item>(...items: Item[]): Item => random.pick(items);
  const count = (from: number, to: number): number => from + random.below(to - from + 1);
  const either = [
    {
      ...{ os: 'windows', numaNodes: 2, hugepages: true, template: true },
      ...{ firmware: 'uefi', secureBoot: true, tpm: true },
    },
    {
      ...{ maxCpus: 8, maxMemoryBytes: 512 * MiB, swapBytes: count(16, 32) * MiB },
      ...{ share: true, shareClients: ['192.0.2.1', '192.0.2.0/28,ro'] },
    },
  ][n % 2];
  const settings = {
    ...{
      cpus: 4,
      topology: { sockets: 2, cores: 1, threads: 2 },
      memoryBytes: count(48, 64) * 2 * MiB,
    },
    ...{ bootOrder: pick(['disk3', 'nic2'], ['net', 'cdrom', 'disk']), machineType: 'pc-q35-7.2' },
    ...{ cpuModel: 'qemu64', baseCpuFlags: ['+pcid'], cpuFlags: ['-hle'] },
    uuid: `3f2504e0-4f89-41d3-9a0c-${String(n).padStart(12, '0')}`,
    ...{ balloon: true, watchdog: true, smallSectors: true, scsiPerDisk: true },
    ...{ pci: ['gpu:optional'], usb: ['token:optional'] },
    ...{ cpuWeight: count(101, 1000), cpuLimit: count(2, 30) / 10 },
    ...{ freeze: false, shutdownGraceMs: count(1000, 99_999), whenNetworkFails: 'stay' },
    ...{ project: 'shop', tags: [pick('yes', '1e3', 'a:b'), 'prod'], description: pick(...texts) },
    ...{
      removalLock: true,
      checks: ['tcp:22', `exec:probe ${n}`, 'exec:b', 'http:80/?key=s3cret'],
    },
    ...{ checkIntervalMs: count(11, 59) * 1000, checkGraceMs: 180_500, whenFailing: 'restart' },
    ...{ protected: false, priority: pick('high', 'lowest'), after: ['db'], readyWhen: 'heard' },
    ...{ separate: pick<unknown>(`a${n}`, [`a${n}`, `b${n}`]), separateRequired: true },
    ...{ separateBy: 'site', together: `with-${n}`, isolationResponse: 'kill', whenHung: 'leave' },
    affinity: {
      hosts: ['host-1', 'host-2'],
      required: true,
      failback: true,
      ranks: { 'host-1': 2 },
    },
    maxRestarts: count(0, 9),
    timeZone: pick('Europe/Berlin', 'Etc/GMT+5'),
  };
  const policy = { failuresToTolerate: count(0, 1), stripes: count(1, 2), limits: { iops: 900 } };
  const disks = [
    { sizeBytes: MiB + 4096 * count(0, 9), label: 'root', bus: pick('scsi', 'sata'), policy },
    { sizeBytes: MiB, scratch: true, limits: { readIops: 50, bandwidth: MiB + count(0, 9) } },
    { sizeBytes: 2 * MiB, serial: 'holdfast-share', required: false, backup: false },
  ];
  const nics = [
    {
      ...{ bridge: 'br0', vlan: count(2, 4094), mtu: 1400, queues: 2, guestName: 'ens3' },
      ...{ filter: 'ip', addresses: [`192.0.2.${n + 1}`], floating: ['198.51.100.7'] },
      ...{ allow: ['router'], firewall: { groups: ['ssh'], in: 'allow', out: 'drop' } },
    },
    { user: true, restrict: true, forwards: [{ hostPort: 2200 + n, guestPort: 22 }] },
    { label: 'back', privateNetwork: 'back', model: 'e1000e', filter: 'ip', addresses: [] },
    { bridge: 'br1', vlans: ['10', `20-${count(21, 99)}`] },
  ];
  const seed = {
    ...(n % 2 === 0 && {
      unattend: '<unattend xmlns="urn:schemas-microsoft-com:unattend">s3cret {{name}}</unattend>',
    }),
    ...{ sshKeys: [sshKey('A')], userData: `#cloud-config\n# s3cret ${pick(...texts)}` },
    ip: { nic1: { address: `192.0.2.${n + 1}/24`, gateway: '192.0.2.250', dns: ['192.0.2.251'] } },
  };
  return {
    ...{ name: `vm-${n}`, boot: 'disk', ...settings, ...either, disks, nics, cloudInit: seed },
    deviceNames: ['disk0', 'disk1', 'disk3', 'nic1', 'nic2', 'nic4', 'nic5', 'cdrom'],
  };
}

async function cluster() {
  const simulated = new Cluster({ hosts: 3 });
  for (const { virtual } of simulated.machines) {
    virtual.capabilities = {
      ...virtual.capabilities,
      ...{ firmwares: ['uefi', 'uefi-secure-boot'], hasTpm: true, hugepageBytes: 1024 * MiB },
      cpu: { vendor: 'AuthenticAMD', models: [], missingFlags: [], flags: ['hle', 'pcid'] },
    };
  }
  const world = await twoProjects(undefined, simulated);
  async function succeed(line: string) {
    const { status, out, err } = await world.run(line);
    expect(status, `${line}\n${out}${err}`).toBe(0);
    return { out, err };
  }
  for (const line of [
    'project set shop --networks * --policies * --pools * --addresses 192.0.2.0/24,198.51.100.0/24',
    'pool create gpu --pci',
    'pool create token --usb',
    'firewall create ssh',
    'private-network create back --project shop',
  ])
    await succeed(line);
  return {
    ...world,
    succeed,
    specOf: async (vm: string) => (await world.json(`vm show ${vm}`)).spec,
  };
}

/** The bridge of a private network is random. */
const comparable = (spec: object): unknown =>
  JSON.parse(JSON.stringify(spec).replace(/hfn[0-9a-f]{12}/g, 'hfn'));

it('exports a VM with every setting to a file that gives the same definition', async () => {
  const [first, second] = [await cluster(), await cluster()];
  const seen = new Set<string>();
  for (let seed = 0; seed < 2 * seedCount(2, 10); seed += 1) {
    const body = randomVm(new SeededRandom(seed), seed);
    const created = await first.send('POST /v1/vms', JSON.stringify(body));
    expect(created.status, `seed ${seed}: ${created.body}`).toBe(201);
    const spec = await first.specOf(body.name);
    for (const key of usedKeys(spec, settingKeys)) seen.add(key);
    for (const part of [...spec.disks, ...spec.nics, spec.cloudInit])
      for (const key of Object.keys(part)) seen.add(`.${key}`);

    const plain = (await first.succeed(`vm export ${body.name}`)).out;
    const whole = (await first.succeed(`vm export ${body.name} --with-secrets`)).out;
    expect(plain, `seed ${seed}`).not.toMatch(/s3cret|probe/);
    for (const text of [plain, whole]) {
      const { out, err } = await first.succeed(`apply -f ${first.file('vm.yaml', text)} -o json`);
      const plans = [{ action: 'none', differences: [], notes: [] }];
      expect([JSON.parse(out).vms, err], `seed ${seed}`).toMatchObject([plans, '']);
    }
    await second.succeed(`apply -f ${second.file('vm.yaml', whole)}`);
    expect(comparable(await second.specOf(body.name)), `seed ${seed}`).toEqual(
      comparable(withUuid(spec, JSON.parse(created.body).id)),
    );
  }
  const parts = Object.keys({ ...diskSettings, ...NicRequest.properties, ...cloudInit });
  const all = [...settingKeys, ...parts.map((key) => `.${key}`)];
  expect(
    all.filter((key) => !seen.has(key)),
    'not generated',
  ).toEqual([]);
});
