// `holdfast cluster admission`.

import type { Command } from '@commander-js/extra-typings';
import { reserveText } from '../../model/ha/capacity.ts';
import type { AdmissionReply } from '../../schema/cluster/capacity.ts';
import { wholeNumber } from '../shell/arguments.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { pairs } from '../shell/tables.ts';
import { yesOrNo } from '../values/quantity-arguments.ts';

export function addAdmission(cluster: Command, session: Session): void {
  cluster
    .command('admission')
    .description('Show or set how much memory is kept free for failovers')
    .option(
      '--host-failures <count>',
      'number of host failures to keep memory for',
      wholeNumber(0, 63),
    )
    .option('--site-failure <yes|no>', 'also keep memory for the loss of any one site', yesOrNo)
    .choiceOption('--action <action>', 'what becomes of a start that would use the reserve', [
      'warn',
      'refuse',
    ])
    .option('--off', 'keep no reserve')
    .conflicts('hostFailures', 'siteFailure', 'action')
    .note('Restarts by HA are never refused.')
    .examples(
      'holdfast cluster admission',
      'holdfast cluster admission --host-failures 1 --action refuse',
      'holdfast cluster admission --site-failure yes',
      'holdfast cluster admission --off',
    )
    .action(async ({ hostFailures, siteFailure, action, off }) => {
      const change = defined({ hostFailures: off ? 0 : hostFailures, siteFailure, action });
      const isQuestion = Object.keys(change).length === 0;
      const status = await (isQuestion
        ? session.call('GET /v1/cluster/admission')
        : session.call('PATCH /v1/cluster/admission', { body: change }));
      session.print(status, () => admissionText(session.io, status));
    });
}

function admissionText(io: Io, { reserve, problem }: AdmissionReply): string {
  if (reserve === null) return 'Admission control is off.\n';
  return pairs(io, [
    ['Reserve', `memory for ${reserveText(reserve)}`],
    ['Action', reserve.action],
    [
      'State',
      problem === null ? io.style('green', 'holds') : `${io.style('red', 'broken')}: ${problem}`,
    ],
  ]);
}
