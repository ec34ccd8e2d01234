// scripts/sandbox.mjs, through which the make targets run tests: however a run ends, its processes, mounts, network
// namespaces, loop devices and folders are gone, and those of others are untouched.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test, vi } from 'vitest';
import { stateOf } from '../machine/qemu/support.ts';
import { canMount } from '../support/can-mount.ts';
import { patienceMs } from './support/real-cluster.ts';

/** Like a guard, one process leaves its session and its parent. Another one loses the marker, and a third is stopped. */
const escapingProcesses = `
  setsid sh -c 'sleep 600 & echo $!'
  { setsid sh -c 'env -i sleep 600 & echo $!; wait' & } | head -n 1
  sleep 600 & kill -STOP $!; echo $!`;

/** Runs a shell script in the sandbox, and returns the lines that it prints. Then the shell runs `last`. */
async function start(script: string, last = 'sleep 600', caller: string[] = []) {
  const shell = ['sh', '-ec', `echo $TMPDIR; ${script}; echo ready; ${last}`];
  const [program, ...args] = [...caller, process.execPath, 'scripts/sandbox.mjs', ...shell];
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit').then(([status]) => status);
  onTestFinished(async () => {
    child.kill('SIGTERM');
    await exited;
  });
  const lines: string[] = [];
  for await (const line of createInterface(child.stdout)) {
    if (line === 'ready') return { child, exited, folder: lines[0], lines: lines.slice(1) };
    lines.push(line);
  }
  throw new Error(`the script failed after printing: ${lines.join(', ')}`);
}

const alive = (pids: string[]) => pids.filter((pid) => stateOf(Number(pid)) !== null);

test.each([
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const)('%s ends the processes of that run and of no other', async (signal, status) => {
  const [run, other] = await Promise.all([start(escapingProcesses), start(escapingProcesses)]);
  expect(alive(run.lines)).toHaveLength(3);
  run.child.kill(signal);
  expect(await run.exited).toBe(status);
  expect([alive(run.lines), existsSync(run.folder)]).toEqual([[], false]);
  expect([alive(other.lines), existsSync(other.folder)]).toEqual([other.lines, true]);
});

test('a command that ends by itself keeps its exit status and leaves nothing', async () => {
  const run = await start(escapingProcesses, 'exit 3');
  expect(await run.exited).toBe(3);
  expect([alive(run.lines), existsSync(run.folder)]).toEqual([[], false]);
});

test('a run ends when its caller is killed', async () => {
  const run = await start(escapingProcesses, 'sleep 600', ['sh', '-c', '"$@"; exit', 'sh']);
  run.child.kill('SIGKILL');
  await vi.waitFor(() => expect(existsSync(run.folder)).toBe(false), patienceMs);
  expect(alive(run.lines)).toEqual([]);
});

test.runIf(canMount)('mounts, loop devices, network namespaces and labs are removed', async () => {
  const run = await start(`
    lab=$(mktemp -d /tmp/hflab-XXXXXX); echo $lab; touch /run/holdfast-lab/\${lab#*-}.json
    ip netns add \${lab#/tmp/}-h1
    mkdir $lab/run; mount -t tmpfs none $lab/run
    for image in $lab/run/image $TMPDIR/image; do truncate -s 1M $image; losetup --find --show $image; done`);
  const [lab, ...devices] = run.lines;
  const backingFiles = () => devices.map(backingFileOf);
  const before = backingFiles();
  expect(before).toEqual([`${lab}/run/image`, `${run.folder}/image`]);
  run.child.kill('SIGTERM');
  await run.exited;
  // Another test may have taken the devices since. One that outlived its mount would show the bare name.
  const isOurs = (file: string) => before.some((one) => file.startsWith(one)) || file === '/image';
  await vi.waitFor(() => expect(backingFiles().filter(isOurs)).toEqual([]), patienceMs);
  expect([lab, run.folder].filter((folder) => existsSync(folder))).toEqual([]);
  expect(readFileSync('/proc/self/mounts', 'utf8')).not.toContain(lab);
  expect(execFileSync('ip', ['netns', 'list'], { encoding: 'utf8' })).not.toContain(lab.slice(5));
});

function backingFileOf(device: string): string {
  try {
    return readFileSync(`/sys/block/${device.slice(5)}/loop/backing_file`, 'utf8').trim();
  } catch {
    return '';
  }
}
