// Seals the small files that a release before 0.6.0 has written. Those releases can still read them.

import { unseal } from '../../model/primitives/seal.ts';
import { smallFile } from '../../platform/disk/durable-file.ts';
import { statePaths } from '../config.ts';
import { labelOf, type Owner, stateFile } from '../files/state-files.ts';
import { floorOfData } from './data-level.ts';

/** From this floor on, every small file has a seal, so one without is damaged. */
const sealedFloor = 5;

/** A file without a seal replaces its copy, which is from before a rollback. */
export async function sealOldFiles(owner: Owner): Promise<void> {
  if ((await floorOfData(owner.dataDir)) >= sealedFloor) return;
  const { members, settings, policies, usedTokens, level } = statePaths(owner.dataDir);
  // Without a level file and a store, only the member list shows that the data is old. So it is sealed last.
  for (const path of [level, settings, policies, usedTokens, members]) {
    const { kind, content } = unseal(await smallFile(path).read(), labelOf(path, owner));
    if (kind === 'unsealed') await stateFile(path, owner).write(content);
  }
}
