// Modal dialogs, on the browser's own element, which traps and restores the focus and closes on Escape.

import { signal, useSignal } from '@preact/signals';
import { type ComponentChildren, createContext, type VNode } from 'preact';
import {
  useContext,
  useEffect,
  useId,
  useLayoutEffect,
  useMemo,
  useRef,
  useState,
} from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { type ApiError, asApiError } from '../api/client.ts';
import { Button } from './button.tsx';
import { DialogForm, refusedField, type ShownField } from './field-problem.ts';
import { TextField } from './fields.tsx';
import { ErrorState } from './states.tsx';
import { toast, toastError } from './toast.tsx';

interface DialogProps {
  readonly title: string;
  readonly children: ComponentChildren;
  /** Only for a dialog that neither `DialogButton` nor `openDialog` has opened. */
  readonly onClose?: () => void;
  /** The dialog is busy until this ends. It then closes, or shows the failure. Without it there is only "Close". */
  readonly onSubmit?: (cancelled: AbortSignal) => unknown;
  /** `onSubmit` ends its work when its signal aborts. Otherwise the work goes on, and a busy dialog offers only "Close". */
  readonly isCancellable?: boolean;
  /** Stays in sight above the buttons, however far the form is scrolled. */
  readonly warning?: ComponentChildren;
  /** Further buttons, before the one that submits. */
  readonly actions?: ComponentChildren;
  readonly submitLabel?: string;
  readonly isDestructive?: boolean;
  readonly disabledReason?: string | null | undefined;
}

/** Tells whatever has opened a dialog to stop rendering it. */
export const CloseDialog = createContext(() => {});

function isCancellation(thrown: unknown): boolean {
  return thrown instanceof DOMException
    ? thrown.name === 'AbortError'
    : asApiError(thrown).details?.kind === 'cancelled-by-user';
}

/** Returns what gives the focus back, which the browser does only if the dialog is closed and its button still exists. */
function show(dialog: HTMLDialogElement): () => void {
  const opener = document.activeElement as HTMLElement | null;
  dialog.showModal();
  // The browser gives the focus to a body that scrolls, instead of its first field.
  dialog
    .querySelector<HTMLElement>('.dialog-body:focus :is(input, select, textarea):enabled')
    ?.focus();
  return () =>
    queueMicrotask(() => {
      for (const next of [opener, document.querySelector('main')])
        if (document.activeElement === document.body) next?.focus({ preventScroll: true });
    });
}

/** Open for as long as it is rendered. */
export function Dialog(props: DialogProps) {
  const tellOpener = useContext(CloseDialog);
  const { title, onClose = tellOpener, onSubmit } = props;
  const element = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<ApiError | null>(null);
  const form = { error, fields: useSignal<readonly ShownField[]>([]) };
  const closed = useMemo(() => new AbortController(), []);
  useLayoutEffect(() => show(element.current as HTMLDialogElement), []);
  const close = () => element.current?.close();
  const canCancel = onSubmit !== undefined && (!isBusy || props.isCancellable === true);

  async function submit(): Promise<void> {
    setBusy(true);
    setError(null);
    try {
      await onSubmit?.(closed.signal);
      close();
    } catch (thrown) {
      // A failure after the dialog was dismissed must not pass unseen.
      if (element.current?.open) setError(asApiError(thrown));
      else if (isCancellation(thrown)) toast(`${title}: cancelled`, 'info');
      else toastError(thrown);
    } finally {
      setBusy(false);
    }
  }

  return (
    <dialog
      ref={element}
      class="dialog"
      aria-labelledby={titleId}
      onClose={() => {
        closed.abort();
        onClose();
      }}
    >
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (!isBusy && !props.disabledReason) void submit();
        }}
      >
        <h2 id={titleId}>{title}</h2>
        <DialogForm.Provider value={form}>
          <div class="dialog-body stack">{props.children}</div>
          {props.warning && <div class="dialog-warning">{props.warning}</div>}
          {error && !refusedField(form) && <ErrorState error={error} />}
        </DialogForm.Provider>
        <div class="dialog-actions">
          <Button onClick={close}>{canCancel ? 'Cancel' : 'Close'}</Button>
          {props.actions}
          {onSubmit && (
            <Button
              type="submit"
              variant={props.isDestructive ? 'danger' : 'primary'}
              isBusy={isBusy}
              disabledReason={props.disabledReason}
            >
              {props.submitLabel ?? 'Save'}
            </Button>
          )}
        </div>
      </form>
    </dialog>
  );
}

const opened = signal<VNode | null>(null);

/** For a dialog that outlives its button, such as that of a table's row. Its props stay as they are now. */
export function openDialog(dialog: VNode): void {
  opened.value = dialog;
}

function closeOpened(): void {
  opened.value = null;
}

export interface Question<Result = unknown> {
  readonly title: string;
  readonly body: ComponentChildren;
  /** The verb on the button, such as `Remove`. */
  readonly action: string;
  readonly isDestructive?: boolean;
  /** What the user must type first, where data would be lost. */
  readonly typeToConfirm?: string;
  /** Runs once the user agrees. The dialog shows its failure. */
  readonly run: () => Result;
}

const question = signal<Question | null>(null);

/** Asks before an action. */
export function confirm(asked: Question): void {
  question.value = asked;
}

function Confirmation({ asked }: { asked: Question }) {
  const { typeToConfirm: word } = asked;
  const [typed, setTyped] = useState('');
  return (
    <Dialog
      title={asked.title}
      submitLabel={asked.action}
      isDestructive={asked.isDestructive ?? true}
      disabledReason={word === undefined || typed === word ? null : `Type ${word} first.`}
      onSubmit={() => asked.run()}
      onClose={() => {
        if (question.value === asked) question.value = null;
      }}
    >
      <div>{asked.body}</div>
      {word !== undefined && (
        <TextField label={`Type ${word} to confirm`} value={typed} onChange={setTyped} />
      )}
    </Dialog>
  );
}

/** What `openDialog` and `confirm` show. An opened dialog ends with its page. */
export function Dialogs() {
  useEffect(() => closeOpened, [useLocation().path]);
  return (
    <>
      <CloseDialog.Provider key={opened.value} value={closeOpened}>
        {opened.value}
      </CloseDialog.Provider>
      {question.value && <Confirmation key={question.value} asked={question.value} />}
    </>
  );
}
