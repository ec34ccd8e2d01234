// A machine's /sys, /proc, /dev and /etc as plain files, laid out as Linux 6.1 does it. No kernel reacts to a write.

import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { PoolMember } from '../../../../src/model/passthrough/host-device.ts';
import { tempFolder } from '../support.ts';

const classes = {
  nvme: '10802',
  ethernet: '20000',
  vga: '30000',
  audio: '40300',
  isa: '60100',
  bridge: '60400',
  xhci: 'C0330',
};

interface Pci {
  readonly kind: keyof typeof classes;
  readonly group?: number | null;
  readonly driver?: string;
  readonly ids?: string;
  readonly files?: Readonly<Record<string, string>>;
  readonly canReset?: boolean;
}

export class FakeSystem {
  readonly root = tempFolder();
  #number = 0;

  constructor() {
    for (const bus of ['pci', 'usb']) this.write(`/sys/bus/${bus}/drivers_probe`, '');
    this.write('/sys/bus/pci/drivers/vfio-pci/unbind', '');
    this.write('/proc/self/mountinfo', '');
  }

  write(path: string, content: string | Uint8Array): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), content);
  }

  read(path: string): string {
    return existsSync(join(this.root, path)) ? readFileSync(join(this.root, path), 'utf8') : '';
  }

  remove(...paths: string[]): void {
    for (const path of paths) rmSync(join(this.root, path), { recursive: true, force: true });
  }

  link(path: string, target: string, root = this.root): void {
    this.remove(path);
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    symlinkSync(join(root, target), join(this.root, path));
  }

  /** Returns its folder. A device that is not on bus 0 is behind a bridge. */
  pci(
    address: string,
    { kind, group = ++this.#number + 100, driver = 'vfio-pci', ...more }: Pci,
  ): string {
    const bus = address.slice(5, 7);
    const path = `/sys/devices/pci0000:00/${bus === '00' ? '' : `0000:00:${bus}.0/`}${address}`;
    const { ids = '1B36:0010', files = {}, canReset = true } = more;
    this.write(`${path}/uevent`, `DRIVER=${driver}\nPCI_CLASS=${classes[kind]}\nPCI_ID=${ids}\n`);
    const all = { driver_override: '(null)\n', ...(canReset && { reset: '' }), ...files };
    for (const [name, content] of Object.entries(all)) this.write(`${path}/${name}`, content);
    this.write(`/sys/bus/pci/drivers/${driver}/unbind`, '');
    this.link(`${path}/driver`, `/sys/bus/pci/drivers/${driver}`);
    this.link(`/sys/bus/pci/devices/${address}`, path);
    if (group !== null) {
      this.link(`/sys/kernel/iommu_groups/${group}/devices/${address}`, path);
      this.link(`${path}/iommu_group`, `/sys/kernel/iommu_groups/${group}`);
    }
    return path;
  }

  usb(address: string, { serial = '', type = 255, parent = '/sys/devices/platform' } = {}): string {
    const path = `${parent}/usb1/${address}`;
    const node = `bus/usb/001/${++this.#number}`;
    this.write(`${path}/uevent`, `DEVNAME=${node}\nPRODUCT=403/6001/600\nTYPE=0/0/0\n`);
    this.write(`${path}/${address}:1.0/uevent`, `DRIVER=ftdi_sio\nINTERFACE=${type}/0/0\n`);
    this.write(`${path}/product`, 'Dongle\n');
    if (serial !== '') this.write(`${path}/serial`, `${serial}\n`);
    this.write(`/dev/${node}`, Buffer.from('120100020000004003040160000600000000', 'hex'));
    this.link(`/sys/bus/usb/devices/${address}`, path);
    return path;
  }

  pull(address: string): void {
    this.remove(`/sys/bus/usb/devices/${address}`, `/sys/devices/platform/usb1/${address}`);
  }

  drive(parent: string, name: string, number = `259:${++this.#number}`): string {
    const path = `${parent}/${name}`;
    this.write(`${path}/dev`, `${number}\n`);
    this.write(`/dev/${name}`, '');
    this.link(`/sys/class/block/${name}`, path);
    return path;
  }

  mount(drive: string, at: string, number = this.read(`${drive}/dev`).trim()): void {
    const line = `30 1 ${number} / ${at} rw shared:1 - ext4 /dev/${basename(drive)} rw\n`;
    appendFileSync(join(this.root, '/proc/self/mountinfo'), line);
  }

  interface(parent: string, name: string, flags = '0x1002'): string {
    const path = `${parent}/net/${name}`;
    this.write(`${path}/flags`, `${flags}\n`);
    this.link(`/sys/class/net/${name}`, path);
    return path;
  }

  /** A process has the character device of this folder open. /dev/full stands in for its node. */
  open(folder: string, program: string): void {
    this.write(`${folder}/dev`, '1:7\n');
    this.link('/sys/dev/char/1:7', folder);
    this.link('/proc/77/fd/3', '/dev/full', '/');
    this.write('/proc/77/comm', `${program}\n`);
  }
}

export const pciMember = (address: string, pool = 'cards'): PoolMember => ({
  bus: 'pci',
  address,
  vendor: '1b36',
  product: '0010',
  pool,
});

export const usbMember = (address: string, serial?: string, pool = 'dongles'): PoolMember => ({
  bus: 'usb',
  address,
  vendor: '0403',
  product: '6001',
  ...(serial && { serial }),
  pool,
});
