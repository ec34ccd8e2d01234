// The rules for names, for the API, the command line, files and certificates alike.
//
// VMs and hosts have the names that people use elsewhere: `Web01`, `db_2`, `pve1.example.com`. Everything else that has
// a name (clusters, sites, policies, devices of a scenario) has a DNS label. Names are compared exactly, but two VMs or
// two hosts must not differ only in case.

import { limits } from './limits.ts';

export interface NameRule {
  /** A regular expression for the whole name, as JSON Schema takes it. */
  readonly pattern: string;
  /** Completes "expected ...". */
  readonly syntax: string;
  allows(text: string): boolean;
}

function rule(pattern: string, syntax: string): NameRule {
  const expression = new RegExp(pattern);
  return { pattern, syntax, allows: (text) => expression.test(text) };
}

const { maxNameLength } = limits;
const inner = `{0,${maxNameLength - 2}}`;
/** Safe as a file name, a word of the guard's protocol and a QEMU option. Never looks like a command-line option. */
const word = `[A-Za-z0-9](?:[A-Za-z0-9._-]${inner}[A-Za-z0-9])?`;
const wordSyntax = `a name of 1 to ${maxNameLength} letters, digits and inner hyphens, dots or underscores`;

export const labelRule = rule(
  `^[a-z0-9](?:[a-z0-9-]${inner}[a-z0-9])?$`,
  `a name of 1 to ${maxNameLength} lower-case letters, digits and inner hyphens`,
);

export const vmNameRule = rule(`^${word}$`, wordSyntax);

/** A host's name is its TLS server name, which must not be an IP address. */
export const hostNameRule = rule(
  `^(?![0-9]+(?:\\.[0-9]+){3}$)${word}$`,
  `${wordSyntax} that is not an IP address`,
);

/** Equal for names that differ only in case. */
export function foldName(name: string): string {
  return name.toLowerCase();
}

/** The host name of a VM's guest. Underscores and empty labels are not allowed in one. */
export function guestHostName(vmName: string): string {
  return vmName.replaceAll('_', '-').replace(/[.-]*\.[.-]*/g, '.');
}

/** Whether the record of this name is a VM. Images and the cluster address have a colon in theirs. */
export function isVmRecord(name: string): boolean {
  return !name.includes(':');
}

/** Begins the name in the record of a VM that is in the recycle bin. */
export const binPrefix = 'bin:';

export function withoutBinPrefix(name: string): string {
  return name.startsWith(binPrefix) ? name.slice(binPrefix.length) : name;
}

/** The name of a record as users read it: `db (removed)` for a VM in the recycle bin. */
export function recordName(name: string): string {
  return name.startsWith(binPrefix) ? `${withoutBinPrefix(name)} (removed)` : name;
}

/** `VM web`. The store also keeps records that are no VMs, such as `image:debian`; their names say what they are. */
export function ownerText(name: string): string {
  return isVmRecord(recordName(name)) ? `VM ${recordName(name)}` : name;
}
