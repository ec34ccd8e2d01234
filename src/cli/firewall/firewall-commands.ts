// `holdfast firewall ...`: groups of firewall rules.

import { Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { firewallLimits } from '../../model/network/firewall-group.ts';
import { ruleSyntax, ruleText } from '../../model/network/rule-text.ts';
import { counted } from '../../model/text/counted.ts';
import { printable } from '../../model/text/printable.ts';
import type { Infer } from '../../schema/common.ts';
import type { FirewallGroupChangeSchema } from '../../schema/network/firewall.ts';
import { describeError, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { textLines } from '../shell/tables.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { changeText, printSaved } from '../tables/pending.ts';
import { addCardCommands } from './card-commands.ts';
import { groupTable, groupText, reachText } from './firewall-text.ts';
import { addOrphanCommands } from './orphan-commands.ts';
import { blaming, type GivenRule, givenRule, givenRules } from './rule-input.ts';

type Change = Infer<typeof FirewallGroupChangeSchema>;

const syntaxNote = `A rule is: ${ruleSyntax}. PROTOCOL is tcp, udp, icmp or proto=NUMBER. Lists have commas.`;

function position(text: string): number {
  const max = firewallLimits.rulesPerGroup;
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  throw new InvalidArgumentError(`Expected the position of a rule, from 1 to ${max}.`);
}

function groupCommand(parent: Command, verb: string) {
  return parent.command(verb).argument('<firewall-group>', 'name of the group');
}

function rulesCommand(parent: Command, verb: string) {
  const more = (one: string, before: string[] = []) => [...before, one];
  return groupCommand(parent, verb)
    .option('--rule <rule>', 'a rule; repeat the option for more', more)
    .option('-f, --file <file>', 'a file with one rule on each line, or - for standard input')
    .conflicts('rule')
    .note(syntaxNote);
}

export function firewallCommands(session: Session): Command {
  const firewall = new Command('firewall')
    .description('Manage groups of firewall rules for network cards')
    .examples(
      "holdfast firewall create http --rule 'in allow tcp 80,443'",
      'holdfast firewall attach http web',
    );
  addViewCommands(firewall, session);

  rulesCommand(firewall, 'create')
    .description('Create a firewall group')
    .option('--project <project>', "only this project's VMs may use it, and its operators edit it")
    .examples("holdfast firewall create ssh --rule 'in allow tcp 22 from 192.0.2.0/24'")
    .action(async (name, options) => {
      const given = await givenRules(options);
      const body = { name, project: options.project, rules: given.map(({ rule }) => rule) };
      const saved = await session.call('POST /v1/firewall-groups', { body }).catch(blaming(given));
      const text = `Created firewall group ${name} with ${counted(given.length, 'rule')}. Attach it with \`holdfast firewall attach ${name} VM\`.`;
      printSaved(session, saved, text);
    });

  addEditCommands(firewall, session);
  addCardCommands(firewall, session);
  addOrphanCommands(firewall, session);

  groupCommand(firewall, 'remove')
    .description('Remove a firewall group that no card has')
    .examples('holdfast firewall remove ssh')
    .action(async (group) => {
      const saved = await session.call('DELETE /v1/firewall-groups/:group', { group });
      const text = `Removed firewall group ${saved.name}.`;
      printSaved(session, saved, text);
    });
  return firewall;
}

function addViewCommands(firewall: Command, session: Session): void {
  const { io } = session;
  firewall
    .command('list')
    .description('List the firewall groups')
    .examples('holdfast firewall list')
    .action(async () => {
      const groups = await session.call('GET /v1/firewall-groups');
      const orphans = session.json ? [] : await session.call('GET /v1/firewall-orphans');
      session.print(groups, () => groupTable(io, groups, orphans));
    });

  groupCommand(firewall, 'show')
    .description("Show a group's rules with their counters, and its VMs")
    .addOption(watchOption())
    .examples('holdfast firewall show http')
    .action(async (name, { watch }) => {
      async function load() {
        const group = await session.call('GET /v1/firewall-groups/:group', { group: name });
        const counters = await session
          .call('GET /v1/firewall-groups/:group/counters', { group: group.id })
          .catch((error: unknown) => {
            if (describeError(error).code !== 'forbidden') throw error;
            return null;
          });
        return { ...group, counters };
      }
      await showView(session, { watch, load, text: (group) => groupText(io, group) });
    });

  groupCommand(firewall, 'export')
    .description("Print a group's rules as a file for `firewall set`")
    .option('--for-apply', 'print the whole group as a file for `holdfast apply`')
    .examples('holdfast firewall export http')
    .action(async (group, { forApply }) => {
      const { name, project, rules } = await session.call('GET /v1/firewall-groups/:group', {
        group,
      });
      const lines = rules.map(ruleText);
      if (!forApply) return session.print(rules, () => textLines(lines));
      const { stringify } = await import('yaml');
      const file = { firewallGroups: [{ name, ...(project && { project }), rules: lines }] };
      session.print(file, () => stringify(file, { lineWidth: 0 }));
    });
}

function addEditCommands(firewall: Command, session: Session): void {
  const { io } = session;
  async function change(
    group: string,
    body: Change,
    text: string,
    { given = [], condition }: { given?: GivenRule[]; condition?: { etag: string } } = {},
  ): Promise<void> {
    const saved = await session
      .call('PATCH /v1/firewall-groups/:group', { group, body: body ?? {} }, condition)
      .catch(blaming(given));
    session.print(saved, () => changeText(io, text, saved) + reachText(io, saved));
  }

  groupCommand(firewall, 'add-rule')
    .description('Add a rule to a firewall group')
    .argument('<rule...>', 'the words of the rule')
    .option('--at <position>', 'its position, from 1 (default: the end)', position)
    .option('--comment <text>', 'a note for people')
    .note(syntaxNote)
    .examples('holdfast firewall add-rule http in drop from 198.51.100.0/24 --at 1')
    .action(async (group, words, { at, comment }) => {
      const given = givenRule(words.join(' '));
      const rule = { ...given.rule, ...(comment && { comment }) };
      const addRule = { rule, ...(at && { position: at }) };
      await change(group, { addRule }, `Added the rule to firewall group ${group}.`, {
        given: [given],
      });
    });

  groupCommand(firewall, 'remove-rule')
    .description('Remove a rule from a firewall group')
    .argument('<position>', 'the position that `firewall show` gives it', position)
    .examples('holdfast firewall remove-rule http 1')
    .action(async (name, removeRule) => {
      const condition = { etag: '' };
      const group = await session.call(
        'GET /v1/firewall-groups/:group',
        { group: name },
        condition,
      );
      const rule = group.rules[removeRule - 1];
      if (rule === undefined)
        throw new UsageError(
          `Firewall group ${name} has ${counted(group.rules.length, 'rule')}.`,
          '',
        );
      const text = `Removed from firewall group ${name}: ${printable(ruleText(rule))}`;
      await change(group.id, { removeRule }, text, { condition });
    });

  rulesCommand(firewall, 'set')
    .description('Replace all rules of a firewall group')
    .option('--empty', 'remove all its rules')
    .conflicts('rule', 'file')
    .examples('holdfast firewall set http --file http.rules')
    .action(async (group, options) => {
      const given = await givenRules(options);
      // An empty file is more often the output of a failed command than a wish.
      if (given.length === 0 && !options.empty)
        throw new UsageError('No rule was given.', 'To remove all rules, give --empty.');
      const text = `Firewall group ${group} now has ${counted(given.length, 'rule')}.`;
      await change(group, { rules: given.map(({ rule }) => rule) }, text, { given });
    });

  groupCommand(firewall, 'rename')
    .description('Rename a firewall group, which its cards keep')
    .argument('<new-name>', 'its new name')
    .examples('holdfast firewall rename http www')
    .action((group, name) =>
      change(group, { name }, `Renamed firewall group ${group} to ${name}.`),
    );
}
