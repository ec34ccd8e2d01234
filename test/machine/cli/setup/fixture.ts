// Machines as `ip` describes them, and the command line within the test's process.

import type { Io } from '../../../../src/cli/shell/io.ts';
import type { IpInterface, MachineNetwork } from '../../../../src/daemon/setup/machine-network.ts';
import { runCaptured } from '../run-cli.ts';

type IpAddress = NonNullable<IpInterface['addr_info']>[number];

export function link(
  ifname: string,
  ...addresses: (string | (Partial<IpAddress> & { local: string }))[]
): IpInterface {
  const addr_info = addresses
    .map((one) => (typeof one === 'string' ? { local: one } : one))
    .map((one) => ({
      family: one.local.includes(':') ? 'inet6' : 'inet',
      scope: 'global',
      ...one,
    }));
  return { ifname, flags: ['UP', 'LOWER_UP'], mtu: 1500, addr_info };
}

export function machine(
  interfaces: readonly IpInterface[],
  inet: MachineNetwork['defaultRoutes']['inet'] = [],
): MachineNetwork {
  return { interfaces, defaultRoutes: { inet, inet6: [] } };
}

export const quietIo: Io = {
  out: () => {},
  err: () => {},
  closed: new AbortController().signal,
  errIsTerminal: false,
  env: {},
  style: (_format, text) => text,
};

export const run = (...args: string[]) => runCaptured(args);
