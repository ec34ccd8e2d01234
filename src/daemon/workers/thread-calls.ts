// What a worker thread and the daemon's main thread ask of each other below the ports, and the channel between them.

import type { MessagePort } from 'node:worker_threads';
import type { HostId } from '../../model/ids.ts';
import type { LogLevel } from '../../platform/log.ts';
import type { DataPeer } from '../../platform/net/data/data-network.ts';
import type { TlsCredentials } from '../../platform/net/identity.ts';
import type { LogFields } from '../../ports/log.ts';
import type { Channel } from '../../ports/workers.ts';

export interface ThreadData {
  readonly index: number;
  readonly count: number;
  readonly loggedLevels: readonly LogLevel[];
  readonly idleTimeoutMs: number;
}

/** A thread gets its ports when it has loaded its program. Until then messages wait in them, and another thread can take
 * its place. */
export interface ThreadPorts {
  readonly core: MessagePort;
  /** For the procedures below. */
  readonly platform: MessagePort;
}

export interface MainProcedures {
  log(level: LogLevel, rooms: readonly string[], message: string, fields?: LogFields): void;
  credentials(): TlsCredentials;
  peer(host: HostId): DataPeer | null;
}

export interface ThreadProcedures {
  /** Resolves when the connection has ended. */
  accept(descriptor: number): Promise<void>;
  closeRevoked(): void;
  stop(): void;
}

/** The only message from a transfer thread to its parent. */
export type TransferLogLine = [level: LogLevel, message: string, fields: LogFields | undefined];

export function channelOn(port: MessagePort): Channel {
  return {
    post: (message, moved) => port.postMessage(message, moved as ArrayBuffer[]),
    onMessage: (receive) => void port.on('message', receive),
  };
}
