// The options for the settings of a standby VM.

import { type Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { labelRule } from '../../model/names.ts';
import { formatDuration } from '../../model/quantities.ts';
import {
  parseBridges,
  parsePolicies,
  parsePools,
  parseVlans,
} from '../../model/standby/mappings.ts';
import { maxRecoveryPoints, standbyDefaults } from '../../model/standby/standby.ts';
import type { StandbyChange } from '../../schema/standby/standbys.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { defined } from '../shell/settings.ts';
import { listOf, poolOption } from '../values/mapping-options.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';

export function repositoryName(text: string): string {
  if (labelRule.allows(text)) return text;
  throw new InvalidArgumentError(
    'Expected the name of a repository. `holdfast backup repository add` gives it one.',
  );
}

export function withSettingsOptions<
  Args extends unknown[],
  Options extends Record<string, unknown>,
>(command: Command<Args, Options>) {
  const { rpoMs, keep } = standbyDefaults;
  return command
    .option(
      '--rpo <duration>',
      `warn if the copy is older than this (initial value: ${formatDuration(rpoMs)})`,
      durationUpTo(366 * 86_400_000),
    )
    .option(
      '--keep <count>',
      `number of recovery points (initial value: ${keep})`,
      wholeNumber(1, maxRecoveryPoints),
    )
    .option('--bridge <from=to>', 'use another bridge here (repeatable)', listOf(parseBridges))
    .option(
      '--vlan <from=to>',
      'use another VLAN here; none is untagged (repeatable)',
      listOf(parseVlans),
    )
    .addOption(poolOption())
    .option(
      '--policy <[from=]to>',
      'use another storage policy here (repeatable)',
      listOf(parsePolicies),
    )
    .option('--storage <storage>', 'put new disks into this storage');
}

interface SettingsOptions extends Partial<Record<'bridge' | 'vlan' | 'pool' | 'policy', string[]>> {
  readonly from?: string;
  readonly storage?: string;
  readonly rpo?: number;
  readonly keep?: number;
}

export function changeOf({
  from,
  rpo,
  keep,
  bridge,
  vlan,
  pool,
  policy,
  storage,
}: SettingsOptions): StandbyChange {
  return {
    ...defined({ repository: from, rpoMs: rpo, keep, storage }),
    ...(bridge !== undefined && { bridges: parseBridges(bridge.join()) }),
    ...(vlan !== undefined && { vlans: parseVlans(vlan.join()) }),
    ...(pool !== undefined && { pools: parsePools(pool.join()) }),
    ...(policy !== undefined && parsePolicies(policy.join())),
  };
}
