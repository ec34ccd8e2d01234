// `holdfast ldap ...`: the login with Active Directory or LDAP.

import { Command } from '@commander-js/extra-typings';
import { formatDuration } from '../../model/quantities.ts';
import { keepsBindPassword, ldapLimits } from '../../model/settings/ldap.ts';
import { roleGroupPairs } from '../../model/settings/sign-in-lists.ts';
import type { LdapFinding, LdapReply, LdapRequestBody } from '../../schema/access/ldap.ts';
import { isInteractive } from '../shell/confirm.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { pairs } from '../shell/tables.ts';
import { showReply } from '../shell/watch.ts';
import { printSaved } from '../tables/pending.ts';
import { durationBetween } from '../values/quantity-arguments.ts';
import { readPassword } from './prompts.ts';
import { groupsNote, roleGroupsOf } from './role-groups.ts';

export function ldapCommands(session: Session): Command {
  const group = new Command('ldap')
    .description('Configure the login with Active Directory or LDAP')
    .examples('holdfast ldap show', 'holdfast ldap test alice');

  group
    .command('show')
    .description('Show the LDAP directory, and the roles of its groups')
    .examples('holdfast ldap show')
    .action(() => showReply(session, { text: ldapText }, 'GET /v1/ldap'));

  setCommand(group).action(async (options) => {
    const { io } = session;
    const saved = await session.call('PATCH /v1/ldap', { body: await changeOf(session, options) });
    const problems = findingsText(
      io,
      saved.findings.filter(({ result }) => result !== 'ok'),
    );
    const text = ldapText(io, saved) + (problems && `\nThe settings are saved, but:\n${problems}`);
    printSaved(session, saved, text.trimEnd());
  });

  group
    .command('test')
    .description('Try each server and each group that has a role, and say what is wrong')
    .argument('[user]', 'also look up the state, the groups and the roles of this account')
    .note('The host that answers makes the connections. The exit status is 1 if a check fails.')
    .examples('holdfast ldap test', 'holdfast ldap test alice')
    .action(async (account) => {
      const test = await session.call('POST /v1/ldap/test', { body: defined({ account }) });
      session.print(test, () => `From ${test.host}:\n${findingsText(session.io, test.findings)}`);
      if (test.findings.some(({ result }) => result === 'failed')) throw new AlreadyReported();
    });

  group
    .command('off')
    .description('Forget the LDAP directory, and end the logins and API tokens of its users')
    .examples('holdfast ldap off')
    .action(async () => {
      const saved = await session.call('DELETE /v1/ldap');
      printSaved(session, saved, 'The LDAP login is off.');
    });
  return group;
}

function setCommand(group: Command) {
  const { minGraceMs, maxGraceMs, defaultGraceMs } = ldapLimits;
  return group
    .command('set')
    .description('Turn the LDAP login on, or change its settings')
    .option(
      '--servers <urls...>',
      'each as ldaps://HOST, or ldap://HOST for StartTLS; several for failover',
    )
    .option('--ca-file <file>', 'trust only this CA for the servers, in PEM')
    .option('--public-ca', "trust the system's CAs again")
    .conflicts('caFile')
    .option(
      '--bind-dn <dn>',
      'the account with which the cluster searches; in Active Directory also USER@DOMAIN',
    )
    .option(
      '--bind-password-file <file>',
      'read its password from this file, or from standard input with - (default: ask)',
    )
    .option('--base-dn <dn>', 'where accounts are searched')
    .option('--admins <groups...>', 'the groups with the role admin')
    .option('--operators <groups...>', 'the groups with the role operator')
    .option('--viewers <groups...>', 'the groups with the role viewer')
    .option(
      '--group-base-dn <dn>',
      'where groups are searched (initial value: the domain in Active Directory, otherwise the base DN)',
    )
    .option(
      '--user-attribute <name>',
      'the attribute with the login name (initial value: sAMAccountName in Active Directory, otherwise uid)',
    )
    .option('--user-filter <filter>', 'an LDAP filter that accounts must match')
    .option(
      '--grace <duration>',
      `how long logins and tokens keep working while the directory is down (initial value: ${formatDuration(defaultGraceMs)})`,
      durationBetween(minGraceMs, maxGraceMs),
    )
    .note(
      `Settings that you leave out stay as they are, and '' resets a list of groups or an optional text. A change of the connection or the search is saved only if it works with some server. A new server, CA or bind DN needs the bind password again.\n\n${groupsNote}`,
    )
    .examples(
      'holdfast ldap set --servers ldaps://dc1.example.com --ca-file ca.crt --bind-dn holdfast@example.com --base-dn DC=example,DC=com --admins ops',
      "holdfast ldap set --viewers 'Domain Users'",
    );
}

type SetOptions = ReturnType<ReturnType<typeof setCommand>['opts']>;

async function changeOf(session: Session, options: SetOptions): Promise<LdapRequestBody> {
  const { io } = session;
  const { caFile, bindPasswordFile, bindDn, baseDn } = options;
  const { directory } = await session.call('GET /v1/ldap');
  if (directory === null && !(options.servers && bindDn && baseDn))
    throw new UsageError('The first set-up needs --servers, --bind-dn and --base-dn.');
  const orNull = (text?: string) => (text === '' ? null : text);
  const change = defined({
    servers: options.servers?.flatMap((list) => list.split(',')),
    ca: options.publicCa ? null : caFile && (await readInput('The CA file', caFile)),
    bindDn,
    baseDn,
    groupBaseDn: orNull(options.groupBaseDn),
    userAttribute: orNull(options.userAttribute),
    userFilter: orNull(options.userFilter),
    graceMs: options.grace,
    groups: roleGroupsOf(io, options, directory?.groups),
  });
  if (bindPasswordFile === undefined) {
    if (directory && keepsBindPassword(directory, { ...directory, ...change })) return change;
    if (!isInteractive(io))
      throw new UsageError(
        'A new server, CA or bind DN needs the bind password.',
        'Give --bind-password-file.',
      );
  }
  const bindPassword = await readPassword(io, 'Bind password', bindPasswordFile);
  if (bindPassword === '') throw new UsageError('The bind password is empty.', '');
  return { ...change, bindPassword };
}

function findingsText(io: Io, findings: readonly LdapFinding[]): string {
  return pairs(
    io,
    findings.map(({ result, text, hint }) => [result, hint === '' ? text : [text, hint]]),
  );
}

function ldapText(io: Io, { directory }: LdapReply): string {
  if (directory === null) return 'The LDAP login is off. Turn it on with `holdfast ldap set`.\n';
  return pairs(io, [
    [
      'Servers',
      directory.servers.map((url) => (url.startsWith('ldap:') ? `${url} (StartTLS)` : url)),
    ],
    ['CA', directory.ca === null ? "the system's" : 'private'],
    ['Bind DN', directory.bindDn],
    ['Base DN', directory.baseDn],
    ['Group base DN', directory.groupBaseDn],
    ['User attribute', directory.userAttribute],
    ['User filter', directory.userFilter],
    ...roleGroupPairs(directory.groups),
    ['Grace period', formatDuration(directory.graceMs)],
  ]);
}
