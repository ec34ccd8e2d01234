// The room in which the machines stand: a switch without a way out, and on it DHCP, TFTP and HTTP for PXE. It changes the
// network namespace that `make test-installer` runs in.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  createReadStream,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { networkInterfaces, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { here } from '../package/support/machine.ts';

export const built = join(import.meta.dirname, '../../../build/installer');
const image = join(built, 'holdfast-installer.iso');
export const serverAddress = '192.0.2.1';

/** As in docs/operating/installer.md. */
const pxeSettings = `
dhcp-range=192.0.2.100,192.0.2.199
enable-tftp
dhcp-match=set:uefi,option:client-arch,7
dhcp-boot=tag:uefi,shimx64.efi
dhcp-boot=tag:!uefi,grub.pxe
`;

/** These spare an emulated machine much work, and systemd's time limits. Without `norandmaps`, QEMU 7.2 translates each
 * library again for each process. */
const kernelOptions =
  'tsc=reliable no_timer_check mitigations=off cryptomgr.notests init_on_alloc=0 audit=0 nosoftlockup norandmaps ' +
  'lsm=lockdown,apparmor systemd.default_timeout_start_sec=900 systemd.default_device_timeout_sec=900';

/** For the answer file's `script`. An emulated host misses the daemon's usual time limits too. */
export const emulationScript = `
cat >/usr/local/sbin/stretch-timings <<'END'
#!/bin/sh -e
cd /var/lib/holdfast
! grep -q ^timings: config.yaml || exit 0
sed -i -e 's/^hypervisor:/&\\n  accelerator: kvm/' -e 's/append: console=/append: holdfast.interval_ms=4000 console=/' config.yaml
echo 'timings: {heartbeatInterval: 5s, leaseDuration: 60s, safetyMargin: 5s, suspectAfter: 40s, failAfter: 50s,
  componentTimeout: 60s, registerTimeout: 20s, commitTimeout: 10s, changeTimeout: 90s, directorySync: 30s,
  repairInterval: 20s, resyncRetry: 5s, bitmapClear: 60s, guestSilentAfter: 10m}' >>config.yaml
END
chmod +x /usr/local/sbin/stretch-timings
mkdir /etc/systemd/system/holdfast.service.d
printf '[Service]\\nExecStartPre=/usr/local/sbin/stretch-timings\\nNice=-1\\n' >/etc/systemd/system/holdfast.service.d/emulation.conf
`;

export class Site {
  readonly folder = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  readonly sshKey = join(this.folder, 'key');
  readonly #pxe = join(this.folder, 'pxe');
  /** The files that machines have asked for by HTTP. */
  readonly requested: string[] = [];
  #dnsmasq: ChildProcess | null = null;
  readonly #http = createServer((request, reply) => {
    const file = join(this.#pxe, basename(request.url ?? ''));
    this.requested.push(basename(file));
    // GRUB knows this header only with capitals.
    reply.setHeader('Content-Length', statSync(file).size);
    createReadStream(file).pipe(reply);
  });

  async open(moreKernelOptions = ''): Promise<void> {
    if (Object.keys(networkInterfaces()).some((name) => name !== 'lo'))
      throw new Error('this needs a network namespace of its own; run `make test-installer`');
    await here.sh(`ip link add lan address 52:54:00:00:00:01 type bridge
      ip address add ${serverAddress}/24 dev lan
      ip link set lan up
      ssh-keygen -q -t ed25519 -N '' -f ${this.sshKey}`);
    cpSync(join(built, 'pxe'), this.#pxe, { recursive: true });
    this.#setInMenu('options', `${kernelOptions} ${moreKernelOptions}`);
    const settings = join(this.folder, 'dnsmasq.conf');
    writeFileSync(settings, `${pxeSettings}tftp-root=${this.#pxe}\n`);
    const options = '--no-daemon --port=0 --interface=lan --leasefile-ro --no-ping'.split(' ');
    this.#dnsmasq = spawn('dnsmasq', [...options, `--conf-file=${settings}`], { stdio: 'ignore' });
    await once(this.#http.listen(80, serverAddress), 'listening');
  }

  /** From now on, a machine that boots by PXE gets this answer file. */
  serveAnswers(answers: string): void {
    writeFileSync(join(this.#pxe, 'answers.yaml'), answers);
    this.#setInMenu('answers', `http://${serverAddress}/answers.yaml`);
  }

  #setInMenu(name: string, value: string): void {
    const menu = join(this.#pxe, 'grub/grub.cfg');
    const text = readFileSync(menu, 'utf8');
    writeFileSync(menu, text.replace(`set ${name}=""`, `set ${name}="${value}"`));
  }

  /** Resolves with the image of a USB stick that has the installer, and these answers on its partition for them. */
  async stick(answers: string): Promise<string> {
    const stick = join(this.folder, 'stick');
    writeFileSync(join(this.folder, 'answers.yaml'), answers);
    writeFileSync(join(this.folder, 'options.cfg'), `set options="${kernelOptions}"\n`);
    await here.sh(`cd ${this.folder}
      cp ${image} ${stick}
      start=$(partx --noheadings --output START --nr 3 ${stick})
      mcopy -i ${stick}@@$((start * 512)) answers.yaml options.cfg ::`);
    return stick;
  }

  async close(): Promise<void> {
    this.#http.close().closeAllConnections();
    if (this.#dnsmasq?.kill('SIGKILL') === true) await once(this.#dnsmasq, 'exit');
    if (this.#dnsmasq !== null) await here.sh('ip link delete lan');
    rmSync(this.folder, { recursive: true, force: true });
  }
}
