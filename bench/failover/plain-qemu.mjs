// The baseline for migrations: QEMU by itself, with Holdfast's command line, on disks that qemu-nbd serves. It migrates
// over its own TLS between two hosts of a lab, with their certificates.

import { spawn } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readConfig } from '../../dist/daemon/config.js';
import { addressOf, inHost } from '../../dist/lab/infra/namespaces.js';
import { run } from '../../dist/lab/program.js';
import { createClock } from '../../dist/platform/clock.js';
import { commandLine } from '../../dist/qemu/command-line.js';
import { writeSeed } from '../../dist/qemu/devices/seed.js';
import { seedFiles } from '../../dist/qemu/devices/seed-files.js';
import { tapsOf } from '../../dist/qemu/devices/taps.js';
import { QmpClient } from '../../dist/qemu/qmp/qmp.js';
import { runFiles } from '../../dist/qemu/run-files.js';
import { waitFor } from '../storage/processes.mjs';

const port = 7450;
const silent = { debug() {}, warn() {} };

export class PlainQemu {
  #cluster;
  #launch;
  #folder;
  #clock = createClock();
  #servers = [];
  #current = null;

  /** `machine` has the keys of a `GuestLaunch` that describe the machine. */
  static async start(cluster, machine, diskNames, diskBytes) {
    const plain = new PlainQemu();
    plain.#cluster = cluster;
    plain.#folder = join(cluster.lab.folder, machine.name);
    mkdirSync(plain.#folder);
    const disks = await Promise.all(diskNames.map((name) => plain.#serve(name, diskBytes)));
    plain.#launch = { ...machine, vm: 'vm', disks, absentDisks: [] };
    await Promise.all([0, 1].map((index) => plain.#prepare(index)));
    plain.#current = await plain.#startOn(0, []);
    return plain;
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
      'tls-hostname': this.#cluster.hosts[index].name,
      'max-bandwidth': 2 ** 40,
    });
    await source.qmp.execute('migrate', { uri });
    await waitFor('the migration of plain QEMU', () => target.resumedAtMs, null, 120_000);
    this.#current = target;
    source.child.kill('SIGKILL');
    return target.resumedAtMs - beganAtMs;
  }

  async stop() {
    for (const child of [this.#current.child, ...this.#servers]) child.kill('SIGKILL');
    this.#clock.stop();
  }

  /** In a host's namespace, so that it ends with the lab. */
  #spawn(index, command) {
    const [program, ...args] = [
      ...inHost(this.#cluster.lab.id, this.#cluster.hosts[index].name),
      ...command,
    ];
    return spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  }

  async #serve(name, bytes) {
    const [image, socket] = ['raw', 'sock'].map((type) => join(this.#folder, `${name}.${type}`));
    writeFileSync(image, '');
    truncateSync(image, bytes);
    const options = ['--persistent', '--shared=4', '--format=raw', `--socket=${socket}`];
    this.#servers.push(this.#spawn(2, ['qemu-nbd', ...options, image]));
    await waitFor('qemu-nbd', () => existsSync(socket));
    return { name, socket };
  }

  #files(index) {
    return runFiles(this.#folder, String(index));
  }

  async #prepare(index) {
    const files = this.#files(index);
    mkdirSync(files.dir);
    const { tls, hypervisor } = await readConfig(this.#cluster.hosts[index].configFile);
    this.image = hypervisor.images.counter;
    copyFileSync(tls.ca, join(files.dir, 'ca-cert.pem'));
    for (const role of ['server', 'client']) {
      copyFileSync(tls.certificate, join(files.dir, `${role}-cert.pem`));
      copyFileSync(tls.key, join(files.dir, `${role}-key.pem`));
    }
    await writeSeed(files, seedFiles(this.#launch, this.#launch.cloudInit));
    const [{ name, bridge }] = tapsOf(this.#launch, files);
    const batch = `tuntap add ${name} mode tap\nlink set ${name} master ${bridge} up\n`;
    const host = this.#cluster.hosts[index].name;
    await run([...inHost(this.#cluster.lab.id, host), 'ip', '-batch', '-'], batch);
  }

  async #startOn(index, more) {
    const files = this.#files(index);
    const credentials = ['server', 'client'].flatMap((role) => [
      '-object',
      `tls-creds-x509,id=${role},endpoint=${role},dir=${files.dir},verify-peer=on,sanity-check=off`,
    ]);
    const argv = commandLine(this.#launch, files, 'tcg', this.image);
    const child = this.#spawn(index, ['qemu-system-x86_64', ...argv, ...credentials, ...more]);
    const qemu = { index, child, qmp: null, resumedAtMs: null };
    const events = {
      event(name) {
        if (name === 'RESUME') qemu.resumedAtMs = performance.now();
      },
      closed() {},
    };
    const options = { clock: this.#clock, log: silent };
    while (qemu.qmp === null) {
      if (child.exitCode !== null) throw new Error('plain QEMU did not start');
      qemu.qmp = await QmpClient.connect(files.qmpSocket, options, events).catch(() =>
        sleep(5, null),
      );
    }
    return qemu;
  }
}
