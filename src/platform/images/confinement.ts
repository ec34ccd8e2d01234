// Starts the programs that parse an image. In a daemon they would inherit its precedence, so a damaged or hostile file could
// make the kernel kill guests for memory.

import { AsyncLocalStorage } from 'node:async_hooks';
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';

const maxDataBytes = 2 * 2 ** 30;
const maxInspectionCpuSeconds = 120;
const confinement = new AsyncLocalStorage<AbortSignal>();

/** The programs that `work` starts have limits, rank below guests, and are killed by `signal`. */
export function confined<Result>(
  signal: AbortSignal,
  work: () => Promise<Result>,
): Promise<Result> {
  return confinement.run(signal, work).finally(() => signal.throwIfAborted());
}

/** `readsAll`: its time grows with the image's size. */
export function spawnParser(program: string, args: readonly string[], readsAll: boolean) {
  const start = (...[name = '', ...rest]: string[]) => {
    const started = spawn(name, rest, { stdio: ['ignore', 'pipe', 'pipe'] });
    if (started.stdout) return started;
    started.on('error', () => {}); // unheard, it would end the process
    throw new Error(`Cannot start ${program}: there are no free file descriptors`);
  };
  const signal = confinement.getStore();
  if (signal === undefined) return start(program, ...args);
  signal.throwIfAborted();
  const cpu = readsAll ? [] : [`--cpu=${maxInspectionCpuSeconds}`];
  const child = start(
    'prlimit',
    `--data=${maxDataBytes}`,
    '--core=0',
    ...cpu,
    '--',
    program,
    ...args,
  );
  const kill = (): void => void child.kill('SIGKILL');
  signal.addEventListener('abort', kill);
  child.once('close', () => signal.removeEventListener('abort', kill));
  try {
    writeFileSync(`/proc/${child.pid}/oom_score_adj`, '1000');
    setPriority(child.pid as number, 0);
  } catch {
    // It has ended already, or its priority is lower.
  }
  return child;
}
