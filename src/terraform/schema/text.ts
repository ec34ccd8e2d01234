// Text from `file()` or a heredoc ends with a newline, which is no part of a name, a key or a checksum.

import { mapItems, type Values } from './values.ts';

/** Text that may have several lines is sent as it is. */
const documents = ['description', 'userData', 'unattend', 'caCertificate'];

/** The values as the cluster gets them. The state keeps what the configuration has. */
export const tidy = (values: Values): Values => tidied(values, '') as Values;

function tidied(value: unknown, key: string): unknown {
  if (typeof value === 'string') return documents.includes(key) ? value : value.trimEnd();
  if (key === 'sshKeys' && Array.isArray(value)) return value.flatMap(keysIn);
  return mapItems(value, tidied);
}

/** A file may have several keys, and comments. */
function keysIn(text: unknown): unknown[] {
  if (typeof text !== 'string') return [text];
  const lines = text.split('\n').map((line) => line.trim());
  return lines.filter((line) => line !== '' && !line.startsWith('#'));
}
