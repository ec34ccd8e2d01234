// The connections between hosts that carry the state of migrating guests. The daemon provides them.

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { HostId } from '../../model/ids.ts';
import type { StreamEndpoint } from '../../ports/hypervisor/migration.ts';

export interface ExpectedStream {
  readonly endpoint: StreamEndpoint;
  /** Withdraws the admission, unless it has been used. */
  cancel(): void;
}

export interface MigrationStreams {
  /** Admits one stream from this host. */
  expect(source: HostId, onStream: (stream: Duplex) => void): ExpectedStream;
  /** Resolves when the target has admitted the stream. */
  open(target: HostId, endpoint: StreamEndpoint): Promise<Duplex>;
  /** Plain TCP connections, for a hypervisor that encrypts. Each token admits one. */
  readonly channels: {
    expect(
      count: number,
      onChannels: (channels: Socket[]) => void,
    ): { readonly tokens: string[]; cancel(): void };
  };
  openChannels(target: HostId, tokens: readonly string[]): Promise<Socket[]>;
}
