// What a support bundle collects from the machine itself. None of it needs the daemon.

import { constants } from 'node:fs';
import { open, readdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { parse } from 'yaml';
import { ifMissing } from '../../model/errors.ts';
import { vmId } from '../../model/ids.ts';
import { runTool } from '../../platform/tool.ts';
import { isPlainWord, runFiles } from '../../qemu/run-files.ts';
import { type HostConfig, statePaths } from '../config.ts';
import { systemdRuns } from '../setup/service.ts';
import { type Source, sourceTimeoutMs } from './bundle.ts';

const mebibyte = 2 ** 20;
const maxFileBytes = 16 * mebibyte;
const maxGuestLogBytes = 64 * 1024;
const maxGuests = 1000;

export function machineSources(): Source[] {
  const journal = ['--no-pager', '--output=short-iso-precise', '--lines=20000'];
  return [
    ...['/etc/os-release', '/proc/version', '/proc/meminfo', '/proc/loadavg', '/proc/uptime'].map(
      (path): Source => ({ name: `system/${basename(path)}`, read: () => tail(path, mebibyte) }),
    ),
    { name: 'system/addresses', read: () => output('ip', '-statistics', '-details', 'address') },
    { name: 'system/routes', read: () => output('ip', 'route') },
    { name: 'system/qemu-version', read: () => output('qemu-system-x86_64', '--version') },
    ...(systemdRuns()
      ? [
          {
            name: 'logs/journal.log',
            read: () => output('journalctl', ...journal, '--unit=holdfast*'),
          },
        ]
      : []),
  ];
}

/** Parsed, so that comments are left out. It need not be a valid configuration. */
export function configSource(file: string): Source {
  return {
    name: 'host/config.json',
    read: () => parsed(file, (text) => parse(text, { logLevel: 'error' })),
  };
}

export function logSource(name: string, file: string): Source {
  return { name: `logs/${name}`, read: () => tail(file, maxFileBytes) };
}

export function hostSources({ dataDir, runDir, log }: HostConfig): Source[] {
  const { members, policies, level, starts, settings, history } = statePaths(dataDir);
  return [
    { name: 'host/members.json', read: () => parsed(members, JSON.parse) },
    ...[policies, level, starts].map(
      (path): Source => ({
        name: `host/${basename(path)}`,
        read: () => parsed(path, JSON.parse).catch(ifMissing(null)),
      }),
    ),
    {
      name: 'host/settings.json',
      read: (redactor) =>
        parsed(settings, JSON.parse).then((file) => redactor.settings(file), ifMissing(null)),
    },
    { name: 'system/disk-space', read: () => output('df', '--', dataDir) },
    ...(log.file === null ? [] : [logSource('daemon.log', log.file)]),
    { name: 'logs/history.log', read: () => newestFiles(history) },
    { name: 'logs/guests.log', read: () => guestLogs(runDir) },
  ];
}

async function newestFiles(folder: string): Promise<string> {
  const files: { readonly name: string; readonly size: number; readonly mtimeMs: number }[] = [];
  for (const name of await readdir(folder)) {
    const found = await stat(join(folder, name)).catch(() => null); // the daemon may just have removed it
    if (found !== null) files.push({ name, size: found.size, mtimeMs: found.mtimeMs });
  }
  const parts: string[] = [];
  let leftBytes = maxFileBytes;
  for (const { name, size } of files.sort((a, b) => b.mtimeMs - a.mtimeMs)) {
    if (leftBytes <= 0) break;
    const text = await tail(join(folder, name), Math.min(size, leftBytes)).catch(String);
    parts.unshift(`==> ${name} <==\n${text}`);
    leftBytes -= size;
  }
  return parts.join('\n');
}

/** The output of QEMU and the guards. Not the serial consoles, which belong to the guests. */
async function guestLogs(runDir: string): Promise<string> {
  const parts: string[] = [];
  for (const name of (await readdir(runDir)).filter(isPlainWord).slice(0, maxGuests)) {
    const { guestLog } = runFiles(runDir, vmId(name));
    const text = await tail(guestLog, maxGuestLogBytes).catch(() => null); // not every entry is a guest's
    if (text !== null) parts.push(`==> ${join(name, 'guest.log')} <==\n${text}`);
  }
  return parts.join('\n');
}

async function parsed(path: string, parser: (text: string) => unknown): Promise<object> {
  const text = await tail(path, maxFileBytes);
  try {
    const value = parser(text);
    if (typeof value === 'object' && value !== null) return value;
  } catch {
    // The parser's message would quote the file.
  }
  throw new Error(`${path} cannot be parsed, so its secrets cannot be removed`);
}

/** The last whole lines of a file. */
async function tail(path: string, maxBytes: number): Promise<string> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const start = Math.max(0, (await file.stat()).size - maxBytes);
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(maxBytes), 0, maxBytes, start);
  const text = buffer.toString('utf8', 0, bytesRead);
  return start === 0 ? text : text.replace(/^[^\n]*\n?/, '');
}

function output(command: string, ...args: string[]): Promise<string> {
  return runTool(command, args, { timeoutMs: sourceTimeoutMs });
}
