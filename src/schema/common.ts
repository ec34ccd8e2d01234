// Building blocks of the API's schemas, which also serve the VM file and the host configuration.
//
// A schema has two texts. `description` completes "expected ..." in a validation error. `meaning`, set by `field` or
// `optional`, explains the key in docs/reference, which is generated from the schemas.

import {
  type Static,
  type TInteger,
  type TNumber,
  type TObject,
  type TProperties,
  type TSchema,
  type TString,
  Type,
} from 'typebox';
import { deviceClasses } from '../model/device.ts';
import { type ErrorDetails, plainErrorKinds } from '../model/errors.ts';
import type { ActionRoute } from '../model/facts/action.ts';
import { subjectKinds } from '../model/facts/subject.ts';
import type { HostId, VmId } from '../model/ids.ts';
import { hostNameRule, labelRule, type NameRule, vmNameRule } from '../model/names.ts';
import type { Mark } from './marks.ts';

export type DeepReadonly<T> = T extends readonly (infer Item)[]
  ? readonly DeepReadonly<Item>[]
  : T extends Record<string, unknown>
    ? { readonly [Key in keyof T]: DeepReadonly<T[Key]> }
    : T;

/** The type of the values that a schema describes. */
export type Infer<Schema extends TSchema> = DeepReadonly<Static<Schema>>;

/** An unknown key is refused, never dropped: a mistyped `protcted: false` must not create a protected VM. */
export const closed = <Properties extends TProperties>(
  properties: Properties,
): TObject<Properties> => Type.Object(properties, { additionalProperties: false });

export const nullable = <Schema extends TSchema>(schema: Schema) =>
  Type.Union([schema, Type.Null()]);

/** For a request: a validation error then says "expected ..., or null". */
export const orNull = <Schema extends TSchema>(
  schema: Schema,
  expected = (schema as { description?: string }).description,
) => Type.Union([schema, Type.Null()], { description: `${expected}, or null` });

/** What the reference says about a key. */
export interface KeyNotes {
  /** Of a string that has other values too. Generated clients have constants for these. */
  readonly knownValues?: readonly string[];
  readonly meaning?: string;
  readonly defaultText?: string;
  readonly mark?: Mark;
}

function annotate<Schema extends TSchema>(schema: Schema, notes: KeyNotes): Schema {
  // TypeBox marks schemas with properties that are not enumerable, which a spread would lose.
  const copy = Object.defineProperties({}, Object.getOwnPropertyDescriptors(schema));
  return Object.assign(copy, notes) as Schema;
}

export function field<Schema extends TSchema>(
  schema: Schema,
  meaning: string,
  defaultText = '',
): Schema {
  return annotate(schema, { meaning, defaultText });
}

export function optional<Schema extends TSchema>(
  schema: Schema,
  meaning: string,
  defaultText = '',
) {
  return Type.Optional(field(schema, meaning, defaultText));
}

/** A field of a reply that is left out unless the caller has a role for the cluster. */
export function forCluster<Schema extends TSchema>(schema: Schema) {
  return optional(schema, `${(schema as KeyNotes).meaning} Absent for the members of projects.`);
}

/** Says what a field of a request names. The API authorises the request by these marks. */
export function marked<Schema extends TString | TObject | TInteger | TNumber>(
  mark: Mark,
  schema: Schema,
): Schema {
  return annotate(schema, { mark });
}

export const text = (meaning: string) => field(Type.String(), meaning);
export const textOrNull = (meaning: string) => field(nullable(Type.String()), meaning);
export const texts = (meaning: string) => field(Type.Array(Type.String()), meaning);
export const integer = (meaning: string) => field(Type.Integer(), meaning);
export const number = (meaning: string) => field(Type.Number(), meaning);
export const integerOrNull = (meaning: string) => field(nullable(Type.Integer()), meaning);
export const numberOrNull = (meaning: string) => field(nullable(Type.Number()), meaning);
export const boolean = (meaning: string) => field(Type.Boolean(), meaning);

export const objects = <Properties extends TProperties>(meaning: string, properties: Properties) =>
  field(Type.Array(closed(properties)), meaning);

export const objectOrNull = <Properties extends TProperties>(
  meaning: string,
  properties: Properties,
) => field(nullable(closed(properties)), meaning);

/** The VM that a reply, or a part of it, is about. */
export const vmIdAndName = { vm: text('Id of the VM.'), name: text('Name of the VM.') };

/** In the reply to a change of the cluster's settings. */
export const written = {
  durableOn: texts('Hosts that have saved the change.'),
  pendingOn: texts('Hosts that have not, because they were not reached or cannot write.'),
};

/** Strings in JSON, and branded in the core, for the fields of replies that it acts on. */
export const VmIdText = Type.Unsafe<VmId>(Type.String());
export const HostIdText = Type.Unsafe<HostId>(Type.String());

export const between = (minimum: number, maximum: number, what = 'a whole number') =>
  Type.Integer({ minimum, maximum, description: `${what} from ${minimum} to ${maximum}` });

/** A text that is not empty. */
export const textUpTo = (maxLength: number, description = `1 to ${maxLength} characters`) =>
  Type.String({ minLength: 1, maxLength, description });

export const Flag = Type.Boolean({ description: 'true or false' });
/** A flag in a query string. */
export const QueryFlag = Type.Enum(['true', 'false'], { description: 'true or false' });

/** A switch of a request. */
export const flag = (meaning: string, defaultText = '`false`') =>
  optional(Flag, meaning, defaultText);
export const queryFlag = (meaning: string) => optional(QueryFlag, meaning, '`false`');

const nameOf = ({ pattern, syntax }: NameRule) => Type.String({ pattern, description: syntax });

export const Name = nameOf(labelRule);
export const VmName = nameOf(vmNameRule);
export const HostName = nameOf(hostNameRule);

export const VmNameOrId = marked('vm', textUpTo(128, 'the name or the id of a VM'));

export const DeviceClass = Type.Enum([...deviceClasses], {
  description: deviceClasses.join(' or '),
});

export const NothingSchema = closed({});

export const SubjectSchema = closed({
  kind: field(Type.Enum([...subjectKinds]), 'What it is. Later releases may add kinds.'),
  name: text('Its name. `*` stands for any VM.'),
  id: optional(Type.String(), 'The id of a VM.'),
});

/** For an object with sentences. */
export const subjects = optional(
  Type.Array(SubjectSchema),
  'What its sentences name. Absent if that is not known; the member of a project then does not get them.',
);

export const causes = optional(
  Type.Array(SubjectSchema),
  'The hosts or storages from whose failure it follows. Each has a warning of its own.',
);

const Arguments = Type.Record(Type.String(), Type.Unknown());

export const ActionSchema = closed({
  route: field(Type.Unsafe<ActionRoute>(Type.String()), 'Such as `POST /v1/vms/:vm/stop`.'),
  params: field(
    Type.Record(Type.String(), Type.String()),
    'The parameters of the path, without those that the user must choose. For a list, the item that is meant.',
  ),
  query: optional(Arguments, 'The query.'),
  body: optional(Arguments, 'The body, or a part of it.'),
});

export const AdviceSchema = closed({
  text: text('What to do.'),
  command: textOrNull('A command line that does it; null if it is not done with Holdfast.'),
  action: optional(ActionSchema, 'The same as a request; absent if the API has none for it.'),
  subjects: optional(Type.Array(SubjectSchema), 'The VMs that only this advice names.'),
});

const Details = closed({
  kind: text(
    Object.entries({ 'invalid-field': 'A key of the request is invalid.', ...plainErrorKinds })
      .map(([kind, meaning]) => `\`${kind}\`: ${meaning}`)
      .join(' '),
  ),
  path: optional(Type.Array(Type.String()), 'The way from the root of the request to that key.'),
  problem: optional(Type.String(), 'What is wrong with that key.'),
});

export const ErrorSchema = closed({
  code: text('The error code. Scripts should branch on this.'),
  message: text('What happened. The wording may change between releases.'),
  todo: text('A hint on what to do; empty if there is none.'),
  reason: optional(Type.String(), 'The message without the VM that it begins with.'),
  actions: optional(Type.Array(ActionSchema), 'What the commands in the hint do.'),
  options: optional(
    Type.Array(
      closed({ key: text('Its key in the request.'), flag: text('How the hint spells it.') }),
    ),
    'The options of the request that the hint names as flags of the command line, in its order.',
  ),
  subjects,
  details: optional(Type.Unsafe<ErrorDetails>(Details), 'Set where the code says too little.'),
});
export type ErrorReply = Infer<typeof ErrorSchema>;
