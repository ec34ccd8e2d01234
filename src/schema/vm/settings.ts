// The schemas of a VM's settings, made from their declarations.

import { type TOptional, type TSchema, type TUnsafe, Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import type { Setting, SettingType } from '../../model/vm/settings/setting.ts';
import { vmSettings } from '../../model/vm/settings/table.ts';
import {
  byKey,
  type ChangedValue,
  isRemovable,
  type SettingKey,
  type SettingValue,
  settingKeys,
  settingOf,
  storedKeys,
} from '../../model/vm/settings/values.ts';
import { between, closed, Flag, optional, orNull } from '../common.ts';

export const MemoryBytes = Type.Integer({
  minimum: limits.minMemoryBytes,
  maximum: limits.maxMemoryBytes,
  description: 'a whole number of bytes from 16 MiB to 8 TiB',
});

const Count = between(1, limits.maxCpus);

function schemaOf(type: SettingType): TSchema {
  switch (type.kind) {
    case 'flag':
      return Flag;
    case 'memory':
      return MemoryBytes;
    case 'count':
    case 'duration':
      return between(type.min, type.max);
    case 'choice': {
      const description = type.choices.join(', ').replace(/, (?=[^,]*$)/, ' or ');
      return Type.Enum([...type.choices], { description });
    }
    case 'text': {
      const { kind: _, ...rules } = type;
      return Type.String(rules);
    }
    case 'list':
      return Type.Array(schemaOf(type.item), {
        maxItems: type.maxItems,
        description: type.description,
      });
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

export const settingSchemas = byKey(settingKeys, (key) =>
  settingSchema(settingOf(key)),
) as Schemas<SettingKey>;

export const storedSchemas = byKey(storedKeys, (key) => settingSchemas[key]) as Schemas<
  (typeof storedKeys)[number]
>;

export const changeSchemas = byKey(settingKeys, (key) => changeSchema(settingOf(key))) as {
  [Key in SettingKey]: TOptional<TUnsafe<ChangedValue<Key>>>;
};

export const Tag = schemaOf(vmSettings.tags.type.item) as TUnsafe<string>;
