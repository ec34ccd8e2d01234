// Connects to the console sockets and reads the logs of guests in the run directory. Nothing is kept between calls, so
// guests that an earlier daemon started need no special handling.

import { once } from 'node:events';
import { access } from 'node:fs/promises';
import { connect } from 'node:net';
import { resolve } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { GuestConsoles, LogSource } from '../../ports/hypervisor/consoles.ts';
import type { DriverEnvironment } from '../environment.ts';
import { isPlainWord, type RunFiles, runFiles } from '../run-files.ts';
import { readLog, statLog, tailOffset } from './log-file.ts';
import { captureScreen } from './screenshot.ts';
import { sendSerialInput } from './serial-input.ts';
import { streamChannel } from './stream-channel.ts';
import { taskQueue } from './task-queue.ts';

const fileTimeoutMs = 5000;
const inputTimeoutMs = 5000;
const screenshotTimeoutMs = 10_000;

export function createGuestConsoles(
  options: Pick<DriverEnvironment, 'runDir' | 'clock' | 'log'>,
): GuestConsoles {
  const { clock, log } = options;
  const runDir = resolve(options.runDir);
  const runFileTask = taskQueue(clock, fileTimeoutMs);
  const runInput = taskQueue(clock, inputTimeoutMs);
  const runScreenshot = taskQueue(clock, screenshotTimeoutMs);

  function filesOf(vm: VmId): RunFiles {
    if (!isPlainWord(vm)) throw new HoldfastError('bad-request', `"${vm}" is not a VM ID`);
    return runFiles(runDir, vm);
  }

  function logPath(vm: VmId, source: LogSource): string {
    return source === 'serial' ? filesOf(vm).serialLog : filesOf(vm).guestLog;
  }

  function onDevice<T>(task: () => Promise<T>): Promise<T> {
    const hung = () =>
      new HoldfastError('disk-error', `The device that holds ${runDir} is not responding`);
    return runFileTask(runDir, task, hung);
  }

  return {
    statLog: (vm, source) => onDevice(async () => statLog(logPath(vm, source))),
    tailOffset: (vm, source, lines) => onDevice(async () => tailOffset(logPath(vm, source), lines)),
    readLog: (vm, source, offset, maxBytes) =>
      onDevice(async () => readLog(logPath(vm, source), offset, maxBytes)),
    async hasDevice(vm, device) {
      const { serialSocket, vncSocket } = filesOf(vm);
      return onDevice(() => exists(device === 'serial' ? serialSocket : vncSocket));
    },
    async writeSerial(vm, bytes) {
      const { serialSocket } = filesOf(vm);
      await runInput(vm, (signal) => sendSerialInput(serialSocket, bytes, signal), inputNotRead);
    },
    async openVnc(vm) {
      const socket = connect(filesOf(vm).vncSocket);
      await once(socket, 'connect');
      return streamChannel(socket);
    },
    async openScreenshot(vm) {
      const files = filesOf(vm);
      const capture = (signal: AbortSignal) => captureScreen(files, { clock, log }, signal);
      return streamChannel(await runScreenshot(vm, capture, noScreenshot));
    },
  };
}

function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}

function inputNotRead(): HoldfastError {
  return new HoldfastError('timeout', 'The guest does not read its serial port', {
    hint: 'Check its display with `holdfast vm screenshot` or `holdfast vm vnc`.',
  });
}

function noScreenshot(): HoldfastError {
  const text = `QEMU delivered no screenshot within ${screenshotTimeoutMs / 1000} s`;
  return new HoldfastError('timeout', text, { hint: 'Run `holdfast vm logs --qemu`.' });
}
