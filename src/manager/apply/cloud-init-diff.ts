// Compares a VM's cloud-init settings with those of its definition. A definition without `cloudInit` leaves them alone.
// Plans end up in logs, so a difference never quotes user data.

import { type JsonValue, sameJson } from '../../model/json.ts';
import { type CloudInit, ipText, keySuffix } from '../../model/vm/cloud-init.ts';
import type { Difference } from '../../schema/vm/plan.ts';
import type { WholeChange } from '../vms/definition/partial-change.ts';

const keysOf = ({ sshKeys = [] }: CloudInit): string[] => [...new Set(sshKeys)].sort();
const keyText = (key: string): string => `...${keySuffix(key).slice(-16)}`;

export function diffCloudInit(
  current: CloudInit | undefined,
  wanted: CloudInit | undefined,
): { readonly differences: Difference[]; readonly change: WholeChange } {
  if (wanted === undefined) return { differences: [], change: {} };
  const from = current ?? {};
  const differences: Difference[] = current ? [] : [{ key: 'cloudInit', from: false, to: true }];
  function compare<Value>(
    key: string,
    of: (one: CloudInit) => Value | undefined,
    shown: (value: Value) => JsonValue,
  ): void {
    const values = [of(from), of(wanted ?? {})];
    if (sameJson(values[0] ?? null, values[1] ?? null)) return;
    const [before, after] = values.map((value) => (value === undefined ? null : shown(value)));
    differences.push({ key: `cloudInit.${key}`, from: before, to: after });
  }
  const cards = Object.keys({ ...from.ip, ...wanted.ip });
  compare('sshKeys', keysOf, (keys) => keys.map(keyText));
  for (const nic of cards) compare(`ip.${nic}`, ({ ip }) => ip?.[nic], ipText);
  compare(
    'userData',
    ({ userData }) => userData,
    (text) => (text === from.userData ? '(old text)' : '(new text)'),
  );
  const cloudInit = {
    sshKeys: wanted.sshKeys ?? [],
    ip: Object.fromEntries(cards.map((nic) => [nic, wanted.ip?.[nic] ?? null])),
    userData: wanted.userData ?? null,
  };
  return { differences, change: differences.length === 0 ? {} : { cloudInit } };
}
