// An emulated machine with real firmware and empty drives, on the switch of a site. It boots from its USB stick, or else
// from its drives, or else from the network.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import type { Ran } from '../../e2e/support/real-cluster.ts';
import { execute, here, Machine } from '../package/support/machine.ts';
import { built, type Site } from './site.ts';

const patienceMs = 60 * 60_000;
/** It has AMD's SVM, so KVM works in it, and is too old for the costly defences against speculation. */
const processor = 'qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+npt,+rdrand';

export interface Hardware {
  /** The last byte of its addresses. */
  readonly number: number;
  readonly firmware: 'bios' | 'secure-boot';
  readonly bus: 'ide-hd' | 'nvme' | 'virtio-blk-pci';
  readonly serials: readonly string[];
  /** These drives are on a SCSI controller instead, and report this serial number and WWN. */
  readonly scsi?: Readonly<Record<string, { readonly serial: string; readonly wwn: string }>>;
  /** Its serial console is the second port, as with many BMCs. */
  readonly isOnCom2?: boolean;
  readonly ports: number;
  readonly hasTpm: boolean;
}

export class BlankMachine extends Machine {
  readonly address: string;
  readonly macs: readonly string[];
  readonly #hardware: Hardware;
  readonly #site: Site;
  readonly #folder: string;
  #processes: ChildProcess[] = [];
  /** How much of the console's output has been waited for. */
  #seen = 0;

  constructor(site: Site, hardware: Hardware) {
    super();
    const { number, ports } = hardware;
    this.#hardware = hardware;
    this.#site = site;
    this.#folder = join(site.folder, `machine${number}`);
    this.address = `192.0.2.${number}`;
    this.macs = Array.from({ length: ports }, (_, port) => `52:54:00:00:0${port}:${number}`);
    mkdirSync(join(this.#folder, 'tpm'), { recursive: true });
    copyFileSync('/usr/share/OVMF/OVMF_VARS_4M.ms.fd', this.file('variables'));
  }

  /** A drive's file is named as in `serials`. */
  file(name: string): string {
    return join(this.#folder, name);
  }

  async powerOn({ stick, without }: { stick?: string; without?: string } = {}): Promise<void> {
    const { firmware, bus, serials, scsi, isOnCom2, hasTpm } = this.#hardware;
    const present = serials.filter((serial) => serial !== without);
    for (const file of present.map((serial) => this.file(serial)))
      if (!existsSync(file)) await here.sh(`truncate --size 17G ${file}`);
    const drives = present.map((serial, index) => {
      const volume = scsi?.[serial];
      const device = volume
        ? `scsi-hd,serial=${volume.serial},wwn=${volume.wwn}`
        : `${bus},serial=${serial}${bus === 'ide-hd' ? `,bus=ide.${index}` : ''}`;
      return `-drive if=none,id=d${index},file=${serial},format=raw,cache=unsafe,discard=unmap
        -device ${device},drive=d${index},bootindex=${index + 1}`;
    });
    const usb = `-device qemu-xhci -drive if=none,id=stick,file=${stick},format=raw,snapshot=on
      -device usb-storage,id=usb,drive=stick,serial=STICK,bootindex=0`;
    const uefi = `-machine smm=on -global driver=cfi.pflash01,property=secure,value=on
      -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.ms.fd
      -drive if=pflash,format=raw,file=variables,cache=unsafe`;
    const options = [
      `-machine q35 -accel tcg -cpu ${processor} -m 3G -nodefaults -display none -vga std -device virtio-rng-pci
      -chardev socket,id=serial,path=serial,server=on,wait=off,logfile=console
      ${isOnCom2 ? '-serial null' : ''} -serial chardev:serial -qmp unix:qmp,server=on,wait=off`,
      scsi === undefined ? '' : '-device virtio-scsi-pci',
      ...drives,
      ...(await this.#plugPorts(stick === undefined)),
      stick === undefined ? '' : usb,
      firmware === 'bios' ? '' : uefi,
      hasTpm ? await this.#startTpm() : '',
    ];
    rmSync(this.file('console'), { force: true });
    this.#seen = 0;
    this.#start('qemu-system-x86_64', options.join(' '));
  }

  #start(program: string, options: string): ChildProcess {
    const child = spawn(program, options.trim().split(/\s+/), {
      cwd: this.#folder,
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    this.#processes.unshift(child);
    return child;
  }

  async #plugPorts(mayBoot: boolean): Promise<string[]> {
    const options: string[] = [];
    for (const [port, mac] of this.macs.entries()) {
      const tap = `m${this.#hardware.number}p${port}`;
      await here.sh(`ip tuntap add ${tap} mode tap; ip link set ${tap} master lan up`);
      // OVMF has a driver of its own, and Secure Boot refuses iPXE's.
      const rom = mayBoot && this.#hardware.firmware === 'bios' ? '' : ',romfile=';
      // An 802.3ad bond does not use a port whose speed is unknown.
      options.push(`-netdev tap,id=${tap},ifname=${tap},script=no,downscript=no
        -device virtio-net-pci,netdev=${tap},mac=${mac},speed=10000,duplex=full${rom}${mayBoot ? `,bootindex=${30 + port}` : ''}`);
    }
    return options;
  }

  async #startTpm(): Promise<string> {
    rmSync(this.file('tpm.sock'), { force: true });
    const options = 'socket --tpm2 --tpmstate dir=tpm --ctrl type=unixio,path=tpm.sock';
    const swtpm = this.#start('swtpm', options);
    while (!existsSync(this.file('tpm.sock'))) {
      if (swtpm.exitCode !== null) throw new Error('swtpm has ended');
      await sleep(100);
    }
    return '-chardev socket,id=tpm,path=tpm.sock -tpmdev emulator,id=tpm,chardev=tpm -device tpm-tis,tpmdev=tpm';
  }

  async powerOff(): Promise<void> {
    for (const child of this.#processes.splice(0))
      if (child.kill('SIGKILL')) await once(child, 'exit');
    await execute('ssh', '-O', 'exit', ...this.#login());
    for (const port of this.macs.keys())
      await here.run(`ip link delete m${this.#hardware.number}p${port}`);
  }

  #login(): string[] {
    const options = `-F none -i ${this.#site.sshKey} -o BatchMode=yes -o IdentitiesOnly=yes -o LogLevel=error
      -o ControlMaster=auto -o ControlPersist=yes -S ${this.file('ssh')} -o ServerAliveInterval=60
      -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null root@${this.address}`;
    return options.split(/\s+/);
  }

  run(script: string): Promise<Ran> {
    return execute('ssh', '-n', ...this.#login(), `set -e; ${script}`);
  }

  /** Repeats the attempt while it gives false. */
  async until<T>(what: string, attempt: () => Promise<T | false>, pauseMs = 10_000): Promise<T> {
    for (const endMs = Date.now() + patienceMs; Date.now() < endMs; await sleep(pauseMs)) {
      if (this.#processes[0]?.exitCode !== null) throw new Error(`${this.address} is off`);
      const result = await attempt();
      if (result !== false) return result;
    }
    throw new Error(`still not so on ${this.address}: ${what}`);
  }

  /** All that the serial console has shown since the machine was powered on. */
  console(): string {
    const file = this.file('console');
    return existsSync(file) ? stripVTControlCharacters(readFileSync(file, 'utf8')) : '';
  }

  /** Waits for new output that matches, and resolves with the output up to there. */
  shows(pattern: RegExp): Promise<string> {
    const look = async (): Promise<string | false> => {
      const fresh = this.console().slice(this.#seen);
      const match = pattern.exec(fresh);
      if (match === null && /installation has stopped|Kernel panic|\(initramfs\)/.test(fresh))
        throw new Error(`${this.address} has stopped:\n${fresh.slice(-2000)}`);
      if (match === null) return false;
      this.#seen += match.index + match[0].length;
      return fresh.slice(0, match.index + match[0].length);
    };
    return this.until(`the console shows ${pattern}`, look, 500);
  }

  /** Types on the serial console. */
  async type(text: string): Promise<void> {
    const socket = connect(this.file('serial')).resume();
    await once(socket.end(text), 'close');
  }

  async #monitor(command: string, values: object): Promise<void> {
    const socket = connect(this.file('qmp'));
    const requests = [
      { execute: 'qmp_capabilities' },
      { execute: command, arguments: values, id: 1 },
    ];
    socket.write(requests.map((request) => `${JSON.stringify(request)}\n`).join(''));
    for await (const line of createInterface({ input: socket })) {
      const { id, error } = JSON.parse(line) as { id?: number; error?: { desc: string } };
      if (id === undefined) continue;
      socket.destroy();
      if (error !== undefined) throw new Error(error.desc);
      return;
    }
  }

  /** SeaBIOS tries only the first drive, so the stick comes first, but only once, as with a boot menu. */
  bootFromDrivesNext(): Promise<void> {
    return this.#monitor('qom-set', { path: 'usb', property: 'bootindex', value: 20 });
  }

  /** Saves a picture of the monitor in build/installer/screens. */
  async photograph(name: string): Promise<void> {
    mkdirSync(join(built, 'screens'), { recursive: true });
    const filename = join(built, 'screens', `${name}.png`);
    await this.#monitor('screendump', { filename, format: 'png' });
  }
}
