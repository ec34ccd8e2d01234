// Schemas of an import that can be continued, and of what its VM records.

import { Type } from 'typebox';
import { closed, Flag, field, optional, textUpTo } from '../common.ts';

const Digest = Type.String({ pattern: '^[0-9a-f]{32}$', description: '32 hexadecimal digits' });

export const importNoteLimits = { count: 16, length: 400 } as const;

export const importTraitLimits = { count: 64, length: 200 } as const;

const ImportTraitsSchema = closed({
  family: field(Digest, 'What the old VM keeps at any place, and may share with its clones.'),
  instance: optional(Digest, 'What the old VM keeps at any place, and a clone does not.'),
  disks: optional(Digest, 'The state of the old disks that was copied.'),
  names: field(
    Type.Array(textUpTo(importTraitLimits.length), { maxItems: importTraitLimits.count }),
    'The cards, networks, disks and devices whose mappings count among the options.',
  ),
  options: field(
    Type.Record(Type.String({ pattern: '^\\w{1,32}$' }), textUpTo(32), {
      maxProperties: 32,
      additionalProperties: false,
    }),
    'A digest of each option of the import.',
  ),
});

export const ImportMarkSchema = closed({
  id: field(Digest, 'Stands for the old VM, whatever its name.'),
  location: field(textUpTo(1024), 'The path or URL at which the old VM was read.'),
  digest: field(Digest, 'A digest of the request. An unfinished VM with another one is replaced.'),
  notes: optional(
    Type.Array(textUpTo(importNoteLimits.length), { maxItems: importNoteLimits.count }),
    'What a person has to do in the guest.',
  ),
  awaitsConversion: optional(Flag, 'The guest is to be converted, and has not been yet.'),
  ranUnconverted: optional(Flag, 'The VM was started while it awaited its conversion.'),
  traits: optional(ImportTraitsSchema, 'By these, a client recognises the source and its changes.'),
});

export const ImportProgressSchema = closed({
  progress: field(
    textUpTo(8192),
    'What has been written and flushed, in a form that the client chooses.',
  ),
});

export const ImportEpochSchema = closed({
  epoch: optional(
    Type.String({ pattern: '^\\d{1,15}$', description: 'a whole number' }),
    'For an import with a `source`: the `epoch` of its first line.',
  ),
});

export const ImportFinishSchema = closed({
  ...ImportEpochSchema.properties,
  copied: optional(Digest, 'For an import with `source.traits`: it becomes their `disks`.'),
});
