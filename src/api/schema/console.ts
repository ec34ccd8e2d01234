// Requests and replies of the console routes. Bytes travel as Base64.

import { Type } from 'typebox';
import type { PowerState } from '../../model/vm/vm.ts';
import { closed, Name } from './vm.ts';

export const defaultLogLines = 100;
export const maxLogLines = 9_999_999;
/** The protocol that a client names in its `Upgrade` header to reach a VNC server. */
export const vncProtocol = 'rfb';

export const LogQuerySchema = closed({
  source: Type.Optional(Type.Enum(['serial', 'qemu'], { description: 'serial or qemu' })),
  lines: Type.Optional(
    Type.String({ pattern: '^\\d{1,7}$', description: `a whole number from 0 to ${maxLogLines}` }),
  ),
  cursor: Type.Optional(
    Type.String({ maxLength: 65_536, description: 'the cursor of the previous reply' }),
  ),
  follow: Type.Optional(Type.Enum(['true', 'false'], { description: 'true or false' })),
  host: Type.Optional(Name),
});

export const ConsoleQuerySchema = closed({
  device: Type.Optional(Type.Enum(['serial', 'display'], { description: 'serial or display' })),
});

export const ConsoleInputSchema = closed({
  data: Type.String({
    minLength: 4,
    maxLength: 4096,
    pattern: '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$',
    description: '1 to 3072 bytes in Base64',
  }),
});

export interface ConsoleReply {
  /** The VM's id. */
  readonly vm: string;
  readonly name: string;
  readonly host: string;
}

export interface LogReply {
  /** The VM's id. */
  readonly vm: string;
  readonly name: string;
  readonly power: PowerState;
  /** The host whose log this is; null if none has one. */
  readonly host: string | null;
  /** The guest's bytes, control sequences included. */
  readonly data: string;
  readonly cursor: string;
  readonly remainingBytes: number;
  /** Why a follower gets no output at present. */
  readonly problem: string | null;
  /** Hosts that could not be asked, and may have a newer log of a VM that is not running. */
  readonly skippedHosts: readonly string[];
}
