// Draws a VM that may use every setting, and gives it a past in which cards, disks and settings come and go.

import type { SeededRandom } from '../../../support/seeded-random.ts';
import type { Site } from '../standby/site-pair.ts';

const MiB = 2 ** 20;
const sshKey = (letter: string) => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${letter.repeat(43)}`;

/** Settings that need each other are drawn together. */
export const settingSamples = [
  { machineType: 'pc-q35-7.1' },
  { cpuModel: 'x86-64-v2' },
  { cpuFlags: ['-hle'] },
  { cpus: 2, topology: { sockets: 1, cores: 2 } },
  { memoryBytes: 256 * MiB },
  { os: 'other' },
  { uuid: '3f2504e0-4f89-41d3-9a0c-0305e82c3301' },
  { maxCpus: 4 },
  { maxMemoryBytes: 1024 * MiB },
  { swapBytes: 32 * MiB },
  { balloon: true },
  { watchdog: true },
  { smallSectors: true },
  { scsiPerDisk: true },
  { hugepages: true, maxMemoryBytes: undefined },
  { numaNodes: 2, cpus: 2, topology: undefined, maxCpus: undefined, maxMemoryBytes: undefined },
  { pci: ['gpu:optional'] },
  { usb: ['key'] },
  { cpuWeight: 200, cpuLimit: 0.5 },
  { freeze: false },
  { timeZone: 'Europe/Berlin' },
  { shutdownGraceMs: 5000 },
  { whenNetworkFails: 'stay' },
  { project: 'shop' },
  { tags: ['prod', 'team=web'] },
  { description: 'The shop' },
  { template: true },
  { removalLock: true },
  { checks: ['tcp:192.0.2.9:80', 'exec:true'], whenFailing: 'restart' },
  { checkIntervalMs: 20_000, checkGraceMs: 30_000 },
  { firmware: 'uefi' },
  { firmware: 'uefi', secureBoot: true },
  { tpm: true },
  { bootOrder: ['disk0'] },
  { protected: false },
  { priority: 'high' },
  { after: ['db'], readyWhen: 'heard' },
  { separate: ['front', 'rack'], separateRequired: true, separateBy: 'site' },
  { together: 'shop' },
  { affinity: { hosts: ['host-1', 'host-2'], ranks: { 'host-1': 2 }, failback: true } },
  { maxRestarts: 3 },
  { isolationResponse: 'kill' },
  { whenHung: 'leave' },
  { share: true, shareClients: ['192.0.2.0/24,ro'] },
];

export class RandomVm {
  readonly #site: Site;
  readonly #random: SeededRandom;
  /** Makes labels, ports and addresses distinct. */
  #count = 10;

  constructor(site: Site, random: SeededRandom) {
    this.#site = site;
    this.#random = random;
  }

  /** Creates the VM `web`, which stays off. */
  async make(): Promise<void> {
    const [site, random] = [this.#site, this.#random];
    const { template = false, removalLock = false, ...settings } = this.#some(...settingSamples);
    const serial = settings.share && { serial: 'holdfast-share' };
    const request = {
      ...(settings.share && { cloudInit: {} }),
      ...{ name: 'web', memoryBytes: 128 * MiB, boot: 'disk', ...settings },
      disks: [
        { sizeBytes: MiB, ...serial, ...this.#some({ storage: 'fast' }) },
        this.#disk(),
        this.#disk(),
      ],
      nics: [this.#card(), this.#card()],
      ...this.#some(
        { cdrom: { sizeBytes: MiB } },
        { cdrom2: { sizeBytes: MiB } },
        { cloudInit: this.#cloudInit() },
      ),
    };
    await site.wait(site.manager.createVm(request));
    for (let left = random.below(10); left > 0; left -= 1)
      await site.wait(random.pick(this.#steps())());
    await site.wait(site.manager.changeVm('web', { template, removalLock }));
  }

  #steps(): (() => Promise<unknown>)[] {
    const [site, random] = [this.#site, this.#random];
    const { manager } = site;
    const { nics = [], disks, boot, secureBoot, share, snapshots } = manager.vm('web').spec;
    const change = (wanted: object) => manager.changeVm('web', wanted);
    const drawn = (devices: readonly { name: string }[]) =>
      devices.length > 0 && random.pick(devices).name;
    const card = drawn(nics);
    const disk = drawn(disks.slice(1).filter((one) => !('media' in one)));
    const drive = drawn(disks.filter(({ name }) => name.startsWith('cdrom')));
    const bootOrder = [card, disk, drive, card && 'net'].filter((one) => one && random.chance(0.6));
    const removeCard = () => change({ nics: { [card]: null }, bootOrder: null });
    const setAddress = () => change({ cloudInit: { ip: { [card]: this.#address() } } });
    return [
      () => change({ addNics: [this.#card()] }),
      () => site.result(manager.addDisk('web', this.#disk(), null)),
      () => change({ cloudInit: { sshKeys: [sshKey('B')], userData: '#!/bin/sh\n' } }),
      () => change({ addTags: ['new'], priority: 'low', maxRestarts: null }),
      card && removeCard,
      card && (() => setAddress().then(removeCard)),
      card && (() => change({ nics: { [card]: this.#card() } })),
      card && setAddress,
      disk &&
        (() =>
          change({ bootOrder: null }).then(() =>
            site.result(manager.removeDisk('web', disk, null)),
          )),
      drive && (() => manager.setCdromEjected('web', { drive, ejected: true })),
      boot === 'disk' && (() => change({ bootOrder: [...bootOrder, 'disk0'] })),
      !secureBoot && !share && (() => change({ boot: 'counter' })),
      !snapshots && (() => change({ tpm: random.chance(0.5) })),
      !snapshots && (() => site.result(manager.snapshots.create('web', {}, null))),
    ].filter(Boolean);
  }

  #some(...choices: object[]) {
    return Object.assign({}, ...choices.filter(() => this.#random.chance(0.5)));
  }

  #address() {
    return { address: `192.0.2.${(this.#count += 1)}/24` };
  }

  #cloudInit() {
    const ip = { nic0: this.#address(), nic1: this.#random.pick(['dhcp', this.#address()]) };
    return {
      ip,
      ...this.#some(
        { sshKeys: [sshKey('A')] },
        { userData: '#cloud-config\n' },
        { instanceId: 'first' },
      ),
    };
  }

  #disk() {
    const label = `data-${(this.#count += 1)}`;
    return {
      sizeBytes: this.#random.pick([MiB, 2 * MiB]),
      ...this.#random.pick([
        {},
        { storage: 'fast' },
        { scratch: true },
        { required: false },
        { policy: { failuresToTolerate: 1, stripes: 2 } },
      ]),
      ...this.#some({ label }, { serial: label }, { bus: 'scsi' }, { limits: { iops: 500 } }),
    };
  }

  #card() {
    const number = (this.#count += 1);
    const common = this.#some(
      { label: `lan-${number}` },
      { mac: `52:54:00:00:00:${number}` },
      { mtu: 1400 },
    );
    const forwards = [{ hostPort: 2200 + number, guestPort: 22 }];
    if (this.#random.chance(0.25))
      return { ...common, user: true, ...this.#some({ forwards }, { restrict: true }) };
    const filters = [
      {},
      { filter: 'mac', allow: ['dhcp-server'] },
      { filter: 'ip', addresses: [] },
      { filter: 'ip', addresses: [`192.0.2.${number}`], floating: [`192.0.2.1${number}`] },
    ];
    return {
      ...{ ...common, bridge: 'br0', ...this.#random.pick(filters) },
      ...this.#random.pick([{}, { model: 'e1000e' }, { queues: 2 }]),
      ...(number % 2 === 1 && { guestName: `ens${number}` }),
      ...this.#some({ vlan: 20 }, { firewall: { groups: ['ssh'] } }),
    };
  }
}
