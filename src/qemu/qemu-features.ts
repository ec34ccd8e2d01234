// The machine types and CPU models that this host's QEMU can run with an accelerator, and whether it can open RBD images.
// QEMU is asked once; the answer is cached in the run directory until the host reboots or a program is replaced.

import { spawn } from 'node:child_process';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { type CpuOffer } from '../model/cpu/cpu.ts';
import { compareVersions } from '../model/qemu/version.ts';
import { version } from '../model/version.ts';
import { bootId } from '../platform/linux/boot-id.ts';
import { type Accelerator, cpuOffer, featuresOf } from './devices/cpu.ts';
import { moduleFolders } from './qmp/modules.ts';
import { type QmpObject, textOf, versionIn } from './qmp/qmp.ts';

export interface QemuFeatures extends CpuOffer {
  readonly qemuVersion?: string;
  /** Newest first. */
  readonly machineTypes: readonly string[];
  /** All features of the CPU model `host`. They are not announced. */
  readonly hostCpuFeatures: readonly string[];
  readonly hasRbdDriver: boolean;
}

/** Older q35 machines hot-plug in another way. */
const oldestMachine = 'pc-q35-6.1';
const timeoutSeconds = 20;
const noConf = '/dev/null/ceph.conf';
const commands = [
  { execute: 'qmp_capabilities' },
  { execute: 'query-version' },
  { execute: 'query-machines' },
  { execute: 'query-cpu-model-expansion', arguments: { type: 'static', model: { name: 'max' } } },
  { execute: 'query-cpu-definitions' },
  // QEMU also lists drivers whose module is missing. This fails before it connects, and the error tells which it is.
  {
    execute: 'blockdev-add',
    arguments: { driver: 'rbd', 'node-name': 'n', pool: 'p', image: 'i', conf: noConf },
  },
];

/** Runs a QEMU without a machine, and returns the result of each command; of the last, its error. */
async function query(qemu: string, accelerator: Accelerator): Promise<unknown[]> {
  const machine = ['-M', 'none', '-accel', accelerator, '-nodefaults', '-no-user-config'];
  // `timeout` also ends a QEMU whose daemon has died.
  const limited = ['--foreground', '--signal=KILL', String(timeoutSeconds), qemu];
  const child = spawn('timeout', [...limited, ...machine, '-display', 'none', '-qmp', 'stdio']);
  let complaint = '';
  child.on('error', (error) => (complaint = error.message));
  const closed = new Promise((done) => child.once('close', done));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (complaint += text));
  child.stdin.on('error', () => {});
  child.stdin.write(commands.map((command) => `${JSON.stringify(command)}\n`).join(''));
  const results: unknown[] = [];
  try {
    for await (const line of createInterface({ input: child.stdout })) {
      const message = JSON.parse(line) as QmpObject;
      if ('error' in message && results.length === commands.length - 1) results.push(line);
      else if ('error' in message) throw new Error(`QEMU refused a query: ${line}`);
      if ('return' in message) results.push(message['return']);
      if (results.length === commands.length) return results;
    }
  } finally {
    child.kill();
  }
  await closed;
  throw new Error(complaint.trim() || 'QEMU did not respond');
}

/** The widest physical address that a guest can use. */
async function addressBitsOf(accelerator: Accelerator): Promise<number> {
  if (accelerator === 'tcg') return 52;
  return Number(/(\d+) bits physical/.exec(await readFile('/proc/cpuinfo', 'utf8'))?.[1] ?? 40);
}

async function askQemu(qemu: string, accelerator: Accelerator): Promise<QemuFeatures> {
  const [, release, machines, expansion, definitions, rbdError] = await query(qemu, accelerator);
  const machineTypes = (machines as readonly QmpObject[])
    .map(({ name }) => textOf(name, ''))
    .filter((name) => /^pc-q35-\d+\.\d+$/.test(name) && compareVersions(name, oldestMachine) >= 0)
    .sort((a, b) => compareVersions(b, a));
  const { props } = (expansion as { model: { props: QmpObject } }).model;
  const hasRbdDriver = textOf(rbdError, '').includes(noConf);
  const addressBits = await addressBitsOf(accelerator);
  const offer = cpuOffer(props, definitions as readonly QmpObject[], { accelerator, addressBits });
  const qemuVersion = versionIn(release);
  return {
    ...(qemuVersion !== null && { qemuVersion }),
    machineTypes,
    ...offer,
    hostCpuFeatures: featuresOf(props),
    hasRbdDriver,
  };
}

/** Changes when the program is replaced. */
async function identityOf(program: string): Promise<string> {
  for (const folder of (process.env['PATH'] ?? '').split(':')) {
    const path = program.includes('/') ? program : resolve(folder, program);
    const found = await stat(path).catch(() => null);
    if (found !== null) return `${path} ${found.ino} ${found.ctimeMs}`;
  }
  return program;
}

interface Cached extends QemuFeatures {
  readonly key: string;
}

/** By key. Without it, a daemon that cannot write its cache would start a QEMU at each refresh. */
const remembered = new Map<string, QemuFeatures>();

export async function qemuFeatures(
  qemu: string,
  accelerator: Accelerator,
  cacheFile: string,
): Promise<QemuFeatures> {
  // Installing a module does not replace the program.
  const identities = await Promise.all([qemu, ...moduleFolders].map(identityOf));
  const key = [version, bootId(), accelerator, ...identities].join(' ');
  const cached = await readFile(cacheFile, 'utf8')
    .then((text) => JSON.parse(text) as Cached | null)
    .catch(() => null);
  if (cached?.key === key) {
    const { key: _, ...features } = cached;
    return features;
  }
  const features = remembered.get(key) ?? (await askQemu(qemu, accelerator));
  remembered.set(key, features);
  // On a full device the answer is not cached, and the next daemon asks again.
  const text = `${JSON.stringify({ key, ...features })}\n`;
  await writeFile(cacheFile, text, { mode: 0o600 }).catch(() => undefined);
  return features;
}
