// The early read of a takeover gives a record a new ballot, so it must leave out what this host may not change.

import { expect, it } from 'vitest';
import { ballot, namespace, namespaceId, vm } from '../../../test/support/records.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import { createDirectory } from '../directory/directory.ts';
import { Takeovers } from './takeovers.ts';

it.each([
  { refusal: null, expected: [namespaceId] },
  { refusal: new HoldfastError('inaccessible', 'Its votes have retreated'), expected: [] },
])('reads only records that this host may change ($expected)', ({ refusal, expected }) => {
  const directory = createDirectory();
  directory.update({ record: namespace(1), ballot: ballot(1) });
  const read: ObjectId[] = [];
  const change = ({ object }: { object: ObjectId }) => void read.push(object);
  new Takeovers(directory, { change }, () => refusal).prepare(vm);
  expect(read).toEqual(expected);
});
