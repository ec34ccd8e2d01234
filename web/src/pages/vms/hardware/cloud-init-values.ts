// Between the API and the form that changes a VM's cloud-init settings.

import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import type { VmChangeBody } from '../../../../../src/schema/vm/vm-change.ts';
import { given } from '../../../given.ts';
import { cloudInitRequest } from '../form-values.ts';

export interface AddressForm {
  readonly address: string;
  readonly gateway: string;
  readonly dns: string;
}

interface SeedForm {
  readonly keys: string;
  readonly userData: string;
  readonly unattend: string;
  readonly cards: Readonly<Record<string, AddressForm>>;
}

export function seedFormOf({
  cloudInit = {},
  nics = [],
}: Pick<VmReply['spec'], 'cloudInit' | 'nics'>): SeedForm {
  const { sshKeys = [], ip = {}, userData = '', unattend = '' } = cloudInit;
  const cards = nics.map(({ name }): [string, AddressForm] => {
    const config = ip[name] ?? '';
    if (typeof config === 'string') return [name, { address: config, gateway: '', dns: '' }];
    const { address, gateway = '', dns = [] } = config;
    return [name, { address, gateway, dns: dns.join(', ') }];
  });
  return { keys: sshKeys.join('\n'), userData, unattend, cards: Object.fromEntries(cards) };
}

function configOf(card: AddressForm) {
  if (card.address.trim().toLowerCase() === 'dhcp') return 'dhcp';
  const config =
    cloudInitRequest({ ...card, sshKey: '', unattend: '' }).cloudInit?.ip?.['nic0'] ?? null;
  // The form shows all keys, so an empty field removes its key.
  return config === null || config === 'dhcp' ? config : { gateway: null, dns: [], ...config };
}

/** Only what the user has edited, so that another user's change stays. */
export function seedChanges(
  before: SeedForm,
  form: SeedForm,
): NonNullable<VmChangeBody['cloudInit']> {
  const keysOf = ({ keys }: SeedForm) => keys.split('\n').flatMap((line) => line.trim() || []);
  const addSshKeys = keysOf(form).filter((key) => !keysOf(before).includes(key));
  const removeSshKeys = keysOf(before).filter((key) => !keysOf(form).includes(key));
  const cards = Object.entries(form.cards).filter(([nic, card]) => card !== before.cards[nic]);
  return {
    ...given({ addSshKeys, removeSshKeys }),
    ...(cards.length > 0 && {
      ip: Object.fromEntries(cards.map(([nic, card]) => [nic, configOf(card)])),
    }),
    ...(form.userData !== before.userData && { userData: form.userData.trimStart() || null }),
    ...(form.unattend !== before.unattend && { unattend: form.unattend.trimStart() || null }),
  };
}
