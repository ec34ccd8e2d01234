// The key that leaves an interactive console, in caret notation as telnet and virsh have it.

import { InvalidArgumentError } from '@commander-js/extra-typings';

/** Ctrl-] */
export const defaultEscapeKey = 0x1d;

const controlOffset = 0x40;

/** Returns the byte that the key sends. */
export function parseEscapeKey(text: string): number {
  const [, key] = /^\^([A-Z\\\]^_])$/.exec(text.toUpperCase()) ?? [];
  if (key === undefined) throw new InvalidArgumentError('Expected a control key such as ^] or ^X.');
  return key.charCodeAt(0) - controlOffset;
}

export function escapeKeyName(byte: number): string {
  return `Ctrl-${String.fromCharCode(byte + controlOffset)}`;
}
