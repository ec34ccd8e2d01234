// The `Keepers` port of a real daemon. It connects to the keeper that an earlier daemon has left, or starts one, and starts another
// when that one ends. No fault of a keeper reaches the daemon.

import { statSync, unlink } from 'node:fs';
import { connect, type Socket } from 'node:net';
import type { HoldRequest, Pulse } from '../../model/ha/keeper.ts';
import type { HostId } from '../../model/ids.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import { version } from '../../model/version.ts';
import { type Spawned, spawnDetached } from '../../platform/linux/spawn.ts';
import type { TlsCredentials } from '../../platform/net/identity.ts';
import { jsonLine } from '../../platform/net/json-lines.ts';
import type { Members } from '../../platform/net/members.ts';
import { builtFile } from '../../platform/program-files.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Keepers } from '../../ports/keepers.ts';
import type { Log } from '../../ports/log.ts';
import { type Briefing, type KeeperMessage, keeperSocket } from './messages.ts';

const connectEveryMs = 50;
/** Between two starts of a keeper that does not last. */
const restart = { minMs: 250, maxMs: 60_000 };
/** A keeper is stuck when this many pulses are unanswered, the first of them for this long. */
const stuckAfter = { pulses: 20, ms: 10_000 };
const nodeFlags = ['--max-semi-space-size=1', '--v8-pool-size=1', '--no-opt'];

interface KeeperLinkOptions {
  readonly config: { readonly runDir: string; readonly dataDir: string };
  readonly members: Pick<Members, 'list' | 'onChange'>;
  readonly certificates: {
    readonly current: TlsCredentials;
    onChange(listener: () => void): void;
  };
  readonly clock: Clock;
  readonly log: Log;
}

const program = builtFile('keeper.cjs');
let build: string | undefined;

export class KeeperLink implements Keepers {
  readonly #options: KeeperLinkOptions;
  #listener: (from: HostId, request: HoldRequest) => void = () => {};
  #pulse: Pulse | null = null;
  #socket: Socket | null = null;
  #isBriefed = false;
  #unanswered: { pulses: number; readonly sinceMs: number } | null = null;
  /** The keeper that this daemon has started, until it exits. */
  #child: Spawned | null = null;
  #starts = 0;
  #startedAtMs = Number.NEGATIVE_INFINITY;
  #retry: Timer | null = null;
  #isClosed = false;

  constructor(options: KeeperLinkOptions) {
    this.#options = options;
    for (const source of [options.members, options.certificates]) {
      source.onChange(() => {
        this.#isBriefed = false;
      });
    }
  }

  pulse(pulse: Pulse): void {
    const isFirst = this.#pulse === null;
    this.#pulse = pulse;
    if (isFirst) this.#connect();
    else this.#send();
  }

  onRequest(listener: (from: HostId, request: HoldRequest) => void): void {
    this.#listener = listener;
  }

  /** For the listeners of both networks. */
  received(from: HostId, request: HoldRequest): void {
    this.#listener(from, request);
  }

  /** The keeper goes on as after a crash, but no longer kills this process. */
  close(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
    // A keeper that has had no pulse yet would wait for one.
    if (this.#socket === null) this.#child?.kill();
    else this.#socket.destroy();
  }

  #connect(): void {
    if (this.#isClosed) return;
    const { config, clock } = this.#options;
    const socket = connect(keeperSocket(config.runDir)).unref();
    socket.on('error', () => {}); // `close` follows
    socket.on('data', () => {
      this.#unanswered = null;
    });
    socket.once('connect', () => {
      if (this.#isClosed) return void socket.destroy();
      this.#socket = socket;
      this.#unanswered = null;
      this.#isBriefed = false;
      this.#send();
    });
    socket.once('close', () => {
      if (this.#isClosed) return;
      const wasConnected = this.#socket === socket;
      this.#socket = null;
      const delayMs = wasConnected ? connectEveryMs : this.#startIfDue();
      this.#retry = clock.after(delayMs, () => this.#connect());
    });
  }

  #send(): void {
    const socket = this.#socket;
    if (socket === null || this.#pulse === null) return;
    const nowMs = this.#options.clock.now();
    this.#unanswered ??= { pulses: 0, sinceMs: nowMs };
    this.#unanswered.pulses += 1;
    const { pulses, sinceMs } = this.#unanswered;
    if (pulses > stuckAfter.pulses && nowMs - sinceMs > stuckAfter.ms)
      return this.#replaceStuck(socket);
    const message: KeeperMessage = {
      ...(!this.#isBriefed && { briefing: this.#briefing() }),
      pulse: this.#pulse,
    };
    this.#isBriefed = true;
    socket.write(jsonLine(message));
  }

  #briefing(): Briefing {
    const { members, certificates } = this.#options;
    const { ca, certificate, key } = certificates.current;
    const addresses = members.list().map((it) => [it.name, [it.storageAddress, it.haAddress]]);
    build ??= [version, process.version, modifiedAt(program)].join(' ');
    return {
      pid: process.pid,
      build,
      credentials: { ca, certificate, key },
      addresses: Object.fromEntries(addresses),
    };
  }

  /** A keeper that an earlier daemon has started is not killed. It exits when it wakes and finds its socket gone. */
  #replaceStuck(socket: Socket): void {
    const { config, log } = this.#options;
    log.warn('the keeper does not answer; starting another');
    this.#child?.kill();
    this.#socket = null;
    unlink(keeperSocket(config.runDir), () => socket.destroy());
  }

  /** Returns the time until the next attempt to connect. */
  #startIfDue(): number {
    const { clock, log } = this.#options;
    const ageMs = clock.now() - this.#startedAtMs;
    if (this.#child !== null) return Math.min(Math.max(connectEveryMs, ageMs / 4), restart.maxMs);
    if (ageMs > 2 * restart.maxMs) this.#starts = 0;
    const waitMs = backoffMs(restart, this.#starts) - ageMs;
    if (waitMs > 0) return waitMs;
    this.#starts += 1;
    this.#startedAtMs = clock.now();
    try {
      this.#start();
    } catch (error) {
      log.warn(`cannot start the keeper: ${String(error)}`);
    }
    return connectEveryMs;
  }

  #start(): void {
    const { config, log } = this.#options;
    const env = { ...process.env, NODE_OPTIONS: '', UV_THREADPOOL_SIZE: '4' };
    const command = [process.execPath, ...nodeFlags, program, config.runDir, config.dataDir];
    const child = spawnDetached(command, { cwd: '/', env });
    this.#child = child;
    child.output.unref().on('data', (text: string) => log.warn(`keeper: ${text.trim()}`));
    void child.exited.then((how) => {
      this.#child = null;
      if (!this.#isClosed) log.warn(`the keeper has ended with ${how}; starting another`);
    });
  }
}

function modifiedAt(file: string): number {
  return valueOr(() => statSync(file).mtimeMs, 0);
}

/** Ends the keeper that an earlier daemon has left, if there is one. Returns at once. */
export function dismissKeeper(runDir: string): void {
  connect(keeperSocket(runDir))
    .on('error', () => {})
    .unref()
    .end(jsonLine({ dismiss: true } satisfies KeeperMessage));
}
