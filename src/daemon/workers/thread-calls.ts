// What a worker thread and the daemon's main thread ask of each other below the ports, and the channel between them.

import type { MessagePort, Worker } from 'node:worker_threads';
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
  /** For the calls of the core. */
  readonly port: MessagePort;
}

export interface MainProcedures {
  log(level: LogLevel, rooms: readonly string[], message: string, fields?: LogFields): void;
  credentials(): TlsCredentials;
  peer(host: HostId): DataPeer | null;
}

export interface ThreadProcedures {
  accept(descriptor: number): void;
  stop(): void;
}

export function channelOn(port: MessagePort | Worker): Channel {
  return {
    post: (message, moved) => port.postMessage(message, moved),
    onMessage: (receive) => void port.on('message', receive),
  };
}
