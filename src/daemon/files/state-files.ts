// The small files in `dataDir` that hold a host's view of the cluster. Each is sealed for its name, host and cluster.

import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { hostId } from '../../model/ids.ts';
import { type FileDamage, unseal } from '../../model/primitives/seal.ts';
import { smallFile } from '../../platform/disk/durable-file.ts';
import { SealedFile } from '../../platform/disk/sealed-file.ts';
import { type Members, openMembers } from '../../platform/net/members.ts';
import type { SmallFile } from '../../ports/small-file.ts';
import { statePaths } from '../config.ts';

type StateFileKind = 'members' | 'settings' | 'policies' | 'usedTokens' | 'level';

export interface Owner {
  readonly dataDir: string;
  readonly name: string;
  readonly clusterId: string;
}

export type StateFiles = Readonly<Record<StateFileKind, SmallFile>>;

export const labelOf = (path: string, { clusterId, name }: Owner): string =>
  `${basename(path)} ${clusterId} ${name}`;

const textOf = (path: string): Promise<string | null> =>
  smallFile(path)
    .read()
    .catch(() => null);

type OnDamage = (damage: FileDamage) => void;

export const stateFile = (path: string, owner: Owner, onDamage: OnDamage = () => {}): SmallFile =>
  new SealedFile({ path, label: labelOf(path, owner), onDamage });

/** Checks and repairs the files that exist. */
export async function openStateFiles(owner: Owner, onDamage?: OnDamage): Promise<StateFiles> {
  const paths = statePaths(owner.dataDir);
  const open = (path: string) => stateFile(path, owner, onDamage);
  const files = {
    members: open(paths.members),
    settings: open(paths.settings),
    policies: open(paths.policies),
    usedTokens: open(paths.usedTokens),
    level: open(paths.level),
  };
  // Whoever uses a file that cannot be read gets the error again.
  for (const file of Object.values(files)) await file.read().catch(() => null);
  return files;
}

/** Rejects with `bad-request` if the member list is lost. A list that another host of the cluster has sealed will do. */
export async function openMemberList(owner: Owner, file: SmallFile): Promise<Members> {
  const path = statePaths(owner.dataDir).members;
  if ((await file.read()) === '') {
    const content = sealedByMember((await textOf(path)) ?? '', path, owner);
    if (content === null) {
      throw new HoldfastError('bad-request', `${path} is damaged, and has no good copy`, {
        hint: 'Replace it with the members.json of another host of this cluster, and start the daemon again.',
      });
    }
    await file.write(content);
  }
  return openMembers(path, file);
}

function sealedByMember(text: string, path: string, owner: Owner): string | null {
  for (const [, name = ''] of text.matchAll(/"name": "(.+)"/g)) {
    const { kind, content } = unseal(text, labelOf(path, { ...owner, name }));
    if (kind === 'sealed') return content;
  }
  return null;
}

/** Seals the member list as it is, after an operator has edited it. Resolves with its path. */
export async function acceptMemberList(owner: Owner): Promise<string> {
  const path = statePaths(owner.dataDir).members;
  if ((await openMembers(path)).get(hostId(owner.name)) === undefined)
    throw new HoldfastError('bad-request', `${path} has no entry for ${owner.name}`);
  const text = await readFile(path, 'utf8');
  await stateFile(path, owner).write(`${text.trimEnd()}\n`);
  return path;
}
