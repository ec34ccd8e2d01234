// The baseline for migrations: QEMU by itself, with Holdfast's command line, on disks that qemu-nbd serves. It migrates
// over its own TLS between two hosts of a lab, with their certificates.

import { copyFileSync, existsSync, mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readConfig } from '../../src/daemon/config.ts';
import type { LabCluster } from '../../src/lab/cluster.ts';
import { addressOf, inHost } from '../../src/lab/infra/namespaces.ts';
import { run } from '../../src/lab/program.ts';
import { vmId } from '../../src/model/ids.ts';
import { createClock } from '../../src/platform/clock.ts';
import type { GuestLaunch } from '../../src/ports/guests.ts';
import { commandLine } from '../../src/qemu/command-line.ts';
import { writeSeed } from '../../src/qemu/devices/seed.ts';
import { seedFiles } from '../../src/qemu/devices/seed-files.ts';
import { tapsOf } from '../../src/qemu/devices/taps.ts';
import { QmpClient } from '../../src/qemu/qmp/qmp.ts';
import { runFiles } from '../../src/qemu/run-files.ts';
import { builtInGuest, silent } from '../harness/lab.ts';
import { type Child, start, waitFor } from '../harness/processes.ts';

const port = 7450;

interface Qemu {
  readonly index: number;
  readonly child: Child;
  readonly qmp: QmpClient;
}

export class PlainQemu {
  readonly #cluster: LabCluster;
  readonly #launch: GuestLaunch;
  readonly #folder: string;
  readonly #clock = createClock();
  readonly #children: Child[] = [];
  #image!: Awaited<ReturnType<typeof builtInGuest>>;
  #current!: Qemu;
  #resumedAtMs = 0;

  constructor(cluster: LabCluster, machine: GuestLaunch, diskNames: string[]) {
    this.#cluster = cluster;
    this.#folder = join(cluster.lab.folder, machine.name);
    const disks = diskNames.map((name) => ({ name, socket: join(this.#folder, `${name}.sock`) }));
    this.#launch = { ...machine, vm: vmId('vm'), disks, absentDisks: [] };
  }

  async start(diskBytes: number): Promise<void> {
    mkdirSync(this.#folder);
    this.#image = await builtInGuest(this.#host(0));
    await Promise.all(this.#launch.disks.map(({ name }) => this.#serve(name, diskBytes)));
    await Promise.all([0, 1].map((index) => this.#prepare(index)));
    this.#current = await this.#startOn(0, []);
  }

  /** To the other host. The total time includes the start of the target's QEMU, as Holdfast's does. */
  async migrate() {
    const source = this.#current;
    const index = 1 - source.index;
    const uri = `tcp:${addressOf('storage', index)}:${port}`;
    const beganAtMs = performance.now();
    const target = await this.#startOn(index, ['-incoming', 'defer']);
    await target.qmp.execute('migrate-set-parameters', { 'tls-creds': 'server' });
    await target.qmp.execute('migrate-incoming', { uri });
    const capabilities = [{ capability: 'auto-converge', state: true }];
    await source.qmp.execute('migrate-set-capabilities', { capabilities });
    await source.qmp.execute('migrate-set-parameters', {
      'tls-creds': 'client',
      'tls-hostname': this.#host(index).name,
      'max-bandwidth': 2 ** 40,
    });
    await source.qmp.execute('migrate', { uri });
    await waitFor('plain QEMU has migrated', () => this.#resumedAtMs > beganAtMs, target.child);
    this.#current = target;
    source.child.kill('SIGKILL');
    return this.#resumedAtMs - beganAtMs;
  }

  stop() {
    for (const child of this.#children) child.kill('SIGKILL');
    this.#clock.stop();
  }

  /** In a host's namespace, so that it ends with the lab. */
  #spawn(index: number, command: string[]) {
    const prefix = inHost(this.#cluster.lab.id, this.#host(index).name);
    const child = start([...prefix, ...command], join(this.#folder, 'log'));
    this.#children.push(child);
    return child;
  }

  async #serve(name: string, bytes: number) {
    const [image, socket] = [join(this.#folder, `${name}.raw`), join(this.#folder, `${name}.sock`)];
    writeFileSync(image, '');
    truncateSync(image, bytes);
    const options = ['--persistent', '--shared=4', '--format=raw', `--socket=${socket}`];
    const server = this.#spawn(2, ['qemu-nbd', ...options, image]);
    await waitFor('qemu-nbd listens', () => existsSync(socket), server);
  }

  #host(index: number) {
    return this.#cluster.host(`h${index + 1}`);
  }

  #files(index: number) {
    return runFiles(this.#folder, vmId(String(index)));
  }

  async #prepare(index: number) {
    const files = this.#files(index);
    mkdirSync(files.dir);
    const { tls } = await readConfig(this.#host(index).configFile);
    copyFileSync(tls.ca, join(files.dir, 'ca-cert.pem'));
    for (const role of ['server', 'client']) {
      copyFileSync(tls.certificate, join(files.dir, `${role}-cert.pem`));
      copyFileSync(tls.key, join(files.dir, `${role}-key.pem`));
    }
    await writeSeed(files, seedFiles(this.#launch, this.#launch.cloudInit ?? {}));
    for (const { name, bridge } of tapsOf(this.#launch, files)) {
      const batch = `tuntap add ${name} mode tap\nlink set ${name} master ${bridge} up\n`;
      const host = this.#host(index).name;
      await run([...inHost(this.#cluster.lab.id, host), 'ip', '-batch', '-'], batch);
    }
  }

  async #startOn(index: number, more: string[]) {
    const files = this.#files(index);
    const credentials = ['server', 'client'].flatMap((role) => [
      '-object',
      `tls-creds-x509,id=${role},endpoint=${role},dir=${files.dir},verify-peer=on,sanity-check=off`,
    ]);
    const argv = commandLine(this.#launch, files, 'tcg', this.#image);
    const child = this.#spawn(index, ['qemu-system-x86_64', ...argv, ...credentials, ...more]);
    const events = {
      event: (name: string) => {
        if (name === 'RESUME') this.#resumedAtMs = performance.now();
      },
      closed() {},
    };
    const options = { clock: this.#clock, log: silent };
    for (; ; await sleep(5)) {
      child.exited.throwIfAborted();
      const qmp = await QmpClient.connect(files.qmpSocket, options, events).catch(() => null);
      if (qmp !== null) return { index, child, qmp };
    }
  }
}
