// The sentence of an audit event, derived from the route table: "Start a VM, or resume a suspended one." becomes
// "root on h1 started VM db". Values that the sentence has no place for follow in parentheses.

import type { AuditRecord } from '../../../model/events.ts';
import { inWords } from '../../../model/text/state-words.ts';
import type { Route } from '../../routes/route-list.ts';

export interface AuditedRequest {
  readonly route: Pick<Route, 'url' | 'summary' | 'auditAs'>;
  /** The parameters of the path, with names in place of ids. */
  readonly params: Readonly<Record<string, string>>;
  readonly fields: AuditRecord['fields'];
  readonly result: string;
  /** The work goes on after the reply. */
  readonly isAccepted: boolean;
}

/** Those that do not just take -ed, -d or -ied. */
const pastTenses: Readonly<Record<string, string>> = {
  begin: 'began',
  cancel: 'cancelled',
  forget: 'forgot',
  get: 'got',
  give: 'gave',
  grow: 'grew',
  have: 'had',
  'hot-plug': 'hot-plugged',
  let: 'let',
  make: 'made',
  put: 'put',
  read: 'read',
  rebuild: 'rebuilt',
  reset: 'reset',
  run: 'ran',
  send: 'sent',
  set: 'set',
  shut: 'shut',
  take: 'took',
  write: 'wrote',
};

/** The first clause ends at a full stop, a colon, the status, a relative clause, or a comma that is not in a list. */
const laterClauses = /(?:[.:;](?: |$)| \(status| that |, (?!\S+(?:, \S+)* (?:and|or) )).*/;

export function requestText(who: string, request: AuditedRequest): string {
  const { result, isAccepted } = request;
  const action = actionOf(request);
  // The event is recorded before the outcome is known.
  if (result === 'opened') return `${who} ${isAccepted ? 'began' : 'asked'} to ${action}`;
  if (result === 'forbidden') return `${who} was not allowed to ${action}`;
  if (result !== 'ok') return `${who} failed to ${action}: ${result}`;
  if (isAccepted) return `${who} began to ${action}`;
  return `${who} ${action.replace(/^\S+|(?<=^\S+ (?:or|and) )\S+/g, pastTense)}`;
}

export function loginText({ user, source, result }: AuditRecord, enrols: boolean): string {
  if (result === 'ok' && enrols)
    return `${user} set up a second factor and logged in from ${source}`;
  if (result === 'ok') return `${user} logged in from ${source}`;
  return `A login as ${user ?? 'an unknown user'} from ${source} failed: ${result}`;
}

/** Such as `start VM db (on: h2)`. */
function actionOf({ route, params, fields }: AuditedRequest): string {
  const { url, summary, auditAs } = route;
  const unused = new Map(Object.entries({ ...fields, ...params }));
  // oxlint-disable-next-line holdfast/no-message-matching -- it only shortens a route's summary
  let clause = typeof auditAs === 'string' ? auditAs : summary.replace(laterClauses, '');
  if (typeof auditAs === 'object' && unused.has(auditAs.flag)) {
    clause = unused.get(auditAs.flag) === true ? auditAs.ifTrue : auditAs.ifFalse;
    unused.delete(auditAs.flag);
  }
  const keys = new Map([...unused.keys()].map((key) => [nounOf(key, url), key]));
  const nouns = [...keys.keys()].filter((key) => !['to', 'from', 'on'].includes(key)).join('|');
  // One pass, so that a value is never taken for a part of the sentence.
  const mention = new RegExp(`\\ban? ((?:[\\w-]+ )?(${nouns}))\\b`, 'g');
  const named = clause.replace(mention, (whole, phrase: string, noun: string) => {
    const key = keys.get(noun) ?? '';
    const value = unused.get(key);
    return typeof value === 'string' && unused.delete(key) ? `${phrase} ${value}` : whole;
  });
  const details = [...unused].flatMap(([key, value]) => detailOf(key, value));
  const suffix = details.length === 0 ? '' : ` (${details.join(', ')})`;
  return named.charAt(0).toLowerCase() + named.slice(1) + suffix;
}

/** What a value names. An `id` or a `name` is that of a member of the path's collection. */
function nounOf(key: string, url: string): string {
  const collection =
    key === 'id' ? /(\w+)\/:id\b/ : key === 'name' ? /(\w+(?=-imports$)|\w+s$)/ : null;
  const noun = collection?.exec(url)?.[1]?.replace(/ies$/, 'y').replace(/s$/, '') ?? key;
  return noun === 'vm' || noun === 'import' ? 'VM' : noun;
}

function detailOf(key: string, value: string | number | boolean): string[] {
  const label = key === 'vm' ? 'VM' : inWords(key);
  if (value === true || value === 'true') return [label];
  if (value !== false && value !== 'false') return [`${label}: ${value}`];
  return key === 'force' || key === 'dryRun' ? [] : [`not ${label}`];
}

function pastTense(verb: string): string {
  const stem = verb
    .replace(/^[^aeiou]+[aeiou]([bgmnpt])$/, '$&$1')
    .replace(/(?<=[^aeiou])y$/, 'i')
    .replace(/e$/, '');
  return pastTenses[verb] ?? `${stem}ed`;
}
