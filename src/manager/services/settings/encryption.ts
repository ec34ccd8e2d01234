// `holdfast cluster encryption`: reads and writes the setting `encryptedDevices`. Placement and repair act on it.

import { mainDeviceName } from '../../../model/device.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import { requiresEncryption, type SettingWrite } from '../../../model/settings/settings.ts';
import type { EncryptionReply } from '../../../schema/cluster/devices.ts';
import type { HostContext } from '../../context/host.ts';

/** Causes that a refusal names. */
const maxNamed = 5;

interface Request {
  readonly required: boolean;
  readonly force?: boolean;
}

/** What is known of a host that has not reported since this daemon started. */
const unheard = {
  name: mainDeviceName,
  encryption: 'unknown',
  excluded: false,
  components: 0,
  votes: 0,
} as const;

export function createDeviceEncryption(context: HostContext) {
  const { storage, settings } = context;

  async function status(): Promise<EncryptionReply> {
    await storage.caughtUp();
    const blocked = await storage.stuckUnencrypted();
    const hosts = storage.hosts().toSorted((a, b) => (a.host < b.host ? -1 : 1));
    const devices = hosts.flatMap(({ host, devices: all }) =>
      (all.length === 0 ? [unheard] : all).map(
        ({ name, encryption, excluded, components, votes }) => ({
          host,
          device: name,
          encryption,
          excluded,
          components,
          votes,
        }),
      ),
    );
    return { required: requiresEncryption(settings), devices, blocked };
  }

  async function assertPossible(): Promise<void> {
    const { blocked } = await status();
    const hosts = storage.hosts();
    const silent = hosts.filter(({ devices }) => devices.length === 0);
    const hasPlace = hosts.some(
      ({ host, devices: [main] }) => main?.encryption === 'encrypted' && !context.isWitness(host),
    );
    const causes = hasPlace
      ? [
          ...silent.map(({ host }) => `${host} has not reported its devices`),
          ...blocked.map(({ object, problem }) => `${object}: ${problem}`),
        ]
      : ['No host that holds data has an encrypted main device'];
    if (causes.length === 0) return;
    const named = causes.slice(0, maxNamed);
    if (causes.length > maxNamed) named.push(`${causes.length - maxNamed} more cannot move`);
    const text = `The cluster cannot require encrypted devices yet. ${named.join('. ')}`;
    const hint = advise`Encrypt more devices first, or use ${option('force', '--force')}: it moves what can move now, and the rest when it can. New disks and snapshots may be refused until then.`;
    throw new HoldfastError('conflict', text, { hint });
  }

  return {
    status,

    /** Resolves when the setting is saved; replicas and votes move afterwards. Unless forced, rejects with `conflict` if one
     * of them could not. */
    async set({ required, force }: Request): Promise<EncryptionReply & SettingWrite> {
      if (required && force !== true && !requiresEncryption(settings)) await assertPossible();
      const wanted = required ? { isRequired: true } : null;
      const written = await settings.change('encryptedDevices', () => wanted);
      return { ...(await status()), ...written };
    },
  };
}
