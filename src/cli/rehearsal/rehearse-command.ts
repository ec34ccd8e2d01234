// `holdfast cluster rehearse`.

import { writeFile } from 'node:fs/promises';
import type { Command } from '@commander-js/extra-typings';
import type { Scenario } from '../../scenario/scenario.ts';
import type { ClusterModel } from '../../schema/cluster/model.ts';
import { chooseCases, existingTrouble, omissions } from '../../simulator/rehearsal/cases.ts';
import { isPairWord } from '../../simulator/rehearsal/pairs.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import { interruption } from '../shell/process/signals.ts';
import { type Session, withJson } from '../shell/session.ts';
import { counted } from '../shell/texts.ts';
import { rehearsalText, unfinishedRehearsalText } from './rehearsal-text.ts';

export function addRehearse(cluster: Command, shell: Session): void {
  cluster
    .command('rehearse')
    .description('Try failures on a simulated copy of this cluster')
    .argument(
      '[cases...]',
      'host:NAME, site:NAME, site-link:SITE/SITE, delay:SITE/SITE=TIME, maintenance:NAME, vm:NAME, split:ha, split:storage, split:both, split:crossed or reboot; a kind alone, such as host, means all of that kind; FIRST+SECOND is two failures in a row, and pairs is all such pairs that differ (default: all single failures but delay, maintenance and vm)',
    )
    .option('--check', 'exit with status 1 if a protected VM would stay down')
    .option(
      '--export <file>',
      'write the case as a scenario file; without a case, only the cluster',
    )
    .option('--json', 'the same as --output json')
    .note(
      'This changes nothing. The simulation runs on this machine, at the lowest priority. The second failure of a pair comes 2 minutes after the first, or after the time that follows an @.',
    )
    .examples(
      'holdfast cluster rehearse',
      'holdfast cluster rehearse host site --check',
      'holdfast cluster rehearse host:h1+host:h2@30s',
      'holdfast cluster rehearse site-link:east/west delay:east/west=5ms+host@0s',
      'holdfast cluster rehearse pairs',
      'holdfast cluster rehearse host:h1 --export h1.yaml',
    )
    .action(async (wanted, { check = false, export: file, json }) => {
      const session = withJson(shell, json);
      const model = await session.call('GET /v1/cluster/model');
      if (file !== undefined && wanted.length === 0 && !check)
        return exportCluster(session, model, file);
      const ids = chooseCases(model, wanted).map(({ id }) => id);
      if (file !== undefined && ids.length > 1) {
        throw new UsageError('A scenario file holds one case.', `Name one, such as ${ids[0]}.`);
      }
      const { rehearseAll } = await import('./pool.ts');
      let done = 0;
      // Pairs can take long, so Ctrl-C shows those that are done.
      const stop = wanted.some(isPairWord) ? interruption('The rehearsal') : null;
      const rehearsals = await session
        .during(
          `rehearsing ${counted(ids.length, 'case')}`,
          rehearseAll(model, ids, () => (done += 1), stop?.signal),
          () => `${done} done,`,
        )
        .finally(() => stop?.release());
      const cases = rehearsals.map(({ result }) => result);
      if (stop?.signal.aborted === true) {
        if (!session.json) session.io.out(unfinishedRehearsalText(session.io, cases));
        throw stop.signal.reason;
      }
      if (file !== undefined && rehearsals[0] !== undefined)
        await save(rehearsals[0].scenario, file);
      const notes = [...existingTrouble(model), ...omissions(model, wanted)];
      const ok =
        cases.every((it) => it.ok) && model.vms.every((vm) => !vm.isProtected || vm.host !== null);
      session.print(
        { ok, notes, cases },
        () => rehearsalText(session.io, cases, notes) + (file === undefined ? '' : savedText(file)),
      );
      if (check && !ok) throw new AlreadyReported();
    });
}

async function exportCluster(session: Session, model: ClusterModel, file: string): Promise<void> {
  const { scenarioOf } = await import('../../simulator/rehearsal/model-scenario.ts');
  await save(scenarioOf(model), file);
  session.print({ file }, () => savedText(file));
}

async function save(scenario: Scenario, file: string): Promise<void> {
  const { writeScenario } = await import('../../scenario/write.ts');
  await writeFile(file, writeScenario(scenario)).catch((error: Error) => {
    throw new UsageError(`Cannot write ${file}: ${error.message}`);
  });
}

function savedText(file: string): string {
  return `Wrote ${file}, a scenario for \`holdfast sim run\`.\n`;
}
