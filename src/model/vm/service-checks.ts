// Service checks tell whether a VM does its job, which a running guest alone does not prove.
// See docs/internals/protocols/service-checks.md.

import { ipVersion } from '../network/ip.ts';

/** `starting` ends with the grace period at the latest. `unknown`: the host cannot run a check. */
export const serviceStates = ['starting', 'serving', 'failing', 'unknown'] as const;

export type ServiceStatus = {
  readonly state: (typeof serviceStates)[number];
  /** Which check does not pass, and why. It has neither a command's text nor its output. */
  readonly problem?: string;
};

export const checkLimits = {
  maxChecks: 8,
  maxLength: 1024,
  intervalMs: { min: 1000, max: 3_600_000 },
  graceMs: { min: 1000, max: 3_600_000 },
  timeoutMs: 5000,
  /** Rounds that must fail in a row. */
  failures: 3,
} as const;

export interface NetworkCheck {
  readonly kind: 'tcp' | 'http';
  /** Null: any address of the guest. */
  readonly address: string | null;
  readonly port: number;
  readonly path: string;
}

export type Check = NetworkCheck | { readonly kind: 'exec'; readonly command: string };

export const checkSyntax = 'tcp:[ADDRESS:]PORT, http:[ADDRESS:]PORT[/PATH] or exec:COMMAND';

/** Returns what was expected instead if the text is no check. */
export function parseCheck(text: string): Check | string {
  if (isCommandCheck(text)) {
    const command = text.slice('exec:'.length).trim();
    const isLine = command !== '' && !/[\p{Cc}\p{Zl}\p{Zp}]/u.test(text);
    return isLine ? { kind: 'exec', command } : 'a command of one line after exec:';
  }
  const [, kind, address = null, digits, path] =
    /^(tcp|http):(?:([^:/]+):)?(\d+)(\/.*)?$/s.exec(text) ?? [];
  if (/^(tcp|http):\[/.test(text)) return 'an IPv4 address; check IPv6 with exec:COMMAND';
  if (kind !== 'http' && (kind !== 'tcp' || path !== undefined)) return checkSyntax;
  const port = Number(digits);
  if (port < 1 || port > 65535) return 'a port from 1 to 65535';
  if (address !== null && !mayBeGuestAddress(address)) {
    return "an IPv4 address of the VM's network card, or only the port";
  }
  if (/[^!-~]/.test(path ?? '')) return 'a percent-encoded path';
  return { kind, address, port, path: path ?? '/' };
}

export function isCommandCheck(text: string): boolean {
  return text.startsWith('exec:');
}

/** IPv4, and neither unspecified, loopback, link-local, multicast nor reserved. */
export function mayBeGuestAddress(address: string): boolean {
  const isLocal = /^(0|127|169\.254)\./.test(address);
  return ipVersion(address) === 4 && !isLocal && Number.parseInt(address, 10) < 224;
}

/** For a copy with a new identity, which has other addresses. */
export function withoutCheckAddresses(checks: readonly string[]): string[] {
  return checks.map((text) => text.replace(/^(tcp|http):[\d.]+:/, '$1:'));
}

export function serviceWord({ state }: ServiceStatus): string {
  return state === 'unknown' ? 'cannot check' : state;
}
