// Reads the chain FORWARD of the table `filter` from the output of iptables-save(8).

import { append } from '../../../model/primitives/multimap.ts';
import {
  type Condition,
  type ForwardChain,
  hasProtocol,
  hasState,
  type IpVersion,
  isNamed,
  not,
  type Rule,
  unknown,
  type Verdict,
} from './chains.ts';

function conditionOf(option: string, value: string): Condition {
  if (option === '-i' || option === '-o') return (packet) => isNamed(value, '+', packet);
  if (option === '-p') return () => hasProtocol([value]);
  if (option === '--ctstate' || option === '--state') return () => hasState(value.split(','));
  const hasNoOwnEffect = option === '-m' ? /^(comment|conntrack|state)$/.test(value) : false;
  return hasNoOwnEffect || option === '--comment' ? () => true : unknown;
}

/** Null: the packet goes on. */
function verdictOf(
  option: string,
  target: string,
  chains: ReadonlyMap<string, unknown>,
): Verdict | null {
  if (chains.has(target)) return { kind: option === '-g' ? 'goto' : 'jump', chain: target };
  if (target === 'DROP' || target === 'REJECT') return { kind: 'drop' };
  if (target === 'RETURN') return { kind: 'return' };
  return /^(LOG|NFLOG|MARK|TCPMSS)$/.test(target) ? null : { kind: 'accept' };
}

function ruleOf(words: readonly string[], chains: ReadonlyMap<string, unknown>): Rule | null {
  const conditions: Condition[] = [];
  for (const [at, word] of words.entries()) {
    if (!word.startsWith('-') || words[at - 1] === '--comment') continue;
    const value = words[at + 1] ?? '';
    if (word === '-j' || word === '-g') {
      const verdict = verdictOf(word, value, chains);
      return verdict && { conditions, verdict };
    }
    const holds = conditionOf(word, value);
    conditions.push(words[at - 1] === '!' ? (packet) => not(holds(packet)) : holds);
  }
  return null;
}

export function iptablesChains(
  saved: string,
  tool: ForwardChain['tool'],
  ipVersion: IpVersion,
): ForwardChain[] {
  const rules = new Map<string, Rule[]>();
  for (const line of saved.split('\n')) {
    const [first = '', chain = '', ...words] = line.match(/"(\\.|[^"\\])*"|\S+/g) ?? [];
    if (first.startsWith(':')) rules.set(first.slice(1), []);
    const rule = first === '-A' ? ruleOf(words, rules) : null;
    if (rule !== null) append(rules, chain, rule);
  }
  if (!rules.has('FORWARD')) return [];
  const policy = /^:FORWARD DROP /m.test(saved) ? 'drop' : 'accept';
  return [{ name: 'FORWARD', table: 'filter', tool, ipVersions: [ipVersion], policy, rules }];
}
