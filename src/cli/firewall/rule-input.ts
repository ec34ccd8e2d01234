// Firewall rules from a command line or a file, and the place in them of a value that the cluster refuses.

import type { FirewallRule } from '../../model/network/firewall.ts';
import { firewallLimits } from '../../model/network/firewall-group.ts';
import { parseRule, ruleSyntax } from '../../model/network/rule-text.ts';
import { fileLabel } from '../../yaml/problems.ts';
import { describeError, FileError, UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';

export interface GivenRule {
  readonly rule: FirewallRule;
  /** Begins a sentence about a mistake in it. */
  readonly place: string;
}

const hint = `A rule is: ${ruleSyntax}`;

const mistakesShown = 10;

function assertFew(count: number, source: string): void {
  const { rulesPerGroup, groupsPerCard } = firewallLimits;
  if (count <= rulesPerGroup) return;
  throw new UsageError(
    `${source} has ${count} rules, and a group has at most ${rulesPerGroup}.`,
    `Put several ports or addresses into one rule, or use more groups: a card can have ${groupsPerCard}.`,
  );
}

export function givenRule(text: string): GivenRule {
  const [rule, place] = [parseRule(text), `Rule "${text}"`];
  if (typeof rule === 'string') throw new UsageError(`${place}: ${rule}.`, hint);
  return { rule, place };
}

export async function givenRules(options: {
  rule?: string[];
  file?: string;
}): Promise<GivenRule[]> {
  const { rule = [], file } = options;
  assertFew(rule.length, 'The command');
  if (file === undefined) return rule.map(givenRule);
  const text = await readInput('The file of rules', file);
  const lines = [...text.split('\n').entries()].filter(([, line]) => !/^\s*(#|$)/.test(line));
  assertFew(lines.length, fileLabel(file));
  const rules: GivenRule[] = [];
  const mistakes: string[] = [];
  for (const [at, line] of lines) {
    const [parsed, place] = [parseRule(line), `${fileLabel(file)}:${at + 1}`];
    if (typeof parsed === 'string') mistakes.push(`${place}: ${parsed}`);
    else rules.push({ rule: parsed, place });
  }
  const more = mistakes.splice(mistakesShown).length;
  if (more > 0) mistakes.push(`${fileLabel(file)}: and ${more} more`);
  if (mistakes.length > 0) throw new FileError(mistakes, hint);
  return rules;
}

/** For `catch`: names the rule as the user wrote it, instead of its key in the request. */
export function blaming(rules: readonly GivenRule[]): (error: unknown) => never {
  return (error) => {
    const { details } = describeError(error);
    if (details?.kind !== 'invalid-field') throw error;
    const [key, inner] = details.path;
    if (inner === 'position') throw new UsageError(`--at: ${details.problem}.`, '');
    const given = key === 'rules' ? rules[Number(inner)] : inner === 'rule' ? rules[0] : undefined;
    if (given === undefined) throw error;
    throw new UsageError(`${given.place}: ${details.problem}.`, hint);
  };
}
