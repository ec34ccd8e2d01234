// The name that Linux gives a network card of a Proxmox VM. The addresses are those of qemu-server's PCI.pm and pve-q35-4.0.cfg.

import { isOn, type ProxmoxConfig, properties } from './config.ts';

export function cardNameOf(label: string, keys: ProxmoxConfig['current']): string | undefined {
  const number = Number(label.slice('net'.length));
  const [bridge, device] = number < 6 ? [0, 18 + number] : [1, number - 5];
  const machine = properties(keys.get('machine'), 'type').get('type') ?? 'pc';
  // Before 6.1, q35 had no ACPI hot-plug, and the first bridge had the slot numbers. Proxmox keeps that for older VMs.
  const pinned = /\d+\.\d+/.exec(machine.replace('q35', ''))?.[0];
  const version = pinned ?? properties(keys.get('meta'), 'ctime').get('creation-qemu') ?? '0';
  const hasSlots = Number.parseFloat(version) < 6.1 && (pinned ?? keys.get('ostype') === 'l26');
  if (!machine.includes('q35') || hasSlots) return bridge === 0 ? `ens${device}` : undefined;
  // From `hostpci4` on, a PCIe device brings its own root port, before the bridges.
  const ports = [...keys].filter(
    ([key, value]) =>
      /^hostpci([4-9]|1\d)$/.test(key) && isOn(properties(value, 'host').get('pcie')),
  );
  return `enp${6 + ports.length + bridge}s${device}`;
}
