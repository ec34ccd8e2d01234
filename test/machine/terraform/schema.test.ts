// The derivation of attributes from JSON schemas, the conversion of values, and the merge that finds drift.

import { decode, ExtData, encode } from '@msgpack/msgpack';
import { Type } from 'typebox';
import { describe, expect, it } from 'vitest';
import { closed, Flag, field, nullable, optional } from '../../../src/schema/common.ts';
import { VmRequestSchema } from '../../../src/schema/vm/vm-request.ts';
import { vmAttributes } from '../../../src/terraform/resources/vm/attributes.ts';
import { adjusted, attributesOf } from '../../../src/terraform/schema/attributes.ts';
import { withDrift } from '../../../src/terraform/schema/drift.ts';
import { decodeValues, encodeValues, unknownValue } from '../../../src/terraform/schema/values.ts';

const attributes = attributesOf(
  closed({
    sizeBytes: field(Type.Integer(), 'Size.'),
    isThick: optional(Flag, 'Thick.', '`false`'),
    mode: optional(nullable(Type.Enum(['a', 'b'])), 'Mode.', '`a`, or `b` for a template'),
    groups: optional(Type.Union([Type.String(), Type.Array(Type.String())]), 'Groups.'),
    cards: optional(Type.Array(closed({ hostPort: Type.Integer() })), 'Cards.'),
    ranks: optional(Type.Record(Type.String(), Type.Integer()), 'Ranks.'),
    anything: Type.Unknown(),
  }),
);

describe('attributes', () => {
  it('take their type, use and default from the schema', () => {
    expect(attributes).toMatchObject({
      sizeBytes: { shape: { kind: 'number' }, use: 'required', meaning: 'Size.' },
      isThick: { shape: { kind: 'bool' }, use: 'optional', defaultValue: false },
      mode: { shape: { kind: 'string' }, defaultValue: undefined },
      groups: { shape: { kind: 'list', item: { kind: 'string' } } },
      ranks: { shape: { kind: 'map', item: { kind: 'number' } } },
    });
    expect(attributes).not.toHaveProperty('anything');
  });

  it('cannot be adjusted under a key that the schema has lost', () => {
    expect(() => adjusted(attributes, { 'cards.port': null })).toThrow('no key port');
  });

  it('cover the request for a VM, except for what only Holdfast and VM files send', () => {
    const missing = Object.keys(VmRequestSchema.properties).filter((key) => !(key in vmAttributes));
    expect(missing).toEqual(['deviceNames', 'efivars', 'skipRuleCheck']);
  });
});

describe('values', () => {
  it('name every attribute for Terraform, and keep the keys of maps', () => {
    const values = { sizeBytes: 2 ** 45, ranks: { hostA: 1 } };
    const bytes = encodeValues(attributes, values);
    const none = { is_thick: null, mode: null, groups: null, card: [] };
    expect(decode(bytes)).toEqual({ size_bytes: 2 ** 45, ranks: { hostA: 1 }, ...none });
    expect(decodeValues(attributes, bytes)).toEqual(values);
  });

  it('keep the order and the labels of blocks, also unknown ones', () => {
    const disk = [{ label: 'z' }, { label: unknownValue }, { label: 'a' }];
    const values = decodeValues(vmAttributes, encode({ disk }));
    expect(values).toMatchObject({ disks: { z: {}, a: {} } });
    expect(decode(encodeValues(vmAttributes, values))).toMatchObject({ disk });
    const numbered = encode({ disk: [{ label: '1' }] });
    expect(() => decodeValues(vmAttributes, numbered)).toThrow('A label is "1"');
  });

  it('are unknown also with bounds', () => {
    const bytes = encode({ card: [{ host_port: new ExtData(12, Uint8Array.of(0x80)) }] });
    expect(decodeValues(attributes, bytes)).toEqual({ cards: [{ hostPort: unknownValue }] });
  });
});

describe('drift', () => {
  const applied = { tags: ['z', 'a'], nics: [{ mac: 'AB' }], disks: { a: { from: 'x', size: 1 } } };
  const before = { tags: ['a', 'z'], nics: [{ mac: 'ab' }], disks: { a: { size: 1 } } };

  it("keeps the user's form of what has not changed", () => {
    const now = { ...before, nics: [{ mac: 'ab', vlan: 7 }], disks: { a: { size: 2 } } };
    expect(withDrift(applied, before, now)).toEqual({
      tags: ['z', 'a'],
      nics: [{ mac: 'AB', vlan: 7 }],
      disks: { a: { from: 'x', size: 2 } },
    });
  });

  it('shows what was added and removed', () => {
    const now = { nics: [], disks: { b: { size: 3 } } };
    expect(withDrift(applied, before, now)).toEqual(now);
  });
});
