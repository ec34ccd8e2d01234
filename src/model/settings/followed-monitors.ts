// Follows Ceph's monitor map. A connected client learns of new monitors from the old ones, but a new client knows only
// `mon_host`. So the hosts store the addresses that their connections learn, and give those to new clients.

import type { FollowedMonitors, MonitorMap } from '../storage/monitors.ts';
import type { ClusterSettings } from './settings.ts';

type Settings = Pick<ClusterSettings, 'get' | 'versionOf'>;

const monHostLine = /^mon_host = (.*)$/m;

function basisOf(settings: Settings, storage: string): string {
  return settings.versionOf('storage', storage)?.join(' ') ?? '';
}

function followed(settings: Settings, storage: string): FollowedMonitors | null {
  const stored = settings.get('storageMonitors', storage);
  return stored?.basis === basisOf(settings, storage) ? stored : null;
}

/** The storage's `conf`, with the monitors that Ceph has named last. */
export function currentConf(settings: Settings, storage: string, conf: string): string {
  const monHost = followed(settings, storage)?.monHost;
  return monHost === undefined ? conf : conf.replace(monHostLine, () => `mon_host = ${monHost}`);
}

/** What to store after Ceph has named its monitors; null if nothing. DNS names are kept: their owner updates them. */
export function monitorsToStore(
  settings: Settings,
  storage: string,
  map: MonitorMap,
): FollowedMonitors | null {
  const configured = monHostLine.exec(settings.get('storage', storage)?.conf ?? '')?.[1];
  if (configured === undefined || !isAddressList(configured) || !isAddressList(map.monHost))
    return null;
  const known = followed(settings, storage) ?? { epoch: -1, monHost: configured };
  if (map.epoch <= known.epoch || map.monHost === known.monHost) return null;
  return { ...map, basis: basisOf(settings, storage) };
}

function isAddressList(monHost: string): boolean {
  const withoutLetters = monHost
    .replace(/\b(v1|v2|any):/g, '')
    .replace(/[\da-f]*:[\da-f]*:[\da-f:]*/gi, '0');
  return /^[\d .:,/[\]]+$/.test(withoutLetters);
}
