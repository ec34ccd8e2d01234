// The small files in `dataDir` that hold a host's view of the cluster. Each is sealed for its name, host and cluster.
// Until the floor locks out the releases without seals, a file may have lost its seal in a rollback, and gets a new one.

import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { parseLevelFile } from '../../model/feature-level.ts';
import { hostId } from '../../model/ids.ts';
import { hasFeature } from '../../model/older-releases.ts';
import { copyOf, type FileDamage, unseal } from '../../model/primitives/seal.ts';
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

const labelOf = (path: string, { clusterId, name }: Owner): string =>
  `${basename(path)} ${clusterId} ${name}`;

const textOf = (path: string): Promise<string | null> =>
  smallFile(path)
    .read()
    .catch(() => null);

/** Checks, repairs and seals the files that exist. */
export async function openStateFiles(
  owner: Owner,
  onDamage: (damage: FileDamage) => void = () => {},
): Promise<StateFiles> {
  const paths = statePaths(owner.dataDir);
  const levels = await Promise.all([paths.level, copyOf(paths.level)].map(textOf));
  const floor = Math.max(...levels.map((text) => parseLevelFile(text ?? '')?.floor ?? 0));
  const needsSeal = hasFeature(floor, 'sealedFiles');
  const open = (path: string) =>
    new SealedFile({ path, label: labelOf(path, owner), needsSeal, onDamage });
  const others = {
    members: open(paths.members),
    settings: open(paths.settings),
    policies: open(paths.policies),
    usedTokens: open(paths.usedTokens),
  };
  const level = open(paths.level);
  // Whoever uses a file that cannot be read gets the error again.
  for (const file of [...Object.values(others), level]) await file.read().catch(() => null);
  return {
    ...others,
    level: {
      read: () => level.read(),
      // The saved floor makes seals mandatory, so it waits for those that a full device has postponed.
      async write(content) {
        for (const file of Object.values(others)) await file.ensureSealed();
        await level.write(content);
      },
    },
  };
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
  const label = labelOf(path, owner);
  const file = new SealedFile({ path, label, needsSeal: false, onDamage: () => {} });
  await file.write(`${text.trimEnd()}\n`);
  return path;
}
