// The models and firmware of this machine, for a report that is shared. It reads no serial number, asset tag or address.

import { readdir, readFile, readlink } from 'node:fs/promises';
import { cpus, totalmem } from 'node:os';
import { basename } from 'node:path';
import { firmwareText } from '../../platform/linux/drives.ts';
import type { Hardware } from '../../ports/machine-tests.ts';

const textIn = async (path: string): Promise<string | null> =>
  firmwareText(await readFile(path, 'latin1').catch(() => ''));

async function joined(folder: string, names: string[], by = ' '): Promise<string | null> {
  const texts = await Promise.all(names.map((name) => textIn(`${folder}/${name}`)));
  return texts.filter((text) => text !== null).join(by) || null;
}

export async function readHardware(): Promise<Hardware> {
  const dmi = '/sys/class/dmi/id';
  const interfaces = await readdir('/sys/class/net').catch(() => []);
  const all = cpus();
  return {
    machine: await joined(dmi, ['sys_vendor', 'product_name']),
    firmware: await joined(dmi, ['bios_version', 'bios_date'], ', '),
    processor: firmwareText(all[0]?.model ?? ''),
    cpus: all.length,
    memoryBytes: totalmem(),
    cards: [...new Set((await Promise.all(interfaces.map(cardOf))).flat())].sort(),
  };
}

async function cardOf(name: string): Promise<string[]> {
  const place = `/sys/class/net/${name}`;
  const driver = await readlink(`${place}/device/driver`).catch(() => null);
  if (driver === null) return [];
  const id = (await joined(`${place}/device`, ['vendor', 'device'], ':'))?.replaceAll('0x', '');
  const speed = Number(await textIn(`${place}/speed`));
  return [`${basename(driver)}${id ? ` (${id})` : ''}${speed > 0 ? ` at ${speed} Mbit/s` : ''}`];
}
