// Runs a command so that nothing of it remains when it ends, fails or is interrupted.
//
// Usage: node scripts/sandbox.mjs COMMAND [ARGUMENT...]
//
// Tests start daemons, guards and QEMUs that leave their process group, so a signal to the group does not reach them.
// Instead, every process of the run inherits a marker in its environment, and TMPDIR is a folder of the run. As root,
// the run also gets a mount namespace of its own: the kernel drops its mounts and named network namespaces when its last
// process exits. This is for tidiness only and is no security boundary.

import { spawn, spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { makeCgroup, removeCgroup } from './cgroup.mjs';

/** Not below the caller's TMPDIR, because the path must be short: Unix sockets lie deep below it. */
const folder = mkdtempSync('/tmp/hf');
chmodSync(folder, 0o711); // some tests drop their privileges
/** The name is unique, not the value, so that the processes of a nested run carry both markers. */
const marker = `HOLDFAST_TEST_RUN_${basename(folder)}`;
/** Takes the place of the machine's lab registry (src/lab/labs.ts), and so lists exactly the labs of this run. */
const labRegistry = join(folder, '.labs');
const killTimeoutMs = 30_000;

/**
 * Returns the command that runs `command` in a new mount namespace, or `command` itself if that is not permitted.
 * @param {string[]} command
 */
function withPrivateMounts(command) {
  if (spawnSync('unshare', ['--mount', 'true']).status !== 0) return command;
  const script = `mkdir -p /run/netns && mount -t tmpfs holdfast-test /run/netns &&
    mkdir -p -m 700 /run/holdfast-lab && mount --bind "$0" /run/holdfast-lab && exec "$@"`;
  return ['unshare', '--mount', 'sh', '-c', script, labRegistry, ...command];
}

/**
 * Returns the empty string for a file that is gone or belongs to another user.
 * @param {string} path
 */
function read(path) {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return '';
  }
}

/** test/support/cpu-time.ts counts CPU time in it. */
const cgroup = makeCgroup(basename(folder));

/** The live processes. `id` stays unique when a pid is reused. */
function listProcesses() {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => {
      const stat = read(`/proc/${pid}/stat`);
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      const [state, parent, threads, startTime] = [fields[0], fields[1], fields[17], fields[19]];
      if (stat === '' || (state === 'Z' && Number(threads) < 2)) return [];
      return [{ pid: Number(pid), parent: Number(parent), id: `${pid}@${startTime}` }];
    });
}

/** Ids of the processes known to belong to the run. One that is exiting no longer shows its environment. */
const known = new Set();

/** The pids that carry the marker, and their descendants, which may have been given another environment. */
function processesOfRun() {
  const all = listProcesses();
  /** @param {number} pid */
  const isMarked = (pid) => read(`/proc/${pid}/environ`).split('\0').includes(`${marker}=1`);
  const found = new Set(all.filter(({ pid, id }) => known.has(id) || isMarked(pid)));
  for (const { pid, id } of found) {
    known.add(id);
    for (const child of all.filter(({ parent }) => parent === pid)) found.add(child);
  }
  return [...found].map(({ pid }) => pid);
}

/** @param {number[]} pids */
function killAll(pids) {
  for (const pid of pids) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has exited meanwhile.
    }
  }
}

/** The run's own folder, and those of its labs. */
function foldersOfRun() {
  const labs = readdirSync(labRegistry).map((name) => `/tmp/hflab-${basename(name, '.json')}`);
  return [folder, ...labs];
}

/** The kernel detaches a loop device that is still in use as soon as it is free. */
function detachLoopDevices() {
  const folders = foldersOfRun();
  const list = spawnSync('losetup', ['--list', '--noheadings', '--output', 'NAME,BACK-FILE']);
  for (const line of String(list.stdout ?? '').split('\n')) {
    const [device = '', file = ''] = line.trim().split(/\s+/);
    if (folders.some((one) => file.startsWith(`${one}/`))) spawnSync('losetup', ['-d', device]);
  }
}

/** Returns the pids that could not be killed. */
async function cleanUp() {
  // While the mounts exist: afterwards a backing file inside one no longer shows its full path.
  detachLoopDevices();
  const deadlineMs = performance.now() + killTimeoutMs;
  let left = processesOfRun();
  while (left.length > 0 && performance.now() < deadlineMs) {
    killAll(left);
    await sleep(20);
    left = processesOfRun();
  }
  detachLoopDevices();
  for (const one of foldersOfRun()) rmSync(one, { recursive: true, force: true });
  if (cgroup !== null) removeCgroup(cgroup);
  return left;
}

/**
 * Resolves with an exit status when the command ends, a signal arrives, or the caller dies.
 * @param {string[]} command
 * @returns {Promise<number>}
 */
function run(command) {
  return new Promise((resolve) => {
    /** @param {NodeJS.Signals} signal */
    const statusOf = (signal) => 128 + constants.signals[signal];
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
      process.on(signal, (received) => resolve(statusOf(received)));
    }
    const caller = process.ppid;
    setInterval(() => process.ppid !== caller && resolve(1), 500);
    const [program = '', ...args] = withPrivateMounts(command);
    const counted = cgroup === null ? {} : { HOLDFAST_TEST_CGROUP: cgroup };
    const env = { ...process.env, ...counted, TMPDIR: folder, [marker]: '1' };
    spawn(program, args, { env, stdio: ['ignore', 'inherit', 'inherit'] })
      .on('exit', (code, signal) => resolve(signal === null ? Number(code) : statusOf(signal)))
      .on('error', (error) => {
        console.error(error.message);
        resolve(127);
      });
  });
}

mkdirSync(labRegistry, { mode: 0o700 });
const status = await run(process.argv.slice(2));
const survivors = await cleanUp();
if (survivors.length > 0) console.error(`cannot kill processes ${survivors.join(', ')}`);
process.exit(survivors.length > 0 ? 1 : status);
