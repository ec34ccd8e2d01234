// `holdfast backup repository add|list|check|set|change-key|remove`.

import { type Command, Option } from '@commander-js/extra-typings';
import { ApiError } from '../../../api/client/client.ts';
import { isBucket, maxLockDays } from '../../../model/backup/named-repository.ts';
import type {
  RepositoryCheckReply,
  RepositorySavedReply,
} from '../../../schema/backup/repositories.ts';
import { plainName, wholeNumber } from '../../shell/arguments.ts';
import { confirmLoss } from '../../shell/confirm.ts';
import { UsageError } from '../../shell/failure.ts';
import { readInput } from '../../shell/input.ts';
import type { Session } from '../../shell/session.ts';
import { defined, withHome } from '../../shell/settings.ts';
import { showReply } from '../../shell/watch.ts';
import { pendingText, printSaved } from '../../tables/pending.ts';
import { hostPath } from '../repository-options.ts';
import { directAccess, withS3Options } from './access-options.ts';
import { checkText, repositoryTable } from './named-text.ts';
import { readCredentials, readKeyFile } from './secret-files.ts';

const nameHelp = 'name of the repository';
const keepTheKey = 'Keep a copy of the key outside the cluster: without it, the backups are lost.';

const lockDaysOption = () =>
  new Option(
    '--lock-days <days>',
    'protect new backups with S3 Object Lock for this long; 0: no lock',
  ).argParser(wholeNumber(0, maxLockDays));

export function addNamedRepositoryCommands(backup: Command, session: Session): void {
  const group = backup
    .command('repository')
    .description('Give a repository a name, with its location, key and credentials')
    .examples('holdfast backup repository list');
  addAdd(group, session);
  addViews(group, session);
  addSet(group, session);
  addChangeKey(group, session);
  addRemove(group, session);
}

function addAdd(group: Command, session: Session): void {
  withS3Options(group.command('add'))
    .description('Add a directory or a bucket, and check it from every host')
    .argument('<name>', `${nameHelp}: lower-case letters, digits, hyphens`, plainName)
    .argument('<location>', 'a directory that all hosts mount, or s3://BUCKET/PREFIX')
    .addOption(lockDaysOption())
    .option('--key-file <file>', 'the key that encrypts the repository', withHome)
    .option('--new-repository', 'create the repository even where the cluster misses one')
    .note(
      'A new or empty location becomes a repository. The files are read here; the hosts need no copy. Without --credentials-file, the credentials come from the environment.',
    )
    .examples(
      'holdfast backup repository add nas /mnt/backup --key-file backup.key',
      'holdfast backup repository add offsite s3://backups/prod --endpoint https://s3.example.com \\',
      '    --credentials-file s3.env --key-file backup.key --lock-days 30',
    )
    .action(async (name, given, { lockDays, newRepository, ...options }) => {
      const {
        path: location,
        s3,
        ...more
      } = await directAccess(session.io, await locationOf(session, given), options);
      const body = {
        name,
        location,
        newRepository,
        ...s3,
        ...more,
        ...(lockDays ? { lockDays } : {}),
      };
      const saved = await session.during(
        'opening the repository',
        session.call('POST /v1/backup-repositories', { body }),
      );
      await reportWithCheck(
        session,
        saved,
        `Added repository ${name}. ${saved.encrypted ? keepTheKey : 'It is not encrypted.'}`,
      );
    });
}

function addViews(group: Command, session: Session): void {
  group
    .command('list')
    .description('List the named repositories')
    .examples('holdfast backup repository list')
    .action(() => showReply(session, { text: repositoryTable }, 'GET /v1/backup-repositories'));
  group
    .command('check')
    .description('Try to read and write a repository from every host')
    .argument('<repository>', nameHelp, plainName)
    .note('It fails if a host cannot. `holdfast backup verify` checks the data of the backups.')
    .examples('holdfast backup repository check nas')
    .action(async (repository) => {
      const result = await check(session, repository);
      session.print(result, () => checkText(session.io, result));
      if (result.ok) return;
      throw new ApiError({
        code: 'repository-unusable',
        message: `Not every host can use repository ${repository}`,
        todo: '',
      });
    });
}

function addSet(group: Command, session: Session): void {
  withS3Options(group.command('set'))
    .description("Change a repository's credentials, limits or location")
    .argument('<repository>', nameHelp, plainName)
    .option('--no-virtual-host', 'reach the bucket at ENDPOINT/BUCKET again')
    .option('--no-ca-file', "trust the system's CAs again")
    .option('--credentials-from-env', 'take new credentials from the environment')
    .conflicts('credentialsFile')
    .addOption(lockDaysOption())
    .option('--location <location>', 'where the repository has moved to')
    .option('--key-file <file>', 'its present key, if another cluster has changed that', withHome)
    .note(
      'What you leave out stays. Nothing is saved unless the result opens the same repository. Running tasks keep the old settings.',
    )
    .examples('holdfast backup repository set offsite --credentials-file new.env --bandwidth 20MiB')
    .action(async (repository, options) => {
      const { location, keyFile, caFile, credentialsFile, lockDays, bandwidth } = options;
      const hasCredentials = credentialsFile !== undefined || options.credentialsFromEnv;
      const body = defined({
        location: location && (await locationOf(session, location)),
        key: keyFile && (await readKeyFile(keyFile)),
        endpoint: options.endpoint,
        region: options.region,
        virtualHost: options.virtualHost,
        ...(hasCredentials && (await readCredentials(session.io, credentialsFile))),
        caCertificate: caFile === false ? null : caFile && (await readInput('A CA file', caFile)),
        lockDays: lockDays === 0 ? null : lockDays,
        maxBytesPerSecond: bandwidth === 0 ? null : bandwidth,
      });
      if (Object.keys(body).length === 0) throw new UsageError('Give at least one setting.');
      const saved = await session.during(
        'opening the repository',
        session.call('PATCH /v1/backup-repositories/:repository', { repository, body }),
      );
      await reportWithCheck(session, saved, `Changed repository ${repository}.`);
    });
}

function addChangeKey(group: Command, session: Session): void {
  group
    .command('change-key')
    .description('Give an encrypted repository a new key, without rewriting its data')
    .argument('<repository>', nameHelp, plainName)
    .requiredOption('--key-file <file>', 'the new key', withHome)
    .note(
      'All its backups then need the new key, also in other clusters. Repeat the command if it was interrupted.',
    )
    .examples('holdfast backup repository change-key nas --key-file new.key')
    .action(async (repository, { keyFile }) => {
      const body = { key: await readKeyFile(keyFile) };
      const saved = await session.call('PUT /v1/backup-repositories/:repository/key', {
        repository,
        body,
      });
      printSaved(session, saved, `Changed the key of repository ${repository}. ${keepTheKey}`);
    });
}

function addRemove(group: Command, session: Session): void {
  group
    .command('remove')
    .description('Forget a repository that no schedule uses; its backups stay')
    .argument('<repository>', nameHelp, plainName)
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .examples('holdfast backup repository remove nas')
    .action(async (repository, { yes }) => {
      const question = `Forget repository ${repository}, with its key and credentials`;
      if (!yes) await confirmLoss(session.io, 'backup repository remove', question);
      const saved = await session.call('DELETE /v1/backup-repositories/:repository', {
        repository,
      });
      printSaved(session, saved, `Removed repository ${repository}. Its backups stay.`);
    });
}

async function locationOf(session: Session, text: string): Promise<string> {
  if (isBucket(text)) return text;
  if (text.includes('://')) throw new UsageError('Expected a directory, or s3://BUCKET/PREFIX.');
  return hostPath(text, await session.isRemote());
}

function check(session: Session, repository: string): Promise<RepositoryCheckReply> {
  return session.during(
    'checking from every host',
    session.call('POST /v1/backup-repositories/:repository/check', { repository }),
  );
}

/** A failed check is only a warning: one host that can read the repository is enough for a restore. */
async function reportWithCheck(
  session: Session,
  saved: RepositorySavedReply,
  text: string,
): Promise<void> {
  const { io } = session;
  const result = await check(session, saved.name);
  session.print(
    { ...saved, ...result },
    () => `${text}\n${pendingText(io, saved)}\n${checkText(io, result)}`,
  );
  if (!result.ok)
    session.tell('warning: A host that fails the check cannot back up its VMs there.');
}
