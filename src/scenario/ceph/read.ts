// Parses the steps that affect Ceph.

import {
  type Field,
  type Form,
  form,
  integer,
  oneOf,
  oneOrList,
  orNull,
  required,
} from '../fields.ts';
import type { HostNames } from '../names.ts';
import { type CephStep, osdStepKinds, scenarioCeph, wholeCephStepKinds } from './step-kinds.ts';

type Read = { readonly atMs: number } & CephStep;

export const needsCeph = 'needs backend: ceph under cluster';

export function cephForms(
  time: Field<number>,
  { host }: HostNames,
  hasCeph: boolean,
): Readonly<Record<string, Form<Read>>> {
  const at = required(time);
  const osds = oneOrList(integer(0, scenarioCeph.osds - 1));
  const forms: [CephStep['kind'], Form<Read>][] = [
    [
      'cutFromCeph',
      form(host, { at, only: orNull(oneOf('monitors', 'osds')) }, (host, { at: atMs, only }) => ({
        atMs,
        kind: 'cutFromCeph',
        host,
        ...(only === null ? {} : { only }),
      })),
    ],
    [
      'reconnectToCeph',
      form(host, { at }, (host, { at: atMs }) => ({ atMs, kind: 'reconnectToCeph', host })),
    ],
  ];
  for (const kind of osdStepKinds) {
    forms.push([kind, form(osds, { at }, (osds, { at: atMs }) => ({ atMs, kind, osds }))]);
  }
  for (const kind of wholeCephStepKinds) {
    const storage = oneOf(scenarioCeph.storage);
    forms.push([kind, form(storage, { at }, (_, { at: atMs }) => ({ atMs, kind }))]);
  }
  const refuse: Form<Read> = (place, key) => place.child(key).report(needsCeph);
  return Object.fromEntries(forms.map(([kind, read]) => [kind, hasCeph ? read : refuse]));
}
