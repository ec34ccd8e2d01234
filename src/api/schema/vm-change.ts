// Schemas of changes to an existing VM, and of an import.

import { type Static, type TSchema, Type } from 'typebox';
import { closed, type DeepReadonly } from './common.ts';
import { BootOrder, hardwareChoice, NicRequest, NicRequests } from './devices.ts';
import { type ErrorReply, haRules, type VmReply, VmRequestSchema } from './vm.ts';

/** Null removes the setting. */
function removable<Schema extends TSchema>(schema: Schema, expected: string) {
  return Type.Optional(Type.Union([schema, Type.Null()], { description: `${expected}, or null` }));
}

const { name, cpus, memoryBytes, boot, protected: isProtected } = VmRequestSchema.properties;

export const VmChangeSchema = closed({
  name: Type.Optional(name),
  memoryBytes: Type.Optional(memoryBytes),
  ...{ cpus, boot, protected: isProtected, priority: haRules.priority },
  ...hardwareChoice,
  bootOrder: removable(BootOrder, 'a list of disk, cdrom and net'),
  after: removable(haRules.after, 'a list of names of VMs'),
  readyWhen: removable(haRules.readyWhen, 'started, heard'),
  separate: removable(haRules.separate, 'a label'),
  affinity: removable(haRules.affinity, '`hosts` and optionally `required`'),
  isolationResponse: removable(haRules.isolationResponse, 'pause, kill'),
  whenHung: removable(haRules.whenHung, 'restart, leave'),
  nics: Type.Optional(
    Type.Record(
      Type.String(),
      Type.Union([NicRequest, Type.Null()], { description: 'a network card, or null' }),
    ),
  ),
  addNics: Type.Optional(NicRequests),
});
export type VmChangeBody = DeepReadonly<Static<typeof VmChangeSchema>>;

export const CdromRequestSchema = closed({
  ejected: Type.Boolean({ description: 'true or false' }),
});

/** The first line of the answer to `POST /v1/imports`. */
export interface ImportBegun {
  readonly id: string;
  readonly disks: readonly { readonly name: string; readonly socket: string }[];
}

/** Its last line. */
export type ImportEnded = { readonly created: VmReply } | { readonly ended: ErrorReply };
