// The rows of CSV files that the CLI and the web UI have in common.

import { exactUtcText } from '../model/calendar/local-time.ts';
import type { EventReply } from '../schema/cluster/cluster.ts';

/** Null is an empty cell. */
export type CsvValue = string | number | null;

/** In UTC, and in the form that spreadsheets read as a time. */
export const csvTime = (at: number | null | undefined): string | null =>
  at == null ? null : exactUtcText(at);

export const eventHead =
  'TIME (UTC),HOST,TYPE,VM,PROJECT,USER,SOURCE,TOKEN,REQUEST,RESULT,TEXT'.split(',');

export function eventRow({ at, host, type, vmName, project, audit, text }: EventReply): CsvValue[] {
  const { user, source, tokenId, result } = audit ?? {};
  const request = audit && `${audit.method} ${audit.path}`;
  return [
    csvTime(at),
    host,
    type,
    vmName,
    project,
    user,
    source,
    tokenId,
    request,
    result,
    text,
  ].map((value) => value ?? null);
}
