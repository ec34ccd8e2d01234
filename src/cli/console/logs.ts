// `holdfast vm logs`: prints a VM's log as plain text, or as one JSON object for each chunk.

import { ConsoleClient, type LogRequest } from '../../api/client/console.ts';
import type { LogReply } from '../../schema/vm/console.ts';
import { recordText } from '../shell/formats.ts';
import type { Session } from '../shell/session.ts';
import { followLog } from './follow.ts';
import { writePaced } from './output.ts';
import { PlainText } from './plain-text.ts';

export async function printLog(session: Session, vm: string, request: LogRequest): Promise<void> {
  const { io, json, format } = session;
  const consoles = new ConsoleClient(await session.client(), io.closed);
  const plain = new PlainText();

  async function print({ host }: LogReply, bytes: Buffer): Promise<void> {
    const text = plain.push(bytes);
    if (text === '') return;
    await writePaced(io, json ? recordText(format, { host, text }) : text, io.closed);
  }

  function endLine(): void {
    const text = plain.endLine();
    if (!json) io.out(text);
  }

  /** Stops at the end that the log had at the first request, because a guest may write faster than this reads. */
  async function printOnce(): Promise<void> {
    let page = await consoles.readLog(vm, request);
    if (page.skippedHosts.length > 0) {
      const skipped = page.skippedHosts.join(', ');
      io.err(`This is the log on ${page.host}; ${skipped} could not be asked for a newer one.\n`);
    }
    if (page.data === '' && request.lines !== 0) io.err(emptyLogText(page, request));
    await print(page, Buffer.from(page.data, 'base64'));
    for (let left = page.remainingBytes; left > 0 && page.remainingBytes > 0;) {
      const rest = { ...request, cursor: page.cursor, host: page.host ?? undefined };
      page = await consoles.readLog(page.vm, rest);
      const bytes = Buffer.from(page.data, 'base64');
      await print(page, bytes);
      left -= bytes.length;
    }
  }

  async function printFollowing(): Promise<void> {
    let isFirst = true;
    for await (const update of followLog(consoles, vm, request, io.closed)) {
      if ('page' in update) await print(update.page, update.bytes);
      else if (!isFirst || !update.status.isRunning) {
        endLine();
        io.err(`[${update.status.text}]\n`);
      }
      isFirst = false;
    }
  }

  try {
    await (request.follow === true ? printFollowing() : printOnce());
  } catch (error) {
    if (!io.closed.aborted) throw error;
  } finally {
    endLine();
  }
}

function emptyLogText({ name, host, power }: LogReply, { source }: LogRequest): string {
  if (source === 'qemu') return `QEMU has logged nothing for VM ${name} on ${host}.\n`;
  const next =
    power === 'running'
      ? `\`holdfast vm screenshot ${name}\` shows its display`
      : `\`holdfast vm logs ${name} --qemu\` shows QEMU's messages`;
  return `VM ${name} has written nothing to its serial port on ${host}; ${next}.\n`;
}
