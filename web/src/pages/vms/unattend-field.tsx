// The answer file of Windows Setup in a form: read from a file, and then editable.

import { maxUserDataBytes } from '../../../../src/model/vm/cloud-init.ts';
import { type Bound, FileField, TextAreaField } from '../../components/fields.tsx';

/** UTF-16 with CRLF takes up to four times the bytes. The hosts check the exact limit. */
const maxFileBytes = 4 * maxUserDataBytes;

export function UnattendField({ value, onChange }: Bound<string>) {
  async function load(file: File | undefined, input: HTMLInputElement): Promise<void> {
    const isTooLarge = (file?.size ?? 0) > maxFileBytes;
    input.setCustomValidity(isTooLarge ? 'An answer file has at most 32 KiB.' : '');
    if (!input.reportValidity() || file === undefined) return;
    // Unlike `file.text()`, it follows the byte order mark of UTF-16.
    const reader = new FileReader();
    reader.addEventListener('load', () =>
      onChange((reader.result as string).replace(/\r\n?/g, '\n')),
    );
    reader.readAsText(file);
  }
  return (
    <>
      <FileField
        label="Answer file for Windows"
        hint="Placeholders such as {{name}} and {{address}} are filled in."
        onChoose={load}
      />
      {value !== '' && (
        <TextAreaField
          label="Text of the answer file"
          hint="Empty it to remove the file."
          rows={6}
          spellcheck={false}
          {...{ value, onChange }}
        />
      )}
    </>
  );
}
