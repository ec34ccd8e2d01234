// Entity tags (RFC 9110, section 8.8.3), with which a client makes a change depend on what it has read.

import { crc32 } from '../primitives/crc32.ts';
import type { VmSpec } from './vm.ts';

const encoder = new TextEncoder();

export const digestOf = (value: unknown): string =>
  crc32(encoder.encode(JSON.stringify(value))).toString(16);

/** With its quotes. `count` tells values apart that were changed and changed back. */
export function entityTag(value: unknown, count = 0): string {
  return `"${count}-${digestOf(value)}"`;
}

/** It stands for the definition of this very VM, and is the same on every host. It leaves out what is
 * secret, because a viewer could check guesses against the tag. The version counts those changes too. An edit of
 * a firewall group is no change of its VMs. */
export function vmEntityTag(
  vm: string,
  spec: Pick<VmSpec, 'version' | 'copyUpdates' | 'nics'>,
): string {
  const version = (spec.version ?? 0) - (spec.copyUpdates ?? 0);
  const left = { cloudInit: undefined, idempotency: undefined, firewallGroups: undefined };
  // A reply has the names of groups where the stored definition has their ids.
  const nics = spec.nics?.map((nic) => ({ ...nic, firewall: undefined }));
  const own = { ...spec, ...left, nics, copyUpdates: undefined, version: version || undefined };
  return entityTag([vm, own], version);
}
