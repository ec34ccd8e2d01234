// Reads ceph.conf and keyrings on the machine of the CLI. No message quotes them, because both may hold keys.

import { clientConf, isCephKey } from '../../model/storage/ceph-conf.ts';
import { type IniProblem, parseCephIni } from '../../model/storage/ceph-ini.ts';
import { fileLabel, InvalidFile } from '../../yaml/problems.ts';
import { readYamlText } from '../../yaml/text-file.ts';
import { FileError, UsageError } from '../shell/failure.ts';
import { throwMistakes } from '../shell/input.ts';

/** A comment may be in any encoding. */
function read(file: string, what: string): Promise<string> {
  return readYamlText(file, { what, maxBytes: 2 ** 20 }).catch(throwMistakes);
}

function assertNone(file: string, problems: readonly IniProblem[]): void {
  if (problems.length === 0) return;
  const keyed = problems.slice(0, 5).map((problem) => ({ ...problem, key: '' }));
  throw new FileError(new InvalidFile(file, keyed).lines, '');
}

/** Returns only the options that the hosts use, so that nothing else leaves this machine. */
export async function readCephConf(
  file: string,
  user: string,
): Promise<{ readonly text: string; readonly ignored: readonly string[] }> {
  const conf = clientConf(await read(file, 'a ceph.conf'), user);
  assertNone(file, conf.problems);
  return conf;
}

/** The file is a keyring, or only a key, as `ceph auth get-key` prints it. */
export async function readCephKey(file: string, user: string): Promise<string> {
  if (isCephKey(file)) {
    throw new UsageError('--keyring takes a file, not the key.', 'Use - for standard input.');
  }
  const text = await read(file, 'a keyring');
  if (isCephKey(text.trim())) return text.trim();
  // Ceph 16 and older print this line to standard error, and people paste it along.
  // oxlint-disable-next-line holdfast/no-message-matching -- Ceph's output
  const { entries, problems } = parseCephIni(text.replace(/^exported keyring for .*$/m, ''));
  assertNone(file, problems);
  const keys = entries.filter(({ name }) => name === 'key');
  const own = keys.filter(({ section }) => section === `client.${user}`);
  const [entry] = own;
  if (entry === undefined) {
    const others = [...new Set(keys.map(({ section }) => section))].filter((it) => it !== 'global');
    const found = others.length === 0 ? '' : `, only for ${others.slice(0, 5).join(', ')}`;
    throw new UsageError(
      `${fileLabel(file)} has no key for client.${user}${found}.`,
      `Check --user, or get the keyring with \`ceph auth get client.${user}\`.`,
    );
  }
  assertNone(
    file,
    own.flatMap(({ line, value }) => {
      if (!isCephKey(value)) return [{ line, message: 'key: expected a cephx key in base64' }];
      const message = `a second key for client.${user}; the first is on line ${entry.line}`;
      return value === entry.value ? [] : [{ line, message }];
    }),
  );
  return entry.value;
}
