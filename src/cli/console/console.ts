// `holdfast vm console|logs|screenshot|vnc`.

import { type Command, Option } from '@commander-js/extra-typings';
import { defaultLogLines, maxLogLines } from '../../schema/vm/console.ts';
import { attachConsole } from '../console/attach.ts';
import { defaultEscapeKey, parseEscapeKey } from '../console/escape-key.ts';
import { printLog } from '../console/logs.ts';
import { saveScreenshot } from '../console/screenshot.ts';
import { serveVnc } from '../console/vnc-proxy.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import { hostName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { vmCommand } from '../shell/subjects.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';

const maxLingerMs = 24 * 3_600_000;

export function addConsoleCommands(vm: Command, session: Session): void {
  addConsole(vm, session);
  addLogs(vm, session);
  addScreenshot(vm, session);
  addVnc(vm, session);
}

function addConsole(vm: Command, session: Session): void {
  vmCommand(vm, 'console')
    .description("Connect to a VM's serial console; reconnects after a failover")
    .option('-n, --lines <count>', 'lines of earlier output to show, or "all"', lineCount, 20)
    .option('--wait', 'wait for a VM that is not running')
    .addOption(
      new Option('--escape <key>', 'control key that leaves the console')
        .argParser(parseEscapeKey)
        .default(defaultEscapeKey, '^]'),
    )
    .addOption(
      new Option('--linger <duration>', 'how long to show output after piped input has ended')
        .argParser(durationUpTo(maxLingerMs))
        .default(2000, '2s'),
    )
    .examples('holdfast vm console web', 'echo uptime | holdfast vm console web --lines 0')
    .action(async (name, options) => {
      if (session.json) {
        const hint = 'Use `holdfast vm logs --follow --output json`.';
        throw new UsageError('The console has no JSON output.', hint);
      }
      const { lines, wait = false, escape: escapeKey, linger: lingerMs } = options;
      await attachConsole(session, name, { lines, wait, escapeKey, lingerMs });
    });
}

function addLogs(vm: Command, session: Session): void {
  vmCommand(vm, 'logs')
    .description("Print a VM's serial output, even if it is off or failed to start")
    .option('-f, --follow', 'keep printing new output, also across a failover')
    .option('-n, --lines <count>', 'lines to show, or "all"', lineCount, defaultLogLines)
    .option('--qemu', "print QEMU's own messages instead")
    .option('--host <host>', 'read the log on this host (default: where the VM ran last)', hostName)
    .examples('holdfast vm logs web -f', 'holdfast vm logs web --qemu -n 20')
    .action(async (name, { follow = false, lines, qemu, host }) => {
      const source = qemu === true ? 'qemu' : 'serial';
      await printLog(session, name, { source, lines, follow, host });
    });
}

function addScreenshot(vm: Command, session: Session): void {
  vmCommand(vm, 'screenshot')
    .description("Save a VM's display as a PNG file")
    .argument('[file]', 'file to write or replace, or - for standard output (default: NAME.png)')
    .examples('holdfast vm screenshot web boot.png')
    .action((name, file) => saveScreenshot(session, name, file ?? `${name}.png`));
}

function addVnc(vm: Command, session: Session): void {
  vmCommand(vm, 'vnc')
    .description("Serve a VM's display to VNC viewers on 127.0.0.1, until Ctrl-C")
    .option(
      '--port <port>',
      'port on 127.0.0.1, or 0 for any (default: the first free one from 5900)',
      wholeNumber(0, 65_535),
    )
    .note(
      'Only your own viewers can connect, and those of root. Other users of this machine are refused.',
    )
    .examples('holdfast vm vnc web --port 5901')
    .action((name, { port }) => serveVnc(session, name, port));
}

function lineCount(text: string): number {
  return text === 'all' ? maxLogLines : wholeNumber(0, maxLogLines)(text);
}
