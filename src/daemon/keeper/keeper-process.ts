// The keeper's process: gives the keeper of src/host/keeper/ its socket, its connections and the guards. It is bundled alone, and must
// stay small. Its arguments are the host's run directory, and the data directory, by which people and scripts find the process.

import { rmSync, statSync } from 'node:fs';
import { stat, writeFile } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { Keeper } from '../../host/keeper/keeper.ts';
import type { HostId } from '../../model/ids.ts';
import { readJsonLines } from '../../platform/net/json-lines.ts';
import { KeeperConnections } from '../../platform/net/keeper-connections.ts';
import { GuestWatch } from './guest-watch.ts';
import { type Briefing, type KeeperMessage, keeperSocket } from './messages.ts';

/** The daemon that has started this keeper may die before it connects. */
const firstPulseTimeoutMs = 30_000;
const socketCheckMs = 2000;
const noteTimeoutMs = 500;

const [runDir = ''] = process.argv.slice(2);
const socketPath = keeperSocket(runDir);
const guests = new GuestWatch(runDir);
let daemon: { readonly socket: Socket; readonly briefing: Briefing } | null = null;
let ownBuild: string | null = null;
let connections: KeeperConnections | null = null;
let voters: ReadonlySet<HostId> = new Set();

const keeper = new Keeper({
  clock: {
    now: () => performance.now(),
    after(delayMs, callback) {
      const timer = setTimeout(callback, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
  },
  setVoters(hosts) {
    voters = hosts;
    connectToVoters();
  },
  ask: (request) => connections?.send(request),
  watch: (vms) => guests.watch(vms),
  hasExited: (vm) => guests.hasExited(vm),
  killDaemon: (silentMs) => void killDaemon(silentMs),
  exit,
});

/** Unlike `process.exit`, a signal does not wait for a thread that is blocked on a device. */
function exit(): void {
  process.kill(process.pid, 'SIGKILL');
}

function connectToVoters(): void {
  const addresses = daemon?.briefing.addresses ?? {};
  connections?.setRoutes(
    [...voters].flatMap((host) => (addresses[host] ?? []).map((one) => [host, one] as const)),
  );
}

async function killDaemon(silentMs: number): Promise<void> {
  if (daemon === null) return;
  const { socket, briefing } = daemon;
  const note = JSON.stringify({ pid: briefing.pid, silentMs });
  await new Promise((resolve) => {
    setTimeout(resolve, noteTimeoutMs);
    writeFile(join(runDir, 'hung'), note, { mode: 0o600 }).then(resolve, resolve);
  });
  try {
    // While the connection is open, the pid is still the daemon's.
    if (!socket.destroyed) process.kill(briefing.pid, 'SIGKILL');
  } catch {
    // It has just ended.
  }
}

function brief(socket: Socket, briefing: Briefing): void {
  const before = daemon;
  daemon = { socket, briefing };
  ownBuild ??= briefing.build;
  if (before?.socket !== socket) before?.socket.destroy();
  if (JSON.stringify(before?.briefing.credentials) !== JSON.stringify(briefing.credentials)) {
    connections?.setRoutes([]);
    connections = new KeeperConnections(briefing.credentials);
  }
  connectToVoters();
}

function serve(socket: Socket): void {
  socket.on('error', () => {}); // `close` follows
  socket.once('close', () => daemon?.socket === socket && keeper.daemonEnded());
  readJsonLines(socket, (message) => {
    const { briefing, pulse, dismiss } = message as KeeperMessage;
    if (dismiss === true) exit();
    if (briefing !== undefined) brief(socket, briefing);
    if (pulse === undefined || daemon?.socket !== socket) return;
    keeper.pulse(pulse);
    socket.write('\n');
    if (keeper.isIdle && daemon.briefing.build !== ownBuild) exit();
  });
}

/** No daemon can reach a keeper whose directory is gone, or whose successor has taken its socket. */
function exitWithSocket(): void {
  const own = statSync(socketPath);
  const check = async (): Promise<void> => {
    const isOwn = await stat(socketPath).then(
      ({ ino, dev }) => ino === own.ino && dev === own.dev,
      ({ code }: NodeJS.ErrnoException) => code !== 'ENOENT' && code !== 'ENOTDIR',
    );
    if (isOwn) setTimeout(() => void check(), socketCheckMs);
    else exit();
  };
  void check();
}

process.umask(0o077);
rmSync(socketPath, { force: true });
createServer(serve).listen(socketPath, exitWithSocket);
setTimeout(() => daemon === null && exit(), firstPulseTimeoutMs);
