// Whether this host can hold the cluster address, and on which interface.

import { isEqual } from 'es-toolkit/predicate';
import { readClusterAddress } from '../../../model/cluster-address.ts';
import { drainText } from '../../../model/ha/drain.ts';
import { parseInterfaceAddress } from '../../../model/network/address-range.ts';
import type { HostContext } from '../../context/host.ts';
import type { Fitness } from './messages.ts';

/** Why this host should leave the address to another one; null if it is healthy. */
export function reluctance({ runner, storage, ha }: HostContext): string | null {
  const drain = runner.drain();
  if (drain !== null) return `it ${drainText(drain)}`;
  if (ha.state === 'networkIsolated') return 'it is isolated on the HA network';
  return storage.linkHealth().quarantine?.reason ?? null;
}

/** `heldIp` is on an interface only because this host holds it. */
export function fitnessFor(context: HostContext, address: string, heldIp: string | null): Fitness {
  const { self, storage, runner, floatingAddress } = context;
  const unfit = (problem: string): Fitness => ({ device: null, problem });
  const { ip, subnet } = readClusterAddress(address);
  const own = (floatingAddress?.interfaces() ?? [])
    .map((one) => ({ device: one.device, ...parseInterfaceAddress(one.address) }))
    .filter((one) => one.ip !== heldIp);
  if (own.some((one) => one.ip === ip))
    return { ...unfit(`${ip} is its own address`), isOwnAddress: true };
  if (context.isWitness(self)) return unfit('it is a witness');
  if (runner.hasLeft) return unfit('it was removed from the cluster');
  if (!storage.hasStore()) return unfit('its store has failed');
  // With another prefix length the address would get a route of its own, and be the source of the host's traffic.
  const found = own.find((one) => isEqual(one.subnet, subnet));
  if (found === undefined) return unfit('it has no working interface in that subnet');
  return { device: found.device, problem: reluctance(context) };
}
