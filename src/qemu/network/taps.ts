// The tap devices of bridged NICs. The guest's process creates each tap, down and non-persistent, so the kernel removes
// it when QEMU exits for any reason. The daemon then adds it to the bridge. Bringing it up is the last step: no frame
// passes before the VLAN is set, and a tap that is up needs no more work.

import { createHash } from 'node:crypto';
import { definedOf } from '../../model/json.ts';
import { isPrivateBridge } from '../../model/network/private-networks.ts';
import { vlanRanges } from '../../model/network/vlan-ranges.ts';
import { isBridged } from '../../model/vm/nic.ts';
import { runTool } from '../../platform/tool.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import type { RunFiles, Tap } from '../run-files.ts';
import { type Bridge, findLink, type Link, listBridges } from './links.ts';
import { privatePortGroup } from './private/isolation.ts';

type Port = Omit<Tap, 'nic'> & { readonly hasAddressFilter?: boolean };

/** The names depend on the guest's run directory, because several daemons may share one network namespace. */
export function tapPrefix(files: RunFiles): string {
  return `hf${createHash('sha256').update(files.dir).digest('hex').slice(0, 10)}n`;
}

export function tapsOf({ nics = [] }: Pick<GuestLaunch, 'nics'>, files: RunFiles): Tap[] {
  return nics.flatMap((nic, index) => {
    if (!isBridged(nic)) return [];
    const { bridge, vlan, vlans, mtu } = nic;
    const optional = definedOf({ vlan, vlans, mtu });
    return [{ nic: nic.name, name: `${tapPrefix(files)}${index}`, bridge, ...optional }];
  });
}

/** Returns the tap's bridge; throws if the tap cannot be a port of it. */
export function bridgeFor(
  { bridge: name, vlan, vlans, mtu }: Port,
  bridges: readonly Bridge[],
): Bridge {
  const bridge = bridges.find((one) => one.name === name);
  if (bridge === undefined) throw new Error(`there is no bridge ${name}`);
  if ((vlan ?? vlans) !== undefined && !bridge.filtersVlans) {
    const fix = `ip link set ${name} type bridge vlan_filtering 1`;
    throw new Error(
      `${vlans ? 'a trunk' : `VLAN ${vlan}`} needs VLAN filtering on bridge ${name} (${fix})`,
    );
  }
  if (mtu !== undefined && mtu > bridge.mtu) {
    throw new Error(`its MTU is ${mtu}, but that of bridge ${name} is only ${bridge.mtu}`);
  }
  return bridge;
}

/** A bridge without an address of its own takes the lowest of its ports, which would cut the host's connections. */
function highAddress({ name }: Port): string {
  const bytes = createHash('sha256').update(name).digest('hex').slice(0, 8);
  return `feff${bytes}`.replace(/(..)(?!$)/g, '$1:');
}

/** The port leaves the bridge's default VLAN, so a trunk without `vlan` passes no untagged frames. */
async function setVlans(
  { name: port, vlan, vlans = [] }: Port,
  { defaultVlan }: Bridge,
): Promise<void> {
  const change = (verb: string, id: number | string, ...flags: string[]): Promise<string> =>
    runTool('bridge', ['vlan', verb, 'dev', port, 'vid', String(id), ...flags]);
  if (defaultVlan !== 0) await change('del', defaultVlan);
  for (const range of vlanRanges(vlans)) await change('add', range);
  if (vlan !== undefined) await change('add', vlan, 'pvid', 'untagged');
}

/** A bridge learns the source address of an LLDP or STP frame without showing it to nftables, unless the port forwards such
 * frames. So a port with an address filter forwards all that it may, and the filter drops them. */
function linkLocalOptions({ hasAddressFilter = false }: Port): string[] {
  return ['type', 'bridge_slave', 'group_fwd_mask', hasAddressFilter ? '0xfffd' : '0'];
}

/** For a tap that gets or loses its address filter. One that is on no bridge gets the setting when it is attached. */
export async function setLinkLocalForwarding(tap: Port): Promise<void> {
  if ((await findLink(tap.name)).master === null) return;
  await runTool('ip', ['link', 'set', 'dev', tap.name, ...linkLocalOptions(tap)]);
}

/** The tap has been on its bridge, and has lost it or lags behind its MTU. One that an operator has only switched off,
 * or has put on another bridge, needs no repair. */
export function needsRepair(tap: Tap, link: Link, bridge: Link | undefined): boolean {
  if (link.master === tap.bridge) return link.isUp && link.mtu < (bridge?.mtu ?? 0);
  return link.master === null && link.address === highAddress(tap);
}

/** Makes the tap a port of its bridge, unless it is one already. If this rejects, the tap passes no traffic. */
export async function attachTap(tap: Port, { mayStayDown = false } = {}): Promise<void> {
  const [link, bridges] = await Promise.all([findLink(tap.name), listBridges()]);
  const set = (...args: string[]): Promise<string> =>
    runTool('ip', ['link', 'set', 'dev', tap.name, ...args]);
  if (link.master === tap.bridge && (link.isUp || mayStayDown)) {
    const { mtu } = bridges.find(({ name }) => name === tap.bridge) ?? link;
    if (mtu > link.mtu) await set('mtu', String(mtu));
    if (tap.hasAddressFilter && !link.forwardsLinkLocal) await set(...linkLocalOptions(tap));
    return;
  }
  if (mayStayDown && link.master !== null) return;
  // Leaving the bridge resets the VLANs of an interrupted attempt.
  if (link.isUp || link.master !== null) await set('down', 'nomaster');
  const bridge = bridgeFor(tap, bridges);
  // The host needs no link-local address towards the guest. This fails on a host without IPv6.
  await set('addrgenmode', 'none').catch(() => undefined);
  // The tap gets the bridge's MTU: a lower one would lower that of the bridge. A bridge that was just made again may
  // not have its uplink's MTU yet, so a tap that returns keeps its own.
  const mtu = Math.max(bridge.mtu, link.address === highAddress(tap) ? link.mtu : 0);
  const group = ['group', String(isPrivateBridge(bridge.name) ? privatePortGroup : 0)];
  await set('address', highAddress(tap), 'mtu', String(mtu), ...group, 'master', bridge.name);
  try {
    if ((tap.vlan ?? tap.vlans) !== undefined) await setVlans(tap, bridge);
    await set('up', ...(tap.hasAddressFilter ? linkLocalOptions(tap) : []));
  } catch (error) {
    // Otherwise it would look like a tap that an operator has switched off.
    await set('nomaster').catch(() => undefined);
    throw error;
  }
}
