// Adds the used space and its growth to the lists of VMs, disks and projects.

import { Option } from '@commander-js/extra-typings';
import { type ApiClient, ApiError } from '../../api/client/client.ts';
import { growthText } from '../../model/monitoring/growth-text.ts';
import type { SpaceFigures, UsedSpaceReply } from '../../schema/storage/used-space.ts';
import { type Cell, sizeCell } from '../shell/cells.ts';

export type Used = Pick<SpaceFigures, 'usedBytes' | 'growthBytes'>;

const sortKeys = { used: 'usedBytes', growth: 'growthBytes' } as const;

export const usedNote =
  'USED is one copy of the data, with that of snapshots. GROWTH is its change in the last 30 days, or since the host has records.';

export function sortOption() {
  return new Option('--sort <by>', 'put the largest first').choices(['used', 'growth'] as const);
}

/** A list is worth showing without these figures, so a refusal gives none. */
export async function usedSpaceOf(client: ApiClient, vm?: string): Promise<UsedSpaceReply> {
  return client.call('GET /v1/used-space', { query: { vm } }).catch((error: unknown) => {
    if (!(error instanceof ApiError)) throw error;
    return { growthSince: null, vms: [], projects: [] };
  });
}

export function withUsed<Item>(
  items: readonly Item[],
  figuresOf: (item: Item) => Used | undefined,
  sort: keyof typeof sortKeys | undefined,
): (Item & Used)[] {
  const all = items.map((item) => {
    const { usedBytes = null, growthBytes = null } = figuresOf(item) ?? {};
    return { ...item, usedBytes, growthBytes };
  });
  if (sort === undefined) return all;
  const rank = (one: Used): number => one[sortKeys[sort]] ?? Number.MIN_SAFE_INTEGER;
  return all.sort((a, b) => rank(b) - rank(a));
}

/** Returns the cells of a row. A column in which nothing is known is left out. */
export function usedCells(all: readonly Used[]): (one: Used) => Record<string, Cell> {
  const hasUsed = all.some(({ usedBytes }) => usedBytes !== null);
  const hasGrowth = all.some(({ growthBytes }) => growthBytes !== null);
  return ({ usedBytes, growthBytes }) => ({
    ...(hasUsed && { USED: sizeCell(usedBytes) }),
    ...(hasGrowth && { GROWTH: sizeCell(growthBytes, growthText) }),
  });
}
