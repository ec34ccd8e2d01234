// Runs the demo as its users do, and finds what it has left behind. Importing this gives each test a folder, and ends
// whatever a failed test leaves running.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, vi } from 'vitest';
import { labOf } from '../../../src/cli/demo/network.ts';
import { namespacesOf, removeNamespaces } from '../../../src/lab/infra/namespaces.ts';
import { patienceMs, until } from './real-cluster.ts';

const program = fileURLToPath(new URL('../../../bin/holdfast', import.meta.url));

export let folder: string;
const running = new Set<ChildProcess>();
beforeEach(() => {
  folder = join(realpathSync(mkdtempSync(join(tmpdir(), 'hf-e2e-'))), 'demo');
});
afterEach(async () => {
  for (const child of running) {
    child.kill('SIGTERM');
    await once(child, 'exit');
  }
  // What a failing demo has left names the folder of this test.
  await until('nothing writes into the folder any more', () => {
    const left = processesLeft();
    for (const line of left) {
      try {
        process.kill(Number(line.split(' ')[0]), 'SIGKILL');
      } catch {
        // It has ended by itself.
      }
    }
    return left.length === 0;
  });
  await removeNamespaces(labOf(folder));
  rmSync(join(folder, '..'), { recursive: true, force: true });
});

interface Finished {
  readonly status: number | null;
  readonly out: string;
  readonly err: string;
}

interface Running {
  readonly child: ChildProcess;
  readonly finished: Promise<Finished>;
  /** Resolves when the text has been said on standard error. */
  said(text: string): Promise<void>;
}

export const holdfast = (...args: string[]): Running => holdfastBehind([], ...args);

/** Makes the demos of this test fall back to emulation at once, through a QEMU that refuses KVM. Where KVM is present
 * but broken, as under some hypervisors, the probe would cost each of them up to 15 s. */
export function skipKvmProbe(): void {
  const qemu = execFileSync('sh', ['-c', 'command -v qemu-system-x86_64'], { encoding: 'utf8' });
  const script = `#!/bin/sh\ncase " $* " in *' -accel kvm '*) exit 1 ;; esac\nexec ${qemu.trim()} "$@"\n`;
  writeFileSync(join(folder, '../qemu-system-x86_64'), script, { mode: 0o755 });
}

/** `prefix` is a command that executes its arguments. */
export function holdfastBehind(prefix: string[], ...args: string[]): Running {
  const [first, ...rest] = [...prefix, process.execPath, program, ...args];
  const own = join(folder, '..');
  const child = spawn(first, rest, {
    stdio: ['ignore', 'pipe', 'pipe'],
    // The test's own folder takes the logs of a demo that fails, and the QEMU of `skipKvmProbe`.
    env: { ...process.env, TMPDIR: own, PATH: `${own}:${process.env['PATH']}` },
  });
  running.add(child);
  let out = '';
  let err = '';
  child.stdout.on('data', (part) => (out += part));
  child.stderr.on('data', (part) => (err += part));
  const finished = once(child, 'close').then(([status]): Finished => {
    running.delete(child);
    return { status: status as number | null, out, err };
  });
  return {
    child,
    finished,
    async said(text) {
      while (!err.includes(text)) {
        const over = await Promise.race([finished, once(child.stderr, 'data').then(() => null)]);
        if (over !== null && !err.includes(text)) throw new Error(`"${text}" was not said: ${err}`);
      }
    },
  };
}

/** Processes that name the demo's folder in their command line or environment, whoever started them. */
export function processesLeft(): string[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid)
    .map((pid) => {
      try {
        const read = (file) => readFileSync(`/proc/${pid}/${file}`, 'utf8').split('\0');
        const marks = read('environ').filter((entry) => entry.startsWith('HOLDFAST_DEMO='));
        return [pid, ...read('cmdline'), ...marks].join(' ');
      } catch {
        return '';
      }
    })
    .filter((line) => line.includes(folder));
}

/** Unix sockets of the demo that some process still serves. */
const socketsLeft = (): string[] =>
  readFileSync('/proc/net/unix', 'utf8')
    .split('\n')
    .filter((line) => line.includes(folder));

export const namespacesLeft = (): string[] => namespacesOf(labOf(folder));

/** The lines of the timeline. */
export function timelineOf(err: string) {
  const lines = [...err.matchAll(/^ *(\d+\.\d\d) s {2}(.{18}) {2}(.*)$/gm)];
  return lines.map(([, seconds, what, text]) => ({ seconds, what: what.trim(), text }));
}

/** The words of the command that `--keep` prints below a title. */
export function commandAfter(err: string, title: string): string[] {
  const lines = err.split('\n');
  expect(lines).toContain(title);
  return lines[lines.indexOf(title) + 1].trim().split(' ');
}

export async function expectNothingLeft(): Promise<void> {
  expect(processesLeft()).toEqual([]);
  // The kernel closes them when the last thread of a killed process is gone.
  await vi.waitFor(() => expect(socketsLeft()).toEqual([]), patienceMs);
  expect(namespacesLeft()).toEqual([]);
  expect(existsSync(folder)).toBe(false);
}
