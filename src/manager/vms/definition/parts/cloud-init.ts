// A VM's cloud-init settings. A mistake in them would show only as a guest that nobody can log in to.

import { advise, option } from '../../../../model/facts/action.ts';
import { type JsonValue, sameJson, withoutNulls } from '../../../../model/json.ts';
import { formatSize } from '../../../../model/quantities.ts';
import {
  addressProblem,
  type CloudInit,
  isPublicKey,
  keySuffix,
  maxRemovedKeys,
  maxSshKeysBytes,
  maxUserDataBytes,
  type StaticAddress,
} from '../../../../model/vm/cloud-init.ts';
import { byCardName } from '../../../../model/vm/device-labels/cards.ts';
import type { Nic } from '../../../../model/vm/nic.ts';
import type { VmSpec } from '../../../../model/vm/vm.ts';
import { refused } from '../../../refused.ts';
import { keeps } from '../origins.ts';
import type { Part } from '../part.ts';
import type { WholeChange } from '../partial-change.ts';
import { assertPlaceholderValues, assertUnattend } from './unattend.ts';

export const cloudInitPart: Part = {
  create(spec, { cloudInit: seed }, { origin }) {
    if (seed === undefined) return spec;
    const cloudInit = seed.ip ? { ...seed, ip: byCardName(seed.ip, spec.nics ?? []) } : seed;
    // A copy keeps user data that an earlier release has accepted.
    const { userData: _, ...others } = cloudInit;
    assertCloudInit(origin === 'request' ? cloudInit : others, spec);
    assertDataSize(cloudInit.userData ?? '');
    return { ...spec, cloudInit };
  },
  change(spec, { cloudInit }) {
    if (cloudInit === undefined) return spec;
    return withChangedCloudInit(spec, cloudInit);
  },
  check(spec, { context, origin, before }) {
    const { unattend, userData = '' } = spec.cloudInit ?? {};
    if (unattend === undefined) return;
    context.upgrade.require('unattend');
    assertSize(
      userData ? 'user data and answer file' : 'answer file',
      userData + unattend,
      maxUserDataBytes,
    );
    // Windows has been set up on the disks of any other copy, and may have been on those of a VM that exists.
    const isNew = origin === 'request' || !keeps(origin, 'instance');
    if (isNew && unattend !== before?.cloudInit?.unattend) assertPlaceholderValues(spec);
  },
  copy({ cloudInit, nics = [] }, { origin, source, notes }) {
    if (!cloudInit) return {};
    const { instanceId = `holdfast-${source.vm}`, ip, ...rest } = cloudInit;
    // The definition keeps the address of a removed card.
    const used = nics.flatMap(({ name }) => {
      const config = ip?.[name];
      if (config === undefined) return [];
      if (keeps(origin, 'staticAddresses') || config === 'dhcp') return [[name, config] as const];
      notes.push(`Its ${name} uses DHCP instead of the address ${config.address}`);
      return [[name, 'dhcp'] as const];
    });
    const addresses = used.length > 0 && { ip: Object.fromEntries(used) };
    // With a new instance id, cloud-init replaces the SSH host keys and runs the user data. It sets the cards up at each boot.
    return {
      cloudInit: { ...rest, ...addresses, ...(keeps(origin, 'instance') && { instanceId }) },
    };
  },
};

type CloudInitChange = NonNullable<WholeChange['cloudInit']>;

export function assertCloudInit(
  { sshKeys = [], ip = {}, userData, unattend }: CloudInit,
  { nics = [], os }: Pick<VmSpec, 'os'> & { readonly nics?: readonly Nic[] },
): void {
  const notKey = sshKeys.findIndex((key) => !isPublicKey(key));
  if (notKey >= 0) {
    throw refused(`cloudInit.sshKeys[${notKey}]`, 'expected one line with an OpenSSH public key');
  }
  assertSize('cloudInit.sshKeys', sshKeys.join('\n'), maxSshKeysBytes);
  for (const [name, config] of Object.entries(ip)) {
    if (!nics.some((nic) => [nic.name, nic.label].includes(name))) {
      const hint = advise`Give the VM a network card (${option('nics', '`--nic bridge=NAME`')}) for each address.`;
      throw refused('ip', `the VM has no network card ${name}`, hint);
    }
    if (config !== 'dhcp') assertAddress(name, config);
  }
  if (userData !== undefined) assertUserData(userData, os);
  if (unattend !== undefined) assertUnattend(unattend);
}

/** Returns the same definition if nothing differs, so that a repeated request does not run the user data again. */
function withChangedCloudInit(spec: VmSpec, change: CloudInitChange): VmSpec {
  const {
    sshKeys: oldKeys = [],
    ip: oldIp = {},
    userData: oldData,
    unattend: oldAnswers,
    ...kept
  } = spec.cloudInit ?? {};
  const sshKeys = changedKeys(oldKeys, change);
  const ip = withoutNulls({ ...oldIp, ...byCardName(change.ip ?? {}, spec.nics ?? []) });
  const userData = change.userData === null ? undefined : (change.userData ?? oldData);
  const unattend = change.unattend === null ? undefined : (change.unattend ?? oldAnswers);
  const settings: CloudInit = {
    ...(sshKeys.length > 0 && { sshKeys }),
    ...(Object.keys(ip).length > 0 && { ip }),
    ...(userData !== undefined && { userData }),
    ...(unattend !== undefined && { unattend }),
  };
  // The definition may still have the address of a removed card.
  const hasNewData = userData !== undefined && userData !== oldData;
  const named = { sshKeys, ip: withoutNulls(change.ip ?? {}), ...(hasNewData && { userData }) };
  assertCloudInit({ ...named, ...(unattend !== undefined && { unattend }) }, spec);
  const needsHook = userData !== oldData || !sameJson(sshKeys.toSorted(), oldKeys.toSorted());
  const isSame = unattend === oldAnswers && sameJson(ip as JsonValue, oldIp as JsonValue);
  if (spec.cloudInit && !needsHook && isSame) return spec;
  const removedKeys = [...new Set([...(kept.removedKeys ?? []), ...oldKeys.map(keySuffix)])]
    .filter((suffix) => ![...sshKeys, userData].some((text) => text?.includes(suffix)))
    .slice(-maxRemovedKeys);
  const cloudInit: CloudInit = {
    ...settings,
    ...kept,
    ...(needsHook && { removedKeys }),
    ...(hasNewData && { userDataRevision: (kept.userDataRevision ?? 0) + 1 }),
  };
  return { ...spec, cloudInit, cloudInitRevision: (spec.cloudInitRevision ?? 0) + 1 };
}

function changedKeys(current: readonly string[], change: CloudInitChange): string[] {
  const { sshKeys = current, addSshKeys = [], removeSshKeys = [] } = change;
  const isIn = (keys: readonly string[], key: string): boolean =>
    keys.some((one) => keySuffix(one) === keySuffix(key));
  const unknown = removeSshKeys.findIndex((key) => !isIn(current, key));
  if (unknown >= 0) throw refused(`cloudInit.removeSshKeys[${unknown}]`, 'the VM has no such key');
  const others = sshKeys.filter((key) => !isIn([...removeSshKeys, ...addSshKeys], key));
  return [...new Set([...others, ...addSshKeys])];
}

function assertAddress(card: string, { address, gateway, dns = [] }: StaticAddress): void {
  const hint = 'An address keeps its gateway unless you name another, or `gateway=none`.';
  const parts = { address: {}, gateway: gateway === undefined ? {} : { gateway }, dns: { dns } };
  for (const [key, part] of Object.entries(parts)) {
    const problem = addressProblem({ address, ...part });
    if (problem === null) continue;
    throw refused(`ip of ${card}`, problem, key === 'gateway' ? hint : undefined, [
      'ip',
      card,
      key,
    ]);
  }
}

function assertDataSize(userData: string): void {
  const hint = 'Put the rest on a web server, and name it under `#include`.';
  assertSize('user data', userData, maxUserDataBytes, hint);
}

/** `INCLUSION_TYPES_MAP` in cloud-init's `handlers/__init__.py`, which also matches by prefix and in any case. */
const header = /^\s*(#!|#cloud-config|#cloud-boothook|#include|#part-handler|## template: jinja)/i;
/** Cloudbase-Init also runs PowerShell and batch files. */
const windowsHeader = /^\s*(#ps1|rem cmd|<powershell>|<script>)/i;

function assertUserData(userData: string, os: VmSpec['os']): void {
  assertDataSize(userData);
  // cloud-init looks for this field in the first 4096 bytes, and then reads the text as a message.
  const isMime = /^([\w-]+:.*\r?\n|[ \t].*\r?\n|From .*\n)*mime-version:/i.test(
    userData.slice(0, 4096),
  );
  if (isMime || header.test(userData) || (os === 'windows' && windowsHeader.test(userData))) return;
  const hint = 'Begin it with `#cloud-config`, or with `#!/bin/sh` if it is a script.';
  throw refused(
    'user data',
    'cloud-init would ignore it, because it has no header line at its top',
    hint,
    ['userData'],
  );
}

/** Measured as stored: JSON makes up to six bytes of a control character. */
function assertSize(key: string, text: string, maxBytes: number, hint?: string): void {
  const bytes = new TextEncoder().encode(JSON.stringify(text)).length;
  if (bytes <= maxBytes) return;
  const size = `it is ${bytes} bytes long as a JSON string`;
  throw refused(key, `${size}, and the limit is ${formatSize(maxBytes)}`, hint);
}
