// A copy of a backup gets a new id, because prunes rely on an id never being used twice, not even after a failure.

import type { BackupHeader } from './backup.ts';

/** The same for a backup and all its copies. */
export const originOf = ({ vm, createdAt }: BackupHeader): string => `${vm}@${createdAt}`;
