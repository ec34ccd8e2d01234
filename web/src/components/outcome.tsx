// Shows what the reply to a change says besides "done": its warnings, its notes and its undo. That happens for every
// change and every task, so a dialog only adds the title.

import type { ComponentType } from 'preact';
import { sentence } from '../../../src/model/text/sentence.ts';
import { type Saved, unsavedText } from '../../../src/model/text/unsaved-text.ts';
import type { TaskReply } from '../../../src/schema/tasks.ts';
import type { BinItem, Removal } from '../../../src/schema/vm/recycle-bin.ts';
import { onChange } from '../api/client.ts';
import { endOf, resultOf } from '../api/task.ts';
import type { Tone } from './badge.tsx';
import { confirm, type Question } from './dialog.tsx';
import { dismiss, showToast, toastError } from './toast.tsx';

/** The keys that mean the same in all replies and in the results of all tasks. */
interface Reply extends Partial<Saved & Removal> {
  readonly warning?: string;
  /** A qualification has their number here. */
  readonly warnings?: readonly string[] | number;
  readonly notes?: readonly string[];
}

interface Remarks {
  readonly warnings: readonly string[];
  readonly notes: readonly string[];
  readonly binItem: BinItem | null;
}

type UndoButton = ComponentType<{ item: BinItem; onDone: () => void }>;

const noRemarks: Remarks = { warnings: [], notes: [], binItem: null };
const shown = new WeakMap<object, { readonly id: number; readonly remarks: Remarks }>();
let Undo: UndoButton = () => null;

function remarksOf(reply: Reply, taskWarning?: string): Remarks {
  const { warning, notes = [], pendingOn = [], whyNotKept, binItem = null } = reply;
  const warnings = typeof reply.warnings === 'object' ? reply.warnings : [];
  const unsaved = unsavedText({ ...reply, pendingOn }) ?? [];
  return {
    warnings: [...new Set([taskWarning, warning, ...warnings, ...unsaved])].filter(
      (text) => text !== undefined,
    ),
    notes: whyNotKept ? [...notes, `This cannot be undone, because ${whyNotKept}`] : notes,
    binItem,
  };
}

function show(text: string, tone: Tone, hint: string, remarks: Remarks): number {
  const { warnings, notes, binItem } = remarks;
  return showToast(
    {
      text,
      tone: tone === 'good' && warnings.length > 0 ? 'warning' : tone,
      hint: [...warnings.map(sentence), hint, ...notes.map(sentence)].filter(Boolean).join(' '),
      ...(binItem && { button: (onDone) => <Undo item={binItem} onDone={onDone} /> }),
    },
    warnings.length > 0 || tone !== 'good' ? 'stays' : binItem || notes[0] ? 'long' : 'short',
  );
}

function notice(title: string, reply: unknown, taskWarning?: string): void {
  const key = typeof reply === 'object' && reply !== null ? reply : {};
  const remarks = remarksOf(key, taskWarning);
  if (remarks.warnings.length + remarks.notes.length === 0 && remarks.binItem === null) return;
  shown.set(key, { id: show(title, 'good', '', remarks), remarks });
}

const isTask = (reply: unknown): reply is TaskReply =>
  typeof reply === 'object' && reply !== null && 'progress' in reply && 'cancelRole' in reply;

/** The failure of a task is left to whoever has begun it, and to the list of current tasks. */
export function showOutcomes(undoButton: UndoButton): void {
  Undo = undoButton;
  onChange((reply) => {
    if (!isTask(reply)) return notice('Done', reply);
    endOf(reply).then(
      ({ title, result, warning }) => notice(title, result, warning),
      () => {},
    );
  });
}

/** Says that a change is done, together with the remarks of its reply or of its task's result. */
export function toastDone(text: string, reply: object, hint = '', tone: Tone = 'good'): void {
  const { id = null, remarks = noRemarks } = shown.get(reply) ?? {};
  if (id !== null) dismiss(id);
  show(text, tone, hint, remarks);
}

/** Returns at once. The result or the error is shown when the task ends, on whichever page is open then. */
export function reportTask<Result>(
  task: TaskReply<Result>,
  textOf: (result: Result) => string,
  onError = toastError,
): void {
  resultOf(task).then((result) => toastDone(textOf(result), result ?? {}), onError);
}

/** Asks before a change, and reports it with the text `done`. */
export function confirmChange(asked: Question<Promise<object>> & { done: string }): void {
  confirm({ ...asked, run: async () => toastDone(asked.done, await asked.run()) });
}
