// The dialog that applies a network file. It begins with the file that describes the hosts as they are.

import { useState } from 'preact/hooks';
import { roundSize } from '../../../../../src/model/quantities.ts';
import { namesText } from '../../../../../src/model/text/names-text.ts';
import { call } from '../../../api/client.ts';
import { cluster } from '../../../api/live.ts';
import { useAnswer } from '../../../api/resource.ts';
import { type Bound, CheckField, Field, FileField, useForm } from '../../../components/fields.tsx';
import { Alert, ErrorState, Loading, Notice } from '../../../components/states.tsx';
import { PlanDialog, type Wish } from './plan-dialog.tsx';

/** It brings the YAML parser and TypeBox. */
const reader = () => import('../../../../../src/yaml/network-file.ts');

async function exported(signal: AbortSignal) {
  const [file, { networkFileText }] = await Promise.all([
    call('GET /v1/network/file', {}, { signal }),
    reader(),
  ]);
  const names = cluster.peek()?.hosts.map(({ name }) => name) ?? [];
  const silent = names.filter((name) => !Object.hasOwn(file.hosts, name));
  return { text: networkFileText(file), silent };
}

/** With line numbers, by which mistakes are reported. */
function Editor({ value, onChange }: Bound<string>) {
  const numbers = value.split('\n').map((_, index) => index + 1);
  return (
    <Field
      label="Network file"
      hint="A listed host loses each interface that Holdfast manages and the file lacks. Other hosts are left alone."
    >
      {(control) => (
        <div class="network-file mono">
          <pre aria-hidden="true">{numbers.join('\n')}</pre>
          <textarea
            {...control}
            rows={Math.max(numbers.length + 1, 6)}
            wrap="off"
            spellcheck={false}
            value={value}
            onInput={(event) => onChange(event.currentTarget.value)}
          />
        </div>
      )}
    </Field>
  );
}

function Upload({ onRead }: { onRead: (text: string) => void }) {
  const [problem, setProblem] = useState<string | null>(null);
  async function read(file: File | undefined, input: HTMLInputElement): Promise<void> {
    if (file === undefined) return;
    try {
      const { what, maxBytes } = (await reader()).networkFileKind;
      if (file.size > maxBytes) throw new Error(`${what} has at most ${roundSize(maxBytes)}`);
      const text = await file.text();
      if (text.includes('\0')) throw new Error('it is no UTF-8 text');
      onRead(text.replace(/\r\n?/g, '\n'));
      setProblem(null);
    } catch (error) {
      setProblem(`${file.name} cannot be read: ${(error as Error).message}.`);
    }
    // Otherwise the same file could not be chosen again after an edit.
    input.value = '';
  }
  return (
    <>
      <FileField label="Upload a file" hint="It replaces the text above." onChoose={read} />
      {problem !== null && <Alert>{problem}</Alert>}
    </>
  );
}

export function FileDialog() {
  const { data: present, error } = useAnswer('', exported);
  const [edited, setText] = useState<string | null>(null);
  const [options, bind] = useForm({ takeOver: false, allowDowntime: false });
  const text = edited ?? present?.text ?? '';

  async function wish(): Promise<Wish> {
    const { InvalidFile, readNetworkFile } = await reader();
    try {
      const { file, located } = readNetworkFile(text, null);
      return { request: { file, ...options }, located };
    } catch (thrown) {
      if (thrown instanceof InvalidFile) return { mistakes: thrown.lines };
      throw thrown;
    }
  }

  return (
    <PlanDialog
      title="Edit the network file"
      form={[text, options]}
      wish={wish}
      isDestructive={options.allowDowntime}
    >
      {error && <ErrorState error={error} />}
      {present && present.silent.length > 0 && (
        <Notice tone="warning">Left out for lack of an answer: {namesText(present.silent)}.</Notice>
      )}
      {present || error ? <Editor value={text} onChange={setText} /> : <Loading />}
      <Upload onRead={setText} />
      <CheckField
        label="Take over"
        hint="Also interfaces that another program manages, or that were set up by hand."
        {...bind('takeOver')}
      />
      <CheckField
        label="Allow downtime"
        hint="Go on although a host cannot be emptied, or the cluster needs it. Its guests may pause, or be restarted elsewhere."
        {...bind('allowDowntime')}
      />
    </PlanDialog>
  );
}
