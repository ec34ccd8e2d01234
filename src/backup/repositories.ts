// The port of backup repositories on Node. Each call has a child process to itself, because a call into a hung share
// never returns. One that shows no sign of life is killed, which the repository survives at any point.

import { type ChildProcess, fork } from 'node:child_process';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RepositoryAccess, RepositoryAddress } from '../model/backup/backup.ts';
import { asHoldfastError, errorFrom, HoldfastError, isShortage } from '../model/errors.ts';
import { entryPoint } from '../platform/program-files.ts';
import type { BackupRepositories, RepositoryJob } from '../ports/backup-repositories.ts';
import type { Calls, FileHelper, Progress, Reply } from './calls.ts';
import { FileSessions } from './file-sessions.ts';
import { holding, holdOfPin } from './holding.ts';
import { defaultThreads, threadShares } from './thread-shares.ts';

const defaultTimes = {
  /** For a worker to take up a call. That depends on this host's load, and not on the share. */
  startMs: 300_000,
  /** Without a sign of life, in a call that reads little, and in one that moves data. */
  shortStallMs: 30_000,
  longStallMs: 120_000,
  /** For a cancelled call to clean up. */
  cancelMs: 5000,
  /** For which a worker waits for another call. */
  idleMs: 5000,
  /** For which a backup stays open after a request for its files. */
  filesIdleMs: 300_000,
};

interface Options extends Partial<typeof defaultTimes> {
  /** Gets what a worker writes to standard error, such as the cause of its crash. */
  readonly onStderr?: (text: string) => void;
  /** For all calls together. */
  readonly threads?: number | undefined;
}

/** It includes workers that were killed but cannot exit, but not the one that serves each guest of a live restore. */
const maxWorkers = 32;

/** A worker drops thousands of buffers a second. A small young generation frees them soon, and an old one with room
 * keeps them from causing full collections. */
const heapFlags = ['--max-semi-space-size=1', '--initial-old-space-size=32'];
/** glibc reuses their memory, instead of returning it to the kernel and faulting it in again. */
const mallocSettings = {
  MALLOC_TRIM_THRESHOLD_: String(32 * 2 ** 20),
  MALLOC_MMAP_THRESHOLD_: String(2 ** 20),
};

function notStarted(ms: number): HoldfastError {
  const text = `The backup worker has not started within ${ms / 1000} s`;
  return new HoldfastError('timeout', text, {
    hint: 'Check the load and the free memory of the host.',
  });
}

function workerFailed(cause: { readonly message: string }): HoldfastError {
  const options = isShortage(cause) ? { cause } : { hint: '' };
  return new HoldfastError('repository-unusable', `The backup worker ${cause.message}`, options);
}

/** A call that moves data may also be waiting for a disk. */
function stalled({ path }: RepositoryAddress, ms: number, movesData: boolean): HoldfastError {
  const text = movesData
    ? `The work on the repository ${path} has made no progress for ${ms / 1000} s`
    : `The repository ${path} does not respond (waited for ${ms / 1000} s)`;
  return new HoldfastError('timeout', text, { hint: 'Check that the share responds.' });
}

/** A timer that lets a daemon which has stalled itself read its messages first. Returns the function that cancels it. */
function afterSilence(ms: number, callback: () => void, keepsAlive = true): () => void {
  let immediate: NodeJS.Immediate | undefined;
  const timer = setTimeout(() => (immediate = setImmediate(callback)), ms);
  if (!keepsAlive) timer.unref();
  return () => {
    clearTimeout(timer);
    clearImmediate(immediate);
  };
}

class Workers {
  readonly #times: typeof defaultTimes;
  readonly #onStderr: (text: string) => void;
  readonly #threads: number;
  #idle: { readonly child: ChildProcess; readonly timer: NodeJS.Timeout } | null = null;
  #count = 0;
  readonly #calls = new Map<ChildProcess, keyof Calls>();

  constructor(times: typeof defaultTimes, onStderr: (text: string) => void, threads: number) {
    this.#threads = threads;
    this.#times = times;
    this.#onStderr = onStderr;
  }

  run<Name extends keyof Calls>(
    name: Name,
    at: RepositoryAddress,
    args: Calls[Name]['args'],
    onProgress?: (progress: Progress) => void,
    confirm = async (): Promise<void> => {},
  ): RepositoryJob<Calls[Name]['result']> {
    const { startMs, shortStallMs, longStallMs, cancelMs } = this.#times;
    const movesData = onProgress !== undefined;
    const stallMs = movesData ? longStallMs : shortStallMs;
    let cancel = (): void => {};
    const done = new Promise<Calls[Name]['result']>((resolve, reject) => {
      const child = this.#take(name);
      this.#calls.set(child, name);
      let cancelTimer: NodeJS.Timeout | undefined;
      let refusal: HoldfastError | undefined;
      const end = (): void => {
        stopWaiting();
        clearTimeout(cancelTimer);
        this.#calls.delete(child);
        this.#shareThreads();
        cancel = () => {};
        child.off('message', onReply).off('close', onClose).off('error', onError);
      };
      const kill = (error: HoldfastError): void => {
        end();
        child.kill('SIGKILL');
        reject(refusal ?? error);
      };
      let stopWaiting = afterSilence(startMs, () => kill(notStarted(startMs)));
      const onError = (cause: { message: string }): void => kill(workerFailed(cause));
      const onClose = (code: number | null, signal: string | null): void =>
        onError({ message: `has exited (${signal ?? code})` });
      const onConfirmed = (): void => void (child.connected && child.send('confirmed'));
      const onRefused = (error: unknown): void => {
        refusal = asHoldfastError(error);
        cancel();
      };
      const onReply = (reply: Reply): void => {
        stopWaiting();
        // A backup that is open for its files must not delay the daemon's exit.
        stopWaiting = afterSilence(
          stallMs,
          () => kill(stalled(at, stallMs, movesData)),
          name !== 'browse' && name !== 'serve',
        );
        if ('hasBegun' in reply) return;
        if ('progress' in reply) return onProgress?.(reply.progress);
        if ('wantsConfirmation' in reply) return void confirm().then(onConfirmed, onRefused);
        if ('code' in reply) return kill(errorFrom(reply));
        end();
        this.#keep(child);
        resolve(reply.value as Calls[Name]['result']);
      };
      cancel = () => {
        if (child.connected) child.send('cancel');
        const stopped = new HoldfastError('stopped', 'The operation was cancelled');
        cancelTimer ??= setTimeout(() => kill(stopped), cancelMs);
      };
      child.on('message', onReply).on('close', onClose).on('error', onError);
      this.#shareThreads();
      if (child.connected) child.send({ name, at, args });
    });
    return { done, cancel: () => cancel() };
  }

  /** Has each fill rest for as long as a guest has just waited. */
  pauseFills(pauseMs: number): void {
    for (const [child, name] of this.#calls)
      if (name === 'fill' && child.connected) child.send({ pauseMs });
  }

  #shareThreads(): void {
    for (const [child, threads] of threadShares(this.#calls, this.#threads))
      if (child.connected) child.send({ threads });
  }

  #take(name: keyof Calls): ChildProcess {
    // A worker that serves a guest never comes back, and the start of that guest would wait for a new one.
    const idle = name === 'serve' ? null : this.#idle;
    if (idle !== null) this.#idle = null;
    clearTimeout(idle?.timer);
    if (idle?.child.connected === true) return idle.child;
    const serving = [name, ...this.#calls.values()].filter((one) => one === 'serve').length;
    if (this.#count - serving >= maxWorkers) {
      const text = `This host has ${maxWorkers} operations on backup repositories in progress or hung`;
      throw new HoldfastError('rate-limited', text);
    }
    const child = fork(entryPoint('backup-worker'), {
      execArgv: [...heapFlags, '--no-warnings'],
      env: { ...process.env, ...mallocSettings },
      // Passing on the daemon's own standard error would make the daemon's writes to its log blocking.
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    const stderr = child.stderr as Socket | null;
    stderr?.setEncoding('utf8').on('data', this.#onStderr);
    stderr?.on('error', () => undefined).unref();
    if (child.pid !== undefined) this.#count += 1;
    child.on('exit', () => (this.#count -= 1)).on('error', () => undefined);
    // While a call is pending, its timer keeps this process alive.
    child.unref();
    child.channel?.unref();
    return child;
  }

  #keep(child: ChildProcess): void {
    if (this.#idle !== null) return void child.kill('SIGKILL');
    const expire = (): void => {
      this.#idle = null;
      child.kill('SIGKILL');
    };
    this.#idle = { child, timer: setTimeout(expire, this.#times.idleMs).unref() };
  }
}

export function createBackupRepositories(
  { onStderr = () => {}, threads = defaultThreads(), ...times }: Options = {},
  fileHelper?: () => Promise<FileHelper>,
  overlayFolder?: () => Promise<string>,
): BackupRepositories {
  const workers = new Workers({ ...defaultTimes, ...times }, onStderr, threads);
  const files = new FileSessions(
    async (at, args, onReady) => {
      if (fileHelper === undefined)
        throw new HoldfastError('internal', 'Only a daemon reads files');
      const helper = await fileHelper();
      return workers.run(
        'browse',
        at,
        { ...args, helper },
        () => undefined,
        async () => onReady(),
      );
    },
    times.filesIdleMs ?? defaultTimes.filesIdleMs,
    overlayFolder,
  );
  return {
    open: (at, options) => workers.run('open', at, options).done,
    write: (at, ...rest) => workers.run('write', at, ...rest),
    probe: (at) => workers.run('probe', at, null).done,
    setKeys: (at, keys) => workers.run('setKeys', at, keys).done,
    copy: (from, to, step, onProgress) => workers.run('copy', to, { ...step, from }, onProgress),
    list: (at, detail) =>
      typeof detail === 'object'
        ? workers.run('listVm', at, detail.vm).done
        : workers.run('list', at, detail ?? null).done,
    news: (at, known) => workers.run('news', at, known).done,
    read: (at, backup) => workers.run('read', at, backup).done,
    async readScreenshot(at, backup) {
      const png = await workers.run('readScreenshot', at, backup).done;
      return png === null ? null : Buffer.from(png, 'base64');
    },
    writeScreenshot: (at, backup, png) =>
      workers.run('writeScreenshot', at, { backup, png: Buffer.from(png).toString('base64') }).done,
    annotate: (at, backup, change) => workers.run('annotate', at, { ...change, backup }).done,
    handovers: (at, origins) => workers.run('handovers', at, origins ?? null).done,
    addHandover: (at, entry) => workers.run('addHandover', at, entry).done,
    listFiles: (...args) => files.list(...args),
    download: (...args) => files.download(...args),
    verify: (at, backups, onProgress) => workers.run('verify', at, backups, onProgress),
    prune: (at, backups, scope) => workers.run(scope ?? 'prune', at, backups, () => undefined),
    holding: (at, backups, work) =>
      holding(
        {
          hold: (hold) => workers.run('hold', at, hold).done,
          // It must not delay the end of a task for long.
          release: (hold) =>
            Promise.race([
              workers.run('release', at, hold).done,
              sleep(defaultTimes.cancelMs, null, { ref: false }),
            ]),
        },
        backups,
        work,
      ),
    restore: (at, backup, targets, onProgress, options) =>
      workers.run('restore', at, { backup, targets, ...options }, onProgress),
    pin: (at, pin, isPinned) => workers.run(isPinned ? 'hold' : 'release', at, holdOfPin(pin)).done,
    fill: (at, pin, targets, onFlushed) =>
      workers.run('fill', at, { ...pin, targets }, ({ filled }) => filled && onFlushed(filled)),
    // A repository's limit is for copies, and not for what a guest waits for.
    serve({ maxBytesPerSecond: _, ...at }: RepositoryAccess, backup, disks, onDamage) {
      let knownMs = 0;
      return workers.run('serve', at, { backup, disks }, ({ waitedMs = 0, damage }) => {
        if (waitedMs > knownMs) workers.pauseFills(waitedMs - knownMs);
        knownMs = waitedMs;
        if (damage !== undefined) onDamage(damage);
      });
    },
  };
}
