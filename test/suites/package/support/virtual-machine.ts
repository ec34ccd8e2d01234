// A Debian machine as an emulated QEMU guest, with its own kernel. The package is installed before it boots, as in an
// image build. Commands go through the QEMU guest agent, and its network card leads nowhere.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Ran } from '../../../e2e/support/real-cluster.ts';
import {
  debianRoot,
  execute,
  loginEnvironment,
  Machine,
  mountRoot,
  packageFile,
  type Release,
} from './machine.ts';

const kernelLine =
  'root=/dev/vda rootfstype=ext4 rw console=ttyS0 net.ifnames=0 mitigations=off cryptomgr.notests ' +
  'no_timer_check init_on_alloc=0 audit=0 loglevel=3 systemd.show_status=1 systemd.default_timeout_start_sec=900';

/** Neither these nor systemd's generators concern the service, and they take long under emulation. */
const masked =
  'systemd-logind getty.target timers.target modprobe@ systemd-pstore systemd-binfmt systemd-update-utmp ' +
  'dev-hugepages.mount sys-kernel-debug.mount sys-kernel-tracing.mount sys-kernel-config.mount';

interface ExecStatus {
  readonly exited: boolean;
  readonly exitcode?: number;
  readonly 'out-data'?: string;
  readonly 'err-data'?: string;
}

export class VirtualMachine extends Machine {
  readonly #folder = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  readonly #release: Release;
  #qemu: ChildProcess | null = null;

  constructor(release: Release) {
    super();
    this.#release = release;
  }

  /** Builds the disk, and resolves with the outcome of the package's installation. */
  install(name: string): Promise<Ran> {
    const script = `${mountRoot(this.#folder, this.#release)}
      cd ${this.#folder}
      cp "${packageFile}" root/tmp/holdfast.deb
      mount -t proc none root/proc
      env -i ${loginEnvironment.join(' ')} chroot root dpkg --force-unsafe-io --install /tmp/holdfast.deb
      echo ${name} >root/etc/hostname
      printf '[Match]\\nName=eth0\\n[Network]\\nAddress=192.0.2.1/24\\nLinkLocalAddressing=no\\n' \
        >root/etc/systemd/network/eth0.network
      printf '[Manager]\\nDefaultDeviceTimeoutSec=900\\n' >>root/etc/systemd/system.conf
      chroot root systemctl --quiet enable systemd-networkd
      chroot root systemctl --quiet mask ${masked}
      rm root/lib/systemd/system-generators/*
      umount root/proc
      mke2fs -q -t ext4 -d root disk 8G`;
    return execute('unshare', '--mount', '--net', 'sh', '-ec', script);
  }

  async boot(): Promise<void> {
    rmSync(join(this.#folder, 'console'), { force: true });
    const options = `-machine q35 -accel tcg -cpu qemu64 -smp 2 -m 2048 -nodefaults -display none -no-reboot
      -serial file:console -drive file=disk,format=raw,if=virtio,cache=unsafe
      -nic user,model=virtio-net-pci,restrict=on -device virtio-rng-pci
      -chardev socket,id=agent,path=agent,server=on,wait=off
      -device virtio-serial -device virtserialport,chardev=agent,name=org.qemu.guest_agent.0`;
    const root = debianRoot(this.#release);
    const kernel = ['-kernel', `${root}/vmlinuz`, '-initrd', `${root}/initrd.img`];
    const command = ['qemu-system-x86_64', ...options.split(/\s+/), ...kernel];
    const qemu = spawn('unshare', ['--net', ...command, '-append', kernelLine], {
      cwd: this.#folder,
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    this.#qemu = qemu;
    while (!/Started.*QEMU Guest Agent/.test(this.console())) {
      if (qemu.exitCode !== null) throw new Error(`the machine did not boot:\n${this.console()}`);
      await sleep(500);
    }
    await this.run('systemctl is-system-running --wait');
  }

  console(): string {
    const file = join(this.#folder, 'console');
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  }

  async #ask<T>(command: string, args: object): Promise<T> {
    const socket = connect(join(this.#folder, 'agent'));
    try {
      socket.write(`${JSON.stringify({ execute: command, arguments: args })}\n`);
      for await (const line of createInterface(socket)) {
        const reply = JSON.parse(line) as { return?: T };
        if (reply.return === undefined) throw new Error(`${command}: ${line}`);
        return reply.return;
      }
      throw new Error(`${command}: the machine is off`);
    } finally {
      socket.destroy();
    }
  }

  #start(script: string): Promise<{ pid: number }> {
    const args = { path: '/bin/sh', arg: ['-ec', script], env: loginEnvironment };
    return this.#ask('guest-exec', { ...args, 'capture-output': true });
  }

  async run(script: string): Promise<Ran> {
    const started = await this.#start(script);
    const text = (data = '') => Buffer.from(data, 'base64').toString();
    for (;;) {
      const status = await this.#ask<ExecStatus>('guest-exec-status', started);
      if (status.exited) {
        const [out, err] = [text(status['out-data']), text(status['err-data'])];
        return { status: status.exitcode ?? 1, out, err };
      }
      await sleep(200);
    }
  }

  async shutDown(): Promise<void> {
    await this.#start('systemctl poweroff');
    // No time limit but the test's: the host first waits for its guests to shut down.
    while (this.#qemu?.exitCode === null) await sleep(500);
  }

  async remove(): Promise<void> {
    const qemu = this.#qemu;
    if (qemu?.kill('SIGKILL') === true) await once(qemu, 'exit');
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
