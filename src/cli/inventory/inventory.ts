// VMs as the JSON of an Ansible inventory script: groups by name, and each VM's variables under `_meta.hostvars`.

import type { VmReply } from '../../schema/vm/vm.ts';
import { sshAddress } from './ssh-address.ts';

type Text = string | { readonly __ansible_unsafe: string };
type Variables = Readonly<Record<string, Text | readonly Text[] | number | null>>;

/** Ansible evaluates Jinja in a variable, unless its text is marked as unsafe. */
const unsafe = (text: string): Text => ({ __ansible_unsafe: text });

/** Valid names, tags and addresses stay plain strings. This does not rely on their having been validated. */
const word = (text: string): Text => (/^[\w.:=+/-]*$/.test(text) ? text : unsafe(text));

/** A host of such a name would get the tasks that a playbook means for Ansible's own machine, or for a group:
 * Ansible looks for a host of a name first. */
export const hasReservedName = ({ name }: VmReply): boolean =>
  ['localhost', '127.0.0.1', 'all', 'ungrouped', 'no_address'].includes(name) ||
  /^(holdfast|tag|project|host|power)_/.test(name);

/** Templates and standby VMs cannot run, and have the addresses of other VMs. */
export const canRun = ({ spec }: VmReply): boolean =>
  spec.template !== true && spec.standby === undefined;

export function variablesOf(vm: VmReply, localHost: string | null): Variables {
  const { project, tags = [], description = '' } = vm.spec;
  const address = sshAddress(vm, localHost);
  return {
    // Without this variable Ansible would connect to whatever machine has the VM's name.
    ansible_host: word(address?.host ?? 'no-address.invalid'),
    ...(address?.port === undefined ? {} : { ansible_port: address.port }),
    holdfast_id: word(vm.id),
    holdfast_power: word(vm.power),
    holdfast_host: vm.host === null ? null : word(vm.host),
    holdfast_project: project === undefined ? null : word(project),
    holdfast_tags: tags.map(word),
    holdfast_addresses: vm.addresses.map(word),
    holdfast_description: unsafe(description),
  };
}

function groupsOf(vm: VmReply, localHost: string | null): string[] {
  const { project, tags = [] } = vm.spec;
  return [
    'holdfast_vms',
    `power_${vm.power}`,
    ...(vm.host === null ? [] : [`host_${vm.host}`]),
    ...(project === undefined ? [] : [`project_${project}`]),
    ...tags.map((tag) => `tag_${tag}`),
    ...(sshAddress(vm, localHost) === null ? ['no_address'] : []),
  ].map((name) => name.replace(/\W/g, '_'));
}

export function inventoryOf(vms: readonly VmReply[], localHost: string | null): object {
  const groups: Record<string, { hosts: string[] }> = { holdfast_vms: { hosts: [] } };
  for (const vm of vms) {
    for (const name of new Set(groupsOf(vm, localHost))) {
      groups[name] ??= { hosts: [] };
      groups[name].hosts.push(vm.name);
    }
  }
  const hostvars = Object.fromEntries(vms.map((vm) => [vm.name, variablesOf(vm, localHost)]));
  return { ...groups, _meta: { hostvars } };
}
