// The files of a cloud-init NoCloud seed: a pure function of the VM's definition. Holdfast's own settings go into the
// meta-data and the vendor data, so they apply whatever the user data is.

import { isIPv6 } from 'node:net';
import { stringify } from 'yaml';
import { guestHostName } from '../../model/names.ts';
import type { CloudInit, IpConfig } from '../../model/vm/cloud-init.ts';
import { canGrow } from '../../model/vm/machine-settings.ts';
import type { Nic } from '../../model/vm/nic.ts';
import { filledUnattend } from '../../model/vm/unattend.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import { keysHook, onlineHook, swapHook } from './boot-hooks.ts';
import { shareHook } from './share-hook.ts';

export type SeedSource = Pick<GuestLaunch, 'vm' | 'name' | 'nics' | 'settings'>;

/** cloud-init reads YAML 1.1, in which a bare MAC address may be a number and a bare `no` is false. So every string
 * is quoted, and what its parser refuses or takes for a line break is escaped. */
function yaml(value: object): string {
  const text = stringify(value, {
    defaultStringType: 'QUOTE_DOUBLE',
    defaultKeyType: 'PLAIN',
    doubleQuotedAsJSON: true,
    lineWidth: 0,
  });
  const unicodeEscape = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return text.replace(/[\u007f-\u009f\u2028\u2029\ufffe\uffff]/g, unicodeEscape);
}

function subnet(config: IpConfig): object {
  if (config === 'dhcp') return { type: 'dhcp4' };
  const { address, gateway, dns = [] } = config;
  return {
    type: isIPv6(address.split('/')[0] ?? '') ? 'static6' : 'static',
    address,
    ...(gateway === undefined ? {} : { gateway }),
    ...(dns.length === 0 ? {} : { dns_nameservers: dns }),
  };
}

/** Version 1 of the format, which all of cloud-init's renderers and Cloudbase-Init understand. */
function networkConfig(nics: readonly Nic[], { ip = {} }: CloudInit): object {
  const config = nics.flatMap(({ name, mac, mtu }, index) => {
    const wanted = ip[name] ?? (index === 0 ? 'dhcp' : undefined);
    if (wanted === undefined) return [];
    const card = {
      type: 'physical',
      name: name.replace('nic', 'eth'),
      mac_address: mac,
    };
    return [{ ...card, ...(mtu === undefined ? {} : { mtu }), subnets: [subnet(wanted)] }];
  });
  return { version: 1, config };
}

function vendorData(hooks: readonly string[]): string {
  // By default cloud-init configures the network only at an instance's first boot.
  const updates = { network: { when: ['boot-new-instance', 'boot'] } };
  const config = `#cloud-config\n${yaml({ updates })}`;
  if (hooks.length === 0) return config;
  const parts = hooks.map((content, index) => ({
    type: 'text/cloud-boothook',
    filename: `holdfast-${index}`,
    content,
  }));
  return `#cloud-config-archive\n${yaml([{ type: 'text/cloud-config', content: config }, ...parts])}`;
}

/** The contents by file name. */
export function seedFiles(
  { vm, name, nics = [], settings }: SeedSource,
  cloudInit: CloudInit,
): Record<string, string> {
  const { sshKeys = [], userData, instanceId = `holdfast-${vm}`, userDataRevision } = cloudInit;
  const keys = sshKeys.length === 0 ? {} : { 'public-keys': sshKeys };
  const answers =
    cloudInit.unattend && filledUnattend(cloudInit.unattend, { name, nics, cloudInit });
  const hooks = [
    ...(cloudInit.removedKeys === undefined ? [] : [keysHook(instanceId, cloudInit)]),
    ...(canGrow(settings) ? [onlineHook] : []),
    ...(settings?.swapBytes === undefined ? [] : [swapHook]),
    ...(settings?.share === true ? [shareHook] : []),
  ];
  return {
    'meta-data': yaml({
      'instance-id':
        userDataRevision === undefined ? instanceId : `${instanceId}-r${userDataRevision}`,
      'local-hostname': guestHostName(name),
      ...keys,
    }),
    'network-config': yaml(networkConfig(nics, cloudInit)),
    'user-data': userData ?? '#cloud-config\n{}\n',
    'vendor-data': vendorData(settings?.os === 'windows' ? [] : hooks),
    // Setup looks for the first name on removable media. Microsoft's documentation also gives the second for the passes after sysprep.
    ...(answers && { 'Autounattend.xml': answers, 'Unattend.xml': answers }),
  };
}
