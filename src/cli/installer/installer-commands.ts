// `holdfast installer ...`: prepare answer files on any machine, and the hidden commands that the installer's image runs.

import { Command } from '@commander-js/extra-typings';
import type { AnswerFile } from '../../installer/answers/answer-file.ts';
import type { Drive } from '../../installer/drives/drives.ts';
import { sizeCell } from '../shell/cells.ts';
import { Interrupted, UsageError } from '../shell/failure.ts';
import { throwMistakes } from '../shell/input.ts';
import type { Session } from '../shell/session.ts';
import { pairs, tableOf, withNotes } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';

export function installerCommands(session: Session) {
  const installer = new Command('installer')
    .description('Prepare the unattended installation of hosts')
    .examples(
      'holdfast installer template > answers.yaml',
      'holdfast installer check answers.yaml',
    );
  addTemplate(installer, session);
  addHardware(installer, session);
  addCheck(installer, session);
  installer
    .command('start', { hidden: true })
    .argument('[file]')
    .action((file) => start(session, file));
  installer
    .command('first-boot', { hidden: true })
    .action(async () => (await import('./first-boot.ts')).firstBoot(session));
  return installer;
}

function addTemplate(installer: Command, session: Session): void {
  installer
    .command('template')
    .description('Print an answer file for a new cluster, with a new join code, to be filled in')
    .examples('holdfast installer template > answers.yaml')
    .action(async () => {
      const { createJoinCode } = await import('../../daemon/join/invitation.ts');
      const { answerTemplate } = await import('../../installer/answers/template.ts');
      session.print({ text: answerTemplate(createJoinCode()) }, ({ text }) => text);
    });
}

async function readHardware() {
  const { readDrives } = await import('../../installer/drives/drives.ts');
  const { readPorts } = await import('../../daemon/network/ports.ts');
  return { drives: await readDrives(), ports: await readPorts() };
}

/** For a drive that its serial number does not name. */
function namingNote({ path, id, serial, sameAs }: Drive): string[] {
  if (sameAs.length > 0) return [`${path} may be the same drive as ${sameAs.join(', ')}.`];
  if (id === null) return [`${path} has no name of its own; choose it at the console.`];
  return id === serial ? [] : [`Name ${path} by its WWN: ${id}`];
}

function tellWarnings(session: Session, answers: AnswerFile): void {
  for (const text of answers.warnings()) session.tell(`warning: ${text}`);
}

function addHardware(installer: Command, session: Session): void {
  installer
    .command('hardware')
    .description("List this machine's drives with what they hold, and its ports")
    .note(
      "An answer file names a drive by its serial number or its WWN, and a port by its MAC address. A drive whose serial number is missing or shared has its WWN below the table. The installer's menu shows this list too.",
    )
    .examples('holdfast installer hardware')
    .action(async () => {
      session.print(await readHardware(), ({ drives, ports }) => {
        const driveTable = tableOf(session.io, drives, (drive) => ({
          DRIVE: drive.path,
          SERIAL: drive.serial ?? '-',
          SIZE: sizeCell(drive.sizeBytes),
          MODEL: drive.model ?? '-',
          HOLDS: drive.contents.join(', ') || '-',
        }));
        const portTable = tableOf(session.io, ports, ({ name, mac, link }) => ({
          PORT: name,
          MAC: mac ?? '-',
          LINK: link,
        }));
        return `${withNotes(driveTable, drives.flatMap(namingNote))}\n${portTable}`;
      });
    });
}

function addCheck(installer: Command, session: Session): void {
  installer
    .command('check')
    .description('Check an answer file, and show what it would install')
    .argument('<file>', 'the answer file, or - for standard input')
    .note(
      'This works on any machine, and changes nothing. It refuses what cannot work, and warns of what seldom does, such as hosts in different VLANs. Only the installer can check that a machine has the drives and ports.',
    )
    .examples('holdfast installer check answers.yaml')
    .action(async (file) => {
      const { readAnswerFile } = await import('../../installer/answers/answer-file.ts');
      const { summaryOf } = await import('../../installer/answers/summary.ts');
      const answers = await readAnswerFile(file).catch(throwMistakes);
      const hosts = answers.hosts();
      const names = hosts.map(({ plan }) => plan.name);
      session.print({ hosts: names, warnings: answers.warnings() }, () => {
        const texts = hosts.map(({ plan, serials }) =>
          pairs(
            session.io,
            summaryOf(plan, serials, ({ mac }) => `${mac}`),
          ),
        );
        return `${texts.join('\n')}\nThe file is valid, and has ${counted(names.length, 'host')}.\n`;
      });
      tellWarnings(session, answers);
    });
}

/** Installs this machine, by the answer file or else by questions. */
async function start(session: Session, file: string | undefined): Promise<void> {
  const { hasTpm, install, runsFromMedium } = await import('../../installer/install.ts');
  if (!runsFromMedium()) {
    throw new UsageError('This command works only on a machine that has booted the installer.');
  }
  const tell = (line: string): void => session.tell(line);
  if (file !== undefined) {
    const { readAnswerFile } = await import('../../installer/answers/answer-file.ts');
    const answers = await readAnswerFile(file);
    const { plan, drives } = answers.forMachine(await readHardware());
    tellWarnings(session, answers);
    return install(plan, drives, tell);
  }
  const { interview } = await import('../../installer/answers/interview.ts');
  const answers = await interview({ ...(await readHardware()), hasTpm: hasTpm() });
  if (answers === null) throw new Interrupted('Nothing was changed.');
  await install(answers.plan, answers.drives, tell);
}
