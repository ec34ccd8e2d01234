// The schemas of a VM's settings, made from their declarations.

import { type TOptional, type TSchema, type TUnsafe, Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import type { Setting, SettingType } from '../../model/vm/settings/setting.ts';
import { vmSettings } from '../../model/vm/settings/table.ts';
import {
  byKey,
  type ChangedValue,
  isRemovable,
  ruleKeys,
  type SettingKey,
  type SettingValue,
  settingKeys,
  settingOf,
  storedKeys,
} from '../../model/vm/settings/values.ts';
import { between, closed, Flag, flag, marked, Name, optional, orNull } from '../common.ts';

export const MemoryBytes = Type.Integer({
  minimum: limits.minMemoryBytes,
  maximum: limits.maxMemoryBytes,
  description: 'a whole number of bytes from 16 MiB to 8 TiB',
});

const Count = between(1, limits.maxCpus);

const Affinity = closed({
  hosts: optional(
    Type.Array(Type.String({ minLength: 1 }), { description: 'a list of hosts' }),
    'Hosts that the VM prefers. Give this, `sites` or both. A reply always has it.',
  ),
  sites: optional(
    Type.Array(Name, { maxItems: 64, description: 'a list of at most 64 sites' }),
    'Sites whose hosts the VM prefers. They have rank 0.',
  ),
  required: flag('Run the VM on no other host.'),
  ranks: optional(
    Type.Record(Type.String(), between(0, limits.maxAffinityRank)),
    'Ranks of some of these hosts, by name. A higher rank is preferred.',
    '0 for each host',
  ),
  failback: flag('Migrate the running VM to a host that it prefers, once that host is stable.'),
});

function schemaOf(type: SettingType): TSchema {
  switch (type.kind) {
    case 'flag':
      return Flag;
    case 'memory':
      return MemoryBytes;
    case 'count':
    case 'duration':
    case 'decimal': {
      const { kind, min: minimum, max: maximum, mark } = type;
      const description = `a number from ${minimum} to ${maximum}`;
      const schema =
        kind === 'decimal'
          ? Type.Number({ minimum, maximum, description })
          : between(minimum, maximum);
      return mark === undefined ? schema : marked(mark, schema);
    }
    case 'choice': {
      const { description = type.choices.join(', ').replace(/, (?=[^,]*$)/, ' or ') } = type;
      return Type.Enum([...type.choices], { description });
    }
    case 'text': {
      const { kind: _, ...rules } = type;
      return Type.String(rules);
    }
    case 'list': {
      const { kind: _, item, ...rules } = type;
      return Type.Array(schemaOf(item), rules);
    }
    case 'oneOrList': {
      const { maxItems, description } = type;
      const item = schemaOf(type.item);
      return Type.Union([item, Type.Array(item, { minItems: 1, maxItems })], { description });
    }
    case 'affinity':
      return Affinity;
    case 'topology':
      return closed({
        sockets: optional(Count, 'Number of sockets.', '`1`'),
        cores: optional(Count, 'Cores in each socket.', '`1`'),
        threads: optional(Count, 'Threads of each core.', '`1`'),
      });
  }
}

/** `schema`: how a value is written, if not as in the API. */
export function settingSchema(setting: Setting, schema: TSchema = schemaOf(setting.type)): TSchema {
  const isWord = setting.type.kind === 'flag' || setting.type.kind === 'choice';
  const { meaning, defaultText = isWord ? `\`${setting.default as string | boolean}\`` : '' } =
    setting;
  return optional(schema, meaning, defaultText);
}

function changeSchema(setting: Setting): TSchema {
  const { type, changeMeaning } = setting;
  const schema = schemaOf(type);
  if (!isRemovable(setting))
    return changeMeaning === undefined ? settingSchema(setting) : optional(schema, changeMeaning);
  const { description } = { ...schema, ...type } as { readonly description: string };
  return optional(
    orNull(schema, description),
    changeMeaning ?? 'As at creation; null removes the setting.',
  );
}

type Schemas<Keys extends SettingKey> = { [Key in Keys]: TOptional<TUnsafe<SettingValue<Key>>> };

const schemasOf = <Key extends SettingKey>(keys: readonly Key[]) =>
  byKey(keys, (key) => settingSchema(settingOf(key))) as unknown as Schemas<Key>;

export const settingSchemas = schemasOf(settingKeys);
export const storedSchemas = schemasOf(storedKeys);
export const haRules = schemasOf(ruleKeys);

export const changeSchemas = byKey(settingKeys, (key) => changeSchema(settingOf(key))) as {
  [Key in SettingKey]: TOptional<TUnsafe<ChangedValue<Key>>>;
};

export const Tag = schemaOf(vmSettings.tags.type.item) as TUnsafe<string>;
export const Priority = schemaOf(vmSettings.priority.type) as TUnsafe<SettingValue<'priority'>>;
