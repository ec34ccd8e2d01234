// Turns the API's schemas into the plain JSON Schema of the OpenAPI document.

import type { TObject } from 'typebox';
import { ApiTokenSchema, UserSchema } from '../../../schema/access/access.ts';
import {
  ClusterEventSchema,
  ClusterStatusSchema,
  HostInfoSchema,
} from '../../../schema/cluster/cluster.ts';
import { ErrorSchema, type KeyNotes } from '../../../schema/common.ts';
import { HistoryEventSchema } from '../../../schema/monitoring/history.ts';
import { ObjectInfoSchema, ObjectViewSchema } from '../../../schema/storage/object.ts';
import { PolicyInfoSchema } from '../../../schema/storage/storage.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import { MigrationSchema } from '../../../schema/vm/migration.ts';
import { VmDetailSchema, VmInfoSchema, VmSpecSchema } from '../../../schema/vm/vm.ts';
import { VmRequestSchema } from '../../../schema/vm/vm-request.ts';

export type JsonSchema = Readonly<Record<string, unknown>>;

/** A request with an unknown key is refused, while later releases add keys to replies. */
type Use = 'request' | 'reply';

const named: Readonly<Record<Use, Readonly<Record<string, TObject>>>> = {
  request: { VmRequest: VmRequestSchema },
  reply: {
    ApiToken: ApiTokenSchema,
    ClusterStatus: ClusterStatusSchema,
    Error: ErrorSchema,
    Event: ClusterEventSchema,
    HistoryEvent: HistoryEventSchema,
    Host: HostInfoSchema,
    Migration: MigrationSchema,
    NamedObject: ObjectInfoSchema,
    Policy: PolicyInfoSchema,
    StorageObject: ObjectViewSchema,
    Task: TaskSchema,
    User: UserSchema,
    Vm: VmInfoSchema,
    VmDetail: VmDetailSchema,
    VmSpec: VmSpecSchema,
  },
};

export function namedSchemas(): Record<string, JsonSchema> {
  const of = (use: Use) =>
    Object.entries(named[use]).map(([name, schema]) => [name, inline(schema, use)] as const);
  return Object.fromEntries([...of('request'), ...of('reply')]);
}

export function jsonSchema(schema: object, use: Use): JsonSchema {
  // A schema that was annotated as a field is a copy, but shares its properties with the original.
  const { properties } = schema as Partial<TObject>;
  const [name] = Object.entries(named[use]).find(([, one]) => one.properties === properties) ?? [];
  return name === undefined ? inline(schema, use) : { $ref: `#/components/schemas/${name}` };
}

function inline(schema: object, use: Use): JsonSchema {
  const {
    meaning,
    defaultText,
    mark: _,
    description,
    ...rest
  } = schema as KeyNotes & Record<string, unknown>;
  const inner = (part: unknown) => jsonSchema(part as object, use);
  const result: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(rest)) {
    if (key === 'properties' || key === 'patternProperties') {
      const entries = Object.entries(value as object).map(([name, part]) => [name, inner(part)]);
      result[key] = Object.fromEntries(entries);
    } else if (key === 'anyOf' || key === 'allOf') result[key] = (value as object[]).map(inner);
    else if (key === 'knownValues') result['anyOf'] = [{ enum: value }, { type: 'string' }];
    else if (key === 'items') result[key] = inner(value);
    else if (key !== 'additionalProperties' || use === 'request') result[key] = value;
  }
  const text = [
    meaning,
    use === 'request' && typeof description === 'string' ? `Expected: ${description}.` : '',
    use === 'request' && defaultText ? `Default: ${defaultText}.` : '',
  ];
  if (text.some(Boolean)) result['description'] = text.filter(Boolean).join(' ');
  return result;
}
