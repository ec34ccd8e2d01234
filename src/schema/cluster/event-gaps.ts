// The schema of the hosts whose events a reply may lack.

import { Type } from 'typebox';
import { gapReasons } from '../../model/monitoring/history.ts';
import { closed, field, numberOrNull, text, texts } from '../common.ts';

export const Gap = closed({
  host: text('Name of the host.'),
  reason: field(
    Type.Enum([...gapReasons, 'olderRelease', 'upgradePending']),
    '`incomplete`: it answered, but cannot use all its files. `olderRelease` and `upgradePending` are no longer sent.',
  ),
  copiesOn: texts('The hosts whose copies of its events were searched.'),
  copiedUntil: numberOrNull('The time of the last event in those copies.'),
  text: text('The same as a sentence.'),
});

export const gaps = field(Type.Array(Gap), 'The hosts whose events may be missing.');
