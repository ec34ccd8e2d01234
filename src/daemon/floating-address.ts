// The `FloatingAddress` port of a real host.

import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { HoldfastError } from '../model/errors.ts';
import { startAddressGuard } from '../platform/net/address-guard.ts';
import { createAddressCertificate } from '../platform/net/pki.ts';
import type { FloatingAddress } from '../ports/floating-address.ts';
import type { Log } from '../ports/log.ts';
import { locate } from './artifacts/artifacts.ts';
import { readCaKey } from './ca-key.ts';
import type { HostConfig } from './config.ts';

export function floatingAddress(config: HostConfig, log: Log): FloatingAddress {
  async function guardPath(): Promise<string> {
    const guard = locate('guard');
    await guard.ensure((line) => log.info(line));
    return join(guard.folder, 'guard');
  }

  return {
    interfaces: () =>
      Object.entries(networkInterfaces()).flatMap(([device, addresses = []]) =>
        addresses.flatMap(({ cidr }) => (cidr === null ? [] : { device, address: cidr })),
      ),
    probe(place) {
      const guard = startAddressGuard(guardPath(), place);
      guard.release();
      return guard.ended;
    },
    hold(place, deadlineMs, onHeld) {
      const guard = startAddressGuard(guardPath(), place, onHeld);
      guard.extend(deadlineMs);
      return guard;
    },
    async certify(ip) {
      const key = await readCaKey(config);
      if (key === null)
        throw new HoldfastError('unauthorized', `${config.name} does not have the CA key`);
      const certificate = await readFile(config.tls.ca, 'utf8');
      return createAddressCertificate({ certificate, key }, ip);
    },
  };
}
