// The process that carries the channels of a migration between QEMU and the network (native/launcher/relay.c).

import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';

export interface Relay {
  /** Resolves when it listens, or has failed. */
  readonly started: Promise<void>;
  close(): void;
}

interface RelayOptions {
  readonly guardPath: string;
  readonly direction: 'in' | 'out';
  /** QEMU's end. */
  readonly socket: string;
  /** They belong to the relay from now on. */
  readonly channels: readonly Socket[];
  /** May be called more than once, but not after `close`. */
  readonly onBroken: (reason: string) => void;
}

export function startRelay(options: RelayOptions): Relay {
  const { guardPath, direction, socket, channels, onBroken } = options;
  const args = [`--relay-${direction}`, socket, String(channels.length)];
  let isClosed = false;
  try {
    const child = spawn(guardPath, args, {
      stdio: ['pipe', 'pipe', 'ignore', ...channels],
      detached: true,
      env: {},
    });
    const started = new Promise<void>((resolve) => {
      const said = (line: string): void => {
        if (line !== 'ready' && !isClosed) onBroken(`its stream broke: ${line}`);
        resolve();
      };
      child.on('error', ({ message }) => said(message));
      child.once('close', () => said('the relay has exited'));
      // Without descriptors it has no streams, and `error` follows.
      if (child.pid !== undefined) createInterface(child.stdout as Readable).on('line', said);
    });
    const close = (): void => {
      isClosed = true;
      child.stdin?.destroy();
      child.stdout?.destroy();
      child.unref();
    };
    return { started, close };
  } finally {
    for (const channel of channels) channel.destroy();
  }
}
