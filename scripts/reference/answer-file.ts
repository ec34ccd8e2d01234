// docs/reference/answer-file.md: the keys of the installer's answer file.

import { answerSchema } from '../../src/installer/answers/schema.ts';
import { keysOf, keyTable, valueTypes } from './keys.ts';
import { page } from './markdown.ts';

export function answerFilePage(): string {
  const keys = keysOf(answerSchema);
  const isOfHost = ({ path }: { path: string }): boolean => path.startsWith('hosts');
  return page('Answer file', 'src/installer/answers/schema.ts', [
    'An answer file lets [the installer](../operating/installer.md#install-without-questions) work without questions. [File syntax](file-syntax.md) has the rules for encodings, values and errors.',
    valueTypes.name,
    '## For all hosts',
    'A file needs `cluster` or `join`, unless each host has a `token`. It also needs `sshKeys` or a password.',
    keyTable(keys.filter((key) => !isOfHost(key))),
    '## For each host',
    keyTable(keys.filter(isOfHost)),
  ]);
}
