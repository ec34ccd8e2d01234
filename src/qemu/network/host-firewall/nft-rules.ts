// Reads the forward chains of a table from nft's JSON, which libnftables-json(5) describes.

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

interface Field {
  readonly meta?: { readonly key: string };
  readonly ct?: { readonly key: string };
  readonly payload?: { readonly protocol?: string; readonly field?: string };
}

interface Statement {
  readonly match?: { readonly op: string; readonly left: Field; readonly right: unknown };
  readonly vmap?: {
    readonly key: Field;
    readonly data: string | { readonly set?: readonly (readonly [unknown, Statement])[] };
  };
  /** An extension of iptables, whose arguments nft does not show. */
  readonly xt?: { readonly type?: string; readonly name?: string } | null;
  readonly jump?: { readonly target: string };
  readonly goto?: { readonly target: string };
}

export interface Listed {
  readonly table?: { readonly flags?: unknown };
  readonly chain?: Readonly<Record<'family' | 'table' | 'name', string>> & {
    readonly hook?: string;
    readonly policy?: string;
  };
  readonly rule?: { readonly chain: string; readonly expr: readonly Statement[] };
}

const versionsOf: Readonly<Record<string, readonly IpVersion[]>> = {
  ip: [4],
  ip6: [6],
  inet: [4, 6],
};

export function isForward({ chain }: Listed): boolean {
  return chain?.hook === 'forward' && chain.family in versionsOf;
}

/** Null unless all are plain words or numbers. A named set is `@NAME`. */
function valuesOf(right: unknown): string[] | null {
  const values = [(right as { set?: unknown } | null)?.set ?? right].flat();
  const isPlain = (one: unknown): boolean =>
    typeof one === 'string' ? !one.startsWith('@') : typeof one !== 'object';
  return values.every(isPlain) ? values.map(String) : null;
}

function equals({ meta, ct, payload }: Field, values: readonly string[]): Condition {
  const key = meta?.key ?? '';
  if (/^[io]if(name)?$/.test(key))
    return (packet) => values.some((name) => isNamed(name, '*', packet));
  if (key === 'nfproto') return ({ ipVersion }) => values.includes(`ipv${ipVersion}`);
  if (key === 'l4proto' || payload?.field === 'protocol' || payload?.field === 'nexthdr')
    return () => hasProtocol(values);
  return ct?.key === 'state' || ct?.key === 'status' ? () => hasState(values) : unknown;
}

function conditionOf({ op, left, right }: NonNullable<Statement['match']>): Condition {
  const values = valuesOf(right);
  const isEqual = values === null ? unknown : equals(left, values);
  const header = left.payload?.protocol ?? '';
  return (packet) => {
    // A comparison with a header's field also asks for that header.
    if (hasProtocol([header]) === false) return false;
    if (versionsOf[header]?.includes(packet.ipVersion) === false) return false;
    if (op === '==' || op === 'in') return isEqual(packet);
    return op === '!=' ? not(isEqual(packet)) : 'maybe';
  };
}

/** Null: the packet goes on. */
function verdictOf(statement: Statement): Verdict | null {
  const { jump, goto, xt } = statement;
  const [word = ''] = Object.keys(statement);
  if (jump) return { kind: 'jump', chain: jump.target };
  if (goto) return { kind: 'goto', chain: goto.target };
  if (word === 'drop' || word === 'reject' || xt?.name === 'REJECT') return { kind: 'drop' };
  if (word === 'return') return { kind: 'return' };
  const goesOn = /^(counter|log|mangle|flow|continue|LOG|NFLOG|MARK|TCPMSS)$/;
  return goesOn.test(xt?.name ?? word) ? null : { kind: 'accept' };
}

function rulesOf(statements: readonly Statement[], before: readonly Condition[] = []): Rule[] {
  const conditions = [...before];
  for (const statement of statements) {
    const { match, vmap, xt } = statement;
    if (match) conditions.push(conditionOf(match));
    else if (xt?.type === 'match' || 'limit' in statement) conditions.push(unknown);
    else if (typeof vmap?.data === 'object' && vmap.data.set !== undefined) {
      return vmap.data.set.flatMap(([right, verdict]) =>
        rulesOf([{ match: { op: '==', left: vmap.key, right } }, verdict], conditions),
      );
    } else {
      const verdict = verdictOf(statement);
      if (verdict !== null) return [{ conditions, verdict }];
    }
  }
  return [];
}

/** Takes the listing of one table. */
export function nftChains(listed: readonly Listed[]): ForwardChain[] {
  // Flags may say that it is dormant, and not every version of nft prints them correctly.
  const flags = listed.flatMap(({ table }) =>
    table !== undefined && 'flags' in table ? table.flags : [],
  );
  if (flags.some((flag) => flag !== 'owner' && flag !== 'persist')) return [];
  const rules = new Map<string, Rule[]>();
  for (const { chain } of listed) if (chain) rules.set(chain.name, []);
  for (const { rule } of listed)
    if (rule) for (const one of rulesOf(rule.expr)) append(rules, rule.chain, one);
  return listed.flatMap((item): ForwardChain[] => {
    if (item.chain === undefined || !isForward(item)) return [];
    const { family, table, name, policy } = item.chain;
    return [
      {
        name,
        table: `${family} ${table}`,
        tool: 'nft',
        ipVersions: versionsOf[family] ?? [],
        policy: policy === 'drop' ? 'drop' : 'accept',
        rules,
      },
    ];
  });
}
