// Finds the lifecycle rules of a bucket that would take a repository's files away. Old packs are part of new backups, so no
// age is safe.

import type { Element } from '@xmldom/xmldom';
import type { Bucket } from './bucket.ts';
import { printable } from './failures.ts';
import { childrenOf, parseXml, textOf } from './xml.ts';

/** The storage classes whose objects cannot be read at once. */
const archives = /^(GLACIER|DEEP_ARCHIVE)$/;

export async function lifecycleWarnings(bucket: Bucket): Promise<string[]> {
  const { client } = bucket;
  const request = { method: 'GET', query: { lifecycle: '' } } as const;
  // With the other statuses, it has no rules, or the server has no such feature.
  const response = await client.send(request, 400, 403, 404, 405, 501);
  if (response.status === 403) {
    return [
      'The access key may not read the lifecycle rules (s3:GetLifecycleConfiguration). Make sure that none expires objects.',
    ];
  }
  const rules = childrenOf(parseXml(response.body, /Lifecycle/), 'Rule');
  return rules.flatMap((rule) => {
    const harm = covers(rule, bucket.keyOf('')) ? harmOf(rule) : null;
    if (harm === null) return [];
    const name = JSON.stringify(printable(textOf(rule, 'ID')));
    return `The bucket's lifecycle rule ${name} ${harm} files of the repository. That breaks new backups too, which share old data. Remove the rule, and prune instead.`;
  });
}

function covers(rule: Element, prefix: string): boolean {
  const [filter = rule] = childrenOf(rule, 'Filter');
  const [conditions = filter] = childrenOf(filter, 'And');
  const start = textOf(conditions, 'Prefix') || textOf(rule, 'Prefix');
  // Holdfast sets no tags.
  const needsTag = childrenOf(conditions, 'Tag').some((tag) => textOf(tag, 'Key') !== '');
  const overlaps = prefix.startsWith(start) || start.startsWith(prefix);
  return textOf(rule, 'Status') === 'Enabled' && overlaps && !needsTag;
}

function harmOf(rule: Element): 'expires' | 'archives' | null {
  const isTimed = (action: Element): boolean =>
    Number(textOf(action, 'Days')) > 0 || textOf(action, 'Date') !== '';
  if (childrenOf(rule, 'Expiration').some(isTimed)) return 'expires';
  const classes = childrenOf(rule, 'Transition').map((one) => textOf(one, 'StorageClass'));
  return classes.some((name) => archives.test(name)) ? 'archives' : null;
}
