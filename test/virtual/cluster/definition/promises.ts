// What docs/reference/vm-settings.md promises of a copy. It reads the page's table, and shares no code with the pipeline.

import { readFileSync } from 'node:fs';
import { expect } from 'vitest';

const cellsOf = (line: string) => line.replaceAll('`', '').slice(2, -2).split(' | ');
const page = readFileSync(
  new URL('../../../../docs/reference/vm-settings.md', import.meta.url),
  'utf8',
);
const [header, , ...rows] = /^\| Setting .*?(?=\n\n)/ms.exec(page)![0].split('\n').map(cellsOf);

export const kindsOfCopy = header!.slice(1);

const without = (from: object, ...keys: string[]) =>
  Object.fromEntries(Object.entries(from).filter(([key]) => !keys.includes(key)));
const other = (value: string) => expect.not.stringContaining(value);

/** All of a definition but its name, its counters and its history, with the defaults that follow from its id. */
export function settingsOf({ id, spec }) {
  const { nics = [], cloudInit, hardware, bootOrder = [] } = spec;
  const placed = (device) => ({ ...device, place: hardware.pci[device.name] });
  const ip = (card) => cloudInit?.ip?.[card.name];
  return {
    ...without(
      spec,
      'name',
      'version',
      'generation',
      'cloudInitRevision',
      'snapshots',
      'origin',
      'standby',
    ),
    uuid: (spec.uuid ?? id).replaceAll('-', ''),
    hardware: without(hardware, 'pci'),
    bootOrder: spec.boot === 'disk' ? bootOrder : [],
    disks: spec.disks
      .filter(({ media }) => media === undefined || media === 'cdrom')
      .map((disk) => placed(without(disk, 'image', 'adopted', 'linkDepth')))
      .sort((a, b) => a.name.localeCompare(b.name)),
    nics: nics.map((card) => ({ ...placed(card), ip: ip(card) })),
    cloudInit: cloudInit && { instanceId: `holdfast-${id}`, ...without(cloudInit, 'ip') },
  };
}

/** In place of the name of a bridge. */
export const testNetworks = 'the networks of the test';

const withCards = (vm, change) => ({ ...vm, nics: vm.nics.map(change) });

/** By the row of the table. */
const dropping = {
  Identity: (vm) => ({
    ...without(
      withCards(vm, (card) => ({ ...card, mac: other(card.mac) })),
      'removalLock',
    ),
    uuid: other(vm.uuid),
  }),
  'cloud-init instance': (vm) => ({
    ...vm,
    cloudInit: vm.cloudInit && { ...vm.cloudInit, instanceId: other(vm.cloudInit.instanceId) },
  }),
  'Filter addresses': (vm) =>
    withCards(vm, (card) => without(card, 'addresses', 'floating', 'allow')),
  'Static addresses': (vm) => ({
    ...withCards(vm, (card) => ({ ...card, ip: card.ip && 'dhcp' })),
    checks: vm.checks?.map((check) => check.replace(/[\d.]{7,}:/, '')),
  }),
  'Forwarded ports': (vm) => withCards(vm, (card) => without(card, 'forwards')),
  Networks(vm, bridge) {
    const isPrivate = bridge === testNetworks;
    const nics = vm.nics
      .filter((card) => bridge && card.bridge)
      .map((card) =>
        isPrivate
          ? { ...without(card, 'vlan'), bridge: expect.stringMatching(/^hft/) }
          : { ...without(card, 'vlan', 'mtu', 'queues', 'label'), bridge },
      );
    const checks = vm.checks?.filter(
      (check) => (nics.length > 0 && !isPrivate) || check.startsWith('exec:'),
    );
    const bootOrder = vm.bootOrder.filter((device) => !/^(net|nic)/.test(device));
    return {
      ...without(vm, 'removalLock'),
      nics,
      checks,
      bootOrder,
      description: expect.stringContaining('task'),
    };
  },
  Groups: (vm) => without(vm, 'separate', 'separateRequired', 'separateBy', 'together'),
};

/** `hasDisk`: whether the content of a disk is there to be copied. */
export function promised(kind: string, source, { hasDisk = (_disk) => true, bridge = '' } = {}) {
  let vm = settingsOf(source);
  const lost = vm.disks.filter((disk) => !disk.scratch && !hasDisk(disk)).map(({ name }) => name);
  vm.disks = vm.disks.filter(({ name }) => !lost.includes(name));
  vm.bootOrder = vm.bootOrder.filter((name) => !lost.includes(name));
  if (lost.includes('disk0')) {
    vm.boot = 'disk';
    const first = vm.disks.find(({ media, scratch }) => !media && !scratch);
    delete first.required;
    vm.disks = vm.disks.filter(({ scratch, name }) => !scratch || name > first.name);
    vm.bootOrder = vm.bootOrder.filter((name) => !name.startsWith('disk') || name >= first.name);
  }
  for (const [row, ...cells] of rows) {
    const cell = cells[kindsOfCopy.indexOf(kind)];
    if (cell === 'dropped') vm = dropping[row]?.(vm, bridge) ?? without(vm, row);
    else if (cell !== 'kept') vm = { ...vm, [row]: cell === 'false' ? false : cell };
  }
  return vm;
}
