// The answer file of Windows Setup (unattend.xml), and the placeholders in it that a VM's definition fills in.

import { escape as escapeXml } from 'es-toolkit/string';
import { guestHostName } from '../names.ts';
import type { CloudInit } from './cloud-init.ts';

interface Answered {
  readonly name: string;
  readonly nics?: readonly { readonly name: string; readonly mac: string }[] | undefined;
  readonly cloudInit?: Pick<CloudInit, 'ip'> | undefined;
}

/** With a prefix such as `nic1.`, they mean that card instead of the first. */
const cardFields = ['mac', 'address', 'ip', 'gateway', 'dns', 'dns2', 'dns3'] as const;
export const placeholderNames: readonly string[] = ['name', ...cardFields];

/** That of NetBIOS. Setup fails on a longer name. */
const maxComputerName = 15;

const placeholderPattern = /\{\{ *([A-Za-z][\w.]*) *\}\}/g;

/** Without their braces. */
export function placeholdersIn(text: string): string[] {
  return [...new Set(text.matchAll(placeholderPattern).map(([, key = '']) => key))];
}

function partsOf(key: string): [card: string | undefined, field: string] {
  const [, card, field = ''] = /^(?:(nic[0-7])\.)?(.*)$/.exec(key) ?? [];
  return [card, field];
}

export function isPlaceholder(key: string): boolean {
  return key === 'name' || cardFields.some((field) => field === partsOf(key)[1]);
}

const computerName = (vmName: string): string => guestHostName(vmName).split('.')[0] ?? '';

/** Null if Windows takes the VM's name as it is. */
export function computerNameProblem(vmName: string): string | null {
  const name = computerName(vmName);
  if (/^\d+$/.test(name)) return `Windows takes no name of digits alone, such as ${name}`;
  if (name.length <= maxComputerName) return null;
  return `Windows takes names of at most ${maxComputerName} characters, and ${name} has ${name.length}`;
}

/** Undefined if the VM has no such value. */
export function placeholderValue(
  key: string,
  { name, nics = [], cloudInit }: Answered,
): string | undefined {
  // Only a VM that was renamed or restored can have a longer name.
  if (key === 'name') return computerName(name).slice(0, maxComputerName);
  const [card = nics[0]?.name, field] = partsOf(key);
  const nic = nics.find((one) => one.name === card);
  const config = nic && cloudInit?.ip?.[nic.name];
  const { address, gateway, dns = [] } = typeof config === 'object' ? config : {};
  const values: Record<(typeof cardFields)[number], string | undefined> = {
    // The spelling of an interface's `Identifier`.
    mac: nic?.mac.toUpperCase().replaceAll(':', '-'),
    address,
    ip: address?.split('/')[0],
    gateway,
    dns: dns[0],
    dns2: dns[1],
    dns3: dns[2],
  };
  return values[field as keyof typeof values];
}

/** The file for the guest, to be written in UTF-8 whatever it was saved in. */
export function filledUnattend(text: string, vm: Answered): string {
  return text
    .trimStart() // also removes a byte order mark
    .replace(/^(<\?xml\s[^>]*?encoding\s*=\s*["'])[^"']*/, '$1utf-8')
    .replace(placeholderPattern, (whole, key: string) =>
      isPlaceholder(key) ? escapeXml(placeholderValue(key, vm) ?? '') : whole,
    );
}
