// Describes attributes to Terraform, as the protocol's `Block`.

import {
  type Attribute,
  type Attributes,
  inTerraformWords,
  type Shape,
  terraformName,
  writtenAttributes,
} from '../schema/attributes.ts';

const nestings = { single: 1, list: 2 };

export function blockOf(attributes: Attributes, meaning: string): object {
  const [plain, blockTypes]: [object[], object[]] = [[], []];
  for (const [key, attribute] of Object.entries(attributes)) {
    const name = terraformName(key, attribute);
    const inner = writtenAttributes(attribute);
    if (inner === null) plain.push({ name, ...described(attribute) });
    else {
      const block = blockOf(inner, attribute.meaning);
      const nesting = 'item' in attribute.shape ? nestings.list : nestings.single;
      blockTypes.push({ typeName: name, block, nesting });
    }
  }
  return { attributes: plain, blockTypes, description: inTerraformWords(meaning) };
}

function described({ shape, use, meaning, defaultValue, isSensitive }: Attribute): object {
  return {
    type: Buffer.from(JSON.stringify(typeOf(shape))),
    description: inTerraformWords(meaning),
    required: use === 'required',
    optional: use === 'optional' || use === 'chosen',
    computed: use === 'chosen' || use === 'reported' || defaultValue !== undefined,
    sensitive: isSensitive === true,
  };
}

/** In the JSON notation of Terraform's type system. */
function typeOf(shape: Shape): unknown {
  if ('item' in shape) return [shape.kind, typeOf(shape.item)];
  if (shape.kind !== 'object') return shape.kind;
  const types = Object.entries(shape.attributes).map(([key, attribute]) => [
    terraformName(key, attribute),
    typeOf(attribute.shape),
  ]);
  return ['object', Object.fromEntries(types)];
}
