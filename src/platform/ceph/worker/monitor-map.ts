// Reads the addresses of Ceph's monitors, in the form that `ceph config generate-minimal-conf` gives them.

import type { MonitorMap } from '../../../model/storage/monitors.ts';
import type { Connection } from './connection.ts';

interface MonDump {
  readonly epoch: number;
  readonly mons: readonly {
    readonly public_addrs: {
      readonly addrvec: readonly { type: string; addr: string; nonce: number }[];
    };
  }[];
}

export async function readMonitorMap(connection: Connection): Promise<MonitorMap> {
  const command = { prefix: 'mon dump' };
  const { epoch, mons } = await connection.query<MonDump>(command, 'read the monitor map');
  const monitors = mons.map(({ public_addrs: { addrvec } }) => {
    const addresses = addrvec.map(({ type, addr, nonce }) => `${type}:${addr}/${nonce}`);
    return `[${addresses.join(',')}]`;
  });
  return { epoch, monHost: monitors.join(' ') };
}
